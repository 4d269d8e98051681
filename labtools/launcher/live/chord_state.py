"""What the calls of a ring prove: its nodes, the route of a request, and which rule is broken.

Only a steady ring is judged: one in which every node has read the registry's reply to a poll since
the last join, leave or fault.
"""

import re
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from labtools.author import Call, RingPicture, Unsafe
from labtools.grading.checks.lab05 import answers
from labtools.grading.checks.lab05.topology import Topology
from labtools.grading.checks.lab05.traffic import route_of
from labtools.launcher.live.recording import Batch
from labtools.launcher.live.timeline import CLIENT

_Findings = Iterator[tuple[str, Unsafe]]
_SLOWEST_POLL = 12.0  # s after which a ring is steady anyway; some nodes poll every 10 s
_MAX_CALLS = 200  # of one request; a loop goes on for thousands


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
        word, reached, hops = self.key.split()[0], {self.call.receiver}, []
        for it in self.calls:
            if it.sender in reached and it.request and answers.is_about(it.request, word):
                reached.add(it.receiver)
                hops.append(it)
        return hops

    def way_to(self, hop: Call) -> list[Call]:
        """Return the hops that have brought it to the sender of a hop, and then that hop."""
        if hop.sender == self.call.receiver:
            return [hop]
        return [*self.way_to(next(it for it in self.hops if it.receiver == hop.sender)), hop]


class Ring:
    """`ids` has the nodes that are registered, by lane. Their lanes get names in `names`."""

    def __init__(self, m: int, names: dict[str, str]) -> None:
        self.ids: dict[str, int] = {}
        self._m, self._names = m, names
        self._changed = time.perf_counter()
        self._polls: Counter[str] = Counter()  # since that time, by lane
        self._request: _Request | None = None
        self._route: RingPicture | None = None
        # The ports that nodes have named to a node, which follows them in an iterative lookup.
        self._told: dict[str, set[int]] = defaultdict(set)
        self._ports: dict[str, set[int]] = {}  # that each node has registered

    @property
    def _ring(self) -> Topology:
        return Topology(self._m, tuple(self.ids.values()))

    def picture(self) -> RingPicture | None:
        """Return the ring with the route of the last request, if no node has come or gone since."""
        if self._route or not self.ids:
            return self._route
        return RingPicture(
            "Try some keys in your client, to see their routes.",
            1 << self._m,
            [*self.ids.values()],
            None,
        )

    def read(self, batch: Batch, is_disturbed: bool) -> _Findings:
        if is_disturbed:
            self._change()
        for call in batch.begun:
            if call.sender == CLIENT and call.receiver in self.ids and (key := _key_of(call)):
                yield from self._follow(is_over=False)
                is_judged = self._is_steady(call.began) and not re.search("[\"'“”]", key)
                self._request = _Request(call, key, self._ring, is_judged)
            elif self._request and {call.sender, call.receiver} <= self.ids.keys():
                self._request.calls += [call][: _MAX_CALLS - len(self._request.calls)]
            elif call.receiver == "registry" and re.search("regist|^join|^leave", _name(call)):
                self._change()
        for call in batch.ended:
            if call.receiver == "registry" and call.sender != CLIENT and call.returned:
                yield from self._read_registry(call)
        is_over = self._request is not None and self._request.call in batch.ended
        yield from self._follow(is_over)
        if is_over:
            self._request = None

    # The ring

    def _change(self) -> None:
        self._changed, self._polls = time.perf_counter(), Counter()
        if self._request:
            self._request.is_judged = False

    def _is_steady(self, when: float) -> bool:
        have_polled = all(self._polls[lane] >= 2 for lane in self.ids)
        return when > self._changed + (0 if have_polled else _SLOWEST_POLL)

    def _read_registry(self, call: Call) -> _Findings:
        name, lane, text = _name(call), call.sender, answers.replied(call)
        if re.search("(de|un)regist|^leave$", name):
            self.ids.pop(lane, None)
        elif re.search("regist(?!ry)|^join$", name):
            named = answers.numbers_named("id", call.reply) or set()
            told = [*named] if len(named) == 1 else answers.ids_in(text)
            if told and not re.match(r"\D*-1\b", text):
                self.ids[lane], self._names[lane] = told[0], f"node {told[0]}"
                self._ports[lane] = answers.ports_in(call.requests)
        else:
            self._polls[lane] += call.began > self._changed
            if "finger" in name and lane in self.ids and self._is_steady(call.began):
                yield from self._judge_fingers(call, text)
            return
        self._change()
        self._route = None

    def _judge_fingers(self, poll: Call, text: str) -> _Findings:
        node, listed = self.ids[poll.sender], set(map(int, re.findall(r"\d+", text)))
        fingers = self._ring.fingers(node)
        lanes = [lane for lane, its in self.ids.items() if its in fingers and its not in listed]
        missing = [self.ids[lane] for lane in lanes if not self._ports[lane] & listed]
        if missing and answers.peers_in(text):
            expected = f"the registry tells node {node} its fingers {fingers}"
            seen = f"the registry's reply to node {node} lacks its finger {missing[0]}"
            yield "R6", Unsafe(expected, seen, evidence=[poll])

    # Requests

    def _follow(self, is_over: bool) -> _Findings:
        """Draw the route of the request so far, and judge it."""
        if not (request := self._request) or request.ring != self._ring:
            return
        hops, k, owner = request.hops, request.id, request.ring.successor(request.id)
        for hop in hops:
            self._told[hop.sender] |= answers.ports_in(hop.replies)
        route = [self.ids[lane] for lane in route_of(hops, request.call.receiver)]
        caption = f"{request.call.method.name} {request.key[:40]}: by R9 its id is {k}"
        caption += f", and its owner is node {owner}."
        self._route = RingPicture(caption, request.ring.size, [*request.ring.nodes], k, route)
        if request.is_judged:
            yield from self._judge_hops(request, hops, self._route)
            if is_over:
                yield from self._judge_owner(request, owner)

    def _judge_hops(self, request: _Request, hops: list[Call], route: RingPicture) -> _Findings:
        """R10, as the checks read it: a hop may also go straight to the owner."""
        ring, k = request.ring, request.id
        for count, hop in enumerate(hops, 1):
            sender, receiver = self.ids[hop.sender], self.ids[hop.receiver]
            right = ring.next_hops(sender, k)
            if any(it.sender == hop.sender and it.error for it in hops[: count - 1]):
                return  # It may avoid a peer that has failed.
            was_told = self._ports[hop.receiver] & self._told[hop.sender]
            if right and receiver not in right and not was_told:
                passes = ring.distance(sender, receiver) > ring.distance(sender, k)
                seen = f"node {sender} has sent a request for the id {k} to node {receiver}"
                seen += ", which passes that id" if passes else ""
                expected = f"node {sender} sends it to node {k if k in right else right[0]}"
                expected += f", of its fingers {ring.fingers(sender)}"
                evidence = [request.call, *request.way_to(hop)]
                way = [self.ids[it.receiver] for it in evidence]
                picture = replace(route, hops=way, wrong=len(way) - 1)
                if route.hops[: len(way)] == way:
                    route.wrong = picture.wrong
                yield "R10", Unsafe(expected, seen, evidence=evidence, picture=picture)
                return

    def _judge_owner(self, request: _Request, owner: int) -> _Findings:
        call = request.call
        reached = {self.ids[it.receiver] for it in (call, *request.calls)}
        result = answers.Result("", call)
        if result.flag and owner not in reached and owner not in result.ids:
            expected = f"node {owner}, the owner of the id {request.id}, carries out the request"
            seen = f"the reply is True, but no call has gone to node {owner}"
            evidence = [call, *request.hops]
            yield "R9", Unsafe(expected, seen, evidence=evidence, picture=self._route)


def _name(call: Call) -> str:
    return call.method.name.lower().replace("_", "")


def _key_of(call: Call) -> str:
    """Return the key of a save, find, get or remove. Some send it in one text with the value."""
    texts = [value for value in answers.asked(call) if isinstance(value, str) and value.strip()]
    if not texts or not re.search("save|find|remove|^get$", _name(call)):
        return ""
    is_joined = "save" in _name(call) and len(call.method.input_type.fields) == 1
    return texts[0].split()[0] if is_joined and len(texts) == 1 else texts[0]
