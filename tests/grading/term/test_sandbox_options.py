"""What `labs grade` asks of the sandbox: that there is one, and what it hides from earlier runs."""

from pathlib import Path

import pytest

from labtools.grading import sandbox
from tests.grading.samples import put, zipped
from tests.grading.term.works import RUBRIC, canvas, moodle, work

WEEK1 = "week1.zip out --labs 1 --rubric rubric.csv"
LATE = "late.zip out --labs 1"


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.download("week1.zip", canvas("ann_1", 10))
    teacher.download("late.zip", canvas("bob_2", 20))
    return teacher


def hidden_in_last_run(teacher):
    [job] = teacher.machine.jobs["gate"]
    return set(map(Path, job.hidden))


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
    kinds = iter([sandbox.LANDLOCK, sandbox.NONE])
    monkeypatch.setattr(type(teacher.machine), "isolation", property(lambda _: next(kinds)))
    assert "add --no-sandbox" in teacher.run(WEEK1, status=2)
    assert not teacher.graded


def test_the_downloads_and_tables_of_earlier_runs_are_hidden(teacher):
    tables = {
        "roster": "name\nann\n",
        "map": "submission,lab,path\n",
        "overrides": "submission,lab,adjust\n",
    }
    paths = {name: teacher.write(f"{name}.csv", text) for name, text in tables.items()}
    put(teacher.folder, work("week1/ann/"))
    given = "".join(f" --{name} {name}.csv" for name in tables)
    teacher.run(f"week1 out --labs 1 --rubric rubric.csv{given}")
    teacher.write("resit.csv", RUBRIC)
    teacher.run(f"{LATE} --rubric resit.csv" + "".join(f" --reset {name}" for name in tables))
    earlier = {teacher.folder / "week1", teacher.folder / "rubric.csv", *paths.values()}
    assert earlier <= hidden_in_last_run(teacher)


def test_the_record_alone_tells_which_archives_and_overrides_to_hide(teacher):
    inner = zipped(moodle("Ann Lee_1"))
    nested = teacher.write("nested.zip", zipped({"inner.zip": inner}))
    overrides = teacher.write("penalties.csv", "submission,lab,adjust\nAnn Lee,1,-5\n")
    teacher.run("nested.zip out --labs 1 --rubric rubric.csv --overrides penalties.csv")
    (teacher.out / "settings.json").unlink()
    teacher.run(f"{LATE} --rubric rubric.csv")
    assert {nested, overrides} <= hidden_in_last_run(teacher)


@pytest.mark.linux
def test_a_submission_to_which_an_earlier_download_links_is_hidden(teacher):
    put(teacher.folder, work("elsewhere/"))
    (teacher.folder / "links").mkdir()
    (teacher.folder / "links/ann").symlink_to(teacher.folder / "elsewhere")
    teacher.run("links out --labs 1 --rubric rubric.csv")
    teacher.run(LATE)
    assert teacher.folder / "elsewhere" in hidden_in_last_run(teacher)
