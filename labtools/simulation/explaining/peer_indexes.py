"""A leader's next and match index for each peer, from its variables or else from its calls."""

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple

from labtools.records.calls import Call
from labtools.rules.messages import stated_result
from labtools.rules.raft_entries import Append
from labtools.simulation.world.variables import Variable, Variables
from labtools.slicing.usage import Key, attributes_of


class PeerView(NamedTuple):
    next_index: int
    match_index: int


class Slot(NamedTuple):
    """A number that a server keeps for one peer."""

    name: str  # as the program would write it, such as "peers[2].match"
    value: int
    path: list[tuple[object, Key]]  # the owner and the key of each part of that name


class PeerVariable(NamedTuple):
    """A collection with a number for each peer, or with an object that has such a number."""

    name: str  # as `Variables.all` names the collection
    field: str = ""  # of those objects
    offset: int = 0  # by which its indexes exceed those of the task

    def slots(self, lane: str, lanes: list[str], variables: Variables) -> dict[str, Slot]:
        """Return what a server has in it now, by the lanes of its peers."""
        named = (variable for variable in variables.all() if variable.name == self.name)
        variable = next(named, None)
        if not variable:
            return {}
        slots = {}
        for peer, key in _keys_by_peer(variable.value, lane, lanes, variables.owners).items():
            if slot := _slots_of_item(variable, key).get(self.field):
                slots[peer] = slot
        return slots


def slots_for(
    peer: str, lane: str, lanes: list[str], variables: Variables
) -> Iterator[tuple[PeerVariable, Slot]]:
    """Yield all that a server may keep for a peer, each with its variable."""
    for variable in variables.all():
        keys = _keys_by_peer(variable.value, lane, lanes, variables.owners)
        if peer in keys:
            for field, slot in _slots_of_item(variable, keys[peer]).items():
                yield PeerVariable(variable.name, field), slot


def _keys_by_peer(
    collection: Any, lane: str, lanes: list[str], owners: dict[int, str]
) -> dict[str, Any]:
    """Guess which item of a collection belongs to each peer of a server.

    Args:
        owners: the lane of each port.
    """
    peers = [peer for peer in lanes if peer != lane]
    if type(collection) in (dict, defaultdict):
        keys = list(collection)
        by_lane = {_lane_named_by(key, owners): key for key in keys}
        if len(by_lane) == len(keys) and by_lane.keys() <= set(lanes):
            return {peer: by_lane[peer] for peer in peers if peer in by_lane}
    elif type(collection) in (list, tuple):
        keys = list(range(len(collection)))
    else:
        return {}
    # It is in the order of config.conf, with or without an item for the server itself.
    if len(keys) == len(lanes):
        del keys[lanes.index(lane)]
    return dict(zip(peers, keys, strict=True)) if len(keys) == len(peers) else {}


def _lane_named_by(key: object, owners: dict[int, str]) -> str:
    """Return the server that a key ends with the port or the id of, as "host:port" or "node2"."""
    last_part = key[-1] if type(key) is tuple and key else key
    if type(last_part) not in (int, str):
        return ""
    digits = re.search(r"[0-9]{1,5}$", str(last_part))
    if not digits:
        return ""
    number = int(digits[0])
    return owners.get(number, f"server {number}")


def _slots_of_item(variable: Variable, key: Any) -> dict[str, Slot]:
    """Return the numbers in one item of a collection, by their fields."""
    item = variable.value[key]
    name = f"{variable.name}[{key!r}]" if type(key) in (int, str) else f"{variable.name}[...]"
    path = [(variable.owner, variable.key), (variable.value, key)]
    if type(item) is int:
        return {"": Slot(name, item, path)}
    is_dict = type(item) is dict
    slots = {}
    for field, value in (item if is_dict else attributes_of(item)).items():
        if type(field) is str and type(value) is int:
            suffix = f"[{field!r}]" if is_dict else f".{field}"
            slots[field] = Slot(name + suffix, value, [*path, (item, field)])
    return slots


class InferredIndexes:
    """Where a leader's last request to each peer began, and what the replies have confirmed to it.

    A reply does not move the next index: only the next request shows what the leader made of it.
    """

    def __init__(self) -> None:
        self._peers: dict[tuple[str, int], dict[str, PeerView]] = defaultdict(dict)
        self._unanswered: dict[Call, Append] = {}

    def of(self, leader: str, term: int) -> dict[str, PeerView]:
        return dict(self._peers[leader, term])

    def confirmed(self, leader: str, term: int, peer: str) -> int:
        """Return the index up to which a peer's replies have confirmed its log to a leader."""
        view = self._peers[leader, term].get(peer)
        return view.match_index if view else 0

    def see_request(self, append: Append) -> None:
        call = append.call
        if call.sender == call.receiver:
            return
        self._unanswered[call] = append
        next_index = append.last_index - len(append.entries) + 1
        match_index = self.confirmed(call.sender, append.term, call.receiver)
        self._peers[call.sender, append.term][call.receiver] = PeerView(next_index, match_index)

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
