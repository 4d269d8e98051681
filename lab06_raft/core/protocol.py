"""The values that servers exchange and keep: raft.proto's messages and the content of the disk.

Names and fields are those of raft.proto and of Figures 2 and 13 of the Raft paper.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from .commands import Entry
from .memory_reports import PLAIN, Report

_ID = re.compile(r"([0-9]{1,9}):([0-9a-f]{1,8})")
_VERSION = re.compile(r"\b([0-9]{1,9})(?::([0-9]{1,9}))?\b")


def text_size(key: str, value: str) -> int:
    """Return how many bytes a command takes, as UTF-8."""
    return len(key.encode()) + len(value.encode())


class RequestVoteRequest(NamedTuple):
    term: int
    candidate_id: int
    last_log_index: int
    last_log_term: int
    round_trip: float = 0.0  # s that the candidate expects to wait for a majority, see timer.py

    @property
    def is_question(self) -> bool:
        """Whether it only asks for the peer's term, see Raft.ask_for_terms."""
        return self.term == 0


class RequestVoteReply(NamedTuple):
    term: int
    result: bool


class AppendEntriesRequest(NamedTuple):
    term: int
    leader_id: int
    prev_log_index: int
    prev_log_term: int
    entries: tuple[Entry, ...]
    leader_commit: int
    is_caretaker: bool = False  # the sender's role, see caretaker.py


class AppendEntriesReply(NamedTuple):
    term: int
    success: bool
    conflict_index: int = 0  # after a mismatch: the index that the leader should try next


class InstallSnapshotRequest(NamedTuple):
    """One piece of a snapshot (Figure 13). The last piece also carries the sessions."""

    term: int
    leader_id: int
    last_included_index: int
    last_included_term: int
    offset: int  # values in the pieces before this one
    values: tuple[tuple[str, str], ...]
    # (client id, last sequence number), and its results if it has any
    sessions: tuple[tuple[int, int] | tuple[int, int, bytes], ...]
    done: bool

    @property
    def is_caretaker(self) -> bool:
        """Only a leader sends snapshots."""
        return False


class InstallSnapshotReply(NamedTuple):
    term: int
    offset: int  # values of this snapshot that the follower holds: where the next piece begins
    installed: bool = False


Request = RequestVoteRequest | AppendEntriesRequest | InstallSnapshotRequest
Reply = RequestVoteReply | AppendEntriesReply | InstallSnapshotReply


class Headers(NamedTuple):
    """What goes with a request or reply, and is no part of Raft. A plain solution sends none."""

    directories: str = ""  # the ids of the data directories, see disk_guard.py
    digest: str = ""  # of the entry that a request continues, see histories.py
    memory: Report = PLAIN  # what a sender without a data directory has, see memory_reports.py
    awaited: str = ""  # the servers that a caretaker waits for, in words for its followers' clients
    versions: str = ""  # all that the sender knows, see versions.py
    older: str = ""  # those of a leader's older followers, likewise


class Call(NamedTuple):
    """A request for a peer."""

    peer: int
    request: Request
    round: int = 0  # the leader's round of heartbeats that the request belongs to


class Place(NamedTuple):
    """Where a command is in the log. The same index with another term is another command."""

    index: int
    term: int


class Read(NamedTuple):
    """A read at the leader (ReadIndex: §8; §6.4 of Ongaro's dissertation).

    It may be answered when a majority has answered `round` in `term`, and `index` is applied.
    """

    term: int
    round: int
    index: int


@dataclass
class Snapshot:
    """The state machine after the entry at `index`, which is of the term `term` (§7)."""

    index: int = 0
    term: int = 0
    values: dict[str, str] = field(default_factory=dict)
    sessions: dict[int, int] = field(default_factory=dict)  # least recently used first
    results: dict[int, bytes] = field(default_factory=dict)  # see state_machine.py


class Record(NamedTuple):
    """What a server saves so that a lost disk is noticed, see disk_guard.py."""

    directories: Mapping[int, int]  # the id of each server's data directory, as far as known
    is_recovering: bool = False
    committed: int = 0  # the commit index


class Unsaved(NamedTuple):
    """A change of the persistent state: what to write, in the order of the fields."""

    current_term: int
    voted_for: int | None
    installed: Snapshot | None  # replaces the whole snapshot and log
    first_index: int  # the log from here on is replaced by `entries`
    entries: Sequence[Entry]
    # Not a whole snapshot, but what changes in the one on disk. Entries up to its index are deleted
    # from the log. A deleted key has the value None.
    compacted: Snapshot | None
    versions: Mapping[int, int] | None = None  # None leaves those on disk as they are
    record: Record | None = None  # likewise


def ids_to_text(ids: Mapping[int, int]) -> str:
    """Return the ids of directories as messages and disks have them: "0:5f3a91c2 2:7e44d1b0"."""
    return " ".join(f"{member}:{it:x}" for member, it in sorted(ids.items()))


def ids_from_text(text: str) -> dict[int, int]:
    """Undo `ids_to_text`, skipping what is no id."""
    return {int(member): int(it, 16) for member, it in _ID.findall(text)}


def versions_to_text(versions: Mapping[int, int]) -> str:
    """Return the versions of servers (versions.py) as messages and disks have them: "0:1 2:3"."""
    return " ".join(f"{member}:{version}" for member, version in versions.items())


def versions_from_text(text: str) -> dict[int, int]:
    """Undo `versions_to_text`, skipping what is no version.

    Stored files may also have a bare id, which means at least version 1.
    """
    versions: dict[int, int] = {}
    for id_digits, version_digits in _VERSION.findall(text):
        member = int(id_digits)
        versions[member] = max(int(version_digits or 1), versions.get(member, 0))
    return versions


@dataclass
class Saved:
    """The persistent state that a server finds on its disk at the start."""

    current_term: int = 0
    voted_for: int | None = None
    snapshot: Snapshot = field(default_factory=Snapshot)
    log: list[Entry] = field(default_factory=list)  # from snapshot.index + 1 on
    versions: Mapping[int, int] = field(default_factory=dict)  # of the peers, see versions.py
    record: Record = field(default_factory=lambda: Record({}))
