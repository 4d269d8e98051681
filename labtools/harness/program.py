"""A running program under test: type into it, wait for its answers, stop it."""

import contextlib
import functools
import re
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any, Protocol

import psutil

from labtools.harness import ports, tested
from labtools.harness.network import Network
from labtools.harness.output import Output
from labtools.harness.steps import OwnStep, Steps
from labtools.harness.tracebacks import OF_LOAD
from labtools.harness.verdicts import Failed
from labtools.records.history import History
from labtools.records.trace import Trace
from labtools.sandbox.helpers import is_helper
from labtools.sandbox.plain import Sandbox, family

HOST = "127.0.0.1"
ANSWER_TIME = 5.0  # s for an answer where the assignment names no time
QUIET_TIME = 0.2  # s without further output, after which an answer is complete
KEY_TIME = 0.3  # s before Ctrl-C, since a program that listens may not have reached its loop
GRACE_TIME = 1.0  # s that a wait goes on after the program that it depends on has died
READS_STDIN = "0 0x0 ", "63 0x0 "  # read(0, ...) in /proc/PID/syscall, on x86-64 and on ARM
LAST_WORDS_TIME = 1.0  # s to read what a program wrote before its end
WINDOW = 0.5  # s between two measurements of processor time
WORK = 0.015  # s of processor time; with less, a window counts as idle
SEES_WORK = sys.platform != "win32"  # Wine does not tell the processor time of another process


class Stage(Protocol):
    """What programs and the grader's peers need of their scene."""

    sandbox: Sandbox
    trace: Trace
    history: History
    network: Network
    programs: list[Program]
    broken: list[str]
    tried: list[str]
    steps: Steps
    exceptions_are_final: bool
    is_attached: bool

    def note_step(self, step: str, each_time: bool = False) -> None: ...
    def allow(self, seconds: float) -> float: ...
    def _hurried(self, seconds: float) -> float: ...
    def _keeps_waiting(self) -> bool: ...
    def note_ports(self, program: Program) -> None: ...
    def enter_context[T](self, cm: contextlib.AbstractContextManager[T], /) -> T: ...
    def callback(self, callback: Callable[[], Any], /) -> object: ...


class Program:
    """A running program of the submission, which a check gets from `Scene.run` or `Scene.start`.

    Attributes:
        port: where it listens, if it was started as a server.
        process: its `subprocess.Popen`, so `process.returncode` is its exit status.
        title, lane: its name in the sentences of a report, and its column in the sequence diagram.
    """

    def __init__(
        self, scene: Stage, role: str, title: str, lane: str, process: subprocess.Popen[bytes]
    ) -> None:
        assert process.stdin and process.stdout and process.stderr
        self.scene = scene
        self.role = role
        self.title = title
        self.lane = lane
        self.process = process
        self.pid = process.pid
        self.port = 0
        self.stopped = False  # by the check
        self.interrupted = False
        self._stdin = process.stdin
        self._started = time.perf_counter()
        self._takes_input = True
        self._stdin_writer = ThreadPoolExecutor(1)  # a write blocks if the program does not read
        self._last_write: Future[None] | None = None
        self._ended = threading.Event()
        on_text = functools.partial(scene.steps.hear, lane)
        self.out_stream = Output(
            process.stdout, process.stderr, self._printed, self._closed, on_text
        )

    def _printed(self, line: str) -> None:
        self.scene.trace.add("printed", self.lane, line)

    def _closed(self) -> None:
        # A blocking wait would keep other threads from polling.
        while self.running:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(60)
        self.scene.trace.add("exit", self.lane, self._state())
        self._ended.set()

    def _state(self) -> str:
        if self.running:
            return "still running"
        return self.fatal_signal or f"ended with status {self.process.returncode}"

    @property
    def fatal_signal(self) -> str:
        """The signal with which it has crashed, such as "segmentation fault, SIGSEGV"; if any."""
        if self.crashed and self.process.returncode < 0:
            with contextlib.suppress(ValueError):  # A real-time signal has no name.
                number = signal.Signals(-self.process.returncode)
                return f"{(signal.strsignal(number) or 'killed').lower()}, {number.name}"
        return ""

    @property
    def out(self) -> str:
        """What it has printed on stdout and stderr so far, unbuffered and without tracebacks."""
        return self.out_stream.text

    @property
    def err(self) -> str:
        """What it has printed on stderr, with tracebacks."""
        return self.out_stream.errors

    @property
    def running(self) -> bool:
        return self.process.poll() is None

    @property
    def crashed(self) -> bool:
        """Whether it has ended with an error, and not because the check told it to."""
        return bool(self.process.poll()) and not (self.stopped or self.interrupted)

    @property
    def has_own_error(self) -> bool:
        """Whether it has raised an exception that a busy machine does not explain."""
        lines = self.out_stream.traceback
        return bool(lines) and not self.stopped and not OF_LOAD.search("\n".join(lines[-6:]))

    def has_broken(self, since: float) -> bool:
        """Tell whether an exception has ended a thread since about this `time.monotonic`.

        It must be one for which `has_own_error` holds. It counts only if the lab has
        `exceptions_are_final`, and not if the program has caught and printed it.
        """
        is_recent = self.out_stream.broke_at > since - GRACE_TIME
        return is_recent and self.scene.exceptions_are_final and self.has_own_error

    def processes(self) -> list[psutil.Process]:
        """Return its process and all descendants, but not multiprocessing's own helpers."""
        members = family(self.pid) if self.running else []
        return [member for member in members if member.pid == self.pid or not is_helper(member)]

    def ports(self, kind: socket.SocketKind = socket.SOCK_STREAM) -> set[int]:
        """Return the ports on which it listens."""
        return set(ports.of_processes(self.processes(), kind)) if self.running else set()

    def awaits_input(self) -> bool:
        """Tell whether it has handled all typed input and waits for more. This needs Linux."""
        if self._last_write and not self._last_write.done():
            return False
        is_reading = self._system_call().startswith(READS_STDIN)
        if is_reading:
            self.out_stream.catch_up()
        return is_reading

    def is_occupied(self) -> bool:
        """Tell whether it computes, or waits for a processor or the disk, and reads nothing yet."""
        with contextlib.suppress(psutil.Error):
            process = psutil.Process(self.pid)
            if sys.platform == "linux":
                return process.status() in ("running", "disk-sleep")
            # On macOS, psutil calls every live process "running".
            return SEES_WORK and _computes(process)
        return False

    def _system_call(self) -> str:
        try:
            return Path(f"/proc/{self.pid}/syscall").read_text()
        except OSError:
            return ""

    def tail(self) -> str:
        """Return its last lines, for a report."""
        if not self.running:
            self._ended.wait(LAST_WORDS_TIME)  # its children may still have the streams open
        shown = "\n".join(f"    {line[:200]}" for line in self.out_stream.last_lines())
        return f"{self.title} ({self._state()}) printed:\n{shown or '    nothing'}"

    def type(self, line: str) -> None:
        """Type a line; if the program has ended, the next wait shows it."""
        self.scene.trace.add("typed", self.lane, line)
        if self._takes_input:
            self._last_write = self._stdin_writer.submit(self._write, f"{line}\n".encode())

    def _write(self, data: bytes) -> None:
        with contextlib.suppress(OSError):
            while data:
                written = self._stdin.write(data)
                data = data[written:]

    def close_stdin(self) -> None:
        """End its input, as Ctrl-D does."""
        if self._takes_input:
            self._takes_input = False
            self._stdin_writer.submit(self._stdin.close)
            self._stdin_writer.shutdown(wait=False)

    def ask(
        self, line: str, pattern: str, expected: str, timeout: float = ANSWER_TIME
    ) -> re.Match[str]:
        """Type a line, and `expect` the pattern in what is printed after it."""
        self.scene.note_step(f"type in the {self.role}: {line}")
        self.out_stream.cursor = len(self.out)
        self.type(line)
        return self.expect(pattern, expected, timeout)

    def expect(
        self, pattern: str, expected: str = "", timeout: float = ANSWER_TIME
    ) -> re.Match[str]:
        """Wait for the next match in its output and return it, or fail the check."""
        tested.add()
        begun = time.monotonic()
        deadline = begun + self.scene.allow(timeout)
        peers = [other for other in self.scene.programs if other.role != "client"]
        peers = [peer for peer in peers if peer.running] or peers
        while not (match := self.out_stream.expect(pattern, min(0.3, timeout))):
            is_orphaned = self.role == "client" and any(peer.crashed for peer in peers)
            if is_orphaned or self.has_broken(begun):
                deadline = min(deadline, time.monotonic() + GRACE_TIME)
            if not self.running or self.out_stream.closed or time.monotonic() > deadline:
                self.out_stream.catch_up()
                if match := self.out_stream.expect(pattern, 0):
                    return match
                raise Failed(expected or f"output that matches {pattern}", self.tail(), self.lane)
        return match

    def answer(self, line: str, timeout: float = ANSWER_TIME) -> str:
        """Type a line; return what is printed until it reads the next, or its output pauses."""
        self.scene.note_step(f"type in the {self.role}: {line}")
        begin = len(self.out)
        deadline = time.monotonic() + self.scene.allow(timeout)
        self.type(line)
        changed = time.monotonic()
        size = begin
        while time.monotonic() < deadline and not self.out_stream.closed:
            if self.out_stream.grows(size, 0.01):
                changed = time.monotonic()
                size = len(self.out)
            is_quiet = time.monotonic() - changed > QUIET_TIME and self.out[begin:].strip(" >\n")
            if is_quiet or self.awaits_input():
                break
        return self.out[begin:]

    def ends(self, timeout: float) -> bool:
        """Tell whether it ends within so many seconds; if so, all its output has been read."""
        tested.add()
        deadline = time.monotonic() + timeout
        while self.running:
            left = deadline - time.monotonic()
            if left <= 0:
                break
            self._ended.wait(min(left, 0.1))
        if self.running:
            return False
        self._ended.wait(LAST_WORDS_TIME)
        return True

    def press_ctrl_c(self) -> None:
        """Send SIGINT to the program and all its children, as a terminal does."""
        self.scene.note_step(f"press Ctrl-C in the {self.role}")
        time.sleep(KEY_TIME)
        self.scene.trace.fault(self.lane, "Ctrl-C")
        self.interrupted = True
        self.scene.sandbox.interrupt(self.pid)

    def pause(self) -> None:
        """Freeze it, as if its machine hung."""
        self._report_fault("freeze", "paused")
        for process in self.processes():
            with contextlib.suppress(psutil.Error):
                process.suspend()

    def resume(self) -> None:
        """Let it go on after `pause`."""
        self._report_fault("resume", "goes on")
        for process in self.processes():
            with contextlib.suppress(psutil.Error):
                process.resume()

    def kill(self) -> None:
        """End it with its children, as a crash that the diagram shows."""
        self._report_fault("kill", "killed")
        self.stop()

    def _report_fault(self, step: str, event: str) -> None:
        self.scene.tried.append(OwnStep(f"{step} {self.lane}"))
        self.scene.trace.fault(self.lane, event)

    def stop(self) -> None:
        """End it with its children, because the check no longer needs it."""
        self.stopped = True
        self.scene.note_ports(self)
        if not self._ended.is_set():
            self.scene.sandbox.kill(self.pid)
        self.close_stdin()
        self.ends(LAST_WORDS_TIME)


def _computes(process: psutil.Process) -> bool:
    """Watch a process for one WINDOW, and tell whether it has worked."""
    percent = process.cpu_percent(WINDOW)
    return percent / 100 * WINDOW >= WORK
