"""The Makefile, and make_venv.py, which keeps .venv in working order whatever has changed it."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import make_venv
from labtools.catalog import ROOT
from tests.support.machine import needs_programs
from tests.support.marks import next_stage, one_now

# It installs one package, `thing`, and the two commands. Files in the project's folder control it.
FAKE_PIP = """
import sys, sysconfig
from pathlib import Path

command, *words = sys.argv[1:]
if command == "--version":
    sys.exit()
needs_a_wheel = command != "index" and "grpcio" in words and "--only-binary" in words
if Path("offline").exists() or (Path("no wheel").exists() and needs_a_wheel):
    sys.exit(1)
packages = Path(sysconfig.get_path("purelib"))
metadata = packages / "thing-1.0.dist-info"
if command == "install" and not metadata.exists():
    metadata.mkdir()
    (metadata / "RECORD").write_text("thing.py,,0\\nthing.txt,,4\\n__pycache__/thing.pyc,,\\n")
    (packages / "thing.py").write_text("")
    (packages / "thing.txt").write_text("data")
if "--editable" in words:
    for name in "labs", "pytest":
        script = Path(sys.prefix, "bin", name)
        if not script.exists():
            script.write_text("#!/bin/sh\\n")
            script.chmod(0o755)
"""
# It makes an environment with that pip.
FAKE_PYTHON = """#!/bin/sh
"{python}" "$@" --without-pip && cp "{pip}" "$3"/lib/*/site-packages/
"""


@pytest.fixture
def make(tmp_path, monkeypatch, capsys):
    """Return a function that runs the script in a small project, and tells its steps and errors."""
    (tmp_path / "pip.py").write_text(FAKE_PIP)
    python = tmp_path / "python"
    python.write_text(FAKE_PYTHON.format(python=sys.executable, pip=tmp_path / "pip.py"))
    python.chmod(0o755)
    project = tmp_path / "project"
    (project / "labtools").mkdir(parents=True)
    (project / "labtools/__main__.py").touch()
    (project / "labtools/requirements.txt").write_text("thing\n")
    (project / "all.txt").write_text("-r more.txt\n")
    (project / "more.txt").write_text("thing\n")
    monkeypatch.chdir(project)
    monkeypatch.setattr(sys, "executable", str(python))
    monkeypatch.setattr(make_venv, "DEMO_MODULES", ("thing",))
    monkeypatch.setattr(make_venv, "TOOL_MODULES", ())

    def run(*arguments):
        status = make_venv.main([".venv", *arguments])
        printed = capsys.readouterr()
        assert bool(status) == bool(printed.err)
        return re.findall(r"(?m)^\w+", printed.out), printed.err

    return run


NOTHING = [], ""
REPAIRED = ["Repairing", "Installing", "Installing"]
MADE = ["Making", "Installing", "Installing"]
REPLACED = [*REPAIRED, "Giving", *MADE]


def installed(name):
    (path,) = Path(".venv").glob(f"lib/*/site-packages/{name}")
    return path


@next_stage
def test_the_demo_gets_little_and_nothing_is_installed_twice(make):
    assert make() == (["Making", "Installing"], "")
    assert not Path(".venv/bin/labs").exists()
    assert make("all.txt") == (["Installing", "Installing"], "")
    stamped = Path(".venv/ready").stat().st_mtime_ns
    assert make() == make("all.txt") == NOTHING
    assert Path(".venv/ready").stat().st_mtime_ns == stamped
    Path("more.txt").write_text("thing>=1\n")
    assert make("all.txt") == (["Installing", "Installing"], "")


DAMAGES = {
    "a package is uninstalled": (lambda: shutil.rmtree(installed("thing-*")), REPAIRED),
    "labs is deleted": (Path(".venv/bin/labs").unlink, REPAIRED),
    "labs fails": (lambda: Path(".venv/bin/labs").write_text("#!/gone\n"), REPLACED),
    "pytest fails": (lambda: Path(".venv/bin/pytest").write_text("#!/gone\n"), REPLACED),
    "a file is lost": (lambda: installed("thing.txt").unlink(), REPLACED),
    "a file is emptied": (lambda: installed("thing.txt").write_text(""), REPLACED),
    "activate is lost": (Path(".venv/bin/activate").unlink, REPLACED),
    "a module fails": (lambda: installed("thing.py").write_text("1 / 0"), REPLACED),
    "Python is gone": (Path(".venv/bin/python").unlink, ["Repairing", "Giving", *MADE]),
    "another tool has made it": (Path(".venv/origin").unlink, MADE),
}


@pytest.mark.parametrize("damage", one_now(*DAMAGES))
def test_a_damaged_environment_is_repaired_and_made_anew_only_if_that_fails(make, damage):
    do_damage, steps = DAMAGES[damage]
    make("all.txt")
    do_damage()
    assert make("all.txt") == (steps, "")
    assert make("all.txt") == NOTHING


@next_stage
def test_a_moved_project_gets_a_new_environment(make, tmp_path):
    make("all.txt")
    Path.cwd().rename(tmp_path / "moved")
    assert make("all.txt") == (MADE, "")


@next_stage
def test_an_error_in_the_project_s_own_code_leaves_the_environment_alone(make):
    make("all.txt")
    Path("labtools/__init__.py").write_text("1 / 0")
    Path(".venv/bin/labs").write_text("#!/bin/sh\nexit 1\n")
    assert make("all.txt") == NOTHING


@next_stage
def test_without_a_network_the_environment_is_kept_and_repaired_later(make):
    make("all.txt")
    Path(".venv/bin/labs").unlink()
    Path("offline").touch()
    _, error = make("all.txt")
    assert "cannot download" in error and installed("thing.py").exists()
    assert Path(".venv/demo").exists()  # So the Makefile keeps this Python.
    Path("offline").unlink()
    make("all.txt")
    assert Path(".venv/bin/labs").exists()


@next_stage
def test_grpcio_is_compiled_only_on_request(make):
    Path("no wheel").touch()
    _, error = make()
    assert "grpcio has no wheel" in error and "COMPILE=yes" in error
    assert make("--compile") == (["Installing"], "")


@needs_programs("make")
def test_make_runs_the_script_although_its_stamps_are_there(tmp_path):
    (tmp_path / "make_venv.py").write_text("import sys; print(*sys.argv[1:])")
    (tmp_path / ".venv").mkdir()
    for stamp in "demo", "ready":
        (tmp_path / ".venv" / stamp).touch()
    command = [
        "make",
        "-s",
        "-f",
        ROOT / "Makefile",
        f"PYTHON={sys.executable}",
        ".venv/demo",
        "venv",
    ]
    shown = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=20)
    assert shown.splitlines() == [".venv", ".venv requirements-dev.txt"]


@needs_programs("make")
def test_make_says_in_one_line_that_python_is_too_old(tmp_path):
    python = tmp_path / "python3"
    python.write_text('#!/bin/sh\ntest "$1" = --version && echo Python 3.9.2\n')
    python.chmod(0o755)
    (tmp_path / "requirements.txt").touch()
    command = ["make", "-s", "-f", ROOT / "Makefile", "venv", "PYTHON=./python3"]
    make = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=20)
    assert make.returncode != 0 and not (tmp_path / ".venv").exists()
    assert make.stderr.splitlines()[0] == (
        "Needs Python 3.10 or later, not Python 3.9.2: make PYTHON=python3.12"
    )


@needs_programs("make")
def test_make_help_describes_every_target_and_installs_nothing(tmp_path):
    command = ["make", "-s", "-f", ROOT / "Makefile", "help"]
    shown = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=20)
    targets = re.findall(r"(?m)^([a-z][a-z %-]*):", (ROOT / "Makefile").read_text())
    assert [*re.findall(r"(?m)^(\S.*?)  +\w", shown), "help"] == targets
    assert not list(tmp_path.iterdir())
