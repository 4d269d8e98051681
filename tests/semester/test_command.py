"""`labs grade`: marks, going on with an earlier run, and mistakes in the command line."""

import platform
import sys
from functools import partial

import psutil
import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from labtools.datatypes.jobs import Outcome
from labtools.semester.commands import grade_class as grading
from tests.grading.samples import contents
from tests.grading.scripted import HANGS, lab1, python, running, scores


@pytest.fixture
def out(tmp_path):
    return tmp_path / "out"


@pytest.fixture
def arguments(subs, out, rubric):
    return [str(subs), str(out), "--labs", "1", "--rubric", str(rubric)]


@pytest.mark.slow
def test_a_right_submission_has_all_points_and_a_wrong_one_gets_reasons(arguments, out):
    result = python("labtools", "grade", *arguments, "--jobs", 3)
    assert result.returncode == 2, result.stderr  # the teacher has to decide on bob's package
    assert scores(out) == {"ann": 25, "bob": None}
    assert "to accept 20 points" in result.stderr
    assert "No module named 'yaml'" in (out / "bob/report.md").read_text()
    assert result.stderr.count("--with pyyaml") == 1


def test_only_what_has_changed_is_graded_again(machine, arguments, subs, out):
    def gates(*more):
        machine.jobs.clear()
        assert grading.main([*arguments, *more]) == 0
        return len(machine.jobs["gate"])

    assert (gates(), gates()) == (2, 0)
    lab1(subs / "bob/week 1")
    assert gates() == 1
    (out / "overrides.csv").write_text(
        "submission,lab,points,command,work\nann,1,3,\nbob,1,,server.py 1,2"
    )
    assert gates() == 1
    assert machine.jobs["gate"][0].arguments == {"server": ["1"]}
    assert gates("--seed", "5") == 2
    assert scores(out) == {"ann": 3, "bob": 25}


def test_another_python_grades_again(machine, arguments, out, monkeypatch):
    grading.main(arguments)
    assert f"Python: {platform.python_version()}" in (out / "ann/report.md").read_text()
    monkeypatch.setattr(sys, "version_info", (3, 99, 0))
    grading.main(arguments)
    assert len(machine.jobs["gate"]) == 4


def test_what_could_not_be_judged_is_graded_by_the_next_run(machine, arguments, out):
    machine.outcomes["file_is_saved"] = [Outcome("unjudged", certain=True)]
    assert (grading.main(arguments), grading.main(arguments)) == (2, 0)
    assert (len(machine.jobs["gate"]), scores(out)) == (3, {"ann": 25, "bob": 25})


def test_a_class_that_was_taken_for_one_student_is_pointed_out(machine, arguments, subs, capsys):
    lab1(subs / "bob/week 1", "import socket; socket.SOCK_DGRAM, 's | 0'")
    assert grading.main(arguments) == 0
    assert "Needs review" not in capsys.readouterr().err
    (subs / "class").mkdir()
    for name in "ann", "bob":
        (subs / name).rename(subs / "class" / name)
    assert grading.main(arguments) == 0
    errors = capsys.readouterr().err
    assert '1 student under "Needs review"' in errors
    assert "class was graded as one student" in errors


@pytest.mark.parametrize("name", ["index.html", "Overrides.csv"])
def test_a_submission_may_have_the_name_of_a_report(machine, arguments, subs, out, name):
    (subs / "bob").rename(subs / name)
    assert grading.main(arguments) == grading.main(arguments) == 0
    assert scores(out) == {"ann": 25, f"{name} (2)": 25}


def test_the_rubric_is_read_once(machine, arguments, rubric, out):
    def run(*_, **__):
        rubric.write_text("[]")
        return Outcome("passed")

    machine.run = run
    assert grading.main(arguments) == 0
    assert scores(out) == {"ann": 25, "bob": 25}


def test_the_record_of_a_newer_grader_stays(machine, arguments, out, capsys):
    grading.main(arguments)
    stored = out / "record/ann.json"
    stored.write_text(stored.read_text().replace('"format": ', '"format": 9'))
    before = contents(out)
    assert grading.main(arguments) == 2
    assert "is from a newer grader" in capsys.readouterr().err
    assert contents(out) == before


@pytest.mark.parametrize(
    "more, complaint",
    [
        ("--map absent.csv", "absent.csv"),
        ("--labs 2", "has no check of lab 2"),
        ("--labs 1,4", "has no check of lab 4"),
        ("--roster absent.csv", "absent.csv"),
        ("--jobs 0", "from 1 on"),
        ("--with numpy --scheduler 127.0.0.1:1", "this machine only"),
        ("--lab 9=here", "from 1 to 6"),
    ],
)
def test_a_mistake_is_one_line_before_anything_is_graded(arguments, out, capsys, more, complaint):
    with pytest.raises(SystemExit, match="2"):
        sys.exit(grading.main([*arguments, *more.split()]))
    said = capsys.readouterr().err.removeprefix(f"grading {arguments[0]} into {out}\n")
    [line] = said.splitlines()
    assert complaint in line and not out.exists()


@pytest.mark.parametrize(
    "place, complaint",
    [("nowhere", "not a folder"), ("subs/ann", "no submission"), ("subs", "holds a lab")],
)
def test_a_path_without_a_lab_is_an_error(machine, tmp_path, out, capsys, place, complaint):
    (tmp_path / "subs/ann").mkdir(parents=True)
    assert grading.main([str(tmp_path / place), str(out)]) == 2
    assert complaint in capsys.readouterr().err


def test_ctrl_c_ends_the_grader_and_its_programs(spawn, arguments, subs, out):
    for name in ("ann", "bob"):
        lab1(subs / name / "week 1", HANGS)
    command = sys.executable, "-m", "labtools", "grade"
    grader = spawn(*command, *arguments, interpreter=(), cwd=ROOT)
    family = partial(psutil.Process(grader.pid).children, recursive=True)
    wait_until(lambda: set(family()) & set(running("server.py")), "a test runs", 60)
    children = family()
    grader.interrupt()
    assert (grader.wait(), list(scores(out))) == (130, [])
    assert grader.err.endswith("\ninterrupted; the same command goes on where it stopped\n")
    assert children and not any(child.is_running() for child in children)
