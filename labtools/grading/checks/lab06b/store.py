"""Lab 6b: a cluster under test, used as a key-value store."""

import contextlib
import string
from collections.abc import Iterable, Iterator

from labtools.author import Call, Failed, Scene, require, wait
from labtools.grading.checks.lab06.cluster import Cluster
from labtools.grading.checks.lab06.habits import Habits
from labtools.grading.checks.lab06.messages import agrees
from labtools.grading.checks.lab06.runs import Sent, runs
from labtools.grading.checks.lab06.server import APPEND, HEARTBEAT, VOTE, Server, described
from labtools.grading.checks.lab06b.logs import Logs
from labtools.grading.checks.layouts import flat, show, unfold

APPLY_TIME = 3.0  # s
BY_INDEX = (
    "RequestVote compares the last index first. That is accepted, but it can elect a leader"
    " that lacks committed entries: Raft compares the last term first (section 5.4.1)."
)
# A check that changes the leader and repairs a log cannot pass without what these are about.
CHANGE_OF_LEADER = "leader_is_elected_and_replaced", "majority_is_enough", "lagging_log_is_repaired"
Pair = tuple[str, int | str]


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


def carries(call: Call, key: str) -> bool:
    """Tell whether a request has a key."""
    return any(key.encode() in request.SerializeToString() for request in call.requests)


class NoSuccessor(Failed):
    """The servers that are left elect no leader."""


class Store:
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

    # Leaders

    def follow_the_leader(self) -> None:
        self.leader, self.term = self.cluster.settled_leader()
        self.followers = self.cluster.others(self.leader)

    def _find_leader(self, among: list[int]) -> None:
        """Look again which of these servers leads: a stall of the machine can cause an election."""
        self.leader, self.term = self.cluster.leader(among)
        self.followers = [i for i in among if i != self.leader]

    def await_successor(self) -> None:
        """Wait until one of the followers leads."""
        try:
            leader, self.term = self.cluster.leader(self.followers, above=self.term)
        except Failed as failure:
            raise NoSuccessor(failure.expected, failure.seen) from None
        self.leader, self.followers = leader, [i for i in self.followers if i != leader]

    def elect(self, candidate: int, voter: int) -> None:
        """Make a server the leader whose log is as new as the voter's; see Cluster.favour."""
        term = self.cluster.favour(candidate, [voter])
        expected = f"server {voter} votes for server {candidate}, whose log is as new as its own"
        require(term, expected, "it refuses")
        self.leader, self.term, self.followers = candidate, term or 0, [voter]

    def check_leads(self, since: float) -> None:
        """Raise Failed if the leader had been deposed by then: its refusals prove nothing."""
        if self.cluster.relayed:
            self.cluster.until(
                lambda: any(it.sender == self.leader for it in self.cluster.sent(APPEND, since)),
                f"server {self.leader} goes on sending heartbeats",
                1,
            )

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

    # Writes

    def begin(self) -> Pair:
        """Make a first write, without which a check has seen nothing, and let it spread."""
        with self.scene.essential():
            key, value = self.set(*pair(self.scene))
            self.await_entry(key)
        self.spread(key, value)
        self._find_leader(self.cluster.others())
        return key, value

    def set(self, key: str, value: int | str, at: int | None = None) -> Pair:
        """Set a value, by default at the leader; return the pair."""
        for _ in range(3):
            server = self.cluster.servers[self.leader if at is None else at]
            reply = server.call("SetVal", key, value, timeout=5)
            if agrees(reply) or all(term <= self.term for term, _ in self.cluster.elections()):
                break
            self._find_leader([self.leader, *self.followers])
        require(agrees(reply), f"SetVal at {server.lane} returns True", show(reply) or "nothing")
        return key, value

    def set_and_read(self, key: str, value: int | str, at: int | None = None) -> str:
        """Set a value, and wait until the leader has applied it; return the key."""
        self.set(key, value, at)
        self.expect([self.leader], key, value)
        return key

    def propose(self, count: int = 1) -> list[Pair]:
        """Make new writes at the leader; wait only until it sends them, if it does that soon."""
        pairs: list[Pair] = [pair(self.scene) for _ in range(count)]
        for each in pairs:
            self.cluster.servers[self.leader].launch("SetVal", *each)
        wait(lambda: all(self.carriers(key) for key, _ in pairs), timeout=3 * HEARTBEAT)
        return pairs

    def carriers(self, key: str) -> list[Sent]:
        """Return the AppendEntries that have carried a key."""
        return [it for it in self.cluster.sent(APPEND) if carries(it.call, key)]

    def await_entry(self, *keys: str) -> None:
        """Wait until an entry for one of these keys is seen on its way to a follower."""
        last = self.cluster.servers[self.followers[-1]]
        is_seen = self.carriers if self.cluster.relayed else lambda key: value_at(last, key)
        expected = f"AppendEntries carries an entry for {keys[0]}"
        self.cluster.until(lambda: any(is_seen(key) for key in keys), expected, APPLY_TIME)

    def await_heartbeat(self, key: str) -> None:
        """Give the leader time for an accepted request to a follower after the last with a key."""

        def is_past() -> bool:
            beats = [it for it in self.cluster.sent(APPEND) if it.receiver == self.followers[0]]
            taken = [it.call for it in beats if agrees(it.call.reply)]
            return bool(taken) and not carries(taken[-1], key)

        wait(is_past, timeout=6 * HEARTBEAT)

    # Reads

    def _has(self, i: int, key: str, value: int | str, timeout: float) -> bool:
        server = self.cluster.servers[i]
        return bool(wait(lambda: value_at(server, key) == str(value), timeout=timeout, every=0.03))

    def expect(
        self, ids: list[int], key: str, value: int | str, timeout: float = APPLY_TIME
    ) -> None:
        """Wait until these servers have applied a value."""
        for server in (self.cluster.servers[i] for i in ids):
            if not self._has(server.id, key, value, timeout):
                expected = f"GetVal({key}) at {server.lane} returns True and {value!s:.40}"
                raise Failed(expected, show(server.call("GetVal", key)), server.lane)

    def spread(self, key: str, value: int | str) -> None:
        """Give a value time to reach all servers, as the set-up of other steps."""
        all(self._has(i, key, value, APPLY_TIME) for i in self.cluster.others())

    def audit(self, kept: Iterable[Pair] = (), others: Iterable[str] = ()) -> None:
        """Check that all servers have the kept pairs, and agree on the other keys.

        A new write comes first. A server that shows it has applied all that came before, and a
        leader commits older entries only with one of its own term.
        """
        wanted = {key: str(value) for key, value in kept}
        keys, last = [*wanted, *others], self.set(*pair(self.scene))
        stores = {}
        for i, server in self.cluster.servers.items():
            self.expect([i], *last, timeout=2 * APPLY_TIME)  # its log may need a long repair
            # A call that a busy machine lets time out shows no value either.
            stores[server.lane] = {k: value_at(server, k) or value_at(server, k) for k in keys}
            value_at(server, last[0])  # shows the invariants that it could still answer
        agreed = stores[f"server {self.leader}"] | wanted
        for lane, found in stores.items():
            for key, value in agreed.items():
                why = "which was acknowledged" if key in wanted else "as the leader does"
                expected = f"GetVal({key}) at {lane} returns {value}, {why}"
                require(found[key] == value, expected, found[key])

    @contextlib.contextmanager
    def accepting_votes_by_index(self) -> Iterator[None]:
        """Turn a failure into the task's remark if such votes have elected an outdated log."""
        try:
            yield
        except Failed:
            if not any(Logs(run).end < run.end for run in runs(self.scene.history)):
                raise
            self.scene.remark(BY_INDEX)
