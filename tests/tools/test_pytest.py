"""pytest as users start it: in a lab's folder, under nohup, and beside or without packages."""

import os
import tomllib

import pytest

from labtools.catalog import ROOT
from tests.changed import folders_for
from tests.tools.commands import python


@pytest.mark.slow
def test_pytest_in_a_lab_s_folder_runs_its_tests_and_leaves_nothing_there(tmp_path, monkeypatch):
    monkeypatch.delenv("HYPOTHESIS_STORAGE_DIRECTORY")
    pytest.importorskip("hypothesis")
    folder = ROOT / "lab04_grpc"
    words = f"--basetemp={tmp_path}", "-k", "read_back_by_protobuf"
    done = python("-m", "pytest", "-p", "no:cacheprovider", *words, cwd=folder)
    assert "= 2 passed, " in done.stdout and not (folder / ".hypothesis").exists(), done.stdout


@pytest.mark.slow
def test_a_script_gets_the_signals_that_pytest_ignores(tmp_path):
    """The test that runs here sends SIGHUP, among others, to a server."""
    test = "test_sigterm_and_a_closed_window_stop_a_server_as_ctrl_c_does"
    ignoring = ["sh", "-c", 'trap "" HUP INT QUIT; exec "$@"', "sh"]
    words = f"--basetemp={tmp_path}", f"tests/all_labs/test_signals.py::{test}"
    done = python("-m", "pytest", "-p", "no:cacheprovider", *words, before=ignoring)
    assert "= 2 passed in " in done.stdout, done.stdout


@pytest.mark.slow
def test_another_installed_package_named_tests_does_not_hide_ours(tmp_path):
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/__init__.py").touch()
    words = "-m", "pytest", "-p", "no:cacheprovider", "--collect-only", "tests/lab04/test_core.py"
    done = python(*words, env=os.environ | {"PYTHONPATH": str(tmp_path)})
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_ours_does_not_hide_the_tests_folder_of_a_user_s_own_project(tmp_path):
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/copies.py").write_text("print('mine')")
    done = python(
        "-c", "import tests.copies", cwd=tmp_path, env=os.environ | {"PYTHONPATH": str(ROOT)}
    )
    assert done.stdout == "mine\n", done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("paths, status", [([], 4), (["tests/lab01/test_core.py"], 0)])
def test_without_grpc_one_line_names_it_unless_the_tests_need_none(patched, paths, status):
    variables = os.environ | patched("import sys; sys.modules['grpc'] = None")
    done = python("-m", "pytest", "-p", "no:cacheprovider", "--collect-only", *paths, env=variables)
    assert done.returncode == status
    assert ("lacks grpcio: activate .venv" in done.stdout + done.stderr) == bool(status)


def test_uv_installs_the_same_packages_for_the_tests_and_an_older_pytest_is_refused():
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    lines = (ROOT / "requirements.txt").read_text("utf-8").splitlines()
    packages = [line for line in lines if line[:1].isalpha()]
    assert settings["dependency-groups"]["dev"] == packages
    oldest = settings["tool"]["pytest"]["ini_options"]["minversion"]
    assert packages[0].startswith(f"pytest>={oldest},")


@pytest.mark.parametrize(
    "paths, folders",
    [
        ("lab05_chord/core/place.py tests/lab05/ring.py", "all_labs lab05"),
        ("lab06_raft/plain6b/server.py lab06_raft/README.md", "tools"),
        ("labtools/semester/storage/record.py docs/tutorial/2-ring.md", "semester tutorial"),
        ("labtools/launcher/ring.py", "commands tools"),
        ("README.md tests/windows/wine.py", ""),
    ],
)
def test_a_change_gets_the_slow_tests_of_its_folders(paths, folders):
    assert folders_for(paths.split()) == [f"tests/{folder}" for folder in folders.split()]
