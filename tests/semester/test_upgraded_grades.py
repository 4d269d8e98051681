"""The grades that 1.16.0 has exported are still known as ours, and go with an erased student."""

import shutil
from pathlib import Path

import pytest

from tests.semester.released.courses.format_15 import GRADEBOOKS
from tests.semester.test_removal import traces
from tests.semester.works import CORRECTED, canvas

# Ann's grade for 60 of 100 points and for 70 of 110, and Bob's for 110 of 110.
GRADES = {"Moodle": ("12", "12.73", "20"), "Canvas": ("12", "12.73", "20")}
GRADES["class list"] = "60", "70", "110"

each_gradebook = pytest.mark.parametrize("book", GRADEBOOKS)


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    return teacher


def grade(teacher, book, ann, bob, rubric="rubric.csv", status=0):
    """Grade with a new roster that shows these grades; return all that the run prints."""
    teacher.export("roster.csv", GRADEBOOKS[book].roster(ann, bob))
    return teacher.run(f"week1.zip out --rubric {rubric} --roster roster.csv", status)


def row_of(teacher, name):
    return next((row for row in teacher.table()[1:] if name in " ".join(row).lower()), [])


@each_gradebook
def test_an_imported_grade_is_replaced_by_a_new_mark(teacher, book):
    teacher.resume(f"wrong_rubric/{book}", "1.16.0")
    right, wrong, of_bob = GRADES[book]
    grade(teacher, book, wrong, of_bob)
    assert right in row_of(teacher, "ann")


@each_gradebook
@pytest.mark.parametrize("undone_by", ["1.16.0", "this release"])
def test_so_is_that_of_a_run_that_was_taken_back(teacher, book, undone_by):
    if undone_by == "1.16.0":
        teacher.resume(f"undone_import/{book}", "1.16.0")
    else:
        teacher.resume(f"wrong_rubric/{book}", "1.16.0")
        teacher.run("--undo out")
    right, wrong, of_bob = GRADES[book]
    grade(teacher, book, wrong, of_bob)
    assert right in row_of(teacher, "ann")
    assert not Path("out/record/undo/exports").exists()


def test_such_a_grade_waits_until_its_download_is_graded_again(teacher):
    teacher.resume("undone_import/Canvas", "1.16.0")
    teacher.grade(teacher.download("other.zip", canvas("bob_2", 20, 2)))
    grade(teacher, "Canvas", "12.73", "20")
    assert "12" in row_of(teacher, "ann")


@each_gradebook
def test_a_tutor_s_grade_that_a_comment_has_kept_stays_without_a_hold(teacher, book):
    teacher.resume(f"tutor_s_grade/{book}", "1.16.0")
    right, _, of_bob = GRADES[book]
    for _ in range(2):
        grade(teacher, book, right, "17")
        assert {of_bob, "100"}.isdisjoint(row_of(teacher, "bob"))


def test_it_holds_the_next_new_mark(teacher):
    teacher.resume("tutor_s_grade/class list", "1.16.0")
    teacher.write("corrected.csv", CORRECTED)
    assert "bob: Lab 1 is held" in grade(teacher, "class list", "60", "17", "corrected.csv", 2)


def test_a_roster_that_1_16_has_filled_in_is_outdated(teacher):
    teacher.resume("wrong_rubric/Canvas", "1.16.0")
    assert "over an hour old" in teacher.run("week1.zip out --roster roster.csv", status=2)


def test_undo_leaves_the_list_alone_and_erasing_takes_only_that_student_s_lines(teacher):
    teacher.resume("wrong_rubric/Canvas", "1.16.0")
    grade(teacher, "Canvas", "12.73", "20")
    listed = Path("out/record/exported").read_bytes()
    teacher.run("--undo out")
    assert Path("out/record/exported").read_bytes() == listed
    shutil.rmtree("out/bob_2")
    Path("out/record/bob_2.json").unlink()
    teacher.export("roster.csv", GRADEBOOKS["Canvas"].roster("12", "").partition("Bob")[0])
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 60))
    teacher.run("week1.zip out --rubric wrong.csv --roster roster.csv")
    assert traces(r"(?i)\bbob|lab1 2") == [] and "12.73" in row_of(teacher, "ann")
