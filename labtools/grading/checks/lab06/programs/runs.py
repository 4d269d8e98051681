"""Labs 6 and 6b: read a history as runs of a cluster, for the invariants to judge.

A run ends where a server is restarted. The labs have no disk, so that server has forgotten its vote
and its log, and Raft promises nothing from there on.
"""

import functools
import re
import time
from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from google.protobuf.descriptor import MethodDescriptor

from labtools.author import Call, History, Record
from labtools.grading.checks.lab06.programs.messages import numbers, stated_result, stated_term
from labtools.grading.checks.lab06.programs.server import APPEND, VOTE

STRAY = 2  # heartbeats to one peer that a leader's threads may still send as it steps down


@dataclass(eq=False)
class Formed(Record):
    """A new cluster of `size` servers is started. `names` has the task's name of each RPC."""

    size: int
    names: dict[MethodDescriptor, str]
    time: float = field(default_factory=time.perf_counter)


@dataclass(eq=False)
class Restarted(Record):
    """A server of the cluster is started again."""

    time: float = field(default_factory=time.perf_counter)


@dataclass(eq=False)
class Killed(Record):
    """The server in the lane `sender` has ended, so no later call reaches it."""

    time: float = field(default_factory=time.perf_counter)


@dataclass(eq=False)
class Announced(Record):
    """The server in the lane `sender`, whose calls are not relayed, has printed that it leads."""

    term: int
    time: float = field(default_factory=time.perf_counter)


class Sent(NamedTuple):
    """A request from one server to another. Either may be a fake peer."""

    sender: int
    receiver: int
    term: int
    call: Call

    @property
    def result(self) -> bool | None:
        """What the receiver has answered, if that is certain."""
        return stated_result(self.call.reply) if self.call.answered else None


def sent(sender: int, receiver: int, call: Call) -> Sent:
    found = numbers(call.requests[0])
    term = found[0] if found else 0
    return Sent(sender, receiver, term, call)


def is_student(lane: str) -> bool:
    """Tell whether a lane is a server of the submission."""
    return lane.startswith("server ")


@functools.lru_cache
def number_of(lane: str) -> int:
    """Return the id of a server, also of a fake one; -1 for another lane."""
    found = re.search(r"server (\d+)$", lane)
    return int(found[1]) if found else -1


def read_sent(call: Call) -> Sent | None:
    """Return a RequestVote or AppendEntries, if it is certain which number is its term."""
    if call.method.client_streaming or not call.request:
        return None
    found = numbers(call.request)
    if len(found) < 2:
        return None
    sender = number_of(call.sender) if is_student(call.sender) else found[1]
    is_in_order = is_student(call.sender) and found[1] == sender
    if stated_term(call.request) is None and not is_in_order:
        return None
    return Sent(sender, number_of(call.receiver), found[0], call)


_read = functools.lru_cache(maxsize=2**14)(read_sent)  # each invariant reads the whole history


def _as_of(call: Call, end: float, deaths: dict[str, float]) -> Call:
    """Return a call without a reply from after the end, and as lost if its receiver was gone."""
    if not call.answered and call.delivered > deaths.get(call.receiver, end):
        return replace(call, replies=[], delivered=0.0, answered=0.0, returned=0.0)
    if 0 < call.answered < end or (call.done and not call.answered):
        return call
    return replace(call, replies=[], answered=0.0, returned=0.0)


class Elections:
    """The votes and heartbeats of one cluster, in the order in which they began."""

    def __init__(
        self,
        size: int,
        names: dict[MethodDescriptor, str],
        requests: list[Sent],
        stray: int = STRAY,
    ) -> None:
        self.size = size
        self.majority = size // 2 + 1
        self.names = names
        self.votes = [request for request in requests if names[request.call.method] == VOTE]
        self.beats = [request for request in requests if names[request.call.method] == APPEND]
        self.announced: list[Announced] = []
        self._stray = stray

    @functools.cached_property
    def reigns(self) -> dict[tuple[int, int], Sent]:
        """For each (term, leader) of the submission, the heartbeat that leaves no doubt of it."""
        counts: dict[tuple[int, int, int], int] = defaultdict(int)
        found: dict[tuple[int, int], Sent] = {}
        for beat in self.beats:
            if is_student(beat.call.sender) and not beat.call.is_copy:
                link_in_term = beat.sender, beat.receiver, beat.term
                counts[link_in_term] += 1
                if counts[link_in_term] > self._stray:
                    found.setdefault((beat.term, beat.sender), beat)
        return found

    def asked(self, candidate: int) -> list[Sent]:
        """Return the requests for votes that a server of the submission has made itself."""
        return [
            request
            for request in self.votes
            if request.sender == candidate and is_student(request.call.sender)
        ]


class Run(Elections):
    """The calls in one cluster, up to the time `end`."""

    def __init__(self, formed: Formed, history: History, end: float) -> None:
        kills = (kill for kill in history.of(Killed) if formed.time < kill.time < end)
        deaths = {kill.sender: kill.time for kill in kills}
        calls = (call for call in history.of(Call) if formed.time <= call.began < end)
        self.calls = [_as_of(call, end, deaths) for call in calls]
        self.end = end
        between = [call for call in self.calls if formed.names.get(call.method) in (VOTE, APPEND)]
        self.is_readable = all(_read(call) for call in between if is_student(call.sender))
        requests = [request for request in map(_read, between) if request]
        super().__init__(formed.size, formed.names, requests)
        self.announced = [line for line in history.of(Announced) if formed.time < line.time < end]

    def of(self, name: str) -> list[Call]:
        """Return the calls of one RPC."""
        return [call for call in self.calls if self.names.get(call.method) == name]


def runs(history: History) -> list[Run]:
    """Return the runs whose messages can be read with certainty."""
    now = time.perf_counter()  # the servers run on, and a later reply may rest on later calls
    clusters = history.of(Formed)
    starts = [formed.time for formed in clusters]
    starts += [restart.time for restart in history.of(Restarted)]
    found = []
    for formed in clusters:
        end = min((start for start in starts if start > formed.time), default=now)
        found.append(Run(formed, history, end))
    return [run for run in found if run.is_readable]
