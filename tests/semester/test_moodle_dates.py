"""Moodle keeps what a tutor enters after the download, unless a second grade of ours goes out."""

import calendar
import time

import pytest

from tests.semester.test_gradebooks import with_grades, worksheet
from tests.semester.works import RUBRIC, moodle, work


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
    teacher.export("w.csv", worksheet(11), age=600)
    return teacher


def grade(teacher, status=0):
    return teacher.grade("week1.zip", "--roster", "w.csv", status=status)


def test_a_first_mark_has_the_date_of_the_worksheet(teacher):
    teacher.decide("Bob Roe,1,,-10", "Cy Wu,1,0")
    for _ in range(2):
        grade(teacher)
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
    for labs in "1", "1,2":
        teacher.grade("week1.zip", "--roster", "w.csv", "--labs", labs)
    assert teacher.table()[1][5] == new_grade and overwriting(teacher, "w.csv") == ["Ann Lee"]


@pytest.mark.parametrize("cause", ["points", "rubric"])
def test_only_a_changed_grade_is_newer_than_the_worksheet(teacher, cause):
    grade(teacher)
    if cause == "points":
        teacher.decide("Bob Roe,1,50")
    else:
        teacher.write("rubric.csv", RUBRIC.replace("40", "60"))  # Ann still has all points.
    for _ in range(2):
        grade(teacher)
        assert teacher.table()[2][5] == "10" and overwriting(teacher, "w.csv") == ["Bob Roe"]


def test_a_row_is_newer_once_another_grade_may_have_replaced_the_one_that_it_shows(teacher):
    teacher.export("w.csv", with_grades(worksheet(11), "20", "12"), age=600)
    grade(teacher)
    teacher.decide("Bob Roe,1,70")
    grade(teacher)
    assert overwriting(teacher, "w.csv") == []
    for rows, expected in (["Bob Roe,1,80"], "16"), ([], "12"):
        teacher.decide(*rows)
        grade(teacher)
        assert teacher.table()[2][5] == expected and overwriting(teacher, "w.csv") == ["Bob Roe"]


def test_a_change_before_the_download_has_the_date_of_the_worksheet(teacher):
    grade(teacher)
    teacher.decide("Bob Roe,1,70")
    grade(teacher)
    teacher.export("w.csv", worksheet(11), age=-60)
    grade(teacher)
    assert overwriting(teacher, "w.csv") == []


def test_a_new_submission_with_the_same_mark_is_no_change(teacher):
    grade(teacher)
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12", 1, 60, seen="still"))
    grade(teacher)
    assert teacher.graded == 1 and overwriting(teacher, "w.csv") == []
