"""A run without --rubric says so if it replaces the teacher's rubric, and only then."""

from dataclasses import replace

import pytest

from labtools import __version__
from labtools.grading.loader import known
from labtools.grading.submissions import DEFAULT_RUBRIC
from labtools.grading.term import basis
from tests.grading.term.works import RUBRIC, canvas

WARNING = "Lab 1 was last graded with your own rubric, and this run has used the built-in one"
BUILT_IN = "--rubric", DEFAULT_RUBRIC  # It is the default, and replaces the fixture's rubric.


@pytest.fixture
def teacher(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10), canvas("bob_2", 11, 1, 60))
    return teacher


def upgrade(monkeypatch):
    """Let the next run be that of a release whose built-in rubric has other points."""
    rubric = known.KnownLab.rubric

    def doubled(lab):
        return [replace(test, points=2 * test.points) for test in rubric(lab)]

    monkeypatch.setattr(known.KnownLab, "rubric", doubled)
    monkeypatch.setattr(basis, "edition", lambda: "next")


def test_a_forgotten_rubric_is_pointed_out_once_and_the_work_is_still_regraded(teacher):
    teacher.grade("week1.zip")
    said = teacher.grade("week1.zip", *BUILT_IN)
    assert said.count(WARNING) == 1 and teacher.graded == 2
    assert WARNING in teacher.section("review")
    assert WARNING not in teacher.grade("week1.zip", *BUILT_IN)


def test_a_rubric_that_is_forgotten_for_a_resubmission_is_pointed_out(teacher):
    teacher.grade("week1.zip")
    teacher.download("late.zip", canvas("bob_2", 12))
    assert WARNING in teacher.grade("late.zip", *BUILT_IN)


@pytest.mark.parametrize("column, cell", [("visibility", "hidden"), ("task_edition", __version__)])
def test_a_cell_that_only_a_file_has_tells_also_after_an_upgrade(
    teacher, monkeypatch, column, cell
):
    teacher.write("rubric.csv", f"lab,test,points,{column}\n1,start_is_acked,60,{cell}\n")
    teacher.grade("week1.zip")
    upgrade(monkeypatch)
    assert WARNING in teacher.grade("week1.zip", *BUILT_IN)


def test_a_built_in_rubric_that_an_upgrade_has_changed_is_no_reason_to_warn(teacher, monkeypatch):
    assert "own rubric" not in teacher.grade("week1.zip", *BUILT_IN)
    upgrade(monkeypatch)
    assert "own rubric" not in teacher.grade("week1.zip", *BUILT_IN)
    assert teacher.graded == 2
    assert "own rubric" not in teacher.grade("week1.zip", *BUILT_IN, "--new-marks")


def test_another_file_or_another_lab_is_no_reason_to_warn(teacher):
    teacher.grade("week1.zip")
    teacher.write("rubric.csv", RUBRIC.replace("60", "70"))
    assert "own rubric" not in teacher.grade("week1.zip")
    teacher.download("week2.zip", canvas("ann_1", 20, 2))
    assert "own rubric" not in teacher.grade("week2.zip", *BUILT_IN)
