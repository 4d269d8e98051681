"""A finding on one screen: its likely cause, the few events, the rule, and the lines behind it."""

import re
import textwrap
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import cast

from labtools.common.todos import OPEN_TODO
from labtools.common.words import counted, listed, plain
from labtools.simulation.cluster.clients import REQUEST, SUSPENSION
from labtools.simulation.cluster.servers import CRASH
from labtools.simulation.explaining import excerpts, races
from labtools.simulation.explaining.blame import causes_of
from labtools.simulation.explaining.breaches import Breach
from labtools.simulation.explaining.changes import Origin
from labtools.simulation.explaining.events import Event, Weight, events_of, step_downs_of
from labtools.simulation.explaining.experiments import Suspicion
from labtools.simulation.explaining.origins import origin_of
from labtools.simulation.explaining.steps import Step
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.faults.links import NETWORK
from labtools.simulation.faults.pauses import PAUSE
from labtools.simulation.judging.findings import CHECK_FIRST, Finding
from labtools.slicing.causes import fitting

WIDTH = 100
_ROWS = 34  # The heading and the command take the rest of 40.
_DETAILS = 14  # of those rows, at most, together with the likely cause
_OPENING = 6  # rows for the likely cause, at most
_CODE_SHARE = 0.55  # of the rows for events and lines, that the lines may take in any case
_FOR_CAUSES = 4  # rows that are kept for the calls that the lines deal with, and for context
_MOST_LINES = 24  # the best of the causes; the others are not shown even if there is room
_ORIGIN_LINES = 12  # the same for the lines behind a broken invariant
_RACES = 3  # the likeliest, that are put to the test
_RACE_LINES = 12
_SUSPECT_ROWS = 5
_WARNINGS = 2  # the first, that are shown
_MARGIN = len(">  0.412 s  ")
_NOUNS = {
    PAUSE: ("pause of a thread", "pauses of threads"),
    NETWORK: ("fault of the network", "faults of the network"),
    SUSPENSION: ("suspension", "suspensions"),
    CRASH: ("crash", "crashes"),
    REQUEST: ("request of a client", "requests of clients"),
}


class Screen:
    """Explains the finding of a run that has ended."""

    def __init__(self, run: TracedRun, finding: Finding) -> None:
        run.trace.finish(run.calls.of)
        self._run = run
        self._finding = finding
        self._causes = causes_of(finding, run)
        self._step_downs = step_downs_of(finding, run)
        self._origin = Origin("", [])
        self._opening: list[str] = []
        if run.breach:
            self._origin = origin_of(run.breach, finding, run)
            cause = f"The likely cause: {run.breach.sentence}. {self._origin.sentence}"
            self._opening = _paragraph(cause, most=_OPENING)
        self._verdict = _wrapped("Expected: ", finding.expected, 3)
        self._verdict += _wrapped("Seen:     ", self._without_copy(finding.seen), 4)
        self._verdict += ["", *_paragraph(_needs(run, finding)), *_hints(run, finding)]
        self._verdict += _details(finding)[: _DETAILS - len(self._opening)]

    def with_lines(self) -> list[str]:
        """Return the rows with the lines that have led to the wrong step."""
        if self._run.breach and self._origin.ranked:
            ranked = excerpts.distinct(self._origin.ranked)[:_ORIGIN_LINES]
            listing = partial(self._origin_listing, self._run.breach)
            return self._rows(ranked, listing, are_lines_first=True)
        ranked = excerpts.distinct(cast(list[Step], self._causes.ranked()))[:_MOST_LINES]
        return self._rows(ranked, self._listing)

    def with_races(self) -> dict[Suspicion, list[str]]:
        """Return the rows with the table of each possible race, the likeliest first."""
        screens: dict[Suspicion, list[str]] = {}
        found = races.find(self._run.trace, self._causes)
        if self._finding.is_standstill:  # Its replays take long.
            found = [race for race in found if race.has_pause][:1]
        elif self._finding.is_hang:  # A deadlock shows its threads itself.
            found = []
        for race in found:
            suspicion = Suspicion.of(race)
            if suspicion not in screens and len(screens) < _RACES:
                ranked = races.ranked(race, self._causes)[:_RACE_LINES]
                screens[suspicion] = self._rows(ranked, partial(self._table, race))
        return screens

    def _rows(
        self,
        ranked: list[Step],
        rows_of: Callable[[list[Step]], list[str]],
        are_lines_first: bool = False,
    ) -> list[str]:
        gap = [""] if self._opening else []
        room = _ROWS - len(self._opening + gap + self._verdict)
        bare_events = self._events([])
        needed = [event for event in bare_events if event.weight > Weight.CONTEXT]
        bare_story = _rows_of(needed, left_out=0)
        for_code = max(room - len(bare_story) - _FOR_CAUSES, room * _CODE_SHARE)
        steps = fitting(ranked, lambda steps: len(rows_of(steps)) <= for_code)
        code = rows_of(steps) if steps else []
        events = self._events(steps)
        story = _story(events, room - len(code))
        if are_lines_first:
            rows = self._opening + code + gap + story + self._verdict
        else:
            rows = self._opening + gap + story + self._verdict + code
        return [_cut(plain(self._without_copy(row))) for row in rows]

    def _without_copy(self, text: str) -> str:
        """The folder in which the program runs has a new name each time."""
        return text.replace(str(self._run.world.folder), ".")

    def _events(self, steps: list[Step]) -> list[Event]:
        breach = self._run.breach
        is_in_focus = breach.concerns if breach else self._causes.is_in_focus
        return events_of(self._finding, self._run, steps, is_in_focus, self._step_downs)

    def _listing(self, steps: list[Step]) -> list[str]:
        lanes = listed(sorted({step.process.name for step in steps}))
        lines = _lines_of(steps)
        title = f"Candidates for the bug: some {lines} that {lanes} ran up to the marked step."
        if self._finding.is_standstill:
            title = f"A guess at the cause: some {lines} that {lanes} ran."
        return self._titled(title, steps)

    def _origin_listing(self, breach: Breach, steps: list[Step]) -> list[str]:
        writes = [write for step in steps for write in step.usage.writes]
        changed = (each.name for each in breach.sightings if any(map(each.is_used_by, writes)))
        title = f"Some {_lines_of(steps)} behind that:"
        if names := list(dict.fromkeys(changed)):
            title = f"The last changes of {listed(names)}, and some {_lines_of(steps)} near them:"
        return self._titled(title, steps)

    def _titled(self, title: str, steps: list[Step]) -> list[str]:
        rows = excerpts.listing(steps, self._run.trace, WIDTH - 2)
        return _paragraph(title) + [f"  {row}" for row in rows]

    def _table(self, race: races.Race, steps: list[Step]) -> list[str]:
        trace = self._run.trace
        activity = race.turn.activity
        runners = f"Two {activity.noun}s of {activity.process.name}"
        files = listed(excerpts.files_of(steps))
        return [
            *_paragraph(f"{runners} run these lines of {files}, from the top down:"),
            *(f"    {row}" for row in excerpts.table(race, steps, trace, WIDTH - 4)),
            "  This is a race: in a replay in which one runs after the other, the finding is gone.",
            *_lone_lock(race, steps),
            *_paragraph(self._run.locksets.advice(race, steps), most=_SUSPECT_ROWS),
        ]


def _lines_of(steps: list[Step]) -> str:
    files = excerpts.files_of(steps)
    return f"lines of {files[0]}" if len(files) == 1 else "lines"


def _lone_lock(race: races.Race, steps: list[Step]) -> list[str]:
    left = {bool(step.locks) for step in steps if step.turn is race.turn}
    right = {bool(step.locks) for step in steps if step.turn is race.other}
    if len(left) != 1 or len(right) != 1 or left == right:
        return []
    return [f"  Only the thread on the {'left' if all(left) else 'right'} holds a lock there."]


def _hints(run: TracedRun, finding: Finding) -> list[str]:
    rows = [f"  {warning}" for warning in list(run.warnings.values())[:_WARNINGS]]
    gaps = list(run.unwritten)[:1]
    kinds = {fault.kind for fault in run.faults.happened}
    never_works = not (kinds or run.actions) or (finding.is_standstill and kinds == {REQUEST})
    if gaps or finding.is_unfinished or never_works or _has_open_todo(run):
        rows += _paragraph(" ".join([*gaps, CHECK_FIRST]))
    return rows


def _has_open_todo(run: TracedRun) -> bool:
    """Tell whether a gap of the starter is still open."""
    return any(map(OPEN_TODO.search, run.world.program.sources()))


def _details(finding: Finding) -> list[str]:
    rows = []
    for detail in finding.details:
        place, is_source, text = detail.partition(":  ")
        if not is_source:
            rows += _paragraph(detail)
        elif len(detail) > WIDTH - 2:
            rows += [f"  {place}:", f"      {text}"]
        else:
            rows.append(f"  {detail}")
    return rows


def _paragraph(text: str, most: int | None = None) -> list[str]:
    indent = " " * 2
    return textwrap.wrap(
        text,
        WIDTH,
        initial_indent=indent,
        subsequent_indent=indent,
        max_lines=most,
        placeholder=" ...",
    )


def _story(events: list[Event], room: int) -> list[str]:
    """Return the rows of as many events as fit. The earliest of the least important go first."""
    kept = sorted(events, key=lambda event: event.weight)[-max(room, 1) :]
    while True:
        shown = [event for event in events if event in kept]
        rows = _rows_of(shown, left_out=len(events) - len(shown))
        if len(rows) <= room or len(kept) == 1:
            return rows
        del kept[0]


def _rows_of(events: list[Event], left_out: int) -> list[str]:
    rows = [f"  (left out: {counted(left_out, 'event')})"] if left_out else []
    for event in events:
        mark = ">" if event.weight == Weight.WRONG else " "
        first, *more = _wrapped("", event.text, 3)
        time = f"{event.time:7.3f}"[:7]  # A very long run has fewer decimals.
        rows += [f"{mark}{time} s  {first.lstrip()}", *more]
    return rows


def _wrapped(label: str, text: str, most: int) -> list[str]:
    rows = textwrap.wrap(
        re.sub(r"(?<=\d) (?=m?s\b)", "\0", text.replace("\n", "; ")),  # A number keeps its unit.
        WIDTH,
        initial_indent=" " * _MARGIN + label,
        subsequent_indent=" " * (_MARGIN + (len(label) or 2)),
        max_lines=most,
        placeholder=" ...",
        break_on_hyphens=False,
    )
    return [row.replace("\0", " ") for row in rows]


def _needs(run: TracedRun, finding: Finding) -> str:
    if run.actions:
        return ""  # The test itself tells what it has taken.
    counts = Counter(fault.kind for fault in run.faults.happened if fault.text)
    parts = [
        f"one {singular}" if counts[kind] == 1 else f"{counts[kind]} {plural}"
        for kind, (singular, plural) in _NOUNS.items()
        if counts[kind]
    ]
    servers = f"With {len(run.cluster.lanes)} servers, this"
    if not parts:
        return f"{servers} happens without any fault."
    needs = f"{servers} takes {listed(parts)}."
    is_of_6c = finding.requirement is not None and finding.requirement.lab == "6c"
    if counts[CRASH] and not is_of_6c:
        needs += " What a server has sent must outlast a crash (R2 to R5 of lab 6c)."
    return needs


def _cut(row: str) -> str:
    return row if len(row) <= WIDTH else f"{row[: WIDTH - 3]}..."
