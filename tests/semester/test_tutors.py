"""A grade that a person has entered in the LMS stays, and the advice ends each hold of a cell."""

import re
from pathlib import Path

import pytest

from tests.semester.conftest import offered
from tests.semester.test_gradebooks import feedback, with_grades, worksheet
from tests.semester.test_holds import follow
from tests.semester.works import FOR_RESITS, RUBRIC, canvas, moodle, work

CANVAS = "Student,ID,Section,Lab 1 (71)\nPoints Possible,,,20\nAnn,1,A,{}\nBob,2,A,{}\n"
CORRECTED = RUBRIC.replace("60", "65").replace("40", "35")  # Ann gets 13 in place of 12.
HOUR = 3600  # seconds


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


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    return teacher


@pytest.fixture(params=[Moodle(), Canvas()], ids=["Moodle", "Canvas"])
def lms(request):
    return request.param


@pytest.fixture
def grade(teacher, lms):
    """Return a function that grades with a new roster, which shows these grades."""
    teacher.download("week1.zip", lms.ann)

    def with_roster(ann="", bob="", status=0, subs="week1.zip", age=0):
        teacher.export("roster.csv", lms.roster(ann, bob), age)
        return teacher.run(f"{subs} out --rubric rubric.csv --roster roster.csv", status)

    return with_roster


def in_moodle(teacher, *grades, status=0, groups=("", "", ""), is_locked=False):
    """Grade with a new worksheet that shows these grades; return what the run prints."""
    sheet = with_grades(worksheet(11, groups), *grades)
    teacher.export("w.csv", sheet.replace(",Ja,", ",Nein,", int(is_locked)))
    return teacher.run("week1.zip out --rubric rubric.csv --roster w.csv", status)


def test_a_run_for_a_late_student_keeps_a_tutor_s_grade_and_omits_its_report(teacher, lms, grade):
    grade()
    teacher.download("week1.zip", lms.ann, lms.bob)
    grade("17")
    assert lms.grades(teacher) == ["17", "20"]
    assert "the grade 17 stays, since a person has changed our 12" in teacher.section("review")
    assert [name[:3].lower() for name in feedback(teacher)] == ["bob"]


def test_points_replace_it_once(teacher, lms, grade):
    grade()
    teacher.decide(f"{lms.ann_in_overrides},1,70")
    teacher.grade("week1.zip", "--reset", "roster")  # This run exports nothing.
    assert "the import replaces the grade 17 by 14" in grade("17")
    teacher.run("week1.zip out --roster roster.csv")
    assert lms.grades(teacher) == ["14", ""]
    grade("17", status=2)  # After the import, the tutor insists.
    assert lms.grades(teacher) == ["17", ""]


def test_a_first_mark_is_held_beside_a_zero_until_its_cell_is_emptied(teacher, lms, grade):
    teacher.download("week1.zip", lms.ann, lms.bob)
    said = grade("", "0.00", status=2)
    assert "a person's grade 0.00, and would get 20" in said
    assert f"empty its cell in {type(lms).__name__}," in said
    assert lms.grades(teacher) == ["12", "0.00"]
    grade("12", "")
    assert lms.grades(teacher) == ["12", "20"]


@pytest.mark.parametrize("row", ["1,,,Copied", "1,,0", "1,,-10", "1,,2", "1,80,-10"])
def test_no_other_row_releases_a_new_mark_beside_it(teacher, lms, grade, row):
    grade()
    teacher.write("rubric.csv", CORRECTED)
    teacher.decide(f"{lms.ann_in_overrides},{row}")
    for cell in "0", "17":
        grade(cell, status=2)
        assert lms.grades(teacher) == [cell, ""]


@pytest.mark.parametrize("row, ours", [("1,,-10", "10"), ("1,,-15%", "9"), ("1,80,-10", "14")])
@pytest.mark.parametrize("takes_ours", [True, False])
def test_the_printed_rows_give_either_grade_after_a_penalty(
    teacher, lms, grade, row, ours, takes_ours
):
    grade()
    teacher.decide(f"{lms.ann_in_overrides},{row}")
    follow(grade("17.33", status=2), f"To take {ours}" if takes_ours else "To keep 17.33")
    teacher.run("week1.zip out")
    wanted = ours if takes_ours else "17.33"
    assert lms.grades(teacher) == [wanted, ""] and feedback(teacher)
    assert "Lab 1: the" not in grade(wanted)


@pytest.mark.parametrize("way, wanted", [("To take 14", "14"), ("To keep 17", "17")])
def test_they_do_so_for_a_resit_with_fewer_points(teacher, lms, grade, way, wanted):
    teacher.download("week1.zip", lms.ann, lms.bob)
    grade()
    teacher.write("rubric.csv", FOR_RESITS)
    teacher.download("resit.zip", lms.ann_again)
    follow(grade("17", "20", status=2, subs="resit.zip"), way)
    teacher.run("resit.zip out")
    assert lms.grades(teacher) == [wanted, "20"]


@pytest.mark.parametrize("way, wanted", [("To take 15", "15"), ("To keep 19", "19")])
def test_they_do_so_for_an_assignment_of_two_labs(teacher, way, wanted):
    folder = "Ann Lee_11_assignsubmission_file"
    teacher.download("week1.zip", work(f"{folder}/lab1/"), work(f"{folder}/lab2/", 2, 60))
    teacher.decide("Ann Lee,2,,-10")
    said = in_moodle(teacher, 19, status=2)
    assert "Lab 1 + lab 2 is held" in said
    follow(said, way)
    teacher.run("week1.zip out")
    assert teacher.table()[1][5] == wanted


@pytest.mark.parametrize(
    "row, way, wanted",
    [
        ("Red,1,,-10", "To take 10", ["10", "10"]),
        ("Red,1,,-10", "To keep 17", ["17", "10"]),
        ("Red,1,60,-10", "To keep 17", ["17", "10"]),
    ],
)
def test_they_leave_a_teammate_the_mark_of_the_group_s_row(teacher, row, way, wanted):
    teacher.download("week1.zip", moodle("Red_7", 1, 60))
    teacher.decide(row)
    follow(in_moodle(teacher, 17, status=2, groups=("Red", "Red", "Blue")), way)
    teacher.run("week1.zip out")
    assert Moodle().grades(teacher) == wanted


@pytest.mark.parametrize("cell, is_emptied", [("12", False), ("17", True)])
def test_a_locked_cell_holds_a_new_mark_until_the_advice_is_followed(teacher, cell, is_emptied):
    teacher.download("week1.zip", Moodle.ann)
    in_moodle(teacher)
    teacher.decide("Ann Lee,1,,-10")
    said = in_moodle(teacher, cell, status=2, is_locked=True)
    assert "To take 10, unlock its cell" in said and ("and empty its cell" in said) == is_emptied
    in_moodle(teacher, "" if is_emptied else cell)
    assert teacher.table()[1][5] == "10"
    follow(in_moodle(teacher, "12", status=2, is_locked=True), "To keep 12")
    teacher.run("week1.zip out")
    assert teacher.table()[1][5] == "12"


def test_a_locked_cell_holds_nothing_beside_an_unchanged_mark(teacher):
    teacher.download("week1.zip", Moodle.ann)
    in_moodle(teacher)
    assert "the grade 17 stays" in in_moodle(teacher, 17, is_locked=True)


def test_an_older_grade_of_ours_is_held_and_resend_fills_in_only_such_cells(teacher, lms, grade):
    teacher.download("week1.zip", lms.ann, lms.bob)
    grade()
    teacher.write("rubric.csv", CORRECTED)
    grade("12", "20")
    [command] = offered(grade("12", "17", status=2))
    assert lms.grades(teacher) == ["12", "17"] and command.endswith(" --resend")
    teacher.run(command)
    assert lms.grades(teacher) == ["13", "17"]


def test_a_tutor_s_return_to_an_older_grade_is_kept_by_the_printed_row(teacher, lms, grade):
    grade()
    teacher.download("week1.zip", lms.ann_again)
    grade("12")
    grade("20")
    follow(grade("12", status=2), "To keep 12")
    grade("12")
    assert lms.grades(teacher) == ["12", ""]


@pytest.mark.parametrize("is_kept", [True, False])
def test_a_grade_whose_mark_was_taken_back_is_held_until_it_is_kept_or_emptied(
    teacher, lms, grade, is_kept
):
    teacher.download("week1.zip", lms.bob)
    teacher.decide(f"{lms.ann_in_overrides},1,30")
    grade()
    teacher.decide()
    said = grade("6", "20", status=2)
    if is_kept:
        follow(said, "To keep 6")
    cell = "6" if is_kept else ""
    grade(cell, "20")
    assert lms.grades(teacher) == [cell, "20"]


def test_the_row_that_keeps_such_a_grade_allows_for_a_penalty_that_waits(teacher, lms, grade):
    teacher.download("week1.zip", lms.bob)
    teacher.decide(f"{lms.ann_in_overrides},1,30")
    grade()
    teacher.decide(f"{lms.ann_in_overrides},1,,-10%")
    follow(grade("6", "20", status=2), "To keep 6")
    grade("6", "20")
    assert lms.grades(teacher) == ["6", "20"]


def test_no_bonus_is_left_of_the_printed_rows_once_a_penalty_is_deleted(teacher, lms, grade):
    teacher.decide(*[f"{lms.ann_in_overrides},1,,-10%,Late"] * 2)
    follow(grade("15", status=2), "To keep 15")
    header, kept, _ = Path("out/overrides.csv").read_text().splitlines()
    teacher.write("out/overrides.csv", f"{header}\n{kept}")
    grade("15")
    assert ["75"] in teacher.marks().values()


def test_a_mark_that_was_never_exported_is_not_taken_for_ours(teacher, lms, grade):
    teacher.grade("week1.zip")
    teacher.download("week1.zip", lms.ann_again)
    grade()
    grade("12")
    assert lms.grades(teacher) == ["12", ""]


def test_a_class_list_that_is_saved_anew_holds_a_replaced_grade_until_it_is_emptied(teacher):
    teacher.download("week1.zip", work("ann/", 1, 60))
    roster = "--roster", teacher.export("class.csv", "Name,Lab 1\nAnn,55\n")
    follow(teacher.grade("week1.zip", *roster, status=2), "To take 60")
    for _ in range(2):
        teacher.grade("week1.zip", *roster)
    teacher.export("class.csv", "Name,Lab 1\nAnn,55\nBob,\n")
    assert "To take 60, empty its cell in class.csv" in teacher.run("week1.zip out", status=2)
    teacher.export("class.csv", "Name,Lab 1\nAnn,\nBob,\n")
    teacher.run("week1.zip out")
    assert teacher.table()[1] == ["Ann", "60"]


@pytest.mark.parametrize("cell, status, after", [("12", 0, "60"), ("85", 2, "85")])
def test_a_new_maximum_makes_our_grade_new(teacher, lms, grade, cell, status, after):
    grade()
    rescaled = lms.roster(cell, "").replace('"20,00"', "100").replace(",,,20", ",,,100")
    teacher.grade("week1.zip", "--roster", teacher.export("roster.csv", rescaled), status=status)
    assert lms.grades(teacher) == [after, ""]


@pytest.mark.parametrize("typed", ["", "--roster roster.csv"])
def test_an_outdated_roster_gets_no_grade_until_the_printed_command_has_a_new_one(
    teacher, lms, grade, typed
):
    grade(age=2 * HOUR)
    said = teacher.run(f"week1.zip out {typed}", status=2)
    assert len(teacher.table()) == 1 and not (teacher.out / "feedback.zip").exists()
    teacher.export(re.search(r"save it as (.*), and run", said)[1], lms.roster("", ""))
    teacher.run(*offered(said))
    assert lms.grades(teacher) == ["12", ""] and feedback(teacher)


def test_an_old_roster_serves_while_no_grade_has_gone_out(teacher, lms, grade):
    grade("12", age=2 * HOUR)
    teacher.run("week1.zip out")
    assert lms.grades(teacher) == ["12", ""]


def test_the_marks_of_release_1_14_count_as_exported(teacher, lms):
    teacher.resume(f"exported/{type(lms).__name__}", "1.14.0")
    teacher.grade("week1.zip", "--roster", teacher.export("roster.csv", lms.roster("17", "0")))
    assert lms.grades(teacher) == ["17", "0"]


def test_canvas_gets_no_row_that_could_only_undo_a_later_entry(teacher):
    teacher.download("week1.zip", Canvas.ann, Canvas.bob)
    teacher.grade("week1.zip", "--roster", teacher.export("g.csv", CANVAS.format("12.00", "")))
    assert teacher.table()[2:] == [["Bob", "2", "A", "20"]]
    said = teacher.grade("week1.zip", "--roster", teacher.export("g.csv", CANVAS.format(12, 20)))
    assert "nothing to change" in said and teacher.table()[2:] == []


def test_canvas_s_empty_cell_gets_its_last_grade_again_only_with_that_student_s_lab(teacher):
    teacher.download("week1.zip", Canvas.ann)
    teacher.download("late.zip", Canvas.bob)
    for download, row in ("week1.zip", "Ann"), ("late.zip", "Bob"), ("week1.zip", "Ann"):
        said = teacher.grade(download, "--roster", teacher.export("g.csv", CANVAS.format("", "")))
        assert [name for name, *_ in teacher.table()[2:]] == [row]
    assert "stays empty for Bob (2)" in said
