"""What was observed during a check, in order: the material of a report's sequence diagram."""

import threading
import time
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, replace

from labtools.common.words import cut

GRADER = "grader"  # the lane of the check itself
FIRST = 500  # events that are kept from the beginning of a long run
LAST = 2500  # and from its end
MAX_TEXT = 300  # characters


@dataclass
class Event:
    """Something that happened in a lane, which is a program or a fake peer."""

    time: float  # s since the start of the check
    kind: str  # start, typed, printed, exit, message, fault, fact, failure, or gap: events left out
    lane: str  # of a message: its sender
    text: str
    receiver: str = ""
    lost: bool = False
    marked: bool = False  # it is evidence of the failure


class Trace:
    """Records events; any thread may add one."""

    def __init__(self) -> None:
        self._begun = time.perf_counter()
        self._lock = threading.Lock()
        self._first: list[Event] = []
        self._last: deque[Event] = deque(maxlen=LAST)
        self._count = 0
        self.lanes: set[str] = set()  # that have an event
        self._names: dict[str, str] = {}

    def clear(self) -> None:
        """Forget the events so far, and count the time from now."""
        with self._lock:
            self._begun = time.perf_counter()
            self._first = []
            self._count = 0
            self._last.clear()

    def message(self, sender: str, receiver: str, text: str, lost: bool = False) -> Event:
        """Record a message that the grader has sent, got or relayed."""
        return self.add("message", sender, text, receiver, lost)

    def fault(self, lane: str, text: str) -> Event:
        """Record a fault that the grader injects."""
        return self.add("fault", lane, text)

    def add(self, kind: str, lane: str, text: str, receiver: str = "", lost: bool = False) -> Event:
        """Record an event of any kind."""
        with self._lock:
            events = self._first if self._count < FIRST else self._last
            events.append(Event(self._now(), kind, lane, cut(text, MAX_TEXT), receiver, lost))
            self._count += 1
            self.lanes |= {lane, receiver}
            return events[-1]

    def _now(self) -> float:
        return time.perf_counter() - self._begun

    def rename(self, lane: str, name: str) -> None:
        """Show a lane under another name, such as the id that a node gets only after its start."""
        self._names[lane] = name

    def name(self, lane: str) -> str:
        """Return the name under which a lane is shown."""
        return self._names.get(lane, lane)

    def events(
        self, evidence: Iterable[Event] = (), failure: tuple[str, str] | None = None
    ) -> list[Event]:
        """Return copies of the events so far. The evidence is marked, and never left out.

        Args:
            failure: the lane and text of a last event, which only this copy has.
        """
        marked = {id(event): event for event in evidence}
        with self._lock:
            first = list(self._first)
            last = list(self._last)
            count = self._count
        kept = set(map(id, first + last))
        middle = [event for event in marked.values() if id(event) not in kept]
        middle.sort(key=lambda event: event.time)
        left_out = count - len(kept) - len(middle)
        if count == len(kept):  # No event was dropped, so `middle` is from before a `clear`.
            first = middle + first
            middle = []
        elif left_out > 0:
            middle.insert(0, Event(first[-1].time, "gap", GRADER, f"{left_out} events left out"))
        if failure:
            last.append(Event(self._now(), "failure", failure[0], cut(failure[1], MAX_TEXT)))
        return [
            replace(
                event,
                time=round(event.time, 3),
                lane=self.name(event.lane),
                receiver=self.name(event.receiver),
                marked=id(event) in marked,
            )
            for event in first + middle + last
        ]


def show_bytes(data: bytes) -> str:
    """Return a message as reports have it: as text, or else in hexadecimal."""
    if isinstance(data, str):
        raise TypeError(f"a message is bytes, not text: write {data.encode()!r}")
    text = data[:80].decode("latin-1")
    if data.isascii() and text.strip().isprintable():
        return repr(text)[1:-1]
    return data[:24].hex(" ")
