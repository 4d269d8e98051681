"""Hand each call of labs 6b and 6c to the rules of logs, commits, stores and reads."""

from collections.abc import Callable, Iterator

from labtools.records.batch import CLIENT, Batch
from labtools.records.calls import Call
from labtools.rules.coverage import Coverage
from labtools.rules.messages import has_only_numbers
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.raft_commits import Commits
from labtools.rules.raft_entries import Append, Entries
from labtools.rules.raft_logs import Logs
from labtools.rules.raft_numbering import Numbering
from labtools.rules.raft_order import Order
from labtools.rules.raft_own_copies import OwnCopies
from labtools.rules.raft_placeholders import Placeholders
from labtools.rules.raft_reads import Reads
from labtools.rules.raft_sessions import Sessions
from labtools.rules.raft_store import Store
from labtools.rules.requests import Sent
from labtools.rules.task import VOTE, WRITES, Task
from labtools.rules.violations import Violations


class Replication:
    """The part of `Judge` that lab 6 has no need of.

    Args:
        is_current: tells whether a call is from after this server's last restart.
        on_claim: is told when a server has sent or accepted an AppendEntries.
    """

    def __init__(
        self,
        task: Task,
        size: int,
        is_current: Callable[[str, Call], bool],
        on_claim: Callable[[str, Append], None] | None,
        coverage: Coverage,
    ) -> None:
        self.unknown_rpc = ""
        self.numeric_rpc = ""
        self._task = task
        self._is_current = is_current
        self._on_claim = on_claim
        self._appends: dict[Call, Append] = {}  # in flight
        # AppendEntries in flight that cannot be read yet, each with its number of placeholders.
        self._early: dict[Call, tuple[Sent, int]] = {}
        self._entries = Entries()
        self._placeholders = Placeholders(self._entries, coverage)
        self.numbering = Numbering()
        self._logs = Logs(size, coverage)
        self._sessions = Sessions()
        self._commits = Commits(size, coverage)
        self._own_copies = OwnCopies(self._commits, coverage)
        self._reads = Reads(size, self._commits, coverage)
        self._store = Store(
            self._entries, self._logs, self._commits, self._sessions, coverage, task.has_own_read
        )
        self._order = Order(self._sessions, coverage)

    def restart(self, lane: str, forgets: bool) -> None:
        if forgets:
            self._commits.forget(lane)
            self.numbering.forget()
        else:
            self._own_copies.restart(lane)
        self._logs.restart(lane, has_disk=not forgets)
        self._store.restart(lane)

    def excuse_delay(self, lane: str) -> None:
        self._store.excuse_delay(lane)

    def notes(self, now: float) -> Iterator[str]:
        if not self._placeholders.hide_indexes and not self._logs.has_lost:
            yield from self._store.notes(now)

    def gaps(self) -> Iterator[str]:
        if self._placeholders.hide_indexes:
            yield (
                "An AppendEntries begins with what may be a placeholder, so the indexes of the"
                " entries are not known. Logs, commits and unconfirmed reads are no longer judged."
            )
        elif self.numbering.is_reported:
            yield "A previous index is wrong. Logs, commits and reads are no longer judged."
        elif self._logs.has_lost:
            if self._logs.may_forget:
                why = "The logs differ after a restart, which the task allows"
            else:
                why = "A committed entry is lost"
            yield f"{why}. Logs and reads are no longer judged."
        yield from self._order.notes()

    def read(
        self, batch: Batch, begun: list[tuple[str, Sent]], ended: list[tuple[str, Sent]]
    ) -> Violations:
        """Take a batch, and the RequestVote and AppendEntries in it, each with that name."""
        for call in batch.begun:
            self._note_call(call)
        for name, request in begun:
            yield from self.numbering.corrected(self._read_request(name, request))
        if self._placeholders.hide_indexes:
            for call in batch.ended:
                self._reads.forget(call)
        else:
            yield from self.numbering.corrected(self._read_ends(batch, ended))
        if self._task.lab == "6c":  # This rule needs only the calls of the clients.
            yield from self._order.read(batch)

    def _read_ends(self, batch: Batch, ended: list[tuple[str, Sent]]) -> Violations:
        for name, request in ended:
            yield from self._read_reply(name, request)
        for call in batch.ended:
            self._commits.end_other(call)
            yield from self._read_answer(call)
        yield from self._store.judge_writes()

    def _note_call(self, call: Call) -> None:
        name = self._task.names.get(call.method, "")
        if name == "GetVal":
            self._reads.begin(call)
        if call.sender == CLIENT:
            if call.request:
                self._sessions.add(call)
                self._store.asked(name, call)
        elif name == "GetVal":
            self._reads.asked_a_peer(call.sender)
        elif not name and call.method.name not in WRITES and not is_pre_vote(call):
            self._note_unknown_rpc(call)

    def _note_unknown_rpc(self, call: Call) -> None:
        """Allow for all that a call between servers may do if the task lacks it."""
        self._reads.asked_a_peer(call.sender)
        method = call.method
        is_unary = not method.client_streaming and not method.server_streaming
        if is_unary and all(map(has_only_numbers, (method.input_type, method.output_type))):
            self.numeric_rpc = method.name
            self._commits.begin_other(call)
        else:
            self.unknown_rpc = method.name
            self._logs.snapshot_receivers.add(call.receiver)
            self._commits.is_judged = False

    def _read_request(self, name: str, request: Sent) -> Violations:
        """A copy that the network has made tells nothing of its sender, which may have gone on."""
        call = request.call
        self._reads.sent(request)
        if name == VOTE:
            self._placeholders.asked(request)
            if not call.is_copy and not self._placeholders.hide_indexes:
                yield from self._read_candidacy(request)
            return
        placeholders = self._placeholders.count_in(request)
        yield from self._placeholders.judge(request, placeholders)
        if self._placeholders.hide_indexes:
            return
        yield from self._read_append(request, placeholders)
        if not self._entries.are_numbered:
            self._early[call] = request, placeholders
            return
        # These may yet arrive after the first entry, and be accepted.
        for early_call in list(self._early):
            yield from self._read_append(*self._early.pop(early_call))

    def _read_candidacy(self, vote: Sent) -> Violations:
        yield from self._logs.asked(vote)
        end = self._logs.end_in(vote)
        if end and self._is_current(vote.call.sender, vote.call):
            last_index, _ = end
            self.numbering.asked(vote, last_index)
            yield from self._own_copies.asked(vote.call, last_index)

    def _read_append(self, request: Sent, placeholders: int) -> Violations:
        call = request.call
        append = self._entries.read(request, self._logs.empty_log_index, placeholders)
        if not append:
            return
        self._appends[call] = append
        self.numbering.sent(append)
        # After a restart a term can have two leaders, and then no longer names an entry.
        self._logs.has_lost |= self._entries.is_ambiguous and self._logs.may_forget
        self._reads.appended(append)
        if self._task.lab == "6c":
            self._store.sent(append)
        yield from self._logs.sent(append)
        yield from self._commits.sent(append)
        if not call.is_copy:
            self._claim(call.sender, append)

    def _read_reply(self, name: str, request: Sent) -> Violations:
        self._early.pop(request.call, None)
        if name == VOTE and request.result:
            yield from self._logs.granted(request)
        elif append := self._appends.pop(request.call, None):
            self._commits.ended(append)
            if request.call.answered:
                yield from self._logs.answered(append)
                yield from self._own_copies.answered(append)
            if request.result:
                self.numbering.accepted(append)
                self._claim(request.call.receiver, append)

    def _read_answer(self, call: Call) -> Violations:
        """Take a call that has ended, if it is a write or a read."""
        name = self._task.names.get(call.method, call.method.name)
        if name in WRITES and call.answered:
            yield from self._store.written(name, call)
        elif name == "GetVal":
            is_confirmed = self._task.lab == "6c" and getattr(call.reply, "confirmed", False)
            is_own = self._is_current(call.receiver, call) and not self._reads.is_passed_on(call)
            if call.sender == CLIENT and call.answered and is_own and not is_confirmed:
                yield from self._store.judge_read(call)
            yield from self._reads.end(call, is_confirmed)

    def _claim(self, lane: str, append: Append) -> None:
        if self._is_current(lane, append.call):
            self._logs.claim(lane, append)
            self._store.claim(lane, append)
            if self._on_claim:
                self._on_claim(lane, append)
