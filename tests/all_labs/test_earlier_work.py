"""What students and teachers made with the course of an earlier release keeps its marks."""

import json
import re
import shutil

import pytest

from labtools.catalog import label
from labtools.grading.submissions import read_rubric
from tests.grading.samples import put
from tests.grading.scripted import SCRIPTED, scores
from tests.grading.term.works import RUBRIC, canvas
from tests.support.releases import (
    each_format_in_ci,
    first_and_last_in_ci,
    labs_since,
    plain_of,
    since,
    unpacked,
)
from tests.tools.commands import labs, python, score

pytestmark = pytest.mark.slow


def rubric_of(release, folder):
    assert labs("rubric", folder / "rubric.json", cwd=unpacked(release)).returncode == 0
    return folder / "rubric.json"


@pytest.mark.parametrize("lab, release", labs_since("1.1.0"))
def test_a_plain_solution_has_all_points_of_its_first_milestone(lab, release, tmp_path):
    folder = unpacked(release) / "labtools/grading/rubric"  # Later ones have no such folder.
    rubric = rubric_of(release, tmp_path) if release in since("1.2.0") else folder
    done = labs("check", lab, plain_of(release, lab), "--rubric", rubric, "--milestone", 1)
    points, most = score(done)
    assert done.returncode == 0 and points == most > 0, done.stdout


@pytest.mark.parametrize("release", each_format_in_ci(since("1.1.0")))
def test_a_rubric_keeps_each_of_its_checks_with_its_points(release, tmp_path):
    path = rubric_of(release, tmp_path)
    rows = json.loads(path.read_bytes())
    written = {(str(row["lab"]), row["test"]): row["points"] for row in rows}
    assert {(label(row.lab), row.test): row.points for row in read_rubric(path)} == written


@pytest.mark.parametrize("release", first_and_last_in_ci(since("1.1.0")))
def test_work_in_a_kit_gets_the_same_mark_from_the_kit_and_from_today_s_grader(release, tmp_path):
    kit = tmp_path / "class/ann"
    old = unpacked(release)
    rows = [{"lab": 4, "test": f"{side}_reverses", "points": 3} for side in ("server", "client")]
    (tmp_path / "short.json").write_text(json.dumps(rows))
    assert labs("kit", kit, "--rubric", tmp_path / "short.json", cwd=old).returncode == 0
    shutil.copytree(plain_of(release, "4"), kit / "lab4", dirs_exist_ok=True)
    assert score(labs("check", 4, "lab4", cwd=kit)) == (6, 6)
    rubric = kit / "labtools/grading/rubric/rubric.json"
    options = "--labs", 4, "--rubric", rubric, "--no-sandbox"
    done = labs("grade", kit.parent, tmp_path / "out", *options)
    assert done.returncode == 0, done.stderr
    assert scores(tmp_path / "out") == {"ann": 6}


@pytest.mark.parametrize("release", first_and_last_in_ci(since("1.2.0")))
def test_a_teacher_s_lab_is_still_sound(release, tmp_path):
    assert labs("author", "new", tmp_path / "mylab", cwd=unpacked(release)).returncode == 0
    done = labs("author", "check", tmp_path / "mylab")
    assert done.returncode == 0 and "passes every check: 100" in done.stdout, done.stdout


@pytest.mark.parametrize("release", since("1.3.0"))
def test_a_teacher_s_variation_gives_its_solution_the_same_mark(release, tmp_path):
    lab = tmp_path / "mylab"
    assert labs("author", "new", lab, "--example", "raft", cwd=unpacked(release)).returncode == 0
    for path in lab / "checks.py", lab / "solution/node.py":  # Its own timeouts take minutes.
        source = path.read_text()
        # Up to 1.7.0, the election timeout and the heartbeat are on one line.
        source, count = re.subn(r"(?s)= \(2, 4\)(.*?)0\.5", r"= (0.4, 0.8)\g<1>0.1", source)
        assert count == 1
        path.write_text(source)
    done = labs("check", lab, lab / "solution")
    assert score(done) == (100, 100), done.stdout


@pytest.mark.parametrize("release", each_format_in_ci(since("1.2.0")))
def test_a_term_goes_on_with_the_marks_and_overrides_of_its_record(release, tmp_path):
    def grade(week, **where):
        words = tmp_path / week, tmp_path / "out", "--rubric", tmp_path / "rubric.csv"
        done = python("-c", SCRIPTED, *words, **where)
        assert done.returncode == 0, done.stderr
        return scores(tmp_path / "out")

    put(tmp_path / "week1", canvas("ann_1", 10) | canvas("bob_2", 11))
    put(tmp_path / "week2", canvas("ann_1", 20, 2))
    overrides = "submission,lab,adjust,comment\nbob,1,-10,Late\n"
    put(tmp_path, {"rubric.csv": RUBRIC, "out/overrides.csv": overrides})
    assert grade("week1", cwd=unpacked(release)) == {"ann_1": 100, "bob_2": 90}
    assert grade("week2") == grade("week1") == {"ann_1": 200, "bob_2": 90}
