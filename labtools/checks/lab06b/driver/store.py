"""Lab 6b: a cluster under test, used as a key-value store."""

import string
from collections.abc import Iterable

from labtools.author import Call, Failed, Scene, Unsafe, require, setting_up, show, wait
from labtools.checks.lab06.programs.cluster import Cluster
from labtools.checks.lab06.programs.server import Server, described
from labtools.checks.lab06b.driver.wire import LogHabits
from labtools.rules.messages import agrees, value_in
from labtools.rules.requests import Sent
from labtools.rules.task import APPEND

APPLY_TIME = 3.0  # s
BY_INDEX = (
    "RequestVote compares the last index first. That is accepted, but it can elect a leader"
    " that lacks committed entries: Raft compares the last term first (section 5.4.1)."
)
LOSS = "a write that counts as committed and can still be lost"
DIVERGENCE = "servers whose logs or stores can disagree"
Pair = tuple[str, int | str]


def pair(scene: Scene) -> tuple[str, int]:
    """Return a random key and value. A number also fits a .proto that takes no other value."""
    key = "".join(scene.random.choices(string.ascii_lowercase, k=7))
    return key, scene.random.randrange(10**6, 10**7)


def value_at(server: Server, key: str) -> str | None:
    """Return the value that a server has for a key."""
    reply = server.attempt("GetVal", key, timeout=1)
    if reply is None:
        return None
    return value_in(reply) or None


def carries(call: Call, key: str) -> bool:
    """Tell whether a request has a key."""
    return any(key.encode() in request.SerializeToString() for request in call.requests)


class StoreCluster:
    """A cluster that has elected its leader."""

    def __init__(self, scene: Scene) -> None:
        scene.known(LogHabits).need_writes()
        with setting_up():
            described(scene, "SetVal")
            self.scene = scene
            self.cluster = Cluster(scene)
            self.follow_the_leader()

    # Leaders

    def follow_the_leader(self) -> None:
        self.leader, self.term = self.cluster.settled_leader()
        self.followers = self.cluster.others(self.leader)

    def find_leader(self, among: list[int], above: int = -1) -> None:
        """Look again which of these servers leads: a stall of the machine can cause an election."""
        self.leader, self.term = self.cluster.leader(among, above)
        self.followers = [i for i in among if i != self.leader]

    def elect(self, candidate: int, voter: int) -> None:
        """Make a server the leader whose log is as new as the voter's; see Cluster.favour."""
        term = self.cluster.favour(candidate, [voter])
        expected = f"server {voter} votes for server {candidate}, whose log is as new as its own"
        require(term, expected, "it refuses")
        self.leader = candidate
        self.term = term or 0
        self.followers = [voter]

    # Writes

    def begin(self) -> Pair:
        """Make a first write, without which a check has seen nothing, and let it spread."""
        with setting_up():
            key, value = self.set(*pair(self.scene))
            self.await_entry(key)
        self.spread(key, value)
        self.find_leader(self.cluster.others())
        return key, value

    def set(self, key: str, value: int | str, at: int | None = None) -> Pair:
        """Set a value, by default at the leader; return the pair."""
        for _ in range(3):
            server = self.cluster.servers[self.leader if at is None else at]
            reply = server.call("SetVal", key, value, timeout=5)
            if agrees(reply) or all(term <= self.term for term, _ in self.cluster.elections()):
                break
            self.find_leader([self.leader, *self.followers])
        require(agrees(reply), f"SetVal at {server.lane} returns True", show(reply) or "nothing")
        return key, value

    def set_and_read(self, key: str, value: int | str, at: int | None = None) -> str:
        """Set a value, and wait until the leader has applied it; return the key."""
        self.set(key, value, at)
        self.expect([self.leader], key, value)
        return key

    def carriers(self, key: str) -> list[Sent]:
        """Return the AppendEntries that have carried a key."""
        return [request for request in self.cluster.sent(APPEND) if carries(request.call, key)]

    def await_entry(self, *keys: str) -> None:
        """Wait until an entry for one of these keys is seen on its way to a follower."""
        expected = f"AppendEntries carries an entry for {keys[0]}"
        with self.scene.steps.polling(f"wait for an {APPEND} with that entry"):
            self.cluster.until(lambda: any(map(self.is_sent, keys)), expected, APPLY_TIME)

    def is_sent(self, key: str) -> bool:
        """Tell whether AppendEntries has carried a key; if no call shows it, ask a follower."""
        calls = (call for link in self.cluster.links.values() for call in link.calls)
        if any(carries(call, key) for call in calls):
            return bool(self.carriers(key))
        return bool(value_at(self.cluster.servers[self.followers[-1]], key))

    # Reads

    def _has(self, i: int, key: str, value: int | str, timeout: float) -> bool:
        server = self.cluster.servers[i]
        return bool(wait(lambda: value_at(server, key) == str(value), timeout=timeout, every=0.03))

    def expect(
        self, ids: list[int], key: str, value: int | str, timeout: float = APPLY_TIME
    ) -> None:
        """Wait until these servers have applied a value."""
        for i in ids:
            server = self.cluster.servers[i]
            if not self._has(server.id, key, value, timeout):
                expected = f"GetVal({key}) at {server.lane} returns True and {value!s:.40}"
                raise Failed(expected, show(server.call("GetVal", key)), server.lane)

    def spread(self, key: str, value: int | str) -> bool:
        """Give a value time to reach all servers; tell whether it has."""
        return all(self._has(i, key, value, APPLY_TIME) for i in self.cluster.others())

    def audit(
        self, kept: Iterable[Pair] = (), others: Iterable[str] = (), with_followers: bool = True
    ) -> None:
        """Check that the leader, and by default the others, have the kept pairs and agree.

        A new write comes first. A server that shows it has applied all that came before, and a
        leader commits older entries only with one of its own term.
        """
        wanted = {key: str(value) for key, value in kept}
        keys = [*wanted, *others]
        last_key, last_value = self.set(*pair(self.scene))
        at_the_leader: dict[str, str | None] = {}
        followers = self.cluster.others(self.leader) if with_followers else []
        for i in (self.leader, *followers):
            # Its log may need a long repair.
            self.expect([i], last_key, last_value, timeout=2 * APPLY_TIME)
            server = self.cluster.servers[i]
            for key in keys:  # The kept ones come first, so that nothing hides their loss.
                found = value_in(server.call("GetVal", key))
                if key in wanted and found != wanted[key]:
                    seen = f"server {i} has {found or 'no value'} for {key}, though it has"
                    seen += f" applied the later write {last_key}={last_value}"
                    expected = f"{key}={wanted[key]} is never lost, since SetVal has returned True"
                    calls = self._calls(key, i)
                    raise Unsafe(expected, seen, server.lane, evidence=calls, harm=LOSS)
                value = at_the_leader.setdefault(key, found)
                expected = f"GetVal({key}) at server {i} returns {value}, as the leader does"
                require(found == value, expected, found)

    def _calls(self, key: str, reader: int) -> list[Call]:
        """Return the first SetVal of a key, and the last GetVal at a server."""
        calls = [call for call in self.scene.history.of(Call) if carries(call, key)]
        at_the_reader = [call for call in calls if call.receiver == f"server {reader}"]
        return [calls[0], at_the_reader[-1]]
