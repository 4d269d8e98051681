"""A missing file of a lab is named as a file, and never offered as a package to install."""

from dataclasses import replace

import pytest

from labtools.catalog import ROOT
from labtools.datatypes.jobs import Outcome
from labtools.grading.engine.grade import Grader
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.marks import Sheet
from labtools.grading.reports import gradescope, words
from labtools.grading.submissions import Submission, own_modules
from labtools.semester.overrides import holds
from labtools.semester.reports import review
from tests.grading.samples import lab, lab_files, put, result
from tests.grading.scripted import ScriptedMachine, lab1

STARTER_MODULES = {path.stem for path in ROOT.glob("lab0*/plain*/*.py") if "_pb2" not in path.name}


def told(top, module):
    """Return the teacher's reasons, the student's next step, the packages, and if it is judged."""
    graded = lab(result("acks", "blocked"), fault=f"No module named '{module}'")
    graded.notes = own_modules.notes(graded, top, top)
    sheet = Sheet.of(Submission("ann", top), [graded])
    [mark] = sheet.marks.values()
    packages = review.undecided_packages([sheet])
    return (
        "\n".join([holds.lacks(mark), *graded.notes]),
        words.first_step(graded),
        list(packages),
        sheet.judged,
    )


def assert_is_named(top, module, file):
    reasons, step, packages, _ = told(top, module)
    assert f"missing file: {file}" in reasons and file in step
    assert "--with" not in reasons and not packages


@pytest.mark.parametrize("module", sorted(STARTER_MODULES))
def test_no_file_of_our_starters_is_a_package(tmp_path, module):
    assert_is_named(tmp_path, module, f"{module}.py")


@pytest.mark.parametrize("module", ["election", "numpy", "utils", "a_pb2"])
def test_the_mark_waits_for_the_teacher_whatever_the_name(tmp_path, module):
    assert not told(tmp_path, module)[3]


@pytest.mark.parametrize(
    "place, file", [("old/disk.py", "disk.py"), ("Disk.py", "disk.py"), ("a/disk/io.py", "disk/")]
)
def test_a_file_elsewhere_in_the_submission_is_no_package(tmp_path, place, file):
    assert_is_named(put(tmp_path, {place: ""}), "disk", file)
    assert f"has it as {place.removesuffix('/io.py')}" in told(tmp_path, "disk")[0]


@pytest.mark.parametrize("place", ["solution/disk.py", "given/lib/disk.py", "TASK.md"])
def test_a_file_of_a_teacher_s_lab_is_no_package(tmp_path, monkeypatch, place):
    own = replace(known.get(1), folder=put(tmp_path / "own", {place: "Hand in `disk.py`."}))
    monkeypatch.setattr(known, "get", lambda lab: own)
    assert_is_named(put(tmp_path / "ann", {"server.py": ""}), "disk", "disk.py")


def test_a_package_in_the_student_s_environment_is_still_a_package(tmp_path):
    put(tmp_path, {"env/lib/site-packages/yaml/__init__.py": "", "yaml/ports.yml": ""})
    assert told(tmp_path, "yaml")[2] == ["pyyaml"]


def test_the_grader_looks_for_the_file(tmp_path):
    put(lab1(tmp_path / "lab1").parent, {"old/disk.py": ""})
    gate = Outcome("failed", seen="No module named 'disk'", certain=True)
    [graded] = Grader(ScriptedMachine(gate=[gate]), Options([1], [])).grade(tmp_path)
    assert own_modules.noted(graded) == {"disk": "disk.py"}
    assert "Missing file: disk.py" in gradescope([graded])["output"]


def test_a_missing_proto_is_named(tmp_path):
    assert_is_named(tmp_path, "raft_pb2", "raft.proto")
    graded = lab(fault="there is no RPC RequestVote")
    assert own_modules.notes(graded, put(tmp_path, lab_files(6)), tmp_path) == []
    (tmp_path / "raft.proto").unlink()
    graded.notes = own_modules.notes(graded, tmp_path, tmp_path)
    assert graded.notes == ["The lab's folder lacks raft.proto"]
    assert not Sheet.of(Submission("ann", tmp_path), [graded]).judged
