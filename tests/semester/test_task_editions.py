"""Without other signs of a lab's task, the record shows how new it can be at most."""

import pytest

from labtools import __version__
from labtools.catalog import TASKS, plain_folder
from labtools.datatypes.jobs import Outcome
from tests.grading.samples import put
from tests.support.edits import copy_to_edit

RULE = "A late answer must not wait for the next line"
RUBRIC = "lab,test,points\n1,start_is_acked,10\n3,server_passes_messages_on,10\n"


@pytest.fixture
def course(teacher):
    """A teacher with a download of lab 3, and a rubric that says nothing of the task."""
    teacher.write("rubric.csv", RUBRIC)
    copy_to_edit(plain_folder(3), teacher.folder / "subs/ann/lab3")
    return teacher


def lacking(teacher):
    """Return the rules that the last run has left out of lab 3."""
    job = teacher.machine.jobs["server_passes_messages_on"][0]
    return job.task.lacking


@pytest.mark.parametrize("release", ["1.8.0", "1.9.0"])
def test_a_lab_that_an_earlier_release_has_marked_gets_no_later_rule(course, release):
    course.resume("rubric_without_edition/lab 3", release)
    # Another mark replaces the result of that release.
    course.machine.outcomes["server_passes_messages_on"] = [Outcome("failed", certain=True)]
    assert "changed from 10 to 0" in course.grade("subs", "--new-marks")
    assert lacking(course) == [RULE]
    copy_to_edit(plain_folder(3), course.folder / "late/bob/lab3")
    course.grade("late")
    assert lacking(course) == [RULE]


def test_a_new_out_has_today_s_task_in_each_run(course):
    for seed in 1, 2:
        course.grade("subs", "--seed", seed)
        assert lacking(course) == []


@pytest.mark.parametrize(
    "edition, reasons", [(__version__, "(rubric)"), ("1.9.0", "(rubric, task edition)")]
)
def test_a_new_rubric_s_edition_is_a_reason_only_if_it_changes_the_rules(course, edition, reasons):
    course.grade("subs")
    row = f"3,server_passes_messages_on,20,{edition}"
    course.write("rubric.csv", f"lab,test,points,task_edition\n{row}\n")
    assert f"changed from 10 to 20 {reasons}" in course.grade("subs")


def test_the_marks_of_another_lab_say_nothing(course):
    course.resume("rubric_without_edition/lab 1", "1.9.0")
    course.grade("subs")
    assert lacking(course) == []


def test_the_edition_overrules_the_record_and_a_student_s_task_does_not(course):
    course.resume("rubric_without_edition/lab 3", "1.9.0")
    course.grade("subs", "--task-edition", __version__)
    assert lacking(course) == []
    put(course.folder, {"subs/ann/lab3/TASK.md": (TASKS / "lab3.md").read_text("utf-8")})
    course.grade("subs", "--reset", "task-edition")
    assert lacking(course) != []
