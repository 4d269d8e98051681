"""The fake peers of a server. By default they refuse their votes, and accept its heartbeats."""

import math
from collections.abc import Callable, Collection

from labtools.checks.lab06.driver.link import Link, PeerCall, Reply
from labtools.rules.specs.lab6 import AppendEntries, Entry, RequestVote

_POLL_INTERVAL = 0.02  # s between two polls of a fact
_STALL = 0.05  # s by which a poll may be late; some servers wait only twice as long for a reply


class Peers:
    """Answers the server's calls during `serve`, as its attributes say.

    Args:
        refusal: False, or None to let a call for a vote fail instead.
        on_call: called for each call when it comes, and again with a reply that is sent in time.
    """

    def __init__(
        self, link: Link, refusal: bool | None, on_call: Callable[[PeerCall, Reply | None], None]
    ) -> None:
        self.refusal = refusal
        self.votes: dict[tuple[int, int], bool | None] = {}  # by term and peer; None is an error
        self.undecided_from = math.inf  # Calls for other votes wait, from this term on.
        self.later_term = 0  # Calls of a lower term get False and this term.
        self.down: Collection[int] = ()  # AppendEntries to these fails.
        self.silent: Collection[int] = ()  # AppendEntries to these waits.
        self.loses: Callable[[AppendEntries], bool] = lambda request: False  # though it fits
        self.delays: Callable[[AppendEntries], bool] = lambda request: False  # until `release`
        self.logs: dict[int, tuple[Entry, ...]] = {}  # A peer without one accepts any request.
        # What has happened
        self.ballots: list[PeerCall] = []
        self.beats: list[PeerCall] = []
        self.delayed: list[tuple[PeerCall, Reply]] = []
        self.term = 0  # the highest that they know
        self.decided = 0  # the highest term in which one has answered a call for its vote
        self.was_late = False  # A reply was not sent, and a busy machine may be the cause.
        self._link = link
        self._on_call = on_call
        self._last_poll = link.now()
        self._open: list[PeerCall] = []
        self._stalls: dict[float, float] = {}  # the seconds of each, by the time of its end

    @property
    def has_stalled(self) -> bool:
        """Whether a busy machine has held the grader up."""
        return bool(self._stalls)

    def stalled_since(self, moment: float) -> float:
        """Return the seconds of the grader's stalls that have ended after this moment."""
        return sum(seconds for end, seconds in self._stalls.items() if end > moment)

    def stalled_between(self, earlier: float, later: float) -> float:
        """Return for how many of the seconds between two moments the grader has stalled."""
        stalls = self._stalls.items()
        overlaps = (min(end, later) - max(end - seconds, earlier) for end, seconds in stalls)
        return sum(overlap for overlap in overlaps if overlap > 0)

    def ballots_of(self, term: int) -> list[PeerCall]:
        return [call for call in self.ballots if call.request.term == term]

    def serve(self, fact: Callable[[], object], seconds: float) -> bool:
        """Answer calls until a fact holds, or the time or the server ends; return the fact."""
        deadline = self._link.now() + seconds
        pause = 0.0
        while True:
            while call := self._link.receive(pause):
                self._take(call)
                pause = 0.0
            before = self._last_poll
            self._last_poll = self._link.now()
            lateness = self._last_poll - before - _POLL_INTERVAL
            if lateness > _STALL:
                self._stalls[self._last_poll] = lateness
            self._open = [call for call in self._open if not self._handle(call)]
            holds = bool(fact())
            if holds or self._last_poll >= deadline or self._link.has_ended():
                return holds
            pause = min(deadline - self._last_poll, _POLL_INTERVAL)

    def release(self) -> None:
        """Send the replies that are delayed."""
        while self.delayed:
            self._end(*self.delayed.pop(0))

    def drop(self) -> None:
        """Let all calls fail that wait."""
        self.was_late |= bool(self.delayed) or any(call in self.ballots for call in self._open)
        delayed = [call for call, _ in self.delayed]
        for call in self._open + delayed:
            self._end(call, None)
        self._open = []
        self.delayed = []

    def _take(self, call: PeerCall) -> None:
        self._open.append(call)
        if isinstance(call.request, RequestVote):
            self.ballots.append(call)
            self.term = max(self.term, call.request.term)
        else:
            self.beats.append(call)
        self._on_call(call, None)

    def _handle(self, call: PeerCall) -> bool:
        """Act on a call; return False if it has to wait."""
        request = call.request
        key = (request.term, call.peer)
        is_decided = isinstance(request, RequestVote) and key in self.votes
        if request.term < self.later_term and not is_decided:
            self._end(call, Reply(self.later_term, False))
        elif isinstance(request, AppendEntries):
            return self._follow(call, request)
        elif is_decided or request.term < self.undecided_from:
            result = self.votes.get(key, self.refusal)
            self._end(call, None if result is None else Reply(request.term, result))
        else:
            return False
        return True

    def _follow(self, call: PeerCall, request: AppendEntries) -> bool:
        if call.peer in self.silent:
            return False
        log = self.logs.get(call.peer)
        fits = log is None or 0 <= request.previous <= len(log)
        # A stale call fails, since its reply would tell the server a term that no step has sent.
        if call.peer in self.down or request.term < self.term or (fits and self.loses(request)):
            self._end(call, None)
            return True
        if log is not None and fits:
            log = log[: request.previous] + request.entries + log[request.last :]
            self.logs[call.peer] = log
        length = request.last if log is None else len(log)
        reply = Reply(request.term, fits, length)
        if self.delays(request):
            self.delayed.append((call, reply))
        else:
            self._end(call, reply)
        return True

    def _end(self, call: PeerCall, reply: Reply | None) -> None:
        if isinstance(call.request, RequestVote):
            self.decided = max(self.decided, call.request.term)
        if reply and self._link.now() >= call.deadline:
            self.was_late |= self.has_stalled
            reply = None
        if reply:
            self._on_call(call, reply)
        call.end(reply)
