"""A student whom the teacher has removed is in no file of OUT, and nothing brings them back."""

import io
import re
import shutil
import zipfile
from pathlib import Path
from unittest import mock

import pytest

from labtools.catalog import ROOT
from labtools.grading import reports
from labtools.semester.removal import MissingStudents
from labtools.semester.similarity import comparison
from labtools.semester.storage.record import Semester
from tests.grading.samples import contents, put
from tests.semester.conftest import Killed
from tests.semester.test_gradebooks import worksheet
from tests.semester.test_undo import kills, semester
from tests.semester.works import RUBRIC, canvas, moodle, work
from tests.support.similarity import needs_copydetect

CLASS = "Name,Email\nAnn Lee,ann@example.org\nBob Roe,bob@example.org\n"
ZED = "Zed Quist,zed@example.org\n"
OVERRIDES = "submission,lab,adjust,comment,work\nann@example.org,1,-5,Late,\n"
FILES = "--rubric rubric.csv --roster class.csv --overrides mine.csv"
WEEK1 = f"week1 out --labs 1 {FILES}"
WEEK2 = "week2 out --labs 2"


@pytest.fixture
def teacher(teacher, monkeypatch):
    return begin_course(teacher, monkeypatch)


@pytest.fixture
def appealed(teacher):
    return appeal(teacher)


def begin_course(teacher, monkeypatch):
    monkeypatch.chdir(teacher.folder)
    put(Path("week1"), work("ann/") | work("zed/", 1, 60))
    put(Path("week2"), work("ann/", 2))
    teacher.write("class.csv", CLASS + ZED)
    teacher.write("mine.csv", OVERRIDES + "zed@example.org,1,-7,In hospital,1\n")
    return teacher


def appeal(teacher):
    teacher.run(WEEK1)
    put(Path("appeal-zed"), work("zed/"))
    teacher.write("mine.csv", f"{Path('mine.csv').read_text()}zed@example.org,1,0,,2\n")
    teacher.run("appeal-zed out --labs 1")
    return teacher


def remove(teacher, name="zed"):
    """Take the steps of the manual."""
    shutil.rmtree(f"out/{name}", ignore_errors=True)
    Path(f"out/record/{name}.json").unlink()
    teacher.write("class.csv", CLASS)
    teacher.write("mine.csv", OVERRIDES)


def traces(pattern=r"(?i)(?<![a-z])zed|quist|hospital"):
    """Return the paths in OUT that have a pattern in their name or content."""
    found = []
    for path in Path("out").rglob("*"):
        content = path.read_bytes() if path.is_file() else b""
        if content.startswith(b"PK"):
            content = " ".join(zipfile.ZipFile(io.BytesIO(content)).namelist()).encode()
        if re.search(pattern, f"{path} {content.decode()}"):
            found.append(path.as_posix())
    return found


def copy_of(name):
    [path] = Path("out/record/copies").glob(f"*/{name}")
    return path.read_text("utf-8-sig")


def test_the_next_run_leaves_no_trace_and_each_step_can_be_taken_back(appealed):
    record = Path("out/record/ann.json").read_bytes()
    remove(appealed)
    appealed.run(WEEK2)
    assert traces() == [] and copy_of("rubric.csv") == RUBRIC
    for step in 3, 2:
        appealed.run(f"--undo out --step {step}")
        assert traces() == [] and Path("out/record/ann.json").read_bytes() == record
        assert appealed.marks() == {"Bob Roe": [""], "ann": ["95"]}
        assert appealed.section("marks").count('<tr class="row"') == 2


@pytest.mark.parametrize("steps", [[2], [2, 1]])
def test_an_undo_straight_after_the_deletion_leaves_the_erasing_to_the_next_run(appealed, steps):
    remove(appealed)
    for step in steps:
        appealed.run(f"--undo out --step {step}")
        assert not Path("out/zed").exists() and not Path("out/record/zed.json").exists()
    appealed.run(f"{WEEK2} {FILES}")
    assert traces() == []


def test_what_an_earlier_undo_has_set_aside_is_cut_too(appealed):
    put(Path("late"), work("bob/"))
    appealed.run("late out --labs 1")
    appealed.run(WEEK2)
    appealed.run("--undo out")
    remove(appealed)
    Path("class.csv").unlink()
    appealed.run("late out")
    assert traces() == []


@pytest.mark.parametrize("header", ["", "submission;lab;path\n"])
def test_copies_that_stand_in_keep_only_the_other_students(teacher, header):
    teacher.write("map.csv", f"{header}zed;1;.\nann;1;.\n".encode("utf-16"))
    teacher.run(f"{WEEK1} --map map.csv")
    remove(teacher)
    for name in "class.csv", "map.csv":
        Path(name).unlink()
    teacher.run(WEEK2)
    assert traces() == [] and teacher.marks()["ann"] == ["95", "100"]
    assert copy_of("class.csv") == CLASS
    assert copy_of("map.csv") == "submission,lab,path\nann,1,.\n"


@pytest.mark.parametrize("release", ["1.11.0", "1.12.0", "1.13.0", "1.14.0"])
@pytest.mark.parametrize("name, code_page", [("José Müller", "cp1252"), ("Ян Ли", "cp1251")])
def test_an_old_copy_in_a_code_page_stands_in_and_is_cut(teacher, name, code_page, release):
    teacher.resume(f"roster_in_a_code_page/{code_page}", release)
    remove(teacher)
    Path("class.csv").unlink()
    teacher.run(WEEK2)
    assert traces() == [] and copy_of("class.csv") == CLASS.replace("Bob Roe", name)
    assert teacher.marks().keys() == {"ann", name}


def test_the_heading_of_a_class_list_is_no_removed_student(teacher):
    teacher.write("class.csv", "Name,ID,Email\nann,1,ann@example.org\nzed,2,zed@example.org\n")
    teacher.run(WEEK1)
    assert "erase" not in teacher.run(WEEK2)


def test_a_student_without_a_submission_is_removed_by_the_record_alone(teacher):
    teacher.run(f"{WEEK2} {FILES}")
    remove(teacher, "Zed Quist")
    teacher.run(WEEK2)
    assert traces() == []


def test_the_teacher_s_files_in_out_stay_as_they_are(appealed):
    names = "notes.csv", "gradebooks/final.csv", "similarity/my.html", "similarity/lab1/zed/a.py"
    paths = [appealed.write(f"out/{name}", CLASS + ZED) for name in names]
    remove(appealed)
    appealed.run(WEEK2)
    assert {path.read_text() for path in paths} == {CLASS + ZED}


HALF_REMOVALS = {
    "folder": lambda: shutil.rmtree("out/zed"),
    "record": lambda: Path("out/record/zed.json").unlink(),
    "damage": lambda: Path("out/record/zed.json").write_text("{"),
}


@pytest.mark.parametrize("kind", HALF_REMOVALS)
def test_a_student_who_still_has_a_folder_or_a_record_loses_nothing(teacher, kind):
    teacher.run(WEEK1)
    copies = contents(Path("out/record/copies"))
    HALF_REMOVALS[kind]()
    teacher.run(WEEK2)
    teacher.run(WEEK2)
    assert contents(Path("out/record/copies")) == copies and teacher.marks()["zed"][0]


@pytest.mark.parametrize("removed, kept", [(0, 1), (1, 0)])
def test_a_namesake_stays(teacher, removed, kept):
    rows = "Cy Wu,cy0@example.org\n", "Cy Wu,cy1@example.org\n"
    teacher.write("all.csv", CLASS + "".join(rows))
    teacher.run(f"{WEEK2} --rubric rubric.csv --roster all.csv")
    remove(teacher, ["Cy Wu", "Cy Wu (2)"][removed])
    Path("all.csv").unlink()
    teacher.run(WEEK2)
    assert traces(f"cy{removed}@") == [] and copy_of("all.csv") == CLASS + rows[kept]


def test_an_account_that_was_merged_comes_back_with_undo(teacher):
    teacher.download("teams.zip", moodle("Red_7"), moodle("Blue_8"))
    teacher.grade("teams.zip")
    before = semester()
    teacher.write("sheet.csv", worksheet(11, ("Red", "Red", "Blue")))
    teacher.grade("teams.zip", "--roster", "sheet.csv")
    teacher.run("--undo out")
    assert semester() == before


def test_canvas_s_gradebook_and_feedback_keep_only_the_other_students(teacher):
    teacher.download("1.zip", canvas("ann_1", 10), canvas("zed_2", 11))
    teacher.download("2.zip", canvas("zed_2", 20, 2), canvas("bob_3", 21))
    teacher.grade("1.zip")
    teacher.grade("2.zip")
    remove(teacher, "zed_2")
    teacher.grade(teacher.download("3.zip", canvas("ann_1", 30, 1, 60), canvas("bob_3", 21)))
    assert traces() == []
    teacher.run("--undo out")
    assert {"out/feedback.zip", "out/gradebook.csv"} <= set(traces("ann"))


@pytest.mark.parametrize("roster", [(), ("--roster", "sheet.csv")])
def test_moodle_s_gradebook_and_feedback_keep_only_the_other_students(teacher, roster):
    people = ("Ann Lee", "ann"), ("Zed Quist", "zed")
    teacher.write("sheet.csv", worksheet(11, ("", ""), people))
    teacher.grade(teacher.download("1.zip", moodle("Ann Lee_11"), moodle("Zed Quist_12")), *roster)
    gradebook = teacher.table()
    remove(teacher, "Zed Quist_12_assignsubmission_file")
    teacher.write("sheet.csv", worksheet(21, ("",), people[:1]))
    teacher.grade(teacher.download("2.zip", moodle("Ann Lee_21", 2)), *roster)
    teacher.run("--undo out")
    assert traces() == [] and teacher.table() == gradebook[:2]
    assert "out/feedback.zip" in traces("Ann Lee_11")


def test_a_group_from_gradescope_no_longer_lists_the_student(teacher):
    people = "  - :name: ann\n    :sid: 1\n  - :name: zed\n    :sid: 2\n"
    metadata = {"submission_metadata.yml": f"submission_7:\n  :submitters:\n{people}"}
    teacher.grade(teacher.download("1.zip", metadata, work("submission_7/")))
    remove(teacher)
    teacher.grade("week2")
    assert traces() == [] and teacher.marks() == {"ann": ["100", "100"]}


def test_an_older_grader_s_results_keep_only_the_other_students(teacher):
    teacher.resume("zed_in_hospital", "1.1.0")
    teacher.grade("week2")
    of_ann = [path for path in traces(r"\bann\b") if "grader-version-2" in path]
    remove(teacher)
    teacher.decide()
    teacher.grade("week2")
    assert traces() == [] and set(of_ann) <= set(traces(r"\bann\b"))


@pytest.mark.parametrize("has_journal", [True, False])
def test_a_removal_under_an_earlier_release_is_completed(teacher, has_journal):
    teacher.resume("zed_removed", "1.11.0")
    assert traces()
    if not has_journal:
        shutil.rmtree("out/record/undo")
    teacher.grade("week2")
    assert traces() == []
    teacher.run("--undo out")
    assert traces() == []
    teacher.grade("week2")
    assert traces() == [] and teacher.marks()["ann"] == ["95", "100"]


@pytest.mark.slow
def test_a_removal_that_is_killed_is_continued(appealed):
    remove(appealed)
    for _ in kills(appealed, WEEK2):
        appealed.run(WEEK2)
        assert traces() == []
        appealed.run("--undo out")
        appealed.run("--undo out --step 2")
        assert appealed.marks() == {"Bob Roe": [""], "ann": ["95"]}


def test_a_record_that_a_killed_run_has_not_written_is_no_removal(teacher):
    write = reports.write

    def write_until_zed(path, *more, **options):
        if path.name == "zed.json":
            raise Killed
        write(path, *more, **options)

    with mock.patch.object(reports, "write", write_until_zed), pytest.raises(Killed):
        teacher.run(WEEK1)
    with Semester(teacher.out) as term:
        assert MissingStudents(term).to_erase() == []
    assert Path("out/record/undo/1/files/record/zed.json.none").exists()
    assert copy_of("class.csv") == CLASS + ZED


@pytest.fixture
def comparing(teacher, monkeypatch):
    monkeypatch.setattr(comparison, "is_available", lambda: True)
    return teacher


def hand_in_copies(source, *names):
    text = (ROOT / source).read_text("utf-8")
    for name in names:
        put(Path("alike"), work(f"{name}/") | {f"{name}/own.py": f"# by {name}\n{text}"})


def pairs():
    return re.findall("<h2>(.*):", Path("out/similarity/lab1.html").read_text("utf-8"))


@pytest.mark.parametrize("has_extra", [True, False])
@needs_copydetect
def test_a_lab_that_is_not_due_keeps_its_other_pairs(comparing, monkeypatch, has_extra):
    hand_in_copies("lab06_raft/core/log.py", "ann", "zed")
    hand_in_copies("lab03_zmq/client.py", "bob", "cy")
    comparing.grade("alike", "--labs", "1")
    remove(comparing)
    monkeypatch.setattr(comparison, "is_available", lambda: has_extra)
    comparing.run(WEEK2)
    assert traces() == [] and pairs() == ["bob and cy"]
    assert re.findall(r"% like (\w+)", comparing.section("review")) == ["cy", "bob"]


@needs_copydetect
def test_the_remaining_copies_are_paired_and_a_reviewed_one_stays_reviewed(comparing):
    hand_in_copies("lab06_raft/core/log.py", "Zed", "ann", "bob")
    comparing.grade("alike", "--labs", "1")
    comparing.decide("ann,1,,,Explained")
    comparing.grade("alike")
    remove(comparing, "Zed")
    comparing.run(WEEK2)
    assert traces() == [] and pairs() == ["ann and bob"]
    assert re.findall(r"% like (\w+)", comparing.section("review")) == ["ann"]


@needs_copydetect
def test_a_group_s_pair_passes_to_another_member(comparing, monkeypatch):
    hand_in_copies("lab06_raft/core/log.py", "Red", "bob")
    comparing.write("teams.csv", "Name,Group\nZed,Red\nann,Red\nbob,\n")
    comparing.grade("alike", "--labs", "1", "--roster", "teams.csv")
    remove(comparing, "Zed")
    Path("teams.csv").unlink()
    monkeypatch.setattr(comparison, "is_available", lambda: False)
    comparing.run(WEEK2)
    assert traces() == [] and pairs() == ["ann and bob"]
