"""Keep a hidden check hidden in a run that names no rubric. A report cannot be taken back."""

import contextlib

from labtools.catalog import LabId
from labtools.grading.common.results import Test
from labtools.grading.submissions import Unusable, rubrics
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import Term
from labtools.grading.term.saved_settings import SavedFile

Hidden = dict[str, str]  # the visibility of each check of a lab that is not visible


def in_file(rubric: SavedFile | None, lab: LabId) -> Hidden:
    """Return what a rubric hides, as it was last used or as it has been edited since."""
    hidden: Hidden = {}
    if rubric:
        for version in rubric.copy, rubric.path:
            with contextlib.suppress(Unusable):  # It is gone, or half edited.
                hidden |= rubrics.hidden_in(version, lab)
    return hidden


def in_record(term: Term, hand_ins: list[HandIn], lab: LabId) -> Hidden:
    """Return what the reports on these submissions hide; if all are new, those of the class."""
    own = [work for hand_in in hand_ins for _, work in hand_in.works if work.lab == lab]
    recorded = [work for work in own if work.basis or work.download]
    tests = (test for work in recorded or term.last_graded(lab) for test in work.tests)
    return {test.test: test.visibility for test in tests if test.visibility != "visible"}


def shown(tests: list[Test], lab: LabId, hidden: Hidden) -> list[Test]:
    """Return the rows of a rubric that show some of a lab's hidden checks."""
    visible = (test for test in tests if test.lab == lab and test.visibility == "visible")
    return [test for test in visible if test.test in hidden]
