"""The upgrade keeps each mark, and leaves files of overrides from which these marks follow."""

import re
import shutil
from pathlib import Path

import pytest

from tests.semester.released.courses.format_15 import write_rows
from tests.semester.released.courses.registry import OVERRIDES
from tests.semester.test_removal import traces
from tests.semester.test_undo import kills
from tests.semester.works import CORRECTED, work

OWN_FILE = Path("out/overrides.csv")
APPEALS = {"ann": "90", "bob": "100", "cy": "held", "di": "53"}
WEEKLY = {"ann": "90", "bob": "80", "cy": "65", "di": "100"}


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    teacher.download("late.zip", work("di/", 2))
    return teacher


def lab_1(teacher):
    return {name: cells[0] for name, cells in teacher.marks().items()}


def rows_in_out(teacher):
    """Return the cells that are filled in, row by row."""
    return [" ".join(filter(None, row)) for row in teacher.table("overrides.csv")[1:]]


def edit(file, old, new):
    text = Path(file).read_text("utf-8")
    assert old in text
    Path(file).write_text(text.replace(old, new), "utf-8")


@pytest.mark.parametrize("file", ["in OUT", "mine"])
def test_the_rows_in_force_get_their_submission_and_a_lapsed_one_is_left_out(teacher, file):
    teacher.resume(f"appeals/{file}", "1.16.0")
    said = teacher.run("late.zip out", status=2)
    assert "left out: " in said and ".csv, line 2 (points 0)\n" in said
    assert ("No run reads mine.csv" in said) == (file == "mine")
    rows = ["ann 1 -10 Late 2", "cy 1 -5 Late", "di 1 -7 Late 1", "di 2 -3 Late 1"]
    assert rows_in_out(teacher) == rows
    for download in "week1.zip", "appeal.zip":
        assert "By today's rules" not in teacher.run(f"{download} out", status=2)
        assert lab_1(teacher) == APPEALS and teacher.marks()["di"][1] == "97"


def test_the_run_names_a_backup_and_undo_brings_the_file_back(teacher):
    teacher.resume("appeals/in OUT", "1.16.0")
    before = OWN_FILE.read_bytes()
    backup = re.search(r"earlier content is in (\S+csv)", teacher.run("late.zip out", status=2))
    assert Path(backup[1]).read_bytes() == before
    edit(OWN_FILE, "-7", "-8")
    kept = re.search(r"they are in (\S+)\.\n", teacher.run("--undo out"))
    assert OWN_FILE.read_bytes() == before and "-8" in Path(kept[1]).read_text("utf-8")
    teacher.run("late.zip out", status=2)
    assert lab_1(teacher) == APPEALS


def test_undo_brings_it_back_also_if_the_new_file_was_deleted(teacher):
    teacher.resume("appeals/in OUT", "1.16.0")
    before = OWN_FILE.read_bytes()
    teacher.run("late.zip out", status=2)
    OWN_FILE.unlink()
    teacher.run("--undo out")
    assert OWN_FILE.read_bytes() == before


@pytest.mark.parametrize("course, status", [("held_appeal", 2), ("proto_beside_a_readme", 0)])
def test_a_file_that_gives_the_recorded_marks_stays_as_it_is(teacher, course, status):
    teacher.resume(course, "1.16.0")
    before = OWN_FILE.read_bytes()
    assert "By today's rules" not in teacher.run("late.zip out", status)
    assert OWN_FILE.read_bytes() == before


@pytest.mark.parametrize(
    "old, new, marks",
    [
        ("ann,1,,-10,Late,", "", {"ann": "100"}),
        ("ann,1,,-10,Late,", "ann,1,,-20,Late,", {"ann": "80"}),
        ("ann,1,,-10,Late,", "ann,1,,-10.0,A day late,", {}),
        ("ann,1,,-10,Late,", "ann,1,50,-10,Late,", {"ann": "40"}),
        ("Copied,1", "Copied,2", {"bob": "0"}),
        ("cy,1,,-5,Late,", "cy,1,,-5,Late,2", {"cy": "95"}),
        ("cy,1,,-5,Late,", "cy,1,,-5,Late,1", {"cy": "100"}),
        ("cy,1,,-5,Late,\n", "", {"cy": "100"}),
    ],
)
def test_an_edit_since_the_last_run_counts_as_it_would_have(teacher, old, new, marks):
    teacher.resume("appeals/mine", "1.16.0")
    edit("mine.csv", old, new)
    for _ in range(2):
        teacher.run("late.zip out", status=0 if "cy" in marks else 2)
        assert lab_1(teacher) == APPEALS | marks


def test_a_forgotten_file_that_is_given_again_stops_the_run(teacher):
    teacher.resume("appeals/mine", "1.16.0")
    teacher.run("late.zip out --overrides mine.csv", status=2)
    assert "leave out its --overrides" in teacher.stopped("late.zip out --overrides mine.csv")


def test_a_rubric_with_other_points_has_to_wait_until_the_rows_are_rewritten(teacher):
    teacher.resume("appeals/mine", "1.16.0")
    teacher.write("corrected.csv", CORRECTED)
    assert "the rubric that you had" in teacher.stopped("week1.zip out --rubric corrected.csv")


@pytest.mark.parametrize("gone", [[], ["1.csv"], ["2.csv"], ["1.csv", "2.csv"]], ids=str)
def test_weekly_files_become_one_also_if_some_are_gone(teacher, gone):
    teacher.resume("weekly_files", "1.16.0")
    for file in gone:
        Path(file).unlink()
    for _ in range(2):
        teacher.run("late.zip out")
        assert lab_1(teacher) == WEEKLY and teacher.marks()["di"][1] == "97"


@pytest.mark.parametrize("file", ["1.csv", "2.csv"])
def test_either_of_them_may_be_given_for_the_upgrade(teacher, file):
    teacher.resume("weekly_files", "1.16.0")
    assert "No run reads 1.csv and 2.csv" in teacher.run(f"week1.zip out --overrides {file}")
    assert lab_1(teacher) == WEEKLY


@pytest.mark.parametrize(
    "file, old, new, marks",
    [
        ("2.csv", "bob,1,80", "bob,1,50", {"bob": "50"}),
        ("2.csv", "ann,1,,-5,Style,\n", "", {"ann": "95"}),
        ("1.csv", "ann,1,,-5,Late,\n", "di,1,,-1,Late,\n", {"ann": "95", "di": "99"}),
    ],
)
def test_edits_in_the_last_file_and_in_the_download_s_count(teacher, file, old, new, marks):
    teacher.resume("weekly_files", "1.16.0")
    edit(file, old, new)
    teacher.run("week1.zip out")
    assert lab_1(teacher) == WEEKLY | marks


@pytest.mark.parametrize("row", ["di,1,,-1,,", "nobody,1,,-1,,"])
def test_a_row_that_no_run_has_read_is_named_and_left_out(teacher, row):
    teacher.resume("weekly_files", "1.16.0")
    edit("1.csv", "bob,1,50,,,", row)
    assert "left out: 1.csv, line 3 (adjust -1)" in teacher.run("late.zip out")
    assert lab_1(teacher) == WEEKLY


@pytest.mark.parametrize("file, option", [("3.csv", "--overrides 3.csv"), (OWN_FILE, "")])
def test_a_new_row_beside_those_of_another_file_stops_the_upgrade(teacher, file, option):
    teacher.resume("weekly_files", "1.16.0")
    write_rows(teacher, file, "bob,1,,-1,Style,")
    assert ".csv, line 2 is new" in teacher.stopped(f"late.zip out {option}")


def test_each_member_keeps_what_a_group_s_or_a_teammate_s_row_has_given(teacher):
    teacher.resume("group_and_appeal", "1.16.0")
    for download in "week1.zip", "appeal.zip":
        teacher.run(f"{download} out")
        assert lab_1(teacher) == {"Ann": "90", "Bob": "50", "Cy": "95", "Di": "95"}


def test_a_comment_that_has_accepted_a_missing_file_gets_an_adjustment_of_0(teacher):
    teacher.resume("missing_files", "1.16.0")
    for _ in range(2):
        teacher.run("week1.zip out", status=2)
        assert lab_1(teacher) == {"ann": "40", "bob": "held", "cy": "75"}
    assert rows_in_out(teacher) == ["ann 1 Seen 1", "ann 1 0 1", "cy 1 75 Oral exam 1"]


def test_a_student_who_is_removed_later_is_cut_out_of_the_backup(teacher):
    teacher.resume("appeals/in OUT", "1.16.0")
    teacher.run("late.zip out", status=2)
    shutil.rmtree("out/bob")
    Path("out/record/bob.json").unlink()
    teacher.run("late.zip out", status=2)
    assert traces(r"\bbob\b|Copied") == []
    teacher.run("--undo out")
    teacher.run("late.zip out", status=2)
    assert lab_1(teacher) == {"ann": "90", "cy": "held", "di": "53"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "course, held",
    [
        *[("weekly_files", ""), ("group_and_appeal", ""), ("missing_files", "bob")],
        *[("appeals/in OUT", "cy"), ("appeals/mine", "cy")],
    ],
)
def test_an_upgrade_that_is_killed_at_any_write_keeps_each_row(teacher, course, held):
    teacher.resume(course, "1.16.0")
    expected = lab_1(teacher) | ({held: "held"} if held else {})
    status = 2 if held else 0
    for _ in kills(teacher, "week1.zip out", status):
        teacher.run("week1.zip out", status)
        assert lab_1(teacher) == expected


# Up to 1.10.0, the rows of a file replaced those of all others.


@pytest.mark.parametrize("first", ["1.csv", "2.csv"])
@pytest.mark.parametrize(
    "second_row",
    [
        *("another penalty", "a smaller penalty", "another comment"),
        *("points", "only a comment", "after a check"),
    ],
)
def test_a_row_that_was_replaced_stays_so(teacher, second_row, first):
    teacher.resume(f"two_files_of_overrides/{second_row}", "1.10.0")
    before = teacher.marks()
    for options in f"--overrides {first}", "":
        teacher.run(f"week1.zip out --rubric rubric.csv {options}")
        assert teacher.marks() == before


def test_a_mark_that_1_11_has_added_up_stays(teacher):
    teacher.resume("replaced_row_added_again", "1.11.0")
    teacher.run("week1.zip out")
    assert teacher.points() == {"ann": 96} and len(rows_in_out(teacher)) == 2


@pytest.mark.parametrize(
    "course, row, mark",
    [("a penalty", ",,,The mark stands", 97), ("a misspelt comment", ",35,,Reason", 35)],
)
def test_a_comment_in_a_new_file_changes_no_mark(teacher, course, row, mark):
    teacher.resume(f"one_file_of_overrides/{course}", "1.10.0")
    teacher.write("2.csv", f"{OVERRIDES}ann,1,{row}").touch()
    teacher.run("week1.zip out --rubric rubric.csv --overrides 2.csv")
    assert teacher.points() == {"ann": mark}
    assert row.rpartition(",")[2] in Path("out/ann/report.md").read_text("utf-8")


def test_new_points_in_a_new_file_are_not_taken_for_replaced_ones(teacher):
    teacher.resume("one_file_of_overrides/80, then 50", "1.10.0")
    teacher.write("2.csv", f"{OVERRIDES}ann,1,,80,,Appeal granted").touch()
    assert "is new" in teacher.stopped("week1.zip out --rubric rubric.csv --overrides 2.csv")
