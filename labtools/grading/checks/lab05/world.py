"""The seeded world: scenarios that yield the steps of users, and of nodes that come and go."""

import itertools
import random
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from labtools.grading.checks.lab05 import rules, steps
from labtools.grading.checks.lab05.model import State
from labtools.grading.checks.lab05.steps import Ask, Join, Key, Leave, Table, Together

Steps = Iterator[Any]
Scenario = Callable[["World"], Steps]


class World:
    """One run of a ring. `read` is the command that tells most about a key."""

    def __init__(self, state: State, rng: random.Random, read: str) -> None:
        self.state, self.rng, self.read = state, rng, read
        self._numbers = itertools.count()

    def _key(self, k: int | None = None) -> Key:
        return Key(self.state.ring.plainest() if k is None else k, next(self._numbers))

    def _owner(self, key: Key) -> int:
        return self.state.ring.successor(key.id)

    def _near(self, key: Key) -> tuple[int, int]:
        """Return the owner and its predecessor, which reach a key in spite of most faults."""
        return self._owner(key), self.state.ring.predecessor(self._owner(key))

    def _unused(self) -> Key:
        """Return a key inside an arc that does not wrap; if possible, with an id of its own."""
        ring, used = self.state.ring, {key.id for key in self.state.keys}
        ids = [k for arc in map(ring.arc, ring.nodes) if 0 not in arc for k in arc[1:-1]]
        return self._key(min(ids or [ring.plainest()], key=used.__contains__))

    # A ring that does not change

    def tables(self) -> Steps:
        yield from map(Table, self.state.ring.nodes)

    def example(self) -> Steps:
        """Give the commands of the task's example, which connects to the third node."""
        ring = self.state.ring
        key = self._key(ring.key_id("Kazan"))
        for command in "save", self.read, "remove", "find":
            yield Ask(command, key, ring.nodes[2])

    def basics(self) -> Steps:
        """Try each command in each state of a key, plain cases first. A * stands for a read."""
        scripts = "find * remove save find *", "save save *", "save find remove find * save *"
        for script, place in itertools.product(scripts, (0, 1)):
            key, commands = self._unused(), script.replace("*", self.read).split()
            yield from (Ask(command, key, self._near(key)[place]) for command in commands)

    def keys_of_one_id(self) -> Steps:
        keys = [key := self._unused(), self._key(key.id), self._key(key.id)]
        for command, number in (("save", 0), ("save", 1), ("remove", 2), ("remove", 0)):
            yield Ask(command, keys[number], self._owner(key))
            yield from (Ask(self.read, each, self._owner(key)) for each in keys)

    def routes(self) -> Steps:
        ring = self.state.ring
        for node, owner in itertools.permutations(ring.nodes, 2):
            yield Ask("save", self._key(self.rng.choice(ring.arc(owner))), node, is_traced=True)

    def edges(self) -> Steps:
        """Save a key of each edge at each node, and look for it at its owner or anywhere."""
        ring = self.state.ring
        for k in ring.edges():
            for node in ring.nodes:
                yield Ask("save", key := self._key(k), node)
                if node == ring.nodes[-1] or self.state.misnames:
                    yield Ask("find", key, self._owner(key))
            if not self.state.broken(rules.SAVES):
                yield Ask("find", key, self.rng.choice(ring.nodes))

    def chatter(self) -> Steps:
        """Give random commands for a few keys. Once routing is known to be wrong, keep near."""
        ring, pick = self.state.ring, self.rng.choice
        is_safe = not self.state.broken(rules.SAVES)
        keys = [self._key(k) if is_safe else self._unused() for k in ring.edges()]
        for key in self.rng.sample(keys, 3):
            for _ in range(8):
                node = pick(ring.nodes if is_safe else self._near(key))
                yield Ask(pick(["save", "save", "remove", "find", self.read]), key, node)

    def clients(self) -> Steps:
        ring, pick = self.state.ring, self.rng.choice
        ahead = {node: self._key(ring.middle(ring.successor(node + 1))) for node in ring.nodes}
        rounds = [[Ask(it, ahead[node], node) for node in ahead] for it in ("save", "remove")]
        yield Together(steps.CROSSING, rounds)
        commands = "save", self.read, "remove", "find"
        for key in (self._unused(), self._key(pick(ring.nodes))):
            rounds = [[Ask(it, key, node) for node in ring.nodes] for it in commands]
            mixed = [Ask(pick(commands), key, node) for node in ring.nodes * 3]
            yield Together(steps.LATE, [*rounds, mixed])
        for fault, writes in itertools.product((steps.LOST_CALL, steps.LOST_REPLY), (1, 2)):
            owner, before = self._near(key := self._unused())
            script = [("save", owner), ("remove", before)] if writes == 2 else [("save", before)]
            script += [(self.read, owner), (self.read, before)]
            yield Together(fault, [[Ask(command, key, node)] for command, node in script])

    # Joins and leaves

    def _at_owners(self, keys: Iterable[Key], *commands: str) -> Steps:
        """Give commands for each key. Stop when three have failed, since each may time out."""
        failed = 0
        for key in keys:
            yield from (Ask(command, key, self._owner(key)) for command in commands)
            if not self.state.keys.get(key):
                failed += 1
            if failed == 3:
                return

    def _stored(self) -> list[Key]:
        return [key for key, entry in self.state.keys.items() if entry and entry.text]

    def _fill(self) -> Steps:
        """Have a key of every id, and in a small ring two."""
        ring, stored = self.state.ring, [key.id for key in self._stored()]
        ids = sorted(range(ring.size), key=lambda k: ring.distance(ring.plainest(), k))
        wanted = [k for k in ids if k not in stored]
        wanted += [k for k in ids if stored.count(k) < 2 and ring.m <= 3]
        yield from self._at_owners(map(self._key, wanted), "save", self.read)

    def _change(self, step: Join | Leave) -> Steps:
        """Take the step, read each key at its owner, and then two that have moved at all nodes."""
        before = self.state.ring
        yield step
        known = [key for key, entry in self.state.keys.items() if entry]
        moved = [key for key in known if self._owner(key) != before.successor(key.id)]
        yield from self._at_owners(moved, self.read)
        yield from self._at_owners([key for key in known if key not in moved], self.read)
        for key, node in itertools.product(moved[:1] + moved[-1:], self.state.ring.nodes):
            yield Ask("find", key, node)

    def joins(self) -> Steps:
        """With the ids of the example, three arcs wrap at zero, and some keys move twice."""
        # Once moved keys are known to be lost, no later step of this scenario could be judged.
        for number in range(0 if self.state.broken(rules.JOINS, rules.FETCHES) else 4):
            yield from self._fill()
            yield from self._change(Join(self.state.changes))
            if number == 1:  # A copy that the successor has kept shows when the arc goes back.
                new = self.state.ring.nodes[-1]
                own = [key for key in self._stored() if self._owner(key) == new]
                yield from self._at_owners(own, "remove", "find")
                yield from self._change(Leave(self.state.changes, new))

    def leaves(self) -> Steps:
        """The highest node leaves its keys to the lowest, which leaves next, and so on."""
        for number in range(len(self.state.ring.nodes) - 1):
            yield from self._fill()
            ring = self.state.ring
            node = min(ring.nodes) if number else max(ring.nodes)
            neighbour = ring.successor(node + 1) if number else ring.predecessor(node)
            probe = Ask("save", self._key(ring.middle(node)), neighbour) if number < 2 else None
            yield from self._change(Leave(self.state.changes, node, probe))
            yield from self.tables()
        yield Leave(self.state.changes, self.state.ring.nodes[0])

    def refused_text_moves(self) -> Steps:
        yield from self._at_owners([key := self._key()], "save", "save", "find")
        yield from self._change(Leave(self.state.changes, self._owner(key)))
