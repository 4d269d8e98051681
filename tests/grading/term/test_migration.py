"""An OUT that an earlier release has written becomes the beginning of the term."""

import json
import os

import pytest

from tests.grading.samples import contents, put, zipped
from tests.grading.scripted import SCRIPTED, python
from tests.grading.term.works import canvas, moodle, work
from tests.support import releases
from tests.tools import commands

pytestmark = [pytest.mark.slow, pytest.mark.ci]
# Releases that write these formats.
FORMAT_2 = "fd99408"
FORMAT_3 = "6aaaec8"


def grade_by_release(commit, teacher, subs, *more):
    words = teacher.folder / subs, teacher.out, "--rubric", teacher.folder / "rubric.csv", *more
    release = releases.unpacked(commit)
    done = commands.python("-c", SCRIPTED, *words, "--labs", "1,2", cwd=release)
    assert done.returncode == 0, done.stderr
    return contents(teacher.out)


def test_format_2_keeps_its_marks_ids_and_overrides_while_the_term_goes_on(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11))
    teacher.decide("bob,1,,-10,Late", columns="points,adjust,comment")
    before = grade_by_release(FORMAT_2, teacher, "week1.zip")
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
    [
        (["ann,1,,,-30,Late"], "70"),
        (["ann,1,,,-10,Late", "ann,1,,,-20,Copied"], "70"),
        (["ann,1,,40,,", "ann,1,,,5,"], "45"),
        (["ann,1,file_is_saved,10,,Slow"], "70"),
    ],
    ids=["a penalty", "two penalties", "points", "a check"],
)
def test_overrides_of_format_2_stay_without_their_file_and_count_once_with_it(
    teacher, rows, points
):
    header = "submission,lab,test,points,adjust,comment"
    overrides = "--overrides", teacher.write("mine.csv", "\n".join([header, *rows]))
    teacher.download("week1.zip", work("ann/"))
    grade_by_release(FORMAT_2, teacher, "week1.zip", *overrides)
    teacher.grade(teacher.download("late.zip", work("bob/")))
    assert teacher.marks()["ann"] == [points]
    for options in ("--new-marks",), overrides:
        teacher.grade("week1.zip", *options)
        assert teacher.marks()["ann"] == [points]
    teacher.write("mine.csv", header)
    teacher.grade("week1.zip", *overrides)
    assert teacher.marks()["ann"] == ["100"]


@pytest.mark.parametrize("file", ["mine.csv", "out/overrides.csv"])
@pytest.mark.parametrize(
    "edited, points", [("ann,1,-20,One day", "80"), ("ann,1,0,Late", "100"), ("ann,1,,Seen", "70")]
)
def test_a_file_of_format_2_that_is_edited_before_the_upgrade_doubles_no_penalty(
    teacher, file, edited, points
):
    header = "submission,lab,adjust,comment\n"
    overrides = "--overrides", teacher.write(file, f"{header}ann,1,-30,Late")
    teacher.download("week1.zip", work("ann/"))
    grade_by_release(FORMAT_2, teacher, "week1.zip", *overrides)
    os.utime(teacher.write(file, header + edited))
    teacher.grade("week1.zip", *overrides)
    assert teacher.marks() == {"ann": [points]}


def test_an_override_of_format_2_stays_only_if_the_work_is_the_same(teacher):
    teacher.download("week1.zip", moodle("Ann_1"), moodle("Bob_2"))
    teacher.decide("Ann,1,40", "Bob,1,40", columns="points")
    grade_by_release(FORMAT_2, teacher, "week1.zip")
    os.utime(teacher.download("again.zip", moodle("Ann_1"), moodle("Bob_2", 1, 60)))
    assert "changed from 40 to 60 (new submission" in teacher.grade("again.zip")
    assert list(teacher.marks().values()) == [["40"], ["60"]]


def test_a_gradescope_group_of_format_2_becomes_its_members_also_if_the_run_is_killed(teacher):
    people = "".join(f"  - :name: {name}\n    :sid: {sid}\n" for sid, name in enumerate("AB", 1))
    metadata = {"submission_metadata.yml": f"submission_7:\n  :submitters:\n{people}"}
    teacher.download("week1.zip", metadata, work("submission_7/", 1, 40))
    teacher.decide("A,1,,-5", columns="points,adjust")
    grade_by_release(FORMAT_2, teacher, "week1.zip")
    for _ in teacher.killed_at_each_write("week1.zip", "--new-marks"):
        assert teacher.marks() == {"A": ["35"], "B": ["35"]}
        assert teacher.section("changes").count("<td>95</td>") == 2


def test_work_of_format_2_does_not_undo_an_appeal_when_it_is_downloaded_again(teacher):
    teacher.download("week1.zip", moodle("Ann_1", 1, 0))
    grade_by_release(FORMAT_2, teacher, "week1.zip")
    teacher.grade(put(teacher.folder / "appeal", work("Ann/", 1, 60)))
    os.utime(teacher.download("again.zip", moodle("Ann_1", 1, 0)))
    teacher.grade("again.zip")
    assert list(teacher.marks().values()) == [["60"]]


def test_format_3_keeps_its_appeal_and_gets_back_the_sources_that_it_erased(teacher):
    first = canvas("ann_1", 10, 1, 0) | {"ann_1_11_writeup.pdf": ""}
    teacher.download("week1.zip", first, canvas("bob_2", 12), {"bob_2_13_writeup.pdf": ""})
    teacher.decide("bob,1,,-10")
    grade_by_release(FORMAT_3, teacher, "week1.zip")
    grade_by_release(FORMAT_3, teacher, put(teacher.folder / "appeal", work("ann/")))
    os.utime(teacher.download("again.zip", first, canvas("cy_3", 14)))
    assert "feedback.zip leaves out ann_1, bob_2" in teacher.grade("again.zip")
    assert teacher.marks() == {"ann_1": ["100"], "bob_2": ["90"], "cy_3": ["100"]}
    works = json.loads((teacher.out / "record/ann_1.json").read_bytes())["works"]
    assert [stored["sources"] for stored in works] == [work("", 1, 0), work("")]


@pytest.mark.linux
def test_a_canvas_folder_of_format_1_is_recognised(teacher):
    release = releases.unpacked("cab5e79")
    rubric = json.loads((release / "tests/grading/rubric.json").read_text())[:1]
    options = "--labs", "1", "--rubric", teacher.write("rubric.json", json.dumps(rubric))
    subs = put(teacher.folder / "subs", {"ann_LATE_1_10_lab.zip": zipped(work(""))})
    assert python("tests.grading", subs, teacher.out, *options, cwd=release).returncode == 0
    before = contents(teacher.out)
    assert "Kept 1 mark" in teacher.grade("subs", *options)
    said = teacher.grade("subs", *options, "--new-marks")
    assert f"ann_1: Lab 1: changed from 0 to {rubric[0]['points']} (grader)" in said
    assert [path.parent.name for path in teacher.out.glob("*/results.json")] == ["ann_1"]
    assert contents(teacher.out / "grader-version-1") == before
