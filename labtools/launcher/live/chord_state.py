"""What the calls of a ring prove: its nodes, the route of a request, and which rule is broken.

Only a steady ring is judged: one in which every node has read the registry's reply to a poll since
the last join, leave or fault.
"""

import re
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace

from labtools.author import Call, RingPicture, Unsafe
from labtools.checks.lab05 import answers
from labtools.checks.lab05.steps import Ask, Key
from labtools.checks.lab05.topology import Topology
from labtools.checks.lab05.traffic import route_of
from labtools.common.words import cut
from labtools.launcher.live.chord_keys import Keys
from labtools.records.batch import CLIENT, Batch
from labtools.records.methods import plain_name

_Findings = Iterator[tuple[str, Unsafe]]
_SLOWEST_POLL = 12.0  # s after which a ring is steady anyway; some nodes poll every 10 s
_TIMEOUT = 0.9  # s after which a False may mean that a node has given up on a call
_SILENCE = 1.5  # s without a call to the registry, after which it may have dropped a node
_COMMANDS = "save", "find", "remove", "get"
_MAX_CALLS = 200  # of one request; a loop goes on for thousands
_DOUBTS = {  # by the cause of a change, the gravest first: see Keys
    "restart": "the task does not cover a restart",
    "crash": "the task does not cover a crash",
    "fault": "a pause or a fault of the network had disturbed the ring",
}
_RPCS = {  # by the task's name: what a submission's name for it contains
    "deregister": "(de|un)regist|^leave",
    "register": "(?<!de)(?<!un)regist(?!ry)|^join",
    "populate_finger_table": "finger",
    "save": "save",
    "find": "find",
    "remove": "remove",
    "get": "^get$",
}


@dataclass
class _Request:
    """A client's call for a key, and the calls between nodes while it was in flight."""

    call: Call
    key: str
    ring: Topology
    is_judged: bool
    calls: list[Call] = field(default_factory=list)

    @property
    def id(self) -> int:
        return self.ring.key_id(self.key)

    @property
    def hops(self) -> list[Call]:
        """Its calls for the key, from nodes that it has reached: an earlier one may still loop."""
        reached = {self.call.receiver}
        hops = []
        for call in self.calls:
            if call.sender in reached and self._is_for_key(call):
                reached.add(call.receiver)
                hops.append(call)
        return hops

    def _is_for_key(self, call: Call) -> bool:
        """Another client's key may begin with the same word, and its text may equal this key."""
        if not call.request or not answers.is_about(call.request, self.key.split()[0]):
            return False
        if key := _key_of(call):
            return key == self.key
        return self.key in answers.asked(call)

    def way_to(self, hop: Call) -> list[Call]:
        """Return the hops that have brought it to the sender of a hop, and then that hop."""
        if hop.sender == self.call.receiver:
            return [hop]
        previous = next(earlier for earlier in self.hops if earlier.receiver == hop.sender)
        return [*self.way_to(previous), hop]


class Ring:
    """`ids` has the nodes that are registered, by lane. Their lanes get names in `names`."""

    def __init__(self, m: int, names: dict[str, str]) -> None:
        self.ids: dict[str, int] = {}
        self.last_ids: dict[str, int] = {}  # also of the nodes that have left
        self.dropped: dict[str, float] = {}  # by lane: since when the registry leaves it out
        # By id: the lane of a node that has had it before a restart, while the registry lists it.
        self.old_ids: dict[int, str] = {}
        self._restarted: set[str] = set()  # lanes
        self._heard: dict[str, float] = {}  # by lane: when it has last called the registry
        self._is_disturbed = False
        self._m = m
        self._names = names
        self._changed = time.perf_counter()
        self._polls: Counter[str] = Counter()  # since that time, by lane
        self._causes: set[str] = set()  # of the changes since the ring was last steady
        self._failed = 0.0  # when a call between nodes has last failed
        self.keys = Keys()
        self._request: _Request | None = None
        self._last_request: _Request | None = None  # also when it is over
        self._route: RingPicture | None = None
        # The ports that nodes have named to a node, which follows them in an iterative lookup.
        self._told: dict[str, set[int]] = defaultdict(set)
        self._ports: dict[str, set[int]] = {}  # that each node has registered

    @property
    def _ring(self) -> Topology:
        return Topology(self._m, (*self.ids.values(), *self.old_ids))

    def picture(self) -> RingPicture | None:
        """Return the ring with the route of the last request, if no node has come or gone since."""
        if self._route or not (self.ids or self.old_ids):
            return self._route
        return RingPicture(
            "Try some keys, to see their routes.",
            1 << self._m,
            [*self._ring.nodes],
            None,
        )

    def read(self, batch: Batch, disturbances: Iterable[str]) -> _Findings:
        self._is_disturbed = False
        for cause in disturbances:
            self._is_disturbed = True
            self._change(cause)
        for call in batch.begun:
            yield from self._read_begun(call)
        for call in batch.ended:
            if call.receiver == "registry" and call.sender != CLIENT and call.returned:
                yield from self._read_registry(call)
        yield from self._judge_answers(batch.ended)
        is_over = self._request is not None and self._request.call in batch.ended
        yield from self._follow(is_over)
        if is_over:
            self._request = None

    def _read_begun(self, call: Call) -> _Findings:
        """Take a call that has begun: a client's request, a hop of one, or a join or a leave."""
        if call.sender == CLIENT and call.receiver != "registry":
            yield from self._begin(call)
        elif self._request and {call.sender, call.receiver} <= self.ids.keys():
            if len(self._request.calls) < _MAX_CALLS:
                self._request.calls.append(call)
        elif call.receiver == "registry":
            move = _move_of(call)
            if move:
                self._change(move)

    # The ring

    def restart(self, lane: str) -> None:
        """A restarted registry lists no node, until its replies to the polls show otherwise."""
        self._restarted.add(lane)
        if lane == "registry":
            self.dropped |= dict.fromkeys(self.ids, time.perf_counter())
            self.ids.clear()
            self.old_ids.clear()
            self._request = None
            self._route = None

    def _change(self, cause: str) -> None:
        """Keys must outlast one join, one leave or faults of the network, but not two at once."""
        if self.is_steady(time.perf_counter()):
            self._causes.clear()
        self._causes.add(cause)
        if len(self._causes) > 1:
            self.keys.forget_all(self._gravest_doubt() or "nodes have joined or left at once")
        elif not self.ids:
            self.keys.forget_all(self._gravest_doubt() or "the last node has left")
        self._changed = time.perf_counter()
        self._polls = Counter()
        if self._request:
            self._request.is_judged = False

    def is_steady(self, when: float) -> bool:
        have_polled = all(self._polls[lane] >= 2 for lane in self.ids)
        return when > self._changed + (0 if have_polled else _SLOWEST_POLL)

    def _gravest_doubt(self) -> str:
        return next((doubt for cause, doubt in _DOUBTS.items() if cause in self._causes), "")

    def _doubt_at(self, when: float) -> str:
        """Return why a request of that time cannot be judged, or "" if the ring was steady."""
        if self.is_steady(when):
            return ""
        return self._gravest_doubt() or "the ring had not settled after a join or a leave"

    def _read_registry(self, call: Call) -> _Findings:
        name = _name(call)
        lane = call.sender
        text = answers.replied(call)
        self._heard[lane] = call.returned
        if name == "deregister":
            self.ids.pop(lane, None)
            self.dropped.pop(lane, None)
        elif name == "register":
            named = answers.numbers_named("id", call.reply) or set()
            told = [*named] if len(named) == 1 else answers.ids_in(text)
            if told and not re.match(r"\D*-1\b", text):
                self._admit(lane, told[0])
                self._ports[lane] = answers.ports_in(call.requests)
        else:
            if call.began > self._changed:
                self._polls[lane] += 1
            if name == "populate_finger_table":
                if self.is_steady(call.began) and lane in self.ids:
                    yield from self._judge_fingers(call, text)
                elif self._is_disturbed:
                    self._read_members(call, text)
            return
        self._change(_move_of(call))
        self._route = None

    def _admit(self, lane: str, node: int) -> None:
        """Give a lane its id. A node that was killed has not deregistered, so its old id stays."""
        old_id = self.ids.get(lane)
        self.ids[lane] = node
        self.last_ids[lane] = node
        self.dropped.pop(lane, None)
        self.old_ids.pop(node, None)
        self._names[lane] = f"node {node}"
        for other in self.dropped:
            if self.last_ids[other] == node:
                self._names[other] = f"former node {node}"
        if lane in self._restarted and old_id is not None and old_id not in self.ids.values():
            self.old_ids[old_id] = lane

    def _read_members(self, poll: Call, text: str) -> None:
        """Follow a registry that drops silent nodes, or takes them back: no call announces that."""
        peers = answers.peers_in(text)
        ports = {port for _, port in peers}
        listed = {lane for lane in self._ports if self._ports[lane] & ports}
        if not listed:
            return
        before = self._ring
        for lane in listed & self.dropped.keys():
            if poll.began > self.dropped[lane]:
                del self.dropped[lane]
                self.ids[lane] = self.last_ids[lane]
        if poll.sender in self.ids:
            self._drop_skipped(poll, listed, {node for node, _ in peers})
        if self._ring != before:
            self._redraw(poll.began - _SILENCE)

    def _drop_skipped(self, poll: Call, listed: set[str], listed_ids: set[int]) -> None:
        """The reply to a poll names the node's successor, so silent nodes before that are out."""
        ring = self._ring
        others = [(node, lane) for lane, node in self.ids.items() if lane != poll.sender]
        others += self.old_ids.items()
        others.sort(key=lambda other: ring.distance(self.ids[poll.sender], other[0]))
        for node, lane in others:
            if node in self.old_ids:  # Its port tells nothing, since the new id has it too.
                if node in listed_ids:
                    break
                del self.old_ids[node]
            elif lane in listed or poll.began < self._heard[lane] + _SILENCE:
                break
            else:
                del self.ids[lane]
                self.dropped[lane] = poll.returned

    def _judge_fingers(self, poll: Call, text: str) -> _Findings:
        node = self.ids[poll.sender]
        listed = set(map(int, re.findall(r"\d+", text)))
        fingers = self._ring.fingers(node)
        missing = [
            finger
            for lane, finger in self.ids.items()
            if finger in fingers and finger not in listed and not self._ports[lane] & listed
        ]
        if missing and answers.peers_in(text):
            expected = f"the registry tells node {node} its fingers {fingers}"
            seen = f"the registry's reply to node {node} lacks its finger {missing[0]}"
            yield "R6", Unsafe(expected, seen, evidence=[poll])

    # Requests

    def _begin(self, call: Call) -> _Findings:
        """Take a client's call to a node."""
        key = _key_of(call)
        command = _name(call)
        if not key or command not in _COMMANDS or call.receiver not in self.ids:
            # It may write that key.
            self.keys.forget(key, self._doubt_at(call.began) or "the page cannot follow a request")
            return
        last = self._request
        is_last_over = last is not None and 0 < last.call.answered < call.began
        yield from self._follow(is_last_over)
        doubt = self._doubt_at(call.began)
        is_bare = key == key.strip() and not re.search("[\"'“”]", key)  # Else its id is not sure.
        self._request = _Request(call, key, self._ring, is_bare and not doubt)
        self._last_request = self._request
        step = Ask(command, Key(self._request.id, 0), self.ids[call.receiver])
        self.keys.begin(call, step, key, doubt)

    def _judge_answers(self, ended: list[Call]) -> _Findings:
        now = time.perf_counter()
        for call in ended:
            if call.sender != CLIENT and not call.returned and not answers.is_refusal(call):
                self._failed = now
        of_clients = [call for call in ended if call.sender == CLIENT]
        for call in of_clients:
            doubt = self._doubt_at(call.began) or self._doubt_about_answer(call)
            for failure in self.keys.end(call, doubt, now):
                yield "R11", failure

    def _doubt_about_answer(self, call: Call) -> str:
        flag = answers.Result("", call).flag
        if flag is None:
            return "a request got neither True nor False"
        is_undisturbed = self._failed < call.began and call.answered < call.began + _TIMEOUT
        return "" if flag or is_undisturbed else "a False may have come from a failed or slow call"

    def _follow(self, is_over: bool) -> _Findings:
        """Draw the route of the request so far, and judge it."""
        request = self._request
        if not request or request.ring != self._ring:
            return
        hops = request.hops
        for hop in hops:
            self._told[hop.sender] |= answers.ports_in(hop.replies)
        self._route = self._draw(request, hops)
        if request.is_judged:
            yield from self._judge_hops(request, hops, self._route)
            if is_over:
                yield from self._judge_owner(request, request.ring.successor(request.id))

    def _redraw(self, since: float) -> None:
        """Move the last request to the present ring, unless it was answered before `since`.

        A request for a key of a silent node waits for the drop, and then goes to the next owner.
        """
        self._route = None
        request = self._last_request
        if not request or request.call.receiver not in self.ids:
            self._request = None
            return
        if request.call.done and request.call.answered < since:
            return
        request.ring = self._ring
        request.calls = [
            call for call in request.calls if {call.sender, call.receiver} <= self.ids.keys()
        ]
        self._route = self._draw(request, request.hops)

    def _draw(self, request: _Request, hops: list[Call]) -> RingPicture:
        key_id = request.id
        owner = request.ring.successor(key_id)
        route = [self.ids[lane] for lane in route_of(hops, request.call.receiver)]
        caption = f"{request.call.method.name} {cut(request.key, 40)}: by R9 its id is {key_id}"
        caption += f", and its owner is node {owner}."
        return RingPicture(caption, request.ring.size, [*request.ring.nodes], key_id, route)

    def _judge_hops(self, request: _Request, hops: list[Call], route: RingPicture) -> _Findings:
        """R10, as the checks read it: a hop may also go straight to the owner."""
        ring = request.ring
        key_id = request.id
        for count, hop in enumerate(hops, 1):
            sender = self.ids[hop.sender]
            receiver = self.ids[hop.receiver]
            right = ring.next_hops(sender, key_id)
            if any(earlier.sender == hop.sender and earlier.error for earlier in hops[: count - 1]):
                return  # It may avoid a peer that has failed.
            was_told = self._ports[hop.receiver] & self._told[hop.sender]
            if right and receiver not in right and not was_told:
                passes = ring.distance(sender, receiver) > ring.distance(sender, key_id)
                seen = f"node {sender} has sent a request for the id {key_id} to node {receiver}"
                if passes:
                    seen += ", which passes that id"
                next_hop = key_id if key_id in right else right[0]
                expected = f"node {sender} sends it to node {next_hop}"
                expected += f", of its fingers {ring.fingers(sender)}"
                evidence = [request.call, *request.way_to(hop)]
                way = [self.ids[call.receiver] for call in evidence]
                picture = replace(route, hops=way, wrong=len(way) - 1)
                if route.hops[: len(way)] == way:
                    route.wrong = picture.wrong
                yield "R10", Unsafe(expected, seen, evidence=evidence, picture=picture)
                return

    def _judge_owner(self, request: _Request, owner: int) -> _Findings:
        call = request.call
        reached = {self.ids[hop.receiver] for hop in (call, *request.calls)}
        result = answers.Result("", call)
        if result.flag and owner not in reached and owner not in result.ids:
            expected = f"node {owner}, the owner of the id {request.id}, carries out the request"
            seen = f"the reply is True, but no call has gone to node {owner}"
            evidence = [call, *request.hops]
            yield "R9", Unsafe(expected, seen, evidence=evidence, picture=self._route)


def _name(call: Call) -> str:
    """Return the task's name for a call, or "". An exact name rules out the similar ones."""
    name = plain_name(call.method.name)
    declared = {plain_name(method.name) for method in call.method.containing_service.methods}
    for rpc, similar in _RPCS.items():
        exact = plain_name(rpc)
        if name == exact or (exact not in declared and re.search(similar, name)):
            return rpc
    return ""


def _move_of(call: Call) -> str:
    """Return the join or leave that a call to the registry asks for, if any."""
    move = {"register": "joins", "deregister": "leaves"}.get(_name(call))
    return f"{call.sender} {move}" if move else ""


def _key_of(call: Call) -> str:
    """Return the key of a request. Some send it in one text with the value."""
    named = getattr(call.request, "key", None)
    if isinstance(named, str) and len(call.method.input_type.fields) > 1:
        return named if named.strip() else ""
    texts = [value for value in answers.asked(call) if isinstance(value, str) and value.strip()]
    if not texts or _name(call) not in _COMMANDS:
        return ""
    is_joined = _name(call) == "save" and len(call.method.input_type.fields) == 1
    return texts[0].split()[0] if is_joined and len(texts) == 1 else texts[0]
