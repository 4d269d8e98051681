"""A class list serves all downloads, and the roster of an LMS only the one that it came with."""

import os
import shutil
from pathlib import Path

import pytest

from tests.semester.test_gradebooks import worksheet
from tests.semester.works import moodle, work


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.write("class.csv", "Name,ID\nann,1\nbob,2\n")
    teacher.download("week1.zip", work("ann/", 1, 60), work("bob/"))
    teacher.download("week2.zip", work("ann/", 2, 60))
    return teacher


@pytest.fixture
def in_moodle(teacher):
    teacher.download("first.zip", moodle("Ann Lee_11"))
    teacher.download("second.zip", moodle("Ann Lee_21", 2, 60))
    teacher.export("sheet.csv", worksheet(11))
    teacher.run("first.zip out --rubric rubric.csv --roster sheet.csv")
    return teacher


def test_a_later_list_also_serves_an_earlier_download_unless_it_lacks_one_of_its_students(week1):
    week1.run("week2.zip out --roster class.csv")
    assert "roster: class.csv (as before)" in week1.run("week1.zip out")
    week1.write("without_bob.csv", "Name,ID\nann,1\n")
    week1.run("week2.zip out --roster without_bob.csv")
    assert "roster: class.csv (as before)" in week1.run("week1.zip out")
    assert "roster: without_bob.csv (as before)" in week1.run("week2.zip out")


def test_a_student_whom_the_list_lacks_is_graded_and_named(week1):
    week1.run("week1.zip out --roster class.csv")
    week1.download("late.zip", work("cy/"))
    assert "no row for the marks of: cy" in week1.run("late.zip out", status=2)
    week1.write("class.csv", "Name,ID\nann,1\nbob,2\ncy,3\n")
    week1.run("late.zip out")
    os.remove("class.csv")
    assert "the saved copy of class.csv" in week1.run("week1.zip out")
    assert week1.table()[-1] == ["cy", "3", "100"]


def test_a_moved_course_follows_its_own_class_list(week1, monkeypatch, tmp_path_factory):
    week1.run("week1.zip out --roster class.csv")
    monkeypatch.chdir(shutil.copytree(".", tmp_path_factory.mktemp("moved") / "course"))
    Path("class.csv").write_text("Name,ID\nann,1\nbob,2\nCy,3\n")
    week1.run("week1.zip out")
    assert "Cy" in Path("out/gradebook.csv").read_text()


def test_resetting_a_column_leaves_other_labs_theirs(teacher):
    teacher.write("class.csv", "Name,First,Second\nann,,\nbob,,\n")
    teacher.run("week1.zip out --rubric rubric.csv --roster class.csv --column 1=First")
    teacher.run("week2.zip out --column 2=Second")
    teacher.run("week2.zip out --reset column")
    assert teacher.table()[:2] == [["Name", "First", "Second", "Lab 2"], ["ann", "60", "", "60"]]


def test_a_worksheet_passes_to_no_other_download_but_the_rubric_does(in_moodle):
    said = in_moodle.run("second.zip out")
    assert "roster: none" in said and "gradebook.csv is not for import" in said
    assert "rubric of lab 2: rubric.csv" in said


@pytest.mark.parametrize("fate", ["unchanged", "gone", "replaced by next week's"])
def test_a_download_keeps_its_worksheet(in_moodle, fate):
    gradebook = in_moodle.table()
    if fate == "gone":
        os.remove("sheet.csv")
    elif fate != "unchanged":
        in_moodle.export("sheet.csv", worksheet(21))
        in_moodle.run("second.zip out --roster sheet.csv")
    in_moodle.run("first.zip out")
    assert in_moodle.table() == gradebook


def test_a_new_export_of_the_same_worksheet_is_read(in_moodle):
    in_moodle.export("sheet.csv", worksheet(11).replace("@example.org", "@example.com"))
    in_moodle.run("first.zip out")
    assert "@example.com" in Path("out/gradebook.csv").read_text("utf-8")


def test_a_worksheet_leaves_the_class_list_to_the_other_downloads(week1):
    week1.run("week1.zip out --roster class.csv")
    week1.download("first.zip", moodle("Ann Lee_11", 2))
    week1.export("sheet.csv", worksheet(11))
    week1.run("first.zip out --roster sheet.csv")
    assert "roster: class.csv (as before)" in week1.run("week1.zip out")
    assert "roster: sheet.csv (as before)" in week1.run("first.zip out")
