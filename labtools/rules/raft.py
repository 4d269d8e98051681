"""Judge a Raft cluster by its calls, while it runs."""

import functools
from collections import defaultdict
from collections.abc import Callable, Iterator

from labtools.records.batch import CLIENT, Batch
from labtools.records.calls import Call
from labtools.rules import elections
from labtools.rules.coverage import Coverage
from labtools.rules.messages import numbers, stated_term
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.raft_entries import Append
from labtools.rules.raft_lives import Lives
from labtools.rules.raft_replication import Replication
from labtools.rules.raft_terms import Terms
from labtools.rules.requests import STRAY, Elections, Sent, number_of, read_sent, sent
from labtools.rules.task import APPEND, VOTE, Task
from labtools.rules.violations import Requirement, Violation, Violations

_ELECTION_RULES = (  # One step may break several; a cause comes before its consequences.
    elections.stale_grants,
    elections.second_votes,
    elections.votes_of_candidates,
    elections.late_votes,
    elections.leaders_without_majority,
    elections.second_leaders,
)
_WAKING = 1.0  # s by which a suspension may end late
_TERMS = 10  # the latest, whose calls are kept for those rules
_FORGOTTEN = "A restarted server has forgotten its vote and its log, which the task does not cover."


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
        self.coverage = Coverage()
        self._task = task
        self._size = size
        self._is_exact = is_exact
        self._stray = 0 if is_exact else STRAY
        self._rules = list(_ELECTION_RULES)
        self._broken: dict[object, int] = {}  # by rule: the last term that has violated it
        self._kept: dict[int, dict[tuple, list[Sent]]] = {}  # by term: groups of alike calls
        self._replied: dict[str, int] = defaultdict(int)  # by server: the term of its last reply
        self._lives = Lives()
        self._speakers: set[str] = set()  # the servers that have called or answered a peer
        self._reused_term = 0  # one below the floor, in which a restarted server has voted
        self._last_unclear_restart = 0.0  # its time; see `restart`
        self._started: dict[str, float] = defaultdict(float)  # when each was restarted
        self._in_flight: dict[Call, Sent] = {}
        self._last_led_term = 0
        self._why_no_logs = ""  # see `skip_logs`
        self._terms = Terms(is_exact, self.coverage)
        self._replication = Replication(task, size, self._is_current, on_claim, self.coverage)
        self.numbering = self._replication.numbering

    @property
    def unknown_rpc(self) -> str:
        """An RPC between servers that may carry entries, so that commits cannot be judged."""
        return self._replication.unknown_rpc

    @property
    def numeric_rpc(self) -> str:
        """An RPC between servers that has only numbers, by which they may learn of commits."""
        return self._replication.numeric_rpc

    def restart(self, lane: str, when: float, last_calls: float = 0.0) -> None:
        """Note a restart. Calls of the old process may still begin for `last_calls` seconds."""
        has_disk = self._task.lab == "6c"
        has_promised_nothing = self._is_exact and lane not in self._speakers
        forgets = not has_disk and not has_promised_nothing
        if forgets and self._is_exact:
            self._lives.restart(lane, when)
        elif forgets:
            # It is not known which of its two processes a call is of, so leave its terms out.
            self.floor = self.highest_term
            self._last_unclear_restart = when
        self._started[lane] = when + last_calls
        self._terms.restart(lane, has_disk)
        self._replication.restart(lane, forgets)

    def excuse_delay(self, lane: str, until: float) -> None:
        """Note that a server is held up, so that it may be late to act on what it has learned."""
        self._terms.pause(lane, until)
        self._replication.excuse_delay(lane)

    def allow_self_calls(self) -> None:
        """Note that candidates ask themselves by a call, which any delay can let another pass."""
        self._rules.remove(elections.votes_of_candidates)
        self._terms.asks_itself = True

    def skip_logs(self, why: str) -> None:
        """Judge only terms and elections. `why` says so to the user, in whole sentences."""
        self._why_no_logs = why

    def notes(self, now: float) -> Iterator[str]:
        """Yield what is not judged now, and what looks wrong but is not proven to be."""
        yield from self.gaps()
        yield from self._replication.notes(now)
        if self._last_unclear_restart:
            yield f"{_FORGOTTEN} So only the elections after term {self.floor} are judged."
        elif self._lives.has_restarts:
            yield f"{_FORGOTTEN} So it is held only to what it has done since its restart."

    def gaps(self) -> Iterator[str]:
        """Yield a sentence for each rule that these calls have kept from being judged."""
        for term, voter in self._lives.excused.items():
            yield (
                f"Term {term} has two leaders. That breaks no rule of lab {self._task.lab}, since"
                f" {voter} has forgotten its vote of that term at a restart."
            )
        if self._reused_term:
            yield (
                f"A restarted server has voted in term {self._reused_term}. That election is not"
                f" judged, since only those of the {_TERMS} highest terms are."
            )
        if self._why_no_logs:
            yield self._why_no_logs
        yield from self._replication.gaps()

    def read(self, batch: Batch) -> Violations:
        """Take the calls that have begun or ended, and yield the violations that they show."""
        self._note_speakers(batch)
        begun = list(self.between_servers(batch.begun))
        for _, request in begun:
            self._in_flight[request.call] = request
            self.highest_term = max(self.highest_term, request.term)
            if request.call.began < self._last_unclear_restart:
                # The server may have voted in this term.
                self.floor = max(self.floor, request.term)
        ended = []
        for call in batch.ended:
            if call in self._in_flight:
                request = self._in_flight.pop(call)
                name = self._task.names[call.method]
                ended.append((name, request))
                self._note_reused_term(name, request)
        yield from self._judge_terms(batch, begun, ended)
        new_terms = [request.term for name, request in ended if self._keep(name, request)]
        if new_terms:
            yield from self._judge_elections(min(new_terms))
        if self._task.lab != "6" and not self._why_no_logs:
            yield from self._replication.read(batch, begun, ended)

    def between_servers(self, calls: list[Call]) -> Iterator[tuple[str, Sent]]:
        """Yield each RequestVote and AppendEntries among these calls, with that name."""
        for call in calls:
            name = self._task.names.get(call.method, "")
            if name not in (VOTE, APPEND) or call.sender == CLIENT or not call.request:
                continue
            if name == APPEND or not is_pre_vote(call):
                yield name, sent(number_of(call.sender), number_of(call.receiver), call)

    def _note_speakers(self, batch: Batch) -> None:
        for call in batch.begun:
            self._speakers.add(call.sender)
        for call in batch.ended:
            if call.answered and call.sender != CLIENT:
                self._speakers.add(call.receiver)

    def _note_reused_term(self, name: str, request: Sent) -> None:
        """The terms begin again once a majority has restarted, but the floor stays where it is."""
        is_unjudged_vote = name == VOTE and request.term <= self.floor and request.result
        if is_unjudged_vote and self._lives.of_receiver(request).restarts:
            self._reused_term = request.term

    def _is_current(self, lane: str, call: Call) -> bool:
        """Tell whether a call is from after a server's last restart."""
        return call.began > self._started[lane]

    def _judge_terms(
        self, batch: Batch, begun: list[tuple[str, Sent]], ended: list[tuple[str, Sent]]
    ) -> Violations:
        for call in batch.begun:
            if call.request and self._task.names.get(call.method) == "Suspend":
                seconds = next(iter(numbers(call.request)), 0)
                self._terms.suspend(call.receiver, call.began + seconds + _WAKING)
        for name, request in begun:
            call = request.call
            if not call.is_copy and self._is_current(call.sender, call) and read_sent(call):
                yield from self._terms.sent(name, request)
        for name, request in ended:
            call = request.call
            is_current = call.delivered > self._started[call.receiver]
            if call.answered and is_current and read_sent(call):
                yield from self._terms.answered(name, request)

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
        sender = self._lives.of_sender(request)
        receiver = self._lives.of_receiver(request)
        group = name, sender, receiver, result, is_stale, call.is_copy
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
        self._count_elections()
        if self._is_exact:  # Then earlier terms can only explain a violation, and that is rare.
            latest = self._elections_after(lowest_new_term - 1)
            if not any(next(self._lives.judge(rule, latest), None) for rule in self._rules):
                return
        elections_after = functools.cache(self._elections_after)  # Most rules get the same terms.
        for rule in self._rules:
            # A rule tells of its first violation, so it gets the terms after the last one.
            seen = elections_after(self._broken.get(rule, self.floor))
            if violation := next(self._lives.judge(rule, seen), None):
                self._broken[rule] = _last_term(violation, seen.votes + seen.beats)
                yield elections.first_broken(violation)

    def _count_elections(self) -> None:
        """Count the new terms that have a leader."""
        for term in sorted(self._kept):
            names = (name for name, *_ in self._kept[term])
            if term > self._last_led_term and APPEND in names:
                self._last_led_term = term
                self.coverage.elections += 1
                self.coverage.note(Requirement.MAJORITY, Requirement.ONE_LEADER)

    def _elections_after(self, last_term: int) -> Elections:
        requests: list[Sent] = []
        for term, groups in self._kept.items():
            if term > last_term:
                for alike in groups.values():
                    requests += alike
        requests.sort(key=lambda request: request.call.began)
        return Elections(self._size, self._task.names, requests, self._stray)


def _last_term(violation: Violation, requests: list[Sent]) -> int:
    """Return the highest term among the calls that show a violation."""
    return max(request.term for request in requests if request.call in violation.evidence)
