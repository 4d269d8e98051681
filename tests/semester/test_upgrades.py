"""After an upgrade, unchanged work keeps its mark until the teacher asks for the new one."""

import shlex
import shutil

import pytest

from labtools import __version__
from labtools.catalog import OPTIONAL, label
from labtools.course.starter import starter
from labtools.datatypes.jobs import Outcome
from labtools.grading.submissions import DEFAULT_RUBRIC
from labtools.semester.commands import grade_class
from labtools.semester.storage import basis
from tests.grading.samples import put, zipped
from tests.grading.scripted import scores
from tests.semester.released import releases_since
from tests.semester.works import RUBRIC, canvas, moodle, work


def test_a_mark_is_kept_and_listed_until_the_teacher_asks(upgraded):
    for more, graded in ([], 1), ([], 0), (["--seed", 7], 1):
        assert "Kept 1 mark of lab 1" in upgraded.grade("week1.zip", *more)
        assert (upgraded.marks(), upgraded.graded) == ({"ann_1": ["40"]}, graded)
        assert "start_is_acked from 0 to 60" in upgraded.section("review")
    upgraded.decide("ann,1,,-5")
    assert "from 40 to 35 (override)" in upgraded.grade("week1.zip")
    said = upgraded.grade("week1.zip", "--new-marks")
    assert "from 35 to 95 (grader)" in said and "Kept" not in said


def regrade(said):
    """Run the commands that a run has proposed; return how many."""
    commands = [shlex.split(line) for line in said.splitlines() if line.startswith("    labs ")]
    assert not any(grade_class.main(words[2:]) for words in commands)
    return len(commands)


@pytest.mark.parametrize("lab", [1, 2], ids=["this week's lab", "an earlier lab"])
def test_marks_of_different_checks_are_named_with_the_command_that_regrades_them(upgraded, lab):
    upgraded.grade(upgraded.download("late work.zip", work("bob/")))
    said = upgraded.grade(upgraded.download("more.zip", work("cy/", lab)))
    assert "Lab 1 was graded with different" in said and "Lab 2 was graded" not in said
    assert "--new-marks" in upgraded.section("review") and regrade(said)
    assert upgraded.marks()["ann_1"][0] == "100"
    assert "different versions" not in upgraded.section("review")


def test_the_command_names_the_archive_around_a_download(teacher, monkeypatch):
    teacher.grade(teacher.download("all of it.zip", {"a.zip": zipped(moodle("Ann_1"))}))
    monkeypatch.setattr(basis, "edition", lambda: "next")
    assert regrade(teacher.grade(teacher.download("late.zip", work("bob/")))) == 1
    assert "different versions" not in teacher.section("review")


def test_the_command_has_a_placeholder_for_a_download_that_was_overwritten(teacher, monkeypatch):
    teacher.grade(teacher.download("in.zip", work("ann/")))
    monkeypatch.setattr(basis, "edition", lambda: "next")
    assert "grade THEIR_DOWNLOAD" in teacher.grade(teacher.download("in.zip", work("bob/")))


def test_the_command_regrades_an_earlier_lab_with_that_lab_s_own_files(teacher, monkeypatch):
    mapped = "--map", teacher.write("map.csv", "ann,1,old")
    teacher.grade(teacher.download("in.zip", work("ann/old/", 1, 60), work("ann/lab1/")), *mapped)
    monkeypatch.setattr(basis, "edition", lambda: "next")
    teacher.grade(teacher.download("late.zip", work("bob/")))
    other = "--rubric", teacher.write("other.csv", RUBRIC.replace("60", "70"))
    week2 = teacher.download("week2.zip", work("bob/", 2))
    assert regrade(teacher.grade(week2, *other, "--reset", "map")) == 1
    assert teacher.marks() == {"ann": ["60", ""], "bob": ["100", "110"]}


def test_the_teacher_s_points_settle_a_kept_mark(upgraded):
    upgraded.decide("ann,1,40")
    assert "Kept" not in upgraded.grade("week1.zip") and "nothing" in upgraded.section("review")


def test_each_report_names_the_release(upgraded):
    for name in "index.html", "ann_1/report.html", "ann_1/report.md", "ann_1/results.json":
        assert f"Grader: {__version__}" in (upgraded.out / name).read_text("utf-8")


@pytest.mark.parametrize(
    "column, cell",
    [
        ("sentence", "Der Server antwortet."),
        ("name", "Antwort"),
        ("milestone", 2),
        ("visibility", "hidden"),
        ("task_edition", "1.3.0"),
    ],
)
def test_an_edit_of_the_rubric_that_moves_no_points_leaves_a_mark_kept(upgraded, column, cell):
    upgraded.grade("week1.zip")
    rows = f"lab,test,points,{column}\n1,file_is_saved,40,\n1,start_is_acked,60,{cell}\n"
    upgraded.write("rubric.csv", rows)
    assert "Kept 1 mark" in upgraded.grade("week1.zip") and upgraded.marks() == {"ann_1": ["40"]}
    report = (upgraded.out / "ann_1/report.md").read_text("utf-8")
    assert ("antwortet" in report) == (column == "sentence")
    assert ("hidden checks" in report) == (column == "visibility")


def test_work_that_has_the_teacher_s_points_from_the_start_is_still_graded(teacher):
    teacher.decide("ann,1,10")
    teacher.grade(teacher.download("week1.zip", work("ann/", 1, 60)))
    teacher.decide()
    assert "changed from 10 to 60 (override)" in teacher.grade("week1.zip")


@pytest.mark.parametrize("lab", OPTIONAL)
@pytest.mark.parametrize("milestone, state", [(0, "absent"), (1, "blocked")])
def test_the_untouched_starter_of_an_optional_lab_is_absent(teacher, lab, milestone, state):
    put(teacher.folder / "subs/ann", starter(lab, milestone))
    teacher.machine.outcomes["gate"] = [Outcome("failed", certain=True)]
    teacher.grade("subs", "--labs", label(lab), "--rubric", DEFAULT_RUBRIC)
    assert f'{state}">' in teacher.section("marks").partition("</table>")[0]


@pytest.mark.parametrize("chosen", ["6c", "6,6c"])
def test_a_mark_for_a_lab_that_was_never_there_is_withdrawn_in_the_open(teacher, chosen):
    def exported():
        return dict(zip(*teacher.table(), strict=True)).get("Lab 6c")

    teacher.resume(f"lab_6_taken_for_6c/{chosen}", "1.5.0")
    said = teacher.grade("subs", "--labs", chosen)
    assert "does not find this lab" in teacher.section("review") and exported() == "0"
    assert regrade(said) == 1
    assert "clear it in the LMS" in teacher.section("review") and not exported()


CHANGES = {
    "work": lambda teacher: teacher.download(
        "week1.zip", canvas("ann_1", 11), {"ann_1_12_a.py": ""}
    ),
    "command": lambda teacher: teacher.decide("ann,1,server.py PORT", columns="command"),
    "folder": lambda teacher: shutil.rmtree(teacher.out / "ann_1"),
}


@pytest.mark.parametrize("was_kept", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.parametrize("change", CHANGES)
def test_a_change_by_the_student_or_the_teacher_gets_the_new_mark(upgraded, change, was_kept):
    if was_kept:
        upgraded.grade("week1.zip")
    CHANGES[change](upgraded)
    assert "changed from 40 to 100" in upgraded.grade("week1.zip")


@pytest.mark.parametrize("was_kept", [False, True])
def test_new_points_apply_to_the_results_that_are_kept(upgraded, was_kept):
    if was_kept:
        upgraded.grade("week1.zip")
    upgraded.write("rubric.csv", RUBRIC.replace("60", "70").replace("40", "30"))
    assert "changed from 40 to 30 (rubric)" in upgraded.grade("week1.zip")
    assert "the new grader gives" in upgraded.section("review")
    assert "changed from 30 to 100" in upgraded.grade("week1.zip", "--new-marks")


@pytest.mark.parametrize(
    "rubric",
    [
        "rubric.csv",
        pytest.param("rubric.json", marks=pytest.mark.slow),
        pytest.param("built-in", marks=pytest.mark.slow),
    ],
)
@pytest.mark.parametrize("release", releases_since("1.1.0"))
def test_an_out_of_an_earlier_release_keeps_its_marks(teacher, release, rubric):
    teacher.resume(f"lenient/{rubric}", release)
    path = DEFAULT_RUBRIC if rubric == "built-in" else teacher.folder / rubric
    same = "week1.zip", "--labs", 1, "--rubric", path
    said = teacher.grade(*same)
    assert "Kept 1 mark" in said and "changed" not in said and "different rubrics" not in said
    assert scores(teacher.out) == {"ann_1": 100, "bob_2": 100}
    assert [row[-1] for row in teacher.table()[1:]] == ["100", "100"]
    report = (teacher.out / "ann_1/report.md").read_text("utf-8")
    is_unnamed = release in ("1.2.0", "1.3.0", "1.4.0")
    name = "1.4.0 or earlier" if is_unnamed else release
    assert "100 of 100" in report and f"Grader: {name}\n" in report
    said = teacher.grade(*same, "--new-marks")
    new = scores(teacher.out)["ann_1"]
    assert f"ann_1: Lab 1: changed from 100 to {new:g} (grader)" in said and teacher.graded == 1


@pytest.mark.parametrize(
    "name", ["checks/lab06/leader.py", "rules/specs/lab6.py", "records/linearizability.py"]
)
def test_an_edit_of_what_the_checks_judge_by_makes_another_grader(name, tmp_path, monkeypatch):
    monkeypatch.setattr(basis, "PACKAGE", tmp_path)
    uncached_edition = basis.edition.__wrapped__
    put(tmp_path, {name: "LIMIT = 1"})
    before = uncached_edition()
    put(tmp_path, {name: "LIMIT = 2"})
    assert uncached_edition() != before
