"""What `labs grade` asks of the sandbox: that there is one, unless the teacher trusts the class."""

import pytest

from labtools import sandbox
from tests.grading.samples import put
from tests.semester.works import canvas

WEEK1 = "week1.zip out --labs 1 --rubric rubric.csv"
LATE = "late.zip out --labs 1"


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.download("week1.zip", canvas("ann_1", 10))
    teacher.download("late.zip", canvas("bob_2", 20))
    return teacher


def test_without_a_sandbox_nothing_is_run_or_written(teacher):
    teacher.machine.isolation = sandbox.NONE
    assert "add --no-sandbox" in teacher.run(WEEK1, status=2)
    assert not teacher.graded and not teacher.out.exists()


def test_a_search_needs_a_sandbox_too(teacher):
    put(teacher.folder, {"raft/ann/lab6/server.py": "# RequestVote", "raft/ann/lab6/client.py": ""})
    teacher.run("raft out --labs 6")
    teacher.machine.isolation = sandbox.NONE
    teacher.stopped("raft out --labs 6 --simulate")
    assert not teacher.machine.jobs


def test_out_remembers_no_sandbox_until_it_is_reset(teacher):
    teacher.machine.isolation = sandbox.NONE
    teacher.run(f"{WEEK1} --no-sandbox")
    assert "no sandbox works (as before)" in teacher.run(LATE)
    assert teacher.graded == 1
    teacher.run(f"{LATE} --reset no-sandbox")  # It has no program to run.
    teacher.download("later.zip", canvas("cem_3", 30))
    teacher.stopped("later.zip out --labs 1")


def test_settings_of_an_older_format_allow_no_run_without_a_sandbox(teacher):
    teacher.resume("lenient/rubric.csv", "1.14.0")
    teacher.download("late.zip", canvas("cy_3", 20))
    teacher.machine.isolation = sandbox.NONE
    assert "add --no-sandbox" in teacher.run(LATE, status=2)


def test_a_sandbox_that_fails_after_the_start_lets_no_program_run(teacher, monkeypatch):
    def isolation(machine):
        return sandbox.NONE if teacher.out.exists() else sandbox.NAMESPACES

    monkeypatch.setattr(type(teacher.machine), "isolation", property(isolation))
    assert "add --no-sandbox" in teacher.run(WEEK1, status=2)
    assert not teacher.graded
