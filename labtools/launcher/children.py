"""The scripts that the launcher runs: each line of one is printed after its name."""

import os
import queue
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any, NamedTuple

from labtools.catalog import ROOT
from labtools.common import system, watchdog
from labtools.launcher._hosts import listens_at

_PROBE_INTERVAL = 0.1  # s between two attempts to connect to a student's script
READY = re.compile(rb"Registry listens|assigned node_id|The server starts|Open http")
Command = tuple[str, str, list]  # a name, a script and its arguments
_START_TIMEOUT = 10.0  # s for a student's script to listen; then the next one starts anyway
_END_TIMEOUT = 10.0  # s for it to end after Ctrl-C, as lab 5's task allows; then it is killed
_END_MARK = b"\0the script has ended\0\n"  # follows its last output in the pipe


class Work(NamedTuple):
    """Where a student's scripts run, and the port of each by its name."""

    cwd: Path | None  # None: each in its own folder
    ports: dict[str, int]
    environment: dict[str, str] | None = None  # None: the launcher's
    hosts: dict[str, str] = {}  # by name; the default is 127.0.0.1


class Child:
    """A running script; it puts itself into `events` when it is ready and when it has ended."""

    def __init__(self, command: Command, events: queue.SimpleQueue) -> None:
        self.name, script, arguments = command
        self.events = events
        self.is_ready = False
        self.status: int | None = None  # after its end
        self.is_interrupted = False
        self._is_ended_early = False  # before it was ready
        read_end, write_end = os.pipe()
        self.process = self._start(
            [sys.executable, ROOT / script, *map(str, arguments)],
            stdin=subprocess.DEVNULL,
            stdout=write_end,
            stderr=subprocess.STDOUT,
            **system.OWN_GROUP,  # so that the terminal's Ctrl-C does not reach it directly
        )
        watchdog.watch(self.process.pid)
        words = (f"process {self.process.pid}: python3", script, *map(str, arguments))
        show(self.name, " ".join(words))  # so that a user can kill it and start it again
        threading.Thread(target=self._read, args=[read_end]).start()
        threading.Thread(target=self._mark_end, args=[write_end]).start()

    def _start(self, command_line: list, **options: Any) -> subprocess.Popen:
        return subprocess.Popen(command_line, **options)

    def _mark_end(self, write_end: int) -> None:
        """Tell the reader when the script has ended: a detached child may keep the pipe open."""
        self.process.wait()
        system.kill_group(self.process)  # Its children would keep its port, and outlive `labs`.
        with open(write_end, "wb") as pipe:
            pipe.write(_END_MARK)

    def _read(self, read_end: int) -> None:
        with open(read_end, "rb") as pipe:
            for line in pipe:
                if output := line.removesuffix(_END_MARK):
                    show(self.name, output.decode(errors="replace").rstrip("\r\n"))
                    self._has_printed(output)
                if line.endswith(_END_MARK):
                    break
        status = self.process.wait()
        # A script that is still importing has no handler yet, and nothing to lose.
        self.status = 0 if self._is_ended_early else status
        if self.status or not self.is_interrupted:
            show(self.name, f"ended with exit status {self.status}")
        self.events.put(self)

    def _has_printed(self, line: bytes) -> None:
        if not self.is_ready and READY.match(line):
            self.is_ready = True
            self.events.put(self)

    def interrupt(self) -> None:
        if self.process.poll() is None:
            self.is_interrupted = True
            self._is_ended_early = not self.is_ready
            self.process.send_signal(signal.SIGTERM if self._is_ended_early else system.INTERRUPT)
            system.resume(self.process)


class StudentChild(Child):
    """A student's script: it may print anything or nothing, and may ignore Ctrl-C."""

    def __init__(self, command: Command, events: queue.SimpleQueue, work: Work) -> None:
        self._cwd = work.cwd or Path(command[1]).parent
        self._environment = work.environment or dict(os.environ)
        super().__init__(command, events)
        address = work.hosts.get(self.name, "127.0.0.1"), work.ports[self.name]
        threading.Thread(target=self._probe, args=address, daemon=True).start()

    def _start(self, command_line: list, **options: Any) -> subprocess.Popen:
        # Into a pipe, print() would hold lines back, and on Windows refuse most characters.
        environment = self._environment | {"PYTHONUNBUFFERED": "1", "PYTHONIOENCODING": "utf-8"}
        options["stdin"] = subprocess.PIPE  # A server may wait in input() until it is ended.
        return subprocess.Popen(command_line, cwd=self._cwd, env=environment, **options)

    def _has_printed(self, line: bytes) -> None:
        """No line tells that it is ready, only its port."""

    def _probe(self, host: str, port: int) -> None:
        deadline = time.monotonic() + _START_TIMEOUT
        while not listens_at(host, port):
            if self.status is not None or self.is_interrupted:
                return
            if time.monotonic() > deadline:
                where = f"port {port} of {host}"
                show("all", f"{self.name} does not listen on {where} after {_START_TIMEOUT:g} s")
                break
            time.sleep(_PROBE_INTERVAL)
        self.is_ready = True
        self.events.put(self)

    def interrupt(self) -> None:
        super().interrupt()
        timer = threading.Timer(_END_TIMEOUT, self.kill)
        timer.daemon = True
        timer.start()

    def kill(self) -> None:
        if self.status is None:
            show("all", f"{self.name} has not ended after Ctrl-C, and is killed")
            system.kill_group(self.process)


def show(name: str, line: str) -> None:
    """Print a line of a script; if the terminal has gone, end everything."""
    try:
        print(f"{name:>10} | {line}\n", end="", flush=True)
    except OSError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        signal.raise_signal(signal.SIGTERM)
