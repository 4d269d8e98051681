"""How `labs check` takes a folder, or the name of a teacher's own lab, as its first argument."""

import argparse
import re
import shlex

import pytest

from labtools.catalog import ROOT
from labtools.course.starter import starter
from labtools.grading.commands import lab_folders
from tests.grading.samples import put
from tests.grading.scripted import python

CHECKS = """
from labtools.author import *

lab = Lab("greeter", programs={"server": "server.py"})

@check(points=1)
def greets(scene):
    expect(scene.run("server").expect(r"\\w+\\n")[0].strip(), "hello")
"""


@pytest.mark.slow
def test_the_report_s_command_repeats_a_failure_where_the_class_was_graded(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("PYTHONPATH", str(ROOT))  # The project need not be installed.
    put(tmp_path, {"week 7/checks.py": CHECKS, "subs/ann/greeter/server.py": "print('bye')"})
    folder = tmp_path / "week 7"
    work = tmp_path / "subs/ann/greeter"
    python(
        "labtools", "grade", tmp_path / "subs", tmp_path / "out", "--labs", folder, "--no-sandbox"
    )
    report = (tmp_path / "out/ann/report.md").read_text("utf-8")
    assert "week 7" not in report
    command = shlex.split(re.search(r"labs (check greeter --only greets .*)", report)[1])

    again = python("labtools", *command, cwd=work)
    assert again.returncode == 1 and "Seen:     'bye'" in again.stdout
    assert f"Using the checks in {folder.resolve()}" in again.stderr

    folder.rename(tmp_path / "elsewhere")
    refused = python("labtools", *command, cwd=work)
    assert refused.returncode == 2
    assert "write the path of its folder" in " ".join(refused.stderr.split())


@pytest.fixture
def refusal(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.chdir(tmp_path)

    def refusal(word):
        with pytest.raises(argparse.ArgumentTypeError) as raised:
            lab_folders.parse_lab(word)
        return str(raised.value)

    return refusal


@pytest.mark.parametrize(
    "lab, word, command",
    [
        (5, "lab5", "labs check 5 lab5"),
        (5, "lab5/", "labs check 5 lab5"),
        (5, "./lab5", "labs check 5 lab5"),
        (5, ".", "labs check 5 ."),
        (5, "chord", "labs check 5 chord"),
        (5, "week3", "labs check 5 week3"),
        (6, "raft", "labs check 6 raft"),
        (7, "lab6b", "labs check 6b lab6b"),
        (7, "raft", "labs check 6b raft"),
    ],
)
def test_a_folder_in_place_of_the_lab_gets_the_command_that_was_meant(
    refusal, tmp_path, lab, word, command
):
    put(tmp_path / word, starter(lab))
    assert refusal(word).endswith(command)


def test_a_folder_of_no_known_lab_gets_the_form_of_the_command(refusal, tmp_path):
    put(tmp_path, {"work/notes.txt": ""})
    assert "labs check LAB work" in refusal("work")


def test_the_name_of_a_lab_that_is_no_folder_gets_its_number(refusal):
    assert "labs check 5 FOLDER" in refusal("lab5")


def test_a_teacher_s_lab_without_checks_gets_the_advice_for_teachers(refusal, tmp_path):
    put(tmp_path, {"greeter/TASK.md": "", "greeter/solution/server.py": ""})
    assert "labs author new" in refusal("greeter")
