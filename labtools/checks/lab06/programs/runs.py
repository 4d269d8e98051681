"""Labs 6 and 6b: read a history as runs of a cluster, for the invariants to judge.

A run ends where the next cluster is formed. No check restarts a single server: these labs have no
disk, so it would forget its vote and its log, and Raft would promise nothing from there on.
"""

import functools
import time
from dataclasses import dataclass, field, replace

from google.protobuf.descriptor import MethodDescriptor

from labtools.author import Call, History, Record
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.requests import Elections, is_student, read_sent
from labtools.rules.task import APPEND, VOTE


@dataclass(eq=False)
class Formed(Record):
    """A new cluster of `size` servers is started. `names` has the task's name of each RPC."""

    size: int
    names: dict[MethodDescriptor, str]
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


_read = functools.lru_cache(maxsize=2**14)(read_sent)  # each invariant reads the whole history


def _as_of(call: Call, end: float, deaths: dict[str, float]) -> Call:
    """Return a call without a reply from after the end, and as lost if its receiver was gone."""
    if not call.answered and call.delivered > deaths.get(call.receiver, end):
        return replace(call, replies=[], delivered=0.0, answered=0.0, returned=0.0)
    if 0 < call.answered < end or (call.done and not call.answered):
        return call
    return replace(call, replies=[], answered=0.0, returned=0.0)


class Run(Elections):
    """The calls in one cluster, up to the time `end`."""

    def __init__(self, formed: Formed, history: History, end: float) -> None:
        kills = (kill for kill in history.of(Killed) if formed.time < kill.time < end)
        deaths = {kill.sender: kill.time for kill in kills}
        calls = (call for call in history.of(Call) if formed.time <= call.began < end)
        self.calls = [_as_of(call, end, deaths) for call in calls]
        self.end = end
        binding = (call for call in self.calls if not is_pre_vote(call))
        between = [call for call in binding if formed.names.get(call.method) in (VOTE, APPEND)]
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
    found = []
    for formed in clusters:
        end = min((start for start in starts if start > formed.time), default=now)
        found.append(Run(formed, history, end))
    return [run for run in found if run.is_readable]
