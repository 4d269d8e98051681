"""The advice on different rubrics comes to an end, and never fails a run that has graded."""

from pathlib import Path

import pytest

from tests.grading.term.conftest import offered
from tests.grading.term.works import RUBRIC, work

CORRECTION = "week1.zip out --labs 1 --rubric corrected.csv"
FOR_CY = "THEIR_DOWNLOAD out --labs 1 --rubric corrected.csv"


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.write("corrected.csv", RUBRIC.replace("60", "70"))
    teacher.download("week1.zip", work("ann/"), work("bob/"), work("cy/"))
    teacher.download("week2.zip", work("ann/", 2))
    return teacher


@pytest.fixture
def without_cy(week1):
    week1.download("week1.zip", work("ann/"), work("bob/"))
    return week1


@pytest.mark.parametrize("has_lost_settings", [False, True])
def test_a_student_who_has_left_the_download_is_named_in_each_run(without_cy, has_lost_settings):
    if has_lost_settings:
        Path("out/settings.json").unlink()
    for command in CORRECTION, CORRECTION, "week2.zip out --labs 2 --rubric rubric.csv":
        said = without_cy.run(command)
        assert offered(said) == [FOR_CY] and "work of cy may" in said


def test_a_student_is_not_named_whom_the_run_has_found_in_a_much_smaller_download(week1):
    week1.download("late.zip", work("di/"), work("eve/"))
    week1.run("late.zip out --labs 1 --rubric corrected.csv")
    week1.download("late.zip", work("di/"))
    said = week1.run("late.zip out --labs 1 --rubric corrected.csv")
    assert "work of eve may" in said and "late.zip out --labs 1 --rubric rubric.csv" in said


def test_a_download_with_that_student_s_work_ends_the_advice(without_cy):
    without_cy.run(CORRECTION)
    without_cy.download("cy.zip", work("cy/"))
    assert "different rubrics" not in without_cy.run(FOR_CY.replace("THEIR_DOWNLOAD", "cy.zip"))
    assert without_cy.marks()["cy"] == ["110"]


def test_points_for_that_student_end_the_advice(without_cy):
    without_cy.run(CORRECTION)
    without_cy.decide("cy,1,90")
    assert "different rubrics" not in without_cy.run(CORRECTION)


def test_a_download_that_has_only_grown_is_still_named(week1):
    week1.download("late.zip", work("di/"))
    week1.run("late.zip out --labs 1 --rubric corrected.csv")
    week1.download("late.zip", work("di/"), work("eve/"))
    said = week1.run("late.zip out --labs 1")
    assert offered(said) == ["late.zip out --labs 1 --rubric rubric.csv"]


def test_a_download_that_is_saved_only_for_another_lab_gets_a_command(teacher):
    teacher.download("repos.zip", work("ann/lab1/"), work("ann/lab2/", 2))
    teacher.download("late.zip", work("di/"))
    teacher.run("repos.zip out --labs 1 --rubric rubric.csv")
    Path("out/settings.json").unlink()
    teacher.run("repos.zip out --labs 2 --rubric rubric.csv")
    [command] = offered(teacher.run("late.zip out --labs 1 --rubric corrected.csv"))
    assert command == "repos.zip out --labs 1 --rubric corrected.csv"
    assert "different rubrics" not in teacher.run(command)


def test_a_run_writes_its_gradebook_although_no_command_can_be_found(week1):
    [copy] = Path("out/record/copies").rglob("rubric.csv")
    copy.write_text("damaged")
    week1.download("late.zip", work("di/"))
    said = week1.run("late.zip out --labs 1 --rubric corrected.csv")
    assert "different rubrics" in said and "could not find the commands" in said
    assert week1.table()[-1][-1] == "110"
