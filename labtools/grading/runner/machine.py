"""Run jobs on this machine: within its budget, and in the best sandbox that it allows."""

import contextlib
import functools
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import IO, Any

from labtools import catalog, sandbox
from labtools.common import system, temporary
from labtools.datatypes import jobs
from labtools.datatypes.failures import Failure, Kind
from labtools.datatypes.jobs import GATE, NEEDS, PROBE, Job, Outcome
from labtools.grading.runner import fixed_ports
from labtools.grading.runner.budget import Budget, Turn, default_jobs
from labtools.grading.runner.lacks import Lacks
from labtools.harness.delays import is_load_ours
from labtools.sandbox.plain import family, kill_all, let_trackers_clean_up

_Tell = Callable[[Outcome], object]


def _start(*arguments: str, **streams: Any) -> subprocess.Popen[bytes]:
    return subprocess.Popen(
        [sys.executable, "-m", "labtools.grading.runner.supervisor", *arguments],
        cwd=catalog.PACKAGE.parent,
        env={"GRPC_VERBOSITY": "NONE", "GRPC_ENABLE_FORK_SUPPORT": "0", **os.environ},
        **streams,
        **system.OWN_GROUP,
    )


class _ForkServer:
    """The process that forks the supervisors on Linux."""

    def __init__(self) -> None:
        self._socket, other = socket.socketpair()
        with other:
            self._process = _start("--fork-server", stdin=other, stdout=subprocess.DEVNULL)

    def fork(self) -> tuple[IO[bytes], IO[bytes]]:
        """Return the pipes to and from a new supervisor."""
        child_stdin, requests = os.pipe()
        answers, child_stdout = os.pipe()
        with contextlib.suppress(OSError):  # then the pipes end, as if the supervisor had died
            socket.send_fds(self._socket, [b"."], [child_stdin, child_stdout])
        os.close(child_stdin)
        os.close(child_stdout)
        return open(requests, "wb"), open(answers, "rb")

    def close(self) -> None:
        self._socket.close()
        self._process.wait()


class Supervisor:
    """A process of supervisor.py, which takes one job at a time.

    Args:
        nursery: the fork server that starts it (default: start a new Python).
    """

    def __init__(self, nursery: _ForkServer | None = None) -> None:
        self._process = None if nursery else _start(stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if nursery:
            self._requests, self._answers = nursery.fork()
        elif self._process and self._process.stdin and self._process.stdout:
            self._requests = self._process.stdin
            self._answers = self._process.stdout
        self.reusable = sys.platform == "linux"

    def run(self, job: Job, tell: _Tell | None = None) -> Outcome:
        failure = Failure(Kind.TIMEOUT)
        seen = f"none within {job.findings.time_limit:g} s"
        # A check bounds each wait, so load is the likely cause.
        late = Outcome(
            "failed", "the check ends", seen, delayed=True, starved=True, failure=failure
        )

        def time_out() -> None:
            late.has_own_load = is_load_ours()
            self.stop()

        timer = threading.Timer(job.findings.time_limit, time_out)
        timer.start()
        try:
            self._requests.write(jobs.encode(job))
            self._requests.flush()
            line = self._answers.readline()
            while line.startswith(jobs.EARLY):
                if tell:
                    tell(jobs.decode(line.removeprefix(jobs.EARLY), Outcome))
                line = self._answers.readline()
            return jobs.decode(line, Outcome)
        except OSError, ValueError:
            if self._requests.closed:
                return late
            self.reusable = False
            return Outcome("unjudged", seen="the process that ran the check has died")
        finally:
            timer.cancel()

    def stop(self) -> None:
        """Let it end with all its programs; any thread may call this."""
        self.reusable = False
        processes = family(self._process.pid) if self._process and sys.platform != "linux" else []
        with contextlib.suppress(OSError):
            self._requests.close()
        let_trackers_clean_up(processes)
        kill_all(processes)

    def close(self) -> None:
        self.stop()
        if self._process:
            self._process.wait()
        else:
            self._answers.read()  # It is not our child, so wait for the end of its pipe instead.
        self._answers.close()


class Machine(contextlib.ExitStack):
    """Runs the jobs of any number of threads.

    Args:
        most: checks at a time (default: what processors and memory allow).
    """

    def __init__(self, most: int | None = None) -> None:
        super().__init__()
        self.stopped = ""  # why no more jobs are run
        self.obstacles: dict[str, str] = {}  # why it lacks each better kind of sandbox
        self._lock = threading.Lock()
        self._idle: list[Supervisor] = []
        self._busy: set[Supervisor] = set()
        root = Path(temporary.root_for_programs())
        self._top = Path(self.enter_context(_temporary("grading-", root)))
        self._lacks = Lacks(functools.partial(self._run, Job(0, NEEDS, "")))
        self.budget = Budget(most or default_jobs())
        self._fork_server = _ForkServer() if sys.platform == "linux" else None
        self.callback(self._close)
        self._choose_isolation()

    @property
    def warning(self) -> str:
        """What its sandbox lacks, if anything."""
        lacks = sandbox.WARNINGS.get(self.isolation, "")
        if self.isolation == sandbox.LANDLOCK:
            from labtools.sandbox import landlock

            lacks = landlock.warning()
        obstacle = self.obstacles.get(sandbox.NAMESPACES)
        return f"{lacks} ({obstacle})" if obstacle else lacks

    def run(
        self,
        job: Job,
        rank: tuple[float, ...] = (),
        alone: bool = False,
        owner: str = "",
        *,
        is_needed: Callable[[], bool] = lambda: True,
        tell: _Tell | None = None,
        is_urgent: bool = False,
    ) -> Outcome:
        """Wait for a job's turn, and run it if it is still needed then.

        Args:
            owner: stands for the submission.
            tell: may get the checks of a batch one by one, before the batch has ended.
            is_urgent: a user waits for it; see budget.py.
        """
        kind = job.lab, job.test, job.scenario, job.is_traced, *job.batch
        turn = Turn(rank, alone, kind=kind, is_urgent=is_urgent)
        shares_network = self.isolation != sandbox.NAMESPACES
        if shares_network:
            turn.party = owner
            turn.fixed_port = job.test == GATE or job.findings.fixed_port or bool(job.ports)
        with self.budget.turn(turn):
            if not is_needed():
                turn.kind = None  # It ends at once, unlike the others of its kind.
                return Outcome("unjudged", seen="it was no longer needed", certain=True)
            if shares_network and job.ports:
                attempt = functools.partial(self._run, job)
                return fixed_ports.run(job.ports, attempt, lambda: bool(self.stopped))
            return self._run(job, tell)

    def stop(self, why: str) -> None:
        """End the jobs that run; they and all later ones are unjudged for this reason."""
        with self._lock:
            self.stopped = self.stopped or why
            for supervisor in self._busy:
                supervisor.stop()

    def _run(self, job: Job, tell: _Tell | None = None) -> Outcome:
        with self._lock:
            if self.stopped:
                return Outcome("unjudged", seen=self.stopped, certain=True)
            supervisor = self._idle.pop() if self._idle else Supervisor(self._fork_server)
            self._busy.add(supervisor)
        jail = str(self._top) if self.isolation == sandbox.JAIL else ""
        job = replace(job, isolation=self.isolation, jail=jail)
        begun = time.monotonic()

        def with_circumstances(whole: Outcome) -> Outcome:
            if job.test not in (PROBE, NEEDS):
                whole = self._lacks.acquit(whole, job)
            is_busy = self.budget.other_load.is_high_since(begun)
            for part in whole, *whole.batch.values():
                part.under_load = is_busy
            return whole

        def tell_with_circumstances(early: Outcome) -> None:
            if tell:
                tell(with_circumstances(early))

        with _temporary("", self._top) as home:
            here = replace(job, home=home)
            outcome = with_circumstances(supervisor.run(here, tell_with_circumstances))
            with self._lock:
                self._busy.remove(supervisor)
                is_kept = supervisor.reusable
                if is_kept:
                    self._idle.append(supervisor)
            if not is_kept:
                supervisor.close()
        return Outcome("unjudged", seen=self.stopped, certain=True) if self.stopped else outcome

    def _choose_isolation(self) -> None:
        if sys.platform == "linux":
            from labtools.sandbox import chroot

            self._top.chmod(0o711)
            only_for_root = [sandbox.JAIL] if os.geteuid() == 0 else []
            for kind in (sandbox.NAMESPACES, *only_for_root, sandbox.LANDLOCK):
                self.isolation = kind
                if kind == sandbox.JAIL:
                    with contextlib.suppress(OSError):  # the probe tells whether it is complete
                        chroot.build(self._top)
                outcome = self._run(Job(0, PROBE, ""))
                if outcome.status == "passed":
                    return
                cause = (outcome.error or outcome.seen).strip().rpartition("\n")[2]
                self.obstacles[kind] = cause.rpartition("] ")[2]
        self.isolation = sandbox.NONE

    def _close(self) -> None:
        self.stop("the grader has ended")
        self.budget.close()
        for supervisor in self._idle:
            supervisor.close()
        if self._fork_server:
            self._fork_server.close()


@contextlib.contextmanager
def _temporary(prefix: str, parent: Path) -> Iterator[str]:
    """Yield a folder for programs, and then remove as much of it as Python can."""
    folder = tempfile.TemporaryDirectory(prefix=prefix, dir=parent, ignore_cleanup_errors=True)
    try:
        yield folder.name
    finally:
        with contextlib.suppress(RecursionError):  # A program may have made very deep folders.
            folder.cleanup()
