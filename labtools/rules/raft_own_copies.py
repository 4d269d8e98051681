"""Hold a leader of lab 6c to the entries for which it has counted its own copy (R4).

A leader may send an entry before it has saved it, and even commit it, if its followers alone are a
majority. Otherwise the commit says that the entry is on its disk. No later leader removes a
committed entry, so the server must have it after every restart.
"""

from labtools.records.calls import Call
from labtools.rules.coverage import Coverage
from labtools.rules.raft_commits import Commits, Counted
from labtools.rules.raft_entries import Append
from labtools.rules.violations import Requirement, Violation, Violations


class OwnCopies:
    def __init__(self, commits: Commits, coverage: Coverage) -> None:
        self._commits = commits
        self._coverage = coverage
        self._due: dict[str, Counted] = {}  # by server: its last such entry before its restart

    def restart(self, lane: str) -> None:
        if counted := self._commits.own_copies.get(lane):
            self._due[lane] = counted

    def asked(self, vote: Call, last_index: int) -> Violations:
        """Take a RequestVote that has begun, and the index at which its sender's log ends."""
        counted = self._due.get(vote.sender)
        if not counted:
            return
        self._coverage.note(Requirement.SAVED_OWN_COPY)
        if last_index < counted.entry.index:
            yield self._loss(vote.sender, vote, f"its log ends at index {last_index}")

    def answered(self, append: Append) -> Violations:
        """Take an AppendEntries that has got its reply."""
        lane = append.call.receiver
        counted = self._due.get(lane)
        if not counted or append.previous is not counted.entry:
            return
        self._coverage.note(Requirement.SAVED_OWN_COPY)
        if append.is_mismatch:
            yield self._loss(lane, append.call, "it refuses a request that follows that entry")

    def _loss(self, lane: str, call: Call, sign: str) -> Violation:
        counted = self._due.pop(lane)
        return Violation(
            Requirement.SAVED_OWN_COPY,
            server=lane,
            call=call,
            expected="a leader saves an entry before it counts its own copy towards a majority,"
            " and loads it at a restart (R5)",
            seen=f"{lane} has committed {counted.entry.title}, for which it needed its own copy,"
            f" but after its restart {sign}",
            evidence=[counted.call, call],
        )
