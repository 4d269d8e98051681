"""A download that was graded before keeps its own options, also those that it lacked."""

import re
import shutil
from pathlib import Path

import pytest

from labtools.grading.commands import cli
from labtools.grading.reports.pages import local_time
from tests.grading.term.conftest import offered
from tests.grading.term.test_settings import shows_hidden_check
from tests.grading.term.works import HIDING, RUBRIC, work
from tests.support.marks import one_now

CLASS = work("ann/", 1, 60), work("bob/")


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    monkeypatch.setattr(cli, "_installer", lambda: ["true"])
    teacher.write("rubric.csv", HIDING)
    teacher.write("resit.csv", RUBRIC.replace("60", "30"))
    teacher.write("cy.csv", "Name\ncy\n")
    teacher.write("map.csv", "cy,1,.\n")
    teacher.download("week1.zip", *CLASS)
    teacher.download("week2.zip", work("ann/", 2, 60))
    teacher.download("resit.zip", work("cy/"))
    return teacher


@pytest.mark.parametrize(
    "option",
    one_now(
        *("--rubric resit.csv", "--reset rubric", "--seed 5", "--task-edition 1.3"),
        *("--with six", "--simulate", "--map map.csv", "--roster cy.csv"),
    ),
)
def test_no_option_of_a_resit_passes_to_the_class(week1, option):
    def in_force(said):
        return [line for line in said.splitlines() if line.startswith("  ") and ": " in line]

    before = in_force(week1.run("week1.zip out"))
    week1.run(f"resit.zip out --labs 1 {option}", status=2 if "roster" in option else 0)
    assert in_force(week1.answer("week1.zip out", "n\n")) == before
    assert week1.graded == 0 and not shows_hidden_check(1)


@pytest.mark.parametrize("name", ["week1.zip", "again.zip"])
def test_a_download_is_known_also_with_a_late_student_in_it(week1, name):
    week1.run("resit.zip out --rubric resit.csv")
    week1.download(name, *CLASS, work("di/"))
    week1.run(f"{name} out")
    assert week1.graded == 1
    assert week1.marks() == {"ann": ["60"], "bob": ["100"], "cy": ["70"], "di": ["100"]}


def test_a_resit_s_rubric_shows_no_hidden_check_to_the_next_student(week1):
    week1.run("resit.zip out --rubric resit.csv")
    week1.download("appeal.zip", work("ann/", 1, 60, seen="still not"))
    assert "come from different rubrics" in week1.run("appeal.zip out")
    assert not shows_hidden_check(1)


def test_a_resit_s_rubric_does_not_pass_to_a_new_lab_in_silence(teacher):
    teacher.write("rubric.csv", RUBRIC)
    teacher.run("week1.zip out --rubric rubric.csv")
    teacher.run("resit.zip out --rubric resit.csv")
    command, aligning = offered(teacher.run("week2.zip out"))
    assert aligning == "resit.zip out --rubric rubric.csv"
    assert teacher.marks()["ann"] == ["60", "30"]
    teacher.run(command)
    assert teacher.marks()["ann"] == ["60", "60"]


def test_a_later_list_of_the_whole_class_also_serves_an_earlier_download(week1):
    week1.write("class.csv", "Name,ID\nann,1\nbob,2\n")
    week1.run("week2.zip out --roster class.csv")
    assert "roster: class.csv (as before)" in week1.run("week1.zip out")
    week1.write("without_bob.csv", "Name,ID\nann,1\n")
    week1.run("week2.zip out --roster without_bob.csv")
    assert "roster: class.csv (as before)" in week1.run("week1.zip out")


def test_an_edit_of_a_download_s_own_overrides_takes_effect(week1):
    for week in "week1", "week2":
        week1.write(f"{week}.csv", "submission,lab,adjust\n")
        week1.run(f"{week}.zip out --overrides {week}.csv")
    week1.write("week1.csv", "submission,lab,adjust\nann,1,-5\n")
    week1.run("week1.zip out")
    assert week1.marks()["ann"] == ["55", "60"]


def test_the_page_names_the_version_of_each_rubric(week1):
    def saved_on(name):
        return f"--rubric ../{name} (as saved on {local_time(Path(name).stat().st_mtime)}"

    first = saved_on("rubric.csv")
    week1.run("resit.zip out --rubric resit.csv")
    week1.write("rubric.csv", RUBRIC)
    week1.run("week2.zip out --rubric rubric.csv")
    week1.run("week1.zip out")
    assert week1.graded == 0
    assert re.findall("<li>(Lab .*)</li>", week1.section("settings")) == [
        f"Lab 1 (in ../week1.zip): {first}; your file has other rows now)",
        f"Lab 1 (in ../resit.zip): {saved_on('resit.csv')})",
        f"Lab 2: {saved_on('rubric.csv')})",
    ]


def test_a_rubric_keeps_its_date_if_it_is_saved_again_unchanged(week1):
    before = week1.section("settings")
    week1.write("rubric.csv", HIDING)
    week1.run("week1.zip out --rubric rubric.csv")
    assert week1.section("settings") == before


def test_the_page_names_a_saved_copy_without_its_checksum(week1):
    [copy] = Path().glob("out/record/copies/*/rubric.csv")
    week1.run(f"week1.zip out --rubric {copy}")
    assert "Lab 1: the saved copy of the rubric rubric.csv (as saved" in week1.section("settings")
    assert copy.parent.name not in week1.section("settings")


def test_a_lab_that_the_remembered_labs_leave_out_is_named_until_it_has_marks(teacher):
    teacher.download("all.zip", work("ann/lab1/"), work("ann/lab2/", 2))
    assert not offered(teacher.run("all.zip out --labs 1"))
    assert offered(teacher.run("all.zip out")) == ["all.zip out --labs 1,2"]
    assert "also has lab 2" in teacher.section("review")
    teacher.run("all.zip out --labs 2")
    assert not offered(teacher.run("all.zip out"))


def test_last_week_s_map_does_not_take_this_week_s_folder_for_last_week_s_lab(teacher):
    teacher.write("map.csv", "ann,1,final\n")
    teacher.download("week1.zip", work("ann/final/", 1, 60), work("bob/"))
    teacher.download("week2.zip", work("ann/final/", 2), work("bob/", 2))
    teacher.run("week1.zip out --rubric rubric.csv --map map.csv")
    teacher.run("week2.zip out")
    assert teacher.marks()["ann"] == ["60", "100"]


@pytest.mark.parametrize("others, mark", [({}, "30"), (work("di/"), "60")], ids=["half", "less"])
def test_a_resit_s_submission_shows_no_hidden_check_to_those_beside_it(week1, others, mark):
    week1.run("resit.zip out --rubric resit.csv")
    week1.run("week1.zip out")
    week1.download("mixed.zip", work("cy/"), work("ann/", 1, 60, seen="still not"), others)
    week1.run("mixed.zip out")
    assert week1.marks()["ann"] == [mark] and not shows_hidden_check(1)


def test_a_download_keeps_a_rubric_that_leaves_out_one_of_its_labs(teacher):
    teacher.write("second.csv", "lab,test,points\n2,client_prints_all_results,5\n")
    teacher.download("both.zip", work("ann/lab1/"), work("ann/lab2/", 2))
    teacher.run("week1.zip out --rubric rubric.csv")
    teacher.run("both.zip out --rubric second.csv")
    teacher.run("both.zip out")
    assert teacher.marks()["ann"] == ["60", "5"]


def test_resetting_a_column_leaves_other_labs_theirs(teacher):
    teacher.write("class.csv", "Name,First,Second\nann,,\nbob,,\n")
    teacher.run("week1.zip out --rubric rubric.csv --roster class.csv --column 1=First")
    teacher.run("week2.zip out --column 2=Second")
    teacher.run("week2.zip out --reset column")
    assert teacher.table()[:2] == [["Name", "First", "Second", "Lab 2"], ["ann", "60", "", "60"]]


@pytest.mark.parametrize("is_moved", [False, True])
def test_the_downloads_of_format_10_get_their_own_options_back(teacher, monkeypatch, is_moved):
    teacher.resume("resit_with_own_options", "1.11.0")
    if is_moved:
        monkeypatch.chdir(shutil.copytree(".", f"{teacher.folder}-moved"))
        teacher.out = Path("out")
    said = teacher.answer("week1.zip out", "n\n")
    assert "seed: " not in said and "task-edition: " not in said
    assert "seed: 5" in teacher.answer("resit.zip out", "n\n")
    assert teacher.marks() == {"ann": ["60"], "bob": ["100"], "cy": ["70"]}
    assert not shows_hidden_check(1)


def test_a_resit_that_is_upgraded_first_does_not_regrade_the_class(teacher):
    teacher.resume("one_week/hidden checks", "1.10.0")
    teacher.run("resit.zip out --rubric resit.csv")
    assert "has not saved" in teacher.run("week1.zip out")
    assert teacher.marks()["ann"] == ["60"] and not shows_hidden_check(1)
