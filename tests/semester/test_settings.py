"""OUT remembers the options and their files, and a run that lacks one stops and names it."""

import json
import os
import re
import shutil
from pathlib import Path

import pytest

from labtools.grading.submissions import rubrics
from tests.grading.samples import put
from tests.semester.conftest import offered, shows_hidden_check
from tests.semester.works import HIDING, work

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
def teacher(teacher, monkeypatch, pip):
    """Ann hands in all her work each week, and has mended lab 1 after its deadline."""
    monkeypatch.chdir(teacher.folder)
    teacher.write("rubric.csv", HIDING)
    teacher.write("class.csv", "Name,ID,Sockets\nAnn,1,\nBob,2,\n")
    teacher.write("map.csv", "ann,2,old\n")
    teacher.write("decided.csv", "submission,lab,adjust\nann,2,-5\n")
    teacher.download("week1.zip", work("ann/lab1/", 1, 60))
    second = work("ann/lab2/", 2), work("ann/old/", 2, 60), work("bob/lab2/", 2)
    teacher.download("week2.zip", work("ann/lab1/"), *second)
    return teacher


def outcome(out):
    names = "gradebook.csv", "ann/report.html", "ann/results.json"
    return [Path(out, name).read_text("utf-8") for name in names]


def stored(out="out"):
    return json.loads(Path(out, "settings.json").read_text())


@pytest.mark.parametrize("forgotten", OPTIONS)
def test_a_week_without_an_option_ends_like_a_week_with_it(teacher, forgotten):
    everything = " ".join(OPTIONS.values())
    teacher.run(f"week1.zip out --labs 1 {everything}")
    shutil.copytree("out", "twin")
    teacher.run(f"week2.zip twin --labs 2 {everything}")
    said = teacher.run(f"week2.zip out --labs 2 {everything.replace(OPTIONS[forgotten], '')}")
    assert outcome("out") == outcome("twin")
    assert teacher.marks()["ann"] == ["60", "55"] and not shows_hidden_check(2)
    [line] = [line for line in said.splitlines() if "(as before)" in line or "(as for " in line]
    assert line.startswith(f"  {forgotten}")
    assert "--map ../map.csv, --seed 0, --with six" in teacher.section("settings")


def test_each_option_has_a_way_back_to_its_default(teacher):
    teacher.run(f"week1.zip out --labs 1 {' '.join(OPTIONS.values())}")
    resets = " ".join(f"--reset {name}" for name in ("labs", *OPTIONS))
    os.remove("decided.csv")
    teacher.run(f"week1.zip out {resets}")
    teacher.run(f"week1.zip twin {resets}")
    assert stored() | {"rubrics": []} == stored("twin") | {"rubrics": []}
    assert shows_hidden_check(1)
    assert "either --seed or" in teacher.stopped("week1.zip out --seed 1 --reset seed")


def test_the_file_has_only_what_was_given_and_says_what_was_typed(week1):
    week1.run("week2.zip out --labs 2 --seed 0")
    first, second = stored()["downloads"].values()
    rubric = first["options"]["1"]["rubric"]
    assert first == {
        "path": "../week1.zip",
        "labs": [1],
        "options": {"1": {"rubric": rubric, "typed": ["rubric"], "points": 100}},
    }
    inherited = {"rubric": rubric, "points": 100}
    assert second["options"] == {"2": inherited | {"seed": 0, "typed": ["seed"]}}
    assert rubric["path"] == "../rubric.csv" and Path("out", rubric["copy"]).read_text() == HIDING


@pytest.mark.parametrize(
    "edit", [{"seed": "7"}, {"sede": 7}, {"rubric": "other.csv"}, {"typed": [7]}]
)
def test_a_mistake_in_the_settings_stops_the_run_and_names_its_field(week1, edit):
    settings = stored()
    [download] = settings["downloads"].values()
    download["options"]["1"] |= edit
    Path("out/settings.json").write_text(json.dumps(settings))
    [field] = edit
    said = week1.stopped("week1.zip out")
    assert re.search(f"settings.json is damaged .*{field}", said)


def test_a_mistyped_out_is_called_new(week1):
    assert "oot is a new folder" in week1.run("week1.zip oot")
    assert "new folder" not in week1.run("week1.zip out")


# Which labs a download is for


def test_a_download_keeps_its_labs_under_another_name(week1):
    week1.run("week2.zip out --labs 2")
    os.replace("week2.zip", "week1.zip")
    assert "labs: 2 (as before)" in week1.run("week1.zip out")
    assert week1.marks()["ann"] == ["60", "100"]


def test_a_new_download_with_several_labs_and_no_labs_option_names_the_way_back(week1):
    said = week1.run("week2.zip out")
    assert "has graded labs 1 and 2" in said and offered(said) == ["--undo out"]
    assert week1.marks()["ann"] == ["60", "100"]
    assert "--undo" not in week1.run("week2.zip out")


def test_so_does_a_first_run_in_which_some_only_work_ahead(teacher):
    gap = '\nraise NotImplementedError("milestone 1")'
    starter = {name: text + gap for name, text in work("bob/lab2/", 2).items()}
    teacher.download("in.zip", work("ann/lab1/"), work("ann/lab2/", 2), work("bob/lab1/"), starter)
    assert offered(teacher.run("in.zip out")) == ["--undo out"]
    assert not offered(teacher.run("week2.zip other"))


def test_a_lab_that_the_remembered_labs_leave_out_is_named_until_it_has_marks(teacher):
    assert "also has" not in teacher.run("week2.zip out --labs 1")
    assert "give --labs 1,2" in teacher.run("week2.zip out")
    assert "also has lab 2" in teacher.section("review")
    teacher.run("week2.zip out --labs 2")
    assert "also has" not in teacher.run("week2.zip out")


@pytest.mark.parametrize("labs", ["", "--labs 2"])
def test_a_rubric_that_lacks_a_new_lab_stops_the_run(teacher, labs):
    teacher.write("first.csv", "lab,test,points\n1,start_is_acked,5\n")
    teacher.run("week1.zip out --rubric first.csv")
    assert "no check of lab 2: give another --rubric" in teacher.stopped(f"week2.zip out {labs}")
    teacher.download("late.zip", work("bob/"))
    teacher.run("late.zip out")
    assert teacher.marks()["bob"] == ["5"]


def test_a_rubric_of_a_lab_that_is_not_loaded_names_the_lab_that_it_lacks(week1):
    week1.write("rubric.csv", "lab,test,points\ncounter,counts,5\n")
    assert "has no check of lab 2" in week1.stopped("week2.zip out --labs 2")


# The files


def test_the_copy_stands_in_for_a_file_that_is_gone(week1):
    os.remove("rubric.csv")
    assert "the saved copy of rubric.csv" in week1.run("week2.zip out --labs 2")
    assert not shows_hidden_check(2)
    shutil.rmtree("out/record/copies")
    assert "give another --rubric" in week1.stopped("week2.zip out")


def test_a_half_edited_rubric_stops_only_a_new_lab(week1):
    week1.write("rubric.csv", "lab,test\nhalf done")
    week1.run("week1.zip out --reset labs")
    assert "That is the --rubric of an earlier run" in week1.stopped("week2.zip out --labs 2")


def test_a_rubric_from_a_pipe_is_kept(teacher):
    reader, writer = os.pipe()
    with open(writer, "w") as pipe:
        pipe.write(HIDING)
    with open(reader):
        teacher.run(f"week1.zip out --labs 1 --rubric /dev/fd/{reader}")
    teacher.run("week2.zip out --labs 2")
    assert not shows_hidden_check(1) and not shows_hidden_check(2)


def test_a_run_parses_its_rubric_once(teacher, monkeypatch):
    parsed = []
    rows = rubrics._rows
    monkeypatch.setattr(rubrics, "_rows", lambda path: parsed.append(path) or rows(path))
    teacher.run("week1.zip out --rubric rubric.csv")
    assert parsed == [Path("rubric.csv")]


@pytest.mark.parametrize(
    "option, content",
    [("map", "ann,1,lab1"), ("roster", "Name\nann\nbob")],
)
def test_a_remembered_file_that_is_broken_stops_the_run(teacher, option, content):
    teacher.write("table.csv", content)
    teacher.run(f"week1.zip out --{option} table.csv")
    teacher.write("table.csv", "submission,lab,path,adjust\nnobody,2,x,1\n")
    assert "earlier run" not in teacher.stopped(f"week2.zip out --{option} table.csv")
    assert f"or --reset {option}" in teacher.stopped("week2.zip out")
    teacher.run(f"week2.zip out --reset {option}")


# Maps and packages


def test_a_late_student_s_map_and_packages_do_not_replace_those_of_the_class(week1):
    week1.run("week2.zip out --labs 2 --map map.csv --with six")
    put(week1.folder, work("late/cy/mine/", 2) | {"late.csv": "cy,2,mine\n"})
    week1.run("late out --labs 2 --map late.csv --with idna")
    week1.run("week2.zip out")
    assert week1.graded == 0


def test_a_remembered_map_does_not_hide_an_appeal_with_another_layout(week1):
    week1.run("week2.zip out --labs 2 --map map.csv")
    put(week1.folder, work("appeal/ann/", 2))
    assert "changed from 60 to 100" in week1.run("appeal out --labs 2")


@pytest.mark.parametrize("choice, mark", [("--map map.csv", "60"), ("--reset map", "100")])
def test_a_remembered_map_passes_over_no_repair_in_another_folder(teacher, choice, mark):
    first = work("ann/old/", 2, 60), work("ann/draft/", 2, 0)
    teacher.download("first.zip", *first, work("bob/lab2/", 2))
    teacher.download("appeal.zip", *first, work("ann/lab2/", 2))
    teacher.run("first.zip out --labs 2 --rubric rubric.csv --map map.csv")
    assert "ann has changed, but not in the folder" in teacher.stopped("appeal.zip out --labs 2")
    for command in f"appeal.zip out --labs 2 {choice}", "appeal.zip out", "first.zip out":
        teacher.run(command)
    assert teacher.marks()["ann"] == [mark]


def test_a_remembered_map_does_not_stop_a_repository_that_brings_a_new_lab(teacher):
    first = work("ann/old/", 2, 60), work("ann/lab2/", 2, 0)
    teacher.download("first.zip", *first)
    teacher.download("second.zip", *first, work("ann/lab1/"))
    teacher.run("first.zip out --rubric rubric.csv --map map.csv")
    teacher.run("second.zip out")
    assert teacher.marks()["ann"] == ["100", "60"]


def test_last_week_s_map_does_not_take_this_week_s_folder_for_last_week_s_lab(teacher):
    teacher.write("map.csv", "ann,1,final\n")
    teacher.download("week1.zip", work("ann/final/", 1, 60), work("bob/"))
    teacher.download("week2.zip", work("ann/final/", 2), work("bob/", 2))
    teacher.run("week1.zip out --rubric rubric.csv --map map.csv")
    teacher.run("week2.zip out")
    assert teacher.marks()["ann"] == ["60", "100"]


def test_a_package_that_cannot_be_installed_is_not_remembered(week1, pip):
    pip.returncode = 1
    assert "could not install nunpy" in week1.stopped("week1.zip out --with nunpy")


def test_a_cluster_does_not_go_without_the_packages_of_the_class(week1):
    pytest.importorskip("distributed")
    week1.run("week1.zip out --with six")
    assert "give --reset with" in week1.stopped("week1.zip out --scheduler tls://127.0.0.1:1")
