"""What students and teachers made with the course of an earlier release keeps its marks."""

import json
import re

import pytest

from labtools.catalog import label
from labtools.grading.submissions import read_rubric
from tests.semester.released import releases_since, unpack_handout
from tests.support.releases import LATEST, RELEASES, labs_since, plain_of, unpacked
from tests.tools.commands import labs, score


def rubric_of(release, folder):
    return unpack_handout(release, "rubric", folder) / "rubric.json"


@pytest.mark.slow
@pytest.mark.parametrize("lab, commit", labs_since("1.1.0"))
def test_a_plain_solution_has_all_points_of_its_first_milestone(lab, commit, tmp_path):
    """It stands for right work on that edition of the task, and comes from git's history."""
    if RELEASES[commit] == "1.1.0":
        rubric = unpacked(commit) / "labtools/grading/rubric"  # a file for each lab
    else:
        rubric = rubric_of(RELEASES[commit], tmp_path)
    done = labs("check", lab, plain_of(commit, lab), "--rubric", rubric, "--milestone", 1)
    points, most = score(done)
    assert done.returncode == 0 and points == most > 0, done.stdout


@pytest.mark.parametrize("release", releases_since("1.1.0"))
def test_a_rubric_keeps_each_of_its_checks_with_its_points(release, tmp_path):
    path = rubric_of(release, tmp_path)
    rows = json.loads(path.read_bytes())
    written = {(str(row["lab"]), row["test"]): row["points"] for row in rows}
    assert {(label(row.lab), row.test): row.points for row in read_rubric(path)} == written


@pytest.mark.slow
def test_a_teacher_s_lab_is_still_sound(tmp_path):
    lab = unpack_handout(RELEASES[LATEST], "own_lab", tmp_path / "own_lab")
    done = labs("author", "check", lab)
    assert done.returncode == 0 and "passes every check: 100" in done.stdout, done.stdout


@pytest.mark.slow
def test_a_teacher_s_variation_gives_its_solution_the_same_mark(tmp_path):
    lab = unpack_handout(RELEASES[LATEST], "variation", tmp_path / "variation")
    for path in lab / "checks.py", lab / "solution/node.py":  # Its own timeouts take minutes.
        source = path.read_text()
        source, count = re.subn(r"(?s)= \(2, 4\)(.*?)0\.5", r"= (0.4, 0.8)\g<1>0.1", source)
        assert count == 1
        path.write_text(source)
    done = labs("check", lab, lab / "solution")
    assert score(done) == (100, 100), done.stdout
