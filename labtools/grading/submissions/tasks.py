"""Find the text of the task that a student had, so that no later sentence costs points.

The first of these counts: the TASK.md of a teacher's own lab; the sentences in the teacher's
rubric, with the TASK.md of the kit that has this rubric; the starter's TASK.md in the submission.
"""

from pathlib import Path

from labtools.catalog import PACKAGE, LabId, slug
from labtools.grading.common.files import Unusable
from labtools.grading.common.results import Test
from labtools.grading.loader import known
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, has_sentences
from labtools.grading.submissions.tables import read_text

_MOST = 100_000  # bytes, about ten times our longest task


def of_class(lab: LabId, rubric: Path, tests: list[Test]) -> str:
    """Return what the teacher's files show of a lab's task; "" if they show nothing."""
    if folder := known.get(lab).folder:
        return _read(folder)
    if not has_sentences(rubric):
        return ""
    # The rubrics of 1.3.0 and 1.4.0 are the same in lab 1, so only a kit's task tells them apart.
    path, in_kit = rubric.resolve(), DEFAULT_RUBRIC.relative_to(PACKAGE.parent)
    handed_out = [
        _read(top / slug(lab)) for top in path.parents if path.is_relative_to(top / in_kit)
    ]
    return "\n".join([*handed_out, *(test.sentence for test in tests)])


def handed_in(folder: Path) -> str:
    """Return the task that a starter has left in a lab's folder; "" if there is none."""
    text = _read(folder)
    return text if "**R1.**" in text else ""  # A student's own notes may have the same name.


def _read(folder: Path) -> str:
    path = folder / "TASK.md"
    try:
        return read_text(path) if path.is_file() and path.stat().st_size < _MOST else ""
    except (Unusable, OSError):
        return ""
