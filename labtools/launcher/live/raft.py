"""A watched Raft cluster: start its servers, and judge their calls."""

import time
from collections import Counter, defaultdict, deque
from collections.abc import Iterator
from pathlib import Path

from labtools.author import Call, Cluster, History, Program, Unsafe, flat, unfold
from labtools.grading.checks.lab06.habits import SERVER
from labtools.grading.checks.lab06.invariants import one_leader
from labtools.grading.checks.lab06.messages import stated_result
from labtools.grading.checks.lab06.runs import STRAY, Formed, Sent, number_of, sent
from labtools.grading.checks.lab06.server import APPEND, VOTE, configure, offered
from labtools.grading.checks.lab06b.store import carries
from labtools.grading.checks.lab06b.wire import items
from labtools.launcher.live import elections
from labtools.launcher.live.programs import Programs
from labtools.launcher.live.raft_state import Servers
from labtools.launcher.live.recording import Batch
from labtools.launcher.live.timeline import CLIENT
from labtools.launcher.rehearsal import Trial

_INVARIANTS = {
    elections.one_vote: "R4",
    elections.own_vote_counts: "R4",
    elections.no_late_vote: "R8",
    elections.elected_by_a_majority: "R8",
    elections.no_way_back: "R3",
    one_leader: "R10",
}
_TERMS = 10  # the latest, whose calls are kept for the invariants
_CARRIERS, _WRITES = 2000, 10  # the latest requests with entries, and writes, that are kept for R2


class Raft:
    """See `Subject` in session.py."""

    kind = "raft"

    def __init__(self, trial: Trial) -> None:
        self._scene, self._folders = trial.scene, dict[int, Path]()
        self._is_relayed = not trial.ignores_config
        ports, self._names = list(trial.ports.values()), offered(trial.scene)
        self._formed = Formed(len(ports), self._names)
        self._terms: dict[int, list[Call]] = defaultdict(list)
        self._counts: dict[int, Counter[object]] = defaultdict(Counter)
        self._floor = -1  # the last term that is no longer judged
        self._broken: dict[object, int] = {}  # by invariant: the last term that has violated it
        self._restarted = 0.0  # when a server last was
        self._carriers: deque[Call] = deque(maxlen=_CARRIERS)
        self._writes: list[Call] = []  # that have returned True, and are not judged yet
        self.has_log = "SetVal" in self._names.values()
        self.state = Servers()
        self.programs = Programs(
            trial.scene, "server", ports, self._start, is_relayed=self._is_relayed
        )

    def _start(self, cluster: Cluster, number: int) -> Program:
        if number in self._folders:
            # It has forgotten its votes, so Raft promises nothing for the terms that it has seen.
            self._floor, self._restarted = self.state.highest_term, time.perf_counter()
            self.state.forget(cluster.lanes[number])
        else:
            self._folders[number] = self._scene.copy_folder()
        ports = cluster.ports_for(number) if self._is_relayed else cluster.ports
        configure(self._scene, self._folders[number], ports)
        lane, folder = cluster.lanes[number], self._folders[number]
        return SERVER.start(self._scene, lane=lane, folder=folder, id=number)

    @property
    def not_judged(self) -> str:
        if not self._is_relayed:
            return "Your servers ignore config.conf (R1), so their calls cannot be seen or cut."
        if self._restarted:
            return (
                "A restarted server has forgotten its vote and its log, which the task does not"
                f" cover. So only the terms after {self._floor} are judged."
            )
        return ""

    def buttons(self, lane: str) -> list[str]:
        return []

    def press(self, button: str, lane: str) -> None:
        """A cluster has no buttons of its own."""

    def read(self, batch: Batch, has_faults: bool) -> Iterator[tuple[str, Unsafe]]:
        is_new = False
        for name, it in self._between_servers(batch.begun):
            self.state.read(name, it)
            if name == APPEND and items(it.call.request):
                self._carriers.append(it.call)
            if it.call.began < self._restarted:  # The server may have voted in this term.
                self._floor = max(self._floor, it.term)
        for name, it in self._between_servers(batch.ended):
            self.state.read(name, it)
            is_new |= self._keep(name, it)
        for call in batch.ended:
            is_write = self._names.get(call.method) == "SetVal" and call.sender == CLIENT
            if is_write and stated_result(call.reply):
                self._writes.append(call)
        if is_new:
            yield from self._judge_elections()
        yield from self._judge_writes()

    def _between_servers(self, calls: list[Call]) -> Iterator[tuple[str, Sent]]:
        for call in calls:
            name = self._names.get(call.method, "")
            if name in (VOTE, APPEND) and call.sender != CLIENT and call.request:
                yield name, sent(number_of(call.sender), number_of(call.receiver), call)

    def _keep(self, name: str, it: Sent) -> bool:
        """Keep a call for the invariants, unless it is one more of many that are alike."""
        if it.term <= self._floor or (name == VOTE and not it.call.answered):
            return False
        counts, alike = self._counts[it.term], (name, it.sender, it.receiver, it.result)
        counts[alike] += 1
        if counts[alike] <= STRAY + 1:
            self._terms[it.term].append(it.call)
        return counts[alike] <= STRAY + 1

    def _judge_elections(self) -> Iterator[tuple[str, Unsafe]]:
        self._floor = max([self._floor, *sorted(self._terms)[:-_TERMS]])
        for term in [term for term in self._terms if term <= self._floor]:
            del self._terms[term], self._counts[term]
        for invariant, requirement in _INVARIANTS.items():
            # An invariant tells only of its first violation, so it gets the terms after that one.
            terms = {t: it for t, it in self._terms.items() if t > self._broken.get(invariant, -1)}
            calls = sorted((it for kept in terms.values() for it in kept), key=lambda c: c.began)
            if isinstance(found := invariant(History([self._formed, *calls])), Unsafe):
                shown = (t for t, kept in terms.items() if any(it in kept for it in found.evidence))
                self._broken[invariant] = max(shown, default=self.state.highest_term)
                yield f"{requirement} of lab 6", found

    def _judge_writes(self) -> Iterator[tuple[str, Unsafe]]:
        """Judge each True of SetVal, once its entry has been seen in a request."""
        for write in self._writes[-_WRITES:]:
            key, value = map(str, [*flat(unfold(write.request)), "", ""][:2])
            seen = [it for it in self._carriers if it.began > write.began]
            seen = [it for it in seen if carries(it, key) and carries(it, value)]
            if not seen:
                continue
            self._writes.remove(write)
            timely = [it for it in seen if 0 < it.delivered < write.answered]
            holders = {seen[0].sender, *(it.receiver for it in timely)}
            if len(holders) <= self._formed.size // 2:
                said = f"{write.receiver} has returned True for {key}={value}, which at most"
                said += f" {len(holders)} of {self._formed.size} servers had"
                expected = "SetVal returns True only when a majority has its entry"
                yield "R2 of lab 6b", Unsafe(expected, said, evidence=[write, seen[0]])
        del self._writes[:-_WRITES]
