"""A student's own pytest: `Cluster` leaves its process alone, and works from a kit."""

import contextlib
import re
import shutil
import subprocess
import sys
import textwrap

import psutil
import pytest

from labtools.catalog import ROOT, plain_folder
from labtools.common.waiting import wait_until
from labtools.course import kit
from tests.simulation.planted import CASES, edited, planted, simulate

pytestmark = pytest.mark.slow
LEAVES_NOTHING = """
import gc, os, signal, sys, threading, time, warnings
import psutil, pytest
from labtools.testing import Cluster

def process():
    own = psutil.Process()
    return (
        dict(os.environ), os.getcwd(), list(sys.path), list(sys.argv), sys.stdout, sys.stdin,
        sys.gettrace(), sys.breakpointhook, gc.isenabled(), list(warnings.filters), time.sleep,
        signal.getsignal(signal.SIGINT), threading.active_count(), own.children(), own.open_files(),
        [name for name in sys.modules if "raft_pb2" in name], os.listdir(os.environ["TMPDIR"]),
    )

def test_two_protos_and_a_failure():
    before = process()
    with Cluster({lab6!r}) as cluster:
        cluster.run_until(lambda: cluster.leader is not None)
        assert cluster.call(0, "GetLeader").reply
    with pytest.raises(AssertionError), Cluster({lab6c!r}) as cluster:
        cluster.run_until(lambda: False, seconds=0.1)
    assert process() == before
"""
FAILS = """
from labtools.testing import Cluster

def test_fails():
    with Cluster({lab6!r}) as cluster:
        cluster.time_out(1)
        breakpoint()
        cluster.deliver("AppendEntries", 0, 1)
"""
IN_A_FIXTURE = """
import pytest
from labtools.testing import Cluster

@pytest.fixture(scope=SCOPE)
def cluster():
    with Cluster({lab6!r}) as cluster:
        cluster.time_out(0)
        yield cluster

def test_fails(cluster):
    assert not cluster.messages

def test_passes(cluster):
    pass
"""
RUNS_FOR_A_DAY = """
from labtools.testing import Cluster

with Cluster({lab6!r}) as cluster:
    print("started", flush=True)
    cluster.run(seconds=86400)
"""


def run(*words, cwd, typed=""):
    command = [sys.executable, "-m", *map(str, words)]
    return subprocess.run(command, cwd=cwd, input=typed, capture_output=True, text=True)


def has_ended(process):
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def example_in(page):
    block = re.search(r"(?s)    from labtools.testing.*?\n\n(?=\S)", page.read_text("utf-8"))
    return textwrap.dedent(block[0])


def write_test(folder, source):
    labs = {"lab6": str(plain_folder(6)), "lab6c": str(plain_folder("6c"))}
    (folder / "test_own.py").write_text(source.format(**labs))


def test_the_process_of_pytest_stays_as_it_was(tmp_path, monkeypatch):
    (tmp_path / "t").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "t"))
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    write_test(tmp_path, LEAVES_NOTHING)
    result = run("pytest", "-W", "error", cwd=tmp_path)
    assert result.returncode == 0, result.stdout


def test_the_debugger_opens_in_the_test_and_can_read_the_cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    write_test(tmp_path, FAILS)
    typed = "cluster.deliver()\ncontinue\nprint('leader', cluster.leader)\ncontinue\n"
    printed = run("pytest", "--pdb", cwd=tmp_path, typed=typed).stdout
    assert re.search(r"post_mortem.*\n> .*test_own.py\(8\)test_fails", printed)
    assert "leader 1\n" in printed
    assert "testing.py" not in printed


@pytest.mark.parametrize(
    ("scope", "shown"),
    [("function", "server 0: candidate, term 1"), ("module", "0: candidate in term 1")],
)
def test_a_failure_shows_the_servers_of_a_fixture(tmp_path, monkeypatch, scope, shown):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    write_test(tmp_path, IN_A_FIXTURE.replace("SCOPE", repr(scope)))
    printed = run("pytest", "-rA", cwd=tmp_path).stdout
    failure, _, passed = printed.partition("PASSES")
    assert shown in failure
    assert "The cluster at" not in passed


def test_the_worker_ends_when_its_test_is_killed(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    write_test(tmp_path, RUNS_FOR_A_DAY)
    command = [sys.executable, "test_own.py"]
    with psutil.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE) as test:
        test.stdout.readline()
        [worker] = test.children()
        idle_time = worker.cpu_times().user
        wait_until(lambda: worker.cpu_times().user > idle_time + 0.1, "the start of the job")
        test.kill()
    try:
        wait_until(lambda: has_ended(worker), "the end of the worker")
    finally:
        with contextlib.suppress(psutil.NoSuchProcess):
            worker.kill()


def test_a_kit_runs_the_scenarios_and_the_test_of_its_readme(tmp_path):
    folder = tmp_path / "kit"
    kit.main([str(folder), "--labs", "6"])
    shutil.copyfile(plain_folder(6) / "server.py", folder / "lab6/server.py")
    scenarios = run("labtools", "scenarios", "lab6", cwd=folder)
    assert "2 passed" in scenarios.stdout and str(folder) in scenarios.stdout

    (folder / "lab6/test_my_raft.py").write_text(example_in(folder / "README.md"))
    assert "1 passed" in run("pytest", cwd=folder).stdout


def test_the_example_of_the_manual_passes(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    edited(tmp_path, "6b").rename(tmp_path / "lab6b")
    (tmp_path / "test_my_raft.py").write_text(example_in(ROOT / "docs/students/scenarios.md"))
    assert "1 passed" in run("pytest", "test_my_raft.py", cwd=tmp_path).stdout


def test_a_test_in_the_folder_of_a_lab_changes_no_run(tmp_path):
    folder = planted(tmp_path, CASES["l6-no-lock"])
    before = simulate(folder, "--seed", "11.81", "--faults", "jb4l")
    write_test(folder, FAILS)
    after = simulate(folder, "--seed", "11.81", "--faults", "jb4l")
    assert (after.returncode, after.stdout) == (1, before.stdout)
