"""A release's own checks, copied into a teacher's lab, give its plain solutions the same marks.

Between them they use nearly all that a teacher's lab can use, so they show a change of behaviour
that a comparison of names misses. In its release, each plain solution had 100 of 100 points.
"""

import shutil

import pytest

from tests.support.marks import named_rows_in_ci
from tests.support.releases import LATEST, labs_since, plain_of, since, unpacked
from tests.tools.commands import labs, score

pytestmark = pytest.mark.slow
ROWS = [(f"{lab}-{release}", lab, release) for lab, release in labs_since("1.2.0")]
# The first and the last release, with labs that have no timers which a busy machine could starve.
IN_CI = f"2-{since('1.2.0')[0]}", f"4-{LATEST}"
CHECKS = """
import dataclasses, pathlib, sys

sys.path.append(str(pathlib.Path(__file__).with_name("helpers")))
from . import {modules}

lab = dataclasses.replace(declaration.lab, name="copied", signs=None)
"""


def teacher_s_lab(release, lab, folder):
    """Copy the modules of a release's lab into a folder, and add a checks.py that imports them."""
    package = unpacked(release) / "labtools/grading/checks"
    shutil.copytree(package / f"lab0{lab}", folder)
    (folder / "__init__.py").rename(folder / "declaration.py")
    modules = ", ".join(sorted(path.stem for path in folder.glob("*.py")))
    if release in since("1.3.0"):
        # From 1.3.0 on, the modules of our checks are no interface: a teacher copies those too.
        shutil.copytree(package, folder / "helpers/copied_checks")
        for path in folder.rglob("*.py"):
            path.write_bytes(
                path.read_bytes().replace(b"labtools.grading.checks", b"copied_checks")
            )
    (folder / "checks.py").write_text(CHECKS.format(modules=modules))
    return folder


@pytest.mark.parametrize("lab, release", named_rows_in_ci(ROWS, *IN_CI))
def test_the_checks_of_a_release_give_its_plain_solution_all_points(lab, release, tmp_path):
    plain = plain_of(release, lab)
    done = labs("check", teacher_s_lab(release, lab, tmp_path / "copied"), plain, "--seed", 1)
    assert done.returncode == 0, done.stdout + done.stderr
    assert score(done) == (100, 100) and "excused" not in done.stdout, done.stdout
