"""Admission control: a node begins only as many operations as it can finish in time.

1. An operation waits for room in a window (chord_client/window.py), which keeps the time of those
   in flight at half of their timeout.
2. There is a window for each owner and kind of operation, and another for large values. So those
   that wait for a dead node or a slow link hold up no others, and no two nodes wait for each other.
3. An operation is never begun if its caller has gone, or would give up before the answer. It is
   refused as *busy* if those ahead of it succeed, and fails if they fail. So a caller may retry a
   busy node for as long as it takes. While those ahead of it neither succeed nor fail, it keeps
   waiting, since the registry may be replacing a dead node. Without a registry it fails on time.
4. gRPC accepts one new call in a few turns of the event loop. While the turns are long, new calls
   and streams pile up unseen, also those of other nodes. So a node under load calls itself now and
   then, and begins no operation while this *probe* is overdue.
"""

import asyncio
import contextlib
import math
from collections import defaultdict
from collections.abc import Awaitable, Callable
from typing import Any

from chord_client.window import Window
from core.chord import key_id
from core.lookup import HOP_TIMEOUT
from core.member import Member
from core.messages import CALL_TIMEOUT, WRITES, Operation, Outcome, Status
from core.transfer import slow_link_time
from network.connections import is_one_large_value
from network.rpc import CHANNEL_OPTIONS, grpc, target

from .runtime import AsyncioHost

_FIRST_SIZE = 16  # operations in flight in a new window
_SMALLEST_SIZE = 4  # operations in flight that a window always allows
_PROBE_INTERVAL = 1.0  # s after a probe until the next, and until that one is overdue
_PROBE_TIMEOUT = 10.0  # s

_Rule = Callable[[], Awaitable[Outcome | None]]


class _Busy(Exception):
    """An operation has waited too long behind others that succeed."""


class _Stuck(Exception):
    """An operation has waited too long behind others that fail."""


class _Backlog:
    """The calls that gRPC has not accepted yet; see rule 4."""

    def __init__(self, host: AsyncioHost, address: str) -> None:
        self._host = host
        self._address = address
        self._channel: Any = None
        self._probe: asyncio.Task[None] | None = None
        self._since = -math.inf  # when the probe in flight began, or else when the last one ended

    def check(self, method: str) -> None:
        """Send a probe, if one is due. Each method may have a backlog of its own."""
        if self._address and not self._probe and self._is_due():
            self._since = self._host.now()
            self._probe = asyncio.create_task(self._call(method))
            self._host.spawn(self._probe)

    async def clears_by(self, deadline: float) -> bool:
        """Wait for an overdue probe; tell whether an operation may begin."""
        if not (self._probe and self._is_due()):
            return True
        done, _ = await asyncio.wait([self._probe], timeout=deadline - self._host.now())
        return bool(done)

    def _is_due(self) -> bool:
        return self._host.now() - self._since > _PROBE_INTERVAL

    async def _call(self, method: str) -> None:
        """Send an empty message, which every method answers or refuses at once."""
        if not self._channel:
            self._channel = grpc.aio.insecure_channel(target(self._address), CHANNEL_OPTIONS)
        try:
            with contextlib.suppress(grpc.RpcError):
                await self._channel.unary_unary(method)(b"", timeout=_PROBE_TIMEOUT)
        finally:
            self._since = self._host.now()
            self._probe = None


class Admission:
    """The windows of one node. It reaches its own server at `address`, if that is given."""

    def __init__(self, host: AsyncioHost, member: Member, address: str = "") -> None:
        self._host = host
        self._member = member
        self._backlog = _Backlog(host, address)
        self._windows: dict[object, Window] = defaultdict(
            lambda: Window(_FIRST_SIZE, _SMALLEST_SIZE)
        )
        self._last_success: dict[Window, float] = defaultdict(lambda: -math.inf)

    async def run(
        self, operation: Operation, rule: _Rule, wait: float, method: str
    ) -> Outcome | None:
        """Carry out an operation by a rule, if it gets its turn within `wait` seconds.

        `method` is the path of the RPC that has brought it.
        """
        place = self._member.place
        view = place.view
        owner = view.successor(key_id(operation.key, view.m)).id if view.members else place.id
        is_large = is_one_large_value(operation)
        if is_large:  # Its caller waits longer, and a retry would send the value again.
            wait += slow_link_time(len(operation.text))
        window = self._windows[owner, operation.kind, is_large]
        if window.in_flight:
            self._backlog.check(method)
        try:
            await self._enter(window, wait)
        except (_Busy, _Stuck) as refusal:
            return Outcome(Status.RETRY, untouched=True, busy=isinstance(refusal, _Busy))
        timeout = CALL_TIMEOUT if owner == place.id else HOP_TIMEOUT
        work = self._measure(rule, window, timeout / 2)
        if operation.kind in WRITES:
            return await self._host.finish(work)
        return await work

    async def _enter(self, window: Window, wait: float) -> None:
        arrived = self._host.now()
        deadline = arrived + wait

        def expire() -> None:
            if self._member.place.registry_lost and self._last_success[window] < arrived:
                window.refuse(math.nextafter(deadline, math.inf), _Stuck)

        timer = asyncio.get_running_loop().call_later(wait, expire)
        try:
            await window.enter(deadline)
        finally:
            timer.cancel()
        try:
            if not await self._backlog.clears_by(deadline):
                window.refuse(self._host.now(), _Busy)
                raise _Busy
        except _Busy, asyncio.CancelledError:
            window.leave()
            raise

    async def _measure(self, rule: _Rule, window: Window, target_time: float) -> Outcome | None:
        began = self._host.now()
        has_failed = True
        try:
            outcome = await rule()
            has_failed = not outcome or (outcome.status == Status.RETRY and not outcome.untouched)
            if not has_failed:
                self._last_success[window] = self._host.now()
            elif not outcome and self._last_success[window] < began:
                window.refuse(math.inf, _Stuck)  # Their lookups would take as long, and fail too.
            window.refuse(self._host.now(), _Stuck if has_failed else _Busy)
            return outcome
        finally:
            load = (self._host.now() - began) / target_time
            window.leave(max(load, 1) if has_failed else load)
