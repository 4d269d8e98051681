"""Lab 6b: a cluster under test, used as a key-value store."""

import contextlib
import string
import time
from collections.abc import Callable

from labtools.author import Failed, Scene, pass_time, require
from labtools.grading.checks.lab06.cluster import Cluster, Sent
from labtools.grading.checks.lab06.messages import agrees
from labtools.grading.checks.lab06.server import APPEND, VOTE, Server, described
from labtools.grading.harness.protos import flat, show, unfold

APPLY_TIME = 3.0  # s


def pair(scene: Scene) -> tuple[str, int]:
    """Return a random key and value. A number also fits a .proto that takes no other value."""
    key = "".join(scene.random.choices(string.ascii_lowercase, k=7))
    return key, scene.random.randrange(10**6, 10**7)


def value_at(server: Server, key: str) -> str | None:
    """Return the value that a server has for a key."""
    reply = server.attempt("GetVal", key, timeout=1)
    values = [] if reply is None else flat(unfold(reply))
    if not next((value for value in values if isinstance(value, bool)), True):
        return None
    return next((str(v) for v in values if not isinstance(v, bool) and v and v != "None"), None)


class NoSuccessor(Failed):
    """The servers that are left elect no leader."""


def five_if_needed(test: Callable[[Scene, int], None]) -> Callable[[Scene], None]:
    """Run a test with three servers, or with five if two of three elect no leader.

    So a majority that is too large costs only the test of elections.
    """

    def run(scene: Scene) -> None:
        try:
            test(scene, 3)
        except NoSuccessor:
            for program in scene.programs:
                program.stop()
            test(scene, 5)

    run.__name__, run.__doc__, run.__module__ = test.__name__, test.__doc__, test.__module__
    return run


class Store:
    """A cluster that has elected its leader."""

    def __init__(self, scene: Scene, size: int = 3) -> None:
        described(scene, "SetVal")
        self.scene, self.cluster = scene, Cluster(scene, size)
        self.follow_the_leader()

    def follow_the_leader(self) -> None:
        self.leader, self.term = self.cluster.settled_leader()
        self.followers = self.cluster.others(self.leader)

    def await_successor(self) -> None:
        """Wait until one of the followers leads."""
        try:
            self.leader, self.term = self.cluster.leader(self.followers, above=self.term)
        except Failed as failure:
            raise NoSuccessor(failure.expected, failure.seen) from None

    def set(self, key: str, value: int | str, at: int | None = None) -> tuple[str, int | str]:
        """Set a value, by default at the leader; return the pair."""
        for _ in range(3):
            server = self.cluster.servers[self.leader if at is None else at]
            reply = server.call("SetVal", key, value, timeout=5)
            if agrees(reply) or all(term <= self.term for term, _ in self.cluster.elections()):
                break
            self.follow_the_leader()  # a stall of the machine has caused an election
        require(agrees(reply), f"SetVal at {server.lane} returns True", show(reply) or "nothing")
        return key, value

    def set_and_read(self, key: str, value: int | str, at: int | None = None) -> str:
        """Set a value, and wait until the leader has applied it; return the key."""
        self.set(key, value, at)
        self.expect([self.leader], key, value)
        return key

    def expect(self, ids: list[int], key: str, value: int | str) -> None:
        """Wait until these servers have applied a value."""
        deadline = time.perf_counter() + APPLY_TIME
        for server in (self.cluster.servers[i] for i in ids):
            while value_at(server, key) != str(value):
                if time.perf_counter() > deadline:
                    expected = f"GetVal({key}) at {server.lane} returns True and {value!s:.40}"
                    raise Failed(expected, show(server.call("GetVal", key)), server.lane)
                pass_time(0.05)

    def check_leads(self, since: float) -> None:
        """Raise Failed if the leader had been deposed by then: its refusals prove nothing."""
        if self.cluster.relayed:
            self.cluster.until(
                lambda: any(it.sender == self.leader for it in self.cluster.sent(APPEND, since)),
                f"server {self.leader} goes on sending heartbeats",
                1,
            )

    def spread(self, key: str, value: int | str) -> None:
        """Give a value time to reach all servers. Other tests judge a True that comes too soon."""
        with contextlib.suppress(Failed):
            self.expect(self.cluster.others(), key, value)

    def carriers(self, key: str) -> list[Sent]:
        """Return the AppendEntries that have carried a key."""
        beats = self.cluster.sent(APPEND)
        return [it for it in beats if key.encode() in it.call.requests[0].SerializeToString()]

    def await_entry(self, *keys: str) -> None:
        """Wait until an entry for one of these keys is seen on its way to a follower."""
        last = self.cluster.servers[self.followers[-1]]
        is_seen = self.carriers if self.cluster.relayed else lambda key: value_at(last, key)
        expected = f"AppendEntries carries an entry for {keys[0]}"
        self.cluster.until(lambda: any(is_seen(key) for key in keys), expected, APPLY_TIME)

    def bar(self, candidate: int) -> None:
        """Keep a server from being elected, whatever the others think of its log.

        Its requests still arrive: some leaders notice a peer again only after a new election.
        """
        vote = described(self.scene, VOTE)
        self.scene.note_step(f"lose the votes for server {candidate}")
        self.scene.trace.fault(f"server {candidate}", "the votes for it are lost")
        for (sender, _), link in self.cluster.links.items():
            if sender == candidate:
                link.loses_reply = lambda call: call.method is vote
