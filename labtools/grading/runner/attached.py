"""Take the steps of a check with a server that the student has started, as in a debugger."""

import contextlib
import os
import shutil
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import NoReturn

import psutil

from labtools.common.words import for_shell
from labtools.datatypes.jobs import Job, Outcome
from labtools.grading.runner import judge
from labtools.harness import ports
from labtools.harness.program import ANSWER_TIME, Program
from labtools.harness.scene import Scene
from labtools.harness.verdicts import Spoiled, Unobservable, require
from labtools.harness.waits import wait
from labtools.sandbox.plain import Sandbox, family, kill_all

_DAY = 24 * 3600.0  # s
_POLL_INTERVAL = 0.02  # s between two polls of the ports
_RESTART_ADVICE = (
    "So the check begins again. Stop only in the step that matters, by a breakpoint with a"
    " condition. Or make your server's timeouts long, such as a minute, while you debug."
)
_TIMEOUT_ADVICE = (
    "What this step waits for has not come, or has come wrong. If your server is at a breakpoint,"
    " take your time. If not, press Enter here for the verdict."
)
_CTRL_C_ADVICE = (
    "Press Ctrl-C once in your server's window. If it does not end, do not press it again."
    " pdb can make this step fail: `python -m pdb`"
    " outlives your server, and after a stop in the main thread pdb may take the key for itself."
)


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


def _owner(port: int, home: Path) -> psutil.Process | None:
    """Return the process that listens on a port. It may get killed, so it must run in `home`."""
    kind = socket.SOCK_STREAM if port in ports.listening_ports() else socket.SOCK_DGRAM
    for process in psutil.process_iter(["cwd"]):
        runs_in_home = home in Path(process.info["cwd"] or "").parents
        if runs_in_home and port in ports.of_processes([process], kind):
            return process
    return None


class _Server(Program):
    """The student's server. Its `process` is a placeholder, so `stop` spares the real one."""

    scene: _Scene
    served = 0  # the port on which it was found
    owner: psutil.Process | None = None  # of that port

    @property
    def running(self) -> bool:
        if self.interrupted and not self.stopped:  # It may close its port, and then hang.
            with contextlib.suppress(psutil.NoSuchProcess):
                return self._require_owner().status() != psutil.STATUS_ZOMBIE
            return False
        return super().running and (not self.served or self.served in _listening())

    def _require_owner(self) -> psutil.Process:
        if not self.owner:
            raise Unobservable("it needs the server's process, in the check's directory")
        return self.owner

    def processes(self) -> list[psutil.Process]:
        return family(self.owner.pid) if self.owner and self.owner.is_running() else []

    def press_ctrl_c(self) -> None:
        self.scene.note_step(f"press Ctrl-C in the {self.role}")
        self._require_owner()  # Without the process, the check could not see whether it ends.
        self.interrupted = True
        self.scene._say(_CTRL_C_ADVICE)
        wait(lambda: not self.running, self, idle=ANSWER_TIME)

    def kill(self) -> None:
        """Kill it at once. If we asked the student to, it could still save what a crash loses."""
        kill_all([self._require_owner(), *self.processes()])
        super().kill()
        self.scene._await_end({self.served}, f"The check has killed your {self.role}, as a crash.")

    def tail(self) -> str:
        return f"{self.title} {'is running' if self.running else 'has ended'}; see its own window"

    def ports(self, kind: socket.SocketKind = socket.SOCK_STREAM) -> set[int]:
        return {self.served} & ports.listening_ports(kind)

    def stop(self) -> None:
        self.process.kill()
        super().stop()

    def _refuse(self, *args: object, **options: object) -> NoReturn:
        raise Unobservable("it reads what the server prints, and that goes to your window")

    def pause(self, *args: object) -> NoReturn:
        raise Unobservable("it freezes the server or types into it, which only your debugger can")

    expect = _refuse
    type = pause  # type: ignore[assignment]
    out = property(_refuse)


class _Scene(Scene):
    """Asks the student to start the server, and prints each step as it begins."""

    is_attached = True

    def __init__(self, job: Job, say: Callable[[str], None]) -> None:
        lab = judge.lab_of(job)
        launchers = lab.recipe.launchers if lab.recipe else None
        super().__init__(Sandbox(job), job, lab.lab.programs, launchers)
        self._say = say
        self._printed_step = ""
        self._has_asked = False  # in this step
        self._pressed_enter = False  # since the student was asked
        threading.Thread(target=self._read_keys, daemon=True).start()

    def _read_keys(self) -> None:
        with contextlib.suppress(OSError):
            while os.read(0, 1024):  # A thread that waits in sys.stdin would break Python's exit.
                self._pressed_enter = self._has_asked

    def _keeps_waiting(self) -> bool:
        """Tell whether to keep waiting after a timeout.

        The student decides, since a server that hangs looks like one at a breakpoint.
        """
        if not self._has_asked:
            self._has_asked = True
            self._say(_TIMEOUT_ADVICE)
        return not self._pressed_enter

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
        self._await_earlier_servers(role, lane)
        if taken := set(self._job.ports) & _listening():
            raise Unobservable(f"the lab needs port {min(taken)}: end the program that uses it")
        free = {*self._ports.values(), *self._job.ports} - _listening()
        if not free:
            raise Unobservable(f"the {role} listens on no port, so it is no server")
        self._ask_for(role, args, folder or self.folder)
        process = self.sandbox.start(["-c", "import sys; sys.stdin.read()"], self.folder)
        server = _Server(self, role, f"the {role}", lane or self._lane(role), process)
        self.programs.append(server)
        self._has_asked = True
        self._pressed_enter = False
        expected = f"the {role} listens on the check's port"
        while not (served := free & _listening()):
            require(not self._pressed_enter, expected, "it does not")
            time.sleep(_POLL_INTERVAL)
        server.served = min(served)
        server.owner = _owner(server.served, self.sandbox.home.resolve())
        if not server.owner:
            self._say(f"Your {role} does not seem to run in that directory. Steps may fail for it.")
        self.trace.add("start", server.lane, role)
        self.tried.append(f"your {role} listens on port {server.served}")
        return server

    def _await_earlier_servers(self, role: str, lane: str) -> None:
        """Have the student stop the server that a new one replaces; only one can be attached."""
        servers = [program for program in self.programs if isinstance(program, _Server)]
        # The run without --attach may have ended before the check started its second server.
        if any(server.lane != lane and server.running for server in servers):
            raise Unobservable("it now needs a second server beside yours")
        old_ports = {server.served for server in servers} & _listening()
        if old_ports:
            request = f"Stop your {role}, by force if need be: the check needs a new one."
            self._await_end(old_ports, request)

    def _await_end(self, served: set[int], request: str) -> None:
        self._say(f"\n{request}")
        while served & _listening():
            time.sleep(_POLL_INTERVAL)

    def _ask_for(self, role: str, args: tuple[object, ...], folder: Path) -> None:
        cwd, launcher, words = self._command(role, args, folder)
        own = Path(self._job.folder) / cwd.relative_to(folder)
        if launcher[0].endswith(".py"):  # The breakpoints are in the student's own file.
            original = self.folder / cwd.relative_to(folder)
            scripts = original.glob("*.py")
            if any(path.read_bytes() != (cwd / path.name).read_bytes() for path in scripts):
                own = cwd  # Only this copy has the check's port in place of a fixed one.
            launcher = ["python", str(own / launcher[0])]
            self._add_stubs(cwd, own)
        self._say(f"\nStart your {role} in your debugger, in this directory and by this command:")
        change_folder = for_shell(["cd", str(cwd)])
        command = for_shell([*launcher, *words])
        print(f"  {change_folder}\n  {command}")  # never wrapped

        def differs(path: Path) -> bool:
            if not (own / path.name).is_file():
                return path.suffix == ".py"
            return path.suffix != ".py" and path.read_bytes() != (own / path.name).read_bytes()

        made = sorted(path.name for path in cwd.iterdir() if path.is_file() and differs(path))
        if made:
            self._say(
                f"That directory has the check's {', '.join(made)}. If your {role} looks for a"
                " file beside its script instead, copy it there first."
            )
        self._say("Waiting until it listens; if it cannot, press Enter. Ctrl-C ends the check.\n")

    def _add_stubs(self, copy: Path, own: Path) -> None:
        """Write the stubs that a student's folder lacks, since `import` looks beside the script."""
        for stub in sorted(copy.glob("*_pb2*.py")):
            if not (own / stub.name).exists():
                with contextlib.suppress(OSError):  # The student is then asked to copy it.
                    self._say(f"Wrote {shutil.copyfile(stub, own / stub.name)}")

    def begin_again(self, why: Spoiled) -> None:
        self.tell_answer()
        problem = f"The server has left the state that the check needs: {why.seen}."
        self._say(f"\n{problem} {_RESTART_ADVICE}")
        super().begin_again(why)

    def _begin_step(self, step: str) -> None:
        line = f"  {len(self.tried) + 1}. {step}"
        if line != self._printed_step:  # A check may poll.
            self.tell_answer()
            self._printed_step = line
            self._has_asked = False
            self._pressed_enter = False
            self._say(line)

    def tell_answer(self) -> None:
        """Print what the check has added to the text of its latest step."""
        line = f"  {len(self.tried)}. {''.join(self.tried[-1:])}"
        printed = self._printed_step
        if printed and line.startswith(printed) and line != printed:
            answer = line.removeprefix(printed).lstrip(", ")
            self._say(f"       {answer}")
        self._printed_step = ""
