"""Lab 6b: all that a walk knows of a server."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from labtools.grading.checks.lab06 import state as elections
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06b.spec import Entry
from labtools.grading.checks.lab06b.steps import SetVal

Log = tuple[Entry, ...]
Pairs = frozenset[tuple[int, int]]  # (peer, index)


@dataclass
class State(elections.State):
    confirmed: int = 0  # so many entries, to the leader of this term
    # As the leader
    earlier: Pairs = frozenset()  # all that was ever confirmed to it
    told: Pairs = frozenset()  # commit indexes that it has sent in this term
    heard: Pairs = frozenset()  # the end of its log, at each True in this term
    behind: frozenset[int] = frozenset()  # peers that lack entries which it has not sent them
    has_lost: bool = False  # A step has made some of its calls fail.
    is_cut_off: bool = False  # It no longer calls a peer whose call has failed.
    # Writes
    writes: frozenset[tuple[SetVal, int]] = frozenset()  # with the term that it led then, or 0
    results: frozenset[tuple[SetVal, bool]] = frozenset()
    waited: str = ""  # why the latest has had to wait for a majority

    @property
    def log(self) -> Log:
        """The likeliest. It may also have entries of its own that no request has shown."""
        return tuple(self.server.log)

    @property
    def commit(self) -> int:
        """The highest commit index that it may have."""
        return int(max(it.commit for it in self.possible))

    def index_of(self, key: str, value: str | None) -> int:
        """Return the index of a write's entry; 0 if the log has none."""
        return next(filter(None, (index_in(it.log, key, value) for it in self.possible)), 0)


def index_in(log: Log, key: str, value: str | None) -> int:
    return next((index for index, entry in enumerate(log, 1) if entry[1:] == (key, value)), 0)


def holders(pairs: Iterable[tuple[int, int]], index: int) -> set[int]:
    """Return the servers whose index is at least this one, and the leader."""
    return {ME, *(peer for peer, last in pairs if last >= index)}


def shared(one: Sequence[Entry], other: Sequence[Entry]) -> int:
    """Return how many entries two logs have in common."""
    differing = (i for i, pair in enumerate(zip(one, other, strict=False)) if pair[0] != pair[1])
    return next(differing, min(len(one), len(other)))


def text_of(entry: Entry | SetVal) -> str:
    return f"{entry.key}={entry.value}" if entry.key else "empty"
