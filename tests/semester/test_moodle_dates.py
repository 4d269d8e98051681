"""Moodle keeps what a tutor enters after the download, unless an override changes that mark."""

import calendar
import os
import time

import pytest

from tests.semester.test_gradebooks import with_grades, worksheet
from tests.semester.works import RUBRIC, moodle, work

OVERWRITES = "overwrites what a tutor"


def overwriting(teacher, download):
    """Return the names in the rows of the gradebook that are newer than a downloaded file."""
    _header, *rows = teacher.table()
    column = 9  # "Last modified (grade)"
    downloaded = int((teacher.folder / download).stat().st_mtime)
    names = []
    for row in rows:
        if row[column] != "-":
            date = calendar.timegm(time.strptime(row[column], "%Y-%m-%d %H:%M:%S UTC"))
            assert date >= downloaded, "Moodle would skip a grade that the download has shown"
            if date > downloaded:
                names.append(row[1])
    return names


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12", 1, 60))
    teacher.write("w.csv", worksheet(11))
    return teacher


def grade(teacher, status=0):
    return teacher.grade("week1.zip", "--roster", "w.csv", status=status)


def test_a_first_mark_has_the_date_of_the_worksheet(teacher):
    teacher.decide("Bob Roe,1,,-10", "Cy Wu,1,0")
    for _ in range(2):
        assert OVERWRITES not in grade(teacher)
        assert [row[5] for row in teacher.table()[1:]] == ["20", "10", "0"]
        assert overwriting(teacher, "w.csv") == []


def test_the_first_marks_of_several_labs_are_no_change(teacher):
    ann = "Ann Lee_11_assignsubmission_file"
    teacher.download("week1.zip", work(f"{ann}/lab1/"), work(f"{ann}/lab2/", 2, 60))
    grade(teacher)
    assert teacher.table()[1][5] == "16" and overwriting(teacher, "w.csv") == []


@pytest.mark.parametrize("points, new_grade", [(60, "16"), (0, "10")])
def test_a_lab_that_is_added_in_a_later_run_changes_the_grade(teacher, points, new_grade):
    ann = "Ann Lee_11_assignsubmission_file"
    teacher.download("week1.zip", work(f"{ann}/lab1/"), work(f"{ann}/lab2/", 2, points))
    for labs, status in ("1", 0), ("1,2", 2), ("1,2", 2):
        teacher.grade("week1.zip", "--roster", "w.csv", "--labs", labs, status=status)
    teacher.write("w.csv", with_grades(worksheet(11), "20"))
    grade(teacher)
    assert teacher.table()[1][5] == new_grade and overwriting(teacher, "w.csv") == []


def test_a_changed_mark_is_newer_than_the_worksheet_and_the_run_names_its_student(teacher):
    grade(teacher)
    teacher.decide("Bob Roe,1,70")
    for _ in range(2):
        [line] = [line for line in grade(teacher).splitlines() if OVERWRITES in line]
        assert line.endswith(": Bob Roe (12)") and overwriting(teacher, "w.csv") == ["Bob Roe"]


def test_a_worksheet_that_shows_our_last_grade_needs_no_later_date(teacher):
    grade(teacher)
    teacher.write("w.csv", with_grades(worksheet(11), "20", "12"))
    teacher.decide("Bob Roe,1,70")
    assert OVERWRITES not in grade(teacher) and overwriting(teacher, "w.csv") == []
    teacher.decide("Bob Roe,1,80")  # The 70 points may have been imported.
    grade(teacher)
    assert overwriting(teacher, "w.csv") == ["Bob Roe"]
    teacher.decide()
    grade(teacher)
    assert teacher.table()[2][5] == "12" and overwriting(teacher, "w.csv") == ["Bob Roe"]


def test_withdrawing_an_override_brings_back_the_tutor_s_grade_that_it_has_replaced(teacher):
    grade(teacher)
    teacher.write("w.csv", with_grades(worksheet(11), "20", "17"))
    for rows, expected in ([], "17"), (["Bob Roe,1,,-50"], "2"), ([], "17"):
        teacher.decide(*rows)
        grade(teacher)
        assert teacher.table()[2][5] == expected
    assert overwriting(teacher, "w.csv") == ["Bob Roe"]


def test_a_change_before_the_download_has_the_date_of_the_worksheet(teacher):
    grade(teacher)
    teacher.decide("Bob Roe,1,70")
    grade(teacher)
    a_minute_later = time.time() + 60
    os.utime("w.csv", (a_minute_later, a_minute_later))
    assert OVERWRITES not in grade(teacher) and overwriting(teacher, "w.csv") == []


def test_a_new_submission_with_the_same_mark_is_no_change(teacher):
    grade(teacher)
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12", 1, 60, seen="still"))
    grade(teacher)
    assert teacher.graded == 1 and overwriting(teacher, "w.csv") == []


def test_a_new_rubric_overwrites_no_tutor_and_so_needs_a_new_worksheet(teacher):
    grade(teacher)
    teacher.write("rubric.csv", RUBRIC.replace("40", "60"))
    assert "marks of Bob Roe (12) are held" in grade(teacher, status=2)
    # Ann has 120 points in place of 100, and Bob still has 60.
    assert [row[5] for row in teacher.table()[1:3]] == ["20", "10"]
    assert overwriting(teacher, "w.csv") == []
