"""Hold each server of lab 6b to what it has said about its log (R7, R9, R10).

A log cannot be seen. But a server that sends an entry, or answers True to it, claims to have that
entry and all before it, and only a later leader can take them away.
"""

from collections import defaultdict, deque

from labtools.records.calls import Call
from labtools.rules.coverage import Coverage
from labtools.rules.messages import numbers, stated_result
from labtools.rules.raft_entries import Append, Entry, first_arrivals
from labtools.rules.requests import Sent
from labtools.rules.specs import lab6b as spec
from labtools.rules.violations import Requirement, Violation, Violations

_TERMS = 10  # the latest, of which a server's claims are kept
_SAVES_LOG = "a follower saves its log before it returns True, and loads it at a restart (R5)"


class Logs:
    """The claims of each server, and the entries that leaders have called committed."""

    def __init__(self, size: int, coverage: Coverage) -> None:
        self.size = size
        self._coverage = coverage
        self.committed: dict[int, Entry] = {}  # by index
        self.has_lost = False  # Committed entries may be gone, so stores may differ from now on.
        self._forgetful: set[str] = set()  # the servers that have restarted without a disk
        # The servers that may get entries by an RPC that the task lacks, such as a snapshot.
        self.snapshot_receivers: set[str] = set()
        self._commit: Append | None = None  # the request that has committed the last entry
        self._claims: dict[str, dict[int, tuple[Entry, Append]]] = defaultdict(dict)  # by term
        self._saved: set[Call] = set()  # of the claims that have had to outlast a restart
        self._shortest: dict[str, Append] = {}  # that each server has accepted since its last claim
        # By candidate: the latest votes that it was given.
        self._votes: dict[str, deque[Sent]] = defaultdict(lambda: deque(maxlen=size))
        # By receiver and term: the first AppendEntries that has arrived, and those that yet may.
        self._first_requests: dict[str, dict[int, list[Call]]] = defaultdict(dict)
        self.empty_log_index: int | None = None  # the last index that an empty log reports

    @property
    def may_forget(self) -> bool:
        """Whether a server without a disk has restarted, so that the task allows a loss."""
        return bool(self._forgetful)

    def restart(self, lane: str, has_disk: bool = False) -> None:
        claims = self._claims.pop(lane, {})
        if has_disk:
            # A leader may send an entry before it saves it, so keep only what it has accepted.
            self._claims[lane] = {
                term: (entry, append)
                for term, (entry, append) in claims.items()
                if append.call.sender != lane
            }
            self._saved.update(append.call for _, append in self._claims[lane].values())
        else:
            self._forgetful.add(lane)

    def holders(self, entry: Entry, when: float) -> set[str]:
        return entry.holders(when) | self.snapshot_receivers

    # AppendEntries

    def sent(self, append: Append) -> Violations:
        """Take a request that has begun."""
        call = append.call
        # Even without entries it may cut a log: some delete a previous entry that differs.
        by_term = self._first_requests[call.receiver]
        by_term[append.term] = first_arrivals(by_term.get(append.term, []), call)
        if not append.last or self.has_lost:
            return
        path = self._path_to_judge(append)
        if conflicting := self._first_conflict(path):
            yield from self._judge_conflict(conflicting, append)
            return
        last_committed = next(reversed(self.committed), 0)
        newly_committed = {
            entry.index: entry for entry in path if last_committed < entry.index <= append.commit
        }
        if newly_committed:
            self.committed |= newly_committed
            self._commit = append

    def _path_to_judge(self, append: Append) -> list[Entry]:
        """Return a request's entries, and those before them from the last committed one on."""
        if not append.last:
            return []
        last_committed = next(reversed(self.committed), 0)
        previous_index = append.last.index - len(append.entries)
        path = list(append.last.back_to(min(last_committed, previous_index) - 1))
        path.reverse()
        return path

    def _first_conflict(self, path: list[Entry]) -> Entry | None:
        conflicts = (entry for entry in path if self.committed.get(entry.index, entry) != entry)
        return next(conflicts, None)

    def _judge_conflict(self, conflicting: Entry, append: Append) -> Violations:
        """Judge a request that has another entry at the index of a committed one."""
        assert self._commit
        is_old_leader = append.term < self._commit.term and append.commit < conflicting.index
        if is_old_leader and append.call.sender not in self._forgetful:
            return  # It can commit nothing, unless a forgetful server follows it; see `answered`.
        self.has_lost = True
        if not self.may_forget:
            yield self._loss(self.committed[conflicting.index], conflicting, append)

    def _loss(self, lost: Entry, conflicting: Entry, append: Append) -> Violation:
        """Blame the new leader if it has had the lost entry, or else a voter that has."""
        assert self._commit
        server = append.call.sender
        call = append.call
        evidence = [_arrival_of(lost), self._commit.call, call]
        seen = f"{lost.title} is committed, but {server} leads with {conflicting.title}"
        votes = [vote for vote in self._votes[server] if vote.term == append.term]
        wrong = [vote.call for vote in votes if _has_had(vote.call.receiver, lost, vote.call)]
        if wrong and not _has_had(server, lost, call):
            call = wrong[0]
            server = call.receiver
            evidence.append(call)
            seen += f"; {server} has had the committed entry, and has voted for that leader"
            if any(claim.call in self._saved for _, claim in self._claims[server].values()):
                seen += ". It may have lost the entry at its restart"
        expected = "every later leader has each committed entry (see also R9)"
        return Violation(Requirement.KEEP_COMMITTED, server, call, expected, seen, evidence)

    def answered(self, append: Append) -> Violations:
        """Take a request that has got its reply."""
        call = append.call
        lane = call.receiver
        result = stated_result(call.reply)
        if result and lane in self._forgetful and self._first_conflict(self._path_to_judge(append)):
            self.has_lost = True
        if not append.previous or self.has_lost:
            return
        if lane not in self.snapshot_receivers:
            self._coverage.note(Requirement.PREVIOUS_ENTRY)
        if result and lane not in self.holders(append.previous, call.answered):
            seen = f"{lane} has returned True, though it never got {append.previous.name}"
            yield Violation(
                Requirement.PREVIOUS_ENTRY,
                server=lane,
                call=call,
                expected="False from a follower without the previous entry",
                seen=seen,
                evidence=[call],
            )
        if append.term not in self._claims[lane]:
            return
        entry, claim = self._claims[lane][append.term]
        is_earlier = claim.call.sender == call.sender and claim.call.answered < call.delivered
        if is_earlier and append.previous.index <= entry.index:
            self._note_use_of(claim, Requirement.KEEP_CONFIRMED)
            if append.is_mismatch:
                yield self._refusal_of_confirmed(append, append.previous, entry, claim)

    def _note_use_of(self, claim: Append, requirement: Requirement) -> None:
        """Note that a server is held to a claim, perhaps to one from before its restart."""
        self._coverage.note(Requirement.SAVED_LOG if claim.call in self._saved else requirement)

    def _refusal_of_confirmed(
        self, refused: Append, previous: Entry, confirmed: Entry, claim: Append
    ) -> Violation:
        """Explain a False to a request whose previous entry the follower has confirmed.

        Either that entry is gone, or the follower has compared wrongly. The calls between tell.
        """
        call = refused.call
        lane = call.receiver
        evidence = [claim.call, call]
        seen = f"{lane} has returned True for its log up to {confirmed.name}, and then"
        seen += f" False to a request that follows entry {previous.index}"
        requirement = Requirement.KEEP_CONFIRMED
        expected = "a follower replaces entries that conflict, and keeps all others"
        shortest = self._shortest.get(lane)
        if claim.call in self._saved:
            requirement = Requirement.SAVED_LOG
            expected = _SAVES_LOG
        elif shortest and shortest.last_index < previous.index:
            evidence.insert(1, shortest.call)
        elif previous is not confirmed or self._has_had_before(lane, previous, claim):
            # It was not the last entry to be stored, and no request since has ended before it.
            requirement = Requirement.PREVIOUS_ENTRY
            expected = "True from a follower whose entry at the previous index has the previous"
            expected += " term, also if more entries follow"
        else:
            expected += "; it then finds each of them as a previous entry (R7)"
        return Violation(requirement, lane, call, expected, seen, evidence)

    def _has_had_before(self, lane: str, entry: Entry, claim: Append) -> bool:
        """Tell whether a server has had an entry already when it accepted this request."""
        claims = self._claims[lane]
        earlier_term = max((term for term in claims if term < claim.term), default=0)
        earlier_log = claims[earlier_term][0].back_to(entry.index - 1) if earlier_term else ()
        return entry is claim.previous or entry in earlier_log

    def claim(self, lane: str, append: Append) -> None:
        """Note that a server has sent or accepted a request."""
        claims = self._claims[lane]
        entry, claim = claims.get(append.term, (None, append))
        index = entry.index if entry else 0
        is_renewed = claim.call in self._saved and append.last_index == index
        if append.last and (append.last.index > index or is_renewed or not entry):
            claims[append.term] = append.last, append
            self._shortest.pop(lane, None)
        elif append.last_index <= self._shortest.get(lane, append).last_index:
            self._shortest[lane] = append
        if len(claims) > _TERMS:
            del claims[min(claims)]

    # RequestVote

    def asked(self, vote: Sent) -> Violations:
        """Take a request that has begun: it tells where the candidate's log ends."""
        call = vote.call
        end = self.end_in(vote)
        if not end:
            return
        claimed = self._claimed(call.sender, vote.term, call.began)
        if not claimed:
            return
        last_index, last_term = end
        entry, claim = claimed
        self._note_use_of(claim, Requirement.KEEP_COMMITTED)
        if last_index < entry.index or last_term < entry.term:
            seen = f"{call.sender} has had {entry.name}, but asks for votes with a log that"
            seen += f" ends at index {last_index}, term {last_term}"
            is_first_of_term = not entry.before or entry.before.term < entry.term
            if is_first_of_term and end == (entry.index - 1, entry.term):
                seen += ". That is this entry's term, so perhaps only the index is 1 too low"
            requirement = Requirement.KEEP_COMMITTED
            expected = "a log loses only conflicting entries (R9), and RequestVote names its end"
            if claim.call in self._saved:
                requirement = Requirement.SAVED_LOG
                expected = _SAVES_LOG
            yield Violation(requirement, call.sender, call, expected, seen, [claim.call, call])

    def granted(self, vote: Sent) -> Violations:
        """Take a request that has got True."""
        call = vote.call
        self._votes[call.sender].append(vote)
        end = self.end_in(vote)
        if not end:
            return
        last_index, last_term = end
        claimed = self._claimed(call.receiver, vote.term, call.answered)
        if not claimed:
            return
        entry, claim = claimed
        if self._may_grant(entry, vote, end, index_first=False):
            return
        compares_index_first = self._may_grant(entry, vote, end, index_first=True)
        requirement = Requirement.KEEP_COMMITTED
        expected = "no vote for an older log"
        voted = f"has voted for {call.sender}, whose log ends at index {last_index},"
        voted += f" term {last_term}"
        seen = f"{call.receiver} has {entry.name}, but {voted}"
        if claim.call in self._saved:  # The vote may be right for what is left of its log.
            if compares_index_first:  # The task allows that, so later calls must show a loss.
                return
            expected += ", and no entry is lost at a restart (R3 of lab 6c)"
            seen = f"{call.receiver} had {entry.name} before its restart, but {voted}."
            seen += " It has lost that entry, or compares the logs wrongly"
        elif compares_index_first:
            requirement = Requirement.TERM_FIRST
            expected += ", even a longer one, as it can replace committed entries."
            expected += " Comparing the index first costs no points in `labs check`."
        yield Violation(requirement, call.receiver, call, expected, seen, [claim.call, call])

    def _may_grant(self, last: Entry, vote: Sent, end: tuple[int, int], index_first: bool) -> bool:
        log = (spec.Entry(last.term),) * last.index  # Only its end matters for a vote.
        request = spec.RequestVote(vote.term, vote.sender, *end)
        voter = spec.Server(self.size, index_first=index_first, log=log)
        allowed = voter.request_vote(request)
        return any(result for _, result, _ in allowed)

    def end_in(self, vote: Sent) -> tuple[int, int] | None:
        """Return the index and the term of a candidate's last entry. The first one has none."""
        values = numbers(vote.call.requests[0])
        if len(values) < 4:
            return None
        last_index, last_term = values[2:4]
        if self.empty_log_index is None:
            self.empty_log_index = last_index
        return last_index - self.empty_log_index, last_term

    def _claimed(self, lane: str, term: int, when: float) -> tuple[Entry, Append] | None:
        """Return a server's last claim before a term, unless a later leader may have undone it."""
        claims = self._claims[lane]
        claim_term = max((earlier for earlier in claims if earlier < term), default=0)
        requests = self._first_requests[lane].items()
        later = (call for sent_term, calls in requests if sent_term > claim_term for call in calls)
        is_undone = any(0 < call.delivered <= when for call in later)
        return None if is_undone or self.has_lost else claims.get(claim_term)


def _has_had(lane: str, entry: Entry, before: Call) -> bool:
    """Tell whether a server has certainly had an entry before a call began."""
    accepted = (call for call in entry.carriers.get(lane, ()) if stated_result(call.reply))
    has_sent = lane == entry.first.sender and entry.first.began < before.began
    return has_sent or any(call.answered < before.began for call in accepted)


def _arrival_of(entry: Entry) -> Call:
    """Return a request that has brought an entry to a follower, or else the first that had it."""
    calls = (call for carriers in entry.carriers.values() for call in carriers)
    return next((call for call in calls if call.delivered), entry.first)
