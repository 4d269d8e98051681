"""Take the steps of a walk with the submission's programs.

Starting a ring takes seconds, so a run takes over the ring of the run before, unless nodes have
joined, left or hung in it. Only a node's second poll proves that it has read the reply to the
first. The first run does not wait for that, so only a pass counts in it; all later runs do.
"""

import contextlib
import functools
import threading
import time
from typing import Any

from labtools.author import Failed, Program, Scene, require, wait
from labtools.grading.checks.lab05 import steps, traffic
from labtools.grading.checks.lab05.client import Client
from labtools.grading.checks.lab05.cluster import Cluster, Node
from labtools.grading.checks.lab05.model import State
from labtools.grading.checks.lab05.programs import Habits
from labtools.grading.checks.lab05.requests import Requests
from labtools.grading.checks.lab05.steps import Answer, Ask, Key, Seen
from labtools.grading.checks.lab05.topology import Topology

_FETCH_TIME = 3.0  # s that a node may take for its keys once all know of it
_LIFETIME = 190.0  # s after which no step is taken, so that slow polls cannot time a try out


def _has_raised(program: Program, known: int) -> bool:
    """Tell whether it has raised since its stderr had this length. Ctrl-C itself is no crash."""
    is_new = len(program.err) > known and program.has_own_error
    return is_new and "KeyboardInterrupt" not in program.out_stream.traceback


class Driver:
    """A registry with this m, and `count` nodes. Raises Failed if they do not start."""

    keeps_programs = True

    def __init__(self, scene: Scene, m: int, count: int) -> None:
        self._scene, self._m, self._count = scene, m, count
        self._deadline = time.monotonic() + _LIFETIME
        self._runs = 1 if scene.expects_failure else 0  # Then a run that can only pass is no use.
        self._readings: list[bool] = []  # for each handoff, whether its texts could be read
        self._build()

    def _build(self) -> None:
        self._is_spoiled = True
        self._scene.stop_programs()
        self._cluster = Cluster(self._scene, self._count, self._m)
        ids, size = self._cluster.topology.nodes, 2**self._m
        is_fit = len(set(ids)) == len(ids) and max(ids) < size
        require(is_fit, f"different ids from 0 to {size - 1}", ids, certain=True)
        for node in (node for node in self._cluster.nodes if not node.program.running):
            raise Failed(f"node {node.id} keeps running", node.program.tail())
        self._requests, self._is_spoiled = Requests(self._cluster), False
        self._clients = {node: Client(self._scene, f"client of {node}") for node in ids}

    @property
    def hides_texts(self) -> bool:
        """Whether keys have moved, and neither `get` nor any handoff has shown their texts."""
        return bool(self._readings) and not any(self._readings)

    def ring(self) -> Topology:
        """Return the ring with which the next run begins."""
        if not self._is_spoiled:
            self._requests.remove_all()
        programs = [self._cluster.registry, *(node.program for node in self._cluster.nodes)]
        if self._is_spoiled or self._requests.has_hung or not all(it.running for it in programs):
            self._build()
        return self._cluster.topology

    def start(self, state: State) -> None:
        self._runs, self._is_other_ring = self._runs + 1, True
        with contextlib.suppress(Failed):  # A replay that cannot start takes no failure back.
            self._is_other_ring = self.ring() != state.ring
        if self._runs > 1 and not self._is_other_ring:
            self._cluster.settle(sure=True)
        self._scene.trace.clear()

    def take(self, step: Any) -> Seen | None:
        """Return what a step shows; None if it cannot be taken in this ring."""
        if self._is_other_ring or time.monotonic() > self._deadline:
            return None
        if hasattr(step, "node") and step.node not in self._cluster.topology.nodes:
            return None  # The registry does not repeat its ids.
        is_steady = self._cluster.is_steady()
        known = {program: len(program.err) for program in self._scene.programs}
        seen: Seen = getattr(self, f"_{type(step).__name__.lower()}")(step)
        seen.is_steady = is_steady
        seen.has_raised = any(_has_raised(it, known.get(it, 0)) for it in self._scene.programs)
        seen.skipped_the_proof = self._runs == 1 and (self._is_spoiled or not is_steady)
        return seen

    def _ask(self, step: Ask) -> Seen:
        return Seen([self._requests.ask(step)])

    def _table(self, step: steps.Table) -> Seen:
        cluster, node = self._cluster, self._cluster.node(step.node)
        result = cluster.client.attempt(node.front, "get_info")
        peers = [(it, port) for it, port in result.peers if port != node.port]
        ports = {each.id: each.port for each in cluster.nodes}
        ids = [it if ports.get(it, port) == port else None for it, port in peers]
        shown = [f"{it}" if it in ids else f"{it} with the wrong port {port}" for it, port in peers]
        words = f"[{', '.join(shown)}]" if peers else str(result)
        return Seen(ids=ids, predecessors=cluster.told_predecessors(node), words=words)

    def _join(self, step: steps.Join) -> Seen:
        self._is_spoiled, before, began = True, self._cluster.topology, time.perf_counter()
        try:
            node = self._cluster.grow(sure=self._runs > 1)
        except Failed as failed:
            return Seen(words=f"this did not happen: {failed.expected}\n{failed.seen}")
        if self._cluster.was_late and not self._has_received_its_keys(node, began):
            self._cluster.is_orderly = False
        return Seen(ids=[node.id], texts=self._moved_texts(before, began))

    def _has_received_its_keys(self, node: Node, began: float) -> bool:
        """Tell whether a handoff has shown all keys of a new node, so that no race has cost one."""
        ring, words = self._cluster.topology, self._requests.words
        came = traffic.received(self._cluster.calls_between_nodes(began), node.lane)
        own = (key for key in self._requests.stored if ring.successor(key.id) == node.id)
        return all(words[key] in came for key in own)

    def _leave(self, step: steps.Leave) -> Seen:
        self._is_spoiled, before, began = True, self._cluster.topology, time.perf_counter()
        cluster, node = self._cluster, self._cluster.node(step.node)
        if step.probe:
            cluster.client.prepare((neighbour := cluster.node(step.probe.node)).front, "save")
            cluster.settle([neighbour])  # Then the registry does not tell it first.
        cluster.leave(node)
        answers = [self._requests.ask(step.probe)] if step.probe else []
        fault = cluster.drop(node, began, sure=self._runs > 1)
        return Seen(answers, texts=self._moved_texts(before, began), words=fault)

    def _moved_texts(self, before: Topology, began: float) -> dict[Key, str]:
        """Wait for the keys that move, for which the task sets no time; read their handoff."""
        cluster, requests, ring = self._cluster, self._requests, self._cluster.topology
        stored = requests.stored if ring.nodes else {}
        moved = [key for key in stored if ring.successor(key.id) != before.successor(key.id)]

        def is_there(key: Key) -> bool | None:
            return requests.ask(Ask("find", key, ring.successor(key.id))).success

        if self._runs > 1:
            wait(lambda: all(map(is_there, moved)), timeout=_FETCH_TIME, every=1)
        if not moved or self._scene.known(Habits).read == "get":
            return {}
        heir = cluster.node(ring.successor(moved[0].id)).lane
        now, ever = (traffic.received(cluster.calls_between_nodes(at), heir) for at in (began, 0))
        texts = traffic.carried_texts(now, ever, requests.words, stored)
        self._readings.append(bool(texts))
        return {key: texts[key] for key in moved if key in texts}

    def _together(self, step: steps.Together) -> Seen:
        network, is_hop = self._scene.network, self._cluster.is_between_nodes
        if step.fault == steps.LATE:
            fault = network.disturb(delay=0.04, when=is_hop)
        else:
            is_reply, times = step.fault == steps.LOST_REPLY, int(step.fault in steps.LOSSES)
            fault = network.lose(is_hop, step.fault, replies=is_reply, times=times)
        answers: list[Answer] = []
        for requests in step.rounds:
            if not self._requests.has_hung:
                answers += self._at_once(requests, are_crossing=step.fault == steps.CROSSING)
        fault.lift()
        return Seen(answers)

    def _at_once(self, requests: list[Ask], are_crossing: bool) -> list[Answer]:
        cluster, nodes = self._cluster, {request.node for request in requests}
        start = threading.Barrier(len(nodes))

        def run(node: int) -> list[Answer]:
            own = [request for request in requests if request.node == node]
            if not start.wait() and are_crossing:
                threading.Timer(0.2, held.lift).start()
            return [self._requests.ask(request, self._clients[node]) for request in own]

        for command, _, node, _ in requests:
            self._clients[node].prepare(cluster.node(node).front, command)
        if are_crossing:
            held = self._scene.network.hold(cluster.is_between_nodes, "all calls wait")
        done = self._scene.concurrently(*(functools.partial(run, node) for node in nodes))
        return [answer for answers in done for answer in answers]
