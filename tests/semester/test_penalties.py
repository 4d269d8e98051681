"""An override never lapses by itself, and a penalty only lowers a mark."""

import os

import pytest

from tests.grading.samples import put
from tests.semester.test_holds import CARRY, follow
from tests.semester.works import work

HELD = "ann: Lab 1 is held: your decision in"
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


@pytest.mark.parametrize(
    "name", ["client.py", "lab.proto", "lib/helper.py", "run.py", "config.conf", "data/numbers.txt"]
)
def test_a_file_that_may_change_the_mark_holds_it_until_the_row_is_deleted(week1, name):
    put(week1.folder / "subs/ann/lab1", {name: "# changed"})
    for _ in range(2):
        [line] = [line for line in week1.grade("subs", status=2).splitlines() if HELD in line]
        assert "adjust -30" in line and week1.marks() == {"ann": ["held"]}
    assert "held until the teacher" in (week1.out / "ann/report.md").read_text("utf-8")
    week1.decide()
    week1.grade("subs")
    assert week1.marks() == {"ann": ["100"]}


def test_a_penalty_gives_no_zero_and_holds_the_upload_that_has_the_lab(teacher):
    put(teacher.folder / "subs", work("bob/") | {"ann/notes.txt": ""})
    teacher.decide("ann,1,,-30,Late")
    assert "changes nothing, since the lab was not found" in teacher.grade("subs")
    assert teacher.table()[1][-1] == "" and "not found" in teacher.section("review")
    put(teacher.folder / "subs", work("ann/"))
    follow(teacher.grade("subs", status=2), CARRY)
    teacher.grade("subs")
    assert teacher.marks()["ann"] == ["70"]


def test_only_a_comment_settles_a_loss_and_deleting_it_brings_the_entry_back(teacher):
    teacher.grade(put(teacher.folder / "subs", work("ann/")))
    teacher.grade(put(teacher.folder / "subs", work("ann/", 1, 60)))
    for rows, is_listed in (["ann,1,,-5,Late,2"], True), (["ann,1,,,Seen,2"], False), ([], True):
        teacher.decide(*rows)
        teacher.grade("subs")
        review = teacher.section("review")
        assert ("changed from 100 to 60" in review) == ("a new comment" in review) == is_listed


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
    assert HELD in week1.grade("week2.zip", "--labs", "1", status=2)
    assert week1.marks() == {"ann": ["held", "100"]}


def test_an_appeal_in_a_repository_without_a_new_lab_counts(week1):
    put(week1.folder / "subs/ann/lab2", work("", 2))
    assert "keeps its marks" not in week1.grade("subs")
    put(week1.folder / "subs/ann/lab1", {"client.py": "# mended"})
    assert HELD in week1.grade("subs", status=2)


def test_a_lab_that_is_left_alone_still_follows_a_new_rubric(week1):
    put(week1.folder / "subs/ann/lab2", work("", 2))
    rubric = (week1.folder / "rubric.csv").read_text()
    week1.write("rubric.csv", rubric.replace("60", "50"))
    week1.decide("ann,1,,-30%,Late")
    week1.grade("subs")
    assert week1.marks() == {"ann": ["63", "90"]}
