"""A run redoes only what is new, and still leaves the files of a full rebuild."""

import copy
import shutil
from dataclasses import asdict, replace
from unittest import mock

import pytest

from labtools.semester.reports import student_reports
from labtools.semester.storage import cache
from labtools.semester.storage.journal import Journal
from labtools.semester.storage.packed import pack
from tests.grading.samples import contents, result
from tests.semester.works import canvas


@pytest.fixture
def week1(teacher):
    teacher.grade(teacher.download("week1.zip", canvas("ann_1", 10, 1, 60), canvas("bob_2", 11)))
    return teacher


def rendered(teacher, subs):
    """Grade a download; return the students whose reports were rendered."""
    with mock.patch.object(
        student_reports, "write_sheet", wraps=student_reports.write_sheet
    ) as write:
        teacher.grade(subs)
    return sorted(call.args[1].submission.name for call in write.call_args_list)


@pytest.mark.parametrize("lab", [1, 2], ids=["a late student", "a new lab"])
def test_only_a_new_student_s_files_are_made(week1, lab):
    subs = week1.download("more.zip", canvas("cy_3", 20, lab, 40))
    with mock.patch.object(Journal, "store", autospec=True, side_effect=Journal.store) as store:
        assert rendered(week1, subs) == ["cy_3"]
    assert {call.args[1].stem for call in store.call_args_list} == {"cy_3", "rubric", "settings"}
    before = contents(week1.out)
    shutil.rmtree(week1.out / "record/cache")
    assert rendered(week1, subs) == ["ann_1", "bob_2", "cy_3"]
    assert contents(week1.out) == before


def test_a_report_is_made_again_after_an_edit_an_override_or_an_upgrade(week1, monkeypatch):
    week1.write("out/ann_1/report.md", "scribbled")
    assert rendered(week1, "week1.zip") == ["ann_1"]
    week1.decide("bob,1,,,Well done")
    assert rendered(week1, "week1.zip") == ["bob_2"]
    monkeypatch.setattr(cache, "_code", lambda: "next")
    assert rendered(week1, "week1.zip") == ["ann_1", "bob_2"]


def test_a_packed_result_behaves_like_the_result():
    plain = replace(result("adds", "failed"), tried=["add 1"], scenarios={"all": 2})
    packed = pack(plain)
    assert packed == plain and plain == copy.deepcopy(packed)
    assert asdict(packed) == asdict(plain)
    assert replace(packed, score=7) == replace(plain, score=7) != packed
