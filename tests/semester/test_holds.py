"""Marks that are held in place of a guess, beside those of test_penalties.py and test_tutors.py."""

import pytest

from tests.semester.test_gradebooks import with_grades, worksheet
from tests.semester.test_tutors import CANVAS
from tests.semester.works import FOR_RESITS, canvas, moodle, work


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    return teacher


@pytest.mark.parametrize(
    "module, file",
    [
        ("utils", "utils.py"),
        ("_shared", "_shared.py"),
        ("größen", "größen.py"),
        ("lib.helper", "lib/helper.py"),
        ("service_pb2", "service.proto"),
    ],
)
def test_a_missing_file_of_any_name_holds_the_mark_until_a_comment(teacher, module, file):
    teacher.download("week1.zip", work("ann/", 1, 40, f"No module named '{module}'"))
    assert f"ann: Lab 1 is held: missing file: {file};" in teacher.grade("week1.zip", status=2)
    teacher.decide("ann,1,,,You have forgotten a file")
    teacher.grade("week1.zip")
    assert teacher.table()[1][-1] == "40"


def test_so_does_a_missing_program(teacher):
    files = work("ann/", 1, 60)
    del files["ann/client.py"]
    said = teacher.grade(teacher.download("week1.zip", files), status=2)
    assert "missing file: the client" in said


def test_a_row_for_a_lab_that_the_student_lacks_is_named_in_each_run(teacher):
    teacher.download("week1.zip", work("ann/"))
    teacher.decide("ann,5,,-10,Late")
    for _ in range(2):
        assert "line 2 (adjust -10) changes nothing so far" in teacher.grade("week1.zip")


@pytest.mark.parametrize("other", ["owls", "OWLS ", "Owls!"])
def test_two_spellings_of_a_group_in_a_class_list_stop_the_run(teacher, other):
    teacher.download("week1.zip", work("Owls/"))
    teacher.write("class.csv", f"Name,Group\nAnn,Owls\nBob,{other}\n")
    assert "spell them alike" in teacher.stopped("week1.zip out --roster class.csv")


@pytest.mark.parametrize(
    "rows, marks",
    [
        (["Owls,1,0,,,1"], {"Ann": 0, "Bob": 100}),
        (["Owls,1,0", "Bob,1,0,,,2"], {"Ann": 0, "Bob": 0}),
    ],
)
def test_a_member_s_own_submission_does_not_lift_a_group_s_override(teacher, rows, marks):
    roster = "--roster", teacher.write("class.csv", "Name,Group\nAnn,Owls\nBob,Owls\n")
    teacher.decide("Owls,1,0")
    teacher.grade(teacher.download("week1.zip", work("Owls/", 1, 60)), *roster)
    said = teacher.grade(teacher.download("appeal.zip", work("Bob/")), status=2)
    assert "copy it for Bob alone, with 2 under `work`" in said
    teacher.decide(*rows)
    teacher.grade("appeal.zip")
    assert teacher.points() == marks


def test_a_row_that_another_file_overrules_is_named(teacher):
    teacher.download("week1.zip", work("ann/"))
    for points in 50, 30:
        teacher.write(f"{points}.csv", f"submission,lab,points\nann,1,{points}")
    for file in "50.csv", "30.csv", "50.csv":
        said = teacher.grade("week1.zip", "--overrides", file)
    assert "50.csv, line 2 (points 50) is overruled" in said


def test_a_dash_from_a_spreadsheet_hides_no_reopened_attempt(teacher):
    teacher.download("week1.zip", moodle("Ann Lee_11"))
    text = worksheet(11).replace("@example.org,", "@example.org,Erneut geöffnet \u2013 ", 1)
    assert "reopened" in teacher.grade("week1.zip", "--roster", teacher.write("w.csv", text))
    assert teacher.table()[1][5] == ""


def test_a_resit_gets_its_share_of_the_class_s_points(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10, 1, 0), canvas("bob_2", 11))
    teacher.grade("week1.zip")
    teacher.download("resit.zip", canvas("ann_1", 20))
    teacher.write("resit.csv", FOR_RESITS)
    teacher.write("g.csv", CANVAS.format("", ""))
    teacher.run("resit.zip out --rubric resit.csv --roster g.csv")
    assert [row[-1] for row in teacher.table()[2:]] == ["14", "20"]


def test_only_a_new_override_goes_out_with_a_remembered_export_of_canvas(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10), canvas("bob_2", 11))
    teacher.grade("week1.zip", "--roster", teacher.write("g.csv", CANVAS.format("", "")))
    teacher.decide("2,1,,-10")
    assert "the marks of Ann (1) are held" in teacher.run("week1.zip out", status=2)
    assert teacher.table()[2:] == [["Bob", "2", "A", "18"]]
    teacher.run("week1.zip out --roster g.csv")
    assert [row[-1] for row in teacher.table()[2:]] == ["20", "18"]


def test_moodle_cannot_take_back_a_first_grade_so_the_run_says_to_clear_it(teacher):
    teacher.download("week1.zip", moodle("Ann Lee_11"))
    teacher.download("late.zip", moodle("Bob Roe_12"))
    roster = "--roster", teacher.write("w.csv", worksheet(11))
    for download in "week1.zip", "late.zip":
        teacher.grade(download, *roster)
    teacher.run("--undo out")
    teacher.write("w.csv", with_grades(worksheet(11), "20", "20"))
    assert "Bob Roe (12) are held in Moodle" in teacher.grade("week1.zip", *roster, status=2)


# An OUT of 1.15.0


def grades(teacher):
    return [row[5] for row in teacher.table()[1:]]


def test_the_upgrade_changes_no_mark_and_holds_none(teacher):
    teacher.resume("guesses", "1.15.0")
    before = teacher.marks(), grades(teacher)
    assert before[1] == ["16", "4", "20", "12", "16", "0"]
    for download in "week1.zip", "resit.zip", "week1.zip":
        teacher.run(f"{download} out")
        assert (teacher.marks(), grades(teacher)) == before


def test_the_teacher_can_then_ask_for_the_new_rules(teacher):
    teacher.resume("guesses", "1.15.0")
    teacher.write("w.csv", with_grades(teacher.folder.joinpath("w.csv").read_text("utf-8"), "16"))
    teacher.run("week1.zip out --rubric rubric.csv")
    teacher.write("w.csv", teacher.folder.joinpath("w.csv").read_text("utf-8"))
    teacher.run("resit.zip out --new-marks --roster w.csv")
    assert grades(teacher) == ["16", "4", "12", "16", "16", "0"]


def test_a_change_that_was_passed_over_stays_so(teacher):
    teacher.resume("changed_beside_a_new_lab", "1.15.0")
    assert "Lab 1 keeps its marks" in teacher.run("week2.zip out")
    assert teacher.marks() == {"ann": ["70", "100"]}
