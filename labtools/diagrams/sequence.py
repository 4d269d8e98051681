"""Lay out the trace of a check as a sequence diagram: a column for each lane, a row for each event.

A run has hundreds of heartbeats or datagrams, and a few events that matter. So an event is folded
away when it repeats an earlier one but for its numbers. The events around a landmark (a fault, a
typed line, an exit) stay, and so do those that the check has marked. If that is still too much, the
middle of the run is folded but for its landmarks and marks. A fold can be opened, so nothing that
was recorded is lost.
"""

import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from itertools import groupby
from operator import itemgetter

from labtools.records.trace import Event

LANDMARKS = "start", "typed", "fault", "exit", "failure", "gap"
CONTEXT = 2  # events that are shown before and after a landmark
MIN_FOLD = 4  # events
MAX_SHOWN = 60  # of a run with more events than that, the middle is folded too
HEAD = 6  # events that stay before that middle
TAIL = 30  # events that stay after it
SILENCE = 1.0  # s without an event that get a row of their own
SILENCE_AFTER_LOSS = 0.4  # s; less than lab 1's timeout, to show where the retry is missing


@dataclass
class Row:
    """An event, a silence, or a fold of other rows. `start` and `end` are columns."""

    kind: str
    time: float
    text: str
    start: int = 0
    end: int = 0
    lost: bool = False
    blamed: bool = False  # the check has marked it as evidence
    folded: list[Row] = field(default_factory=list)
    more: str = ""  # of a message, its fields, which a click shows; of a failure, what was seen
    loss: str = "lost"  # what has become of a lost message; or "failed" or "too late"


class Diagram:
    """The lanes and rows for a trace.

    Args:
        seen: what the check says of its failure.
        only_marked: draw the evidence alone, in only its lanes.
    """

    def __init__(self, trace: list[Event], seen: str = "", only_marked: bool = False) -> None:
        self.seen = seen
        events = [event for event in trace if event.marked or not only_marked]
        drawn = set(_lanes(events))
        self.lanes = [lane for lane in _lanes(trace) if lane in drawn]
        # Between the marked events there were others, so a pause there is no silence.
        rows = [row for row in self._rows(events) if row.blamed or not only_marked]
        outer: list[Row] = []
        flagged = zip(self._shown(rows), rows, strict=True)
        for is_shown, pairs in groupby(flagged, key=itemgetter(0)):
            run = [row for _, row in pairs]
            if is_shown or len(run) < MIN_FOLD:
                outer += run
            else:
                outer.append(_fold(run))
        self.rows = _joined(outer)

    def _rows(self, trace: list[Event]) -> Iterator[Row]:
        column = {lane: index for index, lane in enumerate(self.lanes)}
        for before, event in zip(trace[:1] + trace, trace, strict=False):
            pause = event.time - before.time
            is_starting = before.kind == "start" and event.kind != "failure"
            is_long = pause >= (SILENCE_AFTER_LOSS if before.lost else SILENCE)
            if is_long and before.kind != "gap" and not is_starting:
                yield Row("silence", before.time, f"nothing observed for {pause:.1f} s")
            start = column.get(event.lane, -1)
            end = column.get(event.receiver, start)
            if event.text.strip() or event.kind != "printed":
                yield Row(event.kind, event.time, event.text, start, end, event.lost, event.marked)

    def _shown(self, rows: list[Row]) -> list[bool]:
        """Tell for each row whether it stays outside of the folds."""
        new = set[int]()
        context = set[int]()
        known = set[object]()
        for index, row in enumerate(rows):
            shape = shape_of(row)
            follows_a_loss = index > 0 and rows[index - 1].lost
            is_first_loss = row.lost and not follows_a_loss and shape not in known
            if row.kind in LANDMARKS or is_first_loss:
                context.update(range(max(0, index - CONTEXT), index + CONTEXT + 1))
            if row.kind in ("typed", "fault"):
                known.clear()
            is_traceback = row.text.startswith(('  File "', "    "))
            if shape not in known or row.blamed or is_traceback:
                new.add(index)
            known.add(shape)
        shown = sorted(new | context)
        if len(shown) > MAX_SHOWN:
            landmarks = [i for i in sorted(new) if rows[i].kind in LANDMARKS]
            effects = [i + 1 for i in landmarks if rows[i].kind == "fault"]
            shown = shown[:HEAD] + effects + landmarks[-MAX_SHOWN:] + shown[-TAIL:]
        kept = set(shown)
        return [index in kept or row.blamed for index, row in enumerate(rows)]


def _lanes(trace: list[Event]) -> list[str]:
    """Return the lanes in the order in which they appear, those of one kind side by side."""
    drawn = [event for event in trace if event.kind not in ("failure", "gap")]
    ends = (lane for event in drawn for lane in (event.lane, event.receiver))
    lanes = list(dict.fromkeys(filter(None, ends)))
    kinds = [re.sub(r"[\d ]+$", "", lane) for lane in lanes]
    place = {lane: kinds.index(kind) for lane, kind in zip(lanes, kinds, strict=True)}
    return sorted(lanes, key=lambda lane: (place[lane], len(lane), lane))


def shape_of(row: Row) -> object:
    """Return what a row shares with its repetitions."""
    return row.kind, row.start, row.end, row.lost, re.sub(r"\d+", "#", row.text)


def _joined(rows: list[Row]) -> list[Row]:
    """Return the rows with lines that a program printed at once, such as a traceback, as one."""
    joined = rows[:1]
    for row in rows[1:]:
        last = joined[-1]
        is_same = row.kind == "printed" and last.kind == "printed" and row.start == last.start
        if is_same and row.time - last.time < 0.05:
            text = f"{last.text}\n{row.text}"
            joined[-1] = replace(last, text=text, blamed=last.blamed or row.blamed)
        else:
            joined.append(row)
    return joined


class Tally:
    """Counts the rows of a fold, and says what most of them are."""

    def __init__(self, rows: Iterable[Row]) -> None:
        self._counts: Counter[str] = Counter()
        self._losses: Counter[str] = Counter()
        self._first = math.inf
        self._last = 0.0
        for row in rows:
            self.add(row)

    def add(self, row: Row) -> None:
        if row.kind != "silence":
            self._counts[_subject(row)] += 1
        if row.lost:
            self._losses[row.loss] += 1
        self._first = min(self._first, row.time)
        self._last = row.time

    def __str__(self) -> str:
        commonest = self._counts.most_common(3)
        most = [f"{count} \N{MULTIPLICATION SIGN} {name}" for name, count in commonest]
        most += [f"{count} {loss}" for loss, count in self._losses.items()]
        text = f"{self._counts.total()} more events in {self._last - self._first:.2f} s"
        return f"{text}: {', '.join(most)}"


def _fold(rows: list[Row]) -> Row:
    return Row("fold", rows[0].time, str(Tally(rows)), folded=_joined(rows))


def _subject(row: Row) -> str:
    word = re.match(r"[A-Za-z_]+\b(?!=)", row.text) if row.kind == "message" else None
    return word[0] if word else row.kind
