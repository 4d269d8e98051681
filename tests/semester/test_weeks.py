"""Downloads add up in one OUT, and no mark changes unseen."""

import os
import shutil
import sys
from functools import partial

import pytest

from labtools.catalog import ROOT
from labtools.datatypes.jobs import Outcome
from labtools.semester.downloads import intake
from labtools.semester.storage import basis
from tests.grading.samples import lab, put, result, write_reports
from tests.grading.test_busy_machine import LATE
from tests.semester.works import RUBRIC, canvas, moodle, work


@pytest.fixture
def week1(teacher):
    """Return a teacher who has graded lab 1: ann has 100 points and bob has 60."""
    teacher.download("week1.zip", canvas("ann_1", 10), canvas("bob_2", 11, 1, 60))
    teacher.grade("week1.zip")
    return teacher


def test_a_second_week_adds_a_column_and_no_row(week1):
    week1.download("week2.zip", canvas("ann_1", 20, 2, 40), canvas("bob_2", 21, 2))
    week1.grade("week2.zip")
    assert week1.marks() == {"ann_1": ["100", "40"], "bob_2": ["60", "100"]}
    assert "Needs review: nothing" in week1.section("review")


def test_a_terminal_gets_a_progress_bar_only_if_there_is_work_to_grade(week1, monkeypatch):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    assert "? left" not in week1.grade("week1.zip")
    assert "? left" in week1.grade("week1.zip", "--seed", 7)


def test_the_legend_says_what_absent_means(week1):
    assert "the lab was not found, so the gradebook gets no mark" in week1.section("marks")


def test_a_skipped_week_counts_in_the_total_and_gives_no_mark(week1):
    week1.grade(week1.download("week2.zip", canvas("ann_1", 20, 2), canvas("cy_3", 21, 2)))
    assert [row[4] for row in week1.table("summary.csv")] == ["most", "200", "200", "200"]
    report = (week1.out / "cy_3/report.md").read_text("utf-8")
    assert "100 of 200 points\n\nLab 1 (100 points) has no submission" in report
    assert [row[4] for row in week1.table()] == ["Lab 2", "100", "", "100"]


def test_an_override_that_leaves_a_cap_names_the_check_that_holds_it(teacher):
    rows = "1,start_is_acked,60,", "1,file_is_saved,20,70", "1,data_is_raw,20,70"
    teacher.write("rubric.csv", "\n".join(["lab,test,points,cap", *rows]))
    for check in "file_is_saved", "data_is_raw":
        teacher.machine.outcomes[check] = [Outcome("unsafe", certain=True)]
    teacher.decide("ann,1,file_is_saved,20", columns="test,points")
    line = "gives 80 points, but a cap of 70 is held by data_is_raw:"
    assert line in teacher.grade(teacher.download("week1.zip", work("ann/")))
    assert line in teacher.section("review")
    teacher.decide("ann,1,file_is_saved,20", "ann,1,data_is_raw,1", columns="test,points")
    assert "held by" not in teacher.grade("week1.zip") and teacher.marks() == {"ann": ["81"]}


def test_a_late_student_is_graded_alone_and_joins_the_class(week1):
    week1.download("late.zip", canvas("cy_LATE_3", 12))
    week1.grade("late.zip")
    assert week1.graded == 1
    assert [row[3] for row in week1.table()] == ["Lab 1", "100", "60", "100"]
    assert [row[-1] for row in week1.table("summary.csv")] == ["late", "", "", "lab1"]
    assert week1.section("marks").count(">late<") == 1


@pytest.mark.parametrize(
    "named",
    [partial(canvas, "ann_1"), lambda _, lab, points: moodle(f"Ann_{lab}", lab, points)],
    ids=["Canvas", "Moodle"],
)
def test_of_several_downloads_in_subs_the_latest_work_for_each_lab_counts(teacher, named):
    teacher.download("subs/z submissions.zip", named(10, 1, 100))
    teacher.download("subs/a submissions.zip", named(11, 1, 60))
    teacher.download("subs/week 2 submissions.zip", named(12, 2, 40))
    teacher.grade("subs")
    assert (list(teacher.marks().values()), teacher.graded) == ([["60", "40"]], 2)


def test_an_earlier_download_does_not_undo_a_resubmission(teacher):
    teacher.download("monday.zip", moodle("Ann_1", 1, 40), moodle("Bob_2"))
    teacher.download("friday.zip", moodle("Ann_1"))
    for name in "monday.zip", "friday.zip", "monday.zip":
        teacher.grade(name)
    assert (list(teacher.marks().values()), teacher.graded) == ([["100"], ["100"]], 0)
    history = teacher.section("marks")
    assert "40 points for submission 1" in history
    assert "100 points for submission 2 (new submission)" in history


def test_older_work_that_was_never_seen_is_named_and_does_not_count(week1):
    week1.download("other.zip", canvas("ann_1", 9, 1, 0))
    week1.grade("other.zip", status=2)
    assert week1.marks()["ann_1"] == ["100"] and "is older" in week1.section("review")


def test_a_folder_whose_files_are_replaced_by_older_ones_is_new_work(teacher):
    put(teacher.folder, work("subs/ann/"))
    teacher.grade("subs")
    for path in put(teacher.folder, work("subs/ann/", 1, 60)).glob("subs/ann/*"):
        os.utime(path, (1, 1))
    assert "changed from 100 to 60 (new submission)" in teacher.grade("subs")


def test_a_starter_or_a_missing_lab_never_replaces_work(week1):
    starter = work("ann_1/lab1/")
    starter = {name: 'SOCK_DGRAM |\nraise NotImplementedError("milestone 1")' for name in starter}
    put(week1.folder / "subs", starter)
    put(week1.folder / "subs", work("ann_1/lab2/", 2) | work("bob_2/lab2/", 2) | work("cy/lab1/"))
    week1.grade("subs")
    assert week1.marks() == {"ann_1": ["100", "100"], "bob_2": ["60", "100"], "cy": ["100", "0"]}
    assert week1.graded == 3


def test_the_labs_of_the_rubric_that_need_the_option_are_named(week1):
    week1.write("rubric.csv", RUBRIC + "6b,elections_keep_their_rules,4\nchess,moves,5\n")
    assert "left out lab 6b, chess of the rubric" in week1.grade("week1.zip")
    only_chess = week1.download("chess.zip", {"ann/chess/rules.txt": "none"})
    assert "holds a lab; left out lab 6b, chess" in week1.grade(only_chess, status=2)
    assert "left out" not in week1.grade("week1.zip", "--labs", "1")


def test_a_resubmission_that_cannot_be_read_is_named_and_costs_nothing(week1):
    week1.download("late.zip", {"ann_1_30_lab.rar": "Rar!"})
    week1.grade("late.zip", "--labs", "1", status=2)
    assert week1.marks()["ann_1"] == ["100"] and "cannot be read" in week1.section("review")


def test_each_change_is_listed_with_both_values_and_its_reason(week1, monkeypatch):
    week1.write("rubric.csv", RUBRIC.replace("60", "70").replace("40", "30"))
    assert "bob_2: Lab 1: changed from 60 to 70 (rubric)" in week1.grade("week1.zip")
    week1.decide("bob,1,,-5")
    assert "changed from 70 to 65 (override)" in week1.grade("week1.zip")
    monkeypatch.setattr(basis, "edition", lambda: "next")
    week1.machine.outcomes["start_is_acked"] = [Outcome("failed", certain=True)] * 2
    said = week1.grade("week1.zip", "--new-marks")
    assert "ann_1: Lab 1: changed from 100 to 30 (grader)" in said
    assert "changed" not in week1.grade("week1.zip")
    assert "Changed marks: 4" in week1.section("changes")


def test_a_new_rubric_for_only_some_students_is_pointed_out(week1):
    week1.write("rubric.csv", RUBRIC.replace("60", "70"))
    week1.download("late.zip", canvas("cy_3", 12))
    assert "lab 1 come from different rubrics" in week1.grade("late.zip")


def test_an_override_holds_the_next_submission_until_the_teacher_says_which_it_is_for(week1):
    week1.decide("bob,1,40")
    week1.grade("week1.zip")
    week1.download("late.zip", canvas("bob_2", 12))
    assert "bob,1,40,,,2" in week1.grade("late.zip", status=2)
    week1.decide('bob,1,"40,0",,As Excel saves it')
    week1.grade("late.zip", status=2)
    assert week1.marks()["bob_2"] == ["held"] and "is held" in week1.section("review")
    week1.decide("bob,1,40,,,1", "bob,1,,-10,,2")
    assert "from 40 to 90 (new submission, override)" in week1.grade("late.zip")
    week1.grade("late.zip")
    assert week1.marks()["bob_2"] == ["90"] and "nothing" in week1.section("review")
    week1.decide("bob,1,40,,,2")
    assert "from 90 to 40 (override)" in week1.grade("late.zip")


def test_a_row_that_comes_with_new_work_needs_its_number(week1):
    week1.decide("bob,1,,-20")
    week1.download("late.zip", canvas("bob_2", 12))
    assert "bob_2: Lab 1 is held" in week1.grade("late.zip", status=2)
    week1.decide("bob,1,,-20,,2")
    week1.grade("late.zip")
    assert week1.marks()["bob_2"] == ["80"]


def test_an_old_comment_does_not_hide_a_loss_and_a_new_one_settles_it(week1):
    week1.decide("ann,1,,,Well done")
    week1.grade("week1.zip")
    week1.download("late.zip", canvas("ann_1", 12, 1, 0))
    for _ in range(2):
        week1.grade("late.zip")
        assert "changed from 100 to 0 (new submission)" in week1.section("review")
    assert "(a comment) is for the first submission" in week1.grade("late.zip")
    assert "Well done" not in (week1.out / "ann_1/report.md").read_text()
    week1.decide("ann,1,,,Well done", "ann,1,,,The second upload is broken,2")
    week1.grade("late.zip")
    assert "nothing" in week1.section("review")


def test_the_overrides_of_earlier_weeks_hold_with_another_rubric_and_file(week1):
    week1.decide("bob,1,file_is_saved,30", columns="test,points")
    week1.download("week2.zip", canvas("ann_1", 20, 2), canvas("bob_2", 21, 2))
    week1.write("rubric.csv", "lab,test,points\n2,client_prints_all_results,5")
    week1.grade("week2.zip")
    week1.grade("week2.zip", "--overrides", week1.write("2.csv", "submission,lab,points\n1,2,4"))
    assert week1.marks() == {"ann_1": ["100", "4"], "bob_2": ["90", "5"]}


def test_an_adjustment_beyond_the_maximum_needs_review(week1):
    week1.decide("ann,1,,5,A bonus")
    week1.grade("week1.zip")
    assert "gives 105 of 100 points" in week1.section("review")


def test_a_lab_that_lacks_a_package_has_no_mark_until_the_teacher_decides(teacher):
    lacks = canvas("ann_1", 10, 1, 40, "ModuleNotFoundError: No module named 'numpy'")
    teacher.download("week1.zip", lacks, canvas("bob_2", 11))
    assert "--with numpy" in teacher.grade("week1.zip", status=2)
    assert [row[3] for row in teacher.table()[1:]] == ["", "100"]
    teacher.decide("ann,1,,0,The task allows no numpy")
    assert "--with" not in teacher.grade("week1.zip")
    assert (teacher.table()[1][-1], teacher.graded) == ("40", 0)


def test_a_regrade_that_cannot_judge_keeps_the_mark(week1):
    week1.machine.outcomes["gate"] = [Outcome("unjudged", seen="no memory", certain=True)] * 2
    said = week1.grade("week1.zip", "--seed", "1", status=2)
    assert week1.marks() == {"ann_1": ["100"], "bob_2": ["60"]}
    assert "ann_1: Lab 1: could not be graded again (no memory)" in said
    assert "could not be graded again (no memory)" in week1.section("review")


@pytest.mark.parametrize("check", ["gate", "file_is_saved"])
def test_a_failure_on_a_busy_machine_gives_no_mark_and_the_next_run_repeats_it(teacher, check):
    teacher.machine.outcomes[check] = [LATE] * 3
    teacher.download("week1.zip", work("ann/"))
    teacher.grade("week1.zip", status=2)
    assert teacher.table()[1][-1] == "" and "too busy" in teacher.section("review")
    teacher.grade("week1.zip")
    assert teacher.table()[1][-1] == "100"


def test_a_regrade_that_lacks_a_package_names_the_option(week1):
    seen = "ModuleNotFoundError: No module named 'numpy'"
    week1.machine.outcomes["start_is_acked"] = [Outcome("failed", seen=seen, certain=True)] * 2
    assert "add --with numpy" in week1.grade("week1.zip", "--seed", "1", status=2)
    assert week1.marks() == {"ann_1": ["100"], "bob_2": ["60"]}


def test_deleting_a_student_s_folder_grades_again_and_keeps_the_history(week1):
    shutil.rmtree(week1.out / "ann_1")
    week1.machine.outcomes["file_is_saved"] = [Outcome("failed", certain=True)]
    assert "from 100 to 60 (graded again)" in week1.grade("week1.zip")


def test_a_damaged_record_is_put_aside_and_its_mark_is_taken_from_the_results(week1):
    (week1.out / "record/bob_2.json").write_text("{")
    week1.download("late.zip", canvas("cy_3", 12))
    assert "bob_2.json was damaged" in week1.grade("late.zip")
    assert week1.table()[2] == ["bob", "2", "", "60", "60"]
    assert [path.read_text() for path in week1.out.glob("record/*.damaged")] == ["{"]


def test_a_weak_sandbox_is_named_on_the_page(teacher):
    teacher.machine.warning = "no sandbox here"
    teacher.download("week1.zip", canvas("ann_1", 10))
    teacher.grade("week1.zip")
    teacher.grade("week1.zip")
    assert "no sandbox here" in teacher.section("review")


def test_a_lab_that_the_rubric_lacks_is_named_and_has_no_column(teacher):
    teacher.write("rubric.csv", "lab,test,points\n2,client_prints_all_results,5")
    put(teacher.folder, work("subs/ann/lab1/") | work("subs/ann/lab2/", 2))
    assert "Lab 1 is not graded: the rubric has no check" in teacher.grade("subs")
    assert teacher.table()[0] == ["Name", "SID", "Email", "Lab 2", "Total"]


@pytest.mark.slow
def test_a_run_that_is_killed_at_any_write_loses_no_mark(week1):
    week1.download("late.zip", canvas("ann_1", 12, 1, 40), canvas("cy_3", 13))
    for _ in week1.killed_at_each_write("late.zip"):
        assert week1.marks() == {"ann_1": ["40"], "bob_2": ["60"], "cy_3": ["100"]}
        assert "changed from 100 to 40 (new submission)" in week1.section("review")
        assert "Changed marks: 1" in week1.section("changes")


def test_a_second_run_on_the_same_out_is_refused(week1, spawn):
    hold = (
        "import sys, pathlib, labtools.semester.storage.record as r\n"
        "with r.Semester(pathlib.Path(sys.argv[1])): print('held', flush=True); sys.stdin.read()"
    )
    spawn(sys.executable, "-c", hold, week1.out, interpreter=(), cwd=ROOT).expect("held")
    assert "another run is writing" in week1.grade("week1.zip", status=2)


def test_of_two_runs_on_a_new_out_the_one_that_writes_later_is_refused(teacher, monkeypatch):
    teacher.download("week1.zip", canvas("ann_1", 10))
    teacher.download("week2.zip", canvas("ann_1", 20, 2, 40))
    take_in = intake.take_in

    def overtaken(*arguments):
        hand_ins = take_in(*arguments)
        monkeypatch.setattr(intake, "take_in", take_in)
        teacher.grade("week1.zip")
        return hand_ins

    monkeypatch.setattr(intake, "take_in", overtaken)
    assert "another run has written" in teacher.grade("week2.zip", status=2)
    teacher.grade("week2.zip")
    assert teacher.marks() == {"ann_1": ["100", "40"]}


def test_a_rubric_that_drops_the_caps_of_a_graded_lab_says_so(teacher):
    teacher.download("week1.zip", canvas("ann_1", 10))
    assert "has no cap for lab 1," in teacher.grade("week1.zip")
    teacher.write("rubric.csv", "lab,test,points,cap\n1,file_is_saved,9,70\n1,start_is_acked,1,")
    assert "no cap" not in teacher.grade("week1.zip")


def test_a_teacher_s_own_lab_stays_in_the_term_beside_ours(teacher):
    counter = lab(result("adds", "passed"))
    counter.lab = "counter"
    counter.results[0].test.lab = "counter"
    write_reports(teacher.out, {"ann": [counter]})
    teacher.decide("ann,counter,,-3")
    put(teacher.folder, work("subs/ann/"))
    teacher.grade("subs")
    assert teacher.table() == [
        ["Name", "SID", "Email", "Lab 1", "Lab counter", "Total"],
        ["ann", "", "", "100", "7", "107"],
    ]


def test_a_damaged_file_in_a_download_holds_only_its_student_s_mark(teacher):
    clash = {"Ann_1_assignsubmission_file/server.py/notes.txt": ""}
    teacher.download("week1.zip", moodle("Ann_1"), clash, moodle("Bob_2"))
    teacher.grade("week1.zip", status=2)
    assert [row[3] for row in teacher.table()[1:]] == ["", "100"]
    assert "notes.txt cannot be unpacked" in teacher.section("review")


def test_the_failure_rates_count_a_check_without_points(week1):
    week1.write("rubric.csv", RUBRIC.replace("40", "0"))
    week1.grade("week1.zip")
    assert "(1 of 2)" in week1.section("rates")
