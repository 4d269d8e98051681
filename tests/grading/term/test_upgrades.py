"""After an upgrade, unchanged work keeps its mark until the teacher asks for the new one."""

import shutil

import pytest

from labtools.grading.common.jobs import Outcome
from labtools.grading.submissions import DEFAULT_RUBRIC
from labtools.grading.term import basis
from tests.grading.scripted import scores
from tests.grading.term.test_migration import SCRIPTED
from tests.grading.term.works import RUBRIC, canvas
from tests.support.releases import since, unpacked
from tests.tools.commands import labs, python


@pytest.fixture
def upgraded(teacher, monkeypatch):
    """A teacher whose earlier grader gave 40 points to work that is worth 100."""
    teacher.download("week1.zip", canvas("ann_1", 10))
    teacher.machine.outcomes["start_is_acked"] = [Outcome("failed", certain=True)]
    teacher.grade("week1.zip")
    monkeypatch.setattr(basis, "edition", lambda: "next")
    return teacher


def test_a_mark_is_kept_and_listed_until_the_teacher_asks(upgraded):
    for more, graded in ([], 1), ([], 0), (["--seed", 7], 1):
        assert "Kept 1 mark of lab 1" in upgraded.grade("week1.zip", *more)
        assert (upgraded.marks(), upgraded.graded) == ({"ann_1": ["40"]}, graded)
        assert "start_is_acked from 0 to 60" in upgraded.section("review")
    upgraded.decide("ann,1,,-5")
    assert "from 40 to 35 (override)" in upgraded.grade("week1.zip")
    said = upgraded.grade("week1.zip", "--new-marks")
    assert "from 35 to 95 (grader)" in said and "Kept" not in said


CHANGES = {
    "work": lambda teacher: teacher.download(
        "week1.zip", canvas("ann_1", 11), {"ann_1_12_a.py": ""}
    ),
    "rubric": lambda teacher: teacher.write(
        "rubric.csv", RUBRIC.replace("60", "70").replace("40", "30")
    ),
    "command": lambda teacher: teacher.decide("ann,1,server.py PORT", columns="command"),
    "folder": lambda teacher: shutil.rmtree(teacher.out / "ann_1"),
}


@pytest.mark.parametrize("was_kept", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.parametrize("change", CHANGES)
def test_a_change_by_the_student_or_the_teacher_gets_the_new_mark(upgraded, change, was_kept):
    if was_kept:
        upgraded.grade("week1.zip")
    CHANGES[change](upgraded)
    assert "changed from 40 to 100" in upgraded.grade("week1.zip")


@pytest.mark.slow
@pytest.mark.parametrize(
    "rubric", ["", "rubric.csv", pytest.param("rubric.json", marks=pytest.mark.ci)]
)
@pytest.mark.parametrize("release", since("1.1.0"))
def test_an_out_of_an_earlier_release_keeps_its_marks(teacher, release, rubric, monkeypatch):
    monkeypatch.setattr(basis, "edition", lambda: "next")  # The release may have today's checks.
    subs = teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11))
    old, own = unpacked(release), ["--rubric", teacher.folder / rubric] if rubric else []
    if rubric == "rubric.json":
        labs("rubric", teacher.folder / rubric, cwd=old)
    done = python("-c", SCRIPTED, subs, teacher.out, "--labs", 1, *own, cwd=old)
    assert done.returncode == 0, done.stderr
    same = subs, "--labs", 1, *(own or ["--rubric", DEFAULT_RUBRIC])
    said = teacher.grade(*same)
    assert "Kept 1 mark" in said and "changed" not in said and "different rubrics" not in said
    assert scores(teacher.out) == {"ann_1": 100, "bob_2": 100}
    assert [row[-1] for row in teacher.table()[1:]] == ["100", "100"]
    assert "100 of 100" in (teacher.out / "ann_1/report.md").read_text("utf-8")
    said, new = teacher.grade(*same, "--new-marks"), scores(teacher.out)["ann_1"]
    assert f"ann_1: Lab 1: changed from 100 to {new:g} (grader)" in said and teacher.graded == 1
