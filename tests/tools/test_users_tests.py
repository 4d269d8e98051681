"""A user's tests in the checkout get ordinary pytest, and ours keep their settings."""

import os
import re
import runpy
import shutil
import subprocess

import pytest

from labtools.catalog import ROOT
from tests.support.edits import change, copy_to_edit
from tests.tools.commands import python

pytestmark = pytest.mark.slow
LAB = "lab02_tcp_threads"
# Each line of the test would fail under one of our settings.
USERS_TEST = """
import os, threading, pytest, hypothesis
import helper

@pytest.mark.slow
@pytest.mark.unregistered
def test_mine(pytestconfig):
    open(__file__)
    threading.Thread(target=threading.Event().wait, daemon=True).start()
    assert not hasattr(pytestconfig, "workerinput")
    assert pytestconfig.option.timeout is None and not pytestconfig.getini("timeout")
    assert os.environ["MINE"] == os.environ["PYTHONDONTWRITEBYTECODE"] == "1"
    assert not hypothesis.settings().derandomize
"""
OUR_TEST = """
import os
from tests.support.fuzzing import given, settings, st

@given(st.none())
def test_ours(nothing):
    assert "MINE" not in os.environ and settings.default.derandomize
"""


@pytest.fixture
def checkout(tmp_path):
    """Return a copy of the project whose suite has one test."""
    for plugin in "hypothesis", "xdist", "pytest_timeout":
        pytest.importorskip(plugin)
    for folder in "labtools/common", "tests/support", LAB:
        copy_to_edit(ROOT / folder, tmp_path / folder)
    modules = "labtools/__init__", "labtools/catalog", "tests/__init__", "tests/conftest"
    for file in "pyproject.toml", "conftest.py", *(f"{module}.py" for module in modules):
        shutil.copyfile(ROOT / file, tmp_path / file)
    write(tmp_path / "tests/lab02/__init__.py")
    write(tmp_path / "tests/lab02/test_fuzz.py", OUR_TEST)
    return tmp_path


def write(file, text=""):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def run_pytest(folder, *arguments):
    variables = os.environ | {"MINE": "1", "PYTHONDONTWRITEBYTECODE": "1"}
    variables.pop("CI", None)  # Hypothesis has other defaults there.
    return python("-m", "pytest", "-rA", *arguments, cwd=folder, env=variables)


def passed(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return sorted(re.findall(r"(?m)^PASSED .*::test_(\w+)", done.stdout))


@pytest.mark.parametrize(
    "home, cwd, arguments, expected",
    [
        ("grading", ".", "grading", "mine"),
        ("grading", ".", "tests/lab02 grading", "mine ours"),
        (".", ".", ".", "mine ours"),
        ("tests", ".", "", "mine ours"),
        ("tests/grading_scripts", ".", "tests/grading_scripts", "mine"),
        (LAB, LAB, "", "mine ours"),
        (f"{LAB}/checks", LAB, "checks", "mine"),
    ],
)
def test_a_user_s_test_has_none_of_our_settings(checkout, home, cwd, arguments, expected):
    write(checkout / home / "test_mine.py", USERS_TEST)
    write(checkout / home / "helper.py")
    done = run_pytest(checkout / cwd, *arguments.split())
    assert passed(done) == expected.split()
    assert ("pytest's usual settings" in done.stdout) == ("ours" in expected)


def test_a_user_s_test_in_a_lab_s_folder_can_import_the_lab(checkout):
    source = "import primes\ndef test_mine():\n    assert primes.is_prime(7)\n"
    write(checkout / LAB / "test_mine.py", source)
    assert passed(run_pytest(checkout, f"{LAB}/test_mine.py")) == ["mine"]


@pytest.mark.parametrize("home", ["grading", LAB])
def test_a_user_s_package_may_be_named_tests(checkout, home):
    write(checkout / home / "tests/__init__.py", "PORT = 5555")
    write(checkout / home / "tests/conftest.py", "from tests import PORT")
    write(checkout / home / "tests/test_mine.py", "def test_mine():\n    from . import PORT")
    done = run_pytest(checkout, home)
    assert passed(done) == ["mine"]
    assert ("The project's tests are left out" in done.stdout) == (home == LAB)


@pytest.mark.parametrize("home, arguments", [("grading", "grading tests/lab02"), (LAB, LAB)])
def test_such_a_package_runs_beside_ours(checkout, home, arguments):
    write(checkout / home / "tests/__init__.py")
    write(checkout / home / "tests/test_mine.py", "def test_mine(): pass")
    assert passed(run_pytest(checkout, *arguments.split())) == ["mine", "ours"]


def test_the_tests_in_an_environment_within_a_lab_s_folder_are_not_the_user_s(checkout):
    write(checkout / LAB / "any_name/pyvenv.cfg")
    write(checkout / LAB / "any_name/lib/site-packages/test_package.py", "1 / 0")
    done = run_pytest(checkout / LAB, "-n0")
    assert passed(done) == ["ours"] and "timeout: 600" in done.stdout


@pytest.mark.parametrize(
    "statement, options, complaint",
    [
        ("open(__file__)", ["-n1"], "ResourceWarning"),
        ("pytest.mark.solw", [], "Unknown pytest.mark.solw"),
        (f"pathlib.Path('{LAB}/litter').touch()", [], "litter"),
        ("time.sleep(60)", ["--timeout=3"], "Timeout"),
    ],
)
def test_our_own_tests_are_judged_strictly(checkout, statement, options, complaint):
    source = f"import pathlib, time, pytest\ndef test_ours():\n    {statement}"
    write(checkout / "tests/lab02/test_sloppy.py", source)
    done = run_pytest(checkout, "tests/lab02/test_sloppy.py", *options)
    assert done.returncode == 1 and complaint in done.stdout


def test_on_windows_our_tests_for_unix_are_skipped_but_not_the_user_s(checkout):
    change(checkout / "tests/conftest.py", 'if sys.platform == "win32" and', "if")
    write(checkout / "tests/mine/test_mine.py", "def test_mine(): pass")
    done = run_pytest(checkout)
    assert passed(done) == ["mine"] and "needs Linux or macOS" in done.stdout


def test_no_test_of_the_project_is_taken_for_a_user_s():
    """Such a test would switch the strict settings off for the whole suite."""
    if not (ROOT / ".git").exists() or not shutil.which("git"):
        pytest.skip("needs a git clone")
    command = ["git", "grep", "-lE", r"^from tests\.support", "--", "tests/*/test_*.py"]
    files = subprocess.check_output(command, cwd=ROOT, text=True).splitlines()
    is_ours = runpy.run_path(ROOT / "conftest.py")["is_ours"]
    assert [file for file in files if not is_ours(ROOT / file)] == []


@pytest.mark.parametrize("path, count", [(".", 1), ("tests", 1), (LAB, 2)])
def test_a_link_to_the_project_selects_the_same_tests(checkout, tmp_path_factory, path, count):
    slow_test = "import pytest\n@pytest.mark.slow\ndef test_slow(): pass"
    write(checkout / "tests/lab02/test_slow.py", slow_test)
    write(checkout / "tests/all_labs/test_further.py", "def test_further(): pass")
    link = tmp_path_factory.mktemp("links") / "project"
    link.symlink_to(checkout)
    done = run_pytest(checkout, "-n0", link / path)
    assert done.returncode == 0 and f"= {count} passed" in done.stdout, done.stdout + done.stderr
