"""A ring in memory, as the driver of a walk of lab 5. It shares no arithmetic with the model."""

import functools
import inspect
import itertools
import random

from labtools.author import Walk
from labtools.grading.checks.lab05 import steps, walks
from labtools.grading.checks.lab05.topology import Topology
from tests.grading.memory_raft import empty_scene


def between(k, a, b):
    return a < k <= b if a < b else k > a or k <= b


class Ring:
    """The program under test."""

    def __init__(self, m, count):
        self.m, self.rng, self.texts = m, random.Random(0), {}  # texts: by node, then by key
        for _ in range(count):
            self.join()

    def successor(self, k):
        ids = sorted(self.texts)
        return next((node for node in ids if node >= k % 2**self.m), ids[0])

    def predecessor(self, node):
        ids = sorted(self.texts)
        return ids[ids.index(node) - 1]

    def told(self, node):
        return self.predecessor(node)

    def fingers(self, node):
        found = [self.successor(node + 2**i) for i in range(self.m)]
        return [finger for finger in dict.fromkeys(found) if finger != node]

    def route(self, command, key, node):
        route, k = [node], key.id
        while not between(k, self.predecessor(node), node) and route.count(node) == 1:
            fingers = self.fingers(node) or [node]
            before = [finger for finger in fingers if between(finger, node, k)]
            route.append(node := before[-1] if before else fingers[0])
        return route

    def carry_out(self, command, key, text, node):
        """Return the verdict, the node that the reply names, and the text."""
        texts = self.texts[node]
        if command == "save":
            if key in texts:
                return False, node, ""
            texts[key] = text
        elif key not in texts:
            return False, node, ""
        elif command == "remove":
            del texts[key]
        return True, node, texts.get(key, "")

    def join(self):
        while (new := self.rng.randint(0, 2**self.m - 1)) in self.texts:
            pass
        self.texts[new] = {}
        old = self.texts[heir := self.successor(new + 1)]
        moved = [key for key in old if not between(key.id, new, heir)]
        self.texts[new] = {key: old.pop(key) for key in moved}
        return new

    def leave(self, node):
        texts = self.texts.pop(node)
        if self.texts:
            self.texts[self.successor(node)].update(texts)


def changed(old, new):
    """Return the class Ring, with one place in its source or in that of `between` replaced."""
    source = inspect.getsource(between) + inspect.getsource(Ring)
    assert source.count(old) == 1, old
    exec(source.replace(old, new), names := {"random": random})
    return names["Ring"]


class Driver:
    def __init__(self, kind, plan):
        self._new, self._clock = functools.partial(kind, plan.m, plan.nodes), itertools.count()

    def ring(self):
        ring = self._new()
        return Topology(ring.m, tuple(ring.texts))

    def start(self, state):
        self._ring = self._new()

    def take(self, step):
        ring = self._ring
        match step:
            case steps.Table():
                return steps.Seen(ids=ring.fingers(step.node), predecessors={ring.told(step.node)})
            case steps.Join():
                return steps.Seen(ids=[ring.join()])
            case steps.Leave():
                ring.leave(step.node)
                return steps.Seen([self._answer(step.probe)] if step.probe else [])
            case steps.Together():
                return steps.Seen([self._answer(ask) for each in step.rounds for ask in each])
        return steps.Seen([self._answer(step)])

    def _answer(self, step):
        ring = self._ring
        now, route = next(self._clock), ring.route(step.command, step.key, step.node)
        answer = steps.Answer(step, str(step.key), None, f"<{now}>", called=now, returned=now)
        answer.route, answer.hops = tuple(route), tuple(itertools.pairwise(route))
        if not answer.has_looped:
            answer.success, named, text = ring.carry_out(*step[:2], answer.text, route[-1])
            answer.ids = frozenset([named])
            answer.text = answer.text if step.command == "save" else text
        return answer


def walk(kind, plan, seed=0, read="get"):
    return walks.take(Walk(empty_scene(seed)), Driver(kind, plan), plan, read)
