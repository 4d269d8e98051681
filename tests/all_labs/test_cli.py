"""The package cli, in small programs of its own: stop signals, the log, and taken ports."""

import errno
import random
import signal
import sys

import pytest

from labtools.catalog import ROOT
from tests.support.harness import VirtualTime, load


@pytest.fixture
def program(spawn, tmp_path):
    """Start a script whose main() has these lines."""

    def start(*lines, interrupted="", **options):
        file = tmp_path / "program.py"
        head = "import asyncio, os, signal, time, cli.tasks\ndef main():"
        body = "\n    ".join([head, *lines, "return 0"])
        file.write_text(f"{body}\ncli.run(main, {interrupted!r})\n")
        return spawn(file, env={"PYTHONPATH": str(ROOT / "lab05_chord")}, **options)

    return start


@pytest.mark.parametrize("seed", range(20))
def test_the_first_signal_counts_and_then_each_later_one_that_is_no_hangup(monkeypatch, seed):
    startup = load(ROOT / "lab04_grpc/cli/startup.py")
    clock = VirtualTime()
    handlers = {}
    monkeypatch.setattr(startup, "time", clock)
    monkeypatch.setattr(startup, "_first_signal_time", None)
    monkeypatch.setattr(signal, "signal", handlers.__setitem__)
    monkeypatch.setattr(signal, "getsignal", lambda number: signal.SIG_DFL)
    acted = []
    chance = random.Random(seed)
    moments = sorted(chance.uniform(0, 1.5) for _ in range(8))
    sent = [chance.choice([signal.SIGINT, signal.SIGTERM, signal.SIGHUP]) for _ in moments]
    for clock.now, number in zip(moments, sent, strict=True):
        startup.on_stop(lambda: acted.append(clock.now))  # A new action changes nothing.
        handlers[number](number, None)
    repeated = [
        moment
        for moment, number in zip(moments, sent, strict=True)
        if moment > moments[0] + 0.5 and number != signal.SIGHUP
    ]
    assert acted == [moments[0], *repeated]


def test_a_prompt_takes_a_signal_that_has_not_interrupted_its_wait(program):
    """The signal goes to another thread, so it is missed like one just before the wait."""
    script = program(
        "import cli.shell, threading",
        "threading.Timer(0.3, signal.raise_signal, [signal.SIGTERM]).start()",
        "cli.shell.Shell().run()",
    )
    assert (script.wait(), script.err) == (0, "")


def test_a_second_ctrl_c_does_not_interrupt_the_clean_up(program):
    script = program(
        "try: signal.raise_signal(signal.SIGTERM)",
        "finally: time.sleep(0.55); signal.raise_signal(signal.SIGINT); print('clean')",
        interrupted="not finished",
    )
    assert (script.wait(), script.out) == (130, "clean\n")
    assert script.err == "program.py: not finished\n"


@pytest.mark.parametrize("interrupted, status", [("", 0), ("not finished", 130)])
def test_a_stop_ends_a_script_whose_output_is_not_read(program, interrupted, status):
    script = program(
        "os.dup2(os.pipe()[1], 1)",
        "try: signal.raise_signal(signal.SIGTERM)",
        "finally: cli.say('x' * 1_000_000)",
        interrupted=interrupted,
    )
    assert script.wait(5) == status


def test_the_exception_of_a_task_that_is_never_awaited_is_printed_and_escaped(program):
    script = program(
        "cli.start_log(verbose=False)",
        "async def work(): raise ValueError(chr(27))",
        "async def begin():",
        "    for job in (work(), asyncio.sleep(0), asyncio.sleep(100)):",
        "        asyncio.create_task(job).add_done_callback(cli.tasks.report_crash)",
        "    await asyncio.sleep(0.01)",
        "asyncio.run(begin())",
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
