"""An untouched starter never replaces a student's own programs, and work on a starter does."""

import pytest

from labtools.catalog import DURABILITY, PACKAGE, REPLICATION, label, parse_lab
from labtools.course.starter import starter
from labtools.grading.loader import known
from labtools.grading.submissions import find
from labtools.semester.downloads import starters
from labtools.semester.storage.record import Semester
from tests.grading.samples import put
from tests.semester.released import releases_since, unpack_handout
from tests.support.edits import copy_to_edit

SOLVED = 9  # a milestone after the last


def hand_in(teacher, lab, files, counts=True):
    """Grade a new download with Ann's folder, and check whether that becomes her submission."""
    own = known.get(lab)
    check = next(iter(own.checks))
    teacher.write("rubric.csv", f"lab,test,points\n{label(lab)},{check},5\n")
    earlier_downloads = list(teacher.folder.glob("*.zip"))
    name = f"{len(earlier_downloads)}.zip"
    subs = teacher.download(name, {f"ann/{file}": files[file] for file in files})
    teacher.grade(subs, "--labs", own.folder or label(lab), status=0 if counts else 2)
    with Semester(teacher.out) as term:
        assert term.accounts["ann"].current[lab].receipt.place.endswith(name) == counts
    assert ("the submission before it counts" in teacher.section("review")) != counts


def as_on_windows(files):
    return {name: ("\ufeff" + files[name].replace("\n", "\r\n")).encode() for name in files}


@pytest.mark.parametrize("lab", [6, REPLICATION])
@pytest.mark.parametrize("milestone", [0, 1], ids=["untouched", "with lab 6 copied"])
@pytest.mark.parametrize("saved", [dict, as_on_windows])
def test_the_starter_of_6b_replaces_neither_6b_nor_6(teacher, lab, milestone, saved):
    hand_in(teacher, lab, starter(lab, SOLVED))
    hand_in(teacher, lab, saved(starter(REPLICATION, milestone)), counts=False)


def test_the_starter_of_6c_with_the_copies_of_6b_replaces_nothing(teacher):
    solved = starter(DURABILITY, SOLVED)
    copies = {name: solved[name] for name in ("election.py", "replication.py")}
    hand_in(teacher, DURABILITY, solved)
    hand_in(teacher, DURABILITY, starter(DURABILITY) | copies, counts=False)


def test_work_on_6b_replaces_a_better_submission(teacher):
    solved = starter(REPLICATION, SOLVED)
    begun = starter(REPLICATION, 1)
    begun["server.py"] = begun["server.py"].replace(
        'raise NotImplementedError("milestone 2")', "pass", 1
    )
    without_copy = solved | {"election.py": starter(REPLICATION)["election.py"]}
    for files in solved, begun, without_copy:
        hand_in(teacher, REPLICATION, files)


def test_6b_with_only_its_first_milestone_is_graded_beside_lab_6(teacher):
    rows = (f"{label(lab)},{next(iter(known.get(lab).checks))},5\n" for lab in (6, REPLICATION))
    teacher.write("rubric.csv", "lab,test,points\n" + "".join(rows))
    put(teacher.folder / "subs/ann/lab6", starter(6, SOLVED))
    put(teacher.folder / "subs/ann/lab6b", starter(REPLICATION, 1))
    teacher.grade("subs", "--labs", "6,6b")
    assert teacher.marks() == {"ann": ["5", "5"]}


def test_a_starter_does_not_replace_work_that_has_left_the_first_gap_open(teacher):
    partial = starter(2, SOLVED) | {"client.py": starter(2)["client.py"]}
    hand_in(teacher, 2, starter(2))
    hand_in(teacher, 2, partial)
    hand_in(teacher, 2, starter(2) | {"notes.py": ""}, counts=False)


@pytest.mark.parametrize("saved", [dict, as_on_windows])
@pytest.mark.parametrize("file", ["server.py", "rules.py"])
def test_a_teacher_s_starter_needs_no_gap_that_raises(teacher, monkeypatch, file, saved):
    monkeypatch.setattr(known, "_loaded", dict(known._loaded))
    folder = copy_to_edit(PACKAGE / "course/examples/nim", teacher.folder / "nim")
    gap = "def move():\n    # Milestone 1: move.\n    return 1\n    # End. Starter: pass\n"
    put(folder / "solution", {"server.py": "import rules\n"} | {file: gap})
    lab = known.load(folder).id
    solved = starter(lab, SOLVED)
    untouched = starter(lab)
    begun = untouched | {file: untouched[file] + "    return 2\n"}
    hand_in(teacher, lab, solved)
    hand_in(teacher, lab, saved(untouched), counts=False)
    hand_in(teacher, lab, begun)


@pytest.mark.parametrize("release", releases_since("1.1.0"))
def test_the_starters_of_each_release_are_known(tmp_path, release):
    for folder in list(unpack_handout(release, "starters", tmp_path / "all").iterdir()):
        submission = tmp_path / folder.name
        copy_to_edit(folder, submission / folder.name)
        found = find(submission)
        assert parse_lab(folder.name.removeprefix("lab")) in found
        for found_lab in found.values():
            sources = {path.name: path.read_text("utf-8") for path in found_lab.folder.glob("*.py")}
            assert starters.is_starter(found_lab, sources), folder.name
