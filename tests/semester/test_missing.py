"""A student whose folder and record are missing is erased only by a run that has graded."""

import contextlib
import re
import shutil
import subprocess
import sys
from pathlib import Path
from unittest import mock

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time
from labtools.datatypes.jobs import Outcome
from labtools.semester.storage.journal import KEPT_STEPS
from tests.semester.conftest import READING, Killed
from tests.semester.test_removal import (
    CLASS,
    OVERRIDES,
    WEEK1,
    WEEK2,
    ZED,
    appeal,
    begin_course,
    remove,
    traces,
)

OF_ZED = "zed", "record/zed.json"


@pytest.fixture
def teacher(teacher, monkeypatch):
    return begin_course(teacher, monkeypatch)


@pytest.fixture
def appealed(teacher):
    return appeal(teacher)


@contextlib.contextmanager
def zed_is_away():
    """Move the student's files aside for a while, as an unfinished copy of OUT lacks them."""
    Path("aside/record").mkdir(parents=True)
    for name in OF_ZED:
        Path("out", name).rename(Path("aside", name))
    yield
    shutil.rmtree("out/zed", ignore_errors=True)
    for name in OF_ZED:
        Path("aside", name).replace(Path("out", name))


def follow_the_advice(said):
    version, record = re.search(r"copy the earlier version (\S+) to (\S+)\. Then", said).groups()
    shutil.copy(version, record)


@pytest.fixture
def graded(teacher):
    """Zed has 60 points and no row in the overrides. Only OUT still has the class list."""
    teacher.write("mine.csv", OVERRIDES)
    teacher.run(WEEK1)
    Path("class.csv").unlink()
    return teacher


@pytest.mark.parametrize("slip", ["no-such-folder out", f"{WEEK2} --rubric no-such-file"])
def test_a_run_that_stops_changes_nothing(graded, slip):
    with zed_is_away():
        graded.stopped(slip)


def test_a_row_for_a_missing_student_stops_the_run(teacher):
    teacher.run(WEEK1)
    Path("class.csv").unlink()
    with zed_is_away():
        assert "mine.csv, line 3" in teacher.stopped(WEEK2)


def test_a_run_that_is_interrupted_erases_nothing(graded):
    killing = mock.patch.object(graded.machine, "run", side_effect=Killed)
    with zed_is_away(), killing, pytest.raises(Killed):
        graded.run(WEEK2)
    graded.run(WEEK2)
    assert graded.marks()["zed"] == ["60", ""]


@pytest.mark.slow
@pytest.mark.parametrize("is_regrade", [False, True])
def test_a_run_that_its_deadline_has_cut_off_erases_nothing(appealed, is_regrade):
    if is_regrade:
        appealed.run(WEEK2)
    remove(appealed)
    command = f"{WEEK2} --seed 5 --deadline 1"

    def outlast_the_deadline(*args, **hooks):
        pass_time(1)
        return Outcome("unjudged", seen="too late", certain=True)

    with mock.patch.object(appealed.machine, "run", outlast_the_deadline):
        said = appealed.run(command, status=2)
    assert "nobody is erased" in said and "To bring zed back" in said
    assert Path("out/record/undo/2/files/record/zed.json.old").exists()
    assert "erased from the rest" in appealed.run(command)
    assert traces() == []


def test_files_that_come_back_during_the_run_are_not_erased(graded):
    def run_while_zed_comes_back(*job, **hooks):
        with contextlib.suppress(FileNotFoundError):
            Path("aside/record/zed.json").replace("out/record/zed.json")
        return run(*job, **hooks)

    run = graded.machine.run
    with zed_is_away(), mock.patch.object(graded.machine, "run", run_while_zed_comes_back):
        assert "erased" not in graded.run(WEEK2)
        Path("out/record/zed.json").replace("aside/record/zed.json")
    graded.run(WEEK2)
    assert graded.marks()["zed"] == ["60", ""]


def test_a_no_grades_and_keeps_the_student_s_rows(graded):
    with zed_is_away():
        for _ in range(2):
            said = graded.answer(WEEK2, "n\n")
            assert "Erase zed? [y/N]" in said and "To bring zed back" in said
        assert graded.marks() == {"Bob Roe": ["", ""], "ann": ["95", "100"]}
        assert "To bring zed back" in graded.section("review")
    assert "[y/N]" not in graded.answer(WEEK2, "")
    assert ["Zed Quist", "zed@example.org", "60", ""] in graded.table()


@pytest.mark.parametrize("replies", [["y\n"], ["n\n", "y\n"]], ids=["at once", "later"])
def test_a_yes_erases(appealed, replies):
    remove(appealed)
    for reply in replies:
        appealed.answer(WEEK2, reply)
    assert traces() == []
    assert "[y/N]" not in appealed.answer(WEEK2, "")


@pytest.mark.parametrize("command", [WEEK2, "week1 out"], ids=["class list", "download"])
def test_a_student_whom_the_teacher_s_files_still_have_is_not_erased(appealed, command):
    appealed.write("mine.csv", OVERRIDES)
    with zed_is_away():
        said = appealed.answer(command, "y\n")
        assert "[y/N]" not in said and "first take this run back" in said
        assert Path("out/record/undo/2/files/record/zed.json.old").exists()
        assert "To bring zed back" in appealed.run("--undo out")
    appealed.run(WEEK2)
    assert appealed.marks() == {"Bob Roe": ["", ""], "ann": ["95", "100"], "zed": ["100", ""]}


def test_undo_keeps_the_record_of_a_student_who_was_deleted_by_mistake(teacher):
    teacher.run(WEEK1)
    before = Path("out/record/zed.json").read_bytes()
    teacher.write("other.csv", "lab,test,points\n1,start_is_acked,70\n1,file_is_saved,30\n")
    teacher.run("week1 out --rubric other.csv")
    shutil.rmtree("out/zed")
    Path("out/record/zed.json").unlink()
    said = teacher.run("--undo out")
    assert not Path("out/zed").exists() and not Path("out/record/zed.json").exists()
    follow_the_advice(said)
    assert Path("out/record/zed.json").read_bytes() == before
    assert "erased" not in teacher.run(WEEK2)
    assert teacher.marks()["zed"] == ["53", ""] and Path("out/zed/report.md").exists()


def test_what_undo_has_kept_outlasts_further_steps(appealed):
    remove(appealed)
    appealed.run("--undo out")
    appealed.answer(WEEK2, "n\n")
    follow_the_advice(appealed.run("--undo out"))
    appealed.run(WEEK2)
    assert appealed.marks()["zed"][0] == "60"


def test_a_no_keeps_the_last_version_although_its_step_is_deleted(appealed):
    remove(appealed)
    for seed in range(KEPT_STEPS):
        said = appealed.answer(f"{WEEK2} --seed {seed}", "n\n")
    assert not Path("out/record/undo/2").exists()
    follow_the_advice(said)
    appealed.write("class.csv", CLASS + ZED)
    assert "zed: Lab 1: changed from 53 to 100" in appealed.run("appeal-zed out")


@pytest.mark.slow
@pytest.mark.parametrize(
    "typed, is_logged, is_erased",
    [(b"y\n", False, True), (b"\n", False, False), (b"\x04", False, False), (b"n\n", True, True)],
    ids=["yes", "Enter", "Ctrl-D", "the question would go into a log"],
)
def test_the_question_is_asked_at_a_real_terminal(appealed, typed, is_logged, is_erased):
    keyboard, terminal = pytest.importorskip("pty").openpty()
    remove(appealed)
    command = [sys.executable, "-c", READING, appealed.folder / "week2", appealed.out]
    with open(keyboard, "wb", buffering=0) as keys, open(terminal, "wb") as screen:
        keys.write(typed)
        output = subprocess.DEVNULL if is_logged else screen
        done = subprocess.run(command, cwd=ROOT, stdin=screen, stderr=output, timeout=120)
    assert done.returncode == 0 and appealed.marks()["ann"] == ["95", "100"]
    assert (traces() == []) == is_erased
