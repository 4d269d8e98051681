"""An OUT that an earlier release has written becomes the beginning of the term."""

import json
import os
import shlex

import pytest

from tests.grading.samples import contents, put
from tests.semester.released.courses import COURSES
from tests.semester.released.courses.registry import OVERRIDES
from tests.semester.works import RUBRIC, canvas, moodle, work

FORMAT_1 = "1.0.1"
FORMAT_2 = "1.1.0"
FORMAT_3 = "1.2.0"
# Records are taken back or folders are renamed in these, so they have tests of their own.
SPECIAL = "two_releases_", "archives_from_canvas", "gradescope_group"
HELD_BEFORE = {"appeals": "cy", "held_appeal": "ann", "missing_files": "bob"}


def stored_courses():
    """Yield each course of each archive. Only those of the last release are quick cases."""
    for course, (_, graders) in COURSES.items():
        for grader in [] if course.startswith(SPECIAL) else graders:
            yield pytest.param(course, grader, marks=[] if grader == "1.16.0" else pytest.mark.slow)


def cells_in_summary(teacher):
    """Return the cells of the labs that are filled in, by the lab's column and the student."""
    header, *rows = teacher.table("summary.csv") if (teacher.out / "summary.csv").exists() else [[]]
    labs = [column for column in header if column.startswith("lab")]
    return {(lab, row[0]): cell for row in rows for lab in labs if (cell := row[header.index(lab)])}


@pytest.mark.parametrize("course, grader", list(stored_courses()))
def test_each_stored_course_goes_on_with_the_same_marks_and_no_new_hold(teacher, course, grader):
    teacher.resume(course, grader)
    expected = cells_in_summary(teacher) | {("lab1", "newcomer"): "100"}
    if grader == FORMAT_2:  # It has written 0 for lab 2, which nobody had handed in.
        expected = {(lab, name): cell for (lab, name), cell in expected.items() if lab == "lab1"}
    if held := HELD_BEFORE.get(course.partition("/")[0]):
        expected["lab1", held] = "held"
    teacher.download("newcomer.zip", work("newcomer/"))
    options = "--labs", 1, "--rubric", teacher.write("new.csv", RUBRIC), "--reset", "roster"
    for _ in range(2):
        teacher.grade("newcomer.zip", *options, status=2 if held else 0)
        assert cells_in_summary(teacher) == expected


CHANGES = {
    "notes": ({"notes.txt": "Seen"}, False),
    "stubs and a report": ({"lab_pb2.py": "", "lab_pb2_grpc.py": "", "report.html": ""}, False),
    "a mended .proto": ({"lab.proto": "// mended"}, True),
    "both": ({"lab.proto": "// mended", "notes.txt": "Seen"}, True),
    "another .proto": ({"more.proto": ""}, True),
}


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize(
    "course, grader", [("penalty_in_a_folder", "1.14.0"), ("proto_beside_a_readme", "1.16.0")]
)
def test_a_mended_proto_is_a_new_submission_and_a_teacher_s_file_is_none(
    teacher, course, grader, change
):
    teacher.resume(course, grader)
    files, is_new = CHANGES[change]
    put(teacher.folder / "subs/ann/lab1", files)
    teacher.grade("subs", status=2 if is_new else 0)
    assert teacher.marks()["ann"] == ["held" if is_new else "70"]


def test_format_2_keeps_its_marks_ids_and_overrides_while_the_term_goes_on(teacher):
    teacher.resume("late_penalty", FORMAT_2)
    before = contents(teacher.out)
    teacher.download("week2.zip", canvas("ann_1", 20, 2), canvas("bob_2", 21, 2))
    assert "an older grader's results of 2 submissions" in teacher.grade("week2.zip")
    assert [row[1:] for row in teacher.table()[1:]] == [
        ["1", "", "100", "100", "200"],
        ["2", "", "90", "100", "190"],
    ]
    assert "Changed marks: none" in teacher.section("changes")
    assert "Lab 1 has marks of an older version" in teacher.section("review")
    said = teacher.grade("week1.zip", "--new-marks")
    assert "ann_1: Lab 1: changed from 100 to 60 (grader)" in said and "older" not in said
    assert teacher.marks()["bob_2"] == ["90", "100"]
    assert contents(teacher.out / "grader-version-2") == before


@pytest.mark.parametrize(
    "rows, points",
    [("a penalty", "70"), ("two penalties", "70"), ("points", "45"), ("a check", "70")],
)
@pytest.mark.parametrize("is_given", [False, True])
def test_overrides_of_format_2_count_once_with_their_file_or_without(
    teacher, rows, points, is_given
):
    teacher.resume(f"overridden/{rows}", FORMAT_2)
    assert teacher.marks()["ann"][0] == points
    overrides = ["--overrides", teacher.folder / "mine.csv"] if is_given else []
    said = teacher.grade(teacher.download("late.zip", work("bob/")), *overrides)
    assert teacher.marks()["ann"] == [points]
    teacher.grade("week1.zip", "--new-marks")
    assert teacher.marks()["ann"] == [points]
    teacher.write(
        "out/overrides.csv" if "rows that count are now" in said else "mine.csv", OVERRIDES
    )
    teacher.grade("week1.zip")
    assert teacher.marks()["ann"] == ["100"]


@pytest.mark.parametrize(
    "course, file", [("a penalty", "mine.csv"), ("a penalty in OUT", "out/overrides.csv")]
)
@pytest.mark.parametrize(
    "edited, points", [("ann,1,-20,One day", "80"), ("ann,1,0,Late", "100"), ("ann,1,,Seen", "70")]
)
def test_a_file_of_format_2_that_is_edited_before_the_upgrade_doubles_no_penalty(
    teacher, course, file, edited, points
):
    teacher.resume(f"overridden/{course}", FORMAT_2)
    header = "submission,lab,adjust,comment\n"
    overrides = "--overrides", teacher.folder / file
    os.utime(teacher.write(file, header + edited))
    teacher.grade("week1.zip", *overrides)
    assert teacher.marks() == {"ann": [points]}


def test_an_override_of_format_2_stays_only_if_the_work_is_the_same(teacher):
    teacher.resume("points_in_moodle", FORMAT_2)
    os.utime(teacher.download("again.zip", moodle("Ann_1"), moodle("Bob_2", 1, 60)))
    assert "Lab 1 is held" in teacher.grade("again.zip", status=2)
    assert list(teacher.marks().values()) == [["40"], ["held"]]


@pytest.mark.slow
def test_a_gradescope_group_of_format_2_becomes_its_members_also_if_the_run_is_killed(teacher):
    teacher.resume("gradescope_group", FORMAT_2)
    for _ in teacher.killed_at_each_write("week1.zip", "--new-marks"):
        assert teacher.marks() == {"A": ["35"], "B": ["35"]}
        assert teacher.section("changes").count("<td>95</td>") == 2


def test_work_of_format_2_does_not_undo_an_appeal_when_it_is_downloaded_again(teacher):
    teacher.resume("worthless_work_in_moodle", FORMAT_2)
    teacher.grade(put(teacher.folder / "appeal", work("Ann/", 1, 60)))
    os.utime(teacher.download("again.zip", moodle("Ann_1", 1, 0)))
    teacher.grade("again.zip")
    assert list(teacher.marks().values()) == [["60"]]


def test_format_3_keeps_its_appeal_and_gets_back_the_sources_that_it_erased(teacher):
    first = canvas("ann_1", 10, 1, 0) | {"ann_1_11_writeup.pdf": ""}
    teacher.resume("appeal_beside_writeups", FORMAT_3)
    os.utime(teacher.download("again.zip", first, canvas("cy_3", 14)))
    assert "feedback.zip leaves out ann_1, bob_2" in teacher.grade("again.zip")
    assert teacher.marks() == {"ann_1": ["100"], "bob_2": ["90"], "cy_3": ["100"]}
    works = json.loads((teacher.out / "record/ann_1.json").read_bytes())["works"]
    assert [stored["sources"] for stored in works] == [work("", 1, 0), work("")]


def test_a_canvas_folder_of_format_1_is_recognised(teacher):
    teacher.resume("archives_from_canvas", FORMAT_1)
    options = "--labs", "1", "--rubric", teacher.folder / "rubric.json"
    before = contents(teacher.out)
    assert "Kept 1 mark" in teacher.grade("subs", *options)
    assert teacher.marks() == {"ann_1": ["100"]}
    said = teacher.grade("subs", *options, "--new-marks")
    assert "ann_1: Lab 1: changed from 100 to 60 (grader)" in said
    assert [path.parent.name for path in teacher.out.glob("*/results.json")] == ["ann_1"]
    assert contents(teacher.out / "grader-version-1") == before


@pytest.mark.parametrize(
    "course, grader, marks",
    [
        ("archives_from_canvas", FORMAT_1, {"ann_1": ["100"]}),
        ("late_penalty", FORMAT_2, {"ann_1": ["100"], "bob_2": ["90"]}),
    ],
)
def test_undo_gives_back_the_files_of_a_format_without_a_record(teacher, course, grader, marks):
    teacher.resume(course, grader)
    before = contents(teacher.out)
    teacher.grade(teacher.download("late.zip", work("cy/")))
    teacher.run(shlex.join(["--undo", str(teacher.out)]))
    assert before.items() <= contents(teacher.out).items()
    teacher.grade("late.zip")
    assert teacher.marks() == marks | {"cy": ["100"]}
