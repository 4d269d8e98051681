"""Let three real servers elect a leader, and in labs 6b and 6c commit a write.

A program can fail for a reason that the simulation lacks, such as an object that only works in the
thread that has made it. As in `labs check`, relays record the calls between the servers.
"""

import contextlib
import enum
import linecache
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

import grpc
from google.protobuf.descriptor import MethodDescriptor

from labtools import lab_folder
from labtools.common.words import listed
from labtools.harness.calls import Caller
from labtools.harness.cluster import Cluster
from labtools.harness.program import HOST, Program
from labtools.harness.protos import Services
from labtools.harness.tracebacks import Traceback
from labtools.raft_cluster import RaftCluster
from labtools.records.calls import Call
from labtools.records.messages import fill
from labtools.rules import startup
from labtools.rules.messages import agrees
from labtools.rules.task import APPEND
from labtools.simulation.cluster.calls import is_followed
from labtools.simulation.cluster.lab import USUAL_SIZE, Habits, Lab
from labtools.simulation.search.stopwatch import Stopwatch

_TIMEOUT = 10.0  # s, beyond twice the time that the simulated servers have needed
_SLOW_ELECTIONS = 4  # further timeouts for a slow program, whose real servers may have less luck
_SETTLING = 1.5  # s after the first call; a grpc.server that nothing refers to lasts for 1 s
_POLL = 0.1  # s
_GIVEN_UP = "DEADLINE_EXCEEDED", "CANCELLED"  # A busy machine explains these.
_FRAMES = 3  # the innermost ones of a stack trace
_DROPPED = "nothing refers to the grpc.server any more, which stops it. Keep it in a variable."
_RETURNED = (
    "the main thread returns, and then Python lets no pool of threads take a job. Let it call"
    " server.wait_for_termination()."
)
_UNREACHED = "no call has reached a peer, so gRPC may not accept the addresses as they are written."


class Goal(enum.Enum):
    LEADER = "elect a leader"
    COMMIT = "commit a write"


@dataclass
class Failure:
    """What the real servers have not done."""

    goal: Goal
    seconds: float  # that they have had
    causes: list[str] = field(default_factory=list)  # that a busy machine does not explain
    trace: list[str] = field(default_factory=list)  # the program's own lines of an exception
    last_line: str = ""  # that server 0 has printed
    guess: str = ""


class _Cluster(RaftCluster):
    def await_port(self, program: Program) -> None:
        """Do not wait: a server that never listens elects no leader."""

    def reigns(self, since: float = 0.0) -> set[tuple[int, int]]:
        """Count only a leader that another server has followed. Two of three are a majority."""
        answered = (beat for beat in self.sent(APPEND, since) if beat.call.reply)
        return {(beat.term, beat.sender) for beat in answered if is_followed(beat.call)}


class RealCluster:
    """One attempt, in a copy of the lab below `spare`."""

    def __init__(
        self, lab: Lab, habits: Habits, spare: Path, is_cancelled: threading.Event
    ) -> None:
        self._lab = lab
        self._habits = habits
        self._is_cancelled = is_cancelled
        self._seconds = round(_TIMEOUT + 2 * habits.seconds)
        if habits.timing.election_timeout and habits.timing.slowness > 1:
            self._seconds += round(_SLOW_ELECTIONS * habits.timing.election_timeout)
        self._scene = lab_folder.scene_of(lab.copies[USUAL_SIZE], {"server": lab.script}, spare)
        self._scene.services = Services({"described": lab.protos, "complaint": ""})
        # As in the search, no breakpoint stops, no sync is slow, and no file is left behind.
        self._scene.sandbox.environment |= {
            "PYTHONBREAKPOINT": "0",
            "LABS_NO_SYNC": "1",
            "TMPDIR": str(self._scene.sandbox.home),
        }
        self._servers: RaftCluster
        self._client = ThreadPoolExecutor(1)
        self._last_write: Future[bool] | None = None

    def run(self) -> Failure | None:
        with self._client, self._scene:  # The end of the servers ends a write that still waits.
            self._servers = _Cluster(self._scene, USUAL_SIZE, self._name_of, start=self._start)
            if not self._until(self._leader):
                return self._failure(Goal.LEADER)
            if self._habits.lab != "6" and not self._until(self._commits):
                return self._failure(Goal.COMMIT)
        return None

    def _name_of(self, method: MethodDescriptor) -> str | None:
        return self._lab.rpcs.get(method.full_name)

    def _start(self, servers: Cluster, number: int) -> Program:
        folder = self._scene.copy_folder()
        config = Cluster.config_text(startup.CONFIG_LINE, servers.ports_for(number))
        startup.write_config(folder, [self._lab.script], config)
        data = servers.data(number) / "data" if self._habits.lab == "6c" else None
        arguments = self._habits.arguments(number, data)
        return self._scene.start("server", *arguments, lane=servers.lanes[number], folder=folder)

    def _until(self, has_happened: Callable[[], object]) -> bool:
        stopwatch = Stopwatch()
        while not has_happened():
            is_over = stopwatch.read() > self._seconds
            is_hopeless = not any(server.running for server in self._servers)
            if is_over or is_hopeless or self._is_cancelled.wait(_POLL):
                return False
        return True

    def _leader(self) -> Program | None:
        """Return the leader, once the servers have had time to settle."""
        calls = self._servers.calls()
        found = calls and self._servers.latest_leader(since=calls[0].began + _SETTLING)
        return self._servers[found[0]] if found else None

    def _commits(self) -> bool:
        """Keep a write going. It may wait for a slow heartbeat, but must not hold `_until` up."""
        if self._last_write and not self._last_write.done():
            return False
        if self._last_write and self._last_write.result():
            return True
        self._last_write = self._client.submit(self._write)
        return False

    def _write(self) -> bool:
        leader = self._leader()
        assert leader
        task = self._lab.task(self._habits.lab)
        method = next(method for method, name in task.names.items() if name == "SetVal")
        session = (1, 1) if self._habits.lab == "6c" else ()
        request = fill(method.input_type, ["x", "v1", *session])
        caller = Caller(f"{HOST}:{leader.port}", self._scene, leader.lane)
        with contextlib.closing(caller), contextlib.suppress(grpc.RpcError):
            return agrees(caller.send(method, request, self._seconds / 3))
        return False

    # Why it has failed

    def _failure(self, goal: Goal) -> Failure:
        failure = Failure(goal, self._seconds)
        if ended := [server.lane for server in self._servers if not server.running]:
            failure.causes.append(f"{listed(ended)} {'has' if len(ended) == 1 else 'have'} exited")
        if error := self._error_of_calls():
            failure.causes.append(f"calls to each server fail with {error}")
        if error == "UNAVAILABLE":
            failure.guess = _DROPPED
        if raised := self._exceptions():
            failure.causes.append(f"a server has raised {raised[0].error}")
            failure.trace = self._own_lines(raised[0])[-_FRAMES:]
            if "interpreter shutdown" in raised[0].error:
                failure.guess = _RETURNED
        if not failure.causes and not self._scene.history.of(Call):
            failure.guess = _UNREACHED
        lines = self._servers[0].out.strip().splitlines()
        failure.last_line = lines[-1] if lines else ""
        return failure

    def _error_of_calls(self) -> str:
        """Return an error if the last call to each server has failed, and not by a timeout."""
        last = {call.receiver: call for call in self._scene.history.of(Call) if call.done}
        failed = [call for call in last.values() if call.error not in ("", *_GIVEN_UP)]
        if len(failed) < len(self._servers.lanes):
            return ""
        is_handled = failed[0].error == "UNKNOWN"
        return f"UNKNOWN: {failed[0].details}" if is_handled else failed[0].error

    def _exceptions(self) -> list[Traceback]:
        """Return those that are not from a failed call, the first one first."""
        printed = (raised for server in self._servers for raised in server.out_stream.tracebacks())
        own = (
            raised for raised in printed if not raised.is_failed_call and not raised.may_be_routine
        )
        return sorted(own, key=lambda raised: raised.time)

    def _own_lines(self, raised: Traceback) -> list[str]:
        """Return the program's lines in a stack trace, the innermost last."""
        rows = []
        for place in reversed(raised.places):
            path, _, number = place.rpartition(":")
            if Path(path).is_relative_to(self._scene.sandbox.home) and "_pb2" not in path:
                _, *within_copy = Path(path).relative_to(self._scene.sandbox.home).parts
                text = linecache.getline(path, int(number)).strip()
                rows.append(f"{'/'.join(within_copy)}:{number}:  {text}")
        return rows
