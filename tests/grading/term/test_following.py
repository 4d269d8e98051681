"""A download follows the one from which it has an option, unless that option was typed for it."""

import json
import re
from pathlib import Path
from unittest import mock

import pytest

from labtools.catalog import ROOT
from labtools.grading.commands import cli
from tests.grading.samples import put
from tests.grading.term.conftest import Killed, offered
from tests.grading.term.test_settings import shows_hidden_check
from tests.grading.term.works import HIDING, RUBRIC, work
from tests.support.marks import one_row_now

CLASS = work("ann/", 1, 0), work("bob/"), work("cy/")
CORRECTION = "week1.zip out --rubric corrected.csv"


@pytest.fixture
def teacher(teacher, monkeypatch):
    """Right work gets 100 points at first, 110 after the correction, and 70 in a resit."""
    monkeypatch.chdir(teacher.folder)
    monkeypatch.setattr(cli, "_installer", lambda: ["true"])
    teacher.write("corrected.csv", RUBRIC.replace("60", "70"))
    teacher.write("resit.csv", RUBRIC.replace("60", "30"))
    teacher.download("week1.zip", *CLASS)
    teacher.download("appeal.zip", work("ann/"))
    teacher.download("late.zip", work("di/"))
    teacher.download("resit.zip", work("eve/"))
    return teacher


@pytest.fixture
def appealed(week1):
    week1.run("appeal.zip out")
    return week1


def marks(teacher):
    return {name: int(cells[0]) for name, cells in teacher.marks().items()}


def rubrics_on_the_page(teacher):
    """Return the lines on lab 1, without their dates."""
    lines = re.findall("<li>Lab 1(.*)</li>", teacher.section("settings"))
    return [re.sub(r" \(as saved.*", "", line).strip() for line in lines]


def test_a_correction_reaches_the_appeal_and_the_next_late_student(appealed):
    appealed.run(CORRECTION)
    assert "[y/N]" not in appealed.answer("appeal.zip out", "")
    assert "different rubrics" not in appealed.run("late.zip out")
    assert set(marks(appealed).values()) == {110}


def test_each_run_of_the_manual_s_example_has_the_rubric_that_its_row_names(teacher):
    page = (ROOT / "docs/teachers/settings.md").read_text("utf-8")
    rows = re.findall(r"(?m)^\| `labs grade (.*?)` \| `(.*?)` \|", page)
    teacher.write("first.csv", RUBRIC)
    put(teacher.folder, work("week1/ann/", 1, 0) | work("week1/bob/", 1, 0) | work("week1/cy/"))
    put(teacher.folder, work("appeal/ann/") | work("resit/bob/"))
    assert rows
    for command, rubric in rows:
        assert f"rubric: {rubric}" in teacher.run(command), command


def test_an_edit_that_hides_a_check_reaches_the_appeal(week1):
    week1.download("appeal.zip", work("ann/", 1, 60))
    week1.run("appeal.zip out")
    week1.write("rubric.csv", HIDING)
    [command] = offered(week1.run("week1.zip out --rubric rubric.csv"))
    assert shows_hidden_check(1)
    assert "[y/N]" not in week1.answer(command, "")
    assert not shows_hidden_check(1)


@pytest.mark.parametrize(
    "option, line",
    one_row_now(
        ("--seed 5", "seed: 5"),
        ("--task-edition 1.3", "task-edition: 1.3.0"),
        ("--with six", "with: six"),
        ("--simulate", "simulate: yes"),
        ("--map map.csv", "map: map.csv"),
    ),
)
def test_each_other_option_of_a_lab_is_followed_there_and_back(appealed, option, line):
    appealed.write("map.csv", "bob,1,.\n")
    appealed.run(f"week1.zip out {option}")
    assert f"  {line} (as before)" in appealed.run("appeal.zip out")
    appealed.run(f"week1.zip out --reset {line.partition(':')[0]}")
    assert line not in appealed.run("appeal.zip out")


@pytest.mark.parametrize("typed, mark", [("resit.csv", 70), ("rubric.csv", 100)])
def test_a_typed_rubric_stays_even_if_it_was_that_of_the_class(week1, typed, mark):
    week1.run(f"resit.zip out --rubric {typed}")
    week1.run(f"{CORRECTION} --seed 5")
    assert "seed: 5" in week1.run("resit.zip out")
    assert marks(week1)["eve"] == mark


def test_a_rubric_that_is_typed_for_an_appeal_reaches_nobody_else(appealed):
    appealed.run("late.zip out")
    appealed.run("appeal.zip out --rubric resit.csv")
    for download in "late.zip", "week1.zip", "appeal.zip":
        appealed.run(f"{download} out")
    assert marks(appealed) == {"ann": 70, "bob": 100, "cy": 100, "di": 100}


def test_a_resit_of_unchanged_work_reaches_nobody_else(appealed):
    appealed.download("resit.zip", work("bob/"))
    appealed.run("resit.zip out --rubric resit.csv")
    appealed.run("appeal.zip out")
    assert marks(appealed) == {"ann": 100, "bob": 70, "cy": 100}


def test_the_resit_of_a_late_student_is_not_taken_for_the_class_s_download(appealed):
    appealed.download("week1.zip", *CLASS, work("di/"))
    for command in "week1.zip out", "late.zip out --rubric resit.csv":
        appealed.run(command)
    for download in "appeal.zip", "week1.zip":
        appealed.run(f"{download} out")
    assert set(marks(appealed).values()) == {100}


def test_late_work_follows_the_class_and_not_an_early_submission(teacher):
    teacher.run("late.zip out --rubric rubric.csv")
    for command in "week1.zip out", "appeal.zip out", CORRECTION, "appeal.zip out":
        teacher.run(command)
    assert marks(teacher) == {"ann": 110, "bob": 110, "cy": 110, "di": 100}


@pytest.mark.parametrize("name", ["week1.zip", "again.zip"])
@pytest.mark.parametrize("option", ["", "--seed 5"])
def test_the_class_s_download_is_followed_also_after_it_has_grown(appealed, name, option):
    appealed.download(name, *CLASS, work("di/"))
    appealed.run(f"{name} out {option}")
    appealed.run(f"{name} out --rubric corrected.csv")
    appealed.run("appeal.zip out")
    assert set(marks(appealed).values()) == {110}


def test_a_later_download_of_the_whole_class_follows_the_first(week1):
    week1.download("again.zip", *CLASS, work("di/"))
    for command in "again.zip out", CORRECTION, "again.zip out":
        week1.run(command)
    assert marks(week1) == {"ann": 0, "bob": 110, "cy": 110, "di": 110}


def test_an_appeal_goes_back_with_the_class_to_the_rubric_of_its_first_download(appealed):
    appealed.download("again.zip", *CLASS, work("di/"))
    for command in "again.zip out --rubric corrected.csv", "week1.zip out", "appeal.zip out":
        appealed.run(command)
    assert marks(appealed) == {"ann": 100, "bob": 100, "cy": 100, "di": 110}


def test_another_lab_does_not_follow(week1):
    week1.download("week2.zip", work("ann/", 2))
    for command in "week2.zip out", CORRECTION, "week2.zip out":
        week1.run(command)
    assert week1.marks()["ann"] == ["0", "100"]


def test_late_work_on_two_labs_keeps_its_rubric_if_only_one_is_corrected(week1):
    week1.download("week2.zip", work("ann/", 2))
    week1.download("both.zip", work("di/lab1/"), work("di/lab2/", 2))
    for command in "week2.zip out", "both.zip out --labs 1,2", CORRECTION:
        week1.run(command)
    assert "no longer have the same --rubric" in week1.run("both.zip out")
    assert week1.marks()["di"] == ["100", "100"]
    [command] = offered(week1.run("resit.zip out"))
    week1.run(command)
    assert week1.marks()["di"] == ["110", "100"] and week1.marks()["eve"][0] == "110"


def test_the_warning_s_commands_align_the_marks_and_the_page_tells_them_apart(appealed):
    appealed.run("resit.zip out --rubric resit.csv")
    commands = offered(appealed.run(CORRECTION))
    assert commands == ["appeal.zip out", "resit.zip out --rubric corrected.csv"]
    assert all(command in appealed.section("review") for command in commands)
    assert rubrics_on_the_page(appealed) == [
        "(in ../week1.zip): --rubric ../corrected.csv",
        "(in ../appeal.zip): --rubric ../rubric.csv",
        "(in ../resit.zip): --rubric ../resit.csv",
    ]
    for command in commands:
        said = appealed.run(command)
    assert set(marks(appealed).values()) == {110} and "different rubrics" not in said
    assert rubrics_on_the_page(appealed) == [": --rubric ../corrected.csv"]


def test_the_warning_never_offers_a_resit_s_rubric_for_the_class(week1):
    said = week1.run("resit.zip out --rubric resit.csv")
    assert offered(said) == ["resit.zip out --rubric rubric.csv"]


def test_the_warning_tells_an_earlier_version_of_the_rubric_from_the_file(week1):
    week1.write("rubric.csv", RUBRIC.replace("60", "70"))
    said = week1.run("late.zip out --rubric rubric.csv")
    assert "by the earlier version of rubric.csv, like week1.zip" in said
    [command] = offered(said)
    week1.run(command)
    assert marks(week1)["di"] == 100


def test_the_warning_says_so_if_its_command_shows_a_hidden_check(teacher):
    teacher.write("hiding.csv", HIDING)
    teacher.download("appeal.zip", work("ann/", 1, 60))
    for command in "week1.zip out --rubric hiding.csv", "appeal.zip out", CORRECTION:
        teacher.run(command)
    said = teacher.run("appeal.zip out")
    assert "which shows checks that some reports hide" in said and not shows_hidden_check(1)
    [command] = offered(said)
    assert "different rubrics" not in teacher.run(command) and shows_hidden_check(1)


def test_the_warning_does_not_name_a_path_that_has_other_files_now(appealed):
    appealed.download("appeal.zip", work("di/"))
    appealed.run("appeal.zip out")
    assert offered(appealed.run(CORRECTION)) == ["THEIR_DOWNLOAD out", "appeal.zip out"]


def test_the_page_does_not_name_a_rubric_whose_run_was_interrupted(week1):
    with mock.patch.object(week1.machine, "run", side_effect=Killed), pytest.raises(Killed):
        week1.run(CORRECTION)
    assert offered(week1.run("late.zip out")) == ["week1.zip out --labs 1"]
    assert rubrics_on_the_page(week1) == [
        "(in ../week1.zip): an earlier rubric, for 3 marks",
        "(in ../late.zip): --rubric ../corrected.csv",
    ]


def test_undo_takes_a_correction_back_for_those_who_follow(appealed):
    for command in CORRECTION, "--undo out", "appeal.zip out":
        appealed.run(command)
    assert set(marks(appealed).values()) == {100}


@pytest.mark.parametrize("source", ["itself", "gone"])
def test_a_download_that_follows_no_other_is_a_mistake_in_the_settings(appealed, source):
    settings = json.loads(Path("out/settings.json").read_text())
    *_, (digest, appeal) = settings["downloads"].items()
    appeal["follows"]["1"]["rubric"] = digest if source == "itself" else source
    Path("out/settings.json").write_text(json.dumps(settings))
    assert "settings.json is damaged (downloads: " in appealed.run("appeal.zip out", status=2)


@pytest.mark.parametrize("release", ["1.11.0", "1.12.0"])
@pytest.mark.parametrize("download", ["same", "grown"])
def test_the_downloads_of_an_earlier_release_follow_too(teacher, release, download):
    teacher.resume(f"appeal_and_resit/{download}", release)
    for command in CORRECTION, "appeal.zip out", "resit.zip out":
        teacher.run(command)
    assert (marks(teacher)["ann"], marks(teacher)["eve"]) == (110, 70)


def test_the_warning_leaves_the_choice_open_if_the_class_s_rubric_was_not_saved(teacher):
    teacher.resume("one_week/rubric", "1.10.0")
    commands = offered(teacher.run("resit.zip out --rubric resit.csv"))
    assert "week1.zip out --labs 1 --rubric FILE" in [line.rpartition("/")[2] for line in commands]
