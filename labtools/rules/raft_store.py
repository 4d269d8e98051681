"""Judge what the clients of lab 6b were told against what they read later (R2, R5, R6).

A server may show a write only when it can know of its commit. The task allows stale reads, so it
must show that write only when it has known of the commit for 3 s, or when it has shown that write
or a later one before.
"""

import itertools
from collections import defaultdict, deque
from collections.abc import Iterator

from labtools.common.words import cut
from labtools.records.batch import CLIENT
from labtools.records.calls import Call
from labtools.records.messages import flat, unfold
from labtools.rules.coverage import Coverage
from labtools.rules.messages import stated_result
from labtools.rules.raft_commits import Commits
from labtools.rules.raft_entries import Append, Entries, Entry, Write, write_in_words
from labtools.rules.raft_logs import Logs
from labtools.rules.raft_sessions import Sessions, session_of
from labtools.rules.specs import lab6b as spec
from labtools.rules.violations import Requirement, Violation, Violations

# The 3 s of R5 are counted in requests, so that a pause or a busy machine does not use them up.
_STEP = 0.25  # s between two requests that count
_STEPS = 13  # such requests make 3 s
_PENDING = 100  # the latest writes that have returned True, and whose commit is not seen yet
_SENDING_TIME = 2.0  # s after a True, by which its entry should have been seen
_ONLY_WHEN_COMMITTED = "SetVal returns True only when its entry is committed"


class Store:
    """The writes and reads of all clients. For `has_own_read`, see `Task`."""

    def __init__(
        self,
        entries: Entries,
        logs: Logs,
        commits: Commits,
        sessions: Sessions,
        coverage: Coverage,
        has_own_read: bool = False,
    ) -> None:
        self._has_own_read = has_own_read
        self._entries = entries
        self._coverage = coverage
        self._writes = entries.by_write
        self._logs = logs
        self._commits = commits
        self._sessions = sessions
        self._by_session: dict[tuple[int, int], set[Entry]] = defaultdict(set)
        self._tries: dict[Write | None, list[Call]] = defaultdict(list)
        self._pending: deque[Call] = deque(maxlen=_PENDING)
        self._acknowledged: dict[Entry, Call] = {}  # the SetVal that has returned True for each
        # By term: the time of the last such True, and its index.
        self._promised: dict[int, tuple[float, int]] = {}
        # By server: (time, index) of commits that it knew of, and of the last entry that it showed.
        self._known: dict[str, deque[tuple[float, int]]] = defaultdict(lambda: deque(maxlen=99))
        self._shown: dict[str, tuple[float, int]] = {}
        self._last_requests: dict[str, Call] = {}  # by server: that it has sent or accepted
        self._uncovered_keys: set[str] = set()  # keys of writes that the task does not cover
        self._has_sessions = False  # If so, the entry of a retry may change no store.
        self._skipped = ""  # the key of the latest read, if that could not be judged

    def notes(self, now: float) -> Iterator[str]:
        due = now - _SENDING_TIME
        overdue = (call for call in self._pending if call.answered < due)
        unseen = [call for call in overdue if not self._entries_of(call)]
        if unseen:
            write = write_in_words(_write_of(unseen[-1]))
            yield f"SetVal has returned True for {write}, but no AppendEntries shows such an entry."
        if self._skipped:
            yield f"The last read of {cut(self._skipped, 20)} could not be judged."

    def restart(self, lane: str) -> None:
        self._known.pop(lane, None)
        self._shown.pop(lane, None)
        self._promised.clear()  # The terms may begin again.

    def excuse_delay(self, lane: str) -> None:
        """Restart the 3 s in which a server must apply the commits that it knows of."""
        self._known.pop(lane, None)

    def claim(self, lane: str, append: Append) -> None:
        """Note that a server has sent or accepted a request, and so knows its commit index."""
        self._last_requests[lane] = append.call
        known = self._known[lane]
        when = append.call.answered or append.call.began
        if append.last and (not known or when >= known[-1][0] + _STEP):
            # A leader that has returned True must send that commit from then on.
            since, promised = self._promised.get(append.term, (0, 0))
            commit = max(append.commit, promised) if since < append.call.began else append.commit
            known.append((when, min(commit, append.last.index)))

    # Writes

    def asked(self, name: str, call: Call) -> None:
        """Take a client's call that has begun. One that the task does not have may write, too."""
        if name == "SetVal":
            key, value = _write_of(call)
            self._writes.setdefault((key, value), [])
            self._tries[key, value].append(call)
            further_fields = flat(unfold(call.request))[2:]
            self._has_sessions |= any(further_fields)
            if f"{key} {value}".split() != [key, value]:
                self._uncovered_keys |= {key, *key.split()}
        elif call.method.name == "CompareAndSet":
            self._uncovered_keys.add(_write_of(call)[0])
        elif not name:
            self._uncovered_keys |= set(map(str, flat(unfold(call.request))))

    def sent(self, append: Append) -> None:
        """Take a request of lab 6c, whose entries name the writes that they hold."""
        messages = getattr(append.call.request, "entries", ())
        # Pair them from the end, since a placeholder may come before the entries.
        for entry, message in zip(reversed(append.entries), reversed(messages), strict=False):
            self._by_session[session_of(message)].add(entry)

    def written(self, name: str, call: Call) -> Violations:
        """Take a write that has got its reply. It may be one that a follower has passed on."""
        if not stated_result(call.reply) or self._sessions.may_be_no_op(call):
            return
        is_covered = name == "SetVal" and _write_of(call)[0] not in self._uncovered_keys
        client, sequence = session_of(call.request)
        entries = [*self._by_session.get((client, sequence), ())] if client else []
        if is_covered and not client:
            entries = self._entries_of(call)
        if entries and not self._logs.has_lost:
            first = min(entries, key=lambda entry: (entry.index, entry.term))
            if violation := next(self._commits.judge(first, call.receiver, call), None):
                yield violation
                return
        if is_covered and self._was_never_sent(_write_of(call)):
            write = write_in_words(_write_of(call))
            yield Violation(
                Requirement.COMMIT_BEFORE_TRUE,
                server=call.receiver,
                call=call,
                expected=_ONLY_WHEN_COMMITTED,
                seen=f"{call.receiver} has returned True for {write}, though no AppendEntries has"
                " carried such an entry",
                evidence=[call],
            )
        elif is_covered and call.sender == CLIENT:
            self._pending.append(call)

    def _was_never_sent(self, write: Write) -> bool:
        """Tell whether it is certain that no follower has got a write, which then needs one."""
        is_needed = self._logs.size > 1 and not self._has_sessions and not self._logs.has_lost
        return is_needed and self._commits.is_judged and self._entries.certainly_lack(write)

    def _entries_of(self, write: Call) -> list[Entry]:
        return self._writes.get(_write_of(write), [])

    def judge_writes(self) -> Violations:
        """Judge each True of SetVal, from when its entry is seen until that index is committed."""
        logs = self._logs
        for call in list(self._pending):
            entries = self._entries_of(call)
            if not self._has_sessions:  # An equal write may have been made before.
                later = [entry for entry in entries if entry.first.began > call.began]
                entries = later or entries
            if not entries or logs.has_lost:
                continue
            self._coverage.note(Requirement.COMMIT_BEFORE_TRUE)
            copies = max(len(logs.holders(entry, call.answered)) for entry in entries)
            kept = [entry for entry in entries if logs.committed.get(entry.index, entry) is entry]
            if kept and copies > logs.size // 2:
                if len(kept) == 1 and not self._has_sessions:
                    self._note_promise(kept[0], call)
                if any(entry.index in logs.committed for entry in kept):
                    self._pending.remove(call)
                continue
            self._pending.remove(call)
            # A restart can lose what a majority has had, but excuses no True without a majority.
            if copies > logs.size // 2 and logs.may_forget:
                logs.has_lost = True
                continue
            seen = (
                f"{call.receiver} has returned True for {write_in_words(_write_of(call))}, which "
            )
            seen += f"at most {copies} of {logs.size} servers had" if kept else "was replaced"
            yield Violation(
                Requirement.COMMIT_BEFORE_TRUE,
                server=call.receiver,
                call=call,
                expected=_ONLY_WHEN_COMMITTED,
                seen=seen,
                evidence=[call, entries[-1].first],
            )

    def _note_promise(self, entry: Entry, write: Call) -> None:
        """Note that a SetVal has returned True for this entry."""
        self._acknowledged[entry] = write
        self._promised[entry.term] = write.answered, entry.index

    # Reads

    def judge_read(self, call: Call) -> Violations:
        key = _write_of(call)[0]
        lane = call.receiver
        reply = flat(unfold(call.reply))
        flags = [field for field in reply if isinstance(field, bool)]
        values = [str(field) for field in reply if not isinstance(field, bool)]
        value = values[0] if values and all(flags[:1]) else None
        if value in ("", "None") and (key, value) not in self._writes:
            value = None
        entries = None if value is None else self._writes.get((key, value))
        if self._has_own_read and all(value != written for _, written in self._writes):
            return  # That may mean "ask the leader", or be its word for a missing key.
        cannot_judge = not flags or key in self._uncovered_keys or entries == []
        self._skipped = key if cannot_judge else ""
        if self._skipped or key in self._uncovered_keys or self._logs.has_lost:
            return
        self._coverage.reads += 1
        self._coverage.note(Requirement.APPLY_COMMITTED, Requirement.READ_WRITTEN)
        log = self._log_of(key, call.answered)
        applied = self._applied(log, call)
        if counts := _counts(log, applied, key, value):
            if entries:
                yield from self._judge_knowledge(call, entries)
            entry = log[counts[0] - 1] if counts[0] else None
            _, shown = self._shown.get(lane, (0, 0))
            if entry and entry.index > shown:
                self._shown[lane] = call.answered, entry.index
            return
        answer = "no value" if value is None else cut(value, 40)
        seen = f"{lane} has answered {answer} for {cut(key, 40)}"
        if value is not None and not entries:
            requirement = Requirement.READ_WRITTEN
            expected = "GetVal returns the value of a write"
            seen += ", which no client has written"
            evidence = [call]
        elif entries and not set(entries) & set(log):
            requirement = Requirement.APPLY_COMMITTED
            expected = "a server applies only committed entries, and deletes replaced ones (R9)"
            seen += ", whose entry is not committed"
            evidence = [entries[-1].first, call]
        else:
            due = log[applied - 1]
            requirement = Requirement.APPLY_COMMITTED
            expected = "a server applies committed entries in their order, within 3 s"
            seen += f", though it must have applied entry {due.index}: {cut(due.text, 40)}"
            evidence = [self._acknowledged.get(due, due.first), call]
        yield Violation(requirement, lane, call, expected, seen, evidence)

    def _judge_knowledge(self, read: Call, entries: list[Entry]) -> Violations:
        """Judge a read that shows the value of these entries, which a majority may have."""
        lane = read.receiver
        entry = min(entries, key=lambda entry: entry.index)
        known = self._commits.known_to(lane)
        if entry.index <= known or not self._commits.is_judged:
            return
        if self._commits.has_counted_copies(entry, lane):
            yield from self._commits.judge(entry, lane, read)
            return
        last_request = [self._last_requests[lane]] if lane in self._last_requests else []
        yield Violation(
            Requirement.APPLY_COMMITTED,
            server=lane,
            call=read,
            expected="a server applies only committed entries; a follower commits up to the"
            " leader's commit index, but not past the last entry that the request has confirmed",
            seen=f"{lane} shows {entry.title}, though it can know of commits only up to index"
            f" {known}",
            evidence=[*last_request, read],
        )

    def _log_of(self, key: str, when: float) -> list[Entry]:
        """Return the entries of a key that may have been committed at a time."""
        logs = self._logs
        of_key = (entries for write, entries in self._writes.items() if write[0] == key)
        log = []
        for entry in itertools.chain(*of_key):
            is_kept = logs.committed.get(entry.index, entry) is entry or logs.may_forget
            if is_kept and len(logs.holders(entry, when)) > logs.size // 2:
                log.append(entry)
        return sorted(log, key=lambda entry: entry.index)

    def _applied(self, log: list[Entry], read: Call) -> int:
        """Return how many of these entries the server must have applied before a read."""
        known = [index for when, index in self._known[read.receiver] if when < read.delivered]
        due = min(known[-_STEPS:]) if len(known) >= _STEPS else 0
        when, shown = self._shown.get(read.receiver, (0, 0))
        if when < read.delivered:
            due = max(due, shown)
        for count, entry in reversed(list(enumerate(log, 1))):
            is_acknowledged = entry in self._acknowledged
            is_committed = is_acknowledged or self._logs.committed.get(entry.index) is entry
            is_retry = self._has_sessions and any(
                earlier.write == entry.write for earlier in log[: count - 1]
            )
            is_due = entry.index <= due and is_committed and not is_retry
            tries = (call for call in self._tries[entry.write] if call.began < entry.first.began)
            if is_due and not any(map(self._sessions.may_be_no_op, tries)):
                return count
        return 0


def _counts(log: list[Entry], applied: int, key: str, value: str | None) -> list[int]:
    """Return the numbers of applied entries with which the specification gives this answer."""
    entries = tuple(spec.Entry(entry.term, *entry.write) for entry in log if entry.write)
    server = spec.Server(1, log=entries, commit=len(log), applied=applied)
    return [after.applied for answer, after in server.get_val(key) if answer == value]


def _write_of(call: Call) -> Write:
    key, value = [*flat(unfold(call.request)), "", ""][:2]
    return str(key), str(value)
