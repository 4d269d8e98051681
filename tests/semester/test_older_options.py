"""The options of an OUT that has an older format, or that has lost its settings.json."""

import os
import shutil
from pathlib import Path

import pytest

from tests.semester.conftest import shows_hidden_check
from tests.semester.works import CORRECTED, FOR_RESITS, moodle, work

CORRECTION = "week1.zip out --rubric corrected.csv"


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.write("corrected.csv", CORRECTED)
    teacher.write("resit.csv", FOR_RESITS)
    teacher.download("week2.zip", work("ann/lab1/"), work("ann/lab2/", 2, 60), work("bob/", 2))
    teacher.download("resit.zip", work("eve/"))
    teacher.download("late.zip", work("fay/"))
    return teacher


# Formats 12 and 13, which tell what was typed


@pytest.mark.parametrize("grader", ["1.14.0", "b6af68f2"])
def test_a_download_keeps_only_what_was_typed_for_it_or_for_its_earlier_version(teacher, grader):
    teacher.resume("grown_resit_and_appeal", grader)
    before = teacher.points()
    for download in "late.zip", "week1.zip", "resit.zip":
        teacher.run(f"{download} out")
    assert teacher.points() == before | {"fay": 100} and before["ann"] == before["di"] == 70
    for command in CORRECTION, "appeal.zip out", "resit.zip out":
        teacher.run(command)
    assert [teacher.points()[name] for name in ("ann", "bob", "di", "eve")] == [110, 110, 70, 70]


def test_options_that_a_script_has_dropped_come_back_when_that_download_is_graded(teacher):
    teacher.resume("dropped_rubric", "1.14.0")
    teacher.run("week1.zip out")
    assert teacher.marks()["di"] == ["100", "100"]
    assert "Lab 1 in ../both.zip: the built-in rubric" in teacher.section("settings")
    teacher.run("both.zip out")
    assert teacher.marks()["di"] == ["110", "70"]


def test_the_last_roster_is_no_class_list_if_it_came_from_an_lms(teacher):
    teacher.resume("exported/Moodle", "1.14.0")
    teacher.download("second.zip", moodle("Ann Lee_21", 2))
    assert "roster: none" in teacher.run("second.zip out")
    Path("roster.csv").touch()  # It is downloaded again.
    assert "roster: roster.csv (as before)" in teacher.run("week1.zip out")


def test_a_class_list_in_a_code_page_stops_the_run_until_it_is_saved_anew(teacher):
    teacher.resume("roster_in_a_code_page/cp1252", "1.14.0")
    assert "CSV UTF-8" in teacher.run("week1 out", status=2)
    teacher.write("class.csv", Path("class.csv").read_text("cp1252"))
    assert "roster: class.csv" in teacher.run("week1 out")


# Formats 10 and 11, which do not


@pytest.mark.parametrize("release", ["1.11.0", "1.12.0"])
@pytest.mark.parametrize("download", ["same", "grown"])
def test_each_download_keeps_all_its_options_and_a_new_one_gets_the_class_s(
    teacher, release, download
):
    teacher.resume(f"appeal_and_resit/{download}", release)
    for command in CORRECTION, "appeal.zip out", "resit.zip out", "late.zip out":
        teacher.run(command)
    assert [teacher.points()[name] for name in ("ann", "eve", "fay")] == [100, 70, 110]


@pytest.mark.parametrize("is_moved", [False, True])
def test_the_downloads_of_format_10_get_their_own_options_back(teacher, monkeypatch, is_moved):
    teacher.resume("resit_with_own_options", "1.11.0")
    if is_moved:
        monkeypatch.chdir(shutil.copytree(".", f"{teacher.folder}-moved"))
        teacher.out = Path("out")
    said = teacher.run("week1.zip out")
    assert "seed of" not in said and "task-edition of" not in said
    assert "seed of lab 1: 5" in teacher.run("resit.zip out")
    assert teacher.marks() == {"ann": ["60"], "bob": ["100"], "cy": ["70"]}
    assert not shows_hidden_check(1)


# Formats up to 9, which have saved no options


def test_a_run_stops_until_it_has_each_file_that_the_record_shows(teacher):
    teacher.resume("column_and_edition", "1.10.0")
    assert "give --roster FILE" in teacher.stopped("week2.zip out")
    assert "give --rubric FILE" in teacher.stopped("week2.zip out --roster class.csv")
    said = teacher.run("week2.zip out --roster class.csv --rubric rubric.csv")
    assert "Lab 1 keeps its marks" in said and "task-edition of lab 2: 1.3.0" in said
    teacher.run("week1.zip out")
    assert teacher.table()[:2] == [["Name", "ID", "Sockets", "Lab 1"], ["Ann", "1", "60", "60"]]
    assert not shows_hidden_check(1) and not shows_hidden_check(2)


def test_a_lost_map_stops_only_its_own_download(teacher):
    teacher.resume("lab_2_first/map", "1.10.0")
    assert "give --map FILE" in teacher.stopped("week2.zip out --labs 2 --rubric rubric.csv")
    teacher.run("late.zip out --rubric rubric.csv")
    teacher.run("week2.zip out --labs 2 --map map.csv")
    assert teacher.marks()["ann"] == ["", "60"]


def test_a_resit_that_is_upgraded_first_gives_its_rubric_to_nobody(teacher):
    teacher.resume("one_week/hidden checks", "1.10.0")
    teacher.run("resit.zip out --rubric resit.csv")
    assert "a rubric that was not saved" in teacher.section("settings")
    for download in "week1.zip", "late.zip":
        assert "give --rubric FILE" in teacher.stopped(f"{download} out")
    teacher.run("week1.zip out --rubric rubric.csv")
    teacher.run("late.zip out")
    assert teacher.points() == {"ann": 60, "bob": 100, "eve": 70, "fay": 100}
    assert not shows_hidden_check(1)


@pytest.mark.parametrize("course", ["one_week/hidden checks", "seeded"])
def test_a_seed_is_kept_only_if_it_was_given(teacher, course):
    teacher.resume(course, "1.10.0")
    assert ("seed of lab 2: 77" in teacher.grade("week2.zip", "--labs", 2)) == (course == "seeded")


def test_a_run_names_the_options_that_the_record_may_not_show(teacher):
    teacher.resume("lab_2_first/edition", "1.10.0")
    assert "such as --task-edition or --with" in teacher.grade("late.zip", "--labs", 1)


@pytest.mark.parametrize("release", ["1.2.0", "1.5.0", "1.10.0"])
def test_an_out_of_the_built_in_rubric_goes_on(teacher, release):
    teacher.resume("without_options", release)
    assert "rubric of lab 2: built-in" in teacher.run("week2.zip out")


# A settings.json that is lost


def test_each_download_finds_its_rubric_among_the_copies(teacher):
    teacher.download("week1.zip", work("ann/"), work("bob/"))
    for command in CORRECTION, "resit.zip out --rubric resit.csv":
        teacher.run(command)
    os.remove("out/settings.json")
    for download in "late.zip", "resit.zip", "week1.zip":
        teacher.run(f"{download} out")
    assert teacher.points() == {"ann": 110, "bob": 110, "eve": 70, "fay": 110}
