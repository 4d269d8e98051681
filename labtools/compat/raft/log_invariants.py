"""Lab 6b: the rules of the log, as functions of the calls that the grader has recorded.

They do not read the commit index, whose meaning students choose. A write counts as committed once
SetVal has returned True for it, or a GetVal has shown it.
"""

import functools
import itertools
import math
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from labtools.author import Call, History, Unsafe
from labtools.compat.raft.elections import invariant
from labtools.compat.raft.logs import Append, Entry, Logs, Read, Write
from labtools.compat.raft.pictures import picture
from labtools.grading.checks.lab06.programs.runs import Run
from labtools.rules.messages import stated_term


def _of_logs(rule: Callable[[Logs], Iterator[Unsafe]]) -> Callable[[History], Unsafe | None]:
    @functools.wraps(rule)
    def in_a_run(run: Run) -> Iterator[Unsafe]:
        logs = Logs(run)
        return rule(logs) if logs.is_readable else iter(())

    return invariant(in_a_run)


# What may be committed


class _Claim(NamedTuple):
    """A reply to a client that says that a write is committed."""

    write: Write
    call: Call

    @property
    def is_true(self) -> bool:
        return self.call is self.write.acknowledgement

    def __str__(self) -> str:
        verb = "returned True for" if self.is_true else "applied"
        return f"{self.call.receiver} has {verb} {self.write}"


def _claims(logs: Logs, write: Write) -> list[_Claim]:
    """Return the first True for a write and the first read of it, the earlier one first."""
    read = next((it.call for it in logs.reads if it.write is write), None)
    calls = filter(None, (write.acknowledgement, read))
    return [_Claim(write, call) for call in sorted(calls, key=lambda call: call.answered)]


def _holders(appends: Iterable[Append], time: float) -> set[int]:
    """Return the servers that may have had the entries of these requests at a time."""
    begun = [it for it in appends if it.sent.call.began < time]
    return {it.sent.sender for it in begun} | {
        it.sent.receiver for it in begun if it.is_taken(time)
    }


def _copies(logs: Logs, claim: _Claim) -> int:
    return len(_holders(logs.carriers[claim.write], claim.call.answered)) or 1


def _successor(logs: Logs, claim: _Claim) -> Append | None:
    """Return a later leader's request that the author of a write had taken before the claim."""
    for first in logs.carriers[claim.write][:1]:
        for it in logs.appends:
            is_later = it.sent.receiver == first.sent.sender and it.sent.term > first.sent.term
            if is_later and it.is_taken(claim.call.answered):
                return it
    return None


def _unfounded(logs: Logs, after_a_successor: bool) -> Iterator[_Claim]:
    """Yield the claims for writes that no majority had, and tell the two causes apart."""
    for write in logs.writes:
        claims = [it for it in _claims(logs, write) if _copies(logs, it) < logs.run.majority]
        if claims and bool(_successor(logs, claims[0])) == after_a_successor:
            yield from claims


def _too_early(logs: Logs, claim: _Claim, expected: str, *more: Append | None) -> Unsafe:
    time = claim.call.answered
    carriers = [it for it in logs.carriers[claim.write] if it.sent.call.began < time]
    shown = [*{it.sent.receiver: it for it in carriers}.values(), *filter(None, more)]
    return Unsafe(
        expected,
        f"{claim}, which only {_copies(logs, claim)} of {logs.run.size} servers had",
        claim.call.receiver,
        evidence=dict.fromkeys([claim.write.calls[0], *(it.sent.call for it in shown), claim.call]),
        picture=picture(logs, time, claim.write),
    )


@_of_logs
def applied_by_majority(logs: Logs) -> Iterator[Unsafe]:
    """A server applies an entry only after more than half of the servers were sent it."""
    for claim in _unfounded(logs, after_a_successor=False):
        if not claim.is_true:
            yield _too_early(logs, claim, "no server applies an entry that no majority has")


@_of_logs
def acknowledged_by_majority(logs: Logs) -> Iterator[Unsafe]:
    """SetVal returns True only after more than half of the servers were sent its entry."""
    for claim in _unfounded(logs, after_a_successor=False):
        if claim.is_true:
            yield _too_early(logs, claim, "SetVal returns True only when a majority has its entry")


def check_commits(history: History) -> None:
    """Raise what those two find, for a check whose own rule is what brings it about."""
    violation = applied_by_majority(history) or acknowledged_by_majority(history)
    if isinstance(violation, Unsafe):
        raise violation


@_of_logs
def replaced_entries_are_gone(logs: Logs) -> Iterator[Unsafe]:
    """What a later leader commits does not commit the entries that only a deposed one has."""
    for claim in _unfounded(logs, after_a_successor=True):
        expected = "an entry that only a deposed leader has is not applied, and gets no True"
        yield _too_early(logs, claim, expected, _successor(logs, claim))


@_of_logs
def committed_in_its_term(logs: Logs) -> Iterator[Unsafe]:
    """A commit needs a majority for an entry of the leader's own term (section 5.4.2)."""

    def term_of(entry: Entry, append: Append) -> int:
        """Return its term, or else the latest that it can have."""
        if logs.has_terms:
            return entry.term
        return _term(
            logs.carriers[entry.write][0] if entry.write and entry.write.is_single else append
        )

    for write, carriers in logs.carriers.items():
        terms = [term_of(e, it) for it in carriers for e in it.entries if e.write is write]
        if not terms:
            continue
        for claim in _claims(logs, write)[:1]:
            time, own = claim.call.answered, min(terms)
            fresh = [
                it
                for it in logs.appends
                if (write in it.writes if it.sent.term == own else it.sent.term > own)
                and any(term_of(entry, it) == it.sent.term for entry in it.entries)
            ]
            by_term = itertools.groupby(sorted(fresh, key=_term), _term)
            most = max((len(_holders(appends, time)) for _, appends in by_term), default=0)
            if most < logs.run.majority <= _copies(logs, claim):
                copy = [it for it in carriers if it.is_taken(time)][-1:] or carriers[-1:]
                yield Unsafe(
                    "a leader counts copies only of an entry of its own term",
                    f"{claim}, an entry of term {own} that was copied in term {_term(copy[0])}\n"
                    "No majority had an entry of that term, so another leader could replace it"
                    " (Figure 8 of the paper).",
                    claim.call.receiver,
                    evidence=[write.calls[0], copy[0].sent.call, claim.call],
                    picture=picture(logs, time, write),
                )


def _term(append: Append) -> int:
    return append.sent.term


# The logs


@_of_logs
def logs_match(logs: Logs) -> Iterator[Unsafe]:
    """An index and a term name one entry in all logs."""
    firsts: dict[object, tuple[Entry, Append]] = {}
    for append in logs.appends if logs.has_positions else ():
        for entry in (it for it in append.entries if it.write and it.write.is_single):
            first, earlier = firsts.setdefault(entry[:2], (entry, append))
            if first != entry:
                yield Unsafe(
                    "logs that have an entry of the same index and term have the same entry",
                    f"entry {entry.position} of term {entry.term} is {first.write} at server"
                    f" {earlier.sent.sender}, and {entry.write} at server {append.sent.sender}",
                    append.sent.call.sender,
                    evidence=[earlier.sent.call, append.sent.call],
                    picture=picture(logs, append.sent.call.began, first, entry),
                )


@_of_logs
def entries_fit(logs: Logs) -> Iterator[Unsafe]:
    """A follower takes entries only if it was sent the one before them, or has made it itself."""
    if not logs.has_positions:
        return
    known = {entry[:2]: entry for it in logs.appends for entry in it.entries}
    since: dict[tuple[int, int, int], float] = {}  # when a server can first have had an entry
    for it in (it for it in logs.appends if it.is_taken(math.inf)):
        for entry in it.entries:
            key = it.sent.receiver, entry.position, entry.term
            since[key] = min(since.get(key, math.inf), it.sent.call.delivered)
    led = {(it.sent.sender, it.sent.term) for it in logs.appends}
    led |= {(it.sender, it.term) for it in logs.run.votes}  # it may have led without a heartbeat
    for it in logs.appends:
        server, call, before = it.sent.receiver, it.sent.call, (it.previous, it.previous_term)
        is_foreign = before in known and (server, it.previous_term) not in led
        has_got_it = since.get((server, *before), math.inf) < call.answered
        if it.entries and it.sent.result and is_foreign and not has_got_it:
            yield Unsafe(
                "AppendEntries returns False unless the follower has the previous entry",
                f"server {server} has taken entries after entry {it.previous} of term"
                f" {it.previous_term}, which it has never got",
                call.receiver,
                evidence=[call],
                picture=picture(logs, call.answered, known[before]),
            )


@_of_logs
def confirmed_entries_stay(logs: Logs) -> Iterator[Unsafe]:
    """A follower does not lose entries that it has confirmed, as long as their leader leads."""
    for refused in logs.appends if logs.has_positions else ():
        sent, call = refused.sent, refused.sent.call
        if sent.result is not False or stated_term(call.reply) != sent.term:
            continue
        same = [it for it in logs.appends if it.sent[:3] == sent[:3] and it.entries]
        taken = [it for it in same if it.is_taken(call.answered)]
        # Some followers refuse a request that is older than their log, and that does no harm.
        if max((it.last for it in taken), default=None) != refused.previous:
            continue
        done = [it for it in taken if it.sent.result and it.sent.call.answered < call.delivered]
        for confirmed in [it for it in done if it.last == refused.previous][:1]:
            latest = max(done, key=lambda it: it.sent.call.answered)
            yield Unsafe(
                "a follower keeps the entries that it has confirmed to its leader",
                f"server {sent.receiver} has confirmed entry {confirmed.last}, and later in term"
                f" {sent.term} it refuses that as the previous entry",
                call.receiver,
                evidence=dict.fromkeys([confirmed.sent.call, latest.sent.call, call]),
                picture=picture(logs, call.answered, confirmed.entries[-1]),
            )


# The stores


class _Miss(NamedTuple):
    """A read that does not show a write, though an earlier read proves that it was applied."""

    read: Read
    write: Write
    proof: Read

    def unsafe(self, logs: Logs, expected: str) -> Unsafe:
        read, write, proof = self
        has = f"the earlier value {read.write.value}" if read.write else "no value"
        how = "shown that write" if proof.write is write else f"applied the later {proof.write}"
        asked = write.acknowledgement or write.calls[0]
        return Unsafe(
            expected,
            f"{read.call.receiver} has {has} in place of {write}\nBefore that, it has {how}.",
            read.call.receiver,
            evidence=[*(read.write.calls[:1] if read.write else ()), asked, proof.call, read.call],
            picture=picture(logs, read.call.answered, write),
        )


def _misses(logs: Logs) -> Iterator[_Miss]:
    batches = {tuple(e.write for e in it.entries if e.write) for it in logs.appends}
    together = {pair for batch in batches for pair in itertools.combinations(batch, 2)}

    def precedes(one: Write, other: Write) -> bool:
        """Tell whether a log that has the other write must have the one before it."""
        if one.acknowledgement and one.acknowledgement.answered < other.calls[0].began:
            return True
        return (one, other) in together and one.is_single and other.is_single

    for read in logs.reads:
        here = [it for it in logs.reads if it.call.receiver == read.call.receiver and it.write]
        if not (read.write.is_single if read.write else _is_missing(logs, read, here)):
            continue
        proofs = {it.write: it for it in here if it.call.answered < read.call.began}
        for write in (it for it in logs.writes if it.key == read.key):
            if not read.write or precedes(read.write, write):
                for shown, proof in proofs.items():
                    if shown and (shown is write or precedes(write, shown)):
                        yield _Miss(read, write, proof)


def _is_missing(logs: Logs, read: Read, values: list[Read]) -> bool:
    """Tell whether False means that the key has no value: some say it when they cannot answer."""
    sleeps = [it for it in logs.run.of("Suspend") if it.receiver == read.call.receiver]
    later = {it.key for it in values if it.call.began > read.call.answered}
    is_awake = all(it.began > read.call.answered for it in sleeps)
    return is_awake and bool(later) and read.key not in later


@_of_logs
def no_write_is_lost(logs: Logs) -> Iterator[Unsafe]:
    """A store that has a write has all that were acknowledged before it began."""
    for miss in _misses(logs):
        if miss.write.acknowledgement and not miss.read.write:
            yield miss.unsafe(logs, "a write for which SetVal has returned True is never lost")


@_of_logs
def one_order(logs: Logs) -> Iterator[Unsafe]:
    """Each store is the result of the log's entries up to some index, in their order."""
    for miss in _misses(logs):
        if miss.read.write or not miss.write.acknowledgement:
            yield miss.unsafe(logs, "every server applies all committed entries in the log's order")
