"""A hidden check shows only after a run that names a rubric which shows it."""

import pytest

from tests.semester.conftest import shows_hidden_check
from tests.semester.works import HIDING, RUBRIC, work


@pytest.fixture
def teacher(teacher, monkeypatch):
    """Ann fails the hidden check of each lab."""
    monkeypatch.chdir(teacher.folder)
    teacher.write("rubric.csv", HIDING)
    teacher.write("open.csv", RUBRIC)
    teacher.download("week1.zip", work("ann/", 1, 60), work("bob/"), work("cy/"))
    teacher.download("week2.zip", work("ann/", 2, 60))
    teacher.download("appeal.zip", work("ann/", 1, 60, seen="still not"))
    return teacher


def test_each_lab_of_one_run_hides_its_own_checks(week1):
    week1.run("week2.zip out --rubric open.csv")
    again = {"points": 60, "seen": "still not"}
    week1.download("both.zip", work("ann/lab1/", 1, **again), work("ann/lab2/", 2, **again))
    week1.run("both.zip out --labs 1,2")
    assert week1.graded == 2 and shows_hidden_check(2) and not shows_hidden_check(1)


@pytest.mark.parametrize("resitters", ["z", "wxyz"], ids=["small", "larger than the class"])
def test_a_resit_s_rubric_shows_no_hidden_check_to_the_next_student(week1, resitters):
    week1.download("resit.zip", *(work(f"{name}/") for name in resitters))
    week1.run("resit.zip out --rubric open.csv")
    for _ in range(2):
        week1.run("appeal.zip out")
        assert not shows_hidden_check(1)


def test_a_resit_s_submission_shows_no_hidden_check_to_one_beside_it(week1):
    week1.download("resit.zip", work("eve/"))
    week1.run("resit.zip out --rubric open.csv")
    week1.download("resit.zip", work("eve/"), work("ann/", 1, 60, seen="still not"))
    assert "hidden in lab 1 until you give --rubric: 1 more check" in week1.run("resit.zip out")
    assert not shows_hidden_check(1)


@pytest.mark.parametrize("choice", ["--reset rubric", "--rubric open.csv"])
def test_showing_an_earlier_lab_s_checks_shows_none_of_a_new_lab(week1, choice):
    week1.run(f"week1.zip out {choice}")
    for _ in range(2):
        week1.run("week2.zip out")
        assert shows_hidden_check(1) and not shows_hidden_check(2)
    assert week1.graded == 0
    week1.run(f"week2.zip out {choice}")
    assert shows_hidden_check(2)


def test_showing_the_class_s_checks_does_not_show_those_of_an_appeal(week1):
    for command in "appeal.zip out", "week1.zip out --rubric open.csv", "appeal.zip out":
        week1.run(command)
    assert not shows_hidden_check(1)
    week1.run("appeal.zip out --rubric open.csv")
    assert shows_hidden_check(1)


@pytest.mark.parametrize("download, lab", [("week1.zip", 1), ("appeal.zip", 1), ("week2.zip", 2)])
@pytest.mark.parametrize(
    "before, now", [(RUBRIC, HIDING), (HIDING, RUBRIC)], ids=["hides", "shows"]
)
def test_a_check_is_hidden_if_either_version_of_the_file_hides_it(
    teacher, before, now, download, lab
):
    teacher.write("rubric.csv", before)
    teacher.run("week1.zip out --rubric rubric.csv")
    teacher.write("rubric.csv", now)
    teacher.run(f"{download} out")
    assert not shows_hidden_check(lab)


def test_a_new_lab_hides_what_a_rubric_that_no_download_has_any_more_now_hides(teacher):
    teacher.write("rubric.csv", RUBRIC)
    teacher.run("week1.zip out --rubric rubric.csv")
    teacher.write("rubric.csv", HIDING)
    teacher.run("week1.zip out --rubric open.csv")
    teacher.run("week2.zip out")
    assert not shows_hidden_check(2)


@pytest.mark.parametrize(
    "fields, cells, is_hidden",
    [
        ("hidden", "yes", True),
        ("Public", "0", True),
        ("mode", "hidden", True),
        ("visibility,hidden", "visible,TRUE", True),
        ("hidden", "no", False),
        ("visible", "yes", False),
    ],
)
def test_a_further_column_that_hides_a_check_is_obeyed(teacher, fields, cells, is_hidden):
    teacher.write("rubric.csv", f"lab,test,points,{fields}\n1,start_is_acked,5,{cells}\n")
    assert "no effect" not in teacher.grade("week1.zip")
    assert ("include hidden checks" in (teacher.out / "ann/report.md").read_text()) == is_hidden


def test_a_blank_in_a_column_of_public_checks_stops_the_run(teacher):
    rows = "1,start_is_acked,5,yes\n1,file_is_saved,5,\n"
    teacher.write("rubric.csv", f"lab,test,points,public\n{rows}")
    assert "line 3: write yes or no" in teacher.grade("week1.zip", status=2)


def test_an_unclear_word_in_such_a_column_stops_the_run(teacher):
    teacher.write("rubric.csv", "lab,test,points,hidden\n1,start_is_acked,5,ja\n")
    assert "line 2: 'hidden' must be one of" in teacher.grade("week1.zip", status=2)


def test_any_other_unknown_field_is_named(teacher):
    teacher.write("rubric.csv", "lab,test,points,notes\n1,start_is_acked,5,ask Kim\n")
    assert "have no effect: 'notes'" in teacher.grade("week1.zip")
