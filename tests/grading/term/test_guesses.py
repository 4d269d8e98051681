"""Where a remembered option would be a guess, a person is asked, and a script goes on."""

import os
import subprocess
import sys

import pytest

from labtools.catalog import ROOT
from tests.grading.samples import contents
from tests.grading.term.conftest import READING, offered
from tests.grading.term.test_gradebooks import worksheet
from tests.grading.term.test_settings import shows_hidden_check
from tests.grading.term.works import HIDING, RUBRIC, moodle, work
from tests.support.marks import next_stage

SMALL = HIDING.replace("60", "6").replace("40", "4")


@pytest.fixture
def teacher(teacher, monkeypatch):
    """Right work gets 10 points by the teacher's rubric, and 100 by the built-in one."""
    monkeypatch.chdir(teacher.folder)
    teacher.write("rubric.csv", SMALL)
    teacher.download("week1.zip", work("ann/lab1/"))
    teacher.download("week2.zip", work("ann/lab2/", 2))
    teacher.download("both.zip", work("ann/lab1/"), work("ann/lab2/", 2))
    return teacher


def test_a_script_gets_just_its_own_options_and_the_way_back(week1):
    said = week1.run("both.zip out")
    assert week1.marks() == {"ann": ["100", "100"]}
    last_lines = "\n".join(said.splitlines()[-3:])
    for text in last_lines, week1.section("review"):
        assert "Earlier runs had --labs" in text and "without --labs, --rubric" in text
        assert "labs grade --undo out" in text
    for command in offered(said):
        week1.run(command)
    assert week1.marks() == {"ann": ["10", "10"]}


def test_yes_drops_only_the_option_in_doubt_and_is_not_asked_for_twice(week1):
    week1.write("class.csv", "Name,ID\nann,1\n")
    week1.run("week1.zip out --roster class.csv")
    said = " ".join(week1.answer("both.zip out", "Y\n").split())
    assert "changed work on lab 1 counts as a resubmission" in said
    assert "Go on without --labs, and grade labs 1 and 2? [y/N]" in said
    assert "[y/N]" not in week1.answer("both.zip out", "")
    assert week1.graded == 0
    assert week1.table() == [["Name", "ID", "Lab 1", "Lab 2"], ["ann", "1", "10", "10"]]


def test_a_question_on_another_option_names_the_lab_too(week1):
    week1.write("rubric.csv", RUBRIC)
    said = week1.answer("week2.zip out --labs 2", "n\n", status=2)
    assert "Go on without --rubric, and grade lab 2?" in said and "resubmission" not in said


def test_the_notice_and_the_defaults_stay_until_the_option_in_doubt_is_given(week1):
    week1.run("both.zip out")
    week1.download("late.zip", work("bob/"))
    week1.run("late.zip out")
    assert week1.marks()["bob"] == ["10", ""]
    assert "both.zip was graded without --labs, --rubric." in week1.section("review")
    assert "(in ../both.zip), 2: the built-in rubric" in week1.section("settings")
    assert "--undo" not in week1.run("both.zip out")  # That would take back the late work.
    week1.run("both.zip out --labs 1,2")
    assert week1.marks()["ann"] == ["10", "10"]
    assert "was graded without" not in week1.section("review")


def test_hidden_checks_stay_hidden_until_a_run_names_a_rubric(week1):
    week1.download("both.zip", work("ann/lab1/", 1, 60), work("ann/lab2/", 2, 60))
    for _ in range(2):
        week1.run("both.zip out")
        assert not shows_hidden_check(1) and not shows_hidden_check(2)
    assert week1.graded == 0
    week1.run("both.zip out --labs 1,2 --reset rubric")
    assert shows_hidden_check(1) and shows_hidden_check(2)


def test_nobody_is_asked_about_the_options_of_a_lab_that_the_download_lacks(week1):
    week1.write("map.csv", "ann,2,lab2\n")
    week1.write("rubric.csv", SMALL.replace("results,6", "results,7"))
    week1.run("week2.zip out --labs 2 --rubric rubric.csv --map map.csv --seed 3")
    week1.download("late.zip", work("bob/"))
    assert "--undo" not in week1.answer("late.zip out", "n\n")
    assert week1.marks()["bob"] == ["10", ""]


@pytest.mark.parametrize("labs", ["", "--labs 2"])
def test_one_week_s_rubric_does_not_stop_the_next_week(teacher, labs):
    teacher.write("first.csv", "lab,test,points\n1,start_is_acked,5\n")
    teacher.run("week1.zip out --rubric first.csv")
    assert "has no check of lab 2" in teacher.run(f"week2.zip out {labs}")
    assert teacher.marks() == {"ann": ["5", "100"]}


@pytest.mark.parametrize(
    "option, content",
    [("map", "ann,1,lab1"), ("overrides", "submission,lab,adjust"), ("roster", "Name\nann")],
)
def test_a_broken_file_stops_only_a_run_that_names_it(teacher, option, content):
    teacher.write("table.csv", content)
    teacher.run(f"week1.zip out --{option} table.csv")
    teacher.write("table.csv", "submission,lab,path,adjust\nnobody,2,x,1\n")
    assert teacher.stopped(f"week2.zip out --{option} table.csv") == []
    assert f"graded without --{option}" in teacher.run("week2.zip out")
    assert "nobody" not in (teacher.out / "settings.json").read_text()


def test_the_list_of_other_students_keeps_no_mark_out_of_the_gradebook(week1):
    week1.write("class.csv", "Name\nann\n")
    week1.run("week1.zip out --roster class.csv")
    week1.download("late.zip", work("bob/"))
    assert "graded without --roster." in week1.run("late.zip out")
    assert week1.table()[2] == ["bob", "", "", "10", "10"]


def test_labs_may_differ_in_options_that_have_no_effect_on_the_download(week1):
    week1.write("map.csv", "ann,2,lab2\n")
    week1.run("week2.zip out --map map.csv --simulate --task-edition 1.3")
    assert week1.declined("both.zip out --labs 1,2")[1].endswith("--map map.csv")
    week1.download("late.zip", work("bob/lab1/"), work("bob/lab2/", 2))
    week1.answer("late.zip out --labs 1,2", "n\n")
    assert week1.marks()["bob"] == ["10", "10"]


def test_a_download_that_loses_its_worksheet_keeps_its_rubric(teacher):
    teacher.download("first.zip", moodle("Ann Lee_11"))
    teacher.write("sheet.csv", worksheet(11))
    teacher.run("first.zip out --rubric rubric.csv --roster sheet.csv")
    assert "graded without --roster." in teacher.run("first.zip out")
    assert teacher.graded == 0


def test_a_pipe_is_read_once_although_the_run_begins_again(week1):
    week1.write("map.csv", "ann,1,lab1\n")
    week1.run("week1.zip out --map map.csv")
    week1.write("map.csv", "nobody,1,lab1\n")
    reader, writer = os.pipe()
    with open(writer, "w") as pipe:
        pipe.write(RUBRIC.replace("60", "1"))
    with open(reader):
        week1.run(f"week2.zip out --rubric /dev/fd/{reader}")
    assert week1.marks() == {"ann": ["10", "41"]}


def test_a_script_goes_on_with_an_older_out_and_shows_no_hidden_check(teacher):
    teacher.resume("small_rubric_and_roster", "1.10.0")
    teacher.download("appeal.zip", work("ann/", 1, 60))
    assert "without --rubric, --roster" in teacher.run("appeal.zip out")
    assert not shows_hidden_check(1)


@next_stage
@pytest.mark.parametrize(
    "typed, is_logged, status",
    [(b"y\n", False, 0), (b"\n", False, 2), (b"\x04", False, 2), (b"n\n", True, 0)],
    ids=["yes", "Enter", "Ctrl-D", "the question would go into a log"],
)
def test_the_question_is_asked_at_a_real_terminal(week1, typed, is_logged, status):
    keyboard, terminal = pytest.importorskip("pty").openpty()
    before = contents(week1.out)
    command = [sys.executable, "-c", READING, week1.folder / "both.zip", week1.out]
    with open(keyboard, "wb", buffering=0) as keys, open(terminal, "wb") as screen:
        keys.write(typed)
        output = subprocess.DEVNULL if is_logged else screen
        done = subprocess.run(command, cwd=ROOT, stdin=screen, stderr=output, timeout=120)
    assert done.returncode == status
    assert (contents(week1.out) == before) == (status == 2)
