"""Lab 6b: the further steps, for clients and for the followers of a leader."""

from dataclasses import dataclass
from typing import NamedTuple

from labtools.grading.checks.lab06.steps import Peers


@dataclass(frozen=True)
class SetVal:
    """Begin a write, whose end is a later event. No two writes have the same value."""

    key: str
    value: str


@dataclass(frozen=True)
class GetVal:
    """Its reply is the value, or None.

    Args:
        until: repeat the call until it returns this value.
        peers: that answer the server's calls meanwhile, since some leaders ask before they read.
    """

    key: str
    until: str = ""
    peers: Peers = ()


@dataclass(frozen=True)
class Deliver:
    """Let these peers take the leader's log, and lose its calls to the others.

    Args:
        seconds: go on until every write has returned, at most so long.
        up_to: also lose the requests that would give them an entry after this index.
    """

    peers: Peers
    seconds: float = 0.0
    up_to: int | None = None


@dataclass(frozen=True)
class Restart:
    """Lose some of the leader's calls to a peer, which then comes back with an empty log."""

    peer: int


@dataclass(frozen=True)
class Take:
    """Let these peers take the leader's requests, twice if it repeats them; hold the replies."""

    peers: Peers


@dataclass(frozen=True)
class Release:
    """Let the replies go that are held back. Newer requests still wait."""


@dataclass(frozen=True)
class Settle:
    """As Deliver, until a write has returned, and these peers know that it is committed.

    Args:
        is_silent: the other peers take the leader's calls, and do not answer.
    """

    peers: Peers
    write: SetVal
    is_silent: bool = False


class Returned(NamedTuple):
    """A write has ended. After True, `is_stored` tells whether GetVal then showed its value."""

    time: float
    write: SetVal
    result: bool
    is_stored: bool = False
    error: str = ""
