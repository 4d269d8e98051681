"""A user's tests in the checkout get ordinary pytest, and ours keep their settings."""

import os
import re
import shutil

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
def test_mine(pytestconfig, request):
    open(__file__)
    threading.Thread(target=threading.Event().wait, daemon=True).start()
    assert not hasattr(pytestconfig, "workerinput")
    assert pytestconfig.option.timeout is None and not pytestconfig.getini("timeout")
    assert not request.node.get_closest_marker("timeout")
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
TIERS = """
import pytest

def test_quick(): pass
def test_listed(spawn): pass
def test_spawning(spawn): pass

@pytest.mark.slow
def test_marked(): pass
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
    write(tmp_path / "tests/real_tests.txt", "tests/lab02/test_tiers.py::test_listed\n")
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
        ("tests", ".", "", "mine"),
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


@pytest.mark.parametrize("home, arguments", [("grading", "grading tests/lab02"), (LAB, LAB)])
def test_such_a_package_runs_beside_ours(checkout, home, arguments):
    write(checkout / home / "tests/__init__.py")
    write(checkout / home / "tests/test_mine.py", "def test_mine(): pass")
    assert passed(run_pytest(checkout, *arguments.split())) == ["mine", "ours"]


def test_the_tests_in_an_environment_within_a_lab_s_folder_are_not_the_user_s(checkout):
    write(checkout / LAB / "any_name/pyvenv.cfg")
    write(checkout / LAB / "any_name/lib/site-packages/test_package.py", "1 / 0")
    assert passed(run_pytest(checkout / LAB)) == ["ours"]


@pytest.mark.parametrize(
    "statement, options, complaint",
    [
        ("open(__file__)", ["-n1"], "ResourceWarning"),
        ("subprocess.run('true')", [], "needs @pytest.mark.slow"),
        ("socket.create_server(('127.0.0.1', 0))", [], "needs @pytest.mark.slow"),
        (f"pathlib.Path('{LAB}/litter').touch()", [], "litter"),
        ("time.sleep(60)", ["--timeout=3"], "Timeout"),
    ],
)
def test_our_own_tests_are_judged_strictly(checkout, statement, options, complaint):
    source = f"import pathlib, socket, subprocess, time\ndef test_ours():\n    {statement}"
    write(checkout / "tests/lab02/test_sloppy.py", source)
    done = run_pytest(checkout, "tests/lab02/test_sloppy.py", *options)
    assert done.returncode == 1 and complaint in done.stdout


def test_on_windows_our_tests_for_unix_are_skipped_but_not_the_user_s(checkout):
    change(checkout / "tests/conftest.py", 'if sys.platform == "win32" and', "if")
    write(checkout / "tests/mine/test_mine.py", "def test_mine(): pass")
    done = run_pytest(checkout, "tests")
    assert passed(done) == ["mine"] and "needs Linux or macOS" in done.stdout


@pytest.mark.parametrize(
    "arguments, expected",
    [
        ("", "assigned"),
        (LAB, "assigned listed ours quick"),
        ("{link}/tests", "assigned listed ours quick tool"),
        (f"{{link}}/{LAB}", "assigned listed ours quick"),
        ("tests/lab02/test_tiers.py", "listed marked quick spawning"),
        ("-m slow", "assigned listed marked spawning"),
        ("-k tool", "tool"),
    ],
)
def test_a_folder_gives_its_first_tier_and_a_file_or_a_filter_all_that_match(
    checkout, tmp_path_factory, arguments, expected
):
    write(checkout / "tests/lab02/test_tiers.py", TIERS)
    write(checkout / "tests/lab02/test_assignment.py", "def test_assigned(spawn): pass")
    write(checkout / "tests/tools/test_tool.py", "def test_tool(): pass")
    link = tmp_path_factory.mktemp("links") / "project"
    link.symlink_to(checkout)
    done = run_pytest(checkout, *arguments.format(link=link).split())
    assert passed(done) == expected.split()
