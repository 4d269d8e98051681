"""Lab 6b: take the steps of clients and followers with a server."""

import contextlib
import math
from collections.abc import Callable
from typing import Any

from labtools.grading.checks.lab06.driver import Driver, NoAnswer, OpenCall
from labtools.grading.checks.lab06.steps import AppendEntries, Peers
from labtools.grading.checks.lab06b.steps import (
    Deliver,
    GetVal,
    Release,
    Restart,
    Returned,
    Settle,
    SetVal,
    Take,
)

APPLY_TIME = 3.0  # s
ROUND = 0.08  # s in which most leaders send each peer a request, unless one is in flight
_MOST_WAITS = 5  # for a leader that repairs a log slowly, but gets on


class LogDriver(Driver):
    """Takes the steps of lab 6b."""

    round = ROUND  # of this server

    def reset(self, peers: Peers) -> None:
        super().reset(peers)
        self._waiting: set[SetVal] = set()
        self._indexes: dict[SetVal, int] = {}  # of the writes that it has sent

    def note(self, event: Any) -> None:
        super().note(event)
        if isinstance(event, Returned):
            self._waiting.discard(event.write)
        elif isinstance(request := event.request, AppendEntries):
            for index, entry in enumerate(request.entries, request.previous + 1):
                self._indexes[SetVal(entry.key, entry.value)] = index

    def act(self, step: Any) -> Any:
        match step:
            case SetVal():
                self._waiting.add(step)
                self.link.launch(step)
                self.serve(lambda: step in self._indexes or step not in self._waiting, ROUND)
            case GetVal():
                return self._get(step)
            case Deliver():
                self._deliver(step)
            case Restart():
                self._deliver(Deliver(tuple(it for it in self.peers if it != step.peer)))
                self.lengths[step.peer] = 0
            case Take():
                self._take(step.peers)
            case Release():
                for call in [it for it in self.open if it.result is not None]:
                    self.answer(call, call.result)
            case Settle():
                self._settle(step)
            case _:
                return super().act(step)
        return None

    def _only(
        self, peers: Peers, is_silent: bool = False, up_to: int | None = None
    ) -> Callable[[OpenCall], None]:
        """Return a handler by which these peers follow, and the calls to the others are lost."""

        def handle(call: OpenCall) -> None:
            _, peer, request = call.called
            is_beyond = up_to and isinstance(request, AppendEntries) and request.last > up_to
            fits = getattr(request, "previous", 0) <= self.lengths.get(peer, 0)
            if peer in peers and not (is_beyond and fits):
                self.follow(call)
            elif call.result is None and not is_silent:
                self.answer(call, None)

        return handle

    def _sent(self, since: float = 0.0) -> list[tuple[int, Any]]:
        return [(it.peer, it.request) for it in self.called(AppendEntries, since)]

    def _get(self, step: GetVal) -> str | None:
        deadline = self.link.now() + APPLY_TIME
        values: list[str | None] = []
        while not values or step.until not in ("", values[-1]) and self.link.now() < deadline:
            self.serve(lambda: False, 0.02 if values else 0, self._only(step.peers))
            pending = self.link.begin(step)
            self.serve(pending.done, math.inf, self._only(step.peers))
            values.append(pending.result())
        return values[-1]

    def _deliver(self, step: Deliver) -> None:
        def have_all() -> bool:
            last = max((it.last for _, it in self._sent() if it.last), default=math.inf)
            last = min(last, step.up_to or last)
            return all(self.lengths.get(peer, 0) >= last for peer in step.peers)

        def tells_commit() -> bool:  # A bare heartbeat has no index.
            return any(it.last for _, it in self._sent(since))

        handle = self._only(step.peers, up_to=step.up_to)
        self.serve(lambda: not self._waiting, step.seconds, handle)
        self.serve(have_all, 4 * self.round, handle)
        since = self.link.now() + 0.01  # Its next request tells what it has made of the replies.
        self.serve(tells_commit, 2 * self.round, handle)

    def _take(self, peers: Peers) -> None:
        def handle(call: OpenCall) -> None:
            if call.called.peer not in peers or self.decide(call) is None:
                self.answer(call, None)

        def each_has(count: int) -> bool:
            held: list[Any] = [it.called for it in self.open if it.result]
            loaded = [it.peer for it in held if it.request.entries]
            return all(loaded.count(peer) >= count for peer in peers)

        self.serve(lambda: each_has(1), self.round, handle)
        self.serve(lambda: each_has(2), 3 * self.times.heartbeat, handle)

    def _settle(self, step: Settle) -> None:
        began, term = self.link.now(), self.term
        handle = self._only(step.peers, step.is_silent)

        def is_known() -> bool:
            index = self._indexes.get(step.write, math.inf)
            told = {peer for peer, request in self._sent() if request.commit >= index}
            return all(peer in told and self.lengths.get(peer, 0) >= index for peer in step.peers)

        def has_given_up() -> bool:
            called = {peer for peer, _ in self._sent(began)}
            is_silent = self.link.now() > began + self.times.soon and not called >= {*step.peers}
            return (is_silent and not step.is_silent) or self.term > term

        def has_returned() -> bool:
            return step.write not in self._waiting

        for _ in range(_MOST_WAITS):
            self.serve(lambda: is_known() or has_given_up(), APPLY_TIME, handle)
            lately = {(it.previous, it.commit) for _, it in self._sent(self.link.now() - 1.5)}
            if is_known() or has_given_up() or len(lately) < 3:
                break
        self.serve(has_returned, ROUND, handle)
        if is_known() and not has_returned():  # SetVal may wait for a store that lags.
            with contextlib.suppress(NoAnswer):
                self._get(GetVal(step.write.key, step.write.value, step.peers))
            self.serve(has_returned, self.times.soon + ROUND * 4, handle)
