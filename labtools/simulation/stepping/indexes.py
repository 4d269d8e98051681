"""A leader's next and match index for each peer, from its variables or else from its calls."""

from collections import defaultdict
from typing import Any

from labtools.records.calls import Call
from labtools.rules.messages import stated_result
from labtools.rules.raft_entries import Append
from labtools.simulation.stepping.frames import PeerView


def read_indexes(attributes: dict[str, Any], leader: str, lanes: list[str]) -> dict[str, PeerView]:
    """Return them by lane if the variables have the starter's names and form, or else nothing."""
    next_index = attributes.get("next_index")
    match_index = attributes.get("match_index")
    if type(next_index) is not dict or type(match_index) is not dict:
        return {}
    peers = {}
    for number, lane in enumerate(lanes):
        if lane == leader:
            continue
        if type(next_index.get(number)) is not int or type(match_index.get(number)) is not int:
            return {}
        peers[lane] = PeerView(next_index[number], match_index[number])
    return peers


class InferredIndexes:
    """Where a leader's last request to each peer began, and what the replies have confirmed to it.

    A reply does not move the next index: only the next request shows what the leader made of it.
    """

    def __init__(self) -> None:
        self._peers: dict[tuple[str, int], dict[str, PeerView]] = defaultdict(dict)
        self._unanswered: dict[Call, Append] = {}

    def of(self, leader: str, term: int) -> dict[str, PeerView]:
        return dict(self._peers[leader, term])

    def see_request(self, append: Append) -> None:
        call = append.call
        if call.sender == call.receiver:
            return
        self._unanswered[call] = append
        peers = self._peers[call.sender, append.term]
        next_index = append.last_index - len(append.entries) + 1
        match_index = peers[call.receiver].match_index if call.receiver in peers else 0
        peers[call.receiver] = PeerView(next_index, match_index)

    def see_reply(self, call: Call) -> None:
        """Take a reply that has reached its caller in time."""
        append = self._unanswered.pop(call, None)
        if not append or not stated_result(call.reply):
            return
        peers = self._peers[call.sender, append.term]
        peer = peers.get(call.receiver)
        if peer and append.last_index > peer.match_index:
            peers[call.receiver] = PeerView(peer.next_index, append.last_index)

    def restart(self, lane: str) -> None:
        """Forget a server: without a disk it has lost its log, and may lead the same term again."""
        for (leader, _), peers in self._peers.items():
            peers.pop(lane, None)
            if leader == lane:
                peers.clear()
