"""Pair each submission with the solution and the classmate that it resembles most.

Two texts are alike if they share most of their runs of tokens. The starter's runs are left out, and
between students also those that most of a large class has. It needs the extra `similarity`.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from labtools.semester.similarity import fingerprints
from labtools.semester.similarity.comparable import Sources, lines_of, reformatted
from labtools.semester.similarity.fingerprints import Reduced, Reducer, Runs

_SHARE = 0.6  # of the runs of the smaller submission
_LEAST = 150  # shared runs; below that, two right solutions may well be the same
_LARGE_CLASS = 20
_Marked = dict[str, list[tuple[str, bool]]]  # the lines by file, each with whether it is shared


@dataclass
class Text:
    """The sources of one submission or solution."""

    name: str
    title: str
    upload: str  # the same for the members of a group
    sources: Sources
    reduced: dict[str, Reduced]  # by file
    runs: Runs


@dataclass
class Pair:
    text: Text
    other: Text
    percent: int
    ignored: Runs


class Comparison:
    """Compares the texts of one lab."""

    def __init__(self, starter: Sources, cached: dict[str, Reduced]) -> None:
        self.reducer = Reducer(cached)
        # Runs, unlike lines, stay the same when a student renames things or formats the code anew.
        files = [self.reducer.reduce(name, text) for name, text in starter.items()]
        # A formatter can also change quotes and parentheses, which adds up in a long starter.
        for name, text in starter.items():
            if name.endswith(".py"):
                files.append(self.reducer.reduce(name, reformatted(text)))
        self._given_runs = fingerprints.runs_in(files)
        self._given_lines = {line.strip() for text in starter.values() for line in lines_of(text)}

    def read(self, name: str, title: str, upload: str, sources: Sources) -> Text:
        reduced = {file: self.reducer.reduce(file, text) for file, text in sources.items()}
        runs = fingerprints.without(fingerprints.runs_in(reduced.values()), self._given_runs)
        return Text(name, title, upload, sources, reduced, runs)

    def pairs(self, texts: list[Text], solutions: list[Text]) -> list[Pair]:
        """Return each submission with its closest solution and classmate, the most alike first."""
        distinct = list({text.upload: text for text in texts if len(text.runs)}.values())
        half = max(len(distinct), _LARGE_CLASS) / 2
        common = fingerprints.frequent([text.runs for text in distinct], half)
        pairs = [*_closest(texts, solutions, self._given_runs), *_closest(texts, distinct, common)]
        return sorted(pairs, key=lambda pair: (-pair.percent, pair.text.name))

    def marked(self, pair: Pair, side: Text) -> _Marked:
        """Return the files of one side of a pair that have shared runs."""
        shared = fingerprints.shared(pair.text.runs, pair.other.runs)
        shared = fingerprints.without(shared, pair.ignored)
        files = {}
        for file, reduced in side.reduced.items():
            if numbers := fingerprints.lines_with(shared, reduced):
                files[file] = [
                    (line, number in numbers and line.strip() not in self._given_lines)
                    for number, line in enumerate(lines_of(side.sources[file]))
                ]
        return files


def _closest(texts: list[Text], others: list[Text], ignored: Runs) -> Iterator[Pair]:
    """Yield each text that resembles one of the others, with the closest of them."""
    index = fingerprints.Index([fingerprints.without(other.runs, ignored) for other in others])
    for text in texts:
        runs = fingerprints.without(text.runs, ignored)
        best = None
        most = 0.0
        for other, size, shared in zip(others, index.sizes, index.overlaps(runs), strict=True):
            smaller = min(len(runs), size)
            if other.upload == text.upload or shared < max(_LEAST, _SHARE * smaller):
                continue
            # By the share of the smaller one, a fragment would be as close as a whole copy.
            overlap = shared / (len(runs) + size - shared)
            if overlap > most:
                best = Pair(text, other, 100 * shared // smaller, ignored)
                most = overlap
        if best:
            yield best
