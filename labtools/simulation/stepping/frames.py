"""What passes between the worker and the page's server, or a test."""

from dataclasses import dataclass
from typing import NamedTuple

from labtools.diagrams.sequence import Row
from labtools.simulation.explaining.peer_indexes import PeerView
from labtools.watching.views import LogsView, ServerView, ViolationView


class Impossible(ValueError):
    """The user asks for what cannot be done now. The text is for the user."""


class Position(NamedTuple):
    """A moment of a run. Several actions of the scheduler may have the same time."""

    time: float
    steps: int


class Action(NamedTuple):
    """What the user does: a method of `Controls`, and its arguments."""

    name: str
    arguments: tuple = ()


class Move(NamedTuple):
    position: Position
    action: Action


class MessageView(NamedTuple):
    """A request or a reply in flight."""

    number: int
    kind: str  # see choices.py
    sender: str
    receiver: str
    text: str
    fields: str  # the end of that text
    result: bool | None  # of a reply, if it has one
    has_entries: bool
    sent: float
    due: float | None  # None while the user or the seed holds it
    is_held: bool  # by the user
    is_cut: bool  # Its link is cut now, so it would be lost.


class LinkFault(NamedTuple):
    text: str
    is_cut: bool  # Otherwise it loses only some messages, or delays them.


class Log(NamedTuple):
    """A server's log, or its end."""

    entries: dict[int, tuple[int, str]]  # by index: the term, and the texts, as in "x 1"
    commit: int
    words: dict[int, str]  # by index: how the last entries are shown, as in "delete x if 1"


class IndexesView(NamedTuple):
    """What a leader knows of its peers' logs."""

    leader: str
    peers: dict[str, PeerView]  # by lane
    is_read: bool  # from its variables


class ChangeView(NamedTuple):
    lane: str
    name: str
    old: str
    new: str
    place: str  # as "server.py:12"; empty if it is not known
    code: str


@dataclass(frozen=True)
class Frame:
    """A step of a run, and the state after it. Frames share what has not changed."""

    began: float  # the time of its first event
    position: Position  # at its end
    move: Move | None  # that has caused it; otherwise time has passed
    is_idle: bool  # It has only repeated a heartbeat.
    story: list[str]
    rows: list[Row]
    changes: list[ChangeView]
    states: dict[str, str]  # by lane: "not started", "runs" or "ended"
    servers: dict[str, ServerView]
    is_read: bool  # The state of the servers is from their variables.
    logs: LogsView | None
    indexes: IndexesView | None
    variables: dict[str, dict[str, str]]  # by lane and name
    messages: list[MessageView]
    faults: list[str]
    link_faults: dict[tuple[str, str], list[LinkFault]]  # by sender and receiver, if it has any
    reply: str  # a line for each of the user's last requests
    notes: list[str]
    findings: dict[str, ViolationView]
    failed: float  # the time of the first of them
    end: str  # why the run cannot go on

    @property
    def time(self) -> float:
        return self.position.time
