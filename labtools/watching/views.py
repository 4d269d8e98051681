"""What the templates draw, as plain data. A real run and a simulated one both describe it so."""

from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from labtools.author import Box, Unsafe
from labtools.common.words import cut
from labtools.diagrams.sequence import Row
from labtools.harness.pictures import as_json

LONGEST_TEXT = 1500  # characters of a text that the mouse or a click brings up
_LINE_WIDTH = 300  # characters of a line in a row of the diagram
_ENTRY_WIDTH = 20  # characters of an entry in its box
_MAX_LATER = 99  # violations of a requirement that are listed after its first


class ProgramView(NamedTuple):
    lane: str
    name: str
    state: str  # "runs", "paused" or "ended"
    buttons: list[str]
    port: int | None = None  # that a client can connect to


class ServerView(NamedTuple):
    """A Raft server."""

    role: str = ""
    term: int = -1
    vote: str = ""  # the lane of the server that it has voted for in this term
    votes: tuple[str, ...] = ()  # the lanes of those that a candidate has got a vote from
    why: str = ""  # the message that the role is inferred from
    age: float = 0.0  # s since that message
    times_out: float | None = None  # when its election timer runs out


class LogView(NamedTuple):
    """The end of a server's log."""

    boxes: dict[int, Box]  # by index
    commit: int


class LogsView(NamedTuple):
    """The ends of the logs, as picture.html draws rows."""

    caption: str
    columns: list[int]
    rows: dict[str, list[Box | None]]
    blank: str
    kind: str = "rows"


def side_by_side(logs: dict[str, LogView], width: int, caption: str, blank: str) -> LogsView:
    """Lay out the last `width` entries. The end of each log has a column, however far it lags."""
    ends = {max(log.boxes) for log in logs.values() if log.boxes}
    latest = range(max(ends, default=1), 0, -1)[:width]
    others = [index for index in latest if index not in ends]
    columns = sorted([*ends, *others][: max(width, len(ends))])
    rows = {
        f"{lane}\ncommit index {log.commit}": [log.boxes.get(index) for index in columns]
        for lane, log in logs.items()
    }
    return LogsView(caption, columns, rows, blank)


@dataclass
class _EntryBox(Box):
    whole: str = ""  # its entry, which is shown under the mouse


def entry_box(term: int, text: str, is_committed: bool) -> Box:
    label = cut(text, _ENTRY_WIDTH) or "(no write)"
    return _EntryBox(f"term {term}\n{label}", term, is_committed, whole=cut(text, LONGEST_TEXT))


def with_short_lines(row: Row) -> Row:
    """Return a row with its long lines cut. Its `more` then has them, unless it has a call."""
    text = "\n".join(cut(line, _LINE_WIDTH) for line in row.text.split("\n"))
    if text == row.text:
        return row
    return replace(row, text=text, more=row.more or row.text)


@dataclass(frozen=True)
class ViolationView:
    """The first time that a rule is broken."""

    title: str
    expected: str
    seen: str
    rows: list[Row]  # of the calls that show it
    picture: dict[str, Any] = field(default_factory=dict)
    details: list[str] = field(default_factory=list)
    later: tuple[str, ...] = ()  # what was seen in other violations of that rule

    @classmethod
    def of(cls, requirement: str, failure: Unsafe, rows: list[Row]) -> ViolationView:
        title = f"{requirement} is broken"
        return cls(title, failure.expected, failure.seen, rows, as_json(failure.picture))

    def again(self, seen: str) -> ViolationView:
        """Return it with a further violation of its rule."""
        if seen in (self.seen, *self.later) or len(self.later) == _MAX_LATER:
            return self
        return replace(self, later=(*self.later, seen))
