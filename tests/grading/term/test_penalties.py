"""An override ends only when the student hands in new programs for its lab."""

import os

import pytest

from labtools.grading.common.jobs import Outcome
from tests.grading.samples import put
from tests.grading.term.works import work

LAPSES = "ann: Lab 1: new programs were handed in"
CLIENT = """
import lib.helper
for name in "config.conf", "data/numbers.txt", "client.log", "state.db":
    open(name)
"""
FILES = {
    "client.py": CLIENT,
    "lib/helper.py": "",
    "lab.proto": "",
    "data/numbers.txt": "7",
}


def hand_in(teacher):
    put(teacher.folder / "subs/ann/lab1", work("") | FILES)
    teacher.decide("ann,1,,-30,Late")


@pytest.fixture
def week1(teacher):
    hand_in(teacher)
    teacher.grade("subs")
    assert teacher.marks() == {"ann": ["70"]}
    return teacher


@pytest.mark.parametrize(
    "name, content",
    [
        ("report.html", "<html>"),
        ("lab_pb2.py", "x = 1"),
        ("notes/appeal.md", "Right."),
        ("client.log", "started"),
        ("state.db", "SQLite\0"),
    ],
)
def test_a_file_that_the_teacher_leaves_makes_no_new_submission(week1, name, content):
    put(week1.folder / "subs/ann/lab1", {name: content})
    week1.grade("subs")
    assert (week1.marks(), week1.graded) == ({"ann": ["70"]}, 0)


@pytest.mark.parametrize("name", ["config.conf", "data/numbers.txt", "my_test.py"])
def test_a_file_that_may_change_the_mark_is_graded_and_keeps_the_penalty(week1, name):
    put(week1.folder / "subs/ann/lab1", {name: "# changed"})
    week1.machine.outcomes["file_is_saved"] = [Outcome("failed", certain=True)]
    for _ in range(2):
        assert LAPSES not in week1.grade("subs") and week1.marks() == {"ann": ["30"]}
    week1.decide()
    week1.grade("subs")
    assert week1.marks() == {"ann": ["60"]}


@pytest.mark.parametrize("name", ["client.py", "lab.proto", "lib/helper.py"])
def test_a_changed_program_ends_the_penalty_and_the_run_says_so(week1, name):
    put(week1.folder / "subs/ann/lab1", {name: "# changed"})
    [line] = [line for line in week1.grade("subs").splitlines() if LAPSES in line]
    assert "adjust -30" in line and week1.marks() == {"ann": ["100"]}
    assert LAPSES not in week1.grade("subs")


def test_the_penalty_in_a_record_of_1_14_survives_such_a_file_too(teacher):
    teacher.resume("penalty_in_a_folder", "1.14.0")
    put(teacher.folder / "subs/ann/lab1", {"report.html": "", "lab_pb2.py": ""})
    teacher.grade("subs")
    assert teacher.marks() == {"ann": ["70"]}


def test_a_download_with_a_new_lab_leaves_the_marked_one_alone_until_it_is_named(week1):
    for points in 60, 60, 100:  # The run is repeated, and then she mends lab 2.
        os.utime(week1.download("week2.zip", work("ann/lab1/"), work("ann/lab2/", 2, points)))
        assert "Lab 1 keeps its marks for ann" in week1.grade("week2.zip")
        assert week1.marks() == {"ann": ["70", str(points)]}
    assert LAPSES in week1.grade("week2.zip", "--labs", "1")
    assert week1.marks() == {"ann": ["100", "100"]}


def test_an_appeal_in_a_repository_without_a_new_lab_counts(week1):
    put(week1.folder / "subs/ann/lab2", work("", 2))
    assert "keeps its marks" not in week1.grade("subs")
    put(week1.folder / "subs/ann/lab1", {"client.py": "# mended"})
    assert LAPSES in week1.grade("subs")


def test_a_lab_that_is_left_alone_still_follows_a_new_rubric(week1):
    put(week1.folder / "subs/ann/lab2", work("", 2))
    rubric = (week1.folder / "rubric.csv").read_text()
    week1.write("rubric.csv", rubric.replace("60", "50"))
    week1.grade("subs")
    assert week1.marks() == {"ann": ["60", "90"]}
