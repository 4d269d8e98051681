"""`labs kit`: what it holds, what it must not hold, and that it works on its own."""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
import zipfile
from pathlib import Path

import pytest
import yaml

from labtools.__main__ import main
from labtools.catalog import OPTIONAL, REQUIRED, ROOT, slug
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.grading.loader import known
from labtools.grading.runner import given_lines
from labtools.grading.runner.source import Sources
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric
from tests.grading.scripted import write_rubric
from tests.simulation.planted import CASES, planted
from tests.tools.commands import labs, python, score

ROWS = [
    {"lab": 4, "test": "server_reverses", "points": 7},
    {"lab": 4, "test": "server_splits", "points": 3, "name": "Secret", "visibility": "hidden"},
    {"lab": 4, "test": "client_reverses", "points": 0, "name": "With ours", "reference": True},
]


@pytest.fixture
def rubric(tmp_path):
    (tmp_path / "rubric.json").write_text(json.dumps(ROWS))
    return str(tmp_path / "rubric.json")


@pytest.fixture
def kit(tmp_path, rubric):
    main(["kit", str(tmp_path / "kit"), "--rubric", rubric])
    return tmp_path / "kit"


def job_of(kit):
    return yaml.safe_load((kit / ".github/workflows/check.yml").read_text())["jobs"]["lab"]


def run_step(kit, step, lab):
    """Run a step of the workflow as GitHub does; return its exit status."""
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    environment = {**os.environ, "LAB": lab, "GITHUB_STEP_SUMMARY": "summary", "PATH": path}
    command = ["bash", "-eo", "pipefail", "-c", step["run"]]
    return subprocess.run(command, cwd=kit, env=environment).returncode


def autograde(root):
    """Run the autograder.zip in a folder on the submission beside it; return its results."""
    shutil.unpack_archive(root / "autograder.zip", root / "source")
    command = (root / "source/run_autograder").read_text().partition("bin/python")[2].split()
    python(*command, "--root", root, cwd=root / "source")
    return json.loads((root / "results/results.json").read_text())


def texts(folder, pattern="**/*"):
    files = [path for path in folder.glob(pattern) if path.is_file()]
    return [path.read_text() for path in files if path.suffix != ".png"]


def passages(sources):
    """Return each run of five lines of code."""
    found = set()
    for source in sources:
        lines = [line.strip() for line in source.splitlines()]
        long_lines = [line for line in lines if len(line) > 8]
        code = [line for line in long_lines if not line.startswith(("#", "import ", "from "))]
        found.update(zip(*(code[first:] for first in range(5)), strict=False))
    return found


def test_a_kit_has_no_passage_of_a_solution(tmp_path):
    main(["kit", str(tmp_path), "--labs", "1,2,3,4,5,6,6b,6c"])
    secret = passages(texts(ROOT, "lab0*/*.py"))
    secret -= passages(texts(ROOT, "lab0*/web_server.py"))  # It is part of no task.
    for lab in (*REQUIRED, *OPTIONAL):
        secret |= passages(starter(lab, 9).values()) - passages(starter(lab).values())
    assert secret & passages(texts(ROOT, "lab0*/plain*/*.py"))
    assert not secret & passages(texts(tmp_path))


def test_a_kit_lists_only_lines_that_its_starters_have(tmp_path):
    main(["kit", str(tmp_path), "--labs", "1,2,3,4,5,6,6b,6c"])
    for lab in (*REQUIRED, *OPTIONAL):
        listing = tmp_path / "labtools" / given_lines.IN_KIT.format(lab=lab)
        listed = {tuple(row) for row in json.loads(listing.read_text())}
        handed_out = Sources(tmp_path / slug(lab))
        further = listed - given_lines.given_lines(known.get(lab), handed_out)
        # The files that a student copies from an earlier lab get other numbers for their gaps.
        assert listed and all("NotImplementedError" in text for _, text in further)


@pytest.mark.slow
def test_a_kit_has_no_hidden_row(kit):
    assert not [text for text in texts(kit) if "Secret" in text]
    task = (kit / "lab4/TASK.md").read_text()
    assert "`server_reverses`" in task and "server_splits" not in task
    listed = labs("check", 4, "--list", "-v", cwd=kit).stdout
    assert "How lab 4 is checked" in listed
    assert "server_reverses" in listed and "server_splits" not in listed
    assert "With ours (run by the teacher)" in listed
    assert "- Lab 4: With ours" in (kit / "README.md").read_text()


@pytest.mark.slow
def test_a_kit_checks_a_solution_from_its_own_folder(kit):
    write_missing(starter(4, 1), kit / "mine")
    done = labs("check", 4, "mine", "--milestone", 1, cwd=kit)
    assert (done.returncode, score(done)) == (0, (7, 7)), done.stdout


# `labs check`, whose traced run gets all the time that it needs.
UNHURRIED = """import sys
from labtools.grading.commands import check_lab
check_lab._TRACE_TIME = 600.0
sys.exit(check_lab.main(sys.argv[1:]))
"""


@pytest.mark.slow
def test_a_kit_shows_the_same_lines_of_a_student_as_the_project(tmp_path):
    main(["kit", str(tmp_path / "kit"), "--labs", "5"])
    right = "a < k <= b if a < b else k > a or k <= b"
    wrong = "a < k < b if a < b else k > a or k < b"
    files = starter(5, 9)
    # Without the examples, which would be shown in place of the lines.
    files["Node.py"] = files["Node.py"].replace(right, wrong).replace(">>>", "   ")
    write_missing(files, tmp_path / "work")
    arguments = 5, tmp_path / "work", "--only", "save_goes_to_the_owner", "--seed", 1
    environment = os.environ | {"COLUMNS": "300", "LINES": "40"}
    shown = []
    for project in ROOT, tmp_path / "kit":
        done = python("-c", UNHURRIED, *arguments, cwd=project, env=environment)
        brief = done.stdout.rpartition("What Node.py ran")[2]
        assert wrong in brief.partition("calls stub()")[0], done.stdout
        shown.append(re.findall(r"(?m)^ +(\d+)  ", brief))
    assert shown[0] == shown[1]


@pytest.mark.slow
def test_in_a_kit_full_marks_for_raft_lead_to_a_search_that_runs_there(tmp_path):
    rubric = tmp_path / "rubric.json"
    rubric.write_text(json.dumps([{"lab": 6, "test": "one_vote_in_a_term", "points": 1}]))
    kit = tmp_path / "kit"
    main(["kit", str(kit), "--rubric", str(rubric)])
    assert "simulate" not in labs("check", 6, "lab6", cwd=kit).stdout
    write_missing(starter(6, 9), kit / "mine")
    last_line = labs("check", 6, "mine", cwd=kit).stdout.splitlines()[-1]
    assert last_line == "To search for bugs of timing: python -m labtools simulate mine"
    done = labs("simulate", "mine", "--seconds", 1, cwd=kit)
    assert done.returncode == 0 and done.stdout.startswith("Nothing found in mine")


@pytest.mark.slow
def test_the_workflow_of_a_kit_fails_for_a_starter_and_shows_the_report(kit):
    job = job_of(kit)
    steps = {step.get("name"): step for step in job["steps"]}
    (lab,) = job["strategy"]["matrix"]["lab"]
    for name, status in ("Check", 1), ("Show the report", 0):
        assert run_step(kit, steps[name], lab) == status
    assert steps["Show the report"]["if"] == "always()"
    assert "0 of 7" in (kit / "summary").read_text()
    assert 'class="diagram' in (kit / "report.html").read_text()


@pytest.mark.slow
def test_the_zip_for_gradescope_grades_with_the_hidden_rows(tmp_path, rubric):
    main(["kit", "--gradescope", str(tmp_path), "--rubric", rubric])
    with zipfile.ZipFile(tmp_path / "autograder.zip") as archive:
        for name in "setup.sh", "run_autograder":
            assert archive.getinfo(name).external_attr >> 16 & 0o777 == 0o755
    write_missing(starter(4, 9), tmp_path / "submission")
    assert autograde(tmp_path)["score"] == 10


@pytest.fixture
def simulating(tmp_path):
    """Return the options of a kit that simulates, and has one check of lab 6."""
    rubric = write_rubric(tmp_path / "rubric.json", 6, old_terms_are_refused=10)
    return "--rubric", str(rubric), "--simulate"


def test_a_workflow_searches_only_raft_and_only_if_asked(tmp_path):
    main(["kit", str(tmp_path / "plain"), "--labs", "1,6,6b"])
    main(["kit", str(tmp_path / "asked"), "--labs", "1,6,6b", "--simulate"])
    *usual, search = job_of(tmp_path / "asked")["steps"]
    assert usual == job_of(tmp_path / "plain")["steps"]
    assert '["6", "6b"]' in search["if"] and search["continue-on-error"]


@pytest.mark.slow
def test_the_workflow_of_a_kit_shows_a_finding(tmp_path, simulating):
    kit = tmp_path / "kit"
    main(["kit", str(kit), *simulating])
    shutil.copytree(planted(tmp_path, CASES["l6-no-lock"]), kit / "lab6", dirs_exist_ok=True)
    assert run_step(kit, job_of(kit)["steps"][-1], "6") == 1
    summary = (kit / "summary").read_text()
    assert (
        "\n    FAIL  " in summary and "python -m labtools simulate lab6 --lab 6 --seed" in summary
    )


@pytest.mark.slow
def test_the_zip_for_gradescope_shows_a_finding_that_costs_nothing(tmp_path, simulating):
    main(["kit", "--gradescope", str(tmp_path), *simulating])
    planted(tmp_path / "submission", CASES["l6-no-lock"])
    results = autograde(tmp_path)
    assert results["score"] == 10
    assert results["tests"][-1]["output"].startswith("FAIL  ")


def test_other_machines_are_given_the_python_that_the_project_requires():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    required = project["requires-python"].removeprefix(">=")
    templates = ROOT / "labtools/course/templates"
    files = [templates / f"{name}.j2" for name in ("README.md", "check.yml", "setup.sh")]
    for file in *files, *ROOT.glob(".github/workflows/*.yml"):
        assert set(re.findall(r"(?<![\d.])3\.\d+", file.read_text())) == {required}, file


def test_the_written_rubric_is_the_default_one(tmp_path):
    main(["rubric", str(tmp_path / "mine.json")])
    assert read_rubric(tmp_path / "mine.json") == read_rubric(DEFAULT_RUBRIC)


@pytest.mark.parametrize(
    "chosen, folders, left_out",
    [
        (["--labs", "6,6b"], "lab6 lab6b", ""),
        (["--labs", "1,6c"], "lab1 lab6c", ""),
        ([], "lab1 lab2 lab3 lab4 lab5 lab6", "6b, 6c"),
    ],
)
def test_a_kit_has_the_labs_of_its_rubric_or_names_them(
    tmp_path, capsys, chosen, folders, left_out
):
    main(["rubric", str(tmp_path / "mine.json"), *chosen])
    main(["kit", str(tmp_path / "kit"), "--rubric", str(tmp_path / "mine.json")])
    tasks = tmp_path.glob("kit/*/TASK.md")
    assert sorted(task.parent.name for task in tasks) == folders.split()
    said = capsys.readouterr().err
    if left_out:
        assert f"left out lab {left_out} of" in said
    else:
        assert not said


def test_a_kit_says_that_it_needs_the_folder_of_a_teacher_s_lab(tmp_path, capsys):
    rubric = tmp_path / "mine.csv"
    rubric.write_text("lab,test,points\nchess,moves,5\n4,server_reverses,7\n")
    main(["kit", str(tmp_path / "kit"), "--rubric", str(rubric)])
    assert "left out lab chess of" in capsys.readouterr().err
    main(["kit", str(tmp_path / "chosen"), "--rubric", str(rubric), "--labs", "4"])
    assert "left out" not in capsys.readouterr().err
    rubric.write_text("lab,test,points\nchess,moves,5\n")
    with pytest.raises(SystemExit):
        main(["kit", str(tmp_path / "own"), "--rubric", str(rubric)])
    assert "lab chess: name its folder in --labs" in capsys.readouterr().err


def test_a_kit_of_a_rubric_without_caps_says_so(tmp_path, capsys):
    rubric = tmp_path / "short.csv"
    rubric.write_text("lab,test,points\n2,client_prints_all_results,18\n")
    main(["kit", str(tmp_path / "kit"), "--rubric", str(rubric)])
    assert "has no cap for lab 2," in capsys.readouterr().err
