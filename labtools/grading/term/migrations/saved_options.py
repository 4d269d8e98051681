"""Complete the saved options from the record.

Formats up to 9 saved only --column. Format 10 saved most options by lab, and not for each download.
Up to format 11, a download did not note which of its options were typed.
"""

import json
import math
from collections import defaultdict
from dataclasses import replace
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading.submissions import Unusable, rubrics
from labtools.grading.term import basis, inheritance
from labtools.grading.term.copies import COPIES
from labtools.grading.term.record import FOLDER, Term, Work
from labtools.grading.term.saved_settings import LabOptions, SavedFile, SavedSettings
from labtools.grading.term.unsaved_options import given_seed, given_task_edition

COLUMNS = Path(FOLDER, "columns")  # where formats up to 9 have --column


def completed(saved: SavedSettings | None, term: Term) -> SavedSettings:
    """Return the settings that were read, if any, with what their format lacks."""
    if not saved:
        works = [work for lab in term.labs for work in term.last_graded(lab)]
        options = LabOptions(seed=given_seed(works), task_edition=given_task_edition(works))
        return SavedSettings(options, columns=_columns(term.out))
    if saved.format <= 10:
        _complete_downloads(saved, term)
    if saved.format <= 11:
        _link_downloads(saved, term)
    return saved


def _complete_downloads(saved: SavedSettings, term: Term) -> None:
    """Tie the submissions to the downloads of format 10, and give each download their options."""
    by_download = defaultdict(list)
    for lab in term.labs:
        for work in term.last_graded(lab):
            work.download = _download_of(work, saved)
            if work.download:
                by_download[work.download, lab].append(work)
    for (digest, lab), works in by_download.items():
        of_labs = saved.downloads[digest].of_labs
        options = replace(of_labs[lab], rubric=_rubric_of(works, saved, term.out))
        seeds = {work.result.seed for work in works} - {None}
        if seeds - {options.seed}:
            given = {other.seed for other in saved.of_labs.values()}
            is_given = len(seeds) == 1 and seeds <= given
            options = replace(options, seed=seeds.pop() if is_given else given_seed(works))
        if any(work.basis.get(basis.TASK) for work in works) and isinstance(lab, int):
            options = replace(options, task_edition=given_task_edition(works))
        of_labs[lab] = options


def _link_downloads(saved: SavedSettings, term: Term) -> None:
    """Take an option for inherited if an earlier download has the same value. No value changes."""
    for lab in saved.of_labs:
        earlier: list[str] = []
        for digest in _by_first_mark(saved, term, lab):
            download = saved.downloads[digest]
            if sources := inheritance.sources(saved, term, lab, download.of_labs[lab], earlier):
                download.follows[lab] = sources
            earlier.append(digest)


def _by_first_mark(saved: SavedSettings, term: Term, lab: LabId) -> list[str]:
    """Return a lab's downloads. That of the class comes first, even if it has grown since."""
    dates = {digest: math.inf for digest, one in saved.downloads.items() if lab in one.of_labs}
    for account in term:
        for number, work in enumerate(account.works_on(lab), 1):
            for entry in account.history:
                if (entry.lab, entry.work) == (lab, number) and work.download in dates:
                    dates[work.download] = min(dates[work.download], entry.date)
    return sorted(dates, key=dates.__getitem__)


def _download_of(work: Work, saved: SavedSettings) -> str:
    """Return the digest of the last saved download from a submission's place, if there is one."""
    place = Path(work.receipt.place)
    downloads = reversed(saved.downloads.items())
    paths = {
        digest: download.path for digest, download in downloads if work.lab in download.of_labs
    }
    exact = [digest for digest, path in paths.items() if place.is_relative_to(path)]
    moved = [digest for digest, path in paths.items() if path.name == place.name]
    return next(iter(exact + moved), "")


def _rubric_of(works: list[Work], saved: SavedSettings, out: Path) -> SavedFile | None:
    """Return the rubric that has given most of these results of one lab."""
    lab = works[0].lab
    hashes = [work.basis.get(basis.RUBRIC) for work in works]
    tests = works[hashes.index(max(hashes, key=hashes.count))].tests
    of_lab = saved.of_labs[lab].rubric
    if of_lab and not of_lab.copy.exists():
        return of_lab
    files = [of_lab, saved.rubric_of_last_new_lab]
    files += [options.rubric for options in saved.of_labs.values()]
    files += [SavedFile(copy, copy) for copy in sorted((out / COPIES).resolve().glob("*/*"))]
    fitting = (file for file in files if file and rubrics.is_source_of(tests, file.copy, lab))
    return next(fitting, None)


def _columns(out: Path) -> dict[LabId, str]:
    path = out / COLUMNS
    if not path.exists():
        return {}
    try:
        return {lab: str(title) for lab, title in json.loads(path.read_bytes())}
    except (ValueError, TypeError):
        raise Unusable(f"{path} is damaged: delete it, and give --column again") from None
