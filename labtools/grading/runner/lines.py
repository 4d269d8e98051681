"""The second run of a failed check: choose the student's lines behind the wrong step.

They are the function that made the wrong reply or message, and then what lies on the way back from
there: the functions that it called, its caller, and those that last wrote the state that it read.
"""

import heapq
import itertools
import math
import re
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from labtools.grading.common.failures import Excerpt, apart
from labtools.grading.harness.calls import Call
from labtools.grading.harness.scenarios import steps_of
from labtools.grading.harness.scene import Scene
from labtools.grading.harness.steps import Span, step_at
from labtools.grading.harness.verdicts import Failed
from labtools.grading.runner.line_log import Frame, LineLog, Row, before
from labtools.grading.runner.source import Function, Statement

_MOST, _FEW = 40, 12  # statements in all, and lines on one screen
_FUNCTIONS = 4  # on one screen
_SENDS = re.compile(r"send.*|write.*")
# Distances from the wrong step.
_HOP, _OWN = 0.25, 1.0  # to a line before; to any line that the handler ran in the step
_OTHER = 2.0  # to another program, thread or call that bears on the step
_STEP, _OLD = 0.5, 4  # for each step since a write, up to so many
_LONG_AGO = 0.3  # s


class _Lead(NamedTuple):
    distance: float
    row: Row
    why: str = ""  # ties its function to the one before, and has `{}` for its name


def behind(failure: Failed, scene: Scene, log: LineLog, has_timed_out: bool) -> list[Excerpt]:
    """Return `Failure.code`."""
    steps, spans = steps_of(scene, failure)
    number = failure._labtools_notes.wrong_step or len(steps)
    if not log.read() or not (span := spans.get(number)):
        return []
    span = Span(span.began, min(span.ended, time.perf_counter()))
    since = round(span.began - scene.trace._begun, 3)  # as the times of events are
    during = (it for it in scene.trace.events() if it.time >= since)
    suspect = failure.lane or next((it.lane for it in during if it.kind == "typed"), "")
    if scene.history.of(Call):
        starts = _of_calls(failure, steps[number - 1], span, scene, log)
    else:
        starts = _of_messages(failure, span, scene, log)
        if has_timed_out and not any(row.time > span.began for row in starts):
            starts = _last_rows(suspect, span, log) + starts
    starts.sort(key=lambda row: row.frame.lane != suspect)
    if not (starts := starts or _last_rows(suspect, span, log)):
        return []

    def age(row: Row) -> float:
        step = step_at(row.time, spans)
        return _STEP * (min(abs(number - step), _OLD) if step else _OLD)

    first, *others = starts
    seeds = [_Lead(0, first), *(_Lead(_OTHER, row, "It also ran {}") for row in others)]
    seeds += [
        _Lead(_OWN, it) for it in before(first.frame.runs, span.ended) if it.time > span.began
    ]
    leads = _nearest(seeds, log, age)
    if not any(age(it.row) for it in leads):  # No line leads to a write that was never made.
        earlier = before(log.lanes[first.frame.lane], span.began)
        earlier = [it for it in earlier if not it.statement.is_start]
        seeds += [_Lead(_OTHER + age(it), it, "Before that, it ran {}") for it in earlier]
        leads = _nearest(seeds, log, age)
    few, handler, excerpts = _few(leads, log), first.statement.function, dict[Frame, Excerpt]()
    for _, row, why in leads:
        if row.frame not in excerpts:
            it = row.statement.function
            why = why.format(it if it.file == handler.file else f"{it} in {it.file}")
            step = step_at(row.time, spans)
            step = 0 if why and step == number else step
            head = [it.first] if not why and it.name != "<module>" else []
            excerpts[row.frame] = Excerpt(it.file, it.first, [*it.text], why, step, head, head)
        excerpt, numbers = excerpts[row.frame], row.statement.numbers
        excerpt.lines = sorted({*excerpt.lines, *numbers})
        excerpt.few = sorted({*excerpt.few, *(numbers if row in few else ())})
    return list(excerpts.values())


def _nearest(seeds: list[_Lead], log: LineLog, age: Callable[[Row], float]) -> list[_Lead]:
    """Search back from the seeds. Of each function, keep one call, and one earlier write."""
    ties, seen = itertools.count(), set[Statement]()
    heap = sorted((seed.distance, next(ties), seed) for seed in seeds)
    frames, leads = dict[object, Frame](), list[_Lead]()
    while heap and len(leads) < _MOST:
        distance, row, why = lead = heapq.heappop(heap)[2]
        own, is_writer = row.statement, why.startswith("`") and age(row) > 0
        if own in seen or frames.setdefault((own.function, is_writer), row.frame) != row.frame:
            continue
        seen.add(own)
        # Of other functions, constants and plumbing tell nothing, and main() leads everywhere.
        is_telling = own.weight > own.is_start and "__name__" not in own.names
        if not why or (is_telling and not (row.frame is seeds[0].row.frame and age(row))):
            leads.append(lead)
        for it in () if why and own.is_start else _causes(row, why, log, age):
            cause = _Lead(distance + it.distance, it.row, it.why or why)
            heapq.heappush(heap, (cause.distance, next(ties), cause))
    return leads


def _causes(row: Row, why: str, log: LineLog, age: Callable[[Row], float]) -> Iterator[_Lead]:
    """Yield what a row depends on: in its function, its caller, its callees, or any thread."""
    own, caller = row.statement, row.frame.caller
    for it in filter(None, [*before(row.frame.runs, row.time), caller]):
        is_earlier_round = it is not caller and it.statement.loop and age(it) > age(row)
        # Of what has set a loop up, keep what the handler's own lines use, such as a socket.
        is_used = not why and own.names & it.statement.names - {"self"}
        if not is_earlier_round and (it.time > row.time - _LONG_AGO or is_used):
            yield _Lead(_HOP, it, f"{own.function} is called by {{}}" if it is caller else "")
    is_idle_guard = why and len(row.frame.rows) == 1 and not own.text.startswith("return")
    callees = *row.callees[-1:], *row.callees[:1], *log.handler_of(row)
    for frame in () if is_idle_guard else callees:
        yield _Lead(_HOP, frame.result(), f"{own.function} calls {{}}")
    unwritten = set(own.reads)
    for it in before(log.lanes[row.frame.lane], row.time):
        if names := unwritten & it.statement.writes:
            unwritten -= names
            yield _Lead(age(it), it, f"`{min(names)}` comes from {{}}")


def _few(leads: list[_Lead], log: LineLog) -> list[Row]:
    """Choose for one screen the rows that are near, compute something, and run seldom."""

    def rank(lead: _Lead) -> float:
        own = lead.row.statement
        return lead.distance - own.weight + own.is_start + math.log(log.times_run(own)) / 2

    few = [leads[0].row]
    for lead in sorted(leads[1:], key=rank):
        more = [*few, lead.row]
        size = sum(len(it.statement.numbers) for it in more)
        if size <= _FEW and len({it.frame for it in more}) <= _FUNCTIONS:
            few = more
    return few


def _last_rows(suspect: str, span: Span, log: LineLog) -> list[Row]:
    """Return the last row of each kind of thread."""
    last: dict[Function, Row] = {}
    for lane in [suspect] if suspect in log.lanes else log.lanes:
        for row in before(log.lanes[lane], span.ended):
            last.setdefault(row.root.rows[0].statement.function, row)
    # A main thread beside others mostly waits for the next client.
    return sorted(last.values(), key=lambda row: (row.root.rows[0].statement.is_start, -row.time))


def _of_calls(failure: Failed, step: str, span: Span, scene: Scene, log: LineLog) -> list[Row]:
    """Start at both ends of the calls that show the failure, or else at a request that it names."""
    calls, seeds = [it for it in failure.evidence if isinstance(it, Call)][-2:], list[Row]()
    for call in reversed(calls or _deciding(scene, failure.expected, step, span)):
        seeds += map(Frame.result, _handlers(log, call))
        seeds += log.requests(call.sender, call.method.name, call.began)
    if not seeds:
        named = re.findall(r"\w+", f"{failure.seen} {failure.expected} {step}")
        calls = [it for it in scene.history.of(Call) if it.sender in log.lanes]
        for call in [it for it in calls if it.method.name in named and it.began < span.ended][-1:]:
            seeds += log.requests(call.sender, call.method.name, call.began)
    return seeds


def _deciding(scene: Scene, expected: str, step: str, span: Span) -> list[Call]:
    """Return the call that a failure is about, if any, given the text of its wrong step."""
    history = scene.history.of(Call)
    servers = {call.receiver for call in history}
    servers |= {it.lane for it in scene.programs if it.ports()}  # Some get no call.
    calls = [call for call in history if call.sender not in servers and call.began < span.ended]
    # A step can also be about an earlier call, as in "SetVal(x, 1) returns True". But one that only
    # mentions an RPC, as in "it sends RequestVote", is not about the grader's own last such call.
    calls = [call for call in calls if call.began > span.began or step.startswith(call.method.name)]
    named = [it for it in calls if it.method.name in re.findall(r"\w+", expected)]
    return (named or calls)[-1:]


def _handlers(log: LineLog, call: Call) -> list[Frame]:
    """Return the frame that has handled a call, and those to which it was passed on."""
    during = [it for it in log.roots if call.began < it.rows[0].time < (call.answered or math.inf)]
    named = [it for it in during if log.rpc_of(it) == call.method.name]
    # Handlers of other calls may have begun meanwhile, but those that ran on have not answered it.
    named = [root for root in named if root.result().time < call.answered] or named
    # A decorator may answer without calling the handler.
    return named or [it for it in during if it.lane == call.receiver and not log.rpc_of(it)][:1]


def _of_messages(failure: Failed, span: Span, scene: Scene, log: LineLog) -> list[Row]:
    """Start where each program last sent or wrote something, or a client has printed."""
    events = (event for record in failure.evidence for event in record.events)
    ended = max((scene.trace._begun + it.time for it in events), default=span.ended)
    roles, starts = {it.lane: it.role for it in scene.programs if not it.stopped}, list[Row]()
    for lane in roles or list(log.lanes):
        latest = before(log.lanes[lane], ended)
        if roles.get(lane) == "client" and apart(failure.seen)[1]:  # What it prints may be wrong.
            prints = [it for it in latest if "print" in it.statement.names]
            starts += [it for it in prints[:1] if it.time > span.began]
        starts += [it for it in latest if any(map(_SENDS.fullmatch, it.statement.names))][:1]
    return starts
