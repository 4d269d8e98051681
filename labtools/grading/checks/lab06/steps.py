"""Labs 6 and 6b: what the grader can do to a server, and what it can see. These are plain values.

Times are in seconds. The server under test has the id spec.ME, and all its peers are fake.
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

Peers = tuple[int, ...]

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
    entries: tuple[Any, ...] = ()
    commit: int = 0
    log: tuple[Any, ...] = field(
        default=(), repr=False
    )  # all that a fake leader has; it is not sent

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
    """Answer the RequestVote of one election. A lost call fails; other peers stay silent.

    Args:
        may_lead: wait for a heartbeat afterwards.
        lengths: for each server, how many entries of the candidate's log it has (default: all).
    """

    term: int
    granted: Peers = ()
    refused: Peers = ()
    lost: Peers = ()
    may_lead: bool = False
    lengths: tuple[int, ...] = ()


@dataclass(frozen=True)
class Outdate:
    """Answer the server's calls with this higher term; with `waits`, up to its next election.

    Args:
        leads: its calls for votes are lost, so that only the reply to a heartbeat tells it.
    """

    term: int
    waits: bool = True
    leads: bool = False


@dataclass(frozen=True)
class Listen:
    """Let the peers accept a leader's heartbeats.

    Args:
        silent: peers that take its calls and do not answer. lost: peers to which its calls fail.
        traffic: a request that comes again and again meanwhile.
        is_timed: their pace is judged. The reply is then the time that one call takes.
    """

    seconds: float
    silent: Peers = ()
    lost: Peers = ()
    traffic: Request | None = None
    is_timed: bool = False


@dataclass(frozen=True)
class Repeat:
    """Send a request again and again, until the server is a candidate or the time is over.

    Args:
        resets: whether it must reset the timer. If not, the step then waits for the election.
        rises: by so much its term is higher each time.
    """

    request: Request
    seconds: float
    resets: bool = True
    rises: int = 0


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


class Asked(NamedTuple):
    """A peer has begun a call of the server at this time, and has got this reply."""

    time: float
    request: Request
    reply: Reply


class Stalled(NamedTuple):
    """The grader has been held up for so many election timeouts, and may have missed calls."""

    timeouts: int


class Woke(NamedTuple):
    """The server's sleep has ended, or ends a moment later."""

    time: float


class Called(NamedTuple):
    """A request of the server has reached a peer."""

    time: float
    peer: int
    request: Request


class Answered(NamedTuple):
    """A peer has replied to such a request. The reply may not have arrived."""

    time: float
    peer: int
    request: Request
    result: bool
    term: int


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
    is_unfinished: bool = False  # It has reached an open gap of the starter.

    def of(self, kind: type) -> list[Any]:
        return [it for it in self.events if isinstance(it, kind)]

    def calls(self, kind: type[Request]) -> list[Called]:
        return [it for it in self.of(Called) if type(it.request) is kind]


def allowed(server: Any, step: Any) -> list[tuple[Any, Any, Any]]:
    """Return what a state of the specification allows as the answer to a call."""
    if isinstance(step, RequestVote):
        return list(server.request_vote(step))
    if isinstance(step, AppendEntries):
        return list(server.append_entries(step))
    return list(server.get_leader() if isinstance(step, GetLeader) else server.get_val(step.key))
