"""Draw one frame of a run for the live page, or many for a file in which a reader can step."""

import itertools
import os
from dataclasses import replace
from typing import Any, NamedTuple

from labtools.common.words import plain
from labtools.diagrams.sequence import Row
from labtools.records.batch import CLIENT
from labtools.simulation.page.circle import Circle
from labtools.simulation.stepping.frames import ChangeView, Frame
from labtools.watching.drawing import STEPPED_PARTS, Page
from labtools.watching.request_form import RequestForm
from labtools.watching.views import LogsView, ProgramView, ServerView

_BUTTONS = {"not started": [], "runs": ["time out", "kill"], "ended": ["restart"]}
_PAGE_STEPS = 120  # of the latest steps that are not idle, the live page has the rows
_UNFOLDED = 8  # rows of idle heartbeats that stay outside of a fold, and that it shows when opened
_SHORT = 30  # characters of a value that is shown whole
_SAVED_STEPS = 1000
_SAVED_PARTS = *STEPPED_PARTS, "verdict", "findings", "faults"
LIVE_PARTS = *_SAVED_PARTS, "heads", "ends", "targets"


class Setting(NamedTuple):
    """What all frames of a run have in common."""

    title: str
    judged: list[str]
    form: RequestForm
    has_log: bool
    slowness: int  # of the election timers


class _Subject(NamedTuple):
    judged: list[str]
    servers: dict[str, ServerView]
    logs: LogsView | None
    kind: str = "raft"


class FramePage(Page):
    """The frame at an index, at its own time or a later one."""

    template = "stepped.html"
    is_stepped = True
    is_relayed = True
    error = ""

    def __init__(
        self, setting: Setting, frames: list[Frame], index: int, time: float, is_live: bool = True
    ) -> None:
        super().__init__(setting.title)
        self.frame = frames[index]
        self.before = frames[max(index - 1, 0)]
        self.time = time
        self.is_live = is_live
        self.form = setting.form
        self.has_log = setting.has_log
        self.slowness = setting.slowness
        self.circle = Circle(self.frame)
        self.findings = self.frame.findings
        self.fault_texts = self.frame.faults
        self.lanes = [CLIENT, *self.frame.servers]
        logs = _with_marks(self.frame.logs, self.before.logs)
        self.subject = _Subject(setting.judged, self.frame.servers, logs)
        self._frames = frames
        self._index = index

    @property
    def program_views(self) -> list[ProgramView]:
        states = self.frame.states.items()
        return [ProgramView(lane, lane, state, _BUTTONS[state]) for lane, state in states]

    @property
    def is_at_rest(self) -> bool:
        """Whether all servers run, and none has done anything yet."""
        frame = self.frame
        all_run = set(frame.states.values()) == {"runs"}
        is_first_term = all(server.term < 1 for server in frame.servers.values())
        return all_run and is_first_term and not (frame.move or frame.findings or frame.is_idle)

    def notes(self) -> list[str]:
        end = [self.frame.end] if self.frame.end else []
        return end + self.frame.notes

    @property
    def changes(self) -> list[ChangeView]:
        return [_from_the_difference(change) for change in self.frame.changes]

    @property
    def variable_names(self) -> list[str]:
        return list(dict.fromkeys(itertools.chain(*self.frame.variables.values())))

    @property
    def next_finding(self) -> Frame | None:
        """The frame of the first finding, if that is still to come."""
        if self.findings or not self._frames[-1].findings:
            return None
        return next(frame for frame in self._frames if frame.findings)

    def rows(self) -> str:
        """Return the HTML of the latest rows, with those of this step set off."""
        earlier = range(self._index - 1, -1, -1)
        eventful = (index for index in earlier if not self._frames[index].is_idle)
        first = next(itertools.islice(eventful, _PAGE_STEPS, None), 0)
        gap = [Row("gap", 0, "go back to see earlier rows")] if first else []
        past = self.drawn(gap + _folded(self._frames[first : self._index]))
        return f'{past}<div class="latest">{self.drawn(self.frame.rows)}</div>'

    def drawn(self, rows: list[Row]) -> str:
        return plain(self.part("rows", rows))


def _from_the_difference(change: ChangeView) -> ChangeView:
    """Leave out the items with which both values of a long container begin."""
    if max(len(change.old), len(change.new)) <= _SHORT:
        return change
    common = os.path.commonprefix([f"{text[:-1]}, " for text in (change.old, change.new)])
    cut = common.rfind(", ")
    if cut < 0:
        return change
    opening = f"{change.new[0]}…"
    return change._replace(old=opening + change.old[cut:], new=opening + change.new[cut:])


def _with_marks(logs: LogsView | None, before: LogsView | None) -> LogsView | None:
    """Mark the entries that a step has added, replaced or committed."""
    if not logs or not before or len(logs.rows) != len(before.rows):
        return logs
    rows = {}
    for (title, boxes), old_boxes in zip(logs.rows.items(), before.rows.values(), strict=True):
        old = dict(zip(before.columns, old_boxes, strict=True))
        rows[title] = [
            box and replace(box, marked=box != old.get(index) and index >= before.columns[0])
            for index, box in zip(logs.columns, boxes, strict=True)
        ]
    return logs._replace(rows=rows)


def _folded(frames: list[Frame]) -> list[Row]:
    """Return the rows of these frames, with a fold for each long stretch of idle heartbeats."""
    rows = []
    for is_idle, stretch in itertools.groupby(frames, lambda frame: frame.is_idle):
        shown = [row for frame in stretch for row in frame.rows]
        if is_idle and len(shown) > _UNFOLDED:
            text = f"idle heartbeats for {shown[-1].time - shown[0].time:.2f} s"
            more = Row("gap", shown[0].time, "and so on")
            shown = [Row("fold", shown[0].time, text, folded=[*shown[:_UNFOLDED], more])]
        rows += shown
    return rows


def saved(setting: Setting, frames: list[Frame], shown: int) -> str:
    """Return a file with the steps around this one. A long run goes without its idle ones."""
    kept = list(range(len(frames)))
    if len(kept) > _SAVED_STEPS:
        kept = [index for index in kept if not frames[index].is_idle or index == shown]
    end = min(len(kept), max(kept.index(shown) + _SAVED_STEPS // 2, _SAVED_STEPS))
    kept = kept[:end][-_SAVED_STEPS:]
    texts: dict[str, int] = {}  # Most parts stay the same from step to step.

    def number_of(html: str) -> int:
        return texts.setdefault(html, len(texts))

    steps = []
    for previous, index in itertools.pairwise([kept[0] - 1, *kept]):
        frame = frames[index]
        page = FramePage(setting, frames, index, frame.time, is_live=False)
        step: dict[str, Any] = {"time": frame.time, "isIdle": frame.is_idle}
        step["findings"] = len(frame.findings)
        step["parts"] = {name: number_of(html) for name, html in page.parts(_SAVED_PARTS).items()}
        step["skipped"] = number_of(page.drawn(_folded(frames[previous + 1 : index])))
        step["rows"] = number_of(page.drawn(frame.rows))
        steps.append(step)
    record = {"texts": list(texts), "steps": steps, "shown": kept.index(shown)}
    page = FramePage(setting, frames, shown, frames[shown].time, is_live=False)
    return page.html(record=record, left_out=len(frames) - len(kept))
