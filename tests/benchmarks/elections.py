"""How long elections take by the rules of lab 6 alone, if messages and computing take no time.

The rules are written here a second time, from the assignment's text, because lab 6's core is
compared with them.
"""

import random

HEARTBEAT = 50.0  # ms
TIMEOUTS = (150.0, 300.0)  # ms


class Server:
    def __init__(self, now: float):
        self.leads = self.is_candidate = False
        self.term, self.voted_in = 0, 0  # its term, and the last one in which it voted
        self.timeout = random.uniform(*TIMEOUTS)
        self.deadline = now + self.timeout

    def reset(self, now: float) -> None:
        self.deadline = now + self.timeout

    def observe(self, term: int) -> None:
        if term > self.term:
            self.term, self.leads, self.is_candidate = term, False, False


class Cluster:
    """Servers whose messages take no time. `now` is in ms."""

    def __init__(self, size: int):
        self.now = 0.0
        self.size = size
        self.up: dict[int, Server] = {}

    def start(self, number: int) -> None:
        self.up[number] = Server(self.now)

    def leader(self) -> int | None:
        latest = max(server.term for server in self.up.values())
        leading = [n for n, one in self.up.items() if one.leads and one.term == latest]
        return leading[0] if leading else None

    def run(self, until: float) -> None:
        """Let time pass until an instant."""
        while min(server.deadline for server in self.up.values()) <= until:
            self.step()
        self.now = until

    def step(self) -> None:
        """Go to the next deadline, and do what is due there."""
        one = min(self.up.values(), key=lambda server: server.deadline)
        self.now = one.deadline
        others = [server for server in self.up.values() if server is not one]
        if one.leads:
            one.deadline += HEARTBEAT
            self.send_heartbeats(one, others)
        elif one.is_candidate:
            one.is_candidate, one.timeout = False, random.uniform(*TIMEOUTS)
            one.reset(self.now)
        else:
            self.start_election(one, others)

    def send_heartbeats(self, one: Server, others: list[Server]) -> None:
        for other in others:
            one.observe(other.term)
            if one.leads:
                other.observe(one.term)
                other.is_candidate = False
                other.reset(self.now)

    def start_election(self, one: Server, others: list[Server]) -> None:
        one.is_candidate = True
        one.term += 1
        one.voted_in = one.term
        one.reset(self.now)
        votes = 1
        for other in others:
            other.observe(one.term)
            if other.term == one.term and other.voted_in < one.term:
                other.voted_in = one.term
                other.reset(self.now)
                votes += 1
        for other in others:
            one.observe(other.term)
        if one.is_candidate and votes > self.size // 2:
            one.is_candidate, one.leads = False, True
            one.deadline = self.now + HEARTBEAT
            self.send_heartbeats(one, others)

    def elect(self) -> float:
        """Return how long it takes until there is a leader."""
        begun = self.now
        while self.leader() is None:
            self.step()
        return self.now - begun

    def kill_leader(self) -> tuple[int, float]:
        """Return the number of the leader, and how long the others were without one."""
        number = self.leader()
        del self.up[number]
        return number, self.elect()


def one_cluster(size: int, kills: int) -> list[float]:
    """Kill the leader again and again; each comes back with a new timeout, others keep theirs."""
    cluster = Cluster(size)
    for number in range(size):
        cluster.start(number)
    cluster.elect()
    gaps = []
    for _ in range(kills):
        cluster.run(cluster.now + 1000 + random.uniform(0, HEARTBEAT))
        number, gap = cluster.kill_leader()
        gaps.append(gap)
        cluster.run(cluster.now + 500)
        cluster.start(number)
    return gaps


def fresh_clusters(size: int, kills: int, between: float) -> list[float]:
    """Start servers one after the other, `between` ms apart, and kill the leader once."""
    gaps = []
    for _ in range(kills):
        cluster = Cluster(size)
        cluster.start(0)
        for number in range(1, size):
            cluster.run(cluster.now + between)
            cluster.start(number)
        cluster.elect()
        cluster.run(cluster.now + 1000 + random.uniform(0, HEARTBEAT))
        gaps.append(cluster.kill_leader()[1])
    return gaps
