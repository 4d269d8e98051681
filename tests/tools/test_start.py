"""`make ring`, `make cluster` and `make watch`: start, output and end."""

import contextlib
import os
import queue
import re
import resource
import signal
import socket
import subprocess
import sys
import urllib.request
from types import SimpleNamespace

import psutil
import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port, listens
from labtools.common.waiting import wait_until
from labtools.launcher import cli
from labtools.sandbox.plain import kill_all
from tests.lab05.example import EXAMPLE
from tests.support.machine import needs_programs
from tests.support.plain import compiled
from tests.support.processes import leftovers


def spawn_labs(spawn, *arguments, **options):
    return spawn(sys.executable, "-m", "labtools", *arguments, interpreter=(), cwd=ROOT, **options)


@pytest.fixture
def start(spawn):
    """Start a ring or a cluster on free ports; the first port is `start.port`."""

    def start(what, count, *options, **files):
        start.port = free_port(count=count + 6)
        arguments = [what, "-n", count, "--port", start.port, *options]
        process = spawn_labs(spawn, *arguments, **files)
        started.append(process)
        return process

    started = []
    yield start
    for process in started:  # After kill -9 its children end only a moment later.
        process.interrupt()
        process.wait()


def children() -> set[str]:
    return {command for command in leftovers() if "lab0" in command}


@pytest.mark.linux
def test_a_ring_shows_each_line_with_its_name_and_ctrl_c_leaves_nothing_behind(start):
    before = children()
    ring = start("ring", 6, "-m", 5)
    for number, id in enumerate(EXAMPLE, 1):
        ring.expect(rf"^ *node {start.port + number} \| assigned node_id={id}, ")
    assert f"  registry | Registry listens on 127.0.0.1:{start.port}" in ring.lines
    assert len(children() - before) == 7
    ring.interrupt()
    assert ring.wait() == 0, ring.transcript()
    assert not children() - before
    assert "no registry answers" not in ring.out and "exit status" not in ring.out


def test_a_cluster_elects_a_leader_that_a_client_finds(spawn, start):
    cluster = start("cluster", 3)
    cluster.expect(r"^ *server \d \| I am a leader\. Term: \d")

    def finds_a_leader() -> bool:
        """During a further election, a server names a candidate or none."""
        connect = f"connect 127.0.0.1:{start.port}"
        client = spawn("lab06_raft/client.py", "-c", connect, "-c", "getleader")
        status = client.wait()
        named = re.search(r"^(\d) 127\.0\.0\.1:\d+$", client.out, re.M)
        return status == 0 and bool(named) and f"server {named[1]} | I am a leader" in cluster.out

    wait_until(finds_a_leader, "the client to name a leader")
    cluster.interrupt()
    assert cluster.wait() == 0
    assert not listens(start.port)


@pytest.mark.linux
def test_a_ring_a_cluster_and_their_pages_start_and_end_together(start):
    before = children()
    both = start("watch", 2)
    # Eight scripts start one after another: a busy machine takes long.
    forms = [rf"^ *{lab} page \| Open (http://\S+)$" for lab in ("ring", "raft")]
    pages = [both.expect(form, timeout=60)[1] for form in forms]
    for page, port in zip(pages, (start.port + 6, start.port + 7), strict=True):
        assert page == f"http://127.0.0.1:{port}"
        with urllib.request.urlopen(page, timeout=10) as answer:
            assert b"<svg" in answer.read()
    assert len(children() - before) == 8
    both.interrupt()
    assert both.wait() == 0, both.transcript()
    assert not children() - before


@pytest.mark.parametrize("what, signum", [("ring", signal.SIGTERM), ("cluster", signal.SIGHUP)])
@pytest.mark.linux
def test_a_signal_at_any_moment_of_the_start_ends_everything(start, what, signum):
    before = children()
    for moment in (None, r"registry \| |server 0 \| ", r"node \d+ \| |server 1 \| "):
        process = start(what, 3)
        if moment:
            process.expect(moment)
        else:
            wait_until(lambda: children() - before)
        process.signal(signum)
        assert process.wait() == 0, process.transcript()
        assert process.err == "" and not children() - before


def test_a_child_that_ends_by_itself_is_named_and_the_others_go_on(start):
    cluster = start("cluster", 3)
    pid = int(cluster.expect(r"server 1 \| process (\d+)")[1])
    wait_until(lambda: "I am a leader" in cluster.out, "a leader")
    os.kill(pid, signal.SIGKILL)
    cluster.expect(r"^ *server 1 \| ended with exit status -9$")
    assert cluster.running
    cluster.interrupt()
    assert cluster.wait() == 0


@pytest.mark.parametrize(
    "what, stopped, ready",
    [("ring", "registry", "assigned node_id=26"), ("cluster", "server 0", "I am a leader")],
)
def test_ctrl_c_also_ends_a_child_that_was_stopped(start, what, stopped, ready):
    process = start(what, 2)
    pid = int(process.expect(rf"{stopped} \| process (\d+)")[1])
    process.expect(ready)
    os.kill(pid, signal.SIGSTOP)
    process.interrupt()
    assert process.wait() == 0, process.transcript()


@pytest.mark.linux
@pytest.mark.parametrize(
    "command, ready, signum",
    [
        ("ring -n 2 --port {port}", "node_id=26", signal.SIGQUIT),
        ("ring -n 2 --port {port}", "node_id=26", signal.SIGKILL),
        ("ring -n 2 --port {port} {folder}", "node_id=26", signal.SIGKILL),
        ("demo 6", "I am a leader", signal.SIGKILL),
    ],
)
def test_no_child_outlives_a_launcher_that_is_killed(spawn, tmp_path, command, ready, signum):
    words = command.format(port=free_port(count=3), folder=compiled(5, tmp_path)).split()
    process = spawn_labs(spawn, *words)
    process.expect(ready)
    family = psutil.Process(process.pid).children(recursive=True)
    resource.prlimit(process.pid, resource.RLIMIT_CORE, (0, 0))
    for child in reversed(family):
        with contextlib.suppress(psutil.NoSuchProcess):  # The demo itself ends some of them.
            if "watchdog" not in str(child.cmdline()):
                child.suspend()
                break
    process.signal(signum)
    try:
        wait_until(lambda: not any(map(is_alive, family)), "all children to end")
    finally:
        kill_all(family)


def is_alive(process):
    with contextlib.suppress(psutil.NoSuchProcess):
        return process.status() != psutil.STATUS_ZOMBIE
    return False


def test_only_a_later_ctrl_c_is_a_further_request(monkeypatch):
    events = queue.SimpleQueue()
    counts = []
    requests = cli._StopRequests(events)
    for now, name in (0, "SIGHUP"), (0.1, "SIGINT"), (2, "SIGHUP"), (3, "SIGTERM"), (4, "SIGINT"):
        monkeypatch.setattr(cli, "time", SimpleNamespace(monotonic=lambda now=now: now))
        requests.handle(signal.Signals[name], None)
        counts.append(events.qsize())
    assert counts == [1, 1, 1, 1, 2]


@pytest.mark.parametrize("what, taken, name", [("ring", 0, "registry"), ("cluster", 1, "server 1")])
def test_a_taken_port_ends_everything_with_exit_1(spawn, what, taken, name):
    before = children()
    port = free_port(count=4)
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", port + taken))
        holder.listen()
        process = spawn_labs(spawn, what, "-n", 3, "--port", port)
        assert process.wait() == 1
    assert f"{name} | ended with exit status 1" in process.out
    assert f"cannot listen on 127.0.0.1:{port + taken}" in process.out
    assert not children() - before


def test_a_closed_terminal_ends_everything(start):
    before = children()
    cluster = start("cluster", 3, head=1)
    assert cluster.wait() == 0
    assert cluster.err == "" and not children() - before


@pytest.mark.parametrize(
    "arguments, reason",
    [
        (["rings"], "no command 'rings'"),
        (["watch", "lab5"], "need the full solutions"),
        (["ring", "-n", "0"], "-n"),
        (["ring", "-n", "9", "-m", "3"], "too many"),
        (["ring", "-m", "33"], "from 1 to 32"),
        (["cluster", "--port", "65535"], "--port"),
        (["watch", "--port", "65525"], "from 1 to 65524"),
    ],
)
def test_a_wrong_command_line_is_one_line_and_exit_2(spawn, arguments, reason):
    process = spawn_labs(spawn, *arguments)
    assert process.wait() == 2
    assert process.err.count("\n") == 1 and reason in process.err


@pytest.mark.slow
@pytest.mark.parametrize(
    "target, command",
    [
        (["ring", "N=6", "M=5"], "-m labtools ring -n 6 -m 5"),
        (["cluster", "N=3"], "-m labtools cluster -n 3"),
        (["cluster"], "-m labtools cluster"),
        (["watch"], "-m labtools watch"),
    ],
)
@needs_programs("make")
def test_make_calls_the_launcher(target, command):
    command_line = ["make", "--no-print-directory", "-n", *target]
    made = subprocess.run(command_line, cwd=ROOT, capture_output=True, text=True)
    assert made.returncode == 0 and made.stdout.rstrip().endswith(command)
