"""Find submissions that resemble each other or this project's solutions. It never changes a mark.

copydetect reduces a source to its tokens without names, strings and comments, and hashes each run
of them. Two submissions are alike if they share most of these runs. Annotations, docstrings and the
starter's runs are left out, and between students also the runs that most of a large class has.
"""

import importlib.util
import io
import itertools
import json
from collections import Counter
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from labtools import catalog
from labtools.catalog import LabId
from labtools.grading import reports
from labtools.grading.loader import gaps, known
from labtools.grading.reports.pages import render
from labtools.grading.term.basis import hashed
from labtools.grading.term.comparable import bare_code, lines_of, reformatted, source_files
from labtools.grading.term.downloads import source_of
from labtools.grading.term.record import Term

FOLDER = "similarity"
_RUN = 25  # characters of reduced source, which is about two lines
_SHARE = 0.6  # of the runs of the smaller submission
_LEAST = 150  # shared runs; below that, two right solutions may well be the same
_LARGE_CLASS = 20
_METHOD = 3  # A stored comparison is made again when this number changes.
Sources = dict[str, str]


@dataclass
class Match:
    """A student's submission and the solution, or the other student's, that it resembles most."""

    name: str
    other: str  # a student's folder, or which of our solutions
    percent: int
    anchor: str  # of the pair on the lab's page


@dataclass
class _Text:
    """The sources of one submission."""

    name: str
    title: str
    upload: str  # the same for the members of a group
    sources: Sources
    prints: dict[str, Any]  # copydetect's, by file
    runs: set[int]


def is_available() -> bool:
    return bool(importlib.util.find_spec("copydetect"))


def compare(term: Term, lab: LabId, is_due: bool) -> list[Match]:
    """Return the submissions on a lab that resemble another, and write the page that shows them.

    A lab that is not due in this run keeps its last comparison.
    """
    page = term.out / FOLDER / f"{catalog.slug(lab)}.html"
    works = {
        account.name: (account, account.current[lab]) for account in term if lab in account.current
    }
    may_compare = is_due and is_available() and any(work.sources for _, work in works.values())
    state = sorted((name, work.sources, work.receipt.group) for name, (_, work) in works.items())
    ours: dict[str, Sources] = {}
    starter: Sources = {}
    if may_compare:
        ours, starter = _solutions(lab, page.with_suffix(""))
    key = hashed(state, ours, starter, _RUN, _SHARE, _LEAST, _METHOD)
    try:
        stored = json.loads(page.with_suffix(".json").read_bytes())
        if page.is_file() and (stored["key"] == key or not may_compare):
            return [Match(**match) for match in stored["matches"]]
    except (OSError, ValueError, LookupError, TypeError):
        pass  # it is compared again
    if not may_compare:
        return []
    # Runs, unlike lines, stay the same when a student renames things or formats the code anew.
    given = _read("", "", starter, "", set()).runs
    # A formatter can also change quotes and parentheses, which adds up in a long starter.
    scripts = {name: reformatted(text) for name, text in starter.items() if name.endswith(".py")}
    given |= _read("", "", scripts, "", set()).runs
    texts = [
        _read(name, account.student.name, work.sources, work.receipt.name + work.upload, given)
        for name, (account, work) in sorted(works.items())
    ]
    solutions = [_read(title, title, ours[title], title, given) for title in ours]
    pairs = _pairs(texts, solutions)
    lines = {line.strip() for text in starter.values() for line in text.splitlines()}
    matches = []
    shown: dict[frozenset[str], tuple[str, int, list[object]]] = {}
    for text, other, shared, percent in pairs:
        both = frozenset((text.upload, other.upload))
        if both not in shown:
            sides: list[object] = [
                (side.title, _marked(side, shared, lines)) for side in (text, other)
            ]
            shown[both] = f"pair{len(shown) + 1}", percent, sides
        matches.append(Match(text.name, other.title, percent, shown[both][0]))
    reports.write(page, render("similarity.html", lab=lab, pairs=list(shown.values())))
    stored = {"key": key, "matches": list(map(asdict, matches))}
    reports.write(page.with_suffix(".json"), json.dumps(stored))
    return matches


def _solutions(lab: LabId, others: Path) -> tuple[dict[str, Sources], Sources]:
    """Return a lab's known solutions by title, and its starter. A kit has neither.

    Args:
        others: the folder in which the teacher may keep more solutions, each in a folder.
    """
    own = known.get(lab).folder
    marked = _sources_in(own / "solution" if own else catalog.plain_folder(lab), lab)
    title = "your solution" if own else "the plain solution"
    ours = {title: {file: gaps.solved(text, name=file) for file, text in marked.items()}}
    if not own and catalog.HAS_SOLUTIONS:
        ours["the full solution"] = _sources_in(catalog.full_folder(lab), lab)
    for folder in sorted(others.glob("*")):
        ours[f"the solution {folder.name}"] = _sources_in(folder, lab)
    starter = {file: gaps.solved(text, 0, file) for file, text in marked.items()}
    if own:
        starter |= _sources_in(own / "given", lab)
    return ours, starter


def _sources_in(folder: Path, lab: LabId) -> Sources:
    paths = source_files(folder, known.get(lab).suffixes)
    return {path.relative_to(folder).as_posix(): source_of(path) for path in paths}


def _read(name: str, title: str, sources: Sources, upload: str, given: set[int]) -> _Text:
    prints = {file: _fingerprint(file, text) for file, text in sources.items()}
    runs = {run for fingerprint in prints.values() for run in fingerprint.hashes} - given
    return _Text(name, title, upload, sources, prints, runs)


def _fingerprint(name: str, source: str) -> Any:
    from copydetect import CodeFingerprint  # an optional extra, which takes a second to import
    from pygments.lexers import find_lexer_class_for_filename  # type: ignore[import-untyped]

    code = bare_code(source) if name.endswith(".py") else "\n".join(lines_of(source))
    lexer = find_lexer_class_for_filename(name)
    # C's tokens are near enough for a language that Pygments does not know.
    language = lexer.aliases[0] if lexer and lexer.aliases else "c"
    return CodeFingerprint(name, _RUN, 1, language=language, fp=io.StringIO(code))


def _pairs(texts: list[_Text], ours: list[_Text]) -> list[tuple[_Text, _Text, set[int], int]]:
    """Return each submission, its closest solution and classmate, shared runs and their share."""
    distinct = list({text.upload: text for text in texts if text.runs}.values())
    counts = Counter(itertools.chain.from_iterable(text.runs for text in distinct))
    common = {run for run in counts if counts[run] > max(len(distinct), _LARGE_CLASS) / 2}
    rare = {text.upload: text.runs - common for text in texts}
    pairs = []
    for text in texts:
        others = [(other, rare[other.upload]) for other in distinct if other.upload != text.upload]
        solution = _closest(text.runs, [(other, other.runs) for other in ours])
        classmate = _closest(rare[text.upload], others)
        pairs += [(text, *match) for match in (solution, classmate) if match]
    return sorted(pairs, key=lambda pair: -pair[3])


def _closest(
    runs: set[int], others: list[tuple[_Text, set[int]]]
) -> tuple[_Text, set[int], int] | None:
    best = None
    most = 0.0
    for other, other_runs in others:
        shared = runs & other_runs
        smaller = min(len(runs), len(other_runs))
        if len(shared) < max(_LEAST, _SHARE * smaller):
            continue
        # By the share of the smaller one, a fragment would be as close as a whole copy.
        overlap = len(shared) / len(runs | other_runs)
        if overlap > most:
            best = (other, shared, 100 * len(shared) // smaller)
            most = overlap
    return best


def _marked(text: _Text, shared: set[int], given: set[str]) -> dict[str, list[tuple[str, bool]]]:
    """Return the lines of each file that has shared runs, each with whether it is in one."""
    files = {}
    for file, prints in text.prints.items():
        starts = [start for run in prints.hashes & shared for start in prints.hash_idx[run]]
        covered = {place for start in starts for place in range(start, start + _RUN)}
        numbers = _lines_at(prints, covered)
        if numbers:
            lines = lines_of(text.sources[file])
            numbers -= {number for number, line in enumerate(lines) if line.strip() in given}
            files[file] = [(line, number in numbers) for number, line in enumerate(lines)]
    return files


def _lines_at(prints: Any, places: set[int]) -> set[int]:
    """Return the lines of a source that have these places of its reduced form."""
    source = prints.raw_code.lstrip("\n")  # as the tokenizer does
    skipped = len(prints.raw_code) - len(source)
    line_of: list[int] = []  # for each character, also the line breaks
    for number, line in enumerate(source.split("\n")):
        line_of += [number] * (len(line) + 1)
    # Each pair says how many characters were removed before a token that was reduced.
    offsets = prints.offsets
    after = offsets[:, 0].searchsorted(sorted(places)).clip(0, len(offsets) - 1)
    # For the name of a class, copydetect notes its length instead of the total so far.
    removed = list(itertools.accumulate(offsets[:, 1], max))
    positions = (place + removed[i] for place, i in zip(sorted(places), after, strict=True))
    return {skipped + line_of[min(position, len(line_of) - 1)] for position in positions}
