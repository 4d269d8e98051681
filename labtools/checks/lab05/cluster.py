"""A registry and its nodes: start them, let them join and leave, and wait until all know."""

import contextlib
import functools
import math
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from google.protobuf.message import Message

from labtools import author
from labtools.author import HOST, Call, Failed, GrpcRelay, Program, Scene, failure, require, wait
from labtools.checks.lab05.answers import (
    Result,
    given_id,
    is_refusal,
    may_refuse,
    numbers_named,
    ports_in,
    quoted,
)
from labtools.checks.lab05.client import ANSWER_TIME, Client, call_past
from labtools.checks.lab05.programs import NODE, REGISTRY, Habits
from labtools.checks.lab05.topology import Topology

M = 5
DEREGISTER = "(de|un)regist|^leave$"  # in the name of that RPC
_REGISTRY = 0  # its place among the programs
_LETTERS = "bcdfghjklmnpqrstvwxyzBCDFGHJKLMNPQRSTVWXYZ"  # No vowels, so no key spells a word.
WORD = rf"\b[{_LETTERS}]{{8}}\b"  # matches a key or a text
_JOIN_TIME = 3.0  # s for a node that listens to be in the ring
_POLL_TIME = 11.0  # s; some ask for their finger table every 10 s
LEAVE_TIME = _POLL_TIME  # Some nodes wait for the thread that polls.
_ROUND_TIME = 2.5  # s in which a node that keeps to the task asks at least once
_LATE_POLL = 1.2  # s
_HOLD_TIME = 0.5  # s for a new node's first call; the polls that wait for it must not time out


class Refused(Failed):
    """The registry has refused a node although the ring has a free id."""


@dataclass(eq=False)
class Node:
    port: int
    program: Program
    front: GrpcRelay  # from the client
    back: GrpcRelay  # to the registry
    id: int = -1

    @property
    def lane(self) -> str:
        return self.program.lane

    def registration(self) -> Call | None:
        """Return the first call in which it has told the registry its port, once that is over."""
        calls = (call for call in self.back.calls if self.port in ports_in(call.requests))
        return next((call for call in calls if call.done), None)

    def polls(self, since: float) -> list[Call]:
        return [call for call in self.back.calls if call.began > since and call.done]

    def has_learned(self, since: float) -> bool:
        """Tell whether it has acted on the reply to a poll: its timer has brought the next one."""
        calls = [call for call in self.back.calls if call.began > since]
        return any(
            first.returned and then.method is first.method and then.began > first.returned + 0.5
            for first in calls[:8]
            for then in calls[-8:]
        )


def _is_sent_by(lane: str, call: Call) -> bool:
    return call.sender == lane


def _agree(call: Call) -> Message:
    reply: Message = author.fill(call.method.output_type, [True])
    return reply


class Cluster:
    """A registry and `count` nodes that know of each other."""

    def __init__(self, scene: Scene, count: int, m: int = M, port: int = 0) -> None:
        self.scene = scene
        self.m = m
        self.nodes: list[Node] = []
        self.client = Client(scene)
        self.is_orderly = True  # so far, the task has promised that no key is lost
        self.was_late = False  # The others could hear of the last new node before its first call.
        self._poll_timeout = _POLL_TIME
        self._changed = time.perf_counter()
        self._timed_out_at = 0.0  # when a wait for the polls of all nodes last timed out
        self._fakes: dict[int, author.GrpcPeer] = {}  # by port
        self._registrations: dict[int, Call] = {}  # by port
        self._register_steps: dict[int, int] = {}  # their numbers, by the port of a fake node
        self.port = port or self.scene.new_port()
        self._all = author.Cluster(scene, "node", 0, start=self._start, swaps_ports=True)
        self.registry = self._all.join("registry", self.port)
        self._all.await_port(self.registry)
        self.front = self._relay("client", _REGISTRY)
        if scene._job.is_hasty:
            self._join_in_haste(count)
        else:
            for _ in range(count):
                self.join()
        if count:
            self.learn()
            self.settle()

    @property
    def topology(self) -> Topology:
        return Topology(self.m, tuple(node.id for node in self.nodes))

    def node(self, node_id: int) -> Node:
        return next(node for node in self.nodes if node.id == node_id)

    def word(self) -> str:
        return "".join(self.scene.random.choices(_LETTERS, k=8))

    def key_at(self, k: int) -> str:
        """Return a random key with this id. Eight letters reach every id only up to m=8."""
        ring = self.topology
        return next(key for key in iter(self.word, None) if ring.key_id(key) == k)

    def _start(self, programs: author.Cluster, number: int) -> Program:
        lane = programs.lanes[number]
        port = programs.ports[number]
        if number == _REGISTRY:
            return REGISTRY.start(self.scene, port, m=self.m, lane=lane)
        relay = self._relay(lane, _REGISTRY)
        return NODE.start(self.scene, relay.port, port=port, lane=lane)

    def _relay(self, lane: str, number: int) -> GrpcRelay:
        relay: GrpcRelay = self._all.relay(lane, number)
        step = f"relay port {relay.port} to {relay.target}, to see the calls"
        step += f"; by hand, use {relay.target}"
        self.scene.note_step(step, is_own=True)
        return relay

    # The registry

    def register(self, port: int) -> Call:
        """Register a fake node. The registry may call it, and gets a True for any call."""
        if port not in self._fakes:
            self._fakes[port] = author.GrpcPeer(
                self.scene, port, _agree, "registry", f"fake node on {port}"
            )
        method = self.scene.services.find("(?<!de)(?<!un)regist(?!ry)|^join$", "the RPC register")
        values = [HOST, port] if len(method.input_type.fields) > 1 else [f"{HOST}:{port}"]
        call = call_past(self.scene, self.front, method, *values)
        self._registrations[port] = call
        self._register_steps[port] = len(self.scene.tried)
        return call

    def deregister(self, node_id: int) -> Result:
        method = self.scene.services.find(DEREGISTER, "the RPC deregister")
        return Result("", call_past(self.scene, self.front, method, node_id))

    def populate(self, count: int, with_nodes: bool) -> dict[int, int]:
        """Fill the registry, by nodes or by calls of the grader; return the ids by port."""
        if with_nodes:
            nodes = [self.join() for _ in range(count)]
            self.learn()
            return {node.port: node.id for node in nodes}
        ids = {}
        ports = [self.scene.new_port() for _ in range(count)]
        for port in ports:
            self.register(port)
            ids[port] = self._id_in_reply(port)
        return ids

    def _id_in_reply(self, port: int) -> int:
        """Return the id that register has given to a port; raise Failed if it has given none."""
        call = self._registrations[port]
        node_id = given_id(call)
        if self._is_refused(port):
            raise self._refusal(port)
        if node_id is None:
            raise self.wrong_id("register returns an id", {port: None}, certain=False)
        return node_id

    def _is_refused(self, port: int) -> bool:
        call = self._registrations[port]
        node_id = given_id(call)
        if node_id or not may_refuse(call):
            return False
        if node_id is None:
            return True
        # An id that was not set reads as 0, so only the list tells a refusal from node 0.
        listed = {}
        with contextlib.suppress(Failed):  # Other checks are about that.
            listed = self.listed()
        return bool(listed) and port not in listed

    def _refusal(self, port: int) -> Refused:
        number = list(self._registrations).index(port) + 1
        expected = f"with m={self.m} there are {2**self.m} ids, so registration {number} gets one"
        seen = f"the reply was: {quoted(self._registrations[port])}"
        refused = Refused(expected, seen, "registry", certain=True)
        self._mark_registration(refused, port)
        return refused

    def wrong_id(self, expected: str, ids: Mapping[int, int | None], certain: bool) -> Failed:
        """Return a failure that quotes the replies behind these ids. The last port's is wrong."""
        lines = []
        for port, node_id in ids.items():
            call = self._registrations[port]
            number = list(self._registrations).index(port) + 1
            line = f"the reply to registration {number} was: {quoted(call)}"
            if node_id != given_id(call):
                line += f"; the registry lists that node with the id {node_id}"
            lines.append(line)
        failed = Failed(expected, "\n".join(lines), certain=certain)
        self._mark_registration(failed, list(ids)[-1])
        return failed

    def _mark_registration(self, failed: Failed, port: int) -> None:
        notes = failed.notes
        notes.wrong_step = self._register_steps.get(port, 0)
        notes.has_a_reply = bool(self._registrations[port].replies)
        if port not in self._register_steps:  # A node has made the call, during some step.
            failed.evidence = [self._registrations[port]]

    def require_ids(self, ids: dict[int, int], expected: str, limit: float = math.inf) -> None:
        """Raise Failed unless these ids, by port, are all different and below the limit."""
        for port, node_id in ids.items():
            first = next(other for other in ids if ids[other] == node_id)
            if first != port or node_id >= limit:
                raise self.wrong_id(expected, {first: node_id, port: node_id}, certain=True)

    def listing(self) -> Result:
        """Return the registry's list; a result without a call if there is no way to ask."""
        if "list" in self.scene.known(Habits).broken:
            return Result("", None)
        return self.client.ask(self.front, "get_info")

    def listed(self) -> dict[int, int]:
        """Return the ids that the registry lists, by port; none if there is no way to ask."""
        return self.listing().ids_by_port

    # Joining and leaving

    def start_node(self) -> Node:
        if why := self.scene.known(Habits).no_node:
            self.scene.note_step("start a node")  # The gate has tried that, and has seen this.
            raise Failed(*why, certain=True)
        port = self.scene.new_port()
        lane = f"node on {port}"
        program = self._all.join(lane, port)
        program.title = f"the {lane}"
        front = self._relay("client", self._all.ports.index(port))
        return Node(port, program, front, self._all.relay(lane, _REGISTRY))

    def admit(self, node: Node) -> Node:
        """Wait until a node that was started listens and has registered."""
        expected = "the node registers its address"
        call = wait(node.registration, node.program)
        if not call or call.replies:  # A node whose call has failed may have ended for that.
            self._await_port(node)
            call = wait(node.registration, node.program, timeout=_JOIN_TIME)
        if not call:
            self._require_answers([node])
            raise failure(expected, "", node.program)
        self._registrations[node.port] = call
        if self.nodes and is_refusal(call):
            raise self._refusal(node.port)
        has_raised = call.error == "UNKNOWN"  # No other try or command line would avoid that.
        seen = f"the registry fails its call of {call.method.name} with {quoted(call)}"
        require(call.replies, expected, f"{seen}\n{self.registry.tail()}", has_raised)
        self.nodes.append(node)
        return node

    def _await_port(self, node: Node) -> None:
        """Wait until a node listens. If it was refused, that is the failure: it is right to end."""
        try:
            self._all.await_port(node.program)
        except Failed as failed:
            call = node.registration()
            if not call:
                raise
            self._registrations[node.port] = call
            # The first node may be refused for what it has sent, as after a wrong command line.
            if self.nodes and self._is_refused(node.port):
                raise self._refusal(node.port) from failed
            raise

    def join(self) -> Node:
        """Start a node, and wait until it listens and has registered."""
        return self.admit(self.start_node())

    def _join_in_haste(self, count: int) -> None:
        """Start all nodes at once, which is most of the time, but let them register in turn."""
        waiting = []
        for _ in range(count):
            node = self.start_node()
            is_its_call = functools.partial(_is_sent_by, node.lane)
            held = self.scene.network.hold(is_its_call, f"the {node.lane} waits for its turn")
            waiting.append((node, held))
        for node, held in waiting:
            held.lift()
            self.admit(node)

    def learn(self) -> None:
        """Learn the nodes' ids from the registry's list, or else from its replies to them."""
        listed: dict[int, int] = {}

        def has_all() -> bool:
            listed.update(self.listed())
            return all(node.port in listed for node in self.nodes)

        if "list" not in self.scene.known(Habits).broken:
            wait(has_all, timeout=_JOIN_TIME, every=0.1)
        for node in self.nodes:
            node.id = listed[node.port] if node.port in listed else self._id_in_reply(node.port)
            self.scene.trace.rename(node.lane, f"node {node.id}")
        self._changed = time.perf_counter()

    def grow(self) -> Node:
        """Add a node to a ring that has keys, and wait until all know of it.

        A successor that hears of the new node from the registry first may hand over the wrong arc.
        The task leaves that race to its optional part, so here the handoff wins it.
        """
        began = time.perf_counter()
        node = self.start_node()

        def own_calls() -> list[Call]:
            return [call for call in self.calls_between_nodes(began) if call.sender == node.lane]

        def announces_the_node(call: Call) -> bool:
            is_poll = call.receiver == "registry" and call.sender not in (node.lane, "client")
            return is_poll and bool(node.back.calls)

        what = "the other nodes hear of the new one only after its first call to a node"
        held = self.scene.network.hold(announces_the_node, what, replies=True)
        wait(lambda: node.back.calls, node.program, timeout=10, expected="the node registers")
        # A registry that waits for the others before it replies has chosen the order itself.
        is_in = wait(node.registration, timeout=_HOLD_TIME / 2)
        calls = self.scene.history.of(Call)
        is_waiting = not is_in and any(
            call.sender == "registry" and not call.done for call in calls
        )
        left = _HOLD_TIME if is_in else _HOLD_TIME / 2
        is_first = is_waiting or bool(wait(own_calls, timeout=left))
        # That call may be one that tells its receiver to poll, and so waits for the hold to end.
        wait(lambda: all(call.done for call in own_calls()), timeout=_HOLD_TIME / 2)
        held.lift()
        self.admit(node)
        self.learn()
        self.settle(sure=True)
        self.was_late = not is_first and bool(own_calls())
        self._end_change(node, began, is_join=True)
        return node

    def leave(self, node: Node, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Press Ctrl-C in a node, call `meanwhile`, and wait until the node has gone."""
        self.nodes.remove(node)
        node.program.press_ctrl_c()
        deadline = time.monotonic() + LEAVE_TIME
        meanwhile()
        has_ended = node.program.ends(max(deadline - time.monotonic(), 0))
        # To kill a node that is still in the ring may be what loses its keys.
        self.is_orderly &= has_ended or node.port not in (self.listed() or [node.port])
        self._changed = time.perf_counter()

    def drop(self, node: Node, began: float) -> str:
        """Finish a leave, if need be by force, and wait until all know; return what went wrong."""
        fault = ""
        if node.program.running:
            fault = f"it did not end\n{node.program.tail()}"
            node.program.stop()  # One that has ended by itself keeps its traceback for the report.
        if node.port in self.listed():
            fault = fault or f"the registry still lists it\n{node.program.tail()}"
            with contextlib.suppress(Failed):
                self.deregister(node.id)
            self._changed = time.perf_counter()
        self.settle(sure=True)
        self._end_change(node, began, is_join=False)
        return fault

    def _end_change(self, node: Node, began: float, is_join: bool) -> None:
        # A handoff that gets no reply counts as a crash, and a busy machine can be its cause.
        late = "DEADLINE_EXCEEDED", "CANCELLED", "UNAVAILABLE"
        calls = self.calls_between_nodes(began)
        calls = [call for call in calls if is_join or call.sender == node.lane]
        self.is_orderly &= all(call.done and call.error not in late for call in calls)

    def is_between_nodes(self, call: Call) -> bool:
        return {call.sender, call.receiver} <= set(self._all.lanes) - {"registry"}

    def calls_between_nodes(self, since: float) -> list[Call]:
        calls = self.scene.history.of(Call)
        return [call for call in calls if call.began > since and self.is_between_nodes(call)]

    # Polls

    def settle(self, nodes: list[Node] | None = None, *, sure: bool = False) -> None:
        """Wait until these nodes, or all, have asked the registry for their finger tables again.

        Args:
            sure: wait until the ring is steady, which takes another poll.
        """
        since = time.perf_counter() if nodes else self._changed
        self.scene.note_step("wait until the nodes have new finger tables")

        def has_asked(node: Node) -> bool:
            return bool(node.polls(since)) or not node.program.running

        def has_learned(node: Node) -> bool:
            return node.has_learned(since) or not node.program.running

        if not self._await_polls(nodes or self.nodes, has_asked):
            self._poll_timeout = _ROUND_TIME  # they ask only for a lookup, or never
        # Nothing but its next poll shows that a node has read a reply.
        if sure and all(node.program.running and node.polls(since) for node in self.nodes):
            self._await_polls(self.nodes, has_learned)
        else:
            wait(lambda: not nodes and self.is_steady(), timeout=0.1)

    def _await_polls(self, nodes: list[Node], is_done: Callable[[Node], bool]) -> bool:
        """Wait for all nodes. A late one gets a get_info, since some poll only on a request."""
        wait(lambda: all(map(is_done, nodes)), timeout=_LATE_POLL)
        if "get_info" in self.scene.known(Habits).direct:
            for node in nodes:
                if not is_done(node):
                    self.client.attempt(node.front, "get_info")

        def have_all() -> bool:
            if all(map(is_done, nodes)):
                return True
            self._require_answers(nodes)
            return False

        are_done = wait(have_all, timeout=self._poll_timeout - _LATE_POLL)
        if not are_done and nodes is self.nodes:
            self._timed_out_at = time.perf_counter()
        return bool(are_done)

    def overdue_call(self, nodes: list[Node], seconds: float = ANSWER_TIME) -> Call | None:
        """Return a call of these nodes that the registry has not answered within `seconds`."""
        for node in nodes:
            for call in node.back.calls[::-1]:
                if call.replies:
                    break
                is_stream = call.method.client_streaming or call.method.server_streaming
                is_old = call.began < time.perf_counter() - seconds
                if is_old and not is_stream and call.error in ("", "DEADLINE_EXCEEDED"):
                    return call
        return None

    def _require_answers(self, nodes: list[Node]) -> None:
        """Raise Failed if the registry hangs: no node is to blame, and no wait would help."""
        if call := self.overdue_call(nodes):
            raise failure(f"the registry answers {call.method.name}", "no answer", self.registry)

    def told_predecessors(self, node: Node) -> tuple[set[int] | None, str]:
        """Return the nodes that its polls' latest reply names as its predecessor, and the reply."""
        for call in reversed(node.polls(self._changed)):
            for reply in call.replies:
                if told := numbers_named("pred", reply):
                    ids = {other.id for other in self.nodes if told & {other.id, other.port}}
                    return ids, author.show(reply)
        return None, ""

    def is_steady(self) -> bool:
        """Tell whether all nodes run, and know of the last join or leave, or do not ask for it."""
        have_learned = all(node.has_learned(self._changed) for node in self.nodes)
        is_over = have_learned or self._timed_out_at > self._changed
        return is_over and all(node.program.running for node in self.nodes)
