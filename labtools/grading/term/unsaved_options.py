"""What the record tells of options that OUT has not saved.

settings.json may be gone, and formats up to 9 have none. The record tells the task's edition and
the seed. Of a rubric, a roster or a map, it tells only that there was one.
"""

from collections.abc import Callable
from dataclasses import replace

from labtools.catalog import LabId, label
from labtools.grading.common.editions import release_order
from labtools.grading.common.results import Test
from labtools.grading.submissions import rubrics
from labtools.grading.submissions.exports import CANVAS, MOODLE
from labtools.grading.term import basis
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.guesses import WouldGuess
from labtools.grading.term.record import Account, Term, Work
from labtools.grading.term.saved_settings import LabOptions, SavedSettings
from labtools.grading.term.upgrades import have_same_rows


def options_of(term: Term, lab: LabId, of_new_labs: LabOptions) -> LabOptions:
    """Return the options of a lab that has none saved."""
    works = term.last_graded(lab)
    edition = given_task_edition(works) or of_new_labs.task_edition
    options = replace(of_new_labs, task_edition=edition)
    rubric = options.rubric
    if rubric and works and not rubrics.is_source_of(works[0].tests, rubric.copy, lab):
        built_in = rubrics.built_in(lab)
        if all(_is_same_rubric(work.tests, built_in) for work in works):
            return replace(options, rubric=None)
    return options


def require_roster(term: Term) -> None:
    """Raise WouldGuess if earlier runs had a roster."""
    if any(map(_was_in_a_roster, term)):
        reason = f"Earlier runs had a roster, which {term.out} has not saved."
        raise WouldGuess("roster", reason, "FILE", None)


def require_rubric(
    term: Term,
    saved: SavedSettings,
    rubric_of: Callable[[LabId], list[Test]],
    hand_ins: list[HandIn],
    due: list[LabId],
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
        today = rubric_of(lab)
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


def given_seed(works: list[Work]) -> int | None:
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


def given_task_edition(works: list[Work]) -> str:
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
