"""Moodle's worksheet gets only the marks of its own assignment, in rows that Moodle takes."""

import pytest

from tests.grading.samples import put
from tests.semester.test_gradebooks import cells, feedback, worksheet
from tests.semester.works import FOR_RESITS, RUBRIC, moodle, work


def grades(teacher):
    return [row[5] for row in teacher.table()[1:]]


def sheet(teacher, first_id):
    return "--roster", teacher.export(f"{first_id}.csv", worksheet(first_id))


@pytest.fixture
def week1(teacher):
    """Return a teacher who has given 20 of 20 points to Ann, 8 to Bob, and 0 to the absent Cy."""
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12", 1, 40))
    teacher.decide("Cy Wu,1,0")
    teacher.grade("week1.zip", *sheet(teacher, 11))
    assert grades(teacher) == ["20", "8", "0"]
    return teacher


@pytest.mark.parametrize("points, grade", [(60, "12"), (40, "8")], ids=["new", "unchanged"])
def test_a_retake_has_marks_only_for_those_who_took_it(week1, points, grade):
    week1.download("retake.zip", moodle("Bob Roe_22", 1, points))
    said = week1.grade("retake.zip", *sheet(week1, 21))
    assert grades(week1) == ["", grade, ""]
    assert "no submission to this assignment: Ann Lee, Cy Wu" in said


def resit(teacher, student, first_id, maximum):
    """Grade right work by a rubric of 70 points, with a worksheet that has this maximum."""
    teacher.write("rubric.csv", FOR_RESITS)
    roster = teacher.export("w.csv", worksheet(first_id).replace("20,00", str(maximum)))
    teacher.grade(teacher.download("resit.zip", moodle(student)), "--roster", roster)


@pytest.mark.parametrize(
    "first_id, maximum, grade", [(21, 70, "70"), (21, 20, "20"), (21, 100, "70"), (11, 20, "14")]
)
def test_a_resit_counts_out_of_its_own_points_only_in_an_assignment_of_its_own(
    week1, first_id, maximum, grade
):
    resit(week1, f"Bob Roe_{first_id + 1}", first_id, maximum)
    assert grades(week1)[1] == grade


def test_a_folder_with_the_class_s_rubric_leaves_the_resit_its_scale(week1, monkeypatch):
    monkeypatch.chdir(week1.folder)
    resit(week1, "Bob Roe_22", 21, 70)
    week1.download("mail.zip", work("Ann Lee/", 1, 60))
    week1.run("mail.zip out --roster w.csv")
    assert grades(week1) == ["42", "70", ""]


def test_a_retake_s_mark_does_not_go_into_the_first_worksheet(week1):
    week1.grade(week1.download("retake.zip", moodle("Bob Roe_22", 1, 0)), *sheet(week1, 21))
    week1.grade("week1.zip", *sheet(week1, 11))
    assert grades(week1) == ["20", "", "0"]


def test_an_appeal_belongs_to_the_worksheet_of_the_work_that_it_replaces(week1):
    week1.grade(put(week1.folder / "appeal", work("Bob Roe/")), "--reset", "roster")
    week1.grade("week1.zip", *sheet(week1, 11))
    assert grades(week1) == ["20", "20", "0"]
    week1.grade(week1.download("retake.zip", moodle("Ann Lee_21", 1, 60)), *sheet(week1, 21))
    assert grades(week1) == ["12", "", ""]


def test_a_folder_s_mark_goes_only_into_the_worksheet_that_is_given_with_it(teacher):
    teacher.grade(put(teacher.folder / "mail", work("Ann Lee/")))
    teacher.grade(teacher.download("retake.zip", moodle("Bob Roe_22")), *sheet(teacher, 21))
    assert grades(teacher) == ["", "20", ""]
    teacher.grade("mail", *sheet(teacher, 11))
    assert grades(teacher) == ["20", "", ""]


def test_labs_of_two_worksheets_are_not_added_up(week1):
    ann = "Ann Lee_21_assignsubmission_file"
    both = work(f"{ann}/lab1/", 1, 60), work(f"{ann}/lab2/", 2)
    week1.download("week2.zip", *both, moodle("Bob Roe_22", 2))
    said = week1.grade("week2.zip", "--labs", "1,2", *sheet(week1, 21), status=2)
    assert grades(week1) == ["16", "", ""] and "Bob Roe has handed in only lab 2" in said


@pytest.mark.parametrize("no", ["Nein", "No", "Нет"])
@pytest.mark.parametrize("workflow", [False, True])
def test_a_grade_that_cannot_be_changed_stays_and_holds_a_new_mark(week1, no, workflow):
    week1.decide("Cy Wu,1,0", "Ann Lee,1,90")
    text = worksheet(11).replace(',,"20,00",Ja', f',"5,00","20,00",{no}', 1)
    if workflow:
        text = text.replace("Bestwertung", "Bestwertung,Stand").replace('"20,00"', '"20,00",Offen')
    said = week1.grade("week1.zip", "--roster", week1.export("w.csv", text), status=2)
    assert "cannot be changed to 18" in said
    assert week1.table()[1] == cells(text)[1] and grades(week1)[1] == "8"


@pytest.mark.parametrize(
    "status, late",
    [
        ("Submitted for grading - 1 day 2 hours late - Graded -  - ", "lab1"),
        ("Zur Bewertung abgegeben - 5 Minuten später", "lab1"),
        ("Submitted for grading - 2 hours early", ""),
        ("No submission - Assignment is overdue by: 3 days", ""),
        ("Submitted for grading - Extension granted until: 5 May 2025 12:00 AM", ""),
    ],
)
def test_lateness_is_shown_for_the_worksheet_s_own_lab_and_is_kept(week1, status, late):
    week1.download("week2.zip", moodle("Ann Lee_21", 2))
    week1.grade("week2.zip", *sheet(week1, 21))
    text = worksheet(11).replace("Neu", status, 1)
    said = week1.grade("week1.zip", "--roster", week1.export("w.csv", text))
    assert (f"Ann Lee ({status.split(' - ')[1]})" in said) == bool(late)
    week1.grade("week1.zip", "--reset", "roster")
    assert week1.table("summary.csv")[1][8:] == late.split()


def test_lateness_under_an_unknown_heading_is_pointed_out_and_erases_none(week1):
    def grade(text, heading):
        renamed = text.replace("Status", heading)
        return week1.grade("week1.zip", "--roster", week1.export("w.csv", renamed))

    assert "handed in late" not in grade(worksheet(11), "Tila")
    text = worksheet(11).replace("Neu", "Palautettu - 2 tuntia myöhässä", 1)
    assert "late: Ann Lee (Palautettu - 2 tuntia myöhässä)" in grade(text, "Tila")
    assert "rename that column" in week1.section("review")
    assert "rename that column" not in grade(text, "Status")
    grade(text, "Tila")
    assert week1.table("summary.csv")[1][-1] == "lab1"


def test_a_locked_grade_that_is_right_needs_no_word(week1):
    text = worksheet(11).replace(',,"20,00",Ja', ',"20,00","20,00",Nein', 1)
    assert "cannot" not in week1.grade("week1.zip", "--roster", week1.export("w.csv", text))


def test_locked_grades_in_an_unknown_language_are_pointed_out(week1):
    text = worksheet(11).replace("Ja", "Hapana", 1).replace("Ja", "Ndiyo")
    assert "Moodle skips" in week1.grade("week1.zip", "--roster", week1.export("w.csv", text))


def test_an_appeal_does_not_go_into_the_worksheet_of_another_lab(week1):
    week1.grade(week1.download("week2.zip", moodle("Bob Roe_22", 2, 60)), *sheet(week1, 21))
    put(week1.folder / "appeal", work("Bob Roe/"))
    assert "of another assignment" in week1.grade("appeal", *sheet(week1, 21), status=2)
    assert grades(week1) == ["", "", ""]
    week1.grade("week2.zip", *sheet(week1, 21))
    assert grades(week1) == ["", "12", ""]
    week1.grade("week1.zip", *sheet(week1, 11))
    assert grades(week1) == ["20", "20", "0"]


@pytest.mark.parametrize("status", ["Reopened -  - ", "Erneut geöffnet - 2 Tage zu spät"])
def test_a_reopened_attempt_gets_neither_the_old_mark_nor_its_report(week1, status):
    text = worksheet(11).replace("Neu", status, 1)
    said = week1.grade("week1.zip", "--roster", week1.export("w.csv", text))
    assert "reopened: Ann Lee (11)" in said and grades(week1) == ["", "8", "0"]
    assert [name.split("_")[1] for name in feedback(week1)] == ["12"]
    week1.grade("week1.zip", *sheet(week1, 11))
    assert grades(week1) == ["20", "8", "0"]


def with_labs(student, *labs):
    folder = f"{student}_assignsubmission_file"
    return [work(f"{folder}/lab{lab}/", lab) for lab in labs]


def test_a_lab_that_few_have_handed_in_is_no_part_of_the_assignment(teacher):
    teacher.download("week2.zip", *with_labs("Ann Lee_21", 2), *with_labs("Bob Roe_22", 1, 2))
    assert "Lab 1 is not graded" in teacher.grade("week2.zip", *sheet(teacher, 21))
    teacher.grade(teacher.download("late.zip", *with_labs("Cy Wu_23", 1, 2)), *sheet(teacher, 21))
    assert grades(teacher) == ["20", "20", "20"]
    assert list(teacher.marks().values()) == [["100"]] * 3


def test_that_holds_if_a_run_without_the_worksheet_has_graded_the_lab(teacher):
    teacher.download("week2.zip", *with_labs("Ann Lee_21", 2), *with_labs("Bob Roe_22", 1, 2))
    teacher.grade("week2.zip")
    assert "leaves out lab 1" in teacher.grade("week2.zip", *sheet(teacher, 21))
    assert grades(teacher) == ["20", "20", ""]


@pytest.mark.parametrize("labs", ["1,2", "1,2,3,4,5,6"])
def test_a_lab_that_was_named_stays_in_the_assignment_however_few_have_it(teacher, labs):
    others = "3,server_passes_messages_on", "4,server_reverses", "6,old_terms_are_refused"
    rows = [f"{row},1\n" for row in (*others, "5,keys_survive_changes_under_load")]
    teacher.write("rubric.csv", "".join([RUBRIC, *rows]))
    teacher.download("both.zip", *with_labs("Ann Lee_21", 2), *with_labs("Bob Roe_22", 1, 2))
    teacher.grade("both.zip", "--labs", labs, *sheet(teacher, 21))
    teacher.grade(teacher.download("late.zip", *with_labs("Cy Wu_23", 2)), *sheet(teacher, 21))
    assert grades(teacher) == ["10", "20", "10"]


@pytest.mark.parametrize("named", [(), ("--labs", "1,2")])
def test_an_appeal_for_one_lab_leaves_the_assignment_its_other_lab(teacher, named):
    bob = with_labs("Bob Roe_22", 1) + [work("Bob Roe_22_assignsubmission_file/lab2/", 2, 0)]
    teacher.download("both.zip", *with_labs("Ann Lee_21", 1, 2), *bob)
    teacher.grade("both.zip", *named, *sheet(teacher, 21))
    appeal = put(teacher.folder / "appeal", work("Bob Roe/", 2, 60))
    teacher.grade(appeal, "--labs", "2", *sheet(teacher, 21))
    assert grades(teacher) == ["20", "16", ""]


def test_the_labs_that_are_named_for_the_class_s_download_hold_for_late_work(teacher):
    ann = with_labs("Ann Lee_21", 2) + [work("Ann Lee_21_assignsubmission_file/lab1/", 1, 0)]
    teacher.download("both.zip", *ann, *with_labs("Bob Roe_22", 1, 2))
    teacher.grade("both.zip", *sheet(teacher, 21))
    assert grades(teacher) == ["10", "20", ""]
    cy = with_labs("Cy Wu_23", 2)
    teacher.download("again.zip", *ann, *with_labs("Bob Roe_22", 1, 2), *cy)
    teacher.grade("again.zip", "--labs", "2", *sheet(teacher, 21))
    assert grades(teacher) == ["20", "20", "20"]
    teacher.grade(teacher.download("late.zip", moodle("Cy Wu_23", 2, 60)), *sheet(teacher, 21))
    assert grades(teacher) == ["20", "20", "12"]


def test_last_week_s_mark_is_no_grade_for_those_who_lack_this_week_s_lab(week1):
    bob = work("Bob Roe_22_assignsubmission_file/lab1/", 1, 40)
    week1.download("week2.zip", *with_labs("Ann Lee_21", 1, 2), bob)
    week1.grade("week2.zip", *sheet(week1, 21))
    assert grades(week1) == ["20", "", ""]


def test_last_week_s_lab_in_every_repository_is_no_part_of_this_week_s_grade(week1):
    ann = with_labs("Ann Lee_21", 1, 2)
    bob = with_labs("Bob Roe_22", 1, 2)  # He has mended lab 1.
    week1.download("week2.zip", *ann, *bob)
    for _ in range(2):
        assert "the grade is lab 2," in week1.grade("week2.zip", *sheet(week1, 21))
        assert grades(week1) == ["20", "20", ""]
