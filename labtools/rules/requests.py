"""The calls between servers: who has asked whom in which term, and who has led."""

import functools
import re
from collections import defaultdict
from typing import NamedTuple

from google.protobuf.descriptor import MethodDescriptor

from labtools.records.calls import Call
from labtools.rules.messages import numbers, stated_result, stated_term
from labtools.rules.task import APPEND, VOTE

STRAY = 2  # heartbeats to one peer that a leader's threads may still send as it steps down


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
        self.requests = requests
        self.votes = [request for request in requests if names[request.call.method] == VOTE]
        self.beats = [request for request in requests if names[request.call.method] == APPEND]
        self._stray = stray

    def with_only(self, requests: list[Sent]) -> Elections:
        return Elections(self.size, self.names, requests, self._stray)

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
