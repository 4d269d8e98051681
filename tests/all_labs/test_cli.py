"""The package cli, in small programs of its own: stop signals, the log, and taken ports."""

import errno
import sys

import pytest

from labtools.catalog import ROOT
from tests.support.harness import load


@pytest.fixture
def program(spawn, tmp_path):
    def start(*lines):
        file = tmp_path / "program.py"
        file.write_text("\n".join(["import asyncio, signal, cli", *lines]))
        return spawn(file, env={"PYTHONPATH": str(ROOT / "lab04_grpc")})

    return start


def test_each_wait_takes_one_signal_also_one_that_came_before(program):
    wait = "asyncio.run(cli.stopping.stop_requested())"
    script = program("cli.start()", "signal.raise_signal(signal.SIGTERM)", wait, "print(1)", wait)
    script.expect("1")
    script.interrupt()
    assert (script.wait(), script.err) == (0, "")


def test_a_script_that_has_blocked_ctrl_c_before_its_start_still_stops(program):
    script = program(
        "signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})",
        "signal.raise_signal(signal.SIGINT)",
        "cli.start()",
        "cli.end_on_signal('Bye')",
        "input()",
    )
    assert (script.wait(), script.out, script.err) == (0, "Bye\n", "")


def test_the_exception_of_a_task_that_is_never_awaited_is_printed_and_escaped(program):
    script = program(
        "cli.start_log(verbose=False)",
        "async def work(): raise ValueError(chr(27))",
        "async def main():",
        "    for job in (work(), asyncio.sleep(0), asyncio.sleep(100)):",
        "        asyncio.create_task(job).add_done_callback(cli.report_crash)",
        "    await asyncio.sleep(0.01)",
        "asyncio.run(main())",
        "cli.printing.flush()",
    )
    assert script.wait() == 0
    assert "background work has failed" in script.err and script.err.count("Traceback") == 1
    assert script.err.endswith("ValueError: \\x1b\n")


@pytest.mark.parametrize(
    "system, port, is_named",
    [("darwin", 5000, True), ("darwin", 5001, False), ("linux", 5000, False)],
)
def test_airplay_is_named_where_it_may_hold_the_port(monkeypatch, system, port, is_named):
    cli = load(ROOT / "lab04_grpc/cli")
    monkeypatch.setattr(sys, "platform", system)
    line = cli.cannot_listen("127.0.0.1", port, OSError(errno.EADDRINUSE, "taken"))
    assert ("AirPlay" in line) == is_named


@pytest.mark.parametrize("port, is_named", [(50000, True), (80, False)])
def test_a_forbidden_port_that_is_not_root_s_may_be_reserved_by_windows(port, is_named):
    cli = load(ROOT / "lab04_grpc/cli")
    line = cli.cannot_listen("127.0.0.1", port, OSError(errno.EACCES, "forbidden"))
    assert ("Hyper-V" in line) == is_named


def test_a_huge_argument_is_refused_in_a_short_line(spawn):
    client = spawn("lab02_tcp_threads/client.py", "x" * 50_000 + ":1")
    assert client.wait() == 2
    assert "expected a host" in client.err and len(client.err) < 500
