"""What students and teachers made with the course of release fd99408 keeps its marks."""

import json
import shutil

import pytest

from tests.support.releases import unpacked
from tests.tools.commands import labs, score

pytestmark = pytest.mark.slow
RELEASE = "fd99408"


def plain(lab):
    return unpacked(RELEASE) / f"labtools/course/plain/lab{lab}"


@pytest.mark.parametrize("lab", ["1", "2", "3", "4", "5", "6", "6b"])
def test_a_plain_solution_has_all_points_of_its_first_milestone(lab):
    rubric = unpacked(RELEASE) / "labtools/grading/rubric"
    done = labs("check", lab, plain(lab), "--rubric", rubric, "--milestone", 1)
    points, most = score(done)
    assert done.returncode == 0 and points == most > 0, done.stdout


def test_work_in_a_kit_gets_the_same_mark_from_the_kit_and_from_today_s_grader(tmp_path):
    kit, old = tmp_path / "class/ann", unpacked(RELEASE)
    rows = [{"lab": 4, "test": f"{side}_reverses", "points": 3} for side in ("server", "client")]
    (tmp_path / "short.json").write_text(json.dumps(rows))
    assert labs("kit", kit, "--rubric", tmp_path / "short.json", cwd=old).returncode == 0
    shutil.copytree(plain(4), kit / "lab4", dirs_exist_ok=True)
    assert score(labs("check", 4, "lab4", cwd=kit)) == (6, 6)
    rubric = kit / "labtools/grading/rubric/rubric.json"
    done = labs("grade", kit.parent, tmp_path / "out", "--labs", 4, "--rubric", rubric)
    assert done.returncode == 0, done.stderr
    assert json.loads((tmp_path / "out/ann/results.json").read_bytes())["score"] == 6
