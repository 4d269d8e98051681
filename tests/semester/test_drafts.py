"""Moodle's download has files that were not submitted, and the run names their students."""

import pytest

from labtools.semester.inputs.class_lists import read_class_list
from tests.grading.samples import put
from tests.semester.test_gradebooks import worksheet
from tests.semester.works import moodle, work

DRAFT = "Draft (not submitted)"


def drafts(teacher, subs, roster):
    """Grade lab 1 with all statuses "Neu" turned into drafts; return the line on the drafts."""
    path = teacher.export("roster.csv", roster.replace("Neu", DRAFT))
    said = teacher.grade(subs, "--labs", "1", "--roster", path)
    return next((line for line in said.splitlines() if "only a draft" in line), "")


@pytest.mark.parametrize(
    "status, is_draft",
    [
        (f"{DRAFT} - 2 hours late -  - ", True),
        ("Entwurf (nicht abgegeben) - ", True),
        ("Brouillon (non remis)", True),
        ("Borrador (no enviado)", True),
        ("Bozza (non consegnato)", True),
        ("Черновик (не отправлен на проверку)", True),
        ("草稿（未提交）", True),
        ("Submitted for grading - 2 day(s)", False),
        ("Reopened", False),
        ("No submission", False),
    ],
)
def test_a_draft_is_known_in_each_language(tmp_path, status, is_draft):
    put(tmp_path, {"roster.csv": worksheet(11).replace("Neu", status)})
    assert bool(read_class_list(tmp_path / "roster.csv").lines[0].draft) == is_draft


def test_a_draft_keeps_its_mark_and_is_named_until_it_is_reviewed(teacher):
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12", 1, 60))
    roster = worksheet(11).replace("Neu", "Submitted for grading", 1)
    for _ in range(2):
        assert ": Bob Roe (12)." in drafts(teacher, "week1.zip", roster)
        assert "Bob Roe (12)" in teacher.section("review")
    assert [row[5] for row in teacher.table()[1:]] == ["20", "12", ""]
    teacher.decide("Bob Roe,1,,,Accepted")
    assert not drafts(teacher, "week1.zip", roster)


def test_a_group_s_draft_names_its_members(teacher):
    teacher.download("week1.zip", moodle("Red_13"))
    roster = worksheet(11, ["Red", "Red", "Blue"])
    assert ": Ann Lee (11), Bob Roe (12)." in drafts(teacher, "week1.zip", roster)


def test_a_retake_s_draft_is_named_although_its_files_are_unchanged(teacher):
    teacher.download("week1.zip", moodle("Ann Lee_11"), moodle("Bob Roe_12"))
    drafts(teacher, "week1.zip", worksheet(11))
    teacher.download("retake.zip", moodle("Bob Roe_22"))
    assert ": Bob Roe (22)." in drafts(teacher, "retake.zip", worksheet(21))


def test_a_teacher_s_own_folder_is_no_draft(teacher):
    assert not drafts(teacher, put(teacher.folder / "mail", work("Ann Lee/")), worksheet(11))
