"""What a machine lacks costs no points: a long TMPDIR is avoided, and the rest is not judged."""

import json
import os
import tempfile

import pytest

from labtools import sandbox
from labtools.catalog import plain_folder
from labtools.common import temporary
from labtools.datatypes.jobs import Job, Outcome
from labtools.grading.runner.lacks import Lacks
from tests.tools.commands import python

CHECK_LAB_2 = "check", 2, plain_folder(2), "--only", "client_prints_all_results"
JOB = Job(2, "a_check", "", isolation=sandbox.NAMESPACES)
NO_SEMAPHORE = "[Errno 2] No such file or directory"


@pytest.fixture
def long_tmpdir(tmp_path, monkeypatch):
    folder = tmp_path / ("T" * 60)
    folder.mkdir()
    monkeypatch.setenv("TMPDIR", str(folder))
    monkeypatch.setattr(tempfile, "tempdir", None)
    return folder


@pytest.fixture
def lacks():
    """Return what a machine without semaphores lacks; `lacks.runs` counts the runs of NEEDS."""

    def run_needs():
        lacks.runs += 1
        return Outcome("passed", seen=json.dumps({NO_SEMAPHORE: "has no semaphores"}))

    lacks = Lacks(run_needs)
    lacks.runs = 0
    return lacks


def test_a_short_tmpdir_is_used_as_it_is(monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", "/scratch/ann")
    assert temporary.root_for_programs() == os.path.realpath("/scratch/ann")


def test_a_link_to_a_long_tmpdir_counts_as_long(monkeypatch, long_tmpdir):
    with tempfile.TemporaryDirectory(dir="/tmp") as short:
        os.symlink(long_tmpdir, f"{short}/var")
        monkeypatch.setattr(tempfile, "tempdir", f"{short}/var")
        assert temporary.root_for_programs() == os.path.realpath("/tmp")


@pytest.mark.slow
def test_a_queue_passes_sockets_although_tmpdir_is_long(long_tmpdir):
    done = python("-m", "labtools", *CHECK_LAB_2)
    assert done.returncode == 0, done.stdout


def test_the_machine_s_own_error_leaves_a_check_of_a_batch_unjudged(lacks):
    crashed = Outcome("failed", seen=f"it printed:\n    FileNotFoundError: {NO_SEMAPHORE}")
    batch = lacks.acquit(Outcome("passed", batch={"a": crashed, "b": Outcome("passed")}), JOB).batch
    assert [part.status for part in batch.values()] == ["unjudged", "passed"]
    assert "this machine has no semaphores" in batch["a"].seen and "printed" not in batch["a"].seen


@pytest.mark.parametrize(
    "status, seen",
    [
        ("failed", f"FileNotFoundError: {NO_SEMAPHORE}: 'notes.txt'"),
        ("failed", "OSError: AF_UNIX path too long"),  # but not for our own program
        ("unsafe", f"FileNotFoundError: {NO_SEMAPHORE}"),
    ],
)
def test_any_other_error_and_any_violation_stay_the_program_s(lacks, status, seen):
    assert lacks.acquit(Outcome(status, seen=seen), JOB).status == status


def test_the_machine_is_tried_once_and_only_after_an_error(lacks):
    lacks.acquit(Outcome("failed", seen="7 is not prime"), JOB)
    assert lacks.runs == 0
    for _ in range(2):
        lacks.acquit(Outcome("failed", seen="KeyError: 7"), JOB)
    assert lacks.runs == 1


DENIED = "PermissionError: [Errno 13] Permission denied"
NO_STREAM = "FileNotFoundError: [Errno 2] No such file or directory: '/dev/stderr'"


@pytest.mark.parametrize(
    "kind, source, seen, status",
    [
        (sandbox.LANDLOCK, "open('/tmp/log', 'w')", DENIED, "unjudged"),
        (sandbox.LANDLOCK, "bind('ipc:///tmp/feed')", "ZMQError: Permission denied", "unjudged"),
        (sandbox.LANDLOCK, "DB = '/var/tmp/db'", "unable to open database file", "unjudged"),
        (sandbox.LANDLOCK, "File.createTempFile(a)", "IOException: Permission denied", "unjudged"),
        (sandbox.JAIL, "open('/tmp/log', 'w')", DENIED, "unjudged"),
        (sandbox.JAIL, "open('/dev/stderr', 'w')", NO_STREAM, "unjudged"),
        (sandbox.NAMESPACES, "open('/tmp/log', 'w')", DENIED, "failed"),
        (sandbox.NONE, "open('/tmp/log', 'w')", DENIED, "failed"),
        (sandbox.LANDLOCK, "# It once wrote to /tmp.", "KeyError: 7", "failed"),
        (sandbox.LANDLOCK, "open('/var/log/server', 'w')", DENIED, "failed"),
        (sandbox.LANDLOCK, "open('./tmp/log'), open(f'{top}/tmp')", DENIED, "failed"),
    ],
)
def test_a_failure_that_namespaces_would_not_give_is_not_judged(
    lacks, tmp_path, kind, source, seen, status
):
    (tmp_path / "server.py").write_text(source)
    (tmp_path / "README.md").write_text("Unpack this in /tmp.")
    job = Job(2, "a_check", str(tmp_path), isolation=kind)
    assert lacks.acquit(Outcome("failed", seen=seen), job).status == status
