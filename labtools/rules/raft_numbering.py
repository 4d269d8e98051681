"""Notice a leader whose previous index does not say where its entries belong (R3 of lab 6b).

Some programs count from 0, and send the previous index 0 both for no entry and for the first one.
Their followers tell the two apart in another way, so all logs may be right. But the other rules get
each index wrong, and would report a harm that has not happened. The wrong index is then reported
in the place of that harm. It is never reported alone, since such a program may pass.

Only the first entries of a run are examined. Once a program has numbered those correctly, two
entries at one index mean that one has really been replaced.
"""

from labtools.records.calls import Call
from labtools.rules.messages import numbers
from labtools.rules.raft_entries import Append, Entry, entry_texts, named_term
from labtools.rules.requests import Sent
from labtools.rules.violations import Requirement, Violation, Violations

_NEED_NO_INDEX = Requirement.SEND_ENTRIES, Requirement.READ_WRITTEN, Requirement.CONFIRM_BY_MAJORITY


class Numbering:
    """Reads each request before the rules of logs do."""

    def __init__(self) -> None:
        self.is_reported = False
        self._is_distrusted = False  # Another run has shown a wrong index.
        self._is_settled = False  # Later requests can no longer show how the program counts.
        self._violation: Violation | None = None
        self._highest = 0  # the index of the last entry that any request has carried
        # By leader and term: the entries that it has sent, by index, each with its first request.
        self._sent: dict[tuple[str, int], dict[int, tuple[Entry, Call]]] = {}
        # By candidate and term: a RequestVote, and the last index in it.
        self._candidacies: dict[tuple[str, int], tuple[Call, int]] = {}
        self._accepted: dict[str, Append] = {}  # by follower: the first request with entries

    @property
    def mistake(self) -> str | None:
        """What has shown a wrong index. Empty if the program counts correctly; None if unknown."""
        if self._violation:
            return self._violation.seen
        return "" if self._is_settled else None

    def expect(self, mistake: str | None) -> None:
        """Take the `mistake` of a run without faults, which shows best how a program counts."""
        self._is_distrusted = bool(mistake)
        self._is_settled = mistake == ""

    def corrected(self, violations: Violations) -> Violations:
        """Yield these violations, but a wrong index in the place of those that rest on it."""
        for violation in violations:
            is_trusted = not (self._violation or self._is_distrusted)
            if is_trusted or violation.requirement in _NEED_NO_INDEX:
                yield violation
            elif self._violation and not self.is_reported:
                self.is_reported = True
                self._is_settled = True
                yield self._violation

    def forget(self) -> None:
        """Note the restart of a server without a disk, which may use a term and an index again."""
        self._is_settled = True

    def asked(self, vote: Sent, last_index: int) -> None:
        """Keep the first request of an election. A later one may be built after the win."""
        if not self._is_settled:
            self._candidacies.setdefault((vote.call.sender, vote.term), (vote.call, last_index))

    def accepted(self, append: Append) -> None:
        if self._is_settled:
            return
        if skipped := self._skipped_index(append):
            self._violation = skipped
            self._is_settled = bool(append.entries)  # Some do not check a heartbeat's index.
        if append.entries:
            self._accepted.setdefault(append.call.receiver, append)

    def sent(self, append: Append) -> None:
        if self._is_settled or append.call.is_copy:
            return
        if clash := self._clash_in_term(append) or self._clash_with_candidacy(append):
            self._violation = clash
            self._is_settled = True
        elif append.previous and append.previous.index == self._highest:
            self._violation = None  # So an odd heartbeat has not shown how it counts.
            self._is_settled = _has_only_new_entries(append, append.previous)
        else:
            self._violation = self._violation or self._short_heartbeat(append)
        if append.entries:
            self._highest = max(self._highest, append.last_index)

    def _clash_in_term(self, append: Append) -> Violation | None:
        """A leader never replaces an entry of its log, so one index has one entry in its term."""
        call = append.call
        sent = self._sent.setdefault((call.sender, append.term), {})
        for entry in append.entries:
            other, earlier = sent.setdefault(entry.index, (entry, call))
            # An entry of a later term shows that the sender is deposed, and has another log now.
            if other is not entry and entry.term == append.term:
                seen = f"by its previous indexes, {call.sender} sends both {other.title} and"
                seen += f" {entry.title} while it leads term {append.term}"
                return _violation(call, seen, earlier)
        return None

    def _clash_with_candidacy(self, append: Append) -> Violation | None:
        """A leader's own entries come after the log with which it has asked for votes."""
        call = append.call
        vote, last_index = self._candidacies.get((call.sender, append.term), (None, 0))
        own = next((entry for entry in append.entries if entry.term == append.term), None)
        if not vote or not own or own.index > last_index:
            return None
        request = call.requests[0]
        if named_term(entry_texts(request)[-1], request) is None:
            return None  # The entry's term is a guess, so it may be an older entry.
        seen = f"{call.sender} has asked for votes with a log that ends at index {last_index}, but"
        seen += f" by its previous index, its new entry is {own.title}"
        return _violation(call, seen, vote)

    def _short_heartbeat(self, append: Append) -> Violation | None:
        """Find one that has the term of the last confirmed entry, but the index before it."""
        call = append.call
        accepted = self._accepted.get(call.receiver)
        if append.entries or not accepted or accepted.term != append.term:
            return None
        last = accepted.entries[-1]
        previous_index, previous_term = numbers(call.requests[0])[2:4]
        is_short = (append.last_index + 1, previous_term) == (last.index, last.term)
        if not is_short or not 0 < accepted.call.returned < call.began:
            return None
        seen = f"{call.receiver} has confirmed {last.name}, but {call.sender} then sends no entry"
        seen += f" and the previous index {previous_index}, not {previous_index + 1}"
        return _violation(call, seen, accepted.call)

    def _skipped_index(self, append: Append) -> Violation | None:
        """Judge an accepted request. Some send -1 before the first entry, and 1 after it."""
        call = append.call
        first = self._accepted.get(call.receiver)
        index = append.last_index - len(append.entries)
        if not first or append.previous or index != first.last_index + 1:
            return None
        if first.term != append.term:
            # A new leader may have an entry that it has not sent, so this only confirms a doubt.
            return self._violation
        before, after = (numbers(request.requests[0])[2] for request in (first.call, call))
        seen = f"{call.sender} sends the previous index {after} where its earlier request has ended"
        seen += f" at index {before + len(first.entries)}"
        return _violation(call, seen, first.call)


def _has_only_new_entries(append: Append, previous: Entry) -> bool:
    """Tell whether a request adds to a log. Some send their whole log after any previous index."""
    earlier = {(entry.term, entry.text) for entry in previous.back_to(0)}
    carried = {(entry.term, entry.text) for entry in append.entries}
    return bool(carried) and earlier.isdisjoint(carried)


def _violation(call: Call, seen: str, earlier: Call) -> Violation:
    return Violation(
        Requirement.PREVIOUS_INDEX,
        server=call.sender,
        call=call,
        expected="each entry of a leader keeps an index of its own, and a request names the index"
        " just before its entries: 0 before the first entry, 1 before the second",
        seen=seen,
        evidence=[earlier, call],
    )
