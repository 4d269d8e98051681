"""Labs 6 and 6b: what the grader can do to a server, and what it can see. These are plain values.

Times are in seconds. The server under test is ME, and all its peers are fake.
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

ME = 1  # not 0, which a field also has when it was never set


class Entry(NamedTuple):
    """An entry of a log. One without a key changes no store, as a new leader's does (§8)."""

    term: int
    key: str = ""
    value: str = ""

    def __str__(self) -> str:
        return f"{self.key}={self.value}" if self.key else "empty"


Log = tuple[Entry, ...]

# Requests, which go either way. Lab 6 leaves the fields of the log at their defaults.


@dataclass(frozen=True)
class RequestVote:
    term: int
    sender: int
    last_index: int = 0
    last_term: int = 0


@dataclass(frozen=True)
class AppendEntries:
    term: int
    sender: int
    previous: int = 0
    previous_term: int = 0
    entries: Log = ()
    commit: int = 0
    log: Log = field(default=(), repr=False)  # all that a fake leader has; it is not sent

    @property
    def last(self) -> int:
        return self.previous + len(self.entries)


Request = RequestVote | AppendEntries
PROBE = RequestVote(0, 0)  # stale, so it changes nothing, and its reply tells the term

# The other steps


@dataclass(frozen=True)
class GetLeader:
    """Its reply is the id of the server that it names, or None."""


@dataclass(frozen=True)
class Pause:
    """Send nothing, and leave the server's calls for votes unanswered."""

    seconds: float


@dataclass(frozen=True)
class Timeout:
    """Send nothing until the server is a candidate for election. Its new calls stay unanswered.

    Args:
        keeps_calls: so do those of its earlier elections; otherwise these are refused.
    """

    keeps_calls: bool = False


@dataclass(frozen=True)
class Votes:
    """Answer the RequestVote of one election at these peers; a lost call fails.

    Args:
        may_lead: wait for a heartbeat afterwards.
        lengths: for each server, how many entries of the candidate's log it has (default: all).
    """

    term: int
    granted: tuple[int, ...] = ()
    refused: tuple[int, ...] = ()
    lost: tuple[int, ...] = ()
    may_lead: bool = False
    lengths: tuple[int, ...] = ()


@dataclass(frozen=True)
class Outdate:
    """Answer the server's calls with this higher term. The reply is the term that it then tells."""

    term: int


@dataclass(frozen=True)
class Listen:
    """Let each peer accept so many heartbeats. The reply is the time that one call takes."""

    beats: int


@dataclass(frozen=True)
class Suspend:
    """Call Suspend, try each RPC during the sleep, and wait for its end. The reply is a Slept."""

    seconds: int
    probes: tuple[Any, ...] = ()  # further calls to try


@dataclass(frozen=True)
class Lines:
    """Wait until the step before has printed these lines. The reply is those that are missing."""

    lines: tuple[str, ...]


# What is seen


class Reply(NamedTuple):
    """To a request. If its term is too low, `again` is that of the reply to the same request."""

    term: int | None
    result: bool
    again: int | None = None


class Slept(NamedTuple):
    answered: str  # an RPC that was answered during the sleep
    after: Reply | None  # to a stale request, as soon as one was answered after the sleep


class Called(NamedTuple):
    """A request of the server has reached a peer."""

    time: float
    peer: int
    request: Request


class Answered(NamedTuple):
    """A peer has replied to such a request, in its term. The reply may not have arrived."""

    time: float
    peer: int
    request: Request
    result: bool


class Seen(NamedTuple):
    """All that happened during a step.

    Args:
        error: why the step got no answer. `is_late` if time alone may be the cause.
    """

    began: float
    ended: float
    events: tuple[Any, ...] = ()
    reply: Any = None
    error: str = ""
    is_late: bool = False
    has_crashed: bool = False

    def calls(self, kind: type[Request]) -> list[Called]:
        return [it for it in self.events if isinstance(it, Called) and type(it.request) is kind]
