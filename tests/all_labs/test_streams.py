"""stdin, stdout and stderr that are closed, full or without a reader."""

import contextlib
import functools
import os
import select
import signal
import socket
import subprocess
import sys

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.all_labs.scripts import PROMPT

pytestmark = pytest.mark.slow


def test_closed_standard_files_are_as_good_as_dev_null(spawn, labs):
    script, *arguments = PROMPT
    started = {}
    for redirect in ("<&-", ">&-", "2>&-", "</dev/null", "<&- >&- 2>&-"):
        command = ["-c", f'exec "$@" {redirect}', "sh", sys.executable, labs / script]
        started[redirect] = spawn("/bin/sh", *command, *arguments, interpreter=())
    for redirect, process in started.items():
        with contextlib.suppress(BrokenPipeError):
            process.write("help\n")
        process.close_stdin()
        assert (process.wait(), process.err) == (0, ""), redirect
        assert ("commands: " in process.out) == (redirect == "2>&-"), redirect


def test_a_stdin_that_cannot_be_read_is_one_line(spawn_after):
    client = spawn_after("os.dup2(os.open(os.devnull, os.O_WRONLY), 0)", *PROMPT)  # as nohup does
    assert client.wait() == 1
    assert client.err.count("\n") == 1 and "cannot read further commands" in client.err


def test_a_closed_stdout_stops_no_server_and_gives_no_traceback(spawn):
    process = spawn("lab02_tcp_threads/server.py", 0, head=1)  # It writes a line at its end.
    process.port()
    process.out_stream.join(5)
    process.interrupt()
    assert process.wait(5) == 0
    assert process.err == ""


def test_a_client_whose_output_has_no_reader_still_does_its_work(spawn, tmp_path):
    (tmp_path / "source").write_bytes(b"x" * 100)
    server = spawn("lab01_udp/server.py", 0, cwd=tmp_path)
    client = spawn(
        "lab01_udp/client.py", f"127.0.0.1:{server.port()}", "source", "copy", cwd=tmp_path, head=0
    )
    assert client.wait() == 0
    assert client.err == ""


def test_a_prompt_whose_output_has_no_reader_ends_well(spawn):
    client = spawn(*PROMPT, head=1)
    with contextlib.suppress(BrokenPipeError):  # it may end before it has read all
        client.write("help\n" * 1000)
    client.close_stdin()
    assert (client.wait(), client.err) == (0, "")


CLOSED = "os.closerange(0, 3)"
FULL = "os.dup2(os.open('/dev/full', os.O_WRONLY), 1)"
# Like a disk that becomes full: there is room for the ready line, and for little more.
FILLING = """
import resource
os.dup2(os.open("log", os.O_WRONLY | os.O_APPEND), 1)
os.environ["PYTHONDONTWRITEBYTECODE"] = "1"  # The limit would cut the .pyc files of later tests.
resource.setrlimit(resource.RLIMIT_FSIZE, (1040, 1040))
"""


@pytest.fixture
def start(spawn_after, tmp_path):
    """Start a script in tmp_path, after some code that changes its standard files."""
    (tmp_path / "source").write_bytes(b"x" * 100)
    return functools.partial(spawn_after, cwd=tmp_path)


def test_a_server_and_a_client_without_standard_files_do_their_work(start, tmp_path):
    port = free_port(socket.SOCK_DGRAM)
    server = start(CLOSED, "lab01_udp/server.py", port)
    client = start(CLOSED, "lab01_udp/client.py", f"127.0.0.1:{port}", "source", "copy")
    assert (client.wait(), client.err) == (0, "")
    assert (tmp_path / "copy").read_bytes() == b"x" * 100
    server.interrupt()
    assert (server.wait(5), server.err) == (0, "")


def test_a_long_answer_survives_a_stop_while_it_is_written(lab_4_port):
    """Also without Python's own buffers, which some containers switch off."""
    command = f"{sys.executable} lab04_grpc/client.py 127.0.0.1:{lab_4_port}"
    with subprocess.Popen(
        command.split(),
        cwd=ROOT,
        env={**os.environ, "PYTHONUNBUFFERED": "1"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as client:
        client.stdin.write(f"reverse {'ab' * 250_000}\nreverse last\n")
        client.stdin.close()
        select.select([client.stdout], [], [])  # it writes, and nothing reads
        pass_time(0.3)
        for signum in (signal.SIGSTOP, signal.SIGCONT):
            client.send_signal(signum)
            pass_time(0.3)
        lines = client.stdout.read().splitlines()
    assert [len(line) for line in lines[:3:2]] == [
        len('message: ""') + 500_000,
        len('message: "tsal"'),
    ]


def test_a_client_waits_for_input_from_a_pipe_that_does_not_block(lab_4_port):
    reading, writing = os.pipe()
    os.set_blocking(reading, False)
    command = f"{sys.executable} lab04_grpc/client.py 127.0.0.1:{lab_4_port}"
    with subprocess.Popen(
        command.split(), cwd=ROOT, stdin=reading, stdout=subprocess.PIPE, text=True
    ) as client:
        os.close(reading)
        os.write(writing, b"reverse abc\n")
        assert client.stdout.readline() == 'message: "cba"\n'
        pass_time(0.3)  # now it waits for more
        os.write(writing, b"reverse xyz\n")
        os.close(writing)
        assert 'message: "zyx"' in client.stdout.read()


@pytest.mark.linux
def test_a_disk_that_becomes_full_stops_no_server(start, tmp_path):
    (tmp_path / "log").write_text("x" * 999 + "\n")
    server = start(FILLING, "lab01_udp/server.py", 0)
    lines = wait_until(lambda: (tmp_path / "log").read_text().splitlines()[1:])
    port = lines[0].rpartition(":")[2]
    for _ in range(2):
        client = start(FULL, "lab01_udp/client.py", f"127.0.0.1:{port}", "source", "copy")
        assert client.wait() == 1
        assert client.err == "client.py: cannot write: No space left on device\n"
        assert (tmp_path / "copy").read_bytes() == b"x" * 100
    assert (tmp_path / "log").stat().st_size == 1040
    server.interrupt()
    assert (server.wait(5), server.err) == (0, "")


# --- A full disk ---


def on_a_full_disk(script, *arguments, **options):
    """Run a script whose stdout is /dev/full; return its exit status and stderr."""
    with open("/dev/full", "w") as full:
        process = subprocess.run(
            [sys.executable, ROOT / script, *arguments],
            stdout=full, stderr=subprocess.PIPE, text=True, timeout=20, **options,
        )  # fmt: skip
    return process.returncode, process.stderr.replace(script.split("/")[1], "<script>")


LOST = 1, "<script>: cannot write: No space left on device\n"


@pytest.mark.linux
def test_a_client_that_cannot_write_ends_with_one_line_and_exit_1():
    assert on_a_full_disk(*PROMPT, input="help\n") == LOST


def test_a_server_that_can_write_only_a_part_of_its_ready_line_ends(start, tmp_path):
    (tmp_path / "log").write_text("x" * 1030)
    server = start(FILLING, "lab02_tcp_threads/server.py", 0)
    assert (server.wait(), server.err) == (1, "server.py: cannot write: File too large\n")
