"""Reduce sources to their tokens with copydetect, and hash each run of the reduced text.

Reducing is the slow part, so its results are cached. This module needs the extra `similarity`.
"""

import itertools
from collections.abc import Iterable, Iterator

import numpy as np
from numpy.typing import NDArray
lazy from copydetect import utils  # It takes a second to import.
lazy from pygments.lexers import find_lexer_class_for_filename  # type: ignore[import-untyped]

from labtools.semester.similarity.comparable import bare_code, lines_of
from labtools.semester.storage.basis import hashed

RUN = 25  # characters of reduced source, which is about two lines
Runs = NDArray[np.int64]  # their hashes, which hold only in this process
Reduced = list[str]  # what is left of each line of a source


class Reducer:
    """Reduces sources, unless an earlier run has done so."""

    def __init__(self, cached: dict[str, Reduced]) -> None:
        self._cached = cached
        self.used: dict[str, Reduced] = {}  # the cache for the next run

    def reduce(self, name: str, source: str) -> Reduced:
        key = hashed(name, source)
        if key not in self.used:
            self.used[key] = self._cached.get(key) or _reduce(name, source)
        return self.used[key]


def runs_in(files: Iterable[Reduced]) -> Runs:
    """Return the runs of some files, each once."""
    hashes = itertools.chain.from_iterable(map(_hashes, files))
    return np.unique(np.fromiter(hashes, np.int64))


def shared(runs: Runs, others: Runs) -> Runs:
    return np.intersect1d(runs, others, assume_unique=True)


def without(runs: Runs, others: Runs) -> Runs:
    return np.setdiff1d(runs, others, assume_unique=True)


def lines_with(runs: Runs, reduced: Reduced) -> set[int]:
    """Return the lines of a file that have a part of one of these runs, counted from 0."""
    wanted = set(runs.tolist())
    starts_a_run = [run in wanted for run in _hashes(reduced)]
    if not any(starts_a_run):
        return set()
    is_covered = np.convolve(starts_a_run, np.ones(RUN)) > 0
    line_of = np.repeat(np.arange(len(reduced)), [len(line) for line in reduced])
    return set(line_of[is_covered].tolist())


def frequent(texts: list[Runs], most: float) -> Runs:
    """Return the runs that more than `most` of these texts have."""
    runs, counts = np.unique(_joined(texts), return_counts=True)
    return runs[counts > most]


class Index:
    """An inverted index, which tells how many runs a text shares with each of many others."""

    def __init__(self, texts: list[Runs]) -> None:
        runs = _joined(texts)
        order = runs.argsort()
        self.sizes = [len(text) for text in texts]
        self._runs = runs[order]
        numbers = np.arange(len(texts), dtype=np.int32)
        self._owners = np.repeat(numbers, self.sizes)[order]

    def overlaps(self, runs: Runs) -> list[int]:
        starts = self._runs.searchsorted(runs, "left").tolist()
        ends = self._runs.searchsorted(runs, "right").tolist()
        owners = [self._owners[start:end] for start, end in zip(starts, ends, strict=True)]
        return np.bincount(_joined(owners), minlength=len(self.sizes)).tolist()


def _joined(arrays: Iterable[NDArray[np.integer]]) -> NDArray[np.int64]:
    return np.concatenate([np.empty(0, np.int64), *arrays])  # numpy refuses an empty list


def _hashes(reduced: Reduced) -> Iterator[int]:
    text = "".join(reduced)
    return (hash(text[start : start + RUN]) for start in range(len(text) - RUN + 1))


def _reduce(name: str, source: str) -> Reduced:
    """Return a source's tokens without names, strings and comments."""
    code = bare_code(source) if name.endswith(".py") else "\n".join(lines_of(source))
    lexer = find_lexer_class_for_filename(name)
    # C's tokens are near enough for a language that Pygments does not know.
    language = lexer.aliases[0] if lexer and lexer.aliases else "c"
    text, offsets = utils.filter_code(code, name, language)
    lines = [""] * (code.count("\n") + 1)
    for character, number in zip(text, _line_numbers(code, offsets, len(text)), strict=True):
        lines[number] += character
    return lines


def _line_numbers(code: str, offsets: NDArray[np.int64], length: int) -> list[int]:
    """Return the line in a source of each character in its reduced form."""
    source = code.lstrip("\n")  # as the tokenizer does
    skipped = len(code) - len(source)
    widths = [len(line) + 1 for line in source.split("\n")]
    line_of = skipped + np.repeat(np.arange(len(widths)), widths)
    places = np.arange(length)
    # Each pair says how many characters were removed before a token that was reduced.
    after = offsets[:, 0].searchsorted(places).clip(0, len(offsets) - 1)
    # For the name of a class, copydetect notes its length instead of the total so far.
    removed = np.maximum.accumulate(offsets[:, 1])
    positions = (places + removed[after]).clip(0, len(line_of) - 1)
    return line_of[positions].tolist()
