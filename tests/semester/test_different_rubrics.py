"""The teacher learns which marks of a lab have another rubric, and which download has which."""

import re
from pathlib import Path

import pytest

from labtools.common.words import local_time
from tests.semester.works import CORRECTED, HIDING, RUBRIC, work

CORRECTION = "week1.zip out --labs 1 --rubric corrected.csv"


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.write("corrected.csv", CORRECTED)
    teacher.download("week1.zip", work("ann/"), work("bob/"), work("cy/"))
    teacher.download("week2.zip", work("ann/", 2))
    teacher.download("late.zip", work("di/"))
    return teacher


@pytest.fixture
def without_cy(week1):
    week1.download("week1.zip", work("ann/"), work("bob/"))
    return week1


@pytest.mark.parametrize(
    "rubric, start",
    [(CORRECTED, "different rubrics (one"), (HIDING, "different checks (one set")],
    ids=["points", "hidden"],
)
def test_the_notice_names_the_students_until_they_get_the_class_s_rubric(week1, rubric, start):
    week1.write("corrected.csv", rubric)
    week1.run("late.zip out --rubric rubric.csv")
    notice = f"{start} for ann, bob, cy; another for di)"
    assert notice in week1.run(CORRECTION) and notice in week1.section("review")
    assert "different" not in week1.run("late.zip out --rubric corrected.csv")


def test_points_for_that_student_end_the_notice(week1):
    week1.run("late.zip out --rubric corrected.csv")
    week1.decide("di,1,90")
    assert "different rubrics" not in week1.run("late.zip out")


@pytest.mark.parametrize("has_lost_settings", [False, True])
def test_a_correction_reaches_a_student_who_has_left_the_download(without_cy, has_lost_settings):
    if has_lost_settings:
        Path("out/settings.json").unlink()
    assert "different rubrics" not in without_cy.run(CORRECTION)
    assert without_cy.marks()["cy"] == ["110"]


def test_a_new_check_holds_that_student_s_mark_until_some_download_has_the_work(without_cy):
    without_cy.write("corrected.csv", f"{RUBRIC}1,client_sends_start,10\n")
    assert "labs grade THEIR_DOWNLOAD out" in without_cy.run(CORRECTION, status=2)
    without_cy.download("cy.zip", work("cy/"))
    without_cy.run("cy.zip out")
    assert without_cy.marks()["cy"] == ["110"]


def test_the_page_names_each_download_s_version_of_the_rubric(week1):
    def saved_on(name):
        return f"--rubric ../{name} (as saved on {local_time(Path(name).stat().st_mtime)})"

    first = saved_on("rubric.csv")
    week1.run("late.zip out --rubric corrected.csv --seed 0 --simulate")
    week1.write("rubric.csv", HIDING)
    week1.run("week2.zip out")
    assert re.findall("<li>(Lab .*)</li>", week1.section("settings")) == [
        f"Lab 1 in ../week1.zip: {first}",
        f"Lab 1 in ../late.zip: {saved_on('corrected.csv')}, --seed 0, --simulate",
        f"Lab 2 in ../week2.zip: {saved_on('rubric.csv')}",
    ]


def test_a_rubric_keeps_its_date_if_it_is_saved_again_unchanged(week1):
    before = week1.section("settings")
    week1.write("rubric.csv", RUBRIC)
    week1.run("week1.zip out --rubric rubric.csv")
    assert week1.section("settings") == before
