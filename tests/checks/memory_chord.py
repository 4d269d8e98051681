"""A ring in memory, as the driver of lab 5's scenarios. It shares no arithmetic with the model."""

import functools
import inspect
import itertools
import random
from contextlib import suppress
from unittest import mock

from labtools.author import Failed
from labtools.checks.lab05 import steps, subject
from labtools.checks.lab05.topology import Topology
from labtools.harness.verdicts import LeftOut
from labtools.records.trace import Trace


def between(k, a, b):
    return a < k <= b if a < b else k > a or k <= b


class Ring:
    """The program under test."""

    def __init__(self, m, count):
        self.m = m
        self.rng = random.Random(0)
        self.texts = {}  # by node, then by key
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
        route = [node]
        k = key.id
        while not between(k, self.predecessor(node), node) and route.count(node) == 1:
            fingers = self.fingers(node) or [node]
            before = [finger for finger in fingers if between(finger, node, k)]
            node = before[-1] if before else fingers[0]
            route.append(node)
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
        new = self.rng.randint(0, 2**self.m - 1)
        while new in self.texts:
            new = self.rng.randint(0, 2**self.m - 1)
        self.texts[new] = {}
        successor = self.successor(new + 1)
        old = self.texts[successor]
        moved = [key for key in old if not between(key.id, new, successor)]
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
    names = {"random": random}
    exec(source.replace(old, new), names)
    return names["Ring"]


class Driver:
    has_hung = False

    def __init__(self, kind, read, scene, m, count):
        self._ring = kind(m, count)
        self._clock = itertools.count()
        self.read = read
        self.keys = []

    @property
    def topology(self):
        return Topology(self._ring.m, tuple(self._ring.texts))

    def had_a_timeout(self):
        return False

    def free(self, k):
        owner = self._ring.successor(k)
        return [self.ask(steps.Ask("remove", key, owner)) for key in self.keys if key.id == k]

    def table(self, node):
        return steps.Table(node, self._ring.fingers(node), {self._ring.told(node)})

    def join(self, keys):
        new = self._ring.join()
        return self._handoff([key for key in keys if self._ring.successor(key.id) == new])

    def leave(self, node, keys, probe):
        moved = [key for key in keys if self._ring.successor(key.id) == node]
        self._ring.leave(node)
        return self._handoff(moved, [self.ask(probe)] if probe else [])

    def _handoff(self, moved, answers=()):
        texts = {key: self._ring.texts[self._ring.successor(key.id)].get(key) for key in moved}
        return steps.Change(moved, texts, answers)

    def together(self, fault, rounds):
        return [self.ask(step) for round_steps in rounds for step in round_steps]

    def ask(self, step):
        ring = self._ring
        now = next(self._clock)
        route = ring.route(step.command, step.key, step.node)
        answer = steps.Answer(step, str(step.key), None, f"<{now}>", called=now, returned=now)
        answer.route = tuple(route)
        answer.hops = tuple(itertools.pairwise(route))
        if not answer.has_looped:
            answer.success, named, text = ring.carry_out(*step[:2], answer.text, route[-1])
            answer.ids = frozenset([named])
            if step.command != "save":
                answer.text = text
        return answer


def failures(kind, scenarios, read="get", dropped=()):
    """Run each scenario with a new ring of this kind; return the failures by scenario."""
    scene = mock.MagicMock(trace=Trace(), milestone=0, is_attached=False)
    scene._is_dropped = dropped.__contains__
    scene.known = lambda habits: habits()
    scene.programs = []
    scene.tried = []
    found = {}
    with mock.patch.object(subject, "Driver", functools.partial(Driver, kind, read)):
        for scenario in scenarios:
            try:
                with suppress(LeftOut):
                    scenario(scene)
            except Failed as failed:
                found[scenario] = failed
    return found
