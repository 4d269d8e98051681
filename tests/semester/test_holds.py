"""A held mark has no number, and the rows that a run prints release it."""

import html
import json
import re
from pathlib import Path

import pytest

from labtools.datatypes.jobs import Outcome
from tests.semester.conftest import offered
from tests.semester.test_gradebooks import with_grades, worksheet
from tests.semester.works import FOR_RESITS, canvas, moodle, work

CANVAS = "Student,ID,Section,Lab 1 (71)\nPoints Possible,,,20\nAnn,1,A,\nBob,2,A,\n"
NO_UTILS = "No module named 'utils'"
NO_MEMORY = Outcome("unjudged", seen="no memory", certain=True)
CARRY = "If it goes for the latest too"
LEAVE = "If not"
_STEP = re.compile(r"(?:give (.+) this heading|replace (.+), line (\d+) by|add to (.+)):\n(.*)")


def follow(said, purpose):
    """Edit the files as each printed way says that begins with these words."""
    ways = re.findall(rf"(?m)^  {purpose}.*\n(?:  (?:  |and ).*\n)+", said)
    assert ways, said
    for way in ways:
        for step in _STEP.finditer(way.replace("\n    ", "\0").replace(":\0", ":\n")):
            headed, replaced, number, extended, rows = step.groups()
            path = Path(headed or replaced or extended)
            lines = path.read_text("utf-8-sig").splitlines()
            place = len(lines) if extended else int(number or 1) - 1
            lines[place : place + 1] = rows.split("\0")
            path.write_text("\n".join(lines), "utf-8")


def review(teacher):
    """Return the text of "Needs review", with its rows to paste in lines of their own."""
    return html.unescape(re.sub(r"</?pre>", "\n", teacher.section("review")))


@pytest.fixture
def teacher(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    return teacher


# Missing files and verdicts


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
def test_a_missing_file_of_any_name_holds_the_mark_until_it_is_accepted(teacher, module, file):
    teacher.download("week1.zip", work("ann/", 1, 40, f"No module named '{module}'"))
    said = teacher.grade("week1.zip", status=2)
    assert f"ann: Lab 1 is held: missing file: {file}\n" in said
    follow(said, "Supply that")
    teacher.grade("week1.zip")
    assert teacher.table()[1][-1] == "40"


def test_points_for_each_check_do_not_hide_a_missing_file_of_a_new_submission(teacher):
    teacher.decide("ann,1,start_is_acked,5", "ann,1,file_is_saved,5", columns="test,points")
    teacher.download("week1.zip", work("ann/", 1, 0, NO_UTILS))
    assert "is held: missing file: utils.py" in teacher.grade("week1.zip", status=2)


def test_a_row_with_a_line_break_is_named_by_all_its_lines(teacher):
    teacher.decide('ann,1,,-10,"Late,\nvery"')
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 60)))
    said = teacher.grade(teacher.download("appeal.zip", work("ann/")), status=2)
    assert "overrides.csv, lines 2 to 3 by:" in said


def test_a_penalty_takes_no_entry_off_the_review(teacher):
    teacher.decide("ann,1,,-10,Late")
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 0)))
    assert "no points; first seen" in review(teacher)


def test_a_missing_program_holds_the_mark(teacher):
    files = work("ann/", 1, 60)
    del files["ann/client.py"]
    said = teacher.grade(teacher.download("week1.zip", files), status=2)
    assert "missing file: the client" in said


@pytest.mark.parametrize("row", ["ann,1,,,Seen", "ann,1,,-10,Late", "ann,1,,5,A bonus"])
def test_neither_a_comment_nor_a_penalty_releases_a_hold(teacher, row):
    teacher.decide(row)
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 40, NO_UTILS)), status=2)
    assert teacher.table()[1][-1] == "" and "missing file: utils.py" in review(teacher)


def test_points_for_checks_that_were_not_judged_leave_the_penalty_in_force(teacher):
    teacher.machine.outcomes["file_is_saved"] = [NO_MEMORY] * 9
    teacher.decide("ann,1,,-10,Late", "ann,1,,0")
    said = teacher.grade(teacher.download("week1.zip", work("ann/")), status=2)
    assert "not all checks were judged: no memory" in said and len(offered(said)) == 1
    follow(said, "To decide yourself")
    teacher.grade("week1.zip")
    assert teacher.points() == {"ann": 50} and "adjust" not in said.partition("To decide")[2]


def test_a_held_mark_has_one_word_and_no_number_in_every_file(teacher):
    labs = work("bob/lab1/", 1, 40, NO_UTILS), work("bob/lab2/", 2), work("ann/lab1/", 1, 0)
    said = teacher.grade(teacher.download("week1.zip", *labs), status=2)
    assert ": bob is held" in said
    assert teacher.table("summary.csv")[2] == ["bob", "held", "100", "held", "200", "lab1"]
    assert json.loads(Path("out/bob/results.json").read_bytes())["score"] is None
    for name in "bob/report.md", "bob/report.html", "bob/results.json", "index.html":
        text = Path("out", name).read_text("utf-8")
        assert "Lab 1: held" in text and not re.search(r"40 of \d00|so far|>unjudged<", text)
    assert re.findall(r">(\w+)</a></dt>", review(teacher)) == ["bob", "ann"]


def test_a_changed_command_holds_the_mark_until_its_download_is_graded(teacher):
    teacher.grade(teacher.download("week1.zip", work("ann/"), work("bob/")))
    teacher.grade(teacher.download("late.zip", work("cy/")))
    teacher.decide("cy,1,server.py 1", columns="command")
    for _ in range(2):
        [command] = offered(teacher.grade("week1.zip", status=2))
    teacher.run(command)
    assert teacher.machine.jobs["gate"][0].arguments == {"server": ["1"]}


# Later submissions


@pytest.mark.parametrize(
    "row, carried",
    [("ann,1,0", 0), ("ann,1,,-30,Late", 70), ("ann,1,,-30%,Late,1", 70), ("ann,1,,0", 100)],
)
@pytest.mark.parametrize("way", [CARRY, LEAVE])
def test_either_way_releases_each_later_submission(teacher, row, carried, way):
    teacher.decide(row)
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 60), work("bob/")))
    for count in 2, 3:
        teacher.download("late.zip", work("ann/"), {"ann/client.py": f"# {count}"})
        follow(teacher.grade("late.zip", status=2), way)
        teacher.grade("late.zip")
        assert teacher.points() == {"ann": carried if way == CARRY else 100, "bob": 100}


def test_a_penalty_goes_to_a_resit_with_other_points_as_a_share(teacher):
    teacher.decide("ann,1,,-30")
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 60), work("bob/")))
    teacher.download("resit.zip", work("ann/"))
    teacher.write("resit.csv", FOR_RESITS)
    follow(teacher.run("resit.zip out --rubric resit.csv", status=2), CARRY)
    teacher.run("resit.zip out")
    assert teacher.points()["ann"] == 49


def test_a_printed_row_fits_the_teacher_s_file_and_keeps_its_notes(teacher):
    file = teacher.write("mine.csv", "Adjust;Who said so;Lab;Submission\n-2,5;Mr Wu;1;ann")
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 60)), "--overrides", file)
    follow(teacher.grade(teacher.download("late.zip", work("ann/")), status=2), CARRY)
    teacher.grade("late.zip")
    assert file.read_text().splitlines()[1] == "-2,5;Mr Wu;1;ann;;;;;;2"
    assert teacher.marks() == {"ann": ["97.5"]}


# Groups


def owls(teacher, *members):
    lines = ["Name,Group", *(f"{name},Owls" for name in members)]
    return "--roster", teacher.write("class.csv", "\n".join(lines))


@pytest.mark.parametrize("other", ["owls", "OWLS ", "Owls!"])
def test_two_spellings_of_a_group_in_a_class_list_stop_the_run(teacher, other):
    teacher.download("week1.zip", work("Owls/"))
    teacher.write("class.csv", f"Name,Group\nAnn,Owls\nBob,{other}\n")
    assert "spell them alike" in teacher.stopped("week1.zip out --roster class.csv")


@pytest.mark.parametrize(
    "folder, way, marks",
    [
        ("Bob/", CARRY, [0, 0]),
        ("Bob/", LEAVE, [0, 100]),
        ("Owls/", CARRY, [0, 0]),
        ("Owls/", LEAVE, [100, 100]),
    ],
)
def test_a_group_s_row_holds_a_later_submission_of_it_or_of_a_member(teacher, folder, way, marks):
    teacher.decide("Owls,1,0")
    teacher.grade(teacher.download("week1.zip", work("Owls/", 1, 60)), *owls(teacher, "Ann", "Bob"))
    follow(teacher.grade(teacher.download("appeal.zip", work(folder)), status=2), way)
    teacher.grade("appeal.zip")
    assert list(teacher.points().values()) == marks


def test_a_member_s_copy_of_the_group_s_programs_stays_under_its_row(teacher):
    teacher.decide("Owls,1,0")
    teacher.grade(teacher.download("week1.zip", work("Owls/")), *owls(teacher, "Ann", "Bob"))
    teacher.grade(teacher.download("appeal.zip", work("Bob/")))
    assert teacher.points() == {"Ann": 0, "Bob": 0}


@pytest.mark.parametrize("way, mark", [(CARRY, "10"), (LEAVE, "100")])
def test_a_row_on_a_group_s_submission_skips_who_had_left_or_has_joined_since(teacher, way, mark):
    teacher.download("week1.zip", {"Owls/notes.txt": ""}, work("Di/"))
    teacher.write("first.csv", "Name,Group\nAnn,Owls\nBob,Owls\nDi,")
    teacher.grade("week1.zip", "--roster", "first.csv")
    teacher.decide("Owls,1,10", "Owls,1,,,For Ann and Cy,2")
    teacher.download("late.zip", work("Owls/"))
    follow(teacher.grade("late.zip", *owls(teacher, "Ann", "Cy"), status=2), way)
    teacher.grade("late.zip")
    assert teacher.marks() == {"Ann": [mark], "Bob": ["10"], "Cy": [mark], "Di": ["100"]}
    assert "For Ann" not in Path("out/Bob/report.md").read_text("utf-8")


def test_a_member_s_row_gives_the_teammates_only_its_command(teacher):
    teacher.decide("Ann,1,-10,server.py 1", columns="adjust,command")
    teacher.grade(teacher.download("week1.zip", work("Owls/")), *owls(teacher, "Ann", "Bob"))
    assert teacher.machine.jobs["gate"][0].arguments == {"server": ["1"]}
    assert teacher.points() == {"Ann": 90, "Bob": 100}


# Two folders of one student


@pytest.mark.parametrize("is_second_later", [False, True])
@pytest.mark.parametrize("kept, mark", [(0, 0), (1, 100)])
def test_two_folders_hold_the_mark_until_one_is_taken_out(teacher, is_second_later, kept, mark):
    folders = work("7/", 1, 0), work("bob/")
    roster = "--roster", teacher.write("class.csv", "Name,ID\nBob,7")
    if is_second_later:
        teacher.grade(teacher.download("all.zip", folders[0]), *roster)
    for _ in range(2):
        said = teacher.grade(teacher.download("all.zip", *folders), *roster, status=2)
        assert "both 7 and bob are this student's" in said and teacher.table()[1][-1] == ""
    teacher.download("all.zip", folders[kept])
    teacher.run(*offered(said))
    assert list(teacher.points().values()) == [mark]


# Late submissions


@pytest.mark.parametrize("way, mark", [("For a penalty", 90), ("If it costs nothing", 100)])
def test_a_late_submission_needs_review_until_one_of_its_rows_is_pasted(teacher, way, mark):
    teacher.grade(teacher.download("week1.zip", canvas("ann_LATE_1", 10), canvas("bob_2", 11)))
    assert "Needs review: 1" in review(teacher) and teacher.table()[1][-1] == "100"
    follow(review(teacher), way)
    teacher.grade("week1.zip")
    assert list(teacher.points().values()) == [mark, 100] and "nothing" in review(teacher)


def test_a_held_mark_does_not_hide_that_it_was_late(teacher):
    teacher.grade(
        teacher.download("week1.zip", canvas("ann_LATE_1", 10, 1, 40, NO_UTILS)), status=2
    )
    assert "handed in late" in review(teacher) and "costs nothing" not in review(teacher)


def test_accepting_a_late_submission_does_not_settle_its_lower_mark(teacher):
    teacher.grade(teacher.download("week1.zip", canvas("ann_1", 10)))
    teacher.grade(teacher.download("week1.zip", canvas("ann_LATE_1", 11, 1, 60)))
    follow(review(teacher), "If it costs nothing")
    teacher.grade("week1.zip")
    assert "changed from 100 to 60" in review(teacher) and "in late" not in review(teacher)


# The gradebook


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
    teacher.write("g.csv", CANVAS)
    teacher.run("resit.zip out --rubric resit.csv --roster g.csv")
    assert [row[-1] for row in teacher.table()[2:]] == ["14", "20"]


def test_moodle_cannot_take_back_a_first_grade_so_the_run_says_to_clear_it(teacher):
    teacher.download("week1.zip", moodle("Ann Lee_11"))
    teacher.download("late.zip", moodle("Bob Roe_12"))
    roster = "--roster", teacher.export("w.csv", worksheet(11))
    for download in "week1.zip", "late.zip":
        teacher.grade(download, *roster)
    teacher.run("--undo out")
    teacher.export("w.csv", with_grades(worksheet(11), "20", "20"))
    said = teacher.grade("week1.zip", *roster, status=2)
    assert re.search("Bob Roe.*is held: .*taken back\n.*empty its cell in Moodle", said)


# An OUT of 1.15.0


def grades(teacher):
    return [row[5] for row in teacher.table()[1:]]


def download_worksheet(teacher, *shown):
    teacher.export("w.csv", with_grades(Path("w.csv").read_text("utf-8"), *shown))


def test_the_upgrade_changes_no_mark_and_holds_none(teacher):
    teacher.resume("guesses", "1.15.0")
    before = teacher.marks(), grades(teacher)
    assert before[1] == ["16", "4", "20", "12", "16", "0"]
    download_worksheet(teacher)
    for download in "week1.zip", "resit.zip", "week1.zip":
        teacher.run(f"{download} out")
        assert (teacher.marks(), grades(teacher)) == before


def test_the_teacher_can_then_ask_for_the_new_rules(teacher):
    teacher.resume("guesses", "1.15.0")
    download_worksheet(teacher, "16")
    teacher.run("week1.zip out --rubric rubric.csv")
    teacher.run("resit.zip out --new-marks --roster w.csv")
    assert grades(teacher) == ["16", "4", "12", "16", "16", "0"]


def test_a_change_that_was_passed_over_stays_so(teacher):
    teacher.resume("changed_beside_a_new_lab", "1.15.0")
    assert "Lab 1 keeps its marks" in teacher.run("week2.zip out")
    assert teacher.marks() == {"ann": ["70", "100"]}
