"""A student's folder in OUT tells nothing of a hidden check, and still has the whole mark."""

import json

import pytest

from labtools.datatypes.jobs import Outcome
from tests.grading.samples import contents
from tests.semester.works import work

RUBRIC = (
    "lab,test,points,name,visibility,cap\n"
    "1,start_is_acked,90,Open rule,visible,\n"
    "1,file_is_saved,10,Secret rule,{},70\n"
)


@pytest.mark.parametrize("visibility", ["hidden", "after_due_date"])
@pytest.mark.parametrize(
    "status, row, points",
    [
        ("passed", "", 100),
        ("failed", "", 90),
        ("unsafe", "", 70),
        ("unsafe", "ann,1,file_is_saved,4,,Secret comment", 94),
        ("failed", "ann,1,,,-5,Late", 85),
    ],
)
def test_the_folder_has_the_mark_and_no_word_of_the_check(teacher, visibility, status, row, points):
    teacher.write("rubric.csv", RUBRIC.format(visibility))
    teacher.decide(row, columns="test,points,adjust,comment")
    teacher.machine.outcomes["file_is_saved"] = [Outcome(status, seen="Secret", certain=True)]
    teacher.grade(teacher.download("week1.zip", work("ann/")))
    files = contents(teacher.out / "ann")
    assert len(files) == 3
    for content in files.values():
        assert b"Secret" not in content and b"file_is_saved" not in content
    results = json.loads((teacher.out / "ann/results.json").read_bytes())
    assert results["score"] == sum(entry["score"] for entry in results["tests"]) == points


def test_an_override_for_a_hidden_check_survives_a_lost_record(teacher):
    teacher.write("rubric.csv", RUBRIC.format("hidden"))
    teacher.decide("ann,1,file_is_saved,4", columns="test,points")
    teacher.grade(teacher.download("week1.zip", work("ann/")))
    (teacher.out / "record/ann.json").unlink()
    for download in teacher.download("late.zip", work("bob/")), "week1.zip":
        teacher.grade(download)
        assert teacher.marks()["ann"] == ["94"]


def test_a_lost_record_gets_its_capped_mark_back_from_that_folder(teacher):
    teacher.write("rubric.csv", RUBRIC.format("hidden"))
    teacher.machine.outcomes["file_is_saved"] = [Outcome("unsafe", certain=True)]
    teacher.grade(teacher.download("week1.zip", work("ann/")))
    (teacher.out / "record/ann.json").unlink()
    teacher.grade(teacher.download("late.zip", work("bob/")))
    assert teacher.marks() == {"ann": ["70"], "bob": ["100"]}
