"""What a command line of pytest means: its tests, its workers, its debugger, and under nohup."""

import os
import runpy
import shlex
import sys
import tomllib

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import pass_time
from tests.tools.commands import python

pytestmark = pytest.mark.slow
# For each command line, print what conftest.py has made of it, and end before the collection.
DECIDE = """
import os, shlex, sys, pytest
class Show:
    def pytest_cmdline_main(self, config):
        workers = len(config.getoption("tx", []))
        print(workers, repr(config.option.markexpr), *map(os.path.basename, config.args))
        return 0
for line in sys.argv[2:]:
    folder, *arguments = shlex.split(line)
    os.chdir(os.path.join(sys.argv[1], folder))
    pytest.main(arguments, [Show()])
"""
CORES = [f"tests/lab0{lab}/test_core.py" for lab in (1, 3, 4)]
DECISIONS = {  # the folder and the arguments: workers, marks and paths
    ".": "6 'not (slow and our_suite)' tests",
    ". -n 2": "2 'not (slow and our_suite)' tests",
    ". -n 0": "0 'not (slow and our_suite)' tests",
    ". -p no:xdist": "0 'not (slow and our_suite)' tests",
    ". -s": "0 'not (slow and our_suite)' tests",
    ". --pdb": "0 'not (slow and our_suite)' tests",
    ". --trace": "0 'not (slow and our_suite)' tests",
    ". -k name": "0 '' tests",
    ". --lf": "0 '' tests",
    ". -m slow": "6 'slow' tests",
    f". {CORES[0]}": "0 '' test_core.py",
    f". {shlex.join(CORES)}": "6 '' test_core.py test_core.py test_core.py",
    ". lab04_grpc/ lab01_udp": "6 '' lab04 lab01",
    "docs ../lab04_grpc": "6 '' lab04",
    "lab04_grpc server.py": "0 '' server.py",
    "lab04_grpc": "6 '' lab04",
    "lab04_grpc/cli -s": "0 '' lab04",
}


@pytest.fixture(autouse=True)
def no_options(monkeypatch):
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    monkeypatch.delenv("HYPOTHESIS_STORAGE_DIRECTORY", raising=False)


def test_a_command_line_chooses_the_tests_and_the_workers():
    pytest.importorskip("xdist")
    done = python("-c", DECIDE, ROOT, *DECISIONS)
    assert dict(zip(DECISIONS, done.stdout.splitlines(), strict=False)) == DECISIONS, done.stderr


@pytest.mark.parametrize(
    "statement, options", [("assert False", ["--pdb"]), ("breakpoint()", []), ("pass", ["--trace"])]
)
def test_no_time_limit_ends_a_debugger(spawn, tmp_path, statement, options):
    pytest.importorskip("pytest_timeout")
    (tmp_path / "test_it.py").write_text(f"def test_it():\n    {statement}\n")
    words = "-m", "pytest", "-p", "tests.support.strict", "--timeout=2", "test_it.py", *options
    where = {"cwd": tmp_path, "env": {"PYTHONPATH": str(ROOT)}}
    run = spawn(sys.executable, *words, interpreter=(), tty=True, **where)
    run.expect(r"\(Pdb\)")
    pass_time(3)
    run.send("continue")
    assert run.wait() == ("--pdb" in options) and "Timeout" not in run.out


def test_pytest_in_a_lab_s_folder_runs_its_tests_and_leaves_nothing_there(tmp_path):
    pytest.importorskip("hypothesis")
    folder = ROOT / "lab04_grpc"
    words = f"--basetemp={tmp_path}", "-k", "read_back_by_protobuf"
    done = python("-m", "pytest", "-p", "no:cacheprovider", *words, cwd=folder)
    assert "= 2 passed, " in done.stdout and not (folder / ".hypothesis").exists(), done.stdout


def test_a_script_gets_the_signals_that_pytest_ignores(tmp_path):
    """The test that runs here sends SIGHUP, among others, to a server."""
    test = "test_sigterm_and_a_closed_window_stop_a_server_as_ctrl_c_does"
    ignoring = ["sh", "-c", 'trap "" HUP INT QUIT; exec "$@"', "sh"]
    words = f"--basetemp={tmp_path}", f"tests/all_labs/test_signals.py::{test}"
    done = python("-m", "pytest", "-p", "no:cacheprovider", *words, before=ignoring)
    assert "= 2 passed in " in done.stdout, done.stdout


def test_another_installed_package_named_tests_does_not_hide_ours(tmp_path):
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/__init__.py").touch()
    words = "-m", "pytest", "-p", "no:cacheprovider", "--collect-only", "tests/lab04/test_core.py"
    done = python(*words, env=os.environ | {"PYTHONPATH": str(tmp_path)})
    assert done.returncode == 0, done.stdout + done.stderr


def test_ours_does_not_hide_the_tests_folder_of_a_user_s_own_project(tmp_path):
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/copies.py").write_text("print('mine')")
    done = python(
        "-c", "import tests.copies", cwd=tmp_path, env=os.environ | {"PYTHONPATH": str(ROOT)}
    )
    assert done.stdout == "mine\n", done.stderr


@pytest.mark.parametrize("paths, status", [([], 4), (["tests/lab01/test_core.py"], 0)])
def test_without_grpc_one_line_names_it_unless_the_tests_need_none(patched, paths, status):
    variables = os.environ | patched("import sys; sys.modules['grpc'] = None")
    done = python("-m", "pytest", "-p", "no:cacheprovider", "--collect-only", *paths, env=variables)
    assert done.returncode == status
    assert ("lacks grpcio: activate .venv" in done.stderr) == bool(status)


def test_a_test_inherits_no_setting_of_the_user(tmp_path):
    """The test that runs here fails if make takes N from the environment."""
    words = f"--basetemp={tmp_path}", "tests/tools/test_start.py::test_make_calls_the_launcher"
    done = python("-m", "pytest", "-p", "no:cacheprovider", *words, env=os.environ | {"N": "9"})
    assert done.returncode == 0, done.stdout


def test_uv_installs_the_same_packages_for_the_tests_and_an_older_pytest_is_refused():
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    lines = (ROOT / "requirements.txt").read_text("utf-8").splitlines()
    packages = [line for line in lines if line[:1].isalpha()]
    assert settings["dependency-groups"]["dev"] == packages
    major, minor = runpy.run_path(ROOT / "conftest.py")["OLDEST_PYTEST"]
    assert packages[0].startswith(f"pytest>={major}.{minor},")
    done = python("-c", "import pytest; pytest.version_tuple = 8, 1, 2; pytest.main(['--co'])")
    assert f"lacks pytest {major}.{minor} or later" in done.stderr
