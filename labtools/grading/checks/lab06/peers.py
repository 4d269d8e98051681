"""Lab 6: one server under test, with the judge as the other servers of its cluster.

By calls that the submission's .proto describes, they ask for votes, send heartbeats and answer the
server's own calls.
"""

import contextlib
import functools
import time

import grpc

from labtools.author import Call, Failed, Scene, pass_time, require
from labtools.grading.checks.lab06.cluster import Sent, sent
from labtools.grading.checks.lab06.messages import agrees, build, numbers
from labtools.grading.checks.lab06.server import (
    APPEND,
    CALL_TIME,
    VOTE,
    Server,
    choose_ports,
    described,
    patience,
)
from labtools.grading.harness.grpc_relay import decode, serve
from labtools.grading.harness.protos import show

ME = 1  # not 0, which a field also has when it was never set
# The (index, term) of the last log entry, for submissions whose messages have it: that of an empty
# log, counted from 0 or from -1, and one that is ahead of its own, yet before `next_term`.
LOGS = (0, 0), (-1, -1), (0, -1), (-1, 0), (1000, 99)
RETRY_TIME = 1.0  # s after which a candidate that has lost seems to have given up
Answer = tuple[int | None, bool]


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

    def __init__(self, scene: Scene, size: int = 3, peers=(0, 2), vote=no):
        self.scene, self.peers = scene, peers
        self.answers = {VOTE: vote, APPEND: yes}
        self.requests: dict[str, list[Sent]] = {VOTE: [], APPEND: []}
        self.logs: dict[str, tuple[int, ...]] = {}  # that it has accepted, by RPC
        self._highest = 0  # term that the judge has sent; some servers go back to an older one
        self.ports = choose_ports(scene, size)
        scene.note_step(f"write config.conf with the ports {self.ports}")
        scene.note_step(f"answer as the servers {list(peers)}")
        for peer in peers:
            serve(scene, self.ports[peer], dict(self._handlers(peer)))
        self.start()

    def start(self) -> None:
        begun = time.perf_counter()
        self.server = Server(self.scene, ME, self.ports)
        self.server.wait()
        if self.peers and self.scene.learned.get("starts_late"):
            self.until(lambda: self.sent(VOTE, begun), "RequestVote when its timer has run out")

    def _handlers(self, peer: int):
        for name in (VOTE, APPEND):
            with contextlib.suppress(Failed):  # only a test that needs the RPC fails
                answer = functools.partial(self._answer, name, peer)
                yield described(self.scene, name), grpc.unary_unary_rpc_method_handler(answer)

    def _answer(self, name: str, peer: int, data: bytes, context) -> bytes:
        method, lanes = described(self.scene, name), (f"server {ME}", f"grader as server {peer}")
        request = sent(ME, peer, Call(method, requests=[decode(method.input_type, data)]))
        self.scene.trace.message(*lanes, f"{method.name} {show(request.call.request)}")
        self.requests[name].append(request)
        term, result = self.answers[name](request)
        if name == VOTE and term == request.term:  # only the test of majorities charges for these
            if not result and self.scene.learned.get("counts_refusals"):
                context.abort(grpc.StatusCode.UNAVAILABLE, "no vote")
            result = result and not self.scene.learned.get("counts_only_refusals")
        reply = build(method.output_type, term, result)
        self.scene.trace.message(*reversed(lanes), f"{method.name} reply {show(reply)}")
        return reply.SerializeToString()

    def sent(self, name: str, since: float = 0.0, above: int = -1) -> list[Sent]:
        """Return its requests of one kind, since a time and in terms above this one."""
        return [it for it in self.requests[name] if it.call.began >= since and it.term > above]

    def until(self, fact, expected: str, timeout: float = 0.0):
        timeout = timeout or patience(self.scene)
        return self.scene.until(fact, expected, timeout, self.server.program, every=0.005)

    def _until_it_stands(self, fact, expected: str, timeout: float):
        """Wait for what needs an election; a candidate that gives up is made a follower again.

        Only the test of a minority charges for not trying again.
        """
        timeout = timeout or patience(self.scene)
        with contextlib.suppress(Failed):
            return self.until(fact, expected, RETRY_TIME)
        for latest in self.sent(VOTE)[-1:]:
            self.attempt(APPEND, max(latest.term, self._highest), 0)
        return self.until(fact, expected, timeout - RETRY_TIME)

    def election(self, since: float = 0.0, above: int = -1, timeout: float = 0.0) -> Sent:
        """Wait for a RequestVote; return the first."""
        expected = "RequestVote when its timer has run out"
        expected += f", for a term above {above}" if above >= 0 else ""
        return self._until_it_stands(lambda: self.sent(VOTE, since, above), expected, timeout)[0]

    def elect(self, timeout: float = 0.0) -> int:
        """Vote for it until it sends heartbeats, and not after that; return its term."""
        self.scene.note_step("vote for it")
        begun, self.answers[VOTE] = time.perf_counter(), yes
        expected = "a leader sends AppendEntries"
        beats = self._until_it_stands(lambda: self.sent(APPEND, begun), expected, timeout)
        self.answers[VOTE] = no
        return beats[-1].term

    def has_led(self) -> bool:
        return bool(self.sent(APPEND)) or "leader" in dict(self.server.states())

    def check_steps_down(self, why: str) -> None:
        pass_time(0.15)  # heartbeats may be under way
        begun = time.perf_counter()
        pass_time(0.3)
        late = sorted({beat.term for beat in self.sent(APPEND, begun)})
        require(not late, f"no more heartbeats after {why}", f"AppendEntries with the terms {late}")

    def next_term(self) -> int:
        """Return a term that is well ahead of its elections."""
        latest = max((request.term for request in self.sent(VOTE)), default=0)
        return latest + self.scene.random.randint(100, 200)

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
        with contextlib.suppress(Failed):  # another test judges the reply
            return self.lead(term, leader)
        return self.heartbeat(term, leader)[0] or term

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
        own = [tuple(numbers(it.call.request)[2:4]) for it in self.sent(VOTE)[:1]]
        return self.logs.get(name) or next(filter(None, own), LOGS[0])

    def attempt(self, name: str, term: int, sender: int, timeout=CALL_TIME):
        """Return the reply to a call, or None if there is none."""
        return self.server.attempt(name, term, sender, *self._log(name), timeout=timeout)

    def call(self, name: str, term: int, sender: int, timeout=CALL_TIME) -> Answer:
        """Return (term, result) of the reply; the term is None if it has none."""
        self._highest = max(self._highest, term)
        reply = self.server.call(name, term, sender, *self._log(name), timeout=timeout)
        return next(iter(numbers(reply)), None), agrees(reply)
