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

from labtools.common.statements import Function, Statement
from labtools.grading.common.failures import NO_STEP, Excerpt, split_off_output
from labtools.grading.harness.blame import mentions, named_program, steps_of, wrong_step
from labtools.grading.harness.scene import Scene
from labtools.grading.harness.steps import Span, step_at
from labtools.grading.harness.verdicts import Failed
from labtools.grading.runner import short_form
from labtools.grading.runner.line_log import Frame, LineLog, Row, before
from labtools.records.calls import Call

_MAX_STATEMENTS = 40  # in all
_SENDS = re.compile(r"send.*|write.*")
# Distances from the wrong step.
_HOP = 0.25  # to a line before
_OWN = 1.0  # to any line that the handler ran in the step
_OTHER = 2.0  # to another program, thread or call that bears on the step
_STEP = 0.5  # for each step since a write
_MAX_STEPS = 4  # An older write is no further away.
_LONG_AGO = 0.3  # s
_Age = Callable[[Row], float]  # the distance that a row has by the step in which it ran


class _Lead(NamedTuple):
    distance: float
    row: Row
    why: str = ""  # ties its function to the one before, and has `{}` for its name


def behind(failure: Failed, scene: Scene, log: LineLog, has_timed_out: bool) -> list[Excerpt]:
    """Return `Failure.code`."""
    steps, spans = steps_of(scene, failure)
    marked = wrong_step(scene, failure)
    number = marked if marked > 0 else len(steps)
    is_complete = log.read()
    span = spans.get(number)
    if not is_complete or not span:
        return []
    span = Span(span.began, min(span.ended, time.perf_counter()))
    suspect = _suspect(failure, scene, span)
    if scene.history.of(Call):
        starts = _of_calls(failure, steps[number - 1], span, scene, log)
    else:
        starts = _of_messages(failure, span, scene, log)
        active = {row.frame.lane for row in starts if row.time > span.began}
        if has_timed_out and not active:
            starts = _last_rows(suspect, span, log) + starts
        elif active and not has_timed_out:  # A silent program has not made the wrong message.
            starts = [row for row in starts if row.frame.lane in {*active, suspect}]
    starts.sort(key=lambda row: row.frame.lane != suspect)
    if not starts:
        suspect = suspect or named_program(scene, failure)
        starts = _last_rows(suspect, span, log)
        if marked == NO_STEP and not suspect:  # Nothing ties an idle program to this failure.
            starts = [row for row in starts if row.time > span.began]
    if not starts:
        return []

    def age(row: Row) -> float:
        step = step_at(row.time, spans)
        steps_apart = min(abs(number - step), _MAX_STEPS) if step else _MAX_STEPS
        return _STEP * steps_apart

    leads = _search(starts, span, log, age)
    few = short_form.choose({lead.row: lead.distance for lead in leads}, log)
    return _excerpts(leads, few, starts[0].statement.function, spans, number)


def _suspect(failure: Failed, scene: Scene, span: Span) -> str:
    """Return the lane that a failure names, or else the first one that was typed into since."""
    since = round(span.began - scene.trace._begun, 3)  # as the times of events are
    during = (event for event in scene.trace.events() if event.time >= since)
    typed_into = (event.lane for event in during if event.kind == "typed")
    return failure.lane or next(typed_into, "")


def _search(starts: list[Row], span: Span, log: LineLog, age: _Age) -> list[_Lead]:
    """Return the rows nearest to the starts, of which the first is in the wrong step's handler."""
    first, *others = starts
    seeds = [_Lead(0, first)]
    seeds += [_Lead(_OTHER, row, "It also ran {}") for row in others]
    in_handler = before(first.frame.runs, span.ended)
    seeds += [_Lead(_OWN, row) for row in in_handler if row.time > span.began]
    leads = _nearest(seeds, log, age)
    if any(age(lead.row) for lead in leads):
        return leads
    # Nothing of an earlier step was found. The bug may be a missing write, to which no line leads,
    # so also start from what the program ran before.
    for row in before(log.lanes[first.frame.lane], span.began):
        if not row.statement.is_start:
            seeds.append(_Lead(_OTHER + age(row), row, "Before that, it ran {}"))
    return _nearest(seeds, log, age)


def _excerpts(
    leads: list[_Lead], few: list[Row], handler: Function, spans: dict[int, Span], wrong_step: int
) -> list[Excerpt]:
    """Return an excerpt for each frame among the leads, with the numbers of its lines."""
    excerpts = dict[Frame, Excerpt]()
    for lead in leads:
        row = lead.row
        if row.frame not in excerpts:
            excerpts[row.frame] = _new_excerpt(lead, handler, spans, wrong_step)
        excerpt = excerpts[row.frame]
        excerpt.lines = sorted({*excerpt.lines, *row.statement.numbers})
        if row in few:
            excerpt.few = sorted({*excerpt.few, *row.statement.numbers})
    return list(excerpts.values())


def _new_excerpt(
    lead: _Lead, handler: Function, spans: dict[int, Span], wrong_step: int
) -> Excerpt:
    """Return the excerpt for the function of a lead. Only a handler's shows its `def` line."""
    function = lead.row.statement.function
    name = str(function) if function.file == handler.file else f"{function} in {function.file}"
    why = lead.why.format(name)
    step = step_at(lead.row.time, spans)
    if why and step == wrong_step:
        step = 0
    head = [function.first] if not why and function.name != "<module>" else []
    text = list(function.text)
    return Excerpt(function.file, function.first, text, why, step, lines=head, few=list(head))


def _nearest(seeds: list[_Lead], log: LineLog, age: _Age) -> list[_Lead]:
    """Search back from the seeds. Of each function, keep one call, and one earlier write."""
    ties = itertools.count()
    seen = set[Statement]()
    heap = sorted((seed.distance, next(ties), seed) for seed in seeds)
    frames = dict[object, Frame]()
    leads = list[_Lead]()
    while heap and len(leads) < _MAX_STATEMENTS:
        _, _, lead = heapq.heappop(heap)
        distance, row, why = lead
        statement = row.statement
        is_writer = why.startswith("`") and age(row) > 0
        if statement in seen:
            continue
        kept_frame = frames.setdefault((statement.function, is_writer), row.frame)
        if kept_frame is not row.frame:
            continue
        seen.add(statement)
        is_in_handler = row.frame is seeds[0].row.frame
        if not why or (_is_informative(statement) and not (is_in_handler and age(row))):
            leads.append(lead)
        if why and statement.is_start:  # main() leads everywhere.
            continue
        for cause in _causes(row, why, log, age):
            further = _Lead(distance + cause.distance, cause.row, cause.why or why)
            heapq.heappush(heap, (further.distance, next(ties), further))
    return leads


def _is_informative(statement: Statement) -> bool:
    """Tell whether a line of another function is worth showing; constants and plumbing are not."""
    least_weight = 2 if statement.is_start else 1
    return statement.weight >= least_weight and "__name__" not in statement.names


def _causes(row: Row, why: str, log: LineLog, age: _Age) -> Iterator[_Lead]:
    """Yield what a row depends on: in its function, its caller, its callees, or any thread."""
    yield from _preceding(row, why, age)
    statement = row.statement
    is_idle_guard = why and len(row.frame.rows) == 1 and not statement.text.startswith("return")
    callees = [*row.callees[-1:], *row.callees[:1], *log.handler_of(row)]
    if not is_idle_guard:
        for frame in callees:
            yield _Lead(_HOP, frame.result(), f"{statement.function} calls {{}}")
    unwritten = set(statement.reads)
    for earlier in before(log.lanes[row.frame.lane], row.time):
        if names := unwritten & earlier.statement.writes:
            unwritten -= names
            yield _Lead(age(earlier), earlier, f"`{min(names)}` comes from {{}}")


def _preceding(row: Row, why: str, age: _Age) -> Iterator[_Lead]:
    """Yield the rows that ran before a row in its frame, and the row that called its function."""
    statement = row.statement
    caller = row.frame.caller
    candidates = before(row.frame.runs, row.time)
    if caller:
        candidates.append(caller)
    for earlier in candidates:
        is_caller = earlier is caller
        is_earlier_round = not is_caller and earlier.statement.loop and age(earlier) > age(row)
        is_recent = earlier.time > row.time - _LONG_AGO
        # An old line, such as a loop's set-up, counts if the handler uses its names, like a socket.
        is_used = not why and (statement.names & earlier.statement.names) - {"self"}
        if not is_earlier_round and (is_recent or is_used):
            link = f"{statement.function} is called by {{}}" if is_caller else ""
            yield _Lead(_HOP, earlier, link)


def _last_rows(suspect: str, span: Span, log: LineLog) -> list[Row]:
    """Return the last row of each kind of thread."""
    last: dict[Function, Row] = {}
    lanes = [suspect] if suspect in log.lanes else list(log.lanes)
    for lane in lanes:
        for row in before(log.lanes[lane], span.ended):
            last.setdefault(row.root.rows[0].statement.function, row)
    # A main thread beside others mostly waits for the next client.
    return sorted(last.values(), key=lambda row: (row.root.rows[0].statement.is_start, -row.time))


def _of_calls(failure: Failed, step: str, span: Span, scene: Scene, log: LineLog) -> list[Row]:
    """Start at both ends of the calls that show the failure, or else at a request that it names."""
    evidence = [record for record in failure.evidence if isinstance(record, Call)]
    calls = evidence[-2:] or _deciding(scene, failure, step, span)
    seeds = list[Row]()
    for call in reversed(calls):
        seeds += map(Frame.result, _handlers(log, call))
        seeds += log.requests(call.sender, call.method.name, call.began)
    if seeds:
        return seeds
    words = f"{failure.seen} {failure.expected} {step}"
    sent = [call for call in scene.history.of(Call) if call.sender in log.lanes]
    named = [call for call in sent if mentions(words, call) and call.began < span.ended]
    if not named:
        return []
    last = named[-1]
    return log.requests(last.sender, last.method.name, last.began)


def _deciding(scene: Scene, failure: Failed, step: str, span: Span) -> list[Call]:
    """Return the call that a failure is about, if any, given the text of its wrong step."""
    history = scene.history.of(Call)
    servers = {call.receiver for call in history}
    servers |= {program.lane for program in scene.programs if program.ports()}  # Some get no call.
    calls = [call for call in history if call.sender not in servers and call.began < span.ended]
    # A step can also be about an earlier call, as in "SetVal(x, 1) returns True". But one that only
    # mentions an RPC, as in "it sends RequestVote", is not about the grader's own last such call.
    calls = [call for call in calls if call.began > span.began or step.startswith(call.method.name)]
    own_words, _output = split_off_output(failure.seen)
    expected = [call for call in calls if mentions(failure.expected, call)]
    seen = [call for call in calls if mentions(own_words, call)]
    return (expected or seen or calls)[-1:]


def _handlers(log: LineLog, call: Call) -> list[Frame]:
    """Return the frame that has handled a call, and those to which it was passed on."""
    ended = call.answered or math.inf
    during = [root for root in log.roots if call.began < root.rows[0].time < ended]
    named = [root for root in during if log.rpc_of(root) == call.method.name]
    # Handlers of other calls may have begun meanwhile; one that outlived the reply did not send it.
    finished = [root for root in named if root.result().time < call.answered]
    if named:
        return finished or named
    # A decorator may answer without calling the handler.
    wrappers = [root for root in during if root.lane == call.receiver and not log.rpc_of(root)]
    return wrappers[:1]


def _of_messages(failure: Failed, span: Span, scene: Scene, log: LineLog) -> list[Row]:
    """Start where each program last sent or wrote something, or a client has printed."""
    events = (event for record in failure.evidence for event in record.events)
    ended = max((scene.trace._begun + event.time for event in events), default=span.ended)
    roles = {program.lane: program.role for program in scene.programs if not program.stopped}
    _own_words, output = split_off_output(failure.seen)
    starts = list[Row]()
    for lane in roles or list(log.lanes):
        latest = before(log.lanes[lane], ended)
        if roles.get(lane) == "client" and output:  # What it prints may be wrong.
            prints = [row for row in latest if "print" in row.statement.names]
            if prints and prints[0].time > span.began:
                starts.append(prints[0])
        sends = [row for row in latest if any(map(_SENDS.fullmatch, row.statement.names))]
        starts += sends[:1]
    return starts
