"""Lab 6c: one server of a cluster of three, which the grader calls in the name of its peers."""

import contextlib
import time
from collections.abc import Iterator
from typing import Any

from labtools.author import (
    GrpcPeer,
    Scene,
    Spoiled,
    Unobservable,
    Unsafe,
    fill,
    require,
    setting_up,
    show,
)
from labtools.checks.lab06.driver.delays import NOTABLE
from labtools.checks.lab06.programs.added_rpcs import awaiting_an_election, grant
from labtools.checks.lab06c.driver.store import Servers
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.task import APPEND, VOTE

_LEAP = 1000  # terms; the server's own elections do not get so far
Place = tuple[int, int]  # the index and the term of an entry


class Additions:
    obstacle = ""  # why the grader cannot speak for a peer, as the gate has found


class LoneServer(Servers):
    """Server 1. Its peer 0 leads `term`, and has `log`."""

    def __init__(self, scene: Scene, size: int = 3) -> None:
        if why := scene.known(Additions).obstacle:
            raise Unobservable(why)
        super().__init__(scene, down=[0, *range(2, size)], size=size)
        self.term = _LEAP
        self.log: list[dict[str, Any]] = []
        self._is_electing = False
        GrpcPeer(scene, self.cluster.ports[0], self._answer, self.cluster.lanes[0])

    def next_term(self) -> None:
        self.term += _LEAP

    def write(self, *keys: str) -> None:
        """Add entries to the leader's log; "" stands for a new leader's empty one."""
        self.log += [{"term": self.term, "key": key, "value": key.upper()} for key in keys]

    def place(self, index: int) -> Place:
        return index, self.log[index - 1]["term"] if index else 0

    def vote(self, candidate: int, is_behind: bool = False) -> Any:
        log = {} if is_behind else {"last_log_index": 9, "last_log_term": self.term - 1}
        return self.grader.call(VOTE, term=self.term, candidate_id=candidate, **log)

    def append(self, after: Place, **fields: object) -> Any:
        index, term = after
        fields |= {"prev_log_index": index, "prev_log_term": term}
        return self.grader.call(APPEND, term=self.term, leader_id=0, **fields)

    def take(self, after: int = 0, commit: int = 0) -> None:
        """Send the leader's entries after an index up to which the logs agree."""
        reply = self.append(self.place(after), entries=self.log[after:], leader_commit=commit)
        self._require_consent(reply, reply.success, "it accepts a request that fits its log")

    def elect(self, candidate: int) -> None:
        reply = self.vote(candidate)
        self._require_consent(reply, reply.result, "it votes for a term's first fit candidate")

    def _require_consent(self, reply: Any, consents: bool, expected: str) -> None:
        if reply.term > self.term:
            raise Spoiled(expected, "it has begun an election between two requests")
        require(consents, expected, show(reply))

    def has(self, place: Place) -> bool:
        """Tell whether its log has an entry: only then does it accept a heartbeat after that."""
        self.next_term()
        return bool(self.append(place).success)

    def become(self, role: str) -> None:
        """Let it follow in a new term; then perhaps let it stand for election, or even win."""
        with setting_up():
            self.next_term()
            self.take()
            if role != "follower":
                self.scene.note_step(f"let it become a {role}")
                self._is_electing = role == "leader"
                sent = self.watch(1, APPEND if self._is_electing else VOTE)
                with awaiting_an_election(self.scene):
                    requests = self.until(sent, f"it becomes a {role}")
                self.term = requests[-1].term
                self._is_electing = False

    def _answer(self, call: Any) -> Any:
        """Answer as server 0: give a vote during `become`, and refuse a leader of an old term."""
        if is_pre_vote(call):
            return grant(call)
        reply = type(fill(call.method.output_type, []))
        name = call.method.name
        if name == VOTE and self._is_electing:
            return reply(term=call.request.term, result=True)
        if name == APPEND and call.request.term < self.term:
            self.scene.note_step(f"server 0 answers its {APPEND} with the term {self.term}")
            return reply(term=self.term)
        return None

    @contextlib.contextmanager
    def just_before_a_kill(self) -> Iterator[None]:
        """Doubt a pass if load delays these steps: a late save, or an election, may come first."""
        delay = self.measure_delay()
        began = time.monotonic()
        yield
        is_slow = time.monotonic() - began > NOTABLE  # Otherwise `delay` must not hold the kill up.
        self.scene.is_in_doubt |= is_slow and delay() > NOTABLE

    def restart(self) -> None:
        self.kill(*self.cluster.alive)
        self.doubt_after(self.term)  # An election saves everything.
        self.cluster.start(1)

    def require(self, fact: object, expected: str, seen: str) -> None:
        if not fact:
            raise Unsafe(expected, seen, self.cluster.lanes[1], steps=self.scene.tried)
