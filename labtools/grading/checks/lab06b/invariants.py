"""Lab 6b: the safety of a cluster's stores, as functions of its recorded calls.

They do not read the commit index, whose meaning students choose. A write counts as committed once
SetVal has returned True for it, or a GetVal has shown it.
"""

import itertools
from collections.abc import Iterator
from typing import NamedTuple

from labtools.author import Unsafe
from labtools.grading.checks.lab06.runs import Run, invariant
from labtools.grading.checks.lab06b.logs import Append, Entry, Logs, Read, Write
from labtools.grading.checks.lab06b.pictures import picture

LOSS = "a write that counts as committed and can still be lost"
DIVERGENCE = "servers whose logs or stores can disagree"


# The logs


def mismatches(logs: Logs) -> Iterator[Unsafe]:
    """Yield the entries of one index and term that differ."""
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


def misses(logs: Logs) -> Iterator[_Miss]:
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


@invariant
def no_write_is_lost(run: Run) -> Iterator[Unsafe | None]:
    """A store that has a write has all that were acknowledged before it began."""
    logs = Logs(run)
    for miss in misses(logs):
        if miss.write.acknowledgement and not miss.read.write:
            yield miss.unsafe(logs, "a write for which SetVal has returned True is never lost")
    if logs.reads:
        yield None


@invariant
def stores_agree(run: Run) -> Iterator[Unsafe | None]:
    """All logs match, and each store is the result of their entries up to some index."""
    logs = Logs(run)
    yield from mismatches(logs)
    for miss in misses(logs):
        if miss.read.write or not miss.write.acknowledgement:
            yield miss.unsafe(logs, "every server applies all committed entries in the log's order")
    if logs.reads:
        yield None
