"""The rows of a sequence diagram that grows while the programs run.

A report folds a run that is over. Here each event is shown or folded as it comes, and only the
latest rows are kept. An event is folded if it is equal to a recent one, or if its lane has had too
many rows of its kind in that second. So is a message if several were equal but for their numbers.
"""

import bisect
import itertools
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from weakref import WeakSet

from google.protobuf.descriptor import Descriptor, MethodDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from labtools.author import Call, Failed, show
from labtools.diagrams.sequence import Row, Tally, shape_of
from labtools.harness.output import TRACEBACK
from labtools.records.batch import CLIENT
from labtools.records.trace import Event
from labtools.rules.replies import unknown_fields
from labtools.watching.call_fields import fields_of, reply_in_line
from labtools.watching.views import with_short_lines

MAX_ROWS = 5000  # that are kept, with those in folds
PAGE_ROWS = 1000  # of those, that the page holds; each costs a browser tens of kB
_MAX_FOLDED = 16  # rows that a fold shows when it is opened
_MAX_ALIKE = 3  # rows that differ only in numbers
_MAX_RATE = 24  # rows of a lane in a second
_MAX_LINES = 30  # lines that are printed at once
_AT_ONCE = 0.01  # s within which printed lines are one row
_FRACTION = re.compile(r"\d+\.\d+(e-\d+)?|\de-\d+")  # such as a time, which is never the same
_RECENT = 12.0  # s; some nodes poll every 10 s
_PAUSE = 0.5  # s without a new row that end a fold; until then it stays below the new rows


@dataclass(eq=False)
class _Item:
    row: Row
    event: Event | None = None
    version: int = 0  # of the timeline, when this place last changed


class _Repeats:
    """Tells which rows say nothing new."""

    def __init__(self, text: Callable[[Event, Call], str]) -> None:
        self._text = text
        self._seen: dict[tuple[str, object], tuple[int, float]] = {}  # how often, and when last
        self._rates: dict[tuple[int, str], list[float]] = {}  # the times of the last new rows
        self._shown: WeakSet[Call] = WeakSet()

    def is_repeat(self, row: Row, call: Call | None) -> bool:
        if row.kind in ("start", "exit", "fault"):
            self._seen.clear()
            return False
        is_command = call is not None and call.sender == CLIENT
        if is_command and row.start == 0:  # What a command causes is new, and polls are not.
            self._seen = {
                (kind, key): (count, last)
                for (kind, key), (count, last) in self._seen.items()
                if kind != "alike" and count > 2
            }
        is_old = self._is_old(row, call) and not is_command
        if (is_old or self._is_flood(row)) and call not in self._shown:
            return True
        if call and not call.method.server_streaming and not call.method.client_streaming:
            self._shown.add(call)  # Its reply is shown too.
        return False

    def _is_old(self, row: Row, call: Call | None) -> bool:
        """A request is as new as its reply, if that has come. So the two are shown together."""
        if row.kind != "message":  # The numbers in a line are what it was printed for.
            return self._count("equal", (row.start, row.text), row.time) > 1
        row = replace(row, text=_FRACTION.sub("", row.text))
        count = self._count("equal", (row.start, row.end, row.lost, row.text), row.time)
        if call and len(call.events) == 2:
            both = [(self._text(event, call), event.lost) for event in call.events]
            row = replace(row, text=_FRACTION.sub("", str(both)))
            count = self._count("equal", (row.start, row.end, row.text), row.time)
        return count > 1 or self._count("alike", shape_of(row), row.time) > _MAX_ALIKE

    def _is_flood(self, row: Row) -> bool:
        earlier = self._rates.get((row.start, row.kind), [])
        times = [time for time in earlier if row.time - time < 1]
        self._rates[row.start, row.kind] = [*times, row.time][:_MAX_RATE]
        return len(times) == _MAX_RATE

    def _count(self, kind: str, key: object, now: float) -> int:
        count, last = self._seen.pop((kind, key), (0, now))
        count = count + 1 if now - last < _RECENT else 1
        self._seen[kind, key] = count, now
        if len(self._seen) > MAX_ROWS:
            oldest = next(iter(self._seen))
            del self._seen[oldest]
        return count


class Timeline:
    """Rows in the order of time.

    Args:
        lanes: the list may grow. A row refers to them by their places in it, whatever `order` is.
        public: rewrites a text for the user.
        task: unary RPCs. A row of a call with the same name shows only their fields.
    """

    def __init__(
        self, lanes: list[str], public: Callable[[str], str], task: Iterable[MethodDescriptor] = ()
    ) -> None:
        self.version = 0  # rises with each change
        self.dropped = 0  # old rows
        self.order = list(lanes)  # in which the page shows them
        self._lanes = lanes
        self._public = public
        self._task = {method.name: method for method in task}
        self._items: list[_Item] = []
        self._repeats = _Repeats(self._text)
        self._tally: Tally | None = None  # of the last row, while that is a fold which still grows

    @property
    def first_on_page(self) -> int:
        """The number of the oldest row that the page is to hold."""
        sizes = itertools.accumulate(1 + len(item.row.folded) for item in reversed(self._items))
        return self.dropped + sum(size > PAGE_ROWS for size in sizes)

    def since(self, version: int, oldest: int = 0) -> tuple[int, list[Row]]:
        """Return the first row to have changed since a version: its number, and all from it on."""
        first = bisect.bisect(self._items, version, key=lambda item: item.version)
        first = max(first, oldest - self.dropped)
        return self.dropped + first, [item.row for item in self._items[first:]]

    def reorder(self, order: list[str]) -> None:
        """Show the lanes in this order. If it is a new one, all rows count as changed."""
        if order != self.order:
            self.order = list(order)
            self._touch(0)

    def in_order(self, rows: list[Row]) -> list[Row]:
        """Return copies of rows, in the columns that their lanes have on the page."""
        columns = [self.order.index(lane) for lane in self._lanes]
        return [_moved(row, columns) for row in rows]

    def add(self, events: list[tuple[Event, Call | None]]) -> None:
        for event, call in _joined(events):
            if event.marked:  # `mark` has added its row already.
                continue
            row = self._row(event, call)
            if self._repeats.is_repeat(row, call):
                self._fold(row, call)
                continue
            if self._tally and all(row.time - item.row.time > _PAUSE for item in self._items[-2:]):
                self._tally = None
            row.more = self._fields(call) or row.more
            place = len(self._items)
            if self._tally:  # The growing fold stays last.
                place -= 1
            self._items.insert(place, _Item(row, event))
            self._touch(place)
        size = sum(1 + len(item.row.folded) for item in self._items)
        while size > MAX_ROWS:
            oldest = self._items.pop(0)
            size -= 1 + len(oldest.row.folded)
            self.dropped += 1

    def mark(self, failure: Failed, expected: str) -> list[Row]:
        """Mark the calls that show a failure, add a row for it, and return the marked rows."""
        self._tally = None
        calls = dict.fromkeys(record for record in failure.evidence if isinstance(record, Call))
        events = [(event, call) for call in calls for event in call.events]
        marked = [self._mark_event(event, call) for event, call in events]
        places = [place for place, item in enumerate(self._items) if item in marked]
        rows = [self._items[place].row for place in places]
        last = _Item(Row("failure", rows[-1].time, expected, -1, -1, more=failure.seen))
        self._items.insert(places[-1] + 1, last)
        self._touch(places[0])
        return rows

    def _mark_event(self, event: Event, call: Call) -> _Item:
        """Mark the row of an event, and return its item."""
        event.marked = True
        item = next((item for item in self._items if item.event is event), None)
        if not item:  # It is folded, or no longer kept, or still to come.
            item = _Item(self._row(event, call), event)
            later = (i for i, other in enumerate(self._items) if other.row.time > event.time)
            place = next(later, len(self._items))
            self._items.insert(place, item)
        item.row.blamed = True
        item.row.more = self._fields(call)
        return item

    def _row(self, event: Event, call: Call | None) -> Row:
        """Return the row of an event. One of no lane, such as a fault of the network, spans all."""
        start = 0
        end = len(self._lanes) - 1
        if event.lane in self._lanes:
            start = self._lanes.index(event.lane)
            end = self._lanes.index(event.receiver or event.lane)
        kind = "exception" if event.kind == "printed" and TRACEBACK in event.text else event.kind
        text = self._public(self._text(event, call) if call else event.text)
        row = Row(kind, event.time, text, start, end, event.lost, loss=_loss(call))
        return with_short_lines(row)

    def _text(self, event: Event, call: Call) -> str:
        method = self._task.get(call.method.name)
        is_request = event in call.events[:1]
        if is_request and method:
            return f"{method.name} {show(_as_kind(call.requests[0], method.input_type))}"
        if is_request or call.error or len(call.requests) != 1 or len(call.replies) != 1:
            return event.text
        reply = _as_kind(call.replies[0], method.output_type) if method else call.replies[0]
        if unknown_fields(call.method, reply):
            return f"{call.method.name} reply {reply_in_line(call.method, reply)}"
        return f"{method.name} reply {show(reply)}" if method else event.text

    def _fields(self, call: Call | None) -> str:
        return self._public(fields_of(call)) if call else ""

    def _fold(self, row: Row, call: Call | None) -> None:
        if not self._tally:
            self._tally = Tally([])
            self._items.append(_Item(Row("fold", row.time, "")))
        self._tally.add(row)
        fold = self._items[-1].row
        fold.text = str(self._tally)
        if len(fold.folded) < _MAX_FOLDED:
            fold.folded.append(replace(row, more=self._fields(call) or row.more))
        elif len(fold.folded) == _MAX_FOLDED:
            fold.folded.append(Row("gap", row.time, "the others are only counted"))
        self._touch(len(self._items) - 1)

    def _touch(self, place: int) -> None:
        self.version += 1
        for item in self._items[place:]:
            item.version = self.version


def _as_kind(message: Message, kind: Descriptor) -> Message:
    """Return a message with only those fields that this kind has."""
    return GetMessageClass(kind).FromString(message.SerializeToString())


def _moved(row: Row, columns: list[int]) -> Row:
    """Return a row in other columns: `columns` has the new number of each old one."""
    if row.kind == "fold":
        return replace(row, folded=[_moved(inner, columns) for inner in row.folded])
    spans_all = row.kind != "message" and row.start != row.end
    if spans_all or row.kind == "failure":
        return row
    return replace(row, start=columns[row.start], end=columns[row.end])


def _loss(call: Call | None) -> str:
    """Return why a call's sender has got no reply. Only what a link has dropped is "lost"."""
    if call and call.error:
        return "failed"
    if call and call.returned and not call.method.server_streaming:
        return "too late"
    return "lost"


def _joined(events: list[tuple[Event, Call | None]]) -> list[tuple[Event, Call | None]]:
    """Return the events, with the lines that a program has printed at once as one."""
    kept = []
    last: dict[str, Event] = {}
    for event, call in events:
        before = last.get(event.lane)
        if event.kind != "printed" or not before or event.time - before.time > _AT_ONCE:
            kept.append((event, call))
            last.pop(event.lane, None)
            if event.kind == "printed":
                last[event.lane] = event
        else:
            lines = [*before.text.split("\n"), event.text]
            if len(lines) > _MAX_LINES:  # The end stays, since a traceback has its error there.
                lines[_MAX_LINES // 2 : _MAX_LINES // 2 + 2] = ["..."]
            before.text = "\n".join(lines)
    return kept
