"""Judge each confirmed read of lab 6c by what its server has heard since it arrived (R11, R12).

This needs no stale value: a read that is confirmed too soon is wrong also if its value is right.
"""

from collections import defaultdict

from labtools.records.calls import Call
from labtools.rules.coverage import Coverage
from labtools.rules.messages import stated_term
from labtools.rules.raft_commits import Commits
from labtools.rules.raft_entries import Append, Entry
from labtools.rules.requests import Sent
from labtools.rules.violations import Requirement, Violation, Violations


class _Read:
    """A GetVal in flight, and what has been sent since it began."""

    def __init__(self, call: Call) -> None:
        self.call = call
        self.requests: list[Sent] = []  # RequestVote and AppendEntries of its server
        self.new_entries: list[Entry] = []  # of any leader
        self.is_passed_on = False  # Its server has called a peer in some other way.


class Reads:
    def __init__(self, size: int, commits: Commits, coverage: Coverage) -> None:
        self._size = size
        self._coverage = coverage
        self._commits = commits
        self._in_flight: dict[Call, _Read] = {}

    def begin(self, read: Call) -> None:
        self._in_flight[read] = _Read(read)

    def sent(self, request: Sent) -> None:
        """Take a RequestVote or an AppendEntries that has begun."""
        for read in self._reads_at(request.call.sender):
            read.requests.append(request)

    def appended(self, append: Append) -> None:
        for read in self._in_flight.values():
            read.new_entries += [entry for entry in append.entries if entry.first is append.call]

    def asked_a_peer(self, lane: str) -> None:
        """Note a call by which a server may have a read answered, or confirmed, elsewhere."""
        for read in self._reads_at(lane):
            read.is_passed_on = True

    def is_passed_on(self, call: Call) -> bool:
        return call in self._in_flight and self._in_flight[call].is_passed_on

    def forget(self, call: Call) -> None:
        """Take a call that has ended, and that cannot be judged."""
        self._in_flight.pop(call, None)

    def end(self, call: Call, is_confirmed: bool) -> Violations:
        """Take a GetVal that has got its reply, or has failed."""
        read = self._in_flight.pop(call, None)
        if not read or read.is_passed_on or not is_confirmed:
            return
        if self._size == 1 or not self._commits.is_judged:
            return
        self._coverage.reads += 1
        self._coverage.note(Requirement.CONFIRM_BY_MAJORITY, Requirement.CONFIRM_AFTER_COMMIT)
        # A read may go through the log, and any later entry proves as much as its own.
        later = (entry for entry in read.new_entries if entry.first.began >= call.delivered)
        if any(map(self._commits.allows, later)):
            return
        lane = call.receiver
        answers = _answers(read)
        # A slow handler may reply when its server is in a later term, so any term will do.
        terms = [term for term, peers in answers.items() if len(peers) >= self._size // 2]
        if any(self._commits.has_committed(lane, term) for term in terms):
            return
        term = max(answers, key=lambda term: len(answers[term]), default=0)
        calls = list(answers[term].values())
        if not terms:
            yield Violation(
                Requirement.CONFIRM_BY_MAJORITY,
                server=lane,
                call=call,
                expected=f"a leader confirms a read when {self._size // 2 + 1} of {self._size}"
                " servers have answered requests of its term that it sent after the read came",
                seen=f"{lane} has confirmed a read with {len(calls) + 1} of {self._size} servers,"
                " itself included",
                evidence=[*calls, call],
            )
        else:
            yield Violation(
                Requirement.CONFIRM_AFTER_COMMIT,
                server=lane,
                call=call,
                expected="a leader confirms reads only when it has committed an entry of its term",
                seen=f"{lane} has confirmed a read in term {term}, though no entry of that term"
                " has reached a majority",
                evidence=[*calls, call],
            )

    def _reads_at(self, lane: str) -> list[_Read]:
        return [read for call, read in self._in_flight.items() if call.receiver == lane]


def _answers(read: _Read) -> dict[int, dict[str, Call]]:
    """Return, by term and peer, a call that was made and answered while a server had the read."""
    answers: dict[int, dict[str, Call]] = defaultdict(dict)
    for request in read.requests:
        call = request.call
        is_timely = read.call.delivered <= call.began < call.returned <= read.call.answered
        is_followed = (stated_term(call.reply) or 0) <= request.term
        if is_timely and call.answered and is_followed and call.receiver != call.sender:
            answers[request.term].setdefault(call.receiver, call)
    return answers
