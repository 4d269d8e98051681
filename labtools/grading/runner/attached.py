"""Take the steps of a check with a server that the student has started, as in a debugger."""

import contextlib
import shlex
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import NoReturn

from labtools.grading.common.jobs import Job, Outcome
from labtools.grading.harness import ports
from labtools.grading.harness.program import Program
from labtools.grading.harness.scene import Scene
from labtools.grading.harness.verdicts import Spoiled, Unobservable
from labtools.grading.runner import judge
from labtools.grading.sandbox.plain import Sandbox

_DAY = 24 * 3600.0  # s
_LOOK = 0.02  # s between two looks at the ports
_SPOILED = (
    "So the check begins again. Stop only in the step that matters, by a breakpoint with a"
    " condition. Or make your server's timeouts long, such as a minute, while you debug."
)
_join = subprocess.list2cmdline if sys.platform == "win32" else shlex.join


def run(job: Job, home: Path, say: Callable[[str], None]) -> Outcome:
    """Run the job of one check in this process, without a sandbox. `home` is an empty folder."""
    findings = replace(job.findings, time_limit=_DAY)
    job = replace(job, home=str(home), findings=findings, expects_failure=True)
    with ports.of_all_processes(), _Scene(job, say) as scene:
        outcome = judge.observe(scene, job)
        scene.tell_answer()
    return next(iter(outcome.batch.values()), outcome)


def _listening() -> set[int]:
    return ports.listening_ports() | ports.listening_ports(socket.SOCK_DGRAM)


class _Server(Program):
    """The student's server. Its `process` only holds the place, so theirs never gets a signal."""

    served = 0  # the port on which it was found

    @property
    def running(self) -> bool:
        return super().running and (not self.served or self.served in _listening())

    def tail(self) -> str:
        return f"{self.title} {'is running' if self.running else 'has ended'}; see its own window"

    def ports(self, kind: socket.SocketKind = socket.SOCK_STREAM) -> set[int]:
        return {self.served} & ports.listening_ports(kind)

    def stop(self) -> None:
        self.process.kill()
        super().stop()

    def _refuse(self, *args: object, **options: object) -> NoReturn:
        raise Unobservable("the next step needs the server's output or its process")

    expect = type = press_ctrl_c = pause = _refuse
    out = property(_refuse)


class _Scene(Scene):
    """Asks the student to start the server, and tells each step as it begins."""

    is_attached = True

    def __init__(self, job: Job, say: Callable[[str], None]) -> None:
        lab = judge.lab_of(job)
        launchers = lab.recipe.launchers if lab.recipe else None
        super().__init__(Sandbox(job), job, lab.lab.programs, launchers)
        self._say, self._told = say, ""

    def port(self, number: int, kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
        """Keep the seed's port if it is free, so that a debugger's settings stay valid."""
        if number == self._last_port and number in _listening():
            # The server of the last run would go on calling the fake peers of this one.
            self._await_end({number}, f"Stop the server on port {number}, or take another --seed.")
        if number not in _listening():
            self._ports.setdefault(number, number)
        return super().port(number, kind)

    def start(
        self, role: str, *args: object, lane: str = "", folder: Path | None = None
    ) -> Program:
        if role == "client":
            return super().start(role, *args, lane=lane, folder=folder)
        self.tell_answer()
        if old := {it.served for it in self.programs if isinstance(it, _Server)} & _listening():
            self._await_end(old, f"Stop your {role}: the check needs a new one.")
        if taken := set(self._job.ports) & _listening():
            raise Unobservable(f"the lab needs port {min(taken)}: end the program that uses it")
        free = {*self._ports.values(), *self._job.ports} - _listening()
        if not free:
            raise Unobservable(f"the {role} listens on no port, so it is no server")
        self._ask_for(role, args, folder or self.folder)
        process = self.sandbox.start(["-c", "import sys; sys.stdin.read()"], self.folder)
        server = _Server(self, role, f"the {role}", lane or self._lane(role), process)
        self.programs.append(server)
        while not (served := free & _listening()):
            time.sleep(_LOOK)
        server.served = min(served)
        self.trace.add("start", server.lane, role)
        self.tried.append(f"your {role} listens on port {server.served}")
        return server

    def _await_end(self, served: set[int], request: str) -> None:
        self._say(f"\n{request}")
        while served & _listening():
            time.sleep(_LOOK)

    def _ask_for(self, role: str, args: tuple[object, ...], folder: Path) -> None:
        cwd, launcher, words = self._command(role, args, folder)
        own = Path(self._job.folder) / cwd.relative_to(folder)
        if launcher[0].endswith(".py"):  # The breakpoints are in the student's own file.
            launcher = ["python", str(own / launcher[0])]
            self._add_stubs(cwd, own)
        self._say(f"\nStart your {role} in your debugger, in this directory and by this command:")
        print(f"  {_join(['cd', str(cwd)])}\n  {_join([*launcher, *words])}")  # never wrapped

        def differs(path: Path) -> bool:
            if not (own / path.name).is_file():
                return path.suffix == ".py"
            return path.suffix != ".py" and path.read_bytes() != (own / path.name).read_bytes()

        if made := sorted(path.name for path in cwd.iterdir() if path.is_file() and differs(path)):
            self._say(
                f"That directory has the check's {', '.join(made)}. If your {role} looks for a"
                " file beside its script instead, copy it there first."
            )
        self._say("Waiting until it listens. Ctrl-C ends the check.\n")

    def _add_stubs(self, copy: Path, own: Path) -> None:
        """Write the stubs that a student's folder lacks, since `import` looks beside the script."""
        for stub in sorted(copy.glob("*_pb2*.py")):
            if not (own / stub.name).exists():
                with contextlib.suppress(OSError):  # The student is then asked to copy it.
                    self._say(f"Wrote {shutil.copyfile(stub, own / stub.name)}")

    def begin_again(self, why: Spoiled) -> None:
        self.tell_answer()
        self._say(f"\nThe server has left the state that the check needs: {why.seen}. {_SPOILED}")
        super().begin_again(why)

    def _begin_step(self, step: str) -> None:
        if (line := f"  {len(self.tried) + 1}. {step}") != self._told:  # A check may poll.
            self.tell_answer()
            self._told = line
            self._say(line)

    def tell_answer(self) -> None:
        """Tell what the check has added to its latest step."""
        line = f"  {len(self.tried)}. {''.join(self.tried[-1:])}"
        if self._told and line.startswith(self._told) and line != self._told:
            self._say(f"       {line.removeprefix(self._told).lstrip(', ')}")
        self._told = ""
