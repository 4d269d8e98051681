"""Lab 6: one server under test, with the judge as the other servers of its cluster.

By calls that the submission's .proto describes, they ask for votes, send heartbeats and answer the
server's own calls.
"""

import contextlib
import time
from collections.abc import Callable, Sequence
from typing import TypeVar

from google.protobuf.message import Message

from labtools.author import Call, Failed, GrpcPeer, Scene, pass_time, require, wait
from labtools.grading.checks.lab06.programs.habits import Habits
from labtools.grading.checks.lab06.programs.runs import Formed
from labtools.grading.checks.lab06.programs.server import (
    CALL_TIME,
    Server,
    choose_ports,
    described,
    offered,
    patience,
)
from labtools.rules.messages import agrees, build, numbers
from labtools.rules.requests import STRAY, Sent, number_of, sent
from labtools.rules.task import APPEND, VOTE

ME = 1  # not 0, which a field also has when it was never set
# The (index, term) of the last log entry, for submissions whose messages have it: that of an empty
# log, counted from 0 or from -1, and one that is ahead of its own, yet before `next_term`.
LOGS = (0, 0), (-1, -1), (0, -1), (-1, 0), (1000, 99)
RETRY_TIME = 1.0  # s after which a candidate that has lost seems to have given up
Answer = tuple[int | None, bool]
Policy = Callable[[Sent], tuple[int, bool]]  # how a played peer answers
_T = TypeVar("_T")


def yes(request: Sent) -> tuple[int, bool]:
    return request.term, True


def no(request: Sent) -> tuple[int, bool]:
    return request.term, False


class Lone:
    """Server 1, and the peers that the judge plays.

    Args:
        peers: those that run; the others are unreachable.
        vote: returns a peer's (term, result) for a RequestVote.
    """

    def __init__(
        self, scene: Scene, size: int = 3, peers: Sequence[int] = (0, 2), vote: Policy = no
    ) -> None:
        self.scene, self.peers = scene, peers
        self.answers: dict[str, Policy] = {VOTE: vote, APPEND: yes}
        self.requests: dict[str, list[Sent]] = {VOTE: [], APPEND: []}
        self.logs: dict[str, tuple[int, ...]] = {}  # that it has accepted, by RPC
        self._highest = 0  # term that the judge has sent; some servers go back to an older one
        self._habits, self._names = scene.known(Habits), offered(scene)
        self.ports = choose_ports(scene, size)
        scene.note_step(f"write config.conf with the ports {self.ports}")
        scene.note_step(f"answer as the servers {list(peers)}")
        for peer in peers:
            lanes = f"server {ME}", f"grader as server {peer}"
            GrpcPeer(scene, self.ports[peer], self._answer, *lanes)
        self.start()

    def start(self) -> None:
        """Start the server, or a new one in place of one that was stopped."""
        begun = self.scene.history.add(Formed(len(self.ports), self._names)).time
        self.server = Server(self.scene, ME, self.ports)
        self.server.wait()
        if self.peers and self._habits.starts_late:
            with self.scene.essential():
                self.until(lambda: self.sent(VOTE, begun), "RequestVote when its timer has run out")

    def _answer(self, call: Call) -> Message | None:
        if (name := self._names.get(call.method, "")) not in self.answers:
            return None
        request = sent(ME, number_of(call.receiver), call)
        self.requests[name].append(request)
        term, result = self.answers[name](request)
        if name == VOTE and term == request.term:
            if not result and self._habits.counts_refusals:
                return None
            result = result and not self._habits.counts_only_refusals
        return build(call.method.output_type, term, result)

    def sent(self, name: str, since: float = 0.0, above: int = -1) -> list[Sent]:
        """Return its requests of one kind, since a time and in terms above this one."""
        return [it for it in self.requests[name] if it.call.began >= since and it.term > above]

    def until(self, fact: Callable[[], _T | None], expected: str, timeout: float = 0.0) -> _T:
        timeout = timeout or patience(self.scene)
        return self.scene.until(fact, expected, timeout, self.server.program, every=0.005)

    def _until_it_stands(self, fact: Callable[[], _T | None], expected: str, timeout: float) -> _T:
        """Wait for what needs an election. A heartbeat sets a candidate going that has given up."""
        if found := wait(fact, self.server.program, timeout=RETRY_TIME, every=0.005):
            return found
        for latest in self.sent(VOTE)[-1:]:
            self.attempt(APPEND, max(latest.term, self._highest), 0)
        return self.until(fact, expected, (timeout or patience(self.scene)) - RETRY_TIME)

    def _essential_before(self, name: str) -> contextlib.AbstractContextManager[None]:
        """Without a first request of this kind, a check has seen nothing."""
        return contextlib.nullcontext() if self.requests[name] else self.scene.essential()

    def election(self, since: float = 0.0, above: int = -1, timeout: float = 0.0) -> Sent:
        """Wait for a RequestVote; return the first."""
        expected = "RequestVote when its timer has run out"
        expected += f", for a term above {above}" if above >= 0 else ""
        with self._essential_before(VOTE):
            asked = self._until_it_stands(lambda: self.sent(VOTE, since, above), expected, timeout)
        return asked[0]

    def elect(self, timeout: float = 0.0, vote: Policy = yes) -> int:
        """Vote for it until it sends heartbeats, and not after that; return its term."""
        self.scene.note_step("vote for it")
        begun, self.answers[VOTE] = time.perf_counter(), vote
        expected = "a leader sends AppendEntries"
        with self._essential_before(APPEND):
            beats = self._until_it_stands(lambda: self.sent(APPEND, begun), expected, timeout)
        self.answers[VOTE] = no
        return beats[-1].term

    def has_led(self) -> bool:
        return bool(self.sent(APPEND)) or "leader" in dict(self.server.states())

    def watch_reign(self) -> None:
        """Let it send as many heartbeats as the invariants take for a reign."""
        enough = len(self.sent(APPEND)) + STRAY * len(self.peers)
        wait(lambda: len(self.sent(APPEND)) > enough, self.server.program, timeout=0.5)

    def check_has_not_led(self, expected: str, certain: bool = False) -> None:
        if self.has_led():
            self.watch_reign()
            raise Failed(expected, f"it leads\n{self.server.program.tail()}", certain=certain)

    def check_steps_down(self, why: str) -> None:
        pass_time(0.15)  # heartbeats may be under way
        begun = time.perf_counter()
        pass_time(0.3)
        late = sorted({beat.term for beat in self.sent(APPEND, begun)})
        require(not late, f"no more heartbeats after {why}", f"AppendEntries with the terms {late}")

    def next_term(self) -> int:
        """Return a term that is well ahead of its elections."""
        latest = max((request.term for request in self.sent(VOTE)), default=0)
        return max(latest, self._highest) + self.scene.random.randint(100, 200)

    def vote(self, term: int, candidate: int = 0) -> Answer:
        """Ask for a vote; return (term, result)."""
        return self.call(VOTE, term, candidate)

    def heartbeat(self, term: int, leader: int = 0) -> Answer:
        """Send an AppendEntries without entries; return (term, success)."""
        return self.call(APPEND, term, leader)

    def win_vote(self, term: int, candidate: int = 0) -> int:
        """Get its vote in this term or soon after; return the term."""
        return self._until_taken(VOTE, term, candidate)

    def lead(self, term: int, leader: int = 0) -> int:
        """Have a heartbeat accepted in this term or soon after; return the term."""
        return self._until_taken(APPEND, term, leader)

    def follow(self, leader: int = 0) -> int:
        """Make it a follower in a new term, by a vote and a heartbeat; return the term."""
        term = self.next_term()
        self.attempt(VOTE, term, leader)
        with contextlib.suppress(Failed):  # this is set-up, which needs no reply
            self.lead(term, leader)
        return self._highest

    def _until_taken(self, name: str, term: int, sender: int) -> int:
        """Repeat a call, with the next term and another log, until its result is True."""
        failures = []
        has_log = len(numbers(build(described(self.scene, name).input_type, 1, 1))) > 2
        logs = dict.fromkeys([self._log(name), *(LOGS if has_log else ())])
        for step, self.logs[name] in enumerate(logs):
            try:
                reply = self.call(name, term + step, sender)
                require(reply[1], f"{name}({term}, {sender}) returns True: the term is new", reply)
                return term + step
            except Failed as failure:
                failures.append(failure)
        del self.logs[name]
        raise failures[0]

    def _log(self, name: str) -> tuple[int, ...]:
        """Return the end of a log for a request; at first, as its own RequestVote has it."""
        own = [tuple(numbers(it.call.requests[0])[2:4]) for it in self.sent(VOTE)[:1]]
        return self.logs.get(name) or next(filter(None, own), LOGS[0])

    def attempt(
        self, name: str, term: int, sender: int, timeout: float = CALL_TIME
    ) -> Message | None:
        """Return the reply to a call, or None if there is none."""
        self._highest = max(self._highest, term)
        return self.server.attempt(name, term, sender, *self._log(name), timeout=timeout)

    def call(self, name: str, term: int, sender: int, timeout: float = CALL_TIME) -> Answer:
        """Return (term, result) of the reply; the term is None if it has none."""
        self._highest = max(self._highest, term)
        reply = self.server.call(name, term, sender, *self._log(name), timeout=timeout)
        return next(iter(numbers(reply)), None), agrees(reply)
