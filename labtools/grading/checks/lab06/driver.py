"""Lab 6: take the steps of a walk with a server. A link carries the calls, and tells the time.

The server's own calls wait here until a step says what becomes of them. So the grader does one
thing at a time, and the model sees them in the order in which they happened.
"""

import contextlib
import re
import statistics
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, replace
from typing import Any, Protocol

from labtools.grading.checks.lab06.settings import Times
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06.state import State
from labtools.grading.checks.lab06.steps import (
    PROBE,
    Answered,
    AppendEntries,
    Asked,
    Called,
    GetLeader,
    Lines,
    Listen,
    Outdate,
    Pause,
    Repeat,
    Reply,
    Request,
    RequestVote,
    Seen,
    Slept,
    Stalled,
    Suspend,
    Timeout,
    Votes,
    Woke,
)
from labtools.grading.checks.lab06.waits import FALLING_ASLEEP

CALL_TIME = 3.0  # s for a reply
_IN_FLIGHT = 0.1  # s for a call that the server has made already
_WAKING = 1.5  # s to answer again after a sleep, since some open their port anew


class NoAnswer(Exception):
    """A call has failed; with `is_late`, only by its deadline."""

    def __init__(self, status: str, is_late: bool) -> None:
        super().__init__(status)
        self.is_late = is_late


@dataclass(eq=False)
class OpenCall:
    """A call of the server that waits.

    Args:
        end: takes the reply, or None, and the peer's log length. It returns False if the call has
            failed already.
    """

    called: Called
    end: Callable[[Reply | None, int | None], bool]
    result: bool | None = None  # that the peer has decided, while its reply is held back


class Link(Protocol):
    def start(self, size: int) -> None: ...
    def now(self) -> float: ...
    def has_ended(self) -> bool: ...
    def is_unfinished(self) -> bool: ...
    def printed(self) -> str: ...
    def address(self, server: int) -> str: ...

    def call(self, step: Any, timeout: float) -> Any:
        """Make the call of a step; return its reply, or raise NoAnswer."""

    def launch(self, step: Any) -> None:
        """Make a call that may block. If its end matters, it comes as an event."""

    def begin(self, step: Any) -> Future[Any]:
        """As `call`, but return at once."""

    def receive(self, timeout: float) -> Any:
        """Return the next OpenCall or other event; None if there is none in time."""


class Driver:
    """Takes the steps of lab 6.

    Args:
        patience: seconds to wait for an election.
        refuses: whether a call for a vote that no step answers is refused, or else lost.
    """

    def __init__(
        self, link: Link, patience: float, refuses: bool = True, times: Times | None = None
    ) -> None:
        self.times = times or Times()
        self.link, self.patience, self._refuses = link, patience, refuses
        self.reset(())

    def start(self, state: State) -> None:
        self.begin(state.size)

    def begin(self, size: int) -> None:
        """Start a server in a cluster of this size."""
        self.link.start(size)
        self.reset(tuple(i for i in range(size) if i != ME))

    def reset(self, peers: tuple[int, ...]) -> None:
        self.peers = peers
        self.events: list[Any] = []  # of the present step
        self.open: list[OpenCall] = []
        self.lengths: dict[int, int] = {}  # by peer: how much of the server's log it has
        self.term = 0  # the highest that the server is known to have
        self._read = 0  # how much of its output is from before the present step
        self._looked = self.link.now()  # when the grader was last known to run

    def take(self, step: Any) -> Seen:
        began, self.events = self.link.now(), []
        if not isinstance(step, Lines):
            self._read = len(self.link.printed())
        reply, failed = None, None
        try:
            reply = self.act(step)
        except NoAnswer as error:
            failed = error
            self.serve(self.link.has_ended, 0 if error.is_late else _IN_FLIGHT)
        while self._receive(0):
            pass
        seen = Seen(began, self.link.now(), tuple(self.events), reply)
        if self.link.has_ended():
            seen = seen._replace(error="it has ended", has_crashed=True)
        elif failed:
            seen = seen._replace(error=str(failed), is_late=failed.is_late)
        return seen._replace(is_unfinished=self.link.is_unfinished()) if seen.error else seen

    def act(self, step: Any) -> Any:
        """Take a step; return its reply."""
        match step:
            case RequestVote() | AppendEntries():
                return self._request(step)
            case Repeat():
                return self._repeat(step)
            case Timeout():
                return self._timeout(step)
            case Votes():
                return self._votes(step)
            case Outdate():
                return self._outdate(step)
            case Listen():
                return self._listen(step)
            case Suspend():
                return self._suspend(step)
            case Lines():
                return self._lines(step)
            case Pause():
                return self.serve(lambda: False, step.seconds, self.follow)
        return self.link.call(step, CALL_TIME)

    # The server's own calls

    def _note_a_stall(self) -> None:
        before, self._looked = self._looked, self.link.now()
        if timeouts := int((self._looked - before) / self.times.shortest):
            self.events.append(Stalled(timeouts))

    def _receive(self, timeout: float) -> bool:
        item = self.link.receive(timeout)
        self._note_a_stall()
        if item is None:
            return False
        if isinstance(item, OpenCall):
            self.open.append(item)
        self.note(item.called if isinstance(item, OpenCall) else item)
        return True

    def note(self, event: Any) -> None:
        self.events.append(event)
        if isinstance(event, Called) and isinstance(event.request, RequestVote):
            self.term = max(self.term, event.request.term)

    def serve(
        self,
        is_done: Callable[[], object],
        seconds: float,
        handle: Callable[[OpenCall], None] = lambda call: None,
    ) -> None:
        """Offer each open call to `handle`, until a fact holds or the time is over."""
        deadline = self.link.now() + seconds
        while True:
            while self._receive(0):
                pass
            for call in self.open[:]:
                handle(call)
            if is_done() or (left := deadline - self.link.now()) <= 0 or self.link.has_ended():
                return
            self._receive(min(left, 0.02))

    def called(self, kind: type[Request], since: float = 0.0) -> list[Called]:
        """Return the server's calls of one kind in this step."""
        calls = (it for it in self.events if isinstance(it, Called) and it.time >= since)
        return [it for it in calls if isinstance(it.request, kind)]

    def answer(self, call: OpenCall, result: bool | None, term: int = 0) -> None:
        """Reply to a call, by default in its own term; with None it fails."""
        _, peer, request = call.called
        self.open.remove(call)
        reply = None if result is None else Reply(term := term or request.term, result)
        if call.end(reply, self.lengths.get(peer)) and reply:
            self.events.append(Answered(self.link.now(), peer, request, reply.result, term))

    def decide(self, call: OpenCall) -> bool | None:
        """Let a peer take an AppendEntries as a right follower does; None if it is stale."""
        _, peer, request = call.called
        if call.result is None and isinstance(request, AppendEntries) and request.term == self.term:
            call.result = request.previous <= self.lengths.get(peer, request.previous)
            if call.result and peer in self.lengths:
                self.lengths[peer] = max(self.lengths[peer], request.last)
        return call.result

    def follow(self, call: OpenCall) -> None:
        """Answer an AppendEntries; leave a RequestVote open."""
        if isinstance(call.called.request, AppendEntries) and call.result is None:
            self.answer(call, self.decide(call))

    def dismiss(self, call: OpenCall) -> None:
        """Answer an AppendEntries, and refuse a RequestVote."""
        if isinstance(call.called.request, RequestVote):
            self.answer(call, False if self._refuses else None)
        else:
            self.follow(call)

    # Steps

    def _request(self, request: Request) -> Reply:
        self.term, began = max(self.term, request.term), self.link.now()
        reply: Reply = self.link.call(request, CALL_TIME)
        if reply.term is not None and reply.term < request.term:
            reply = reply._replace(again=self.link.call(request, CALL_TIME).term)
        self._note_a_stall()
        self.events.append(Asked(began, request, reply))
        return reply

    def _repeat(self, step: Repeat) -> None:
        request, ends = step.request, self.link.now() + step.seconds
        term = max(self.term, request.term)

        def handle(call: OpenCall) -> None:  # Some look at their timer only between two calls.
            (self.dismiss if call.called.request.term <= term else self.follow)(call)

        while self.term <= term and self.link.now() < ends:
            term = max(term, request.term)
            self._request(request)
            self.serve(lambda: self.term > term, self.times.often, handle)  # noqa: B023
            request = replace(request, term=request.term + step.rises)
        if self.term <= term and not step.resets:
            self._timeout(Timeout())

    def _timeout(self, step: Timeout) -> None:
        term, began = self.term, self.link.now()

        def handle(call: OpenCall) -> None:
            # Some stand again only when their calls have returned, so none is kept for ever.
            is_kept = step.keeps_calls and self.link.now() < began + self.times.soon
            if call.called.request.term <= term and not is_kept:
                self.dismiss(call)
            else:
                self.follow(call)

        def is_over() -> bool:
            return self.term > term or bool(self.called(AppendEntries, began + self.times.soon))

        self.serve(is_over, self.patience, handle)

    def _votes(self, votes: Votes) -> None:
        results: dict[int, bool | None] = dict.fromkeys(votes.lost)
        results |= dict.fromkeys(votes.refused, False) | dict.fromkeys(votes.granted, True)
        left = set(results)
        if votes.may_lead:
            self.lengths = dict(enumerate(votes.lengths))

        def handle(call: OpenCall) -> None:
            _, peer, request = call.called
            if isinstance(request, RequestVote) and request.term == votes.term and peer in results:
                left.discard(peer)
                self.answer(call, results[peer])

        def is_over() -> bool:
            leads = any(it.request.term >= votes.term for it in self.called(AppendEntries))
            return leads or self.term > term or not (left or votes.may_lead)

        term, is_whole = self.term, len(results) == len(self.peers)
        is_due = votes.may_lead or (is_whole and votes.term == term)
        self.serve(is_over, self.times.soon if is_due else _IN_FLIGHT, handle)
        if is_whole:  # A leader that should be none shows in its first heartbeat.
            self.serve(lambda: self.called(AppendEntries), self.times.often)

    def _outdate(self, step: Outdate) -> None:
        def handle(call: OpenCall) -> None:
            if call.called.request.term < step.term and call.result is None:
                is_lost = step.leads and isinstance(call.called.request, RequestVote)
                self.answer(call, None if is_lost else False, step.term)
            else:
                self.follow(call)

        def told() -> float:
            return min((it.time for it in self.events if isinstance(it, Answered)), default=0.0)

        def is_over() -> bool:
            goes_on = self.called(AppendEntries, told() + self.times.soon)
            asked = self.called(RequestVote, told() + self.times.often)
            stands = any(it.request.term > term for it in asked)
            return self.term > step.term or bool(goes_on) or stands

        self.serve(told, self.times.soon, handle)
        term = self.term
        if told():
            self.serve(is_over, self.patience if step.waits else self.times.often, handle)

    def _listen(self, step: Listen) -> float:
        def handle(call: OpenCall) -> None:
            if call.called.peer in step.lost:
                self.answer(call, None)
            elif call.called.peer not in step.silent:
                self.dismiss(call)

        ends, spans = self.link.now() + step.seconds, []
        while self.link.now() < ends and not self.link.has_ended():
            if step.traffic:
                self._request(step.traffic)
            self.serve(lambda: False, self.times.heartbeat / 2, handle)
        for _ in range(5 if step.is_timed else 0):
            before = self.link.now()
            with contextlib.suppress(NoAnswer):
                self.link.call(PROBE, CALL_TIME)
            spans.append(self.link.now() - before)
        return statistics.median(spans or [0])

    def _suspend(self, step: Suspend) -> Slept:
        awake, answered, after = self.link.now() + step.seconds, "", None
        self.serve(lambda: True, 0, self.dismiss)  # Some hold their lock during a call.
        self.link.launch(step)
        self.serve(lambda: False, FALLING_ASLEEP, self.dismiss)
        probes = PROBE, GetLeader(), AppendEntries(0, 0)
        for probe in (*probes, *step.probes):
            with contextlib.suppress(NoAnswer):
                reply = self.link.call(probe, _IN_FLIGHT)
                is_empty = reply is None or isinstance(reply, Reply) and (reply.term or 0) <= 0
                if not is_empty and self.link.now() < awake:  # An empty reply is as good as none.
                    answered = answered or type(probe).__name__
        self.serve(lambda: answered, awake - self.link.now(), self.dismiss)
        self.events.append(Woke(awake))
        while not after and not answered and self.link.now() < awake + _WAKING:
            self.serve(lambda: False, 0.03, self.follow)
            after = self._first_answer(probes)
        self.serve(lambda: not after or self.term >= (after.term or 0), _IN_FLIGHT, self.follow)
        return Slept(answered, after)

    def _first_answer(self, probes: tuple[Any, ...]) -> Reply | None:
        """Try one call after the other, since a fault in one handler does not mean sleep."""
        for probe in probes:
            try:
                reply = self.link.call(probe, _WAKING / 2)
            except NoAnswer as error:
                if error.is_late:
                    break
            else:
                return reply if isinstance(reply, Reply) else Reply(None, False)
        return None

    def _lines(self, step: Lines) -> list[str]:
        lines = [
            re.sub(r"\{address of (\d+)\}", lambda it: self.link.address(int(it[1])), line)
            for line in step.lines
        ]

        def missing() -> list[str]:
            text = self.link.printed()[self._read :]
            return [line for line in lines if not re.search(_pattern(line), text)]

        self.serve(lambda: not missing(), self.times.soon, self.follow)
        return missing()


def _pattern(line: str) -> str:
    """Return a pattern for the words of a line, in any case and with any punctuation."""
    return r"(?i)" + r"(?:\.0)?[^\w\n]+".join(re.findall(r"\w+", line)) + r"(?!\d)"
