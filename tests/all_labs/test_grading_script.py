"""The grading script of the manual passes our servers, and fails wrong ones."""

import re

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port

PAGE = ROOT / "docs/labs/scripting.md"


@pytest.fixture
def grade(spawn, tmp_path):
    script = tmp_path / "grade.py"
    script.write_text(re.search(r"(?s)```python\n(.*?)```", PAGE.read_text("utf-8"))[1])
    return lambda folder: spawn(script, folder, free_port())


@pytest.mark.parametrize("folder", ["lab02_tcp_threads", "lab02_tcp_threads/plain"])
def test_our_servers_pass(grade, folder):
    script = grade(ROOT / folder)
    assert (script.wait(), script.out) == (0, "passed\n")
    assert re.fullmatch(r"(.* leaked semaphore objects .*\n.*warn.*\n)?", script.err)


@pytest.mark.parametrize(
    "right, wrong, complaint",
    [("not prime", "prime", "got '9 is prime'"), ("import sys", "1 / 0", "has not started")],
)
def test_a_wrong_server_fails(grade, tmp_path, right, wrong, complaint):
    source = (ROOT / "lab02_tcp_threads/plain/server.py").read_text("utf-8")
    (tmp_path / "server.py").write_text(source.replace(right, wrong))
    script = grade(tmp_path)
    assert script.wait() == 1 and complaint in script.err and script.out == ""
