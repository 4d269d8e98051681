"""A grade that a person has entered in the LMS stays, until an override for its student."""

import os

import pytest

from tests.semester.test_gradebooks import with_grades, worksheet
from tests.semester.works import RUBRIC, canvas, moodle, work

CANVAS = "Student,ID,Section,Lab 1 (71)\nPoints Possible,,,20\nAnn,1,A,{}\nBob,2,A,{}\n"


class Moodle:
    ann = moodle("Ann Lee_11", 1, 60)
    ann_again = moodle("Ann Lee_11")
    bob = moodle("Bob Roe_12")
    ann_in_overrides = "ann@example.org"

    def roster(self, ann, bob):
        return with_grades(worksheet(11), ann, bob)

    def grades(self, teacher):
        return [row[5] for row in teacher.table()[1:3]]


class Canvas:
    ann = canvas("ann_1", 10, 1, 60)
    ann_again = canvas("ann_1", 20)
    bob = canvas("bob_2", 11)
    ann_in_overrides = "1"

    def roster(self, ann, bob):
        return CANVAS.format(ann, bob)

    def grades(self, teacher):
        """Return the grades after the import, which leaves a student without a row alone."""
        _, _, *before = (teacher.folder / "roster.csv").read_text().splitlines()
        by_student = {line.split(",")[0]: line.split(",")[3] for line in before}
        by_student.update((row[0], row[3]) for row in teacher.table()[2:])
        return list(by_student.values())


@pytest.fixture(params=[Moodle(), Canvas()], ids=["Moodle", "Canvas"])
def lms(request):
    return request.param


@pytest.fixture
def grade(teacher, lms):
    """Return a function that grades with a new roster, which shows these grades."""
    teacher.download("week1.zip", lms.ann)

    def with_roster(ann="", bob="", status=0):
        roster = teacher.write("roster.csv", lms.roster(ann, bob))
        return teacher.grade("week1.zip", "--roster", roster, status=status)

    return with_roster


def test_a_run_for_a_late_student_keeps_and_names_a_tutor_s_grade(teacher, lms, grade):
    grade()
    teacher.download("week1.zip", lms.ann, lms.bob)
    assert "has 17 in lab 1, and would get 12" in grade("17")
    assert lms.grades(teacher) == ["17", "20"]


def test_an_override_replaces_it_once(teacher, lms, grade):
    grade()
    teacher.decide(f"{lms.ann_in_overrides},1,70")
    teacher.grade("week1.zip", "--reset", "roster")  # This run exports nothing.
    assert "your override makes it 14" in grade("17")
    teacher.grade("week1.zip", "--roster", teacher.folder / "roster.csv")
    assert lms.grades(teacher) == ["14", ""]
    grade("17", status=2)  # After the import, the tutor insists.
    assert lms.grades(teacher) == ["17", ""]


def test_a_first_mark_is_held_beside_a_zero_until_its_cell_is_emptied(teacher, lms, grade):
    teacher.download("week1.zip", lms.ann, lms.bob)
    assert "has 0.00 in lab 1, and would get 20" in grade("", "0.00", status=2)
    assert lms.grades(teacher) == ["12", "0.00"]
    grade("12", "")
    assert lms.grades(teacher) == ["12", "20"]


def test_a_corrected_rubric_is_held_beside_it_until_a_new_comment(teacher, lms, grade):
    grade()
    teacher.write("rubric.csv", RUBRIC.replace("60", "65").replace("40", "35"))
    for _ in range(2):
        assert "would get 13" in grade("0", status=2) and lms.grades(teacher) == ["0", ""]
    teacher.decide(f"{lms.ann_in_overrides},1,,,Copied")
    grade("0")
    assert lms.grades(teacher) == ["0", ""]


@pytest.mark.parametrize("cell, status, after", [("0", 2, "0"), ("17", 0, "10")])
def test_a_penalty_replaces_it_only_by_a_lower_grade(teacher, lms, grade, cell, status, after):
    grade()
    teacher.decide(f"{lms.ann_in_overrides},1,,-10")
    grade(cell, status=status)
    assert lms.grades(teacher) == [after, ""]


def test_moodle_s_date_shows_that_a_tutor_has_gone_back_to_our_earlier_mark(teacher):
    def grade(cell, modified, status=0):
        roster = with_grades(worksheet(11), cell).replace(",-,-,", f",-,{modified},", 1)
        teacher.grade("week1.zip", "--roster", teacher.write("w.csv", roster), status=status)
        return teacher.table()[1][5]

    teacher.download("week1.zip", Moodle.ann)
    grade("", "-")
    teacher.download("week1.zip", Moodle.ann_again)
    assert grade("12", "Monday") == grade("12", "Monday") == "20"  # It was not imported.
    assert grade("12", "Friday", status=2) == "12"


@pytest.mark.parametrize("bob, status, rows", [(20, 0, 2), (18, 2, 0)])
def test_in_canvas_a_classmate_s_cell_shows_that(teacher, bob, status, rows):
    def grade(*cells, status=0):
        roster = teacher.write("g.csv", CANVAS.format(*cells))
        teacher.grade("week1.zip", "--roster", roster, status=status)

    teacher.download("week1.zip", Canvas.ann, Canvas.bob)
    grade("", "")
    teacher.download("week1.zip", Canvas.ann_again, canvas("bob_2", 21, 1, 60))
    teacher.decide("2,1,90,,,2")
    grade(12, 20)
    grade(12, bob, status=status)
    assert len(teacher.table()[2:]) == rows


def test_a_tutor_may_go_back_to_an_earlier_mark_of_ours(teacher, lms, grade):
    grade()
    teacher.download("week1.zip", lms.ann_again)
    grade("12")
    grade("20")
    grade("12")
    assert lms.grades(teacher) == ["12", ""]


def test_a_mark_that_was_never_exported_is_not_taken_for_ours(teacher, lms, grade):
    teacher.grade("week1.zip")
    teacher.download("week1.zip", lms.ann_again)
    grade()
    grade("12")
    assert lms.grades(teacher) == ["12", ""]


def test_a_class_list_that_is_saved_anew_does_not_bring_a_replaced_grade_back(teacher):
    teacher.download("week1.zip", work("ann/", 1, 60))
    roster = "--roster", teacher.write("class.csv", "Name,Lab 1\nAnn,55\n")
    teacher.grade("week1.zip", *roster, status=2)
    teacher.decide("Ann,1,80")
    teacher.grade("week1.zip", *roster)
    for cell, expected in ("55", "80"), ("90", "90"):
        teacher.write("class.csv", f"Name,Lab 1\nAnn,{cell}\nBob,\n")
        teacher.grade("week1.zip", *roster)
        assert teacher.table()[1] == ["Ann", expected]


def test_a_new_maximum_is_no_change_of_our_mark(teacher, lms, grade):
    grade()
    rescaled = lms.roster("85", "").replace('"20,00"', "100").replace(",,,20", ",,,100")
    teacher.grade("week1.zip", "--roster", teacher.write("roster.csv", rescaled))
    assert lms.grades(teacher) == ["85", ""]


def test_the_marks_of_release_1_14_count_as_exported(teacher, lms):
    teacher.resume(f"exported/{type(lms).__name__}", "1.14.0")
    roster = teacher.write("roster.csv", lms.roster("17", "0"))
    os.utime(roster)
    teacher.grade("week1.zip", "--roster", roster)
    assert lms.grades(teacher) == ["17", "0"]


def test_canvas_gets_no_row_that_could_only_undo_a_later_entry(teacher):
    teacher.download("week1.zip", Canvas.ann, Canvas.bob)
    teacher.grade("week1.zip", "--roster", teacher.write("g.csv", CANVAS.format("12.00", "")))
    assert teacher.table()[2:] == [["Bob", "2", "A", "20"]]
    said = teacher.grade("week1.zip", "--roster", teacher.write("g.csv", CANVAS.format(12, 20)))
    assert "nothing to change" in said and teacher.table()[2:] == []
