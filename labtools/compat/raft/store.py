"""The key-value cluster of version 1.2.0, of any size and with the steps of its schedules."""

import contextlib
from collections.abc import Iterator

from labtools.author import Failed, Scene, wait
from labtools.grading.checks.lab06.programs.cluster import Cluster
from labtools.grading.checks.lab06.programs.habits import Habits
from labtools.grading.checks.lab06.programs.server import described
from labtools.grading.checks.lab06.programs.settings import HEARTBEAT
from labtools.grading.checks.lab06b.driver.store import BY_INDEX, Pair, StoreCluster, carries, pair
from labtools.rules.messages import agrees
from labtools.rules.task import APPEND, VOTE

CHANGE_OF_LEADER = "leader_is_elected_and_replaced", "majority_is_enough", "lagging_log_is_repaired"


class NoSuccessor(Failed):
    """The servers that are left elect no leader."""


class Store(StoreCluster):
    """A cluster that has elected its leader."""

    def __init__(self, scene: Scene, size: int = 3) -> None:
        with scene.essential():
            described(scene, "SetVal")
        self.scene, self.cluster = scene, Cluster(scene, size)
        self.follow_the_leader()

    @classmethod
    def small(cls, scene: Scene) -> "Store":
        """Return a leader with one follower, which starts sooner; two if the size is built in."""
        return cls(scene, 3 if scene.known(Habits).fixed_port else 2)

    def bar(self, candidate: int) -> None:
        """Keep a server from being elected, whatever the others think of its log.

        Its requests still arrive: some leaders notice a peer again only after a new election.
        """
        vote, lane = described(self.scene, VOTE), f"server {candidate}"
        self.scene.network.lose(
            lambda call: call.sender == lane and call.method is vote,
            f"the votes for {lane} are lost",
            replies=True,
        )

    @contextlib.contextmanager
    def accepting_votes_by_index(self) -> Iterator[None]:
        """Turn a failure into the task's remark if the votes compare the index first."""
        try:
            yield
        except Failed:
            voter, candidate = self.cluster.others()[:2]
            term = max(term for term, _ in self.cluster.elections()) + 100
            if not agrees(self.cluster.servers[voter].attempt(VOTE, term, candidate, 1000, 0)):
                raise
            self.scene.remark(BY_INDEX)

    def await_successor(self) -> None:
        """Wait until one of the followers leads."""
        try:
            leader, self.term = self.cluster.leader(self.followers, above=self.term)
        except Failed as failure:
            raise NoSuccessor(failure.expected, failure.seen) from None
        self.leader, self.followers = leader, [i for i in self.followers if i != leader]

    def check_leads(self, since: float) -> None:
        """Raise Failed if the leader had been deposed by then: its refusals prove nothing."""
        if self.cluster.relayed:
            self.cluster.until(
                lambda: any(it.sender == self.leader for it in self.cluster.sent(APPEND, since)),
                f"server {self.leader} goes on sending heartbeats",
                1,
            )

    def propose(self, count: int = 1) -> list[Pair]:
        """Make new writes at the leader; wait only until it sends them, if it does that soon."""
        pairs: list[Pair] = [pair(self.scene) for _ in range(count)]
        for each in pairs:
            self.cluster.servers[self.leader].launch("SetVal", *each)
        wait(lambda: all(self.carriers(key) for key, _ in pairs), timeout=3 * HEARTBEAT)
        return pairs

    def await_heartbeat(self, key: str) -> None:
        """Give the leader time for an accepted request to a follower after the last with a key."""

        def is_past() -> bool:
            beats = [it for it in self.cluster.sent(APPEND) if it.receiver == self.followers[0]]
            taken = [it.call for it in beats if agrees(it.call.reply)]
            return bool(taken) and not carries(taken[-1], key)

        wait(is_past, timeout=6 * HEARTBEAT)
