"""Compare the rubric of a run that names none with the semester's other rubrics.

Above all, a hidden check must stay hidden, since no teacher can take back what students have read.
"""

import contextlib

from labtools.catalog import LabId
from labtools.grading.commands.due_labs import labels
from labtools.grading.commands.earlier_runs import EarlierRuns, as_choice
from labtools.grading.commands.request import Request, as_typed
from labtools.grading.common.results import Test
from labtools.grading.submissions import Unusable, rubrics
from labtools.grading.submissions.rubrics import Rubric
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.guesses import WouldGuess
from labtools.grading.term.record import Term
from labtools.grading.term.saved_settings import SavedFile

_Hidden = dict[str, str]  # the visibility of each check of a lab that is not visible


def keep_hidden(
    rubric: Rubric, earlier: EarlierRuns, hand_ins: list[HandIn], due: list[LabId]
) -> int:
    """Hide the rows of a rubric that were hidden before; return how many."""
    saved = earlier.saved
    count = 0
    for lab in due:
        hidden = _hidden_in_record(earlier.term, hand_ins, lab)
        if not earlier.has_own_options(lab):
            hidden |= _hidden_in_file(earlier.value("rubric", lab), lab)
        if _is_new(lab, earlier):
            hidden |= _hidden_in_file(saved.rubric_of_last_new_lab, lab)
        for test in _shown(rubric, lab, hidden):
            test.visibility = hidden[test.test]
            count += 1
    return count


def compare_with_usual(
    rubric: Rubric,
    file: SavedFile | None,
    earlier: EarlierRuns,
    labs: list[LabId],
    request: Request,
) -> list[str]:
    """Return a notice if the rubric of a resit or an appeal passes to a new lab.

    Raise WouldGuess if it would show a hidden check there.
    """
    usual = earlier.saved.rubric_of_last_new_lab
    new = [lab for lab in labs if _is_new(lab, earlier)]
    if usual == file or not new:
        return []
    usual_choice = as_choice("rubric", usual)
    last_choice = as_choice("rubric", file)
    start = "Your last choice of a rubric was for an earlier lab"
    if _shows_more(rubric, usual, new):
        reason = f"{start}, and shows checks of lab {labels(new)} that were hidden."
        raise WouldGuess("rubric", reason, usual_choice, last_choice)
    if usual_choice == last_choice:
        return []
    return [
        f"{start}, and has passed to lab {labels(new)}. To take the rubric that you had before "
        f"it, run:\n    {request.command(rubric=usual_choice)}"
    ]


def compare_with_last(rubric: Rubric, earlier: EarlierRuns, labs: list[LabId]) -> list[str]:
    """Return a line if the rubric that was given last hides more than this run's."""
    last = earlier.saved.of_new_labs.rubric
    if not last or not _shows_more(rubric, last, labs):
        return []
    return [f"{as_typed(last.path)} would hide further checks: to use it, give it as --rubric"]


def effect_of_edit(edited: SavedFile, labs: list[LabId]) -> str:
    """Return a clause that says whether the edit of a rubric hides or shows checks of some labs."""
    try:
        before = {(lab, test) for lab in labs for test in rubrics.hidden_in(edited.copy, lab)}
        now = {(lab, test) for lab in labs for test in rubrics.hidden_in(edited.path, lab)}
    except Unusable:  # The run that uses a broken version reports its mistake.
        return ""
    effects = []
    if now - before:
        effects.append("hides checks that it showed")
    if before - now:
        effects.append("shows checks that it hid")
    return f": it now {' and '.join(effects)}" if effects else ""


def _is_new(lab: LabId, earlier: EarlierRuns) -> bool:
    return lab not in earlier.saved.of_labs and not earlier.term.last_graded(lab)


def _shows_more(rubric: Rubric, other: SavedFile | None, labs: list[LabId]) -> bool:
    return any(_shown(rubric, lab, _hidden_in_file(other, lab)) for lab in labs)


def _hidden_in_file(rubric: SavedFile | None, lab: LabId) -> _Hidden:
    """Return what a rubric hides, as it was last used or as it has been edited since."""
    hidden: _Hidden = {}
    if rubric:
        for version in rubric.copy, rubric.path:
            with contextlib.suppress(Unusable):  # It is gone, or half edited.
                hidden |= rubrics.hidden_in(version, lab)
    return hidden


def _hidden_in_record(term: Term, hand_ins: list[HandIn], lab: LabId) -> _Hidden:
    """Return what the reports on these submissions hide; if one is new, those of the class."""
    own = [work for hand_in in hand_ins for _, work in hand_in.works if work.lab == lab]
    recorded = [work for work in own if work.basis or work.download]
    if len(recorded) < len(own):
        recorded += term.last_graded(lab)
    tests = (test for work in recorded for test in work.tests)
    return {test.test: test.visibility for test in tests if test.visibility != "visible"}


def _shown(rubric: Rubric, lab: LabId, hidden: _Hidden) -> list[Test]:
    """Return the rows of a rubric that show some of a lab's hidden checks."""
    visible = (test for test in rubric.tests if test.lab == lab and test.visibility == "visible")
    return [test for test in visible if test.test in hidden]
