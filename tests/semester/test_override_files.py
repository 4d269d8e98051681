"""Each run applies all rows of all files of overrides, and their numbers keep their meaning."""

import os
import shutil

import pytest

from tests.semester.test_holds import CARRY, LEAVE, follow
from tests.semester.works import CORRECTED, RUBRIC, work

DOUBLED = RUBRIC.replace("60", "120").replace("40", "80")
CORRECTION = "week1.zip out --rubric corrected.csv"


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.download("week1.zip", work("ann/"), work("bob/", 1, 60))
    return teacher


def table(teacher, name, *rows):
    return teacher.write(name, "\n".join(["submission,lab,test,points,adjust,work", *rows]))


def given(teacher, name, *rows):
    teacher.grade("week1.zip", "--overrides", table(teacher, name, *rows))


# Files


def test_each_run_reads_every_file_that_was_ever_given(teacher):
    given(teacher, "1.csv", "ann,1,,,-3")
    given(teacher, "2.csv")
    table(teacher, "1.csv", "ann,1,,,-5", "ann,1,,,-5")
    table(teacher, "out/overrides.csv", "bob,1,,50")
    teacher.grade(teacher.download("week2.zip", work("ann/", 2)))
    assert teacher.marks() == {"ann": ["90", "100"], "bob": ["50", ""]}


@pytest.mark.parametrize("name", ["1.csv", "out/overrides.csv"])
def test_two_files_with_rows_for_one_student_s_lab_stop_the_run(teacher, name):
    given(teacher, name, "ann,1,,,-3")
    table(teacher, "2.csv", "bob,1,,,-3", "ann,1,,,-3")
    said = teacher.stopped("week1.zip out --overrides 2.csv")
    assert f"ann, lab 1: {name}, line 2 and 2.csv, line 3" in said
    teacher.run("week1.zip out")
    assert teacher.points() == {"ann": 97, "bob": 60}


@pytest.mark.parametrize("name", ["1.csv", "out/overrides.csv"])
def test_a_missing_file_stops_the_run_and_a_reset_forgets_only_that(teacher, name):
    given(teacher, name, "ann,1,,,-3")
    given(teacher, "2.csv", "bob,1,,,-3")
    os.remove(name)
    assert f"your overrides in {name} are missing" in teacher.stopped("week1.zip out")
    for options in "--reset overrides", "":
        teacher.run(f"week1.zip out {options}")
        assert teacher.points() == {"ann": 100, "bob": 57}


def test_a_file_that_has_moved_is_given_again_in_one_run(teacher):
    given(teacher, "1.csv", "ann,1,,,-3")
    os.rename("1.csv", "2.csv")
    teacher.run("week1.zip out --reset overrides --overrides 2.csv")
    assert teacher.points()["ann"] == 97


def test_a_file_is_still_the_same_after_the_course_has_moved(teacher, tmp_path_factory):
    given(teacher, "1.csv", "ann,1,,,-3")
    teacher.folder = shutil.copytree(teacher.folder, tmp_path_factory.mktemp("moved") / "course")
    teacher.out = teacher.folder / "out"
    given(teacher, "1.csv")
    assert teacher.points()["ann"] == 100


def test_lost_settings_lose_no_row_unseen(teacher):
    given(teacher, "1.csv", "ann,1,,,-3")
    os.remove("out/settings.json")
    assert "had overrides for ann" in teacher.stopped("week1.zip out --rubric rubric.csv")
    teacher.grade("week1.zip", "--overrides", "1.csv")
    assert teacher.points()["ann"] == 97


# Submissions


@pytest.mark.parametrize("number", ["0", "1.5", "2"])
def test_a_row_for_a_submission_that_does_not_exist_stops_the_run(week1, number):
    table(week1, "out/overrides.csv", f"ann,1,,0,,{number}")
    assert "line 2: 'work' " in week1.stopped("week1.zip out")


def test_a_penalty_for_a_lab_that_was_not_handed_in_is_named_until_it_applies(teacher):
    teacher.decide("ann,2,,-10,Late")
    for _ in range(2):
        assert "line 2 (adjust -10) changes nothing so far" in teacher.grade("week1.zip")
    teacher.grade(teacher.download("week2.zip", work("ann/", 2)))
    assert teacher.marks()["ann"] == ["100", "90"]


@pytest.mark.parametrize("way, mark", [(CARRY, "0"), (LEAVE, "100")])
def test_points_for_missing_work_make_a_first_submission_and_hold_the_next(week1, way, mark):
    week1.decide("bob,2,0")
    week1.grade(week1.download("week2.zip", work("ann/", 2)))
    assert week1.marks()["bob"] == ["60", "0"]
    follow(week1.grade(week1.download("late.zip", work("bob/", 2)), status=2), way)
    week1.grade("late.zip")
    assert week1.marks()["bob"] == ["60", mark]


def test_that_empty_submission_goes_with_its_points(week1):
    week1.download("week2.zip", work("ann/", 2))
    for rows, cell in (["bob,2,0"], "0"), (["bob,2,,-10"], ""):
        week1.decide(*rows)
        week1.grade("week2.zip")
        assert week1.marks()["bob"] == ["60", cell]
    week1.grade(week1.download("late.zip", work("bob/", 2)))
    assert week1.marks()["bob"] == ["60", "90"]


# Numbers


@pytest.mark.parametrize(
    "cells, before, after",
    [
        (",85,", "85", "170"),
        (",,-10", "50", "100"),
        ("file_is_saved,15,", "75", "150"),
        (',"33,3",-0.1', "33.2", "66.4"),
    ],
)
def test_other_possible_points_stop_the_run_until_numbers_are_shares(week1, cells, before, after):
    table(week1, "out/overrides.csv", f"bob,1,{cells}")
    week1.run("week1.zip out")
    week1.write("corrected.csv", DOUBLED)
    follow(week1.stopped(CORRECTION), "To keep their meaning")
    for command, mark in ("week1.zip out", before), (CORRECTION, after):
        week1.run(command)
        assert week1.marks()["bob"] == [mark]


@pytest.mark.parametrize("cells, mark", [(",0,", 0), (",,0", 70), ("file_is_saved,15,", 85)])
def test_a_zero_or_points_for_an_unchanged_check_stop_no_correction(week1, cells, mark):
    table(week1, "out/overrides.csv", f"bob,1,{cells}")
    week1.write("corrected.csv", CORRECTED)
    week1.run(CORRECTION)
    assert week1.points()["bob"] == mark


@pytest.mark.parametrize("row", ["cy,1,,50", "cy,1,,,-10", "di,1,,50"])
def test_a_row_on_missing_or_late_work_stops_a_correction_too(teacher, row):
    roster = teacher.write("class.csv", "Name\nann\nbob\ncy\ndi")
    teacher.grade("week1.zip", "--roster", roster)
    teacher.download("late.zip", work("di/"))
    table(teacher, "out/overrides.csv", row)
    teacher.run("late.zip out")
    teacher.write("corrected.csv", DOUBLED)
    assert f"{row}%" in teacher.stopped(CORRECTION)


def test_a_row_on_a_check_that_the_rubric_drops_gets_no_share(week1):
    table(week1, "out/overrides.csv", "bob,1,file_is_saved,15")
    week1.write("corrected.csv", "lab,test,points\n1,start_is_acked,100")
    assert "has no check 'file_is_saved'" in week1.stopped(CORRECTION)
