"""What the calls between Raft servers prove of each one's term, role and log."""

import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from labtools.author import Box
from labtools.grading.checks.lab06.programs.messages import stated_term
from labtools.grading.checks.lab06.programs.runs import Sent
from labtools.grading.checks.lab06.programs.server import APPEND
from labtools.rules.raft_entries import Append, Entry

_SHOWN = 6  # the last entries of a log
_REIGN = 1.0  # s for which a leader must keep a majority, to count as one that has come
_PATIENCE = 5.0  # s without such a leader, after which the page says so


@dataclass
class Server:
    """A server as its latest message has shown it."""

    term: int = -1
    role: str = ""
    why: str = "no message yet"
    time: float = 0.0
    last: Entry | None = None  # that it has sent, or has answered True to
    sent: set[Entry] = field(default_factory=set)
    commit: int = 0  # that it has sent

    @property
    def age(self) -> float:
        return time.perf_counter() - self.time


class _Logs(NamedTuple):
    """The ends of the logs, as picture.html draws rows."""

    caption: str
    columns: list[int]
    rows: dict[str, list[Box | None]]
    kind: str = "rows"
    blank: str = "?"


class Servers:
    """`by_lane` has what is known of each server."""

    def __init__(self, size: int) -> None:
        self.by_lane: dict[str, Server] = defaultdict(Server)
        self.highest_term = 0
        self._size = size
        self._followed: dict[str, tuple[int, float, float]] = {}  # a term, since and until when
        self._led = time.perf_counter(), 0  # when a leader last had a majority, and the term then

    def notes(self) -> Iterator[str]:
        seconds, terms = time.perf_counter() - self._led[0], self.highest_term - self._led[1]
        if seconds > _PATIENCE:
            yield (
                f"No leader has kept a majority for {seconds:.0f} s (new terms: {terms}). One must"
                " come if a majority runs and its calls arrive in time (R10 of lab 6)."
            )

    def restart(self, lane: str) -> None:
        self.by_lane[lane] = Server(time=time.perf_counter())

    def read(self, name: str, it: Sent) -> None:
        """Take a RequestVote or AppendEntries that has begun or ended."""
        call, is_append = it.call, name == APPEND
        self.highest_term = max(self.highest_term, it.term)
        role, why = ("leader", "sends heartbeats") if is_append else ("candidate", "asks for votes")
        self._note(call.sender, call.began, it.term, role, why)
        if it.result:
            why = f"follows {call.sender}" if is_append else f"voted for {call.sender}"
            self._note(call.receiver, call.delivered, it.term, "follower", why)
        elif (term := stated_term(call.reply) or 0) > self.by_lane[call.receiver].term and term:
            self._note(call.receiver, call.delivered, term, "", f"refused {call.sender}")
        if is_append and (it.result or stated_term(call.reply) == it.term):
            self._follow(call.receiver, it.term, call.delivered)

    def _follow(self, lane: str, term: int, now: float) -> None:
        before, since, _ = self._followed.get(lane, (term, now, now))
        self._followed[lane] = term, since if before == term else now, now
        followers = sum(
            its == term and first < now - _REIGN < last
            for its, first, last in self._followed.values()
        )
        if followers >= self._size // 2:
            self._led = now, self.highest_term

    def _note(self, lane: str, when: float, term: int, role: str, why: str) -> None:
        """Note what a message shows, unless a later one is known."""
        server = self.by_lane[lane]
        if when >= server.time:
            server.time, server.term, server.role, server.why = when, term, role, why

    def claim(self, lane: str, it: Append) -> None:
        """Note that a server has sent or accepted a request."""
        server = self.by_lane[lane]
        if not it.last or it.term < server.term:
            return
        if not server.last or it.last not in server.last.back_to(it.last.index - 1):
            server.last = it.last
        if lane == it.call.sender:
            server.sent.update(it.entries)
            server.commit = max(server.commit, it.commit)

    def logs(self) -> _Logs | None:
        servers = sorted(self.by_lane.items(), key=lambda pair: (len(pair[0]), pair[0]))
        ends = {server.last.index for _, server in servers if server.last}
        if not ends:
            return None
        # The end of each log has a column, however far it lags.
        others = [it for it in range(max(ends), 0, -1)[:_SHOWN] if it not in ends]
        columns = sorted([*ends, *others][: max(_SHOWN, len(ends))])
        rows = {lane: _boxes(server, columns) for lane, server in servers}
        caption = "Entries that a server has sent as leader; solid if it has called them committed."
        caption += " “True”: it has only said that it has the entry. “?”: no message tells."
        return _Logs(caption, columns, rows)


def _boxes(server: Server, columns: list[int]) -> list[Box | None]:
    boxes: dict[int, Box] = {}
    for entry in server.last.back_to(columns[0] - 1) if server.last else ():
        if entry.index in columns:
            is_sent = entry in server.sent
            text = f"t{entry.term}\n{entry.text[:16] if is_sent else 'True'}"
            boxes[entry.index] = Box(text, entry.term, is_sent and entry.index <= server.commit)
    return [boxes.get(index) for index in columns]
