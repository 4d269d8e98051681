"""OUT remembers the options, and a run at a terminal asks where "as before" would be a guess."""

import json
import os
import re
import shutil
from pathlib import Path

import pytest

from labtools.grading.commands import cli
from labtools.grading.submissions import rubrics
from tests.grading.samples import put
from tests.grading.term.test_gradebooks import worksheet
from tests.grading.term.works import CHECKS, HIDING, RUBRIC, moodle, work
from tests.support.marks import next_stage, one_now

OPTIONS = {
    "rubric": "--rubric rubric.csv",
    "roster": "--roster class.csv",
    "column": "--column 2=Sockets",
    "map": "--map map.csv",
    "overrides": "--overrides decided.csv",
    "seed": "--seed 0",
    "task-edition": "--task-edition 1.3.0",
    "with": "--with six",
    "simulate": "--simulate",
}


@pytest.fixture
def teacher(teacher, monkeypatch):
    """Ann hands in all her work each week, and has mended lab 1 after its deadline."""
    monkeypatch.chdir(teacher.folder)
    monkeypatch.setattr(cli, "_installer", lambda: ["true"])
    teacher.write("rubric.csv", HIDING)
    teacher.write("class.csv", "Name,ID,Sockets\nAnn,1,\nBob,2,\n")
    teacher.write("map.csv", "ann,2,old\n")
    teacher.write("decided.csv", "submission,lab,adjust\nann,2,-5\n")
    teacher.download("week1.zip", work("ann/lab1/", 1, 60))
    second = work("ann/lab2/", 2), work("ann/old/", 2, 60), work("bob/lab2/", 2)
    teacher.download("week2.zip", work("ann/lab1/"), *second)
    return teacher


def shows_hidden_check(lab):
    report = Path("out/ann/report.html").read_text("utf-8")
    return bool(re.search(rf"\b{CHECKS[lab][1]}\b", report))


def outcome(out):
    names = "settings.json", "gradebook.csv", "ann/report.html", "ann/results.json"
    return [Path(out, name).read_text("utf-8") for name in names]


@pytest.mark.parametrize("forgotten", one_now(*OPTIONS))
def test_a_week_without_an_option_ends_like_a_week_with_it(teacher, forgotten):
    everything = " ".join(OPTIONS.values())
    teacher.run(f"week1.zip out --labs 1 {everything}")
    shutil.copytree("out", "twin")
    teacher.run(f"week2.zip twin --labs 2 {everything}")
    said = teacher.run(f"week2.zip out --labs 2 {everything.replace(OPTIONS[forgotten], '')}")
    assert outcome("out") == outcome("twin")
    assert teacher.marks()["ann"] == ["60", "55"] and not shows_hidden_check(2)
    [line] = [line for line in said.splitlines() if "(as before)" in line]
    assert line.startswith(f"  {forgotten}: ")
    assert "--rubric ../rubric.csv, --map ../map.csv, --seed 0" in teacher.section("settings")


@next_stage
def test_each_option_has_a_way_back_to_its_default(teacher):
    teacher.run(f"week1.zip out --labs 1 {' '.join(OPTIONS.values())}")
    resets = " ".join(f"--reset {name}" for name in ("labs", *OPTIONS))
    teacher.run(f"week1.zip out {resets}")
    teacher.run("week1.zip twin")
    reset = json.loads(Path("out/settings.json").read_text())
    untouched = json.loads(Path("twin/settings.json").read_text())
    assert reset | {"rubric_of_last_new_lab": None, "rubric_dates": {}} == untouched
    assert shows_hidden_check(1)
    assert "either --seed or" in teacher.run("week1.zip out --seed 1 --reset seed", status=2)


def test_a_new_download_needs_its_labs_and_a_known_one_keeps_them(week1):
    assert week1.declined("week2.zip out") == ["week2.zip out --labs 2"]
    week1.run("week2.zip out --labs 2")
    os.replace("week2.zip", "week1.zip")
    assert "labs: 2 (as before)" in week1.run("week1.zip out")
    assert week1.marks()["ann"] == ["60", "100"]


def test_a_lab_that_has_marks_is_never_proposed_for_a_new_download(week1):
    week1.download("own.zip", {"ann/own/own.py": "", "bob/own/own.py": ""})
    assert week1.stopped("own.zip out") == ["own.zip out --labs LAB"]


def test_a_mistyped_out_is_called_new(week1):
    assert "oot is a new folder" in week1.run("week1.zip oot")
    assert "new folder" not in week1.run("week1.zip out")


def test_a_lab_in_which_some_only_work_ahead_is_not_graded_unasked(teacher):
    gap = '\nraise NotImplementedError("milestone 1")'
    starter = {name: text + gap for name, text in work("bob/lab2/", 2).items()}
    teacher.download("in.zip", work("ann/lab1/"), work("ann/lab2/", 2), work("bob/lab1/"), starter)
    assert teacher.declined("in.zip out") == ["in.zip out --labs 1", "in.zip out --labs 1,2"]
    assert not teacher.out.exists()


def test_each_lab_keeps_its_own_rubric(week1):
    week1.write("open.csv", RUBRIC)
    week1.run("week2.zip out --labs 2 --rubric open.csv")
    week1.run("week1.zip out")
    assert week1.graded == 0 and shows_hidden_check(2) and not shows_hidden_check(1)
    both = "week2.zip out --labs 1,2"
    assert week1.declined(both) == [f"{both} --rubric rubric.csv", f"{both} --rubric open.csv"]


def test_an_edited_rubric_is_a_choice_between_two_commands(week1):
    week1.write("rubric.csv", RUBRIC)
    edited, as_before = week1.declined("week1.zip out")
    week1.run(as_before)
    assert not shows_hidden_check(1)
    week1.run(edited)
    assert shows_hidden_check(1)


@pytest.mark.parametrize(
    "before, now, effect",
    [
        (RUBRIC, HIDING, "used: it now hides checks that it showed."),
        (HIDING, RUBRIC, "used: it now shows checks that it hid."),
        (HIDING, "lab,test\nhalf done", "used."),
    ],
    ids=["hides", "shows", "broken"],
)
def test_the_warning_tells_what_an_edit_of_the_rubric_does(teacher, before, now, effect):
    teacher.write("rubric.csv", before)
    teacher.run("week1.zip out --labs 1 --rubric rubric.csv")
    teacher.write("rubric.csv", now)
    assert effect in teacher.run("week2.zip out --labs 2")


@pytest.mark.parametrize("edited", [HIDING, RUBRIC.replace("60", "70")], ids=["hides", "points"])
def test_a_saved_copy_that_served_an_appeal_is_no_rubric_for_a_new_lab(teacher, edited):
    teacher.write("rubric.csv", RUBRIC)
    teacher.run("week1.zip out --labs 1 --rubric rubric.csv")
    teacher.write("rubric.csv", edited)
    _, as_before = teacher.declined("week1.zip out")
    teacher.run(as_before)
    teacher.run("week1.zip out")
    assert teacher.declined("week2.zip out --labs 2")[0].endswith("--rubric rubric.csv")


def test_a_check_that_was_hidden_in_the_usual_rubric_since_its_last_use_stays_hidden(teacher):
    teacher.write("rubric.csv", RUBRIC)
    teacher.write("appeal.csv", RUBRIC)
    teacher.run("week1.zip out --labs 1 --rubric rubric.csv")
    teacher.write("rubric.csv", HIDING)
    teacher.run("week1.zip out --rubric appeal.csv")
    hiding, _ = teacher.declined("week2.zip out --labs 2")
    teacher.run(hiding)
    assert not shows_hidden_check(2)


@next_stage
def test_an_edit_for_another_lab_is_confirmed_only_once(week1):
    week1.write("rubric.csv", HIDING.replace("results,60", "results,70"))
    week1.run("week2.zip out --labs 2 --rubric rubric.csv")
    week1.run("week1.zip out")
    assert week1.marks()["ann"] == ["60", "110"]


@pytest.mark.parametrize("choice", one_now("--reset rubric", "--rubric open.csv"))
def test_showing_an_earlier_lab_s_checks_shows_none_of_a_new_lab(week1, choice):
    week1.write("open.csv", RUBRIC)
    week1.run(f"week1.zip out {choice}")
    hiding, showing = week1.declined("week2.zip out --labs 2")
    assert showing.endswith(choice)
    week1.run(hiding)
    assert shows_hidden_check(1) and not shows_hidden_check(2)
    assert "rubric.csv would hide further checks" in week1.run("week1.zip out")


@next_stage
def test_a_late_student_s_map_and_packages_do_not_replace_those_of_the_class(week1):
    week1.run("week2.zip out --labs 2 --map map.csv --with six")
    put(week1.folder, work("late/cy/mine/", 2) | {"late.csv": "cy,2,mine\n"})
    week1.run("late out --labs 2 --map late.csv --with idna")
    week1.run("week2.zip out")
    assert week1.graded == 0


def test_the_copy_stands_in_for_a_file_that_is_gone(week1):
    os.remove("rubric.csv")
    assert "the saved copy of rubric.csv" in week1.run("week2.zip out --labs 2")
    assert not shows_hidden_check(2)
    shutil.rmtree("out/record/copies")
    assert week1.declined("week2.zip out")[0].endswith("--rubric FILE")


@next_stage
def test_a_rubric_from_a_pipe_is_kept(teacher):
    reader, writer = os.pipe()
    with open(writer, "w") as pipe:
        pipe.write(HIDING)
    with open(reader):
        teacher.run(f"week1.zip out --labs 1 --rubric /dev/fd/{reader}")
    teacher.run("week2.zip out --labs 2")
    assert not shows_hidden_check(1) and not shows_hidden_check(2)


@next_stage
def test_a_moved_course_follows_its_own_class_list(week1, monkeypatch, tmp_path_factory):
    week1.run("week1.zip out --roster class.csv")
    monkeypatch.chdir(shutil.copytree(".", tmp_path_factory.mktemp("moved") / "course"))
    Path("class.csv").write_text("Name,ID\nAnn,1\nCy,3\n")
    assert "class.csv, with your edits" in week1.run("week1.zip out")
    assert "Cy" in Path("out/gradebook.csv").read_text()


def test_the_roster_of_an_lms_is_never_taken_unasked(teacher):
    teacher.download("first.zip", moodle("Ann Lee_11"))
    teacher.download("second.zip", moodle("Ann Lee_21", 2))
    teacher.write("sheet.csv", worksheet(11))
    teacher.run("first.zip out --rubric rubric.csv --roster sheet.csv")
    assert teacher.declined("first.zip out")[0] == "first.zip out --roster sheet.csv"
    assert teacher.declined("second.zip out")[0] == "second.zip out --roster FILE"


@next_stage
def test_a_remembered_map_does_not_hide_an_appeal_with_another_layout(week1):
    week1.run("week2.zip out --labs 2 --map map.csv")
    put(week1.folder, work("appeal/ann/", 2))
    assert "changed from 60 to 100" in week1.run("appeal out --labs 2")


@pytest.mark.parametrize("choice, mark", [(0, "60"), (1, "100")], ids=["map", "no map"])
def test_a_remembered_map_passes_over_no_repair_in_another_folder(teacher, choice, mark):
    first = work("ann/old/", 2, 60), work("ann/draft/", 2, 0), work("bob/lab2/", 2)
    teacher.download("first.zip", *first)
    teacher.download("late.zip", *first, work("cy/lab2/", 2))
    teacher.download("appeal.zip", *first, work("ann/lab2/", 2))
    teacher.run("first.zip out --labs 2 --rubric rubric.csv --map map.csv")
    teacher.run("late.zip out --labs 2")
    commands = teacher.declined("appeal.zip out --labs 2")
    teacher.run(commands[choice])
    teacher.run("appeal.zip out")
    teacher.run("first.zip out")
    assert teacher.marks()["ann"] == [mark]


def test_a_package_that_cannot_be_installed_is_not_remembered(week1, monkeypatch):
    monkeypatch.setattr(cli, "_installer", lambda: ["false"])
    assert week1.stopped("week1.zip out --with nunpy") == []


@pytest.mark.parametrize("edit", one_now({"seed": "7"}, {"sede": 7}, {"rubric": "other.csv"}))
def test_a_mistake_in_the_settings_stops_the_run(week1, edit):
    settings = json.loads(Path("out/settings.json").read_text())
    settings["of_labs"]["1"] |= edit
    Path("out/settings.json").write_text(json.dumps(settings))
    [field] = edit
    said = week1.run("week1.zip out", status=2)
    assert "settings.json is damaged (of_labs: 1: " in said and field in said
    os.remove("out/settings.json")
    assert week1.declined("week1.zip out")[0].endswith("--rubric FILE")


def test_a_run_parses_its_rubric_once(teacher, monkeypatch):
    parsed = []
    rows = rubrics._rows
    monkeypatch.setattr(rubrics, "_rows", lambda path: parsed.append(path) or rows(path))
    teacher.run("week1.zip out --rubric rubric.csv")
    assert parsed == [Path("rubric.csv")]


@pytest.mark.parametrize(
    "fields, cells, is_hidden",
    [
        ("hidden", "yes", True),
        ("Public", "0", True),
        ("mode", "hidden", True),
        ("visibility,hidden", "visible,TRUE", True),
        ("hidden", "no", False),
        ("visible", "yes", False),
    ],
)
def test_a_further_column_that_hides_a_check_is_obeyed(teacher, fields, cells, is_hidden):
    teacher.write("rubric.csv", f"lab,test,points,{fields}\n1,start_is_acked,5,{cells}\n")
    assert "no effect" not in teacher.grade("week1.zip")
    assert ("include hidden checks" in (teacher.out / "ann/report.md").read_text()) == is_hidden


def test_a_blank_in_a_column_of_public_checks_stops_the_run(teacher):
    rows = "1,start_is_acked,5,yes\n1,file_is_saved,5,\n"
    teacher.write("rubric.csv", f"lab,test,points,public\n{rows}")
    assert "line 3: write yes or no" in teacher.grade("week1.zip", status=2)


def test_an_unclear_word_in_such_a_column_stops_the_run(teacher):
    teacher.write("rubric.csv", "lab,test,points,hidden\n1,start_is_acked,5,ja\n")
    assert "line 2: 'hidden' must be one of" in teacher.grade("week1.zip", status=2)


def test_any_other_unknown_field_is_named(teacher):
    teacher.write("rubric.csv", "lab,test,points,notes\n1,start_is_acked,5,ask Kim\n")
    assert "have no effect: 'notes'" in teacher.grade("week1.zip")


def test_an_older_out_asks_once_for_what_its_record_shows(teacher):
    teacher.resume("column_and_edition", "1.10.0")
    command = teacher.declined("week2.zip out")[0]
    command = command.replace("roster FILE", "roster class.csv").replace("FILE", "rubric.csv")
    said = teacher.run(command)
    assert "Lab 1 keeps its marks" in said and "task-edition: 1.3.0 (as before)" in said
    teacher.run("week1.zip out --labs 1")
    assert teacher.table()[:2] == [["Name", "ID", "Sockets", "Lab 1"], ["Ann", "1", "100", "60"]]
    assert not shows_hidden_check(1) and not shows_hidden_check(2)


@pytest.mark.parametrize("course", ["one_week/hidden checks", "seeded"])
def test_an_older_out_keeps_a_seed_only_if_it_was_given(teacher, course):
    teacher.resume(course, "1.10.0")
    assert ("seed: " in teacher.grade("week2.zip", "--labs", 2)) == (course == "seeded")


def test_an_older_out_names_the_options_that_its_record_may_not_show(teacher):
    teacher.resume("lab_2_first/edition", "1.10.0")
    assert "such as --task-edition or --with" in teacher.grade("week1.zip", "--labs", 1)


def test_an_older_out_asks_for_its_map(teacher):
    teacher.resume("lab_2_first/map", "1.10.0")
    assert teacher.declined("week2.zip out --labs 2 --rubric rubric.csv")[0].endswith("--map FILE")


@pytest.mark.parametrize("release", ["1.2.0", "1.5.0", "1.10.0"])
def test_an_older_out_of_the_built_in_rubric_goes_on_without_a_question(teacher, release):
    teacher.resume("without_options", release)
    assert "rubric: built-in" in teacher.run("week2.zip out")
