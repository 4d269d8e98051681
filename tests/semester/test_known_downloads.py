"""A download is known again after it has changed, and no other download is taken for it."""

import pytest

from tests.semester.works import CORRECTED, FOR_RESITS, work

CLASS = work("ann/"), work("bob/"), work("cy/")
RESIT = "resit.zip out --labs 1 --rubric resit.csv"


@pytest.fixture
def teacher(teacher, monkeypatch):
    """Right work gets 100 points in the class, 110 after the correction, and 70 in a resit."""
    monkeypatch.chdir(teacher.folder)
    teacher.write("corrected.csv", CORRECTED)
    teacher.write("resit.csv", FOR_RESITS)
    teacher.download("week1.zip", *CLASS)
    teacher.download("resit.zip", work("eve/"))
    teacher.download("late.zip", work("di/"))
    return teacher


@pytest.fixture
def resat(week1):
    week1.run(RESIT)
    return week1


def mended(name):
    return work(f"{name}/") | {f"{name}/client.py": "# mended"}


@pytest.mark.parametrize("name", ["week1.zip", "week1 (1).zip"])
def test_the_class_s_download_is_known_with_a_late_student_in_it(resat, name):
    resat.download(name, *CLASS, work("di/"))
    assert "labs: 1 (as before)" in resat.run(f"'{name}' out") and resat.graded == 1
    resat.run(f"'{name}' out --rubric corrected.csv")
    resat.download("appeal.zip", mended("ann"))
    resat.run("appeal.zip out")
    assert resat.points() == {"ann": 110, "bob": 110, "cy": 110, "di": 110, "eve": 70}


@pytest.mark.parametrize("name", ["resit.zip", "resit (1).zip"])
def test_a_resit_that_has_grown_keeps_its_rubric(resat, name):
    resat.download(name, work("eve/"), work("di/"))
    resat.run(f"'{name}' out")
    assert (resat.points()["eve"], resat.points()["di"]) == (70, 70)


def test_a_resit_keeps_its_rubric_after_a_student_has_left_it(week1):
    week1.download("resit.zip", work("eve/"), work("di/"))
    week1.run(RESIT)
    week1.download("resit.zip", work("eve/"))
    assert "resit.csv (kept by this download)" in week1.run("resit.zip out")


def test_a_resit_whose_files_are_replaced_keeps_its_rubric(resat):
    resat.download("resit.zip", mended("eve"))
    resat.run("resit.zip out")
    assert resat.points()["eve"] == 70 and resat.graded == 1


def test_another_student_s_work_under_the_name_of_the_resit_is_a_new_download(resat):
    resat.download("resit.zip", work("di/"))
    resat.run("resit.zip out")
    assert resat.points()["di"] == 100


@pytest.mark.parametrize("name, files", [("week1.zip", mended("bob")), ("own.zip", work("bob/"))])
def test_one_student_s_resit_is_not_the_class_s_download(week1, name, files):
    week1.download(name, files)
    week1.run(f"{name} out --rubric resit.csv")
    week1.run("late.zip out")
    assert week1.points() == {"ann": 100, "bob": 70, "cy": 100, "di": 100}


def test_next_week_s_download_under_the_same_name_has_its_own_labs(week1):
    week1.download("week1.zip", *(work(f"{name}/", 2) for name in ("ann", "bob", "cy")))
    week1.run("week1.zip out")
    assert week1.marks()["ann"] == ["100", "100"]


def test_a_download_with_a_resit_s_work_among_others_is_not_the_resit(resat):
    resat.download("mixed.zip", work("eve/"), mended("ann"), work("di/"))
    resat.run("mixed.zip out")
    assert resat.points()["di"] == 100


def test_another_source_beside_replaced_programs_does_not_undo_a_resit(week1):
    week1.download("resit.zip", mended("cy"))
    week1.run(RESIT)
    week1.download("week1.zip", *CLASS, {f"{name}/next.py": "" for name in ("ann", "bob", "cy")})
    week1.run("week1.zip out --labs 1 --rubric corrected.csv")
    assert week1.points() == {"ann": 110, "bob": 110, "cy": 70}


def test_a_later_download_of_the_whole_class_shares_the_correction_of_the_first(week1):
    week1.download("again.zip", *CLASS, work("di/"))
    for command in "again.zip out", "week1.zip out --rubric corrected.csv", "again.zip out":
        week1.run(command)
    assert set(week1.points().values()) == {110}
