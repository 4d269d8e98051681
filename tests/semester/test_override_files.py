"""The rows of several files of overrides add up, and none counts twice."""

import shutil

import pytest

from tests.semester.works import work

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
    [
        (LATE, ",,,The mark stands", 97, "still counts"),
        (LATE, ",,-1,Style", 96, "still counts"),
        (LATE, ",50,,", 47, "still counts"),
        (LATE, ",,-2,Late", 98, "is overruled"),
        (LATE, ",,-3.0,Late", 97, "Needs review: nothing"),
        (",50,-3,", ",80,,", 77, "is overruled"),
        ("file_is_saved,10,,", "start_is_acked,20,,", 30, "still counts"),
    ],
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


def test_a_penalty_in_a_record_of_format_9_stays(teacher):
    teacher.resume("one_file_of_overrides/a penalty", "1.10.0")
    assert mark_with(teacher, "2.csv", ",,,The mark stands") == 97
    assert mark_with(teacher, "1.csv") == 100


@pytest.mark.parametrize(
    "file, rows, mark",
    [
        ("1.csv", [], 97),
        ("2.csv", [LATE, ",,-3,Lat"], 94),
        ("2.csv", [LATE, ",,0,Lat"], 97),
    ],
    ids=["deleted", "both are meant", "cancelled"],
)
def test_a_mark_from_two_files_needs_review_until_it_is_settled(teacher, file, rows, mark):
    mark_with(teacher, "1.csv", ",,-3,Lat")
    for _ in range(2):
        assert mark_with(teacher, "2.csv", LATE) == 94
        assert "combines your rows in 1.csv" in teacher.section("review")
    assert mark_with(teacher, file, *rows) == mark
    assert "combines" not in teacher.section("review")


def test_a_file_that_extends_another_or_only_comments_combines_nothing(teacher):
    mark_with(teacher, "2.csv", LATE, ",,-1,Style")
    mark_with(teacher, "1.csv", LATE)
    assert mark_with(teacher, "3.csv", ",,,The mark stands") == 96
    assert "combines" not in teacher.section("review")


def test_the_copy_of_a_file_that_is_gone_has_the_row_for_late_work(teacher):
    path = teacher.write("1.csv", "submission,lab,adjust\nann,1,-1\nann,2,-3\n")
    teacher.grade("week1.zip", "--overrides", path)
    path.unlink()
    teacher.grade(teacher.download("late.zip", work("ann/", 2)))
    assert teacher.marks() == {"ann": ["99", "97"]}
    assert mark_with(teacher, "1.csv") == 100


@pytest.mark.parametrize(
    "second_row, mark",
    [
        ("another penalty", 99),
        ("a smaller penalty", 99),
        ("another comment", 97),
        ("points", 100),
        ("only a comment", 100),
        ("after a check", 97),
    ],
)
def test_a_row_that_an_older_release_has_replaced_stays_replaced(teacher, second_row, mark):
    teacher.resume(f"two_files_of_overrides/{second_row}", "1.10.0")
    for name in ["1.csv", "2.csv"] * 2:
        saved_again = teacher.write(name, (teacher.folder / name).read_bytes())
        teacher.grade("week1.zip", "--overrides", saved_again)
        assert teacher.marks() == {"ann": [str(mark)]}
        assert "your row in 1.csv" in teacher.section("review")
    assert mark_with(teacher, "1.csv") == mark
    assert "your row in 1.csv" not in teacher.section("review")
    assert mark_with(teacher, "3.csv", ",,-10,Style") == mark - 10


def test_a_mark_that_1_11_has_added_up_needs_review(teacher):
    teacher.resume("replaced_row_added_again", "1.11.0")
    assert mark_with(teacher, "1.csv", LATE) == 96
    assert "combines your rows" in teacher.section("review")


def test_a_comment_beside_points_can_be_corrected_in_a_new_file_after_an_upgrade(teacher):
    teacher.resume("one_file_of_overrides/a misspelt comment", "1.10.0")
    assert mark_with(teacher, "2.csv", ",35,,Reason") == 35
    assert "Reason" in (teacher.out / "ann/report.md").read_text()


def test_a_new_decision_counts_although_an_older_release_once_gave_the_same_mark(teacher):
    teacher.resume("one_file_of_overrides/80, then 50", "1.10.0")
    appeal = table(teacher, "2.csv", ",80,,Appeal granted")
    appeal.touch()
    teacher.grade("week1.zip", "--overrides", appeal)
    assert teacher.marks() == {"ann": ["80"]}
