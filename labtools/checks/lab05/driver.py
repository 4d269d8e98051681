"""Take the steps of a scenario with the submission's programs."""

import functools
import threading
import time
from contextlib import AbstractContextManager
from dataclasses import replace

from labtools.author import Call, Scene, require, setting_up, wait
from labtools.checks.lab05 import steps, traffic
from labtools.checks.lab05.answers import peers_in, replied
from labtools.checks.lab05.client import Client
from labtools.checks.lab05.cluster import LEAVE_TIME, Cluster, M, Node, Refused
from labtools.checks.lab05.departure import Departure
from labtools.checks.lab05.overlap import Overlap
from labtools.checks.lab05.programs import Habits
from labtools.checks.lab05.requests import Requests
from labtools.checks.lab05.steps import Answer, Ask, Change, Key, Table
from labtools.checks.lab05.topology import Topology

_FETCH_TIME = 3.0  # s that a node may take for its keys once all know of it


def _setting_up(m: int, check: str) -> AbstractContextManager[None]:
    # If not even the example's ring can be built, the checks that need a ring earn nothing.
    return setting_up() if m == M else setting_up(check)


def _has_in_order(call: Call, peers: list[tuple[int, int]]) -> bool:
    """Tell whether a reply names these ids and ports in this order, perhaps among others."""
    named = iter(peers_in(replied(call)))
    return all(peer in named for peer in peers)


class Driver:
    """A registry with this m, and `count` nodes. Raises Failed if they do not start."""

    def __init__(self, scene: Scene, m: int, count: int) -> None:
        self._scene = scene
        try:
            self._cluster = Cluster(scene, count, m)
        except Refused:
            with _setting_up(m, "full_ring_takes_no_node"):
                raise
        ids = self.topology.nodes
        with _setting_up(m, "ids_are_those_of_the_example"):
            by_port = {node.port: node.id for node in self._cluster.nodes}
            self._cluster.require_ids(by_port, f"different ids from 0 to {2**m - 1}", 2**m)
        if not scene._job.is_traced:  # Only a verdict needs this proof, which takes a second.
            self._cluster.settle(sure=True)
        self._require_nodes()
        self.read = scene.known(Habits).read
        self.keys: list[Key] = []  # of all scenarios that have used this ring
        self._requests = Requests(self._cluster)
        self._has_shrunk = False
        self._sees_hops = False  # A probe has passed a relay between two nodes.
        self._clients = {node: Client(scene, f"client of {node}") for node in ids}

    def _require_nodes(self) -> None:
        for node in self._cluster.nodes:
            require(node.program.running, f"node {node.id} keeps running", node.program.tail())

    @property
    def topology(self) -> Topology:
        return self._cluster.topology

    @property
    def has_hung(self) -> bool:
        return self._requests.has_hung

    def had_a_timeout(self) -> bool:
        calls = self._cluster.calls_between_nodes(0)
        return any(call.error in ("DEADLINE_EXCEEDED", "CANCELLED") for call in calls)

    def fits(self, m: int, count: int) -> bool:
        """Tell whether this ring is as good as a new one of that size."""
        cluster = self._cluster
        is_sound = cluster.is_orderly and all(node.program.running for node in cluster.nodes)
        is_used_up = self._has_shrunk or self.has_hung
        return (cluster.m, len(cluster.nodes)) == (m, count) and is_sound and not is_used_up

    def ask(self, step: Ask) -> Answer:
        answer = self._requests.ask(step)
        # A check may leave a missing answer to another check, which load need not fail too.
        self._scene.is_in_doubt |= answer.success is None and answer.has_timed_out
        return answer

    def free(self, k: int) -> list[Answer]:
        """Remove the keys with this id as far as that works; return the answers."""
        answers = []
        keys = [key for key in self._requests.stored if key.id == k]
        for key in keys:
            if not self.has_hung:
                answers.append(self.ask(Ask("remove", key, self.topology.successor(k))))
        return answers

    def table(self, node_id: int) -> Table:
        cluster = self._cluster
        node = self._cluster.node(node_id)
        result = cluster.client.attempt(node.front, "get_info")
        peers = [(finger, port) for finger, port in result.peers if port != node.port]
        ports = {member.id: member.port for member in cluster.nodes}
        ids = [finger if ports.get(finger, port) == port else None for finger, port in peers]
        shown = [
            f"{finger}" if finger in ids else f"{finger} with the wrong port {port}"
            for finger, port in peers
        ]
        words = f"[{', '.join(shown)}]" if peers else str(result)
        if any(finger not in ports for finger, _ in peers):  # Such a number may be no id at all.
            words += f", as read from the reply: {result.wire}"
        predecessors, reply = cluster.told_predecessors(node)
        source = node.polls(0)[-1:]
        table = Table(node_id, ids, predecessors, words, source, reply)
        if any(_has_in_order(call, peers) for call in source):
            table.sender = self._scene.scripts["registry"]
        return table

    def join(self, keys: list[Key]) -> Change:
        before = self.topology
        began = time.perf_counter()
        node = self._cluster.grow()
        self._require_nodes()
        if self._cluster.was_late and not self._has_received_its_keys(node, began):
            self._cluster.is_orderly = False
        return self._change(node, keys, before, began)

    def _has_received_its_keys(self, node: Node, began: float) -> bool:
        """Tell whether a handoff has shown all keys of a new node, so that no race has cost one."""
        ring = self._cluster.topology
        words = self._requests.words
        came = traffic.received(self._cluster.calls_between_nodes(began), node.lane)
        own = (key for key in self._requests.stored if ring.successor(key.id) == node.id)
        return all(words[key] in came for key in own)

    def leave(self, node_id: int, keys: list[Key], probe: Ask | None) -> Change:
        cluster = self._cluster
        node = self._cluster.node(node_id)
        if probe:
            self.free(probe.key.id)
            neighbour = cluster.node(probe.node)
            cluster.client.prepare(neighbour.front, "save")
            cluster.settle([neighbour])  # Then the registry does not tell it first.
        self._has_shrunk = True
        before = self.topology
        began = time.perf_counter()
        if not probe:
            cluster.leave(node)
            fault = cluster.drop(node, began)
            # A handoff that has timed out shows neither wrong texts nor old copies.
            own = [call for call in cluster.calls_between_nodes(began) if call.sender == node.lane]
            self._scene.is_in_doubt |= any(call.error == "DEADLINE_EXCEEDED" for call in own)
            return replace(self._change(node, keys, before, began), fault=fault)
        answers, lacks_notice = self._leave_with_probes(node, probe)
        fault = cluster.drop(node, began)
        for answer in answers:  # Load can be the cause only if a call was late.
            answer.is_certain &= cluster.is_orderly and not self.had_a_timeout()
        change = self._change(node, keys, before, began)
        return replace(change, answers=answers, lacks_notice=lacks_notice, fault=fault)

    def _leave_with_probes(self, node: Node, probe: Ask) -> tuple[list[Answer], bool]:
        """Let a node leave; return the probe's answers, and whether its node got no notice.

        The probe comes when the node has ended. A node that ends late gives its neighbour the time
        to poll, so a further probe comes as soon as the node has deregistered and fallen silent.
        """
        history = self._scene.history
        neighbour = self._cluster.node(probe.node)
        keys = self._requests.words.values()  # a view, so it will have the probes' keys too
        departure = Departure(node.lane, neighbour.lane, time.perf_counter(), keys)
        early: list[Answer] = []

        def is_lingering() -> bool:
            return departure.is_silent(history.of(Call), time.perf_counter())

        def probe_early() -> None:
            wait(lambda: not node.program.running or is_lingering(), timeout=LEAVE_TIME)
            if node.program.running and is_lingering():
                key = Key(probe.key.id, len(self.keys))
                self.keys.append(key)
                answer = self.ask(probe._replace(key=key))
                answer.is_certain = False  # A busy neighbour may not have acted on the news yet.
                early.append(answer)

        self._cluster.leave(node, probe_early)
        removes = self.free(probe.key.id) if early else []
        last = self.ask(probe)
        calls = history.of(Call)
        lanes = [member.lane for member in self._cluster.nodes]
        last.is_certain = not any(departure.has_stale_poll(calls, lane) for lane in lanes)
        answers = [answer for answer in early if not departure.has_gone_on(calls, answer)]
        probes = [*early, *removes, last]
        # Nodes that send addresses in an unknown form call each other past the relays.
        self._sees_hops |= any(len(answer.route) > 1 for answer in probes)
        lacks_notice = self._sees_hops and not departure.has_reached_neighbour(calls, probes)
        self._scene.is_in_doubt |= departure.has_polled_first(calls, probes)
        return [*answers, last], lacks_notice

    def _change(self, node: Node, keys: list[Key], before: Topology, began: float) -> Change:
        """Return what the join or the leave of this node has shown."""
        cluster = self._cluster
        change = self._handoff(keys, before, began)
        change.lane = node.lane
        successor = cluster.node(self.topology.successor(node.id + 1)) if cluster.nodes else node
        has_joined = node in cluster.nodes
        change.giver = successor.lane if has_joined else node.lane
        change.taker = node.lane if has_joined else successor.lane
        for call in self._scene.history.of(Call):
            is_involved = node.lane in (call.sender, call.receiver)
            if is_involved and call.began > began and not call.sender.startswith("client"):
                change.calls.append(call)
        if not any(call.sender == node.lane for call in change.calls):
            change.calls += node.polls(0)[-1:]  # Its last poll leads to where Ctrl-C has found it.
        return change

    def _handoff(self, keys: list[Key], before: Topology, began: float) -> Change:
        """Wait for the keys that move, for which the task sets no time; read their texts."""
        cluster = self._cluster
        requests = self._requests
        ring = self.topology
        moved = [key for key in keys if ring.successor(key.id) != before.successor(key.id)]

        def is_there(key: Key) -> bool | None:
            return self.ask(Ask("find", key, ring.successor(key.id))).success

        wait(lambda: all(map(is_there, moved)), timeout=_FETCH_TIME, every=1)
        if not moved or self.read == "get":
            return Change(moved)
        new_owner = cluster.node(ring.successor(moved[0].id)).lane
        now = traffic.received(cluster.calls_between_nodes(began), new_owner)
        ever = traffic.received(cluster.calls_between_nodes(0), new_owner)
        texts = traffic.carried_texts(now, ever, requests.words, requests.stored)
        return Change(moved, {key: texts[key] for key in moved if key in texts})

    def together(self, kind: str, rounds: list[list[Ask]]) -> list[Answer]:
        network = self._scene.network
        is_hop = self._cluster.is_between_nodes
        if kind == steps.LATE:
            fault = network.disturb(delay=0.04, when=is_hop)
        else:
            is_reply = kind == steps.LOST_REPLY
            times = 1 if kind in steps.LOSSES else 0
            fault = network.lose(is_hop, kind, replies=is_reply, times=times)
        answers: list[Answer] = []
        for requests in rounds:
            if not self.has_hung:
                answers += self._at_once(requests, kind)
        fault.lift()
        # The model ignores a read that has timed out, and a hang ends the rounds.
        reads = [answer for answer in answers if answer.step.command in steps.READS]
        self._scene.is_in_doubt |= self.has_hung or any(read.has_timed_out for read in reads)
        return answers

    def _at_once(self, requests: list[Ask], kind: str) -> list[Answer]:
        cluster = self._cluster
        nodes = {request.node for request in requests}
        for command, _, node in requests:
            self._clients[node].prepare(cluster.node(node).front, command)
        overlap = self._overlap(requests, kind)
        start = threading.Barrier(len(nodes) + 1)

        def run(node: int) -> list[Answer]:
            own = [request for request in requests if request.node == node]
            start.wait()
            answers = [self._requests.ask(request, self._clients[node]) for request in own]
            if overlap:
                overlap.answered.add(cluster.node(node).lane)
            return answers

        def release() -> list[Answer]:
            start.wait()
            if overlap:
                overlap.release()
            return []

        done = self._scene.concurrently(release, *(functools.partial(run, node) for node in nodes))
        return [answer for answers in done for answer in answers]

    def _overlap(self, requests: list[Ask], kind: str) -> Overlap | None:
        cluster = self._cluster
        asked = {cluster.node(request.node).lane for request in requests}
        if kind == steps.CROSSING:
            return Overlap(self._scene, cluster, asked)
        if kind == steps.MEETING:
            # The routes to one key meet before its owner, so a node has several calls in flight.
            owner = cluster.node(self.topology.successor(requests[0].key.id))
            return Overlap(self._scene, cluster, asked, owner.lane)
        return None
