"""`labs grade --undo` gives OUT the very files that it had before the last run."""

import contextlib
import itertools
import os
import shutil
from pathlib import Path
from unittest import mock

import pytest

from labtools.datatypes.jobs import Outcome
from labtools.semester.storage.journal import KEPT_STEPS
from tests.grading.samples import contents
from tests.semester.conftest import Killed, offered
from tests.semester.works import RUBRIC, canvas

NOT_UNDONE = {"undo", "cache", "exported", "overrides.csv"}
MISTAKE = "late.zip out --rubric other.csv"


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11))
    teacher.download("late.zip", canvas("ann_1", 20), canvas("cy_3", 21, 2))
    teacher.write("other.csv", RUBRIC.replace("60", "70"))
    return teacher


@pytest.fixture
def week1(teacher):
    teacher.run("week1.zip out --rubric rubric.csv")
    return teacher


def semester(out="out"):
    """Return the files of OUT, without those that --undo leaves alone, and temporary ones."""
    return {
        path: content
        for path, content in contents(Path(out)).items()
        if NOT_UNDONE.isdisjoint(path.parts) and path.suffix != ".new"
    }


def kills(teacher, command, status=0):
    """Yield after a command was killed at its first change to a file, at its second, and so on."""
    shutil.copytree("out", "start")
    for allowed in itertools.count():
        shutil.rmtree("out")
        shutil.copytree("start", "out")
        effects = itertools.chain([mock.DEFAULT] * allowed, itertools.repeat(Killed))
        with contextlib.ExitStack() as stack:
            for name in "replace", "link":
                real = getattr(os, name)
                stack.enter_context(mock.patch(f"os.{name}", wraps=real, side_effect=effects))
            stack.enter_context(contextlib.suppress(Killed))
            teacher.run(command, status)
            assert allowed > 20
            return
        yield


@pytest.mark.parametrize("link_error", [None, OSError], ids=["hard links", "copies"])
def test_a_mistake_is_taken_back_even_after_it_was_repeated(week1, link_error):
    before = semester()
    with mock.patch("os.link", wraps=os.link, side_effect=link_error):
        week1.run(MISTAKE)
        week1.run(MISTAKE)
        said = week1.run("--undo out")
    assert semester() == before and not Path("out/cy_3").exists()
    assert MISTAKE in said and "Lab 1 in ../week1.zip: --rubric ../rubric.csv" in said
    assert "ann_1: Lab 1: from 110 (submission 2) back to 60" in said
    assert "cy_3: Lab 2: from 110 back to no mark" in said
    week1.run("week1.zip out")
    assert semester() == before and week1.graded == 0


def test_the_teacher_s_own_files_stay_also_if_the_first_run_is_taken_back(week1):
    own = "overrides.csv", "notes.txt", "ann_1/mail.txt", "similarity/lab1/last-year/server.py"
    for name in own:
        week1.write(f"out/{name}", "mine")
    week1.run("--undo out")
    assert semester().keys() == set(map(Path, [*own[1:], "record/lock"]))
    assert {Path("out", name).read_text() for name in own} == {"mine"}
    assert "no run that can be taken back" in week1.run("--undo out", status=2)


def test_only_the_printed_command_goes_further_back(week1):
    before = semester()
    week1.run(MISTAKE)
    week1.run("week1.zip out --seed 1")
    week1.run("--undo out")
    [further] = offered(week1.stopped("--undo out"))
    week1.run(further)
    assert semester() == before
    assert offered(week1.stopped(further)) == ["--undo out --step 1"]


def test_a_regrade_by_a_deleted_folder_does_not_come_back(week1):
    before = semester()
    shutil.rmtree("out/bob_2")
    week1.machine.outcomes["file_is_saved"] = [Outcome("failed", certain=True)]
    assert "from 100 to 60" in week1.run("week1.zip out")
    week1.run("--undo out")
    assert semester() == before


def test_only_the_last_steps_are_kept(week1):
    for seed in range(KEPT_STEPS + 1):
        week1.run(f"week1.zip out --seed {seed}")
    assert len(os.listdir("out/record/undo")) == KEPT_STEPS


def test_another_folder_is_left_alone(teacher):
    assert "not a folder that" in teacher.run("--undo out", status=2)
    assert not teacher.out.exists()
    with pytest.raises(SystemExit, match="2"):
        teacher.run("--undo out --labs 1")


def test_an_undo_that_is_killed_blocks_grading_and_can_be_finished(week1):
    before = semester()
    week1.run(MISTAKE)
    mistaken = semester()
    for _ in kills(week1, "--undo out"):
        if semester() != mistaken:
            assert offered(week1.stopped("week1.zip out")) == ["--undo out"]
        week1.run("--undo out")
        assert semester() == before


@pytest.mark.slow
@pytest.mark.parametrize("is_continued", [False, True])
def test_a_run_that_is_killed_is_taken_back_whole(week1, is_continued):
    before = semester()
    for _ in kills(week1, MISTAKE):
        if is_continued:
            week1.run(MISTAKE)
        if semester() != before:
            week1.run("--undo out")
        assert semester() == before


@contextlib.contextmanager
def without_the_journal():
    """Let a colleague grade, whose record/undo is not shared."""
    Path("out/record/undo").rename("journal")
    yield
    shutil.rmtree("out/record/undo")
    Path("journal").rename("out/record/undo")


@pytest.mark.parametrize("command", ["late.zip out", "week1.zip out --overrides theirs.csv"])
def test_no_step_before_a_colleague_s_run_is_taken_back(week1, command):
    week1.write("theirs.csv", "submission,lab,adjust\nbob,1,-5\n")
    with without_the_journal():
        week1.run(command)
    week1.stopped("--undo out")
    week1.run(command)
    week1.stopped("--undo out")
    before = semester()
    week1.run(MISTAKE)
    week1.run("--undo out")
    assert "another run" in week1.run("--undo out --step 1", status=2)
    assert semester() == before


@pytest.mark.parametrize("name", ["settings.json", "index.html", "record/ann_1.json"])
def test_a_damaged_file_is_no_colleague_s_run(week1, name):
    before = semester()
    week1.run(MISTAKE)
    Path("out", name).write_text("{")
    week1.run("--undo out")
    assert semester() == before


def test_a_journal_without_seals_is_taken_back_unless_a_run_came_after_it(teacher):
    teacher.resume("late_work", "1.11.0")
    shutil.copytree("out", "colleagues", ignore=shutil.ignore_patterns("undo"))
    teacher.run(MISTAKE)
    teacher.run("--undo out")
    teacher.run("--undo out --step 2")
    assert semester() == semester("week1_out")
    shutil.copytree("colleagues", "out", dirs_exist_ok=True)
    teacher.stopped("--undo out --step 1")


def test_a_row_for_an_appeal_that_was_taken_back_stops_all_runs_but_the_appeal_s(week1):
    week1.decide("ann,1,,-2,A week late,2")
    week1.run("late.zip out")
    week1.run("--undo out")
    assert "grade that submission first" in week1.stopped("week1.zip out")
    week1.run("late.zip out")
    assert week1.marks()["ann_1"][0] == "98"


def test_an_override_of_the_first_submission_does_not_pass_to_that_appeal(week1):
    week1.decide("ann,1,,-2,A week late")
    week1.run("late.zip out", status=2)
    assert "ann_1: Lab 1: from held (submission 2) back to 60" in week1.run("--undo out")
    assert "ann_1: Lab 1 is held" in week1.run("late.zip out", status=2)
