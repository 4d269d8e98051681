"""What the record tells of the options that older releases did not save.

Those up to 1.10.0 saved none. The record tells the task's edition and the seed. Of a rubric, a
roster or a map, it tells only that there was one. Release 1.11.0 saved most options only by lab,
and not for each download. Up to 1.12.0, a download did not note which of its options were typed.
"""

import json
import math
from collections import defaultdict
from dataclasses import replace
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.commands import lab_folders
from labtools.grading.common.editions import release_order
from labtools.grading.common.results import Test
from labtools.grading.engine.options import Options
from labtools.grading.submissions import Unusable, rubrics
from labtools.grading.submissions.exports import CANVAS, MOODLE
from labtools.grading.term import basis, inheritance
from labtools.grading.term.copies import COPIES
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.guesses import WouldGuess
from labtools.grading.term.record import FOLDER, Account, Term, Work
from labtools.grading.term.saved_settings import LabOptions, SavedFile, SavedSettings
from labtools.grading.term.upgrades import have_same_rows

COLUMNS = Path(FOLDER, "columns")  # where those releases kept --column


def first_settings(term: Term) -> SavedSettings:
    """Return the settings of an OUT that has saved none."""
    works = [work for lab in term.labs for work in term.last_graded(lab)]
    options = LabOptions(seed=_seed(works), task_edition=_task_edition(works))
    return SavedSettings(options, columns=_columns(term.out))


def options_of(term: Term, lab: LabId, of_new_labs: LabOptions) -> LabOptions:
    """Return the options of a lab that has none saved."""
    works = term.last_graded(lab)
    options = replace(of_new_labs, task_edition=_task_edition(works) or of_new_labs.task_edition)
    rubric = options.rubric
    if rubric and works and not rubrics.is_source_of(works[0].tests, rubric.copy, lab):
        built_in = rubrics.built_in(lab)
        if all(_is_same_rubric(work.tests, built_in) for work in works):
            return replace(options, rubric=None)
    return options


def complete_downloads(saved: SavedSettings, term: Term) -> None:
    """Tie the submissions to the downloads of 1.11.0, and give each download their options."""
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
            options = replace(options, seed=seeds.pop() if is_given else _seed(works))
        if any(work.basis.get(basis.TASK) for work in works) and isinstance(lab, int):
            options = replace(options, task_edition=_task_edition(works))
        of_labs[lab] = options


def link_downloads(saved: SavedSettings, term: Term) -> None:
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


def require_roster(term: Term) -> None:
    """Raise WouldGuess if earlier runs had a roster."""
    if any(map(_was_in_a_roster, term)):
        reason = f"Earlier runs had a roster, which {term.out} has not saved."
        raise WouldGuess("roster", reason, "FILE", None)


def require_rubric(
    term: Term, saved: SavedSettings, options: Options, hand_ins: list[HandIn], due: list[LabId]
) -> None:
    """Raise WouldGuess if an unsaved rubric that may be meant differs from this run's."""
    own = (work for hand_in in hand_ins for _, work in hand_in.works)
    works = [work for work in own if work.basis and not work.download]
    labs = [lab for lab in due if lab not in saved.of_labs]
    labs = [lab for lab in labs if all(work.lab != lab for work in works)]
    if not saved.of_labs and not all(map(term.last_graded, due)):
        labs = term.labs  # A new lab gets the rubric of those before it.
    works += [work for lab in labs for work in term.last_graded(lab)]
    for lab in dict.fromkeys(work.lab for work in works):
        today = options.tests(lab) or lab_folders.default_rubric(lab)
        if not all(_is_same_rubric(work.tests, today) for work in works if work.lab == lab):
            reason = (
                f"Lab {label(lab)} was graded by a rubric that {term.out} has not saved. Without "
                "it, the reports on a new lab show all checks."
            )
            raise WouldGuess("rubric", reason, "FILE", None)


def require_map(hand_ins: list[HandIn], labs: list[LabId]) -> None:
    """Raise WouldGuess if an unsaved map has named a submission's folder for one of these labs."""
    for hand_in in hand_ins:
        for account, work in hand_in.works:
            if work.lab in labs and work.lab not in hand_in.mapped and _was_mapped(work):
                reason = f"A submission of lab {label(work.lab)} was found by an unsaved map."
                raise WouldGuess("map", reason, "FILE", None, details=f"({account.name})")


def _seed(works: list[Work]) -> int | None:
    """Return the seed of --seed, if all these had it. Else other programs get other seeds."""
    works = [work for work in works if work.sources and work.result.seed is not None]
    seeds = {work.result.seed for work in works}
    if len(seeds) != 1:
        return None
    # `found` names the programs, of which the default seed is a hash.
    programs = set()
    for work in works:
        texts = [text for name, text in work.sources.items() if name in work.result.found]
        programs.add(frozenset(text.replace("\r", "") for text in texts))
    return seeds.pop() if len(programs) > 1 else None


def _task_edition(works: list[Work]) -> str:
    """Return the newest edition that --task-edition has given these submissions, if any."""
    editions = []
    for work in works:
        if isinstance(work.lab, str):  # A teacher's own lab may state its edition itself.
            continue
        edition = basis.task_edition_of(work.basis)
        if edition not in (test.task_edition for test in work.tests):
            editions.append(edition)
    return max(editions, key=release_order, default="")


def _is_same_rubric(recorded: list[Test], today: list[Test]) -> bool:
    def own_cells(tests: list[Test]) -> set[tuple[str, str, str]]:
        return {(test.test, test.visibility, test.task_edition) for test in tests}

    return have_same_rows(recorded, today) and own_cells(recorded) == own_cells(today)


def _was_mapped(work: Work) -> bool:
    return "(by the map)" in work.result.found


def _was_in_a_roster(account: Account) -> bool:
    """Tell whether an account has something that no download tells."""
    student = account.student
    if not account.works or any(alias.startswith("@") for alias in account.aliases):
        return True
    if account.lms == CANVAS:  # Its file names have a name in one word.
        return " " in student.name
    if account.lms == MOODLE:
        return bool(student.email)
    return not account.lms and bool(student.id or student.email)


def _columns(out: Path) -> dict[LabId, str]:
    path = out / COLUMNS
    if not path.exists():
        return {}
    try:
        return {lab: str(title) for lab, title in json.loads(path.read_bytes())}
    except (ValueError, TypeError):
        raise Unusable(f"{path} is damaged: delete it, and give --column again") from None
