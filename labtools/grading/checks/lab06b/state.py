"""Lab 6b: all that its model knows of a server."""

from dataclasses import dataclass

from labtools.author import Case
from labtools.grading.checks.lab06 import state as elections
from labtools.grading.checks.lab06.steps import (
    ME,
    Log,
)
from labtools.grading.checks.lab06b.steps import (
    SetVal,
)


@dataclass(frozen=True)
class State(elections.State):
    log: Log = ()
    unseen: frozenset[int] = frozenset()  # terms of its own, of which it may have further entries
    commit: int = 0  # it may have committed so many entries
    due: int = 0  # it must commit so many
    applied: int = 0  # its store has shown so many
    confirmed: int = 0  # to the leader of this term
    by_index: bool | None = None  # whether its votes compare the index first, once that has shown
    # As the leader; pairs are (peer, index)
    match: frozenset[tuple[int, int]] = frozenset()  # confirmed in this term
    earlier: frozenset[tuple[int, int]] = frozenset()  # confirmed in its earlier terms
    told: frozenset[tuple[int, int]] = frozenset()  # commit indexes that it has sent
    heard: frozenset[int] = frozenset()  # peers that have returned True since the latest write
    behind: frozenset[int] = frozenset()  # peers that lacked entries at its election
    # Writes
    writes: frozenset[tuple[SetVal, int]] = frozenset()  # with the term that it led then, or 0
    results: frozenset[tuple[SetVal, bool]] = frozenset()
    waited: str = ""  # why the latest has had to wait for a majority
    # Earlier steps, which get the blame for what shows only later
    delicate: Case | None = None  # a request whose entries are easily stored wrongly
    exposed: Case | None = None  # a request whose commit index covered entries of a dead leader

    def term_at(self, index: int) -> int | None:
        if index > len(self.log) or index < 0:
            return None
        return self.log[index - 1].term if index else 0

    def index_of(self, key: str, value: str | None) -> int | None:
        found = (i for i, entry in enumerate(self.log, 1) if entry[1:] == (key, value))
        return next(found, None)

    def holders(self, index: int, pairs: frozenset[tuple[int, int]] | None = None) -> set[int]:
        """Return the servers that the leader knows to have an entry, itself included."""
        return {ME, *(peer for peer, last in pairs or self.match if last >= index)}


def shared(one: Log, other: Log) -> int:
    """Return how many entries two logs have in common."""
    differing = (i for i, pair in enumerate(zip(one, other, strict=False)) if pair[0] != pair[1])
    return next(differing, min(len(one), len(other)))
