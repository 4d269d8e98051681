"""The same semester as each earlier grader has stored it goes on with this one."""

import csv
import shutil
from pathlib import Path

import pytest

from tests.grading.samples import contents
from tests.semester.released import graders_since
from tests.semester.test_removal import traces
from tests.semester.test_undo import semester
from tests.semester.works import canvas

ROSTER = "--roster class.csv"
OPTIONS = f"--rubric rubric.csv {ROSTER} --overrides mine.csv --seed 7"
LATE = f"late.zip out --labs 2 {OPTIONS}"
MARKS = {"1": ["100", "100"], "2": ["90", "60"], "3": ["", ""], "4": ["33", ""]}
WITH_LATE = MARKS | {"3": ["", "40"]}


def each_grader_since(first):
    """Run a test for each grader. Only the oldest and the latest are quick cases."""
    oldest, *between, latest = graders_since(first)
    slow_cases = [pytest.param(grader, marks=pytest.mark.slow) for grader in between]
    return pytest.mark.parametrize("teacher", [oldest, *slow_cases, latest], indirect=True)


@pytest.fixture
def teacher(teacher, monkeypatch, request):
    """A teacher who has just upgraded, and has got Cy's late work on lab 2."""
    monkeypatch.chdir(teacher.folder)
    teacher.resume("semester", request.param)
    teacher.download("late.zip", canvas("cy_3", 40, 2, 40))
    Path("class.csv").touch()  # It is a new export of Canvas.
    return teacher


def marks(teacher):
    """Return the marks of labs 1 and 2 in summary.csv, by the student's id."""
    with open(teacher.out / "summary.csv", encoding="utf-8-sig", newline="") as file:
        return {row["id"]: [row["lab1"], row["lab2"]] for row in csv.DictReader(file)}


def report(teacher, name):
    return (teacher.out / name / "report.md").read_text("utf-8")


@pytest.mark.parametrize("teacher", graders_since("1.2.0"), indirect=True)
def test_the_marks_and_overrides_stay_while_the_semester_goes_on(teacher):
    assert marks(teacher) == MARKS
    said = teacher.run(LATE)
    assert marks(teacher) == WITH_LATE and teacher.graded == 1
    assert "changed" not in said and "damaged" not in said
    assert "Late" in report(teacher, "bob_2") and "In hospital" in report(teacher, "zed_4")
    teacher.download("again.zip", canvas("bob_2", 50, 2))
    assert "bob_2: Lab 2: changed from 60 to 100" in teacher.run("again.zip out --labs 2")


@each_grader_since("1.11.0")
def test_the_upgrade_holds_no_mark(teacher):
    for download in "week1.zip", "week2.zip", "appeal.zip":
        assert "changed" not in teacher.run(f"{download} out")
        assert marks(teacher) == MARKS


@each_grader_since("1.2.0")
def test_a_run_that_stops_at_a_mistake_leaves_the_older_format(teacher):
    before = contents(teacher.out)
    teacher.run(f"{LATE} --map missing.csv", status=2)
    assert contents(teacher.out) == before


@each_grader_since("1.2.0")
def test_grading_the_first_week_anew_undoes_no_appeal_and_doubles_no_penalty(teacher):
    for more in "", "--new-marks":
        assert "changed" not in teacher.run(f"week1.zip out --labs 1 {OPTIONS} {more}")
        assert marks(teacher) == MARKS
    teacher.write("mine.csv", "submission,lab,adjust,comment\n4,1,-7,In hospital\n")
    assert "bob_2: Lab 1: changed from 90 to 100 (override)" in teacher.run(
        f"week1.zip out {ROSTER}"
    )


@each_grader_since("1.2.0")
def test_an_out_that_was_moved_before_the_upgrade_goes_on_too(
    teacher, monkeypatch, tmp_path_factory
):
    moved = tmp_path_factory.mktemp("moved")
    for path in list(teacher.folder.iterdir()):
        shutil.move(path, moved)
    monkeypatch.chdir(moved)
    teacher.out = moved / "out"
    teacher.run(LATE)
    teacher.run(f"week1.zip out --labs 1 {OPTIONS}")
    assert marks(teacher) == WITH_LATE


@each_grader_since("1.11.0")
def test_the_saved_options_count_also_without_the_teacher_s_rubric(teacher):
    Path("rubric.csv").unlink()
    for command in "late.zip out --labs 2", "week2.zip out":
        assert "seed of lab 2: 7" in teacher.run(f"{command} {ROSTER}")
        assert marks(teacher) == WITH_LATE
    assert "client_ends_when_the_server_goes" not in report(teacher, "bob_2")


@each_grader_since("1.2.0")
def test_undo_takes_the_upgrade_back_so_that_the_earlier_grader_can_go_on(teacher):
    before = semester()
    teacher.run(LATE)
    teacher.run("--undo out")
    assert semester() == before
    teacher.run(LATE)
    assert marks(teacher) == WITH_LATE


@each_grader_since("1.11.0")
@pytest.mark.parametrize("has_upgraded", [False, True])
def test_undo_takes_back_a_run_of_the_earlier_grader(teacher, has_upgraded):
    if has_upgraded:
        teacher.run(LATE)
        teacher.run("--undo out")
    teacher.run("--undo out --step 3")
    assert semester() == semester("before_appeal")
    teacher.run(LATE)
    assert marks(teacher) == WITH_LATE | {"1": ["60", "100"]}


@each_grader_since("1.2.0")
def test_a_student_who_is_removed_at_the_upgrade_leaves_no_trace(teacher):
    shutil.rmtree("out/zed_4")
    Path("out/record/zed_4.json").unlink()
    for name in "class.csv", "mine.csv":
        *others, _ = Path(name).read_text().splitlines(keepends=True)
        teacher.export(name, "".join(others))
    teacher.run(LATE)
    assert traces() == []
    assert marks(teacher) == {"1": ["100", "100"], "2": ["90", "60"], "3": ["", "40"]}


@each_grader_since("1.2.0")
def test_a_damaged_record_is_set_aside_and_its_marks_stay(teacher):
    record = Path("out/record/bob_2.json")
    half = record.read_bytes()[:500]
    record.write_bytes(half)
    assert "damaged" in teacher.run(LATE)
    assert marks(teacher) == WITH_LATE
    assert [path.read_bytes() for path in Path("out/record").glob("bob_2.*.damaged")] == [half]


@each_grader_since("1.2.0")
def test_one_record_of_a_newer_grader_keeps_all_others_from_being_upgraded(teacher):
    record = Path("out/record/zed_4.json")
    record.write_bytes(record.read_bytes().replace(b'"format": ', b'"format": 99'))
    before = contents(teacher.out)
    assert "is from a newer grader" in teacher.run(LATE, status=2)
    assert contents(teacher.out) == before


@pytest.mark.slow
@pytest.mark.parametrize("teacher", graders_since("1.2.0"), indirect=True)
def test_an_upgrade_that_is_killed_at_any_write_loses_nothing(teacher):
    files = "--roster", "class.csv", "--overrides", "mine.csv"
    for _ in teacher.killed_at_each_write("late.zip", "--labs", 2, "--seed", 7, *files):
        assert marks(teacher) == WITH_LATE
        assert "Late" in report(teacher, "bob_2")
