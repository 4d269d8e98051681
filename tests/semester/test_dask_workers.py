"""Grading on a Dask cluster, whose scheduler and worker run on the loopback."""

import json
import sys
from pathlib import Path

import pytest

from labtools.catalog import ROOT, plain_folder
from labtools.common.ports import free_port
from labtools.common.processes import spawning
from labtools.grading.engine.options import Options
from labtools.grading.submissions import Unusable, pack
from labtools.semester.storage.basis import edition
from tests.grading.scripted import ScriptedMachine, scores


@pytest.fixture
def spread():
    return pytest.importorskip(
        "labtools.semester.commands.dask_workers", reason="needs the extra `cluster`"
    )


def test_a_worker_tells_what_its_sandbox_lacks(spread, monkeypatch):
    machine = ScriptedMachine()
    machine.warning = "no sandbox here"
    monkeypatch.setattr(spread, "_machine", lambda: machine)
    [lab], warning = spread.task(pack(plain_folder(1)), Options([1], []), edition())
    assert warning.endswith(": no sandbox here") and lab.notes == [warning]


def test_a_worker_without_a_sandbox_grades_only_what_the_teacher_trusts(spread, monkeypatch):
    machine = ScriptedMachine()
    machine.isolation = "none"
    monkeypatch.setattr(spread, "_machine", lambda: machine)
    arguments = pack(plain_folder(1)), Options([1], []), edition()
    with pytest.raises(Unusable, match="no sandbox works on the worker"):
        spread.task(*arguments)
    assert not machine.jobs
    spread.task(*arguments, no_sandbox=True)
    assert machine.jobs


def test_a_worker_with_other_checks_gives_no_mark(spread):
    with pytest.raises(Unusable, match="of the grader, not 1-0"):
        spread.task(pack(plain_folder(1)), Options([1], []), "1-0")


@pytest.mark.slow
def test_a_shell_without_the_key_is_told_so(spread):
    with pytest.raises(Unusable, match="this shell has no key"):
        spread.connect(f"tls://127.0.0.1:{free_port()}")


@pytest.mark.slow
def test_two_runs_wait_for_a_worker_and_keep_namesakes_apart(spread, subs, rubric, tmp_path):
    (tmp_path / "others").mkdir()
    (subs / "bob").rename(tmp_path / "others/ann")
    port = free_port()
    address = f"127.0.0.1:{port}"
    local = "--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"
    with spawning(Path()) as spawn:

        def start(*words):
            scratch = {"TMPDIR": str(tmp_path)}
            return spawn(*words, cwd=ROOT, env=scratch, interpreter=[sys.executable, "-m"])

        start("dask", "scheduler", "--port", port, *local).expect_err("Scheduler at", 60)
        options = "--labs", 1, "--rubric", rubric, "--scheduler", address, "--no-sandbox"
        classes = subs, tmp_path / "others"
        runs = [start("labtools", "grade", path, f"{path}-out", *options) for path in classes]
        for run in runs:
            run.expect_err("the scheduler has no worker", 60)
        start("dask", "worker", address, "--nthreads", 2, "--no-nanny", *local)
        assert [run.wait(120) for run in runs] == [0, 2]  # the second ann lacks a package
    assert [scores(Path(f"{path}-out")) for path in classes] == [{"ann": 25}, {"ann": None}]
    held = json.loads((tmp_path / "others-out/ann/results.json").read_bytes())
    assert sum(test["score"] for test in held["tests"]) == 20
