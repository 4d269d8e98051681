"""What the calls between Raft servers prove of each one's term, role and log."""

import re
import time
from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from labtools.author import Box
from labtools.grading.checks.lab06.messages import numbers, stated_term
from labtools.grading.checks.lab06.runs import Sent
from labtools.grading.checks.lab06.server import APPEND
from labtools.grading.checks.lab06b.wire import items

_SHOWN, _KEPT = 6, 100  # the last entries of a log
_TERM = re.compile(r"(?i)term\w*\W+(\d+)")


class _Entry(NamedTuple):
    term: int  # 0 if it does not say
    text: str


@dataclass
class Server:
    """A server as its latest message has shown it."""

    term: int = -1
    role: str = ""
    why: str = "no message yet"
    time: float = 0.0
    log: dict[int, _Entry] = field(default_factory=dict)
    commit: int = 0

    @property
    def age(self) -> float:
        return time.perf_counter() - self.time


class _Logs(NamedTuple):
    """The ends of the logs, as picture.html draws rows."""

    caption: str
    columns: list[int]
    rows: dict[str, list[Box | None]]
    kind: str = "rows"


class Servers:
    """`by_lane` has what is known of each server."""

    def __init__(self) -> None:
        self.by_lane: dict[str, Server] = defaultdict(Server)
        self.highest_term = 0
        self._empty: tuple[int, int] | None = None  # the index and the commit index of no entries

    def forget(self, lane: str) -> None:
        self.by_lane[lane] = Server(time=time.perf_counter())

    def read(self, name: str, it: Sent) -> None:
        """Take a RequestVote or AppendEntries that has begun or ended."""
        call, is_append = it.call, name == APPEND
        self.highest_term = max(self.highest_term, it.term)
        role, why = ("leader", "sends heartbeats") if is_append else ("candidate", "asks for votes")
        if self._note(call.sender, call.began, it.term, role, why) and is_append:
            self._copy(call.sender, it)
        if it.result:
            why = f"follows {call.sender}" if is_append else f"voted for {call.sender}"
            if self._note(call.receiver, call.delivered, it.term, "follower", why) and is_append:
                self._copy(call.receiver, it)
        elif (term := stated_term(call.reply) or 0) > self.by_lane[call.receiver].term and term:
            self._note(call.receiver, call.delivered, term, "", f"refused {call.sender}")

    def _note(self, lane: str, when: float, term: int, role: str, why: str) -> bool:
        """Note what a message shows, unless a later one is known."""
        server = self.by_lane[lane]
        if is_latest := when >= server.time:
            server.time, server.term, server.role, server.why = when, term, role, why
        return is_latest

    def _copy(self, lane: str, it: Sent) -> None:
        """Put a request's entries into the log of its sender, or of a server that took them."""
        values, texts = numbers(it.call.requests[0]), items(it.call.request)
        if len(values) < 5 or not (texts or self._empty):
            return
        # Some count from -1 or 1. The first entries of a run follow no entry, and no commit.
        empty = self._empty = self._empty or (values[2], values[4])
        server, previous = self.by_lane[lane], values[2] - empty[0]
        for index, entry in enumerate(map(_entry, texts), previous + 1):
            if server.log.get(index, entry) != entry:
                server.log = {earlier: it for earlier, it in server.log.items() if earlier < index}
            server.log[index] = entry
        for index in sorted(server.log)[:-_KEPT]:
            del server.log[index]
        commit, last = values[4] - empty[1], previous + len(texts)
        server.commit = max(server.commit, commit if lane == it.call.sender else min(commit, last))

    def logs(self) -> _Logs | None:
        servers = sorted(self.by_lane.items(), key=lambda pair: (len(pair[0]), pair[0]))
        columns = sorted({index for _, server in servers for index in server.log})[-_SHOWN:]
        rows = {lane: [_box(server, index) for index in columns] for lane, server in servers}
        caption = "The last entries that each server has sent or accepted. Solid: committed."
        return _Logs(caption, columns, rows) if columns else None


def _entry(text: str) -> _Entry:
    term = _TERM.search(text)
    words = re.findall(r'"((?:[^"\\]|\\.)*)"', text)
    return _Entry(int(term[1]) if term else 0, " ".join(words) if words or term else text)


def _box(server: Server, index: int) -> Box | None:
    if not (entry := server.log.get(index)):
        return None
    text = f"t{entry.term}\n" * bool(entry.term) + entry.text[:16]
    return Box(text, entry.term, solid=index <= server.commit)
