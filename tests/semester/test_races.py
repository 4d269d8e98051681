"""A safety violation that shows only in some runs is named as such, and no repeat erases it."""

import shutil
from copy import deepcopy

import pytest

from labtools.datatypes.failures import Excerpt, Failure, Kind
from labtools.datatypes.jobs import Outcome
from labtools.semester.storage import basis
from tests.semester.works import work

CHECK = "file_is_saved"
RUBRIC = "lab,test,points,cap\n1,start_is_acked,90,\n1,file_is_saved,10,70\n"
EVIDENCE = "two bytes have changed places"
LINE = "chunks.append(data)"
PASS = Outcome("passed")
WARNING = "shows only in some runs"


def violation(**failure):
    failure = Failure(Kind.WRONG, **failure)
    return Outcome("unsafe", "the same bytes", EVIDENCE, certain=True, failure=failure)


FIRST = violation(untraced="no time")
TRACED = violation(code=[Excerpt("server.py", 1, [LINE], lines=[1], few=[1])])


def grade(teacher, *runs):
    """Grade Ann, whose check ends like this in its first runs, and passes in all later ones."""
    teacher.write("rubric.csv", RUBRIC)
    run = teacher.machine.run
    left = [deepcopy(outcome) for outcome in runs]

    def racing(job, *arguments, **hooks):
        outcome = run(job, *arguments, **hooks)
        if left and CHECK in job.batch:
            outcome.batch[CHECK] = left.pop(0)
        return left.pop(0) if left and (job.test, job.scenario) == (CHECK, 0) else outcome

    teacher.machine.run = racing
    teacher.grade(teacher.download("week1.zip", work("ann/")))
    assert teacher.marks() == {"ann": ["70"]}


def report(teacher):
    return (teacher.out / "ann/report.md").read_text("utf-8")


@pytest.mark.parametrize(
    "repeats, is_named, has_lines",
    [([TRACED], False, True), ([PASS, PASS, TRACED], True, True), ([], True, False)],
    ids=["in every run", "in some runs", "once"],
)
def test_student_and_teacher_learn_that_a_repeat_may_pass(teacher, repeats, is_named, has_lines):
    grade(teacher, FIRST, *repeats)
    assert (WARNING in report(teacher)) == is_named
    assert (WARNING in teacher.section("review")) == is_named
    assert (LINE in report(teacher)) == has_lines


def test_grading_the_same_files_again_keeps_the_cap_until_an_override(teacher):
    grade(teacher, FIRST, TRACED)
    for _ in range(2):
        shutil.rmtree(teacher.out / "ann")
        teacher.grade("week1.zip")
        assert teacher.graded and teacher.marks() == {"ann": ["70"]}
        assert all(text in report(teacher) for text in (EVIDENCE, LINE, WARNING))
    teacher.decide(f"ann,1,{CHECK},10", columns="test,points")
    teacher.grade("week1.zip")
    assert teacher.marks() == {"ann": ["100"]}


@pytest.mark.parametrize(
    "old, new, points",
    [
        (",70", ",50", "50"),
        ("1,file_is_saved,10,70\n", "", "90"),
        ("70\n", "70\n1,data_is_acked,100,\n", "140"),
    ],
    ids=["another cap", "without the check", "a further check"],
)
def test_a_kept_violation_follows_the_rubric(teacher, old, new, points):
    grade(teacher, FIRST)
    teacher.write("rubric.csv", RUBRIC.replace(old, new))
    teacher.grade("week1.zip")
    assert teacher.marks() == {"ann": [points]}


def test_new_checks_may_lift_the_cap_but_the_teacher_keeps_the_evidence(teacher, monkeypatch):
    grade(teacher, FIRST)
    monkeypatch.setattr(basis, "edition", lambda: "next")
    teacher.grade("week1.zip")
    assert teacher.marks() == {"ann": ["70"]}
    teacher.grade("week1.zip", "--new-marks")
    shutil.rmtree(teacher.out / "ann")
    teacher.grade("week1.zip")
    assert teacher.marks() == {"ann": ["100"]}
    assert "a race may pass a repeat" in teacher.section("review")
    assert EVIDENCE in teacher.section("marks")


@pytest.mark.parametrize(
    "file, points, notice",
    [("notes.proto", "70", WARNING), ("client.py", "100", "a race may pass a repeat")],
)
def test_an_appeal_lifts_the_cap_only_with_other_sources(teacher, file, points, notice):
    grade(teacher, FIRST, TRACED)
    assert f"<span>{CHECK}</span>" in teacher.section("marks")  # in the command that repeats it
    teacher.grade(teacher.download("appeal.zip", work("ann/"), {f"ann/{file}": "# edited"}))
    assert teacher.marks() == {"ann": [points]}
    assert notice in teacher.section("review")
    assert EVIDENCE in teacher.section("marks")
