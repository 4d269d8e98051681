"""The rows of several files of overrides add up, and none counts twice."""

import shutil

import pytest

from tests.grading.term.works import work
from tests.support.marks import next_stage, one_row_now

LATE = ",,-3,Late"


@pytest.fixture
def teacher(teacher):
    teacher.download("week1.zip", work("ann/"))
    return teacher


def table(teacher, name, *rows):
    lines = ["submission,lab,test,points,adjust,comment", *(f"ann,1,{row}" for row in rows)]
    return teacher.write(name, "\n".join(lines))


def mark_with(teacher, name, *rows):
    teacher.grade("week1.zip", "--overrides", table(teacher, name, *rows))
    return int(teacher.marks()["ann"][0])


@pytest.mark.parametrize(
    "first, second, mark, notice",
    one_row_now(
        (LATE, ",,,The mark stands", 97, "still counts"),
        (LATE, ",,-1,Style", 96, "still counts"),
        (LATE, ",50,,", 47, "still counts"),
        (LATE, ",,-2,Late", 98, "is overruled"),
        (LATE, ",,-3.0,Late", 97, "Needs review: nothing"),
        (",50,-3,", ",80,,", 77, "is overruled"),
        ("file_is_saved,10,,", "start_is_acked,20,,", 30, "still counts"),
    ),
)
def test_a_later_file_overrules_only_what_it_decides(teacher, first, second, mark, notice):
    mark_with(teacher, "1.csv", first)
    assert mark_with(teacher, "2.csv", second) == mark
    assert notice in teacher.section("review")
    assert mark_with(teacher, "1.csv", first) == mark


def test_a_row_is_withdrawn_in_its_file_or_in_a_copy_of_that(teacher):
    assert mark_with(teacher, "1.csv", LATE, ",,-1,Style") == 96
    assert mark_with(teacher, "2.csv", LATE) == 96
    assert mark_with(teacher, "1.csv", LATE) == 97
    assert mark_with(teacher, "2.csv", LATE) == 97
    assert mark_with(teacher, "2.csv") == 100


def test_without_the_option_both_the_last_file_and_that_in_out_are_read(teacher):
    mark_with(teacher, "1.csv")
    path = table(teacher, "1.csv", LATE)
    table(teacher, "out/overrides.csv", ",,-1,Style")
    teacher.grade("week1.zip")
    assert teacher.marks() == {"ann": ["96"]}
    path.unlink()
    teacher.grade("week1.zip")
    assert teacher.marks() == {"ann": ["96"]} and not path.exists()


def test_a_run_names_the_files_that_it_has_not_read(teacher):
    mark_with(teacher, "1.csv", LATE)
    table(teacher, "out/overrides.csv", ",,-1,Style")
    said = teacher.grade("week1.zip", "--overrides", table(teacher, "2.csv"))
    assert "rows of 1.csv still count" in said and "overrides.csv has rows that do not" in said


def test_a_file_is_still_the_same_after_the_course_has_moved(teacher, tmp_path_factory):
    mark_with(teacher, "1.csv", LATE)
    teacher.folder = shutil.copytree(teacher.folder, tmp_path_factory.mktemp("moved") / "course")
    teacher.out = teacher.folder / "out"
    assert mark_with(teacher, "1.csv") == 100


def test_a_file_is_still_the_same_after_out_has_moved(teacher, tmp_path_factory):
    mark_with(teacher, "1.csv", LATE)
    teacher.out = teacher.out.rename(tmp_path_factory.mktemp("moved") / "out")
    assert mark_with(teacher, "1.csv") == 100


@next_stage
def test_a_penalty_in_a_record_of_format_9_stays(teacher):
    teacher.grade_with("9ee315ae", "week1.zip", "--overrides", table(teacher, "1.csv", LATE))
    assert mark_with(teacher, "2.csv", ",,,The mark stands") == 97
    assert mark_with(teacher, "1.csv") == 100
