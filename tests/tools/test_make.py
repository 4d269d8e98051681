"""The Makefile, and make_venv.py, which adds what .venv lacks and destroys nothing.

The real pip installs tiny packages here, from a folder that stands for the network.
"""

import os
import re
import shutil
import subprocess
import sys
import venv
import zipfile
from pathlib import Path
from unittest.mock import Mock

import pytest

import make_venv
from labtools.catalog import ROOT
from tests.support.machine import needs_programs
from tests.support.marks import next_stage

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
NOTHING = [], ""


def write_wheel(folder, name, files, requires=""):
    metadata = f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n"
    if requires:
        metadata += f"Requires-Dist: {requires}\n"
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
    write_wheel(folder, "thing", {"thing.py": "import part"}, requires="part")
    for name in "part", "pytest", "extra":
        write_wheel(folder, name, {f"{name}.py": ""})
    (tmp_path / "pip.conf").write_text(f"[install]\nno-index = yes\nfind-links = {folder}\n")
    monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
    monkeypatch.setenv("PIP_CONSTRAINT", os.devnull)
    return folder


@pytest.fixture
def make(tmp_path, index, monkeypatch, capfd):
    """Return a function that runs the script in a small project, and tells its steps and errors."""
    project = tmp_path / "project"
    (project / "labtools").mkdir(parents=True)
    monkeypatch.chdir(project)
    Path("labtools/__init__.py").write_text("def main(): print('labs 1')")
    Path("labtools/__main__.py").write_text("import labtools; labtools.main()")
    Path("labtools/requirements.txt").write_text("thing>=1\n")
    Path("all.txt").write_text("pytest\n")
    Path("pyproject.toml").write_text(PYPROJECT)
    Path("backend.py").write_text(BACKEND)
    command = "[console_scripts]\nlabs = labtools:main"
    files = {"labs.pth": str(project), "labs-1.dist-info/entry_points.txt": command}
    write_wheel(project, "labs", files)
    monkeypatch.setattr(make_venv, "DEMO_PACKAGES", ("thing",))
    monkeypatch.setattr(make_venv, "DEMO_MODULES", ("thing",))
    monkeypatch.setattr(make_venv, "TOOL_MODULES", ("part",))

    def run(*arguments):
        status = make_venv.main([".venv", *arguments])
        printed = capfd.readouterr()
        return re.findall(r"(?m)^[A-Z]\w+", printed.out), printed.err if status else ""

    return run


def packages():
    (folder,) = Path(".venv").glob("lib/*/site-packages")
    return folder


@next_stage
def test_only_what_is_lacking_is_installed_and_a_failure_loses_nothing(make, index):
    assert make() == (["Making", "Installing"], "")
    assert not Path(".venv/bin/labs").exists()
    assert make("all.txt") == (["Installing", "Installing"], "")
    offline = index.rename(index.with_name("offline"))
    assert make("all.txt") == NOTHING
    _, error = make("--add", "extra")
    assert "No matching distribution found for extra" in error and "`make clean`" in error
    assert subprocess.check_output(".venv/bin/labs") == b"labs 1\n"
    offline.rename(index)
    assert make("--add", "extra") == (["Installing"], "")


@pytest.mark.slow
def test_an_environment_that_another_tool_has_made_needs_no_network(make, index):
    venv.create(".venv", symlinks=True)
    for wheel in index.iterdir():
        shutil.unpack_archive(wheel, packages(), "zip")
    shutil.rmtree(index)
    assert make() == NOTHING


@pytest.mark.slow
def test_no_setting_of_the_user_keeps_a_package_out(make, index, tmp_path, monkeypatch):
    shutil.unpack_archive(next(index.glob("part-*")), tmp_path / "path", "zip")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "path"))
    monkeypatch.setenv("PIP_NO_DEPS", "1")
    with open(tmp_path / "pip.conf", "a") as settings:
        settings.write(f"[global]\nuser = yes\nquiet = 3\ntarget = {tmp_path}/elsewhere\n")
    assert make() == (["Making", "Installing"], "")
    assert (packages() / "part.py").exists() and not (tmp_path / "elsewhere").exists()


@pytest.mark.slow
def test_a_lost_labs_is_installed_again_and_one_that_cannot_start_is_a_failure(make):
    make("all.txt")
    Path(".venv/bin/labs").unlink()
    assert make("all.txt") == (["Installing"], "")
    # As if Python had skipped labs.pth, which it does if iCloud has hidden that file.
    (packages() / "z.pth").write_text(f"import sys; sys.path.remove({os.getcwd()!r})")
    _, error = make("all.txt")
    assert "No module named 'labtools'" in error and "iCloud" in error


@pytest.mark.slow
def test_a_damaged_package_is_reported_and_kept(make):
    make()
    (packages() / "part.py").write_text("1 / 0")
    _, error = make()
    assert "ZeroDivisionError" in error and "`make clean`" in error
    assert (packages() / "part.py").read_text() == "1 / 0"


def contents(folder):
    return {file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}


def activated(command):
    script = f". .venv/bin/activate && cd / && {command}"
    return subprocess.check_output(["sh", "-c", script], text=True).strip()


def assert_works_here():
    assert activated("command -v labs") == str(Path(".venv/bin/labs").resolve())
    assert activated("labs") == "labs 1"
    assert os.getcwd() in activated("pip --version")
    source = activated("python -c 'import labtools; print(*labtools.__path__)'")
    assert Path(source).samefile("labtools")


@next_stage
def test_a_moved_environment_works_offline_and_keeps_its_additions(make, index, monkeypatch):
    monkeypatch.setenv("LC_ALL", "C")  # Python may then read a .pth file as ASCII.
    make("all.txt")
    shutil.rmtree(index)
    (packages() / "mine.py").write_text("print('mine')")
    Path(".venv/bin/own").write_text("#!/usr/bin/python3\n")
    with open(".venv/bin/activate", "a") as script:
        script.write("export MODULE=mine\n")
    for name in "Zoë's $labs (2)", "plain":
        Path.cwd().rename(index.with_name(name))
        assert make("all.txt") == (["Adapted"], "")
        assert_works_here()
    assert activated("python -m $MODULE") == "mine"
    assert Path(".venv/bin/own").read_text() == "#!/usr/bin/python3\n"
    assert make("all.txt") == NOTHING


@pytest.mark.slow
def test_a_copy_works_by_itself_and_its_original_is_unchanged(make, tmp_path, monkeypatch):
    make("all.txt")
    original = contents(tmp_path / "project")
    monkeypatch.chdir(shutil.copytree(".", tmp_path / "copy", symlinks=True, copy_function=os.link))
    assert make() == NOTHING
    assert make("all.txt") == (["Adapted"], "")
    assert_works_here()
    assert contents(tmp_path / "project") == original


@pytest.mark.slow
def test_the_next_run_finishes_a_move_that_has_failed_halfway(make, tmp_path):
    make("all.txt")
    Path.cwd().rename(tmp_path / "moved")
    obstacle = Path(".venv/bin/.relocating")
    obstacle.mkdir()
    _, error = make("all.txt")
    assert "Cannot adapt" in error
    obstacle.rmdir()
    assert make("all.txt") == (["Adapted"], "")
    assert_works_here()


@next_stage
def test_pip_starts_only_after_a_change_of_the_packages_or_requirements(make, monkeypatch):
    Path("all.txt").write_text("-r included.txt\n")
    Path("included.txt").write_text("pytest\n")
    make("all.txt")
    with monkeypatch.context() as patch:
        run = Mock(wraps=subprocess.run)
        patch.setattr(subprocess, "run", run)
        assert make("all.txt") == NOTHING
        assert not any("pip" in call.args[0] for call in run.call_args_list)
    Path("included.txt").write_text("pytest\nextra\n")
    assert make("all.txt") == (["Installing"], "")
    activated("pip uninstall --yes extra")
    assert make("all.txt") == (["Installing"], "")


@pytest.mark.slow
def test_grpcio_is_compiled_only_on_request(make, index, monkeypatch):
    monkeypatch.setattr(make_venv, "DEMO_PACKAGES", ("grpcio",))
    Path("labtools/requirements.txt").write_text("grpcio\n")
    with zipfile.ZipFile(index / "grpcio-1.zip", "w") as source:
        source.writestr("grpcio-1/pyproject.toml", PYPROJECT)
        source.writestr("grpcio-1/backend.py", "raise SystemExit('the compiler starts')")
    _, error = make()
    assert "COMPILE=yes" in error and "the compiler starts" not in error
    _, error = make("--compile")
    assert "the compiler starts" in error


@pytest.mark.parametrize("script, complaint", [("echo 3.1", "has Python 3.1,"), ("exit 1", "fail")])
def test_an_environment_with_another_or_a_broken_python_is_kept(make, script, complaint):
    venv.create(".venv", symlinks=True)
    python = Path(".venv/bin/python")
    python.unlink()
    python.write_text(f"#!/bin/sh\n{script}")
    python.chmod(0o755)
    _, error = make()
    assert complaint in error and "`make clean`" in error and script in python.read_text()


@pytest.mark.parametrize("arguments", [[], ["--clean"]])
def test_a_folder_that_is_no_environment_is_left_alone(make, arguments):
    Path(".venv/bin").mkdir(parents=True)
    _, error = make(*arguments)
    assert "no virtual environment" in error and os.listdir(".venv") == ["bin"]


def test_clean_deletes_an_environment_unless_it_holds_other_files(make):
    venv.create(".venv", symlinks=True)
    Path(".venv/notes.txt").touch()
    _, error = make("--clean")
    assert "notes.txt" in error and Path(".venv/bin/python").exists()
    Path(".venv/notes.txt").unlink()
    assert make("--clean") == (["Deleted"], "") and not Path(".venv").exists()
    assert make("--clean") == NOTHING


def test_clean_deletes_a_link_but_not_the_environment_behind_it(make):
    venv.create("shared", symlinks=True)
    Path(".venv").symlink_to("shared")
    assert make("--clean") == (["Deleted"], "")
    assert not Path(".venv").is_symlink() and Path("shared/bin/python").exists()


@needs_programs("make")
def test_clean_does_not_guess_which_environment_a_variable_of_the_shell_means(tmp_path):
    shutil.copy(ROOT / "make_venv.py", tmp_path)
    for name in ".venv", "other":
        venv.create(tmp_path / name, symlinks=True)
    command = ["make", "-f", ROOT / "Makefile", f"PYTHON={sys.executable}", "clean"]
    options = {"cwd": tmp_path, "env": os.environ | {"VENV": "other"}, "capture_output": True}
    assert b"make clean VENV=FOLDER" in subprocess.run(command, **options).stderr
    subprocess.run([*command, "VENV=other"], check=True, **options)
    assert sorted(os.listdir(tmp_path)) == [".venv", "make_venv.py"]


@needs_programs("make")
def test_make_runs_the_script_although_an_earlier_release_s_stamps_are_there(tmp_path):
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
