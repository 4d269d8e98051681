"""Test an unchanged Raft server with pytest, in a simulated cluster.

from labtools.testing import Cluster

def test_a_leader_that_is_cut_off_commits_nothing():
    with Cluster("lab6b", servers=3) as cluster:
        cluster.time_out(0)
        cluster.run_until(lambda: cluster.leader == 0)
        cluster.isolate(0)
        write = cluster.call(0, "SetVal", key="x", value="1")
        cluster.run(seconds=5)
        assert not write.succeeded
"""

import contextlib
import functools
import math
import os
import sys
import warnings
from collections.abc import Callable, Iterable
from pathlib import Path

from google.protobuf.descriptor import MethodDescriptor
from grpc import StatusCode

from labtools.records.batch import CLIENT
from labtools.records.methods import path_of
from labtools.rules.requests import number_of
from labtools.simulation.commands.for_tests import Driver, Failed, driving
from labtools.simulation.scripting.playing import RUN, STEP, Caveats
from labtools.simulation.scripting.snapshots import Snapshot
from labtools.simulation.scripting.values import (
    Call,
    Message,
    Server,
    request_of,
    update_call,
    update_server,
)
from labtools.simulation.stepping.choices import PRE_VOTE, REPLY, Choice, id_of
from labtools.simulation.stepping.frames import Action, Impossible
from labtools.watching.disturbances import Disturbance, disturbance

__all__ = ["Cluster"]
__tracebackhide__ = True  # pytest then points at the user's line.

_ZERO_IS_FALSE = " It returns 0. For an id, write: cluster.leader is not None"
_OWN_MODULES = __name__, "labtools.simulation.", "contextlib"
_MESSAGE_ACTIONS = "deliver", "deliver_all", "drop", "hold", "release"
_ALL_SKIPPED = (
    "Every step with a message was skipped, so the test has not played its scenario. `pytest -s`"
    " lists these steps."
)


def _may_fail[**Parameters, Result](
    method: Callable[Parameters, Result],
) -> Callable[Parameters, Result]:
    """Let a failure be raised by one hidden frame, so that `pytest --pdb` opens in the test."""

    @functools.wraps(method)
    def guarded(*arguments: Parameters.args, **options: Parameters.kwargs) -> Result:
        __tracebackhide__ = True
        try:
            return method(*arguments, **options)
        except Failed as failed:
            why = str(failed)
        raise AssertionError(why)

    return guarded


class Cluster:
    """Simulated servers, for a `with` block. Time passes only in `run` and `run_until`.

    All rules are judged meanwhile: the action that breaks one raises AssertionError. A server is
    named by its id, from 0 on. `print(cluster)` shows the servers and the messages in flight. The
    end of the block warns of what could not be judged.

    Args:
        folder: has the server.py. It is only read.
        servers: from 2 to 5 (default: 3).
        lab: "6", "6b" or "6c" (default: what the program shows).
        seed: with `faults`, the run that these options of `labs simulate` repeat. Both are strings.
        strict: an action that is impossible, such as to deliver a message that was not sent, fails
            the test. Otherwise it is skipped.
        ignore: one or more rules, as for `labs simulate --ignore`. Neither they nor their
            consequences fail the test.
    """

    def __init__(
        self,
        folder: str | os.PathLike[str],
        servers: int | None = None,
        *,
        lab: str | None = None,
        seed: str | None = None,
        faults: str | None = None,
        strict: bool = True,
        ignore: str | Iterable[str] = (),
    ) -> None:
        if isinstance(seed, float):
            _caution(
                f"This test runs the seed {seed}. Put quotes around a seed: as numbers, the two"
                " seeds 1.2 and 1.20 are the same."
            )
        self._folder = Path(folder)
        self._size = servers
        self._lab = None if lab is None else str(lab)
        self._seed = seed
        self._faults = faults
        self._is_strict = strict
        self._ignored = [ignore] if isinstance(ignore, str) else list(ignore)
        self._stack = contextlib.ExitStack()
        self._driver: Driver | None = None  # within the `with` block
        self._last: Snapshot | None = None
        self._servers: dict[str, Server] = {}  # by lane
        self._calls: list[tuple[Call, MethodDescriptor]] = []
        self._disturbances: list[Disturbance] = []
        self._has_missed_a_message = False  # A step with one was skipped.
        self._has_met_a_message = False
        self._earlier_failure = _last_failure()

    @_may_fail
    def __enter__(self) -> Cluster:
        if self._last:
            raise RuntimeError("a Cluster can be used only once: make a new one")
        with contextlib.ExitStack() as stack:
            worker = driving(self._folder, self._lab, self._ignored, self._seed)
            self._driver = stack.enter_context(worker)
            stack.callback(setattr, self, "_driver", None)
            self._driver.start(self._driver.plan(self._size, self._seed, self._faults))
            self._servers = {lane: Server() for lane in self._driver.snapshot.logs}
            self._update()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        with self._stack:
            if error:
                self._show_beside(error)
            elif self._driver:
                if _last_failure() is not self._earlier_failure:
                    self._show_beside(_last_failure())
                self._warn_of(self._driver.caveats())

    def _show_beside(self, error: BaseException | None) -> None:
        has_failed_otherwise = isinstance(error, Exception) and not self._snapshot.rule
        if has_failed_otherwise and str(self) not in str(error):
            print(self)  # pytest shows it below the failure.

    def _warn_of(self, caveats: Caveats) -> None:
        for doubt in caveats.doubts:
            _caution(doubt)
        if self._has_missed_a_message and not self._has_met_a_message:
            _caution(_ALL_SKIPPED)
        for gap in caveats.gaps:
            warnings.warn(gap, stacklevel=_users_level())

    def __repr__(self) -> str:
        """pytest shows this beside a failure, also while a fixture keeps the cluster running."""
        parts = [repr(str(self._folder))]
        for number, server in enumerate(self._servers.values()):
            state = f"{server.role or 'running'} in term {server.term}"
            parts.append(f"{number}: {state if server.is_running else 'not running'}")
        return f"Cluster({', '.join(parts)})"

    def __str__(self) -> str:
        return self._last.in_words() if self._last else repr(self)

    # State

    @property
    def servers(self) -> list[Server]:
        """The servers, by their ids. Each action updates them.

        Each has `is_running`, `role`, `term`, `voted_for`, `commit_index`, the lines that it has
        `printed`, and its `log`. That is a dictionary of the entries by their index, from 1 on.
        An entry has a `term`, and a `text` with its strings, as in "x 1".
        """
        return [self._servers[lane] for lane in self._snapshot.logs]

    @property
    def leader(self) -> int | None:
        """The id of the running leader with the highest term, if there is one."""
        lane = self._snapshot.leader
        return number_of(lane) if lane else None

    @property
    def messages(self) -> list[Message]:
        """The `kind`, `sender` and `receiver` of each message in flight, the oldest first.

        A kind is such as "RequestVote", "AppendEntries reply" or "PreVote". Of several messages
        with the same three values, an action takes the oldest, or with `index=-1` the newest.
        """
        return [
            Message(message.kind, id_of(message.sender), id_of(message.receiver))
            for message in self._snapshot.messages
        ]

    # Time

    @_may_fail
    def run(self, seconds: float) -> None:
        """Let virtual time pass. Timers run out, and messages arrive unless they are held."""
        self._do(RUN, _seconds(seconds))

    @_may_fail
    def run_until(
        self, condition: Callable[[], object], seconds: float = 10, *, expected: str = ""
    ) -> None:
        """Let time pass until a function returns something true; fail if that takes too long.

        Args:
            expected: the condition in words, for that failure.
        """
        if not callable(condition):
            raise TypeError("run_until needs a function, as in: lambda: cluster.leader == 0")
        deadline = self._snapshot.time + _seconds(seconds)
        while not (result := condition()):
            if self._snapshot.time >= deadline:
                hint = _ZERO_IS_FALSE if type(result) is int else ""
                why = f"the condition is still false after {seconds:g} s"
                if expected:
                    why = f"expected {expected}, but waited {seconds:g} s in vain"
                raise Failed(f"{why}.{hint}\n\n{self}")
            self._do(STEP, deadline)

    @_may_fail
    def time_out(self, server: int) -> None:
        """Put one server's clock forward until it acts. A leader sends its heartbeats."""
        self._do("time_out", self._lane(server))

    # Messages

    @_may_fail
    def deliver(
        self,
        kind: str | None = None,
        sender: int | str | None = None,
        receiver: int | str | None = None,
        *,
        index: int = 0,
    ) -> None:
        """Let a message arrive now. Without arguments: all that are not held, and their replies."""
        if (kind, sender, receiver, index) != (None, None, None, 0):
            self._do("deliver", self._choice(kind, sender, receiver, index))
        elif not all(message.is_held for message in self._snapshot.messages):
            self._do("deliver_all")

    @_may_fail
    def drop(self, kind: str, sender: int | str, receiver: int | str, *, index: int = 0) -> None:
        """Lose a message."""
        self._do("drop", self._choice(kind, sender, receiver, index))

    @_may_fail
    def hold(self, kind: str, sender: int | str, receiver: int | str, *, index: int = 0) -> None:
        """Keep a message in flight, until it is released, or delivered by its name."""
        self._do("hold", self._choice(kind, sender, receiver, index))

    @_may_fail
    def release(self, kind: str, sender: int | str, receiver: int | str, *, index: int = 0) -> None:
        """Let a message that is held go on its way."""
        self._do("release", self._choice(kind, sender, receiver, index))

    # Links. A fault also meets the messages that are in flight, but never a client's.

    @_may_fail
    def cut(self, one: int, other: int, *, one_way: bool = False) -> None:
        """Lose all messages between two servers, or only those from the one to the other."""
        self._disturb("cut_one_way" if one_way else "cut", (one, other))

    @_may_fail
    def isolate(self, server: int) -> None:
        """Lose all messages between one server and the others."""
        self._disturb("cut", (server,))

    @_may_fail
    def disturb(self, *servers: int, loss: float = 0, delay: float = 0) -> None:
        """Lose a share of the messages, or delay them by some seconds.

        This applies to all links, to those of one server, or to that between two.
        """
        if len(servers) > 2 or not (loss or delay):
            raise TypeError("disturb needs up to two servers, and a `loss` or a `delay`")
        if loss and not 0.01 <= loss <= 1:
            raise ValueError(f"a loss is a share from 0.01 to 1, not {loss!r}")
        if delay and not 0.001 <= delay <= 10:
            raise ValueError(f"a delay is from 0.001 to 10 seconds, not {delay!r}")
        if loss:
            self._disturb("lose", servers, amount=loss * 100)
        if delay:
            self._disturb("delay", servers, amount=delay * 1000)

    @_may_fail
    def heal(self, *servers: int) -> None:
        """End all faults of the links, or those that were given all of these servers."""
        if not servers:
            self._do("heal", "")
            self._disturbances.clear()
            return
        lanes = set(map(self._lane, servers))
        ended = [fault for fault in self._disturbances if lanes <= fault.ends]
        if not ended:
            self._refuse(f"no fault names {' and '.join(sorted(lanes))}; heal() ends all faults")
        for fault in ended:
            self._do("heal", fault.text)
            self._disturbances.remove(fault)

    # Processes and clients

    @_may_fail
    def kill(self, server: int) -> None:
        """End a server at once, as `kill -9` does."""
        self._do("kill", self._lane(server))

    @_may_fail
    def restart(self, server: int) -> None:
        """Start a server that was killed. In lab 6c it finds its data directory."""
        self._do("restart", self._lane(server))

    @_may_fail
    def call(self, server: int, method: str, /, *values: object, **fields: object) -> Call:
        """Send a client's request, which arrives at once. The client waits 10 s for the reply.

        Return an object whose `reply` and `error` are None until it `is_done`. Its `succeeded`
        tells that the reply has come, with True in its first such field, as in `success`.

        Args:
            values: for the first fields of the request, whatever the program calls them. None
                leaves an optional field unset.
        """
        lane = self._lane(server)
        descriptor = self._method(method)
        request = request_of(descriptor, values, fields, _caution)
        if not self._servers[lane].is_running:
            return Call(error=StatusCode.UNAVAILABLE.name)
        call = Call()
        self._calls.append((call, descriptor))
        self._do("send", lane, path_of(descriptor), request.SerializeToString())
        return call

    # From arguments to actions

    @property
    def _snapshot(self) -> Snapshot:
        return self._last or self._running().snapshot

    def _running(self) -> Driver:
        if not self._driver:
            call = f"Cluster({str(self._folder)!r})"
            raise RuntimeError(f"the cluster runs only within `with {call} as cluster:`")
        return self._driver

    def _lane(self, server: object) -> str:
        lanes = list(self._snapshot.logs)
        if type(server) is not int or not 0 <= server < len(lanes):
            raise ValueError(f"a server is an id from 0 to {len(lanes) - 1}, not {server!r}")
        return lanes[server]

    def _method(self, name: str) -> MethodDescriptor:
        """Return the RPC that has this name in the task, or in the program's .proto."""
        lab = self._running().lab
        for method in lab.methods:
            if name in (method.name, lab.rpcs.get(method.full_name)):
                return method
        names = ", ".join(method.name for method in lab.methods)
        raise ValueError(f"the .proto file has no RPC {name!r}, only {names}")

    def _choice(self, kind: str | None, sender: object, receiver: object, index: int) -> Choice:
        if not isinstance(kind, str) or sender is None or receiver is None:
            raise TypeError('a message has a kind, a sender and a receiver: "RequestVote", 0, 1')
        if type(index) is not int:
            raise TypeError(f"an index is a whole number, not {index!r}")
        name = kind.removesuffix(REPLY)
        if name != PRE_VOTE:
            method = self._method(name)
            kind = kind.replace(name, self._running().lab.rpcs.get(method.full_name, name))
        ends = [CLIENT if end == CLIENT else self._lane(end) for end in (sender, receiver)]
        return Choice(kind, ends[0], ends[1], index)

    def _disturb(self, kind: str, servers: tuple[int, ...], amount: float = 0) -> None:
        names = {lane: lane for lane in self._snapshot.logs}
        fault = disturbance(kind, list(map(self._lane, servers)), amount, names)
        if fault not in self._disturbances:
            self._do("disturb", fault)
            self._disturbances.append(fault)

    def _do(self, name: str, *arguments: object) -> None:
        is_of_a_message = name in _MESSAGE_ACTIONS
        try:
            self._running().do(Action(name, arguments))
        except Impossible as impossible:
            why = str(impossible)
            self._has_missed_a_message |= is_of_a_message and not self._is_strict
        else:
            self._has_met_a_message |= is_of_a_message
            self._update()
            return
        self._refuse(why)

    def _refuse(self, why: str) -> None:
        if self._is_strict:
            raise Failed(f"{why}.\n\n{self}")
        print(f"A step is skipped: {why}.")

    # From snapshots to state

    def _update(self) -> None:
        driver = self._running()
        snapshot = driver.snapshot
        self._last = snapshot
        for lane, server in self._servers.items():
            update_server(server, lane, snapshot)
        for (call, method), outcome in zip(self._calls, snapshot.outcomes, strict=True):
            update_call(call, method, outcome)
        driver.judge()


def _last_failure() -> BaseException | None:
    """pytest does not raise a test's exception in its fixtures, but leaves it here for pdb."""
    return getattr(sys, "last_value", None)


def _caution(text: str) -> None:
    """Warn of something that a right test may do too. So `-W error` shows it, and does not fail."""
    level = _users_level()
    try:
        warnings.warn(text, stacklevel=level)
    except UserWarning as warning:
        frame = sys._getframe(level - 1)
        warnings.showwarning(warning, UserWarning, frame.f_code.co_filename, frame.f_lineno)


def _users_level() -> int:
    """Return the `stacklevel` with which the caller's warning names a line of the test."""
    level = 1
    frame = sys._getframe(1)
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(_OWN_MODULES):
        level += 1
        frame = frame.f_back
    return level


def _seconds(seconds: float) -> float:
    if not isinstance(seconds, int | float) or not 0 <= seconds < math.inf:
        raise ValueError(f"expected a number of seconds from 0 on, not {seconds!r}")
    return seconds
