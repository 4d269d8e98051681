"""Lab 6c: one server of a cluster of three, which the grader calls in the name of its peers."""

from collections.abc import Sequence
from typing import Any

from labtools.author import Scene, Spoiled, Unsafe, require, show
from labtools.grading.checks.lab06.programs.server import APPEND, VOTE
from labtools.grading.checks.lab06c.driver.store import Servers, new_key

_LEAP = 1000  # terms; the server's own elections do not get so far
Place = tuple[int, int]  # the index and the term of an entry


class LoneServer(Servers):
    """Server 1. Its peer 0 leads `term`, and writes `key`."""

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene, down=[0, 2])
        self.key, self.term = new_key(scene), _LEAP

    def next_term(self) -> int:
        self.term += _LEAP
        return self.term

    def call(self, name: str, **fields: object) -> Any:
        return self.grader.call(name, **fields)

    def vote(self, candidate: int, last: Place = (0, 0)) -> Any:
        log = {"last_log_index": last[0], "last_log_term": last[1]}
        return self.call(VOTE, term=self.term, candidate_id=candidate, **log)

    def append(self, after: Place = (0, 0), values: Sequence[str] = (), commit: int = 0) -> Any:
        return self.call(
            APPEND,
            term=self.term,
            leader_id=0,
            prev_log_index=after[0],
            prev_log_term=after[1],
            entries=[{"term": self.term, "key": self.key, "value": value} for value in values],
            leader_commit=commit,
        )

    def take(self, after: Place = (0, 0), values: Sequence[str] = (), commit: int = 0) -> Place:
        """Send a request that fits its log; return the place of that request's last entry."""
        reply = self.append(after, values, commit)
        expected = "it accepts a request that fits its log"
        if reply.term > self.term:
            raise Spoiled(expected, "it has begun an election between two requests")
        require(reply.success, expected, show(reply))
        return (after[0] + len(values), self.term) if values else after

    def has(self, place: Place) -> bool:
        """Tell whether its log has an entry: only then does it accept a heartbeat after that."""
        self.next_term()
        return bool(self.append(place).success)

    def restart(self) -> None:
        if self.cluster.alive:
            self.cluster[1].kill()
        self.doubt_after(self.term)  # An election saves everything.
        self.cluster.start(1)

    def require(self, fact: object, expected: str, seen: str) -> None:
        if not fact:
            raise Unsafe(expected, seen, self.cluster.lanes[1], steps=self.scene.tried)
