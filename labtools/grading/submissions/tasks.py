"""Find out which task a student had, so that no later rule costs points.

The setting `task_edition` says so. Without it, the wording of the first of these decides: the
TASK.md of a teacher's own lab; the sentences in the teacher's rubric, with the TASK.md of the kit
that has this rubric. Without either, the task is that of the first release that has given a mark
for the lab in OUT, or else today's. No file of a student has a say.
"""

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from labtools import __version__
from labtools.catalog import PACKAGE, LabId, label, parse_lab, slug
from labtools.datatypes.editions import LATER_RULES, Task, release_order
from labtools.datatypes.files import Unusable
from labtools.datatypes.results import Test
from labtools.grading.loader import known
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, Rubric
from labtools.grading.submissions.tables import read_text

_MOST = 100_000  # bytes, about ten times our longest task


def of_class(lab: LabId, rubric: Rubric, edition: str = "") -> Task:
    """Return what the teacher's files show of a lab's task. `edition` overrules theirs."""
    tests = [test for test in rubric.tests if test.lab == lab]
    known_lab = known.get(lab)
    variation = known_lab.lab.varies
    rules = LATER_RULES.get(parse_lab(variation.lab) if variation else lab, {})
    stated = (test.task_edition for test in tests if test.task_edition)
    inherited = variation.task_edition if variation else ""
    edition = edition or next(stated, inherited)
    if known_lab.folder:
        return Task(rules, edition, _read(known_lab.folder), "the lab's TASK.md")
    return Task(rules, edition, _of_rubric(lab, rubric, tests), "the rubric")


def of_record(task: Task, releases: Iterable[str]) -> Task:
    """Return the class's task, given the releases that have marked its lab in OUT."""
    first = min(filter(None, releases), key=release_order, default="")
    if task.text or not first:
        return task
    source = f"the task of release {first}, which first marked this lab,"
    return replace(task, graded_by=first, source=source)


def how_to_settle(lab: LabId) -> str:
    """Return the advice for a teacher whose wording has waived a rule."""
    in_file = "Variation" if isinstance(lab, str) else "rubric"
    return (
        f"Name the release that the class's task came from, with --task-edition or as task_edition "
        f"in your {in_file}; {__version__} charges every rule"
    )


def guessed_waivers(lab: LabId, task: Task) -> str:
    """Return a warning if the wording of the teacher's files waives a rule for the whole class."""
    if task.edition or not task.lacking:
        return ""
    words = " and ".join(f'"{rule}"' for rule in task.lacking)
    return (
        f"Lab {label(lab)}: {task.source} lacks the words {words}, so breaking such a rule costs "
        f"nothing. {how_to_settle(lab)}"
    )


def _of_rubric(lab: LabId, rubric: Rubric, tests: list[Test]) -> str:
    if not rubric.has_sentences:
        return ""
    # The rubrics of 1.3.0 and 1.4.0 are the same in lab 1, so only a kit's task tells them apart.
    path = rubric.path.resolve()
    in_kit = DEFAULT_RUBRIC.relative_to(PACKAGE.parent)
    handed_out = [
        _read(top / slug(lab)) for top in path.parents if path.is_relative_to(top / in_kit)
    ]
    return "\n".join([*handed_out, *(test.sentence for test in tests)])


def _read(folder: Path) -> str:
    path = folder / "TASK.md"
    try:
        return read_text(path) if path.is_file() and path.stat().st_size < _MOST else ""
    except Unusable, OSError:
        return ""
