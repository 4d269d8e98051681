"""`labs ring FOLDER` and `labs cluster FOLDER` run a student's programs, also from a kit."""

import os
import shutil
import socket
import sys

import pytest

from labtools import lab_folder, launcher
from labtools.__main__ import main
from labtools.catalog import ROOT
from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.ports import free_port, listens
from labtools.waiting import wait_until
from tests.support.releases import unpacked

# In place of a registry, a node or a server. It never flushes, and prints no line of the task.
LISTENS = """
import signal, socket, sys, time
own = [word for word in sys.argv if ":" in word] or [open("config.conf").readlines()[0]]
port = int(own[-1].replace(":", " ").split()[-1])
try:
    with socket.create_server(("127.0.0.1", port)):
        print("hello", *sys.argv[1:])
        time.sleep(60)
except KeyboardInterrupt:
    print("bye")
"""


@pytest.fixture
def start(spawn):
    started = []

    def start(*arguments, cwd=ROOT):
        started.append(spawn(sys.executable, "-m", "labtools", *arguments, interpreter=(), cwd=cwd))
        return started[-1]

    yield start
    for process in started:  # kill -9 would leave its children
        process.interrupt()
        process.wait()


@pytest.mark.parametrize("case", [str, str.lower])
def test_a_ring_starts_in_order_and_ends_in_the_reverse(start, tmp_path, case):
    write_missing({case("Registry.py"): LISTENS, case("Node.py"): LISTENS}, tmp_path)
    port = free_port(count=3)
    ring = start("ring", "-n", 2, tmp_path, "--port", port)
    ring.expect(rf"registry \| hello 127.0.0.1:{port} 5$")
    ring.expect(rf"node {port + 2} \| hello 127.0.0.1:{port} 127.0.0.1:{port + 2}$")
    ring.interrupt()
    assert ring.wait() == 0
    ended = [line.split("|")[0].strip() for line in ring.lines if line.endswith("| bye")]
    # The last node may have got its signal before it counted as ready, and then says nothing.
    assert ended[-2:] == [f"node {port + 1}", "registry"]


@pytest.mark.parametrize("is_sized", [False, True])
def test_a_cluster_has_the_folder_s_configuration_unless_options_ask(start, tmp_path, is_sized):
    own, other = free_port(), free_port()
    write_missing({"server.py": LISTENS, "config.conf": f"7 127.0.0.1 {own}\n"}, tmp_path)
    cluster = start("cluster", tmp_path, *["-n", 1, "--port", other] * is_sized)
    cluster.expect("server 0 . hello 0" if is_sized else "server 7 . hello 7")
    assert (listens(own), listens(other)) == (not is_sized, is_sized)
    assert (tmp_path / "config.conf").read_text() == f"7 127.0.0.1 {own}\n"


def test_a_crash_at_the_start_is_shown_and_ends_all(start, tmp_path):
    write_missing({"Registry.py": LISTENS, "Node.py": "1 / 0"}, tmp_path)
    port = free_port(count=7)
    ring = start("ring", tmp_path, "--port", port)
    assert ring.wait() == 1 and not listens(port)
    assert f"node {port + 1} | ZeroDivisionError" in ring.out
    assert f"node {port + 1} has ended while it was starting" in ring.out


@pytest.mark.parametrize("again", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_a_script_that_ignores_ctrl_c_is_killed_with_its_children(start, tmp_path, again):
    stubborn = "import os, signal\nfor n in 2, 15: signal.signal(n, signal.SIG_IGN)\n"
    write_missing({"server.py": f"{stubborn}os.system('sleep 60 &'){LISTENS}"}, tmp_path)
    cluster = start("cluster", tmp_path, "-n", 1, "--port", free_port())
    cluster.expect("hello")
    cluster.interrupt()
    if again:
        wait_until(lambda: cluster.interrupt() or "is killed" in cluster.out, "a Ctrl-C to count")
    cluster.wait()  # `sleep` would keep the pipe, and so the launcher, open
    assert "server 0 has not ended after Ctrl-C, and is killed" in cluster.out


@pytest.mark.parametrize(
    "line, reason",
    [
        ("ring absent", "there is no folder absent"),
        ("ring .", ". has no Registry.py"),
        ("cluster .", "must have a line such as"),
        ("cluster . --port {port}", "is taken"),
    ],
)
def test_a_folder_that_cannot_run_is_one_line(tmp_path, monkeypatch, capsys, line, reason):
    monkeypatch.chdir(tmp_path)
    write_missing({"server.py": "", "config.conf": "0 127.0.0.1\n"}, tmp_path)
    with socket.create_server(("127.0.0.1", port := free_port(count=3))):
        assert launcher.main(line.format(port=port).split()) == 2
    (said,) = capsys.readouterr().err.splitlines()
    assert reason in said


@pytest.mark.slow
def test_only_stubs_that_are_imported_and_missing_or_old_are_compiled(tmp_path):
    empty = 'syntax = "proto3";'
    write_missing({"a.proto": empty, "b.proto": empty, "server.py": "import a_pb2"}, tmp_path)
    assert [lab_folder.compile_protos(tmp_path) for _ in range(2)] == [["a.proto"], []]
    (tmp_path / "a.proto").write_text("wrong")
    os.utime(tmp_path / "a_pb2.py", (0, 0))
    with pytest.raises(lab_folder.NotRunnable, match="a.proto"):
        lab_folder.compile_protos(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("release", ["", "fd99408"])
@pytest.mark.parametrize("what, lab, count", [("ring", 5, 3), ("cluster", 6, 2)])
def test_a_kit_runs_a_solved_starter(start, tmp_path, release, what, lab, count):
    main(["kit", str(tmp_path), "--labs", str(lab)])
    assert f"python -m labtools {what} lab{lab}" in (tmp_path / "README.md").read_text()
    if release:
        shutil.copytree(unpacked(release) / f"labtools/course/plain/lab{lab}", tmp_path / "mine")
    else:
        write_missing(starter(lab, 9), tmp_path / "mine")
    port = free_port(count=count)
    process = start(what, "mine", "-n", 2, "--port", port, cwd=tmp_path)
    process.expect("I am a leader" if lab == 6 else rf"node {port + 2} \| .*\b26\b.*successor", 60)
    wait_until(lambda: all(listens(port + n) for n in range(count)), "all listen")
    process.interrupt()
    process.wait()
    assert not any(listens(port + n) for n in range(count))
