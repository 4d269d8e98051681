"""The steps of a test, as a person would take them: start programs, type lines, read the output.

    scene.start("server", 12300)
    client = scene.start("client", "127.0.0.1:12300", file, "copy.bin")
    client.expect(r"15 is not prime", "the line: 15 is not prime")

`scene.tried` lists the steps, so that a report can say how to repeat them by hand. A fact that does
not come true raises Failed, with what was expected and what was seen.
"""

import contextlib
import itertools
import random
import socket
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from labtools.grading import ports
from labtools.grading.jobs import Job
from labtools.grading.program import ANSWER_TIME, GRACE_TIME, Program
from labtools.grading.results import GATE
from labtools.grading.sandbox.plain import Sandbox, copy_work
from labtools.grading.submissions import commands
from labtools.grading.trace import GRADER, Trace
from labtools.grading.verdicts import Failed, Unobservable, Unsafe, check
from labtools.ports import free_port

if TYPE_CHECKING:
    from labtools.grading.checks.protos import Services

__all__ = ["ANSWER_TIME", "GRADER", "Failed", "Program", "Scene", "Unobservable", "Unsafe", "check"]

EPHEMERAL = 32768  # from this port on, a UDP socket is taken for a client's
START_TIME = 10.0  # s for a program to listen, on a busy machine
PROMPT_TIME = 2.0  # s for a client to show a prompt or a greeting; some show none


class Scene(contextlib.ExitStack):
    """The stage of one test."""

    services: "Services"  # of the submission's .proto files, from lab 4 on

    def __init__(self, sandbox: Sandbox, job: Job):
        super().__init__()
        self.sandbox = sandbox
        self.folder = sandbox.folder  # of the submission's copy
        self.scripts = job.scripts  # its programs, by role
        self.rubric = job.rubric  # a check may leave a fault to another of these tests
        self.tried: list[str] = []
        self.programs: list[Program] = []
        self.learned = job.findings.learned  # JSON that the gate fills and every test gets
        self.random = random.Random(f"{job.seed} {job.test}")
        self.remarks: list[str] = []
        self.trace = Trace()
        self._job = job
        self._ports: dict[int, int] = {}

    def __exit__(self, *exception):
        for program in self.programs:  # first, so that no peer of the grader waits for one
            program.stop()
        return super().__exit__(*exception)

    def note_step(self, step: str) -> None:
        """Remember a step for the report."""
        if not self.tried or self.tried[-1] != step:
            self.tried.append(step)

    def remark(self, text: str) -> None:
        """Tell the student something that costs no points."""
        if text not in self.remarks:
            self.remarks.append(text)

    def port(self, number: int, kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
        """Return the assignment's port; without a sandbox, a free port in its place."""
        if self.sandbox.isolated:
            return number
        if number not in self._ports:
            self._ports[number] = free_port(kind)
        return self._ports[number]

    def note_ports(self, program: Program) -> None:
        """In a shared network, let the gate find out whether tests would meet on a fixed port."""
        if self._job.test == GATE and not self.sandbox.isolated:
            udp = {port for port in program.ports(socket.SOCK_DGRAM) if port < EPHEMERAL}
            if (program.ports() | udp) - set(self._ports.values()):
                self._job.findings.fixed_port = True

    def start(self, role: str, *args, lane: str = "", folder: Path | None = None) -> Program:
        """Start a program of the submission, perhaps from a folder of `copy_folder`."""
        if role not in self.scripts:
            raise Failed(f"a program for the {role}", "there is none in the folder", certain=True)
        script = (folder or self.folder) / self.scripts[role]
        words = list(map(str, args))
        if role in self._job.arguments:
            words = commands.arguments(self._job.arguments[role], args)
        command, lane = " ".join([script.name, *words]), lane or self._lane(role)
        self.tried.append(f"start: python3 {command}")
        self.trace.add("start", lane, command)
        process = self.sandbox.start([str(script), *words], script.parent)
        self.programs.append(Program(self, role, f"the {role}, {script.name}", lane, process))
        return self.programs[-1]

    def start_client(self, *args, lane: str = "") -> Program:
        """Start the submission's interactive client, and wait for its prompt."""
        client = self.start("client", *args, lane=lane)
        deadline = time.monotonic() + PROMPT_TIME
        while client.running and time.monotonic() < deadline and not client.awaits_input():
            if client.out_stream.expect(r"\S", 0.02):
                break
        return client

    def _lane(self, name: str) -> str:
        """Return a name that no program has in the diagram: "client", then "client 2"."""
        taken = {program.lane for program in self.programs}
        names = [name, *(f"{name} {k + 2}" for k in range(len(taken)))]
        return next(name for name in names if name not in taken)

    def copy_folder(self, name: str) -> Path:
        """Return another copy of the submission, for a program that needs files of its own."""
        copy = self.sandbox.home / name
        copy_work(self.folder, copy)
        self.sandbox.give(copy)
        return copy

    def work(self) -> Path:
        """Return a folder for files of the test, which programs can read and write."""
        path = self.sandbox.home / "work"
        path.mkdir(exist_ok=True)
        path.chmod(0o777)
        return path

    def wait_for_port(self, program: Program, port: int, expected: str) -> set[int]:
        """Wait until a program listens on this TCP port, or else on others; return the ports."""
        looks = itertools.count(1)

        def listening() -> set[int]:
            if ports.count(port, socket.SOCK_STREAM, ports.TCP_LISTEN):
                return {port}
            return set() if next(looks) % 25 else program.ports()  # this look costs far more

        return self.until(listening, expected, START_TIME, program)

    def until(
        self,
        fact: Callable[[], object],
        expected: str,
        timeout: float = ANSWER_TIME,
        *show: Program,
        every: float = 0.02,
    ):
        """Return the first truthy value of `fact()`; raise Failed if there is none in time.

        Args:
            show: programs whose output the report then has. Soon after they all have ended, the
                wait ends too.
        """
        deadline = time.monotonic() + timeout
        while not (value := fact()):
            if time.monotonic() > deadline:
                raise Failed(
                    expected, "\n".join(program.tail() for program in show) or "it did not"
                )
            if show and not any(program.running or program.stopped for program in show):
                deadline = min(deadline, time.monotonic() + GRACE_TIME)
            time.sleep(every)
        return value
