"""Find submissions that resemble each other or this project's solutions. It never changes a mark.

pairing.py has the method. A lab is compared again only if one of its sources has changed.
"""

import importlib.util
import json
import re
from dataclasses import asdict, dataclass
from pathlib import Path

from labtools import catalog
from labtools.catalog import LabId
from labtools.grading.loader import gaps, known
from labtools.semester.downloads.sources import source_files, source_of
from labtools.semester.reports.class_pages import render_encoded
from labtools.semester.similarity.comparable import Sources
from labtools.semester.storage import cache
from labtools.semester.storage.basis import hashed
from labtools.semester.storage.record import Semester, Work
lazy from labtools.semester.similarity.pairing import Comparison, Pair  # needs its extra

FOLDER = "similarity"
OUTDATED = "outdated"  # the key of a comparison from which a student was removed
_EARLIER_STARTERS = Path(__file__).with_name("earlier_starters.txt")
_METHOD = 3  # Raise it with a change of the method, so that stored comparisons are made again.


@dataclass
class Match:
    """A student's submission and the solution, or the other student's, that it resembles most."""

    name: str
    other: str  # a student's folder, or which of our solutions
    percent: int
    anchor: str  # of the pair on the lab's page


def is_available() -> bool:
    return bool(importlib.util.find_spec("copydetect"))


def is_solution(title: str) -> bool:
    """Tell whether one side of a pair has a title that `_solutions` gives."""
    return bool(re.fullmatch(r"(your|the plain|the full) solution|the solution .+", title))


def compare(semester: Semester, lab: LabId, is_due: bool) -> list[Match]:
    """Return the submissions on a lab that resemble another, and write the page that shows them.

    A lab that is not due in this run keeps its last comparison, unless a student was removed from
    it: those who were closest to that student may resemble each other.
    """
    page = semester.out / FOLDER / f"{catalog.slug(lab)}.html"
    works = {account.name: account.current[lab] for account in semester if lab in account.current}
    stored_key, stored_matches = read(page.with_suffix(".json")) if page.is_file() else ("", [])
    is_wanted = is_due or (stored_key == OUTDATED and lab in known.ids())
    if not (is_wanted and is_available() and any(work.sources for work in works.values())):
        return stored_matches
    ours, starter = _solutions(lab, page.with_suffix(""))
    state = sorted(hashed(name, work.sources, work.receipt.group) for name, work in works.items())
    key = hashed(state, ours, starter, _METHOD)
    if key == stored_key:
        return stored_matches
    matches, content = _compare_anew(semester, lab, works, ours, starter)
    semester.journal.write(page, content)
    stored = {"key": key, "matches": list(map(asdict, matches))}
    semester.journal.write(page.with_suffix(".json"), json.dumps(stored))
    return matches


def read(path: Path) -> tuple[str, list[Match]]:
    """Return the hash of what a page has compared, and its matches; nothing if they are lost."""
    try:
        stored = json.loads(path.read_bytes())
        return stored["key"], [Match(**match) for match in stored["matches"]]
    except OSError, ValueError, LookupError, TypeError:
        return "", []


def _compare_anew(
    semester: Semester,
    lab: LabId,
    works: dict[str, Work],
    ours: dict[str, Sources],
    starter: Sources,
) -> tuple[list[Match], bytes]:
    """Return the matches in a lab, and the page that shows them."""
    cache_name = f"tokens-{catalog.slug(lab)}"
    comparison = Comparison(starter, cache.load(semester, cache_name))
    texts = []
    for name, work in sorted(works.items()):
        title = semester.accounts[name].student.name
        texts.append(comparison.read(name, title, work.receipt.name + work.upload, work.sources))
    solutions = [comparison.read(title, title, title, ours[title]) for title in ours]
    cache.save(semester, cache_name, comparison.reducer.used)
    matches = []
    shown: dict[frozenset[str], tuple[str, Pair]] = {}
    for pair in comparison.pairs(texts, solutions):
        both = frozenset((pair.text.upload, pair.other.upload))
        anchor, _ = shown.setdefault(both, (f"pair{len(shown) + 1}", pair))
        matches.append(Match(pair.text.name, pair.other.title, pair.percent, anchor))
    pairs = list(shown.values())
    page = render_encoded("similarity.html", lab=lab, pairs=pairs, marked=comparison.marked)
    return matches, page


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
    elif starter:
        starter["earlier starters.py"] = _EARLIER_STARTERS.read_text("utf-8")
    return ours, starter


def _sources_in(folder: Path, lab: LabId) -> Sources:
    paths = source_files(folder, known.get(lab).suffixes)
    return {path.relative_to(folder).as_posix(): source_of(path) for path in paths}
