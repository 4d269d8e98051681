"""The Makefile installs what .venv lacks, and deletes nothing of a user's.

The real pip installs tiny packages here, from a folder that stands for the network.
"""

import os
import shutil
import subprocess
import sys
import venv
import zipfile
from pathlib import Path

import pytest

from labtools.catalog import ROOT
from tests.support.machine import needs_programs

pytestmark = [pytest.mark.slow, needs_programs("make")]

PYPROJECT = """
[build-system]
requires = []
build-backend = "backend"
backend-path = ["."]
"""
BACKEND = """
import shutil
def build_editable(folder, *more):
    shutil.copy("labs-1-py3-none-any.whl", folder)
    return "labs-1-py3-none-any.whl"
"""
PROJECT = {
    "labtools/__init__.py": "def main(): print('labs 1')",
    "labtools/__main__.py": "import labtools; labtools.main()",
    "labtools/requirements.txt": "grpcio>=1\n",
    "labtools/semester/similarity/requirements.txt": "",
    "requirements.txt": "-r labtools/requirements.txt\n",
    "requirements-dev.txt": "-r requirements.txt\n",
    "pyproject.toml": PYPROJECT,
    "backend.py": BACKEND,
}


def write_wheel(folder, name, files):
    metadata = f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n"
    with zipfile.ZipFile(folder / f"{name}-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}-1.dist-info/METADATA", metadata)
        wheel.writestr(f"{name}-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr(f"{name}-1.dist-info/RECORD", "")
        for file, text in files.items():
            wheel.writestr(file, text)


@pytest.fixture
def index(tmp_path, monkeypatch):
    """Return the folder from which pip gets packages, by a setting in the user's pip.conf."""
    folder = tmp_path / "index"
    folder.mkdir()
    modules = "zmq.py", "grpc.py", "grpc_tools/protoc.py", "psutil.py"
    write_wheel(folder, "grpcio", dict.fromkeys(modules, ""))
    settings = f"[install]\nno-index = yes\nfind-links = {folder}\nuser = yes\n"
    (tmp_path / "pip.conf").write_text(settings)
    monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
    monkeypatch.setenv("PIP_CONSTRAINT", os.devnull)
    return folder


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    """Work in a small project whose path has a space."""
    folder = tmp_path / "my labs"
    (folder / "labtools/semester/similarity").mkdir(parents=True)
    for name, text in PROJECT.items():
        (folder / name).write_text(text)
    command = "[console_scripts]\nlabs = labtools:main"
    files = {"labs.pth": str(folder), "labs-1.dist-info/entry_points.txt": command}
    write_wheel(folder, "labs", files)
    shutil.copy(ROOT / "Makefile", folder)
    monkeypatch.chdir(folder)
    monkeypatch.setenv("PYTHON", sys.executable)
    for name in "MAKEFLAGS", "VENV":  # of a make that runs this test
        monkeypatch.delenv(name, raising=False)
    return folder


def make(*arguments):
    """Return what a successful make prints."""
    return subprocess.check_output(["make", "-s", *arguments], text=True)


def refusal(*arguments):
    """Return the errors of a make that must fail."""
    done = subprocess.run(["make", "-s", *arguments], capture_output=True, text=True)
    assert done.returncode != 0
    return done.stderr


def activated(command):
    script = f". .venv/bin/activate && cd / && {command}"
    return subprocess.check_output(["sh", "-c", script], text=True)


def listing(folder):
    return sorted(folder.rglob("*"))


def test_make_installs_once_and_again_after_a_change_until_that_has_worked(index):
    make("venv")
    assert activated("labs") == "labs 1\n"
    assert make("venv") == ""
    Path("requirements.txt").write_text("extra\n")
    assert "No matching distribution found for extra" in refusal("venv")
    write_wheel(index, "extra", {"extra.py": "print('extra')"})
    make("venv")
    assert activated("python -m extra") == "extra\n"


def test_an_environment_that_has_all_packages_but_no_stamps_needs_no_network(index):
    make("venv")
    for stamp in Path(".venv/lib").glob("installed-*"):
        stamp.unlink()
    shutil.rmtree(index)
    Path("backend.py").unlink()  # pip would download the real one.
    assert "Installing" in make("venv")
    assert activated("labs") == "labs 1\n"


def test_make_says_if_labs_runs_an_installed_copy(index):
    make("venv")
    [link] = Path(".venv").glob("lib/*/site-packages/labs.pth")
    shutil.copytree("labtools", link.parent / "labtools")
    assert "sees no edits" in make("venv")


def test_a_copy_of_the_project_is_told_to_start_afresh(index, project, tmp_path, monkeypatch):
    make("venv")
    original = listing(project)
    monkeypatch.chdir(shutil.copytree(project, tmp_path / "copy", symlinks=True))
    assert "make clean venv" in refusal("venv")
    make("clean", "venv")
    assert activated("command -v labs") == f"{Path.cwd()}/.venv/bin/labs\n"
    assert listing(project) == original


def test_grpcio_is_compiled_only_on_request(index):
    Path("labtools/requirements.txt").write_text("grpcio==0.1\n")
    with zipfile.ZipFile(index / "grpcio-0.1.zip", "w") as source:
        source.writestr("grpcio-0.1/pyproject.toml", PYPROJECT)
        source.writestr("grpcio-0.1/backend.py", "raise SystemExit('the compiler starts')")
    errors = refusal("venv")
    assert "COMPILE=yes" in errors and "the compiler starts" not in errors
    assert "the compiler starts" in refusal("venv", "COMPILE=yes")


@pytest.mark.parametrize(
    "script, complaint", [("echo 3.1", "has Python 3.1 "), ("exit 1", "no working Python")]
)
def test_an_environment_with_another_or_a_broken_python_is_kept(script, complaint):
    venv.create(".venv", symlinks=True)
    python = Path(".venv/bin/python")
    python.unlink()
    python.write_text(f"#!/bin/sh\n{script}")
    python.chmod(0o755)
    errors = refusal("venv")
    assert complaint in errors and "make clean venv" in errors
    assert script in python.read_text()


def test_make_says_that_python_is_too_old():
    python = Path("python3")
    python.write_text('#!/bin/sh\ntest "$1" = --version && echo Python 3.9.2\n')
    python.chmod(0o755)
    assert "3.15 or later but has Python 3.9.2" in refusal("venv", "PYTHON=./python3")
    assert not Path(".venv").exists()


@pytest.mark.parametrize("target", ["venv", "clean"])
@pytest.mark.parametrize("folder", ["mine", ".", "mine labtools"])
def test_a_folder_that_is_no_environment_is_left_alone(project, target, folder):
    Path("mine/bin").mkdir(parents=True)
    before = listing(project)
    errors = refusal(target, f"VENV={folder}")
    assert "no virtual environment" in errors or "must name one folder" in errors
    assert listing(project) == before


def test_clean_deletes_an_environment_unless_it_holds_other_files():
    venv.create(".venv", symlinks=True)
    Path(".venv/notes.txt").touch()
    assert "notes.txt" in refusal("clean")
    assert Path(".venv/bin/python").exists()
    Path(".venv/notes.txt").unlink()
    assert make("clean") == "Deleted .venv\n"
    assert not Path(".venv").exists()
    assert make("clean") == ""


@pytest.mark.parametrize("name", [".venv", ".venv/"])
def test_clean_deletes_a_link_but_not_the_environment_behind_it(name):
    venv.create("shared", symlinks=True)
    Path(".venv").symlink_to("shared")
    make("clean", f"VENV={name}")
    assert not Path(".venv").is_symlink() and Path("shared/bin/python").exists()


def test_clean_does_not_guess_which_environment_a_variable_of_the_shell_means(monkeypatch):
    for name in ".venv", "other":
        venv.create(name, symlinks=True)
    monkeypatch.setenv("VENV", "other")
    assert "make clean VENV=FOLDER" in refusal("clean")
    make("clean", "VENV=other")
    assert Path(".venv/bin/python").exists() and not Path("other").exists()
