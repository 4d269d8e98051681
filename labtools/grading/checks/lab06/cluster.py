"""Labs 6 and 6b: a cluster under test, with a relay on each link between two servers.

Each server has a config.conf of its own, in which the addresses of its peers are relays. So a
leader is known by its heartbeats, whatever it prints. Servers that ignore config.conf cannot be
relayed; they are judged by the states that they print.
"""

import contextlib
import itertools
import time
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from labtools.author import Call, Failed, GrpcRelay, Scene, Unobservable, Unsafe
from labtools.grading.checks.lab06.messages import agrees, numbers
from labtools.grading.checks.lab06.server import (
    APPEND,
    VOTE,
    Server,
    choose_ports,
    described,
    patience,
)

STRAY = 2  # heartbeats to one peer that a leader's threads may still send as it steps down


class Sent(NamedTuple):
    """A request from one server to another."""

    sender: int
    receiver: int
    term: int
    call: Call


def sent(sender: int, receiver: int, call: Call) -> Sent:
    return Sent(sender, receiver, next(iter(numbers(call.requests[0])), 0), call)


class Cluster:
    """The submission's servers."""

    def __init__(self, scene: Scene, size: int = 3):
        self.scene = scene
        self.relayed = "fixed_port" not in scene.learned
        ports = choose_ports(scene, size * size)
        self.ports = ports[:size]
        self.links: dict[tuple[int, int], GrpcRelay] = {}
        self._read: dict[tuple[int, int], list[Sent]] = {}
        scene.note_step(f"write config.conf with the ports {self.ports}")
        if self.relayed:
            pairs = itertools.permutations(range(size), 2)
            for (i, j), port in zip(pairs, ports[size:], strict=True):
                self.links[i, j] = GrpcRelay(scene, port, ports[j], f"server {i}", f"server {j}")
        self.servers: dict[int, Server] = {}  # that run
        self.start(*range(size))

    def start(self, *ids: int) -> None:
        for i in ids:
            ports = [
                self.links[i, j].port if (i, j) in self.links else port
                for j, port in enumerate(self.ports)
            ]
            self.servers[i] = Server(self.scene, i, ports)
        for i in ids:
            self.servers[i].wait()

    def kill(self, *ids: int) -> None:
        for i in ids:
            self.scene.note_step(f"kill server {i}")
            self.servers.pop(i).program.kill()

    def others(self, *ids: int) -> list[int]:
        """Return the ids of all running servers except these."""
        return [other for other in self.servers if other not in ids]

    def link(self, sender: int, receiver: int) -> GrpcRelay:
        if not self.relayed:
            raise Unobservable("the servers ignore config.conf, so their calls cannot be relayed")
        return self.links[sender, receiver]

    def cut(self, sender: int, receivers: Iterable[int]) -> None:
        """Lose the calls that a server makes to these others."""
        for receiver in receivers:
            self.link(sender, receiver).loses_request = lambda call: True
            self.scene.note_step(f"lose the calls of server {sender} to server {receiver}")
            self.scene.trace.fault(f"server {sender}", f"its calls to server {receiver} are lost")

    def isolate(self, i: int) -> None:
        self.cut(i, self.others(i))
        for other in self.others(i):
            self.cut(other, [i])

    def heal(self) -> None:
        self.scene.note_step("let all calls through again")
        self.scene.trace.fault("grader", "all links work again")
        for link in self.links.values():
            link.loses_request = link.loses_reply = lambda call: False

    def sent(self, name: str, since: float = 0.0) -> list[Sent]:
        """Return the requests of one kind so far, also the lost ones."""
        for (i, j), link in self.links.items():
            read = self._read.setdefault((i, j), [])
            read += [sent(i, j, call) for call in link.calls[len(read) :]]
        method = described(self.scene, name)
        every = itertools.chain(*self._read.values())
        return [each for each in every if each.call.method is method and each.call.began >= since]

    def printed(self, state: str) -> set[tuple[int, int]]:
        """Return each (term, server) that was printed with this state."""
        return {(t, i) for i, it in self.servers.items() for s, t in it.states() if s == state}

    def reigns(self) -> set[tuple[int, int]]:
        """Return each (term, leader) so far. Printed lines count only after real elections."""
        if beats := {(beat.term, beat.sender) for beat in self.sent(APPEND)}:
            return beats
        return self.printed("leader") if self.scene.learned.get("asks_for_votes") else set()

    def elections(self) -> set[tuple[int, int]]:
        """Return each (term, candidate) so far."""
        if not self.relayed:
            return self.printed("candidate")
        return {(asked.term, asked.sender) for asked in self.sent(VOTE)}

    def voters(self, term: int, candidate: int) -> list[int]:
        """Return the peers that have voted for a candidate."""
        asked = [it for it in self.sent(VOTE) if (it.term, it.sender) == (term, candidate)]
        return sorted({it.receiver for it in asked if agrees(it.call.reply)})

    def until(self, fact, expected: str, timeout: float = 0.0):
        programs = [server.program for server in self.servers.values()]
        return self.scene.until(fact, expected, timeout or patience(self.scene), *programs)

    def _latest(self, among: list[int], above: int) -> tuple[int, int] | None:
        term, leader = max(((t, i) for t, i in self.reigns() if i in among), default=(-1, 0))
        is_over = any(t > term and i in among for t, i in self.elections())
        return (leader, term) if term > above and not is_over else None

    def leader(
        self, among: list[int] | None = None, above: int = -1, timeout: float = 0.0
    ) -> tuple[int, int]:
        """Wait until one of these servers leads in a term above this one; return (id, term)."""
        among = among or self.others()
        self.scene.note_step("wait for a leader")
        expected = f"one of the servers {among} is elected and sends heartbeats"
        expected += f" within {timeout:g} s" if timeout else ""
        return self.until(lambda: self._latest(among, above), expected, timeout)

    def elects(self, above: int) -> bool:
        """Tell whether a server comes to lead in a term above this one."""
        with contextlib.suppress(Failed):
            return bool(self.leader(above=above))
        return False

    def settled_leader(self) -> tuple[int, int]:
        """Return (id, term) of the leader, if possible after all have answered its heartbeats."""
        self.leader()
        begun = time.perf_counter()

        def is_heard() -> bool:
            latest = self._latest(self.others(), -1)
            beats = [it for it in self.sent(APPEND, begun) if (it.sender, it.term) == latest]
            heard = Counter(it.receiver for it in beats if it.call.replies)
            return bool(latest) and all(heard[i] >= 3 for i in self.others(latest[0]))

        with contextlib.suppress(Failed):  # other tests judge heartbeats
            self.until(is_heard, "heartbeats", 2)
        return self.leader()

    def contest(self, leader: int, term: int) -> None:
        """Make both followers ask their leader for its vote in the same term."""
        one, other = self.others(leader)
        self.cut(one, [other])
        self.cut(other, [one])
        self.cut(leader, [one, other])

        def both_stand() -> bool:
            return {i for t, i in self.elections() if t > term} >= {one, other}

        with contextlib.suppress(Failed):  # other tests judge the timer
            self.until(both_stand, "two candidates", 2)

    def check_safety(self) -> None:
        """Raise Unsafe if two servers have led in one term."""
        beats = Counter((beat.term, beat.sender, beat.receiver) for beat in self.sent(APPEND))
        reigns = {(term, i) for (term, i, _), count in beats.items() if count > STRAY}
        reigns |= self.printed("leader") & self.elections()
        for (term, one), (next_term, other) in itertools.pairwise(sorted(reigns)):
            if term == next_term:
                seen = f"two leaders in term {term}: the servers {[one, other]}"
                for i in (one, other) if self.relayed else ():
                    seen += f"\npeers that voted for server {i}: {self.voters(term, i) or 'none'}"
                raise Unsafe("one leader in a term at the most", seen, f"server {other}")
