"""The commands load only what they use, and a late import is as safe as an early one."""

import os
import subprocess
import sys

import pytest

from labtools.__main__ import main
from labtools.catalog import ROOT, plain_folder

pytestmark = pytest.mark.slow
HEAVY = {"asyncio", "google.protobuf", "grpc", "jinja2", "psutil", "tqdm", "yaml", "zmq"}
LIST_MODULES_AT_EXIT = """
import atexit, sys
atexit.register(lambda: print(*sys.modules, file=sys.stderr))
"""
CTRL_C_IN_AN_IMPORT = """
import signal, sys

def interrupt(event, arguments):
    if event == "import" and arguments[0] == "grpc._compression":
        signal.raise_signal(signal.SIGINT)

signal.signal(signal.SIGINT, signal.default_int_handler)
sys.addaudithook(interrupt)
"""
# Each of these scripts can ask for the names that a lazy import has not resolved yet.
PENDING = """
import sys, types

def pending():
    return [
        (module, name)
        for module in list(sys.modules.values())
        if module.__name__.startswith("labtools")
        for name, value in vars(module).copy().items()
        if isinstance(value, types.LazyImportType)
    ]
"""
AS_THE_FORK_SERVER = """
from labtools.grading.runner import supervisor

supervisor.known.every()
before = set(sys.modules)
for module, name in pending():
    getattr(module, name)
print(*set(sys.modules) - before)
"""
AS_A_SEARCH = """
import labtools.simulation.search.search

print(*(f"{module.__name__}.{name}" for module, name in pending()))
"""
FROM_THREADS = """
import threading
import labtools.grading.commands.check_lab

def resolve(module, name):
    barrier.wait()
    assert not isinstance(getattr(module, name), types.LazyImportType)

names = 2 * pending()
assert names
barrier = threading.Barrier(len(names))
threads = [threading.Thread(target=resolve, args=pair) for pair in names]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
"""
LATE_IMPORTERS = [
    ["check", "4", plain_folder(4)],
    ["cluster", plain_folder(6)],
    ["scenarios", plain_folder(6)],
]


def python(*arguments, **variables):
    command = [sys.executable, *map(str, arguments)]
    environment = os.environ | variables
    return subprocess.run(
        command, cwd=ROOT, env=environment, capture_output=True, text=True, timeout=60
    )


def files_in(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


@pytest.mark.parametrize("line", ["new 1 {}", "check --help"])
def test_a_command_that_runs_no_check_loads_no_heavy_package(patched, tmp_path, line):
    arguments = [word.format(tmp_path) for word in line.split()]
    done = python("-m", "labtools", *arguments, **patched(LIST_MODULES_AT_EXIT))
    loaded = set(done.stderr.split())
    assert done.returncode == 0
    assert "labtools.grading.loader.known" in loaded and "labtools.semester" not in loaded
    assert not loaded & HEAVY


@pytest.mark.parametrize("line", ["new 6c {}", "rubric {}/rubric.json"])
def test_a_command_writes_the_same_files_if_all_imports_are_lazy(tmp_path, line):
    lazy = tmp_path / "lazy"
    eager = tmp_path / "eager"
    done = python("-m", "labtools", *(word.format(lazy) for word in line.split()))
    assert done.returncode == 0, done.stderr
    assert main([word.format(eager) for word in line.split()]) == 0
    assert files_in(lazy) == files_in(eager)


def test_the_imports_of_a_teachers_lab_stay_eager(tmp_path):
    lab = tmp_path / "counter"
    assert main(["author", "new", str(lab)]) == 0
    (lab / "neighbour.py").write_text("print('the neighbour is imported')")
    with (lab / "checks.py").open("a") as checks:
        checks.write("from . import neighbour\n")
    done = python("-m", "labtools", "new", lab, tmp_path / "starter")
    assert done.returncode == 0, done.stderr
    assert "the neighbour is imported" in done.stdout


@pytest.mark.parametrize("arguments", LATE_IMPORTERS, ids=lambda arguments: arguments[0])
def test_a_package_that_is_missed_late_is_one_line(patched, arguments):
    done = python("-m", "labtools", *arguments, **patched("import sys; sys.modules['grpc'] = None"))
    assert done.returncode == 2
    (said,) = done.stderr.splitlines()
    assert "grpc" in said and "pip install -r requirements.txt" in said


def test_a_package_that_a_teachers_lab_misses_is_one_line_too(patched, tmp_path):
    python("-m", "labtools", "author", "new", tmp_path / "counter")
    (tmp_path / "counter/checks.py").write_text("import grpc\n")
    without_grpc = patched("import sys; sys.modules['grpc'] = None")
    done = python("-m", "labtools", "check", tmp_path / "counter", tmp_path, **without_grpc)
    (said,) = done.stderr.splitlines()
    assert "grpc" in said and "pip install -r requirements.txt" in said


@pytest.mark.parametrize("arguments", LATE_IMPORTERS, ids=lambda arguments: arguments[0])
def test_ctrl_c_in_a_late_import_shows_no_stack_trace(patched, arguments):
    done = python("-m", "labtools", *arguments, **patched(CTRL_C_IN_AN_IMPORT))
    assert done.returncode == (0 if arguments[0] == "cluster" else 130)  # its usual way to end
    assert "Traceback" not in done.stderr


def test_the_fork_server_leaves_no_lazy_module_for_a_judge_to_load():
    done = python("-c", PENDING + AS_THE_FORK_SERVER)
    assert (done.stdout.split(), done.stderr) == ([], "")


def test_a_simulated_run_meets_no_lazy_import():
    """It would be resolved while `sys.modules` has the modules of the simulated program."""
    done = python("-c", PENDING + AS_A_SEARCH)
    assert (done.stdout.split(), done.stderr) == ([], "")


def test_threads_may_be_the_first_to_use_the_graders_lazy_imports():
    done = python("-c", PENDING + FROM_THREADS)
    assert (done.returncode, done.stderr) == (0, "")
