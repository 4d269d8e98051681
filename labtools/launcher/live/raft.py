"""A watched Raft cluster: start its servers, and judge their calls."""

import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path

from labtools.author import Call, Cluster, History, Program, Unsafe
from labtools.grading.checks.lab06.programs.habits import SERVER
from labtools.grading.checks.lab06.programs.invariants import one_leader
from labtools.grading.checks.lab06.programs.runs import STRAY, Formed, Sent, number_of, sent
from labtools.grading.checks.lab06.programs.server import APPEND, VOTE, configure, offered
from labtools.grading.checks.lab06c.driver.gate import lack_of_proto
from labtools.launcher.lab_folder import code_of
from labtools.launcher.live import elections
from labtools.launcher.live.edits import Edits
from labtools.launcher.live.programs import Programs
from labtools.launcher.live.raft_entries import Append, Entries
from labtools.launcher.live.raft_logs import Findings, Logs
from labtools.launcher.live.raft_order import Order
from labtools.launcher.live.raft_sessions import Sessions
from labtools.launcher.live.raft_state import Servers
from labtools.launcher.live.raft_store import Store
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
_LAST_CALLS = 0.2  # s after a restart in which a relay may still record calls of the old process
_JUDGED = ["stale terms", "one vote in a term", "majorities", "one leader in a term"]
_JUDGED_LOG = ["votes for older logs", "what a server says of its log", "True from SetVal", "reads"]
_JUDGED_DISK = ["votes and logs after a restart", "the order of writes and confirmed reads"]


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
        self._restarted = 0.0  # when a server without a disk last was
        self._started: dict[str, float] = defaultdict(float)  # when each was restarted
        self._edits = Edits(trial.found.folder)
        self._entries, self._logs, self._sessions = Entries(), Logs(len(ports)), Sessions()
        self._store = Store(self._entries, self._logs, self._sessions)
        self._appends: dict[Call, Append] = {}  # in flight
        self.has_log = "SetVal" in self._names.values()
        takes_a_folder = b"--data-dir" in code_of(trial.found.folder)
        self._is_lab_6c = takes_a_folder and not lack_of_proto(trial.scene)
        self._order = Order(self._sessions)
        judged = _JUDGED + _JUDGED_LOG * self.has_log + _JUDGED_DISK * self._is_lab_6c
        self.judged = judged * self._is_relayed
        self.requests = [it for it, name in self._names.items() if name not in (VOTE, APPEND)]
        self.requests.sort(key=lambda it: not self._names[it].endswith("Val"))
        if self._is_lab_6c:
            self.requests.insert(2, trial.scene.services.find("compare", "the RPC CompareAndSet"))
        self.state = Servers(len(ports))
        self.programs = Programs(
            trial.scene, "server", ports, self._start, is_relayed=self._is_relayed
        )

    def _start(self, cluster: Cluster, number: int) -> Program:
        if number in self._folders:
            self._edits.copy_to(self._folders[number])
            self._restart(cluster.lanes[number])
        else:
            self._folders[number] = self._scene.copy_folder()
        ports = cluster.ports_for(number) if self._is_relayed else cluster.ports
        configure(self._scene, self._folders[number], ports)
        lane, folder = cluster.lanes[number], self._folders[number]
        if self._is_lab_6c:
            arguments = number, "--data-dir", cluster.data(number)
            return self._scene.start("server", *arguments, lane=lane, folder=folder)
        return SERVER.start(self._scene, lane=lane, folder=folder, id=number)

    def _restart(self, lane: str) -> None:
        if not self._is_lab_6c:
            # It has forgotten its votes, so Raft promises nothing for the terms that it has seen.
            self._floor, self._restarted = self.state.highest_term, time.perf_counter()
        self._started[lane] = time.perf_counter() + _LAST_CALLS
        self.state.restart(lane)
        self._logs.restart(lane, has_disk=self._is_lab_6c)
        self._store.restart(lane)

    def notes(self) -> Iterator[str]:
        if not self._is_relayed:
            yield "Your servers ignore config.conf (R1), so their calls cannot be seen or cut."
        elif self._formed.size == 1:
            yield "A single server calls no peer, so next to nothing is judged."
        else:
            yield from self.state.notes()
            yield from self._store.notes()
            yield from self._order.notes()
        if self._restarted and self._is_relayed:
            yield (
                "A restarted server has forgotten its vote and its log, which the task does not"
                f" cover. So only the elections after term {self._floor} are judged."
            )

    def buttons(self, lane: str) -> list[str]:
        return []

    def press(self, button: str, lane: str) -> None:
        """A cluster has no buttons of its own."""

    def read(self, batch: Batch, has_faults: bool) -> Findings:
        is_new = False
        for name, it in self._between_servers(batch.begun):
            self.state.read(name, it)
            if it.call.began < self._restarted:  # The server may have voted in this term.
                self._floor = max(self._floor, it.term)
        for name, it in self._between_servers(batch.ended):
            self.state.read(name, it)
            is_new |= self._keep(name, it)
        if is_new:
            yield from self._judge_elections()
        if self.has_log:
            for requirement, failure in self._judge_replication(batch):
                yield f"{requirement} of lab 6b", failure
        if self._is_lab_6c and self._is_relayed:
            yield from self._order.read(batch)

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

    def _judge_elections(self) -> Findings:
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

    def _judge_replication(self, batch: Batch) -> Findings:
        for call in batch.begun:
            if call.sender == CLIENT and call.request:
                self._sessions.add(call)
                self._store.asked(self._names.get(call.method, ""), call)
            elif call.sender != CLIENT and call.method not in (*self._names, *self.requests):
                self._logs.fed.add(call.receiver)
        for name, it in self._between_servers(batch.begun):
            yield from self._read_request(name, it)
        for name, it in self._between_servers(batch.ended):
            yield from self._read_reply(name, it)
        for call in (it for it in batch.ended if it.sender == CLIENT and it.answered):
            if self._names.get(call.method) == "SetVal":
                self._store.written(call)
            elif self._names.get(call.method) == "GetVal" and self._is_current(call.receiver, call):
                is_ordered = self._is_lab_6c and getattr(call.reply, "confirmed", False)
                yield from () if is_ordered else self._store.judge_read(call)
        yield from self._store.judge_writes()

    def _read_request(self, name: str, it: Sent) -> Findings:
        if name == VOTE:
            yield from self._logs.asked(it)
        elif append := self._entries.read(it):
            self._appends[it.call] = append
            # After a restart a term can have two leaders, and then no longer names an entry.
            self._logs.has_lost |= self._entries.is_ambiguous and bool(self._restarted)
            yield from self._logs.sent(append)
            self._claim(it.call.sender, append)

    def _read_reply(self, name: str, it: Sent) -> Findings:
        if name == VOTE and it.result:
            yield from self._logs.granted(it)
        elif (append := self._appends.pop(it.call, None)) and it.call.answered:
            yield from self._logs.answered(append)
            if it.result:
                self._claim(it.call.receiver, append)

    def _claim(self, lane: str, append: Append) -> None:
        if self._is_current(lane, append.call):
            for part in (self.state, self._logs, self._store):
                part.claim(lane, append)

    def _is_current(self, lane: str, call: Call) -> bool:
        """Tell whether a call is from after a server's last restart."""
        return call.began > self._started[lane]
