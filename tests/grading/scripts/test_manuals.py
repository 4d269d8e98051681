"""The `labs grade` examples of a release's manual give the same marks with it and with this tree.

Each command is typed exactly as it stands. Only the checks are faked: each reads its verdict from a
comment in the work.
"""

import json
import re
import shlex

import pytest

from tests.grading.samples import put, zipped
from tests.grading.scripts import graders
from tests.grading.scripts.graders import TODAY, V1_11
from tests.grading.term.works import CHECKS, canvas, work
from tests.support.marks import next_stage
from tests.support.releases import RELEASES, since, unpacked

V1_12 = "1.12.0"
MANUALS = [RELEASES[commit] for commit in since(V1_11)]
# These pages continue one semester. The examples of each other page begin in a new folder.
SEMESTER = "course.md", "reports.md", "settings.md", "rubric.md"
# Wrong results that a later release has corrected: the lines of summary.csv, then and now.
CORRECTED = {(V1_12, "labs grade appeal grades"): [("bob,100,", "bob,110,")]}

COUNTER = '''
from labtools.author import Lab, check
lab = Lab("counter", programs={"server": "server.py PORT"})
@check(points=10)
def counts(scene):
    """It counts."""
'''
RAFT = {"server.py": "# RequestVote AppendEntries\n", "client.py": ""}


def write_course(folder):
    """Write the files that the examples name. Ann's work and Bob's appeal are the same."""
    first, second = CHECKS[1]
    rubric = [{"lab": 1, "test": first, "points": 70}, {"lab": 1, "test": second, "points": 40}]
    put(folder, work("week1/ann/") | work("week1/bob/", 1, 0))
    put(folder, work("appeal/bob/"))
    put(folder / "week6/ann", RAFT)
    put(folder, work("submissions/ann/lab1/", 1, 60) | {"submissions/ann/counter/server.py": ""})
    files = {
        "class.csv": "Name,ID\nAnn,1\nBob,2\nCy,3\n",
        "export.csv": "Student,ID,SIS User ID,SIS Login ID,Section,Sockets (70)\nAnn,1,,ann,A,\n",
        "week2.zip": zipped(canvas("ann_1", 20, 2)),
        "rubric.json": json.dumps(rubric),
        "counter/checks.py": COUNTER,
        "counter/TASK.md": "# Counter\n",
        "counter/solution/server.py": "",
    }
    return put(folder, files)


def examples(release):
    """Return the commands of a release's manual, as one list for each new folder."""
    tree = unpacked(since(release)[0])
    by_page = {}
    for page in tree / "README.md", *sorted(tree.glob("docs/**/*.md")):
        commands = re.findall(r"(?m)^ {4}(labs grade .*?) *(?:#.*)?$", page.read_text("utf-8"))
        # This one needs a cluster of machines.
        if commands := [command for command in commands if "--scheduler" not in command]:
            by_page[page.name] = commands
    semester = [command for page in SEMESTER for command in by_page.pop(page)]
    return [semester, *by_page.values()]


def marks_after(command, grader, course):
    """Run a command; return its exit status, and each student's marks as a line."""
    status, said = grader.run_words(shlex.split(command)[2:], course)
    summary = course / "grades/summary.csv"
    assert summary.exists(), said
    header, *rows = (line.split(",") for line in summary.read_text("utf-8-sig").splitlines())
    return status, [",".join(row[: header.index("points")]) for row in rows]


def differences(manual, older, newer, folder):
    """Return, by command, the lines that differ between two graders."""
    found = {}
    for number, commands in enumerate(examples(manual)):
        theirs = write_course(folder / f"older{number}")
        ours = write_course(folder / f"newer{number}")
        for command in commands:
            old_status, old_lines = marks_after(command, older, theirs)
            new_status, new_lines = marks_after(command, newer, ours)
            assert new_status == old_status, command
            pairs = zip(old_lines, new_lines, strict=True)
            if changed := [(old, new) for old, new in pairs if old != new]:
                found[manual, command] = changed
    return found


@pytest.fixture(scope="module")
def trees():
    with graders.started(MANUALS) as started:
        yield started


@next_stage
@pytest.mark.parametrize("release", MANUALS)
def test_the_examples_of_a_release_s_manual_give_its_marks(trees, release, tmp_path):
    corrected = {key: lines for key, lines in CORRECTED.items() if key[0] == release}
    assert differences(release, trees[release], trees[TODAY], tmp_path) == corrected


@next_stage
def test_that_comparison_finds_the_appeal_that_1_12_did_not_regrade(trees, tmp_path):
    found = differences(V1_11, trees[V1_11], trees[V1_12], tmp_path)
    assert found == {(V1_11, "labs grade appeal grades"): [("bob,110,", "bob,100,")]}
