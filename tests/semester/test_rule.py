"""A download keeps the options that were typed for it, and each lab takes its class's others."""

import re

import pytest

from labtools.catalog import ROOT
from tests.grading.samples import put
from tests.semester.conftest import offered
from tests.semester.works import CORRECTED, FOR_RESITS, RUBRIC, work

CLASS = work("ann/", 1, 0), work("bob/"), work("cy/")
CORRECTION = "week1.zip out --rubric corrected.csv"
RESIT = "resit.zip out --rubric resit.csv"


@pytest.fixture
def teacher(teacher, monkeypatch, pip):
    """Right work gets 100 points at first, 110 after the correction, and 70 in a resit."""
    monkeypatch.chdir(teacher.folder)
    teacher.write("corrected.csv", CORRECTED)
    teacher.write("resit.csv", FOR_RESITS)
    teacher.download("week1.zip", *CLASS)
    teacher.download("week2.zip", work("ann/", 2), work("bob/", 2))
    teacher.download("appeal.zip", work("ann/"))
    teacher.download("late.zip", work("di/"))
    teacher.download("both.zip", work("di/lab1/"), work("di/lab2/", 2))
    teacher.download("resit.zip", work("eve/"))
    return teacher


@pytest.fixture
def appealed(week1):
    week1.run("appeal.zip out")
    return week1


def in_force(said):
    return [line for line in said.splitlines() if re.match(r"  \S.*: ", line)]


def test_each_run_of_the_manual_s_example_has_the_rubric_that_its_row_names(teacher):
    page = (ROOT / "docs/teachers/settings.md").read_text("utf-8")
    rows = re.findall(r"(?m)^\| `labs grade (.*?)` \| `(.*?)` \|", page)
    teacher.write("first.csv", RUBRIC)
    put(teacher.folder, work("week1/ann/", 1, 0) | work("week1/bob/", 1, 0) | work("week1/cy/"))
    put(teacher.folder, work("appeal/ann/") | work("resit/bob/"))
    assert len(rows) == 5
    for command, rubric in rows:
        assert f"rubric of lab 1: {rubric}" in teacher.run(command), command


def test_a_correction_reaches_the_appeal_and_the_next_late_student(appealed):
    assert "ann: Lab 1: changed from 100 to 110 (rubric)" in appealed.run(CORRECTION)
    assert appealed.graded == 0
    assert "different rubrics" not in appealed.run("late.zip out")
    assert set(appealed.points().values()) == {110}


def test_an_appeal_after_a_resit_gets_the_rubric_of_the_class(week1):
    week1.run(RESIT)
    assert "rubric.csv (as for the class in week1.zip)" in week1.run("appeal.zip out")
    assert week1.points() == {"ann": 100, "bob": 100, "cy": 100, "eve": 70}


@pytest.mark.parametrize(
    "option, line",
    [
        ("--seed 0", "seed of lab 1: 0"),
        ("--task-edition 1.3", "task-edition of lab 1: 1.3.0"),
        ("--with six", "with of lab 1: six"),
        ("--simulate", "simulate of lab 1: yes"),
        ("--map map.csv", "map of lab 1: map.csv"),
    ],
)
def test_an_appeal_takes_each_other_option_from_the_class_there_and_back(appealed, option, line):
    appealed.write("map.csv", "bob,1,.\n")
    status = 2 if "edition" in option else 0  # The appeal has to run again.
    appealed.run(f"week1.zip out {option}", status)
    assert f"  {line} (as for the class in week1.zip)" in appealed.run("appeal.zip out")
    appealed.run(f"week1.zip out --reset {line.split()[0]}", status)
    assert line not in appealed.run("appeal.zip out")


@pytest.mark.parametrize(
    "option",
    [
        *("--rubric resit.csv", "--reset rubric", "--seed 5", "--task-edition 1.3"),
        *("--with six", "--simulate", "--map map.csv"),
    ],
)
def test_no_option_of_a_resit_passes_to_another_download(week1, option):
    week1.write("map.csv", "eve,1,.\n")
    before = in_force(week1.run("week1.zip out"))
    week1.run(f"resit.zip out {option}")
    assert in_force(week1.run("week1.zip out")) == before and week1.graded == 0
    for download in "late.zip", "week2.zip":
        _, rubric, _ = in_force(week1.run(f"{download} out"))
        assert ": rubric.csv (as for " in rubric


@pytest.mark.parametrize("typed, mark", [("resit.csv", 70), ("rubric.csv", 100)])
def test_a_typed_rubric_stays_even_if_it_was_that_of_the_class(week1, typed, mark):
    week1.run(f"resit.zip out --rubric {typed}")
    week1.run(f"{CORRECTION} --seed 5")
    said = week1.run("resit.zip out")
    assert f"{typed} (kept by this download)" in said and "seed of lab 1: 5" in said
    assert week1.points()["eve"] == mark


def test_a_download_keeps_an_option_that_was_reset_for_it(week1):
    week1.run("week1.zip out --seed 5")
    week1.run("resit.zip out --reset seed")
    assert "seed" not in week1.run("resit.zip out")


def test_a_rubric_that_is_typed_for_an_appeal_reaches_nobody_else(appealed):
    appealed.run("late.zip out")
    appealed.run("appeal.zip out --rubric resit.csv")
    for download in "late.zip", "week1.zip", "appeal.zip":
        appealed.run(f"{download} out")
    assert appealed.points() == {"ann": 70, "bob": 100, "cy": 100, "di": 100}


def test_late_work_takes_the_rubric_of_the_class_and_not_that_of_an_early_submission(teacher):
    teacher.run("late.zip out --rubric rubric.csv")
    for command in "week1.zip out", "appeal.zip out", CORRECTION, "appeal.zip out":
        teacher.run(command)
    assert teacher.points() == {"ann": 110, "bob": 110, "cy": 110, "di": 100}


@pytest.mark.parametrize("resitters, mark", [("xyz", 100), ("wxyz", 70)], ids=["tie", "more"])
def test_the_class_is_the_download_with_most_students_or_else_the_earlier(week1, resitters, mark):
    week1.download("resit.zip", *(work(f"{name}/") for name in resitters))
    week1.run(RESIT)
    week1.run("late.zip out")
    assert week1.points()["di"] == mark


@pytest.mark.parametrize("points", [60, 100], ids=["new programs", "the same programs"])
def test_a_resit_of_most_students_sets_no_rubric_of_late_work_or_of_the_next_lab(week1, points):
    notes = {"bob/notes.md": "", "cy/notes.md": ""}  # Otherwise it would be the class's download.
    week1.download("resit.zip", work("bob/", 1, points), work("cy/", 1, points), notes)
    for command in RESIT, "late.zip out", "week2.zip out":
        week1.run(command)
    assert week1.marks()["di"][0] == week1.marks()["bob"][1] == "100"


def test_a_correction_reaches_a_download_for_which_the_same_file_was_typed(week1):
    week1.run("late.zip out --rubric rubric.csv")
    week1.write("rubric.csv", CORRECTED)
    week1.run("week1.zip out --rubric rubric.csv")
    assert week1.points()["di"] == 110


def test_a_new_edition_holds_the_marks_that_it_may_change_until_they_have_run(appealed):
    said = appealed.run("week1.zip out --task-edition 1.3", status=2)
    assert "ann: Lab 1 is held" in said and appealed.marks()["ann"] == ["held"]
    [command] = offered(said)
    appealed.run(command)
    assert appealed.marks()["ann"] == ["100"] and appealed.graded == 1


def test_a_run_on_work_that_is_all_replaced_says_so(appealed):
    appealed.download("resit.zip", work("ann/", 1, 60))
    appealed.run(RESIT)
    assert "nothing to grade" in appealed.run("appeal.zip out --rubric corrected.csv")


def test_students_without_a_lab_do_not_make_their_download_its_class(week1):
    second = (work(f"{name}/lab2/", 2) for name in "wxyz")
    week1.download("mixed.zip", work("eve/lab1/"), *second)
    week1.run("mixed.zip out --labs 1,2 --rubric resit.csv")
    week1.run("late.zip out")
    assert week1.marks()["di"][0] == "100"


def test_a_correction_of_one_lab_leaves_another_alone(week1):
    for command in "week2.zip out", CORRECTION, "week2.zip out":
        week1.run(command)
    assert week1.marks()["bob"] == ["110", "100"]


@pytest.mark.parametrize("has_lab, mark", [(True, "7"), (False, "5")])
def test_a_correction_of_an_earlier_lab_reaches_the_next_lab_if_it_has_that(week1, has_lab, mark):
    row = "4,server_reverses,{}\n"
    week1.write("rubric.csv", RUBRIC + row.format(5))
    week1.write("corrected.csv", CORRECTED + has_lab * row.format(7))
    week1.download("week4.zip", {"ann/lab4/server.py": "# grpc reverse", "ann/lab4/client.py": ""})
    for command in "week2.zip out", CORRECTION, "late.zip out", "week2.zip out":
        week1.run(command)
    for _ in range(2):
        week1.run("week4.zip out --labs 4")
        assert week1.marks()["ann"] == ["0", "100", mark]


def test_a_half_edited_correction_stops_only_a_new_lab(week1):
    week1.run(CORRECTION)
    week1.write("corrected.csv", "lab,test\nhalf done")
    week1.run("late.zip out")
    assert "That is the --rubric of an earlier run" in week1.stopped("week2.zip out")


@pytest.mark.parametrize("order", [("week1.zip", "week2.zip"), ("week2.zip", "week1.zip")])
def test_a_new_lab_takes_the_values_of_the_lab_that_was_begun_last(teacher, order):
    first, second = order
    teacher.download(
        "week4.zip", {"ann/lab4/server.py": "# grpc reverse", "ann/lab4/client.py": ""}
    )
    teacher.run(f"{first} out --seed 1 --rubric rubric.csv")
    teacher.run(f"{second} out --seed 2")
    teacher.run(f"{first} out --seed 3")
    teacher.write("rubric.csv", f"{RUBRIC}4,server_reverses,5\n")
    assert re.search(f"seed of lab 4: 2 .*in {second}", teacher.run("week4.zip out --labs 4"))
    assert teacher.marks()["ann"][-1] == "5"


@pytest.mark.parametrize("labs", ["", "--labs 1,2"])
def test_each_lab_of_one_run_is_graded_by_its_own_rubric(week1, labs):
    week1.run("week2.zip out --rubric resit.csv")
    said = week1.run(f"both.zip out {labs}")
    assert "rubric of lab 1: rubric.csv (as for the class in week1.zip)" in said
    assert "rubric of lab 2: resit.csv (as for the class in week2.zip)" in said
    assert week1.marks()["di"] == ["100", "70"] and "different rubrics" not in said
    week1.run(CORRECTION)
    assert week1.marks()["di"] == ["110", "70"] and week1.graded == 0


def test_each_lab_of_one_run_has_its_own_seed_packages_and_map(week1):
    week1.write("map.csv", "ann,2,.\n")
    week1.run("week1.zip out --seed 1")
    week1.run("week2.zip out --seed 2 --with six --map map.csv")
    week1.download("both.zip", work("di/lab1/"), work("di/lab2/", 2), work("di/old/", 2, 60))
    week1.write("map.csv", "ann,2,.\ndi,2,old\ndi,1,old\n")
    week1.run("both.zip out --labs 1,2")
    jobs = week1.machine.jobs["gate"]
    assert [(job.lab, job.seed, bool(job.site)) for job in jobs] == [(1, 1, False), (2, 2, True)]
    assert week1.marks()["di"] == ["100", "60"]
    week1.run("both.zip out")
    assert week1.graded == 0


def test_what_is_typed_for_a_download_changes_only_the_labs_of_that_run(teacher):
    teacher.run("both.zip out --labs 1 --rubric corrected.csv")
    teacher.run("both.zip out --labs 2 --rubric resit.csv")
    teacher.run("both.zip out --labs 1,2")
    assert teacher.marks()["di"] == ["110", "70"] and teacher.graded == 0


def test_this_week_s_rubric_does_not_regrade_last_week_s_lab_in_the_same_repositories(teacher):
    first = [work(f"{name}/lab1/") for name in ("ann", "bob")]
    teacher.download("repos.zip", *first)
    teacher.run("repos.zip out --labs 1 --rubric corrected.csv")
    teacher.download("repos.zip", *first, work("ann/lab2/", 2), work("bob/lab2/", 2))
    teacher.run("repos.zip out --labs 2 --rubric resit.csv")
    for options in "--labs 1", "--labs 1,2", "":
        teacher.run(f"repos.zip out {options}")
        assert teacher.marks()["ann"] == ["110", "70"] and teacher.graded == 0


def test_a_resit_s_options_do_not_reach_a_lab_that_is_named_later(week1):
    for command in "week2.zip out", "both.zip out --labs 1 --rubric resit.csv":
        week1.run(command)
    week1.run("both.zip out --labs 2")
    assert week1.marks()["di"] == ["70", "100"]


def test_a_download_keeps_a_rubric_that_leaves_out_one_of_its_labs(week1):
    week1.write("second.csv", "lab,test,points\n2,client_prints_all_results,5\n")
    week1.run("both.zip out --rubric second.csv")
    week1.run("both.zip out")
    assert week1.marks()["di"] == ["", "5"]


def test_an_edit_of_the_rubric_waits_for_the_option_except_in_a_new_lab(week1):
    week1.write("rubric.csv", CORRECTED)
    for download in "week1.zip", "late.zip":
        assert "lab 1 is graded without your later edits" in week1.run(f"{download} out")
    assert "later edits" not in week1.run("week2.zip out")
    assert week1.marks()["bob"] == ["100", "110"] and week1.marks()["di"] == ["100", ""]
    for command in "week1.zip out --rubric rubric.csv", "late.zip out":
        week1.run(command)
    assert week1.marks()["di"] == ["110", ""]


def test_an_edit_for_another_lab_regrades_nothing(week1):
    week1.write("rubric.csv", RUBRIC.replace("results,60", "results,70"))
    assert "to apply them" not in week1.run("week1.zip out") and week1.graded == 0


def test_undo_takes_a_correction_back_for_later_downloads_too(appealed):
    for command in CORRECTION, "--undo out", "appeal.zip out":
        appealed.run(command)
    assert set(appealed.points().values()) == {100}


@pytest.mark.parametrize("command", ["both.zip out", "week2.zip out --labs 2"])
def test_a_run_at_a_terminal_asks_nothing_and_does_as_in_a_script(week1, command):
    week1.write("rubric.csv", CORRECTED)
    in_a_script = in_force(week1.run(command)), week1.marks()
    week1.run("--undo out")
    assert (in_force(week1.answer(command, "n\n")), week1.marks()) == in_a_script
