"""Judge a Raft cluster by its calls, while it runs."""

import functools
from collections import defaultdict
from collections.abc import Callable, Iterator

from labtools.records.batch import CLIENT, Batch
from labtools.records.calls import Call
from labtools.rules import elections
from labtools.rules.messages import stated_term
from labtools.rules.raft_entries import Append, Entries
from labtools.rules.raft_logs import Logs
from labtools.rules.raft_order import Order
from labtools.rules.raft_sessions import Sessions
from labtools.rules.raft_store import Store
from labtools.rules.requests import STRAY, Elections, Sent, number_of, read_sent, sent
from labtools.rules.task import APPEND, VOTE, Task
from labtools.rules.violations import Violation, Violations

_ELECTION_RULES = (
    elections.second_votes,
    elections.votes_of_candidates,
    elections.late_votes,
    elections.leaders_without_majority,
    elections.stale_grants,
    elections.second_leaders,
)
_TERMS = 10  # the latest, whose calls are kept for those rules


class Judge:
    """Takes the calls of one cluster in their order, and yields each violation once.

    Args:
        is_exact: each call is read at the instant at which it begins or is answered. Otherwise a
            few heartbeats are allowed from a server that has just ceased to lead.
        on_claim: is told when a server has sent or accepted an AppendEntries.
    """

    def __init__(
        self,
        task: Task,
        size: int,
        is_exact: bool = False,
        on_claim: Callable[[str, Append], None] | None = None,
    ) -> None:
        self.floor = -1  # the last term that is no longer judged
        self.highest_term = 0
        self.is_readable = True  # It is certain which number of each request is its term.
        self.logs = Logs(size)
        self._task = task
        self._size = size
        self._is_exact = is_exact
        self._stray = 0 if is_exact else STRAY
        self._on_claim = on_claim
        self._rules = list(_ELECTION_RULES)
        self._broken: dict[object, int] = {}  # by rule: the last term that has violated it
        self._kept: dict[int, dict[object, list[Sent]]] = {}  # by term: groups of alike calls
        self._replied: dict[str, int] = defaultdict(int)  # by server: the term of its last reply
        self._last_diskless_restart = 0.0  # its time; such a server forgets its votes
        self._started: dict[str, float] = defaultdict(float)  # when each was restarted
        self._in_flight: dict[Call, Sent] = {}
        self._appends: dict[Call, Append] = {}  # in flight
        self._entries = Entries()
        self._sessions = Sessions()
        self._store = Store(self._entries, self.logs, self._sessions)
        self._order = Order(self._sessions)

    def restart(self, lane: str, when: float, last_calls: float = 0.0) -> None:
        """Note a restart. Calls of the old process may still begin for `last_calls` seconds."""
        has_disk = self._task.lab == "6c"
        if not has_disk:
            # It has forgotten its votes, so Raft promises nothing for the terms that it has seen.
            self.floor = self.highest_term
            self._last_diskless_restart = when
        self._started[lane] = when + last_calls
        self.logs.restart(lane, has_disk)
        self._store.restart(lane)

    def excuse_delay(self, lane: str) -> None:
        """Note that a server was held up, so that it may be late to apply its entries."""
        self._store.excuse_delay(lane)

    def allow_self_calls(self) -> None:
        """Note that candidates ask themselves by a call, which any delay can let another pass."""
        self._rules.remove(elections.votes_of_candidates)

    def notes(self, now: float) -> Iterator[str]:
        """Yield what is not judged now, and what looks wrong but is not proven to be."""
        yield from self._store.notes(now)
        yield from self._order.notes()
        if self._last_diskless_restart:
            yield (
                "A restarted server has forgotten its vote and its log, which the task does not"
                f" cover. So only the elections after term {self.floor} are judged."
            )

    def read(self, batch: Batch) -> Violations:
        """Take the calls that have begun or ended, and yield the violations that they show."""
        begun = list(self.between_servers(batch.begun))
        for _, request in begun:
            self._in_flight[request.call] = request
            self.highest_term = max(self.highest_term, request.term)
            if request.call.began < self._last_diskless_restart:
                # The server may have voted in this term.
                self.floor = max(self.floor, request.term)
        ended = []
        for call in batch.ended:
            if call in self._in_flight:
                request = self._in_flight.pop(call)
                ended.append((self._task.names[call.method], request))
        new_terms = [request.term for name, request in ended if self._keep(name, request)]
        if new_terms:
            yield from self._judge_elections(min(new_terms))
        if self._task.lab != "6":
            yield from self._judge_replication(batch, begun, ended)
        if self._task.lab == "6c":
            yield from self._order.read(batch)

    def between_servers(self, calls: list[Call]) -> Iterator[tuple[str, Sent]]:
        """Yield each RequestVote and AppendEntries among these calls, with that name."""
        for call in calls:
            name = self._task.names.get(call.method, "")
            if name in (VOTE, APPEND) and call.sender != CLIENT and call.request:
                yield name, sent(number_of(call.sender), number_of(call.receiver), call)

    # Elections

    def _keep(self, name: str, request: Sent) -> bool:
        """Keep a call unless it is one more of many alike; return whether it could break a rule."""
        call = request.call
        if request.term <= self.floor or (name == VOTE and not call.answered):
            return False
        result = request.result
        replied = self._replied[call.receiver]
        if call.answered:
            self._replied[call.receiver] = stated_term(call.reply) or 0
        is_stale = result and request.term < replied
        group = name, request.sender, request.receiver, result, is_stale, call.is_copy
        groups = self._kept.setdefault(request.term, {})
        alike = groups.setdefault(group, [])
        is_new = len(alike) <= self._stray
        # A candidate may ask again and again, and lead by the only reply that reaches it.
        may_count = name == VOTE and not any(earlier.call.returned for earlier in alike)
        if is_new or (may_count and not call.is_copy):
            alike.append(request)
            self.is_readable &= read_sent(call) is not None
        return is_new and (name == APPEND or result is not False)

    def _judge_elections(self, lowest_new_term: int) -> Violations:
        older_terms = sorted(self._kept)[:-_TERMS]
        self.floor = max([self.floor, *older_terms])
        unjudged_terms = [term for term in self._kept if term <= self.floor]
        for term in unjudged_terms:
            del self._kept[term]
        if not self.is_readable:
            return
        if self._is_exact:  # Then earlier terms can only explain a violation, and that is rare.
            latest = self._elections_after(lowest_new_term - 1)
            if not any(next(rule(latest), None) for rule in self._rules):
                return
        elections_after = functools.cache(self._elections_after)  # Most rules get the same terms.
        for rule in self._rules:
            # A rule tells of its first violation, so it gets the terms after the last one.
            seen = elections_after(self._broken.get(rule, self.floor))
            if violation := next(rule(seen), None):
                self._broken[rule] = _last_term(violation, seen.votes + seen.beats)
                yield violation

    def _elections_after(self, last_term: int) -> Elections:
        requests: list[Sent] = []
        for term, groups in self._kept.items():
            if term > last_term:
                for alike in groups.values():
                    requests += alike
        requests.sort(key=lambda request: request.call.began)
        return Elections(self._size, self._task.names, requests, self._stray)

    # Logs and stores

    def _judge_replication(
        self, batch: Batch, begun: list[tuple[str, Sent]], ended: list[tuple[str, Sent]]
    ) -> Violations:
        for call in batch.begun:
            self._note_call(call)
        for name, request in begun:
            yield from self._read_request(name, request)
        for name, request in ended:
            yield from self._read_reply(name, request)
        for call in batch.ended:
            if call.sender == CLIENT and call.answered:
                yield from self._read_answer_to_client(call)
        yield from self._store.judge_writes()

    def _note_call(self, call: Call) -> None:
        name = self._task.names.get(call.method, "")
        if call.sender == CLIENT and call.request:
            self._sessions.add(call)
            self._store.asked(name, call)
        elif call.sender != CLIENT and not name and call.method.name != "CompareAndSet":
            self.logs.snapshot_receivers.add(call.receiver)

    def _read_request(self, name: str, request: Sent) -> Violations:
        if name == VOTE:
            yield from self.logs.asked(request)
        elif append := self._entries.read(request, self.logs.empty_log_index):
            self._appends[request.call] = append
            # After a restart a term can have two leaders, and then no longer names an entry.
            self.logs.has_lost |= self._entries.is_ambiguous and bool(self._last_diskless_restart)
            yield from self.logs.sent(append)
            self._claim(request.call.sender, append)

    def _read_reply(self, name: str, request: Sent) -> Violations:
        if name == VOTE and request.result:
            yield from self.logs.granted(request)
            return
        append = self._appends.pop(request.call, None)
        if append and request.call.answered:
            yield from self.logs.answered(append)
            if request.result:
                self._claim(request.call.receiver, append)

    def _read_answer_to_client(self, call: Call) -> Violations:
        name = self._task.names.get(call.method)
        if name == "SetVal":
            self._store.written(call)
        elif name == "GetVal" and self._is_current(call.receiver, call):
            is_ordered = self._task.lab == "6c" and getattr(call.reply, "confirmed", False)
            if not is_ordered:
                yield from self._store.judge_read(call)

    def _claim(self, lane: str, append: Append) -> None:
        if self._is_current(lane, append.call):
            self.logs.claim(lane, append)
            self._store.claim(lane, append)
            if self._on_claim:
                self._on_claim(lane, append)

    def _is_current(self, lane: str, call: Call) -> bool:
        """Tell whether a call is from after a server's last restart."""
        return call.began > self._started[lane]


def _last_term(violation: Violation, requests: list[Sent]) -> int:
    """Return the highest term among the calls that show a violation."""
    return max(request.term for request in requests if request.call in violation.evidence)
