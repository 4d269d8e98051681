"""What the record tells of the options of runs that saved none, as those up to 1.10.0.

It tells the task's edition and the seed. Of a rubric, a roster or a map, it tells only that there
was one, so a run that lacks it stops.
"""

import json
from dataclasses import replace
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.common.words import typed
from labtools.grading.commands import lab_folders
from labtools.grading.commands.request import Request, WouldGuess
from labtools.grading.common.editions import release_order
from labtools.grading.common.results import Test
from labtools.grading.engine.options import Options
from labtools.grading.submissions import Unusable
from labtools.grading.submissions.exports import CANVAS, MOODLE
from labtools.grading.term import basis
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import FOLDER, Account, Run, Term, Work
from labtools.grading.term.saved_settings import LabOptions, SavedSettings
from labtools.grading.term.upgrades import have_same_rows

COLUMNS = Path(FOLDER, "columns")  # where those releases kept --column


def first_settings(term: Term) -> SavedSettings:
    """Return the settings of an OUT that has saved none."""
    editions = [_task_edition(term, lab) for lab in term.labs]
    newest = max(editions, key=release_order, default="")
    return SavedSettings(
        LabOptions(seed=_seed(term), task_edition=newest), columns=_columns(term.out)
    )


def options_of(term: Term, lab: LabId, of_new_labs: LabOptions) -> LabOptions:
    """Return the options of a lab that has none saved."""
    return replace(of_new_labs, task_edition=_task_edition(term, lab) or of_new_labs.task_edition)


def require_roster(request: Request, term: Term) -> None:
    """Raise WouldGuess if --roster is left out, although earlier runs had one."""
    if "roster" not in request.given and any(map(_was_in_a_roster, term)):
        raise WouldGuess(
            f"Earlier runs had a roster, which {request.out} has not saved. Name it, or grade "
            "without one:",
            request.command(roster="FILE"),
            request.command(roster=None),
        )


def require_rubric(request: Request, term: Term, options: Options, labs: list[LabId]) -> None:
    """Raise WouldGuess if --rubric is left out, and these labs had another than this run's."""
    if "rubric" in request.given:
        return
    for lab in labs:
        today = options.tests(lab) or lab_folders.default_rubric(lab)
        if not all(_is_same_rubric(work.tests, today) for work in _last_graded(term, lab)):
            raise WouldGuess(
                f"Lab {label(lab)} was graded by a rubric that {request.out} has not saved. Name "
                "it once, or take the built-in rubric, which hides no check:",
                request.command(rubric="FILE"),
                request.command(rubric=None),
            )


def require_map(request: Request, hand_ins: list[HandIn], labs: list[LabId]) -> None:
    """Raise WouldGuess if --map is left out, and has named the folder of one of these labs."""
    if "map" in request.given:
        return
    for hand_in in hand_ins:
        for account, work in hand_in.works:
            if work.lab in labs and work.lab not in hand_in.mapped and _was_mapped(work):
                raise WouldGuess(
                    f"Lab {label(work.lab)} of {account.name} was found by a map that "
                    f"{request.out} has not saved. Name it once, or grade without one:",
                    request.command(map="FILE"),
                    request.command(map=None),
                )


def warn_of_replaced_marks(request: Request, term: Term, hand_ins: list[HandIn], run: Run) -> None:
    """Add a notice if a run without --labs brings a new lab, and replaces older marks too.

    The run goes on, since the earlier runs may have had no --labs either.
    """
    new = [lab for lab in run.due if not _last_graded(term, lab)]
    works = (pair for hand_in in hand_ins for pair in hand_in.works)
    has_changes = any(account.last_mark(work.lab) and not work.basis for account, work in works)
    if not (new and has_changes):
        return
    text = "Without --labs, changes to earlier labs count as resubmissions. To leave them out, run:"
    undo = typed(["grade", "--undo", request.out])
    run.notices.append("\n    ".join([text, undo, request.command(labs=new)]))


def _last_graded(term: Term, lab: LabId) -> list[Work]:
    """Return each student's last submission of a lab that has been graded."""
    works = []
    for account in term:
        graded = [work for work in account.works_on(lab) if work.basis]
        works += graded[-1:]
    return works


def _seed(term: Term) -> int | None:
    """Return the seed of --seed, if all runs had it. Without it, other programs get other seeds."""
    works = [work for lab in term.labs for work in _last_graded(term, lab)]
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


def _task_edition(term: Term, lab: LabId) -> str:
    """Return the edition that --task-edition has given a lab, if any."""
    if isinstance(lab, str):  # A teacher's own lab may state its edition itself.
        return ""
    editions = []
    for work in _last_graded(term, lab):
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
