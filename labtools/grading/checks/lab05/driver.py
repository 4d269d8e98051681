"""Take the steps of a walk with the submission's programs.

Starting a ring takes seconds, so a run takes over the ring of the run before, unless nodes have
joined, left or hung in it. Only a node's second poll proves that it has read the reply to the
first. The first run does not wait for that, and so can only acquit; all later runs do.
"""

import contextlib
import functools
import threading
import time
from collections import defaultdict
from typing import Any

from labtools.author import Failed, Scene, require, wait
from labtools.grading.checks.lab05 import traffic
from labtools.grading.checks.lab05.client import Client
from labtools.grading.checks.lab05.cluster import Cluster
from labtools.grading.checks.lab05.model import State
from labtools.grading.checks.lab05.programs import Habits
from labtools.grading.checks.lab05.requests import Requests
from labtools.grading.checks.lab05.steps import (
    Answer,
    Answers,
    Ask,
    Change,
    Fingers,
    Join,
    Key,
    Leave,
    Seen,
    Table,
    Together,
)
from labtools.grading.checks.lab05.topology import Topology

_FETCH_TIME = 3.0  # s that a node may take for its keys once all know of it
_LIFETIME = 190.0  # s after which no step is taken, so that slow polls cannot time a try out


class Driver:
    """A registry with this m, and `count` nodes. Raises Failed if they do not start."""

    keeps_programs = True

    def __init__(self, scene: Scene, m: int, count: int) -> None:
        self._scene, self._m, self._count = scene, m, count
        self._deadline, self._runs = time.monotonic() + _LIFETIME, 0
        self._build()

    def _build(self) -> None:
        self._is_spoiled = True
        self._scene.stop_programs()
        self._cluster = Cluster(self._scene, self._count, self._m)
        ids, size = self._cluster.topology.nodes, 2**self._m
        is_fit = len(set(ids)) == len(ids) and max(ids) < size
        require(is_fit, f"different ids from 0 to {size - 1}", ids, certain=True)
        self._requests, self._is_spoiled = Requests(self._cluster), False
        self._clients = {node: Client(self._scene, f"client of {node}") for node in ids}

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
        is_hasty = self._runs == 1 and (self._is_spoiled or not self._cluster.is_steady())
        if self._is_other_ring or time.monotonic() > self._deadline:
            return None
        if isinstance(step, Ask | Table | Leave) and step.node not in self._cluster.topology.nodes:
            return None  # The registry does not repeat its ids.
        kinds = {Table: self._table, Join: self._join, Leave: self._leave, Together: self._together}
        seen: Seen = kinds.get(type(step), self._requests.ask)(step)  # type: ignore[operator]
        seen.is_hasty = is_hasty or (self._runs == 1 and self._is_spoiled)
        return seen

    def _table(self, step: Table) -> Fingers:
        cluster, node = self._cluster, self._cluster.node(step.node)
        try:
            result = cluster.client.ask(node.front, "get_info")
        except Failed as failed:
            return Fingers([], words=failed.seen)
        peers = [(it, port) for it, port in result.peers if port != node.port]
        ports = {each.id: each.port for each in cluster.nodes}
        ids = [it if ports.get(it, port) == port else None for it, port in peers]
        shown = [f"{it}" if it in ids else f"{it} with the wrong port {port}" for it, port in peers]
        return Fingers(ids, words=f"[{', '.join(shown)}]" if peers else str(result))

    def _join(self, step: Join) -> Change:
        self._is_spoiled, before, began = True, self._cluster.topology, time.perf_counter()
        try:
            node = self._cluster.grow(sure=self._runs > 1)
        except Failed as failed:
            return Change(-1, words=f"this did not happen: {failed.expected}\n{failed.seen}")
        return Change(node.id, self._moved_texts(before, began))

    def _leave(self, step: Leave) -> Change:
        self._is_spoiled, before, began = True, self._cluster.topology, time.perf_counter()
        cluster, node = self._cluster, self._cluster.node(step.node)
        if step.probe:
            neighbour = cluster.node(step.probe.node)
            cluster.client.prepare(neighbour.front, "save")
            cluster.settle([neighbour])  # Then the registry does not tell it first.
        cluster.leave(node)
        probe = step.probe and self._requests.ask(step.probe)
        fault = cluster.drop(node, began, sure=self._runs > 1)
        return Change(node.id, self._moved_texts(before, began), probe, words=fault)

    def _moved_texts(self, before: Topology, began: float) -> dict[Key, str]:
        """Wait for the keys that move, for which the task sets no time; read their handoff."""
        cluster, requests, ring = self._cluster, self._requests, self._cluster.topology
        stored = requests.stored if ring.nodes else {}
        moved = [key for key in stored if ring.successor(key.id) != before.successor(key.id)]
        if not moved:
            return {}
        heir = cluster.node(ring.successor(moved[0].id))
        if self._runs > 1:
            finds = [Ask("find", key, heir.id) for key in moved]
            wait(
                lambda: all(requests.ask(it).success for it in finds), timeout=_FETCH_TIME, every=1
            )
        if self._scene.known(Habits).read == "get":
            return {}
        got = [traffic.received(cluster.calls_between_nodes(at), heir.lane) for at in (began, 0)]
        sent = {requests.words[key]: texts for key, texts in stored.items()}
        if (texts := traffic.carried_texts(got[0], got[1], sent)) is None:
            self._scene.remark("Texts in a handoff could not be read, so only keys were judged.")
        words = {requests.words[key]: key for key in moved}
        return {words[word]: text for word, text in (texts or {}).items() if word in words}

    def _together(self, step: Together) -> Answers:
        network, is_hop = self._scene.network, self._cluster.links.is_between_nodes
        answers: list[Answer] = []
        for requests in filter(None, step.rounds):
            if step.fault == "crossing calls":
                fault = network.hold(is_hop, "calls between nodes wait until each has made one")
            elif step.fault == "late calls":
                fault = network.disturb(delay=0.04, when=is_hop)
            else:
                is_remote = any(
                    it.node != self._cluster.topology.successor(it.key.id) for it in requests
                )
                times = 1 if is_remote and len(requests) == 1 else 0
                fault = network.lose(is_hop, step.fault, replies="reply" in step.fault, times=times)
            answers += self._at_once(requests, fault if "crossing" in step.fault else None)
            fault.lift()
            if self._requests.has_hung:
                break
        return Answers(answers)

    def _at_once(self, requests: tuple[Ask, ...], hold: Any) -> list[Answer]:
        scripts = defaultdict(list)
        for request in requests:
            scripts[request.node].append(request)
        start = threading.Barrier(len(scripts) + 1)

        def run(node: int) -> list[Answer]:
            start.wait()
            return [self._requests.ask(it, self._clients[node]) for it in scripts[node]]

        def release() -> list[Answer]:
            start.wait()
            if hold:
                wait(lambda: len(hold.caught) >= len(scripts), timeout=0.2)
                hold.lift()
            return []

        for request in requests:
            self._clients[request.node].prepare(
                self._cluster.node(request.node).front, request.command
            )
        users = (functools.partial(run, node) for node in scripts)
        return [it for each in self._scene.concurrently(release, *users) for it in each]
