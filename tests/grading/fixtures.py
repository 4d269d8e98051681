"""A small class and rubric for the tests of the grader's commands, and a scene for its harness."""

import contextlib

import pytest

from labtools.author import Scene
from labtools.datatypes.jobs import Job
from labtools.grading.commands import check_lab, cli
from labtools.harness.protos import Services
from labtools.sandbox.plain import Sandbox
from labtools.semester.similarity import comparison
from tests.grading.failing import CHECKS, PROTO, THREADS
from tests.grading.samples import put
from tests.grading.scripted import ScriptedMachine, lab1, write_rubric
from tests.tools.twice import only_this_test_knows_its_labs

__all__ = [
    "folders",
    "job",
    "machine",
    "only_this_test_knows_its_labs",
    "rubric",
    "scene",
    "services",
    "subs",
    "unhurried",
]


@pytest.fixture
def rubric(tmp_path):
    """Return a rubric of three fast tests of lab 1."""
    path = tmp_path / "rubric.json"
    return write_rubric(path, start_is_acked=8, client_sends_start=5, file_is_saved=12)


@pytest.fixture
def subs(tmp_path):
    """Return a folder with two submissions of lab 1; bob's client lacks a package."""
    for name in ("ann", "bob"):
        lab1(tmp_path / "subs" / name / "week 1")
    (tmp_path / "subs/bob/week 1/client.py").write_text("import yaml")
    return tmp_path / "subs"


@pytest.fixture
def machine(monkeypatch):
    """Let commands here use a machine that starts no programs, and compare no sources."""
    monkeypatch.setattr(comparison, "is_available", lambda: False)
    scripted = ScriptedMachine()
    monkeypatch.setattr(cli, "this_machine", lambda args: contextlib.nullcontext(scripted))
    return scripted


@pytest.fixture
def job(tmp_path):
    return Job(1, "check", "", home=str(tmp_path))


@pytest.fixture
def scene(job):
    with Scene(Sandbox(job), job) as scene:
        scene.folder.mkdir()
        yield scene


@pytest.fixture(scope="module")
def services(request, tmp_path_factory):
    """Return the services of the test file's PROTO."""
    folder = tmp_path_factory.mktemp("proto")
    (folder / "lab.proto").write_text(request.module.PROTO, "utf-8")
    return Services(folder)


@pytest.fixture
def folders(tmp_path, monkeypatch):
    """Return the folder of a teacher's lab, and that of a submission which fails its check."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    put(tmp_path, {"lab/checks.py": CHECKS, "work/store.proto": PROTO, "work/server.py": THREADS})
    return [str(tmp_path / "lab"), str(tmp_path / "work")]


@pytest.fixture
def unhurried(monkeypatch, capsys):
    """Return the output of `labs check`, whose traced run gets all the time that it needs."""
    monkeypatch.setattr(check_lab, "_TRACE_TIME", 600.0)
    monkeypatch.setenv("COLUMNS", "300")

    def check(*words):
        assert check_lab.main([*map(str, words)]) == 1
        return capsys.readouterr().out

    return check
