"""Hold each server of lab 6b to what it has said about its log (R4, R7, R9, R10).

A log cannot be seen. But a server that sends an entry, or answers True to it, claims to have that
entry and all before it, and only a later leader can take them away.
"""

from collections import defaultdict

from labtools.records.calls import Call
from labtools.rules.messages import numbers, stated_result, stated_term
from labtools.rules.raft_copies import Copies
from labtools.rules.raft_entries import Append, Entry
from labtools.rules.requests import Sent
from labtools.rules.specs import lab6b as spec
from labtools.rules.violations import Requirement, Violation, Violations

_TERMS = 10  # the latest, of which a server's claims are kept


class Logs:
    """The claims of each server, and the entries that leaders have called committed."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.committed: dict[int, Entry] = {}  # by index
        self.has_lost = False  # Committed entries may be gone, so stores may differ from now on.
        self.excuse = ""  # why the task would allow that
        self.compares_index_first = False  # A vote has shown that beyond doubt.
        # The servers that may get entries by an RPC that the task lacks, such as a snapshot.
        self.snapshot_receivers: set[str] = set()
        self._commit: Append | None = None  # the request that has committed the last entry
        self._copies = Copies(size)
        self._highest_term = 0  # of a leader
        # By index, until a request tells of the commit: an entry, its SetVal that has returned
        # True, and the highest term at that time.
        self._promised: dict[int, tuple[Entry, Call, int]] = {}
        self._claims: dict[str, dict[int, tuple[Entry, Append]]] = defaultdict(dict)  # by term
        # By receiver and term: when the first AppendEntries began that may have arrived.
        self._first_requests: dict[str, dict[int, float]] = defaultdict(dict)
        self.empty_log_index: int | None = None  # the last index that an empty log reports

    def restart(self, lane: str, has_disk: bool = False) -> None:
        claims = self._claims.pop(lane, {})
        if has_disk:
            # A leader may send an entry before it saves it, so keep only what it has accepted.
            self._claims[lane] = {
                term: (entry, append)
                for term, (entry, append) in claims.items()
                if append.call.sender != lane
            }
        else:
            self.excuse = "a restart"

    def holders(self, entry: Entry, when: float) -> set[str]:
        return entry.holders(when) | self.snapshot_receivers

    def promise(self, entry: Entry, write: Call) -> None:
        """Note that a client has been told of an entry's commit."""
        if entry.index not in self.committed:
            self._promised.setdefault(entry.index, (entry, write, self._highest_term))

    # AppendEntries

    def sent(self, append: Append) -> Violations:
        """Take a request that has begun."""
        call = append.call
        self._highest_term = max(self._highest_term, append.term)
        # Even without entries it may cut a log: some delete a previous entry that differs.
        if call.delivered or not call.done:
            self._first_requests[call.receiver].setdefault(append.term, call.began)
        if not append.last or self.has_lost:
            return
        last_committed = next(reversed(self.committed), 0)
        previous_index = append.last.index - len(append.entries)
        path = list(append.last.back_to(min(last_committed, previous_index) - 1))
        path.reverse()
        for entry in path:
            if self.committed.get(entry.index, entry) != entry:
                yield from self._judge_conflict(entry, append)
                return
        yield from self._judge_promises(path, append)
        newly_committed = {
            entry.index: entry for entry in path if last_committed < entry.index <= append.commit
        }
        if newly_committed:
            self.committed |= newly_committed
            self._commit = append
            for index in newly_committed:
                self._promised.pop(index, None)

    def _judge_conflict(self, conflicting: Entry, append: Append) -> Violations:
        """Judge a request that has another entry at the index of a committed one."""
        assert self._commit
        is_old_leader = append.term < self._commit.term and append.commit < conflicting.index
        if self.excuse:
            self.has_lost = True
        elif not is_old_leader:
            self.has_lost = True
            lost = self.committed[conflicting.index]
            commit = self._commit.call
            if copied := self._copies.too_late(lost):
                yield _figure_8(lost, copied, commit, conflicting, append)
                return
            seen = f"{_named(lost)} is committed, but {append.call.sender} leads with"
            seen += f" {_named(conflicting)}"
            yield Violation(
                Requirement.KEEP_COMMITTED,
                server=append.call.sender,
                call=append.call,
                expected="every later leader has each committed entry (see also R4 and R9)",
                seen=seen,
                evidence=[_arrival_of(lost), commit, append.call],
            )

    def _judge_promises(self, path: list[Entry], append: Append) -> Violations:
        """A leader may tell only its client of a commit, and lose its place before a heartbeat."""
        for conflicting in path:
            if conflicting.index not in self._promised:
                continue
            lost, write, term = self._promised[conflicting.index]
            is_lost = conflicting is not lost and append.term > term and not self.excuse
            if not is_lost:
                continue
            if copied := self._copies.too_late(lost):
                self.has_lost = True
                yield _figure_8(lost, copied, write, conflicting, append)
                return

    def answered(self, append: Append) -> Violations:
        """Take a request that has got its reply."""
        call = append.call
        lane = call.receiver
        result = stated_result(call.reply)
        if result:
            self._copies.accepted(append)
        if not append.previous or self.has_lost:
            return
        if result and lane not in self.holders(append.previous, call.answered):
            seen = f"{lane} has returned True, though it never got {_named(append.previous)}"
            yield Violation(
                Requirement.PREVIOUS_ENTRY,
                server=lane,
                call=call,
                expected="False from a follower without the previous entry",
                seen=seen,
                evidence=[call],
            )
        is_mismatch = result is False and stated_term(call.reply) == append.term
        if is_mismatch and append.term in self._claims[lane]:
            entry, claim = self._claims[lane][append.term]
            is_earlier = claim.call.sender == call.sender and claim.call.answered < call.delivered
            if is_earlier and append.previous.index <= entry.index:
                seen = f"{lane} has returned True for its log up to {_named(entry)}, and then"
                seen += f" False to a request that follows entry {append.previous.index}"
                yield Violation(
                    Requirement.KEEP_CONFIRMED,
                    server=lane,
                    call=call,
                    expected="a follower replaces entries that conflict, and keeps all others",
                    seen=seen,
                    evidence=[claim.call, call],
                )

    def claim(self, lane: str, append: Append) -> None:
        """Note that a server has sent or accepted a request."""
        claims = self._claims[lane]
        if append.last and (
            append.term not in claims or claims[append.term][0].index < append.last.index
        ):
            claims[append.term] = append.last, append
        if len(claims) > _TERMS:
            del claims[min(claims)]

    # RequestVote

    def asked(self, vote: Sent) -> Violations:
        """Take a request that has begun: it tells where the candidate's log ends."""
        call = vote.call
        end = self._end_in(vote)
        if not end:
            return
        claimed = self._claimed(call.sender, vote.term, call.began)
        if not claimed:
            return
        last_index, last_term = end
        entry, claim = claimed
        if last_index < entry.index or last_term < entry.term:
            seen = f"{call.sender} has had {_named(entry)}, but asks for votes with a log that"
            seen += f" ends at index {last_index}, term {last_term}"
            yield Violation(
                Requirement.KEEP_COMMITTED,
                server=call.sender,
                call=call,
                expected="a log loses only conflicting entries (R9), and RequestVote names its end",
                seen=seen,
                evidence=[claim.call, call],
            )

    def granted(self, vote: Sent) -> Violations:
        """Take a request that has got True."""
        call = vote.call
        end = self._end_in(vote)
        if not end:
            return
        last_index, last_term = end
        claimed = self._claimed(call.receiver, vote.term, call.answered)
        if not claimed:
            had = [entry for entry, _ in self._claims[call.receiver].values()]
            if any(last_index > entry.index and last_term < entry.term for entry in had):
                self.excuse = self.excuse or "a vote that may have compared the index first"
            return
        entry, claim = claimed
        if self._may_grant(entry, vote, end, index_first=False):
            return
        if self._may_grant(entry, vote, end, index_first=True):
            self.excuse = "a vote that compared the index first"
            self.compares_index_first = True
        else:
            seen = f"{call.receiver} has {_named(entry)}, but has voted for {call.sender}, whose"
            seen += f" log ends at index {last_index}, term {last_term}"
            yield Violation(
                Requirement.KEEP_COMMITTED,
                server=call.receiver,
                call=call,
                expected="no vote for an older log",
                seen=seen,
                evidence=[claim.call, call],
            )

    def _may_grant(self, last: Entry, vote: Sent, end: tuple[int, int], index_first: bool) -> bool:
        log = (spec.Entry(last.term),) * last.index  # Only its end matters for a vote.
        request = spec.RequestVote(vote.term, vote.sender, *end)
        voter = spec.Server(self.size, index_first=index_first, log=log)
        allowed = voter.request_vote(request)
        return any(result for _, result, _ in allowed)

    def _end_in(self, vote: Sent) -> tuple[int, int] | None:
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
        is_undone = any(sent_term > claim_term and began < when for sent_term, began in requests)
        return None if is_undone or self.has_lost else claims.get(claim_term)


def _figure_8(
    lost: Entry, copied: Append, commit: Call, conflicting: Entry, append: Append
) -> Violation:
    """Explain the loss of an entry that was committed by counting its copies in a later term."""
    write = f" ({'='.join(lost.write)[:40]})" if lost.write else ""
    return Violation(
        Requirement.COMMIT_IN_OWN_TERM,
        server=copied.call.sender,
        call=commit,
        expected="a leader counts copies only for an entry of its own term, since a later leader"
        " can still replace an older one (Figure 8 of the paper)",
        seen=f"{copied.call.sender} has committed {_named(lost)}{write}, which reached a majority"
        f" only in term {copied.term}; now {append.call.sender} leads with {_named(conflicting)}"
        " instead",
        evidence=[copied.call, commit, append.call],
    )


def _arrival_of(entry: Entry) -> Call:
    """Return a request that has brought an entry to a follower, or else the first that had it."""
    calls = (call for carriers in entry.carriers.values() for call in carriers)
    return next((call for call in calls if call.delivered), entry.first)


def _named(entry: Entry) -> str:
    return f"entry {entry.index} of term {entry.term}"
