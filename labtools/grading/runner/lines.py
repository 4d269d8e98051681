"""The second run of a failed check: find the student's statement that has made the wrong answer.

labtools.slicing then goes back from there, as it does for `labs simulate`.
"""

import ast
import math
import re
import time
from collections import Counter
from dataclasses import replace

from labtools.datatypes.failures import NO_STEP, Excerpt, split_off_output
from labtools.grading.runner.excerpts import excerpts_of
from labtools.grading.runner.given_lines import Line
from labtools.grading.runner.line_log import LineLog
from labtools.harness.blame import mentions, named_program, steps_of, wrong_step
from labtools.harness.scene import Scene
from labtools.harness.steps import Span, step_at
from labtools.harness.verdicts import Failed
from labtools.records.calls import Call
from labtools.slicing.causes import DETOUR, EVIDENCE, Cause, Causes, Focus
from labtools.slicing.statements import Function
from labtools.slicing.trace import Frame, Step

_SENDS = re.compile(r"send.*|write.*")
_EVENT_LAG = 0.005  # s by which an event may be noted later than the program has got it
_NEAREST = 10  # causes, which are about as many as a screen shows
_IDLE_AFTER = 0.3  # s of a step, after which a silent program only waits


def behind(
    failure: Failed, scene: Scene, log: LineLog, has_timed_out: bool, given: set[Line]
) -> list[Excerpt]:
    """Return `Failure.code`. `given` has the lines that the work has from the starter."""
    steps, spans = steps_of(scene, failure)
    marked = wrong_step(scene, failure)
    number = marked if marked > 0 else len(steps)
    is_complete = log.read()
    span = spans.get(number)
    if not is_complete or not span:
        return []
    span = replace(span, ended=min(span.ended, time.perf_counter()))
    suspect = _suspect(failure, scene, span)
    is_missing = False
    if answers := _calling(failure.notes.methods, suspect, span, log):
        span = Span(answers[-1].time, span.ended)
    elif scene.history.of(Call):
        own_calls = _own_calls(scene)
        polls = _polls(own_calls, spans)
        log.polls = {frame for call in polls for frame in _handlers(log, call)}
        calls = [call for call in own_calls if call not in polls]
        answers = _of_calls(failure, steps[number - 1], span, scene, log, calls)
        if has_timed_out and answers and answers[0].time < span.began:
            # That call is an old one. What has changed since may be why no new one comes.
            answers = _changes_after(answers[0], span, log)[:1] or answers
            span = Span(_span_of(answers[0], spans, span).began, span.ended)
            is_missing = True
    else:
        answers = _of_messages(failure, span, scene, log)
        active = {step.frame.lane for step in answers if step.time > span.began}
        if active and not has_timed_out:  # A silent program has not made the wrong message.
            answers = [step for step in answers if step.frame.lane in {*active, suspect}]
        elif not active:  # What is missing should have come of the last input, whenever that was.
            span = Span(_last_input(scene, span), span.ended)
            answers = [step for step in answers if step.time > span.began]
            is_missing = True
        lanes = {step.frame.lane for step in answers}
        if not answers or (suspect in log.runs and suspect not in lanes):
            answers += _last_work(suspect, span, log)
            is_missing = True
    answers.sort(key=lambda step: step.frame.lane != suspect)
    if not answers:
        suspect = suspect or named_program(scene, failure)
        # Without a marked step or a suspect, nothing ties an idle program to this failure.
        since = span.began if marked == NO_STEP and not suspect else -math.inf
        answers = [step for step in _last_steps(suspect, span, log) if step.time > since]
    if not answers:
        return []
    causes = _causes(answers, span, spans, log, is_missing)
    # To print and to connect is a client's very job. A server may print what it should have sent.
    clients = {program.lane for program in scene.programs if program.role == "client"}
    do_prints_matter = is_missing or "print" in failure.expected
    terse_lanes = set() if do_prints_matter else log.runs.keys() - clients
    return excerpts_of(answers[0], causes, spans, number, given, terse_lanes)


def _causes(
    answers: list[Step], span: Span, spans: dict[int, Span], log: LineLog, is_missing: bool
) -> Causes:
    """Go back from the answers, and from more steps: no data leads to a line that is missing."""
    answer, *others = answers
    starts = [Cause(answer, 0), *(Cause(other, EVIDENCE) for other in others)]
    # If the answer is a request, the wrong thing may be what its function does after that.
    later = (step for step in answer.frame.steps if answer.time < step.time < span.ended)
    if answer.time > span.began and not answer.statement.while_loop:
        starts += [Cause(step, 1) for step in later]
    # Any line that this function has run may be wrong, such as a `return` or a call of a library.
    began = min(span.began, _span_of(answer, spans, span).began)
    latest = log.before(answer.frame.lane, span.ended)
    own = (step for step in latest if step.frame is answer.frame and step.time > began)
    starts += [Cause(step, DETOUR) for step in own]

    work = _work(answer.frame.lane, span, log)
    # A server's other threads run in every step, whatever the check does.
    of_handlers = [step for step in work if _is_in_handler(step, log)]
    caused = work if is_missing or not of_handlers else of_handlers
    in_step = [step for step in caused if step.time > span.began]
    if is_missing:
        starts += [Cause(step, EVIDENCE) for step in in_step]
    effects = (step for step in in_step if _changes_state(step) or _skips_a_write(step))
    starts += [Cause(step, DETOUR + 1) for step in effects]
    causes = Causes(log, starts, Focus(), in_step)

    # Each step since the one that the answer's data is from may have left a write out.
    sources = (step for step in causes.ranked()[:_NEAREST] if step.time < span.began)
    last_source = max((step_at(step.time, spans) for step in sources), default=0)
    candidates = caused if last_source else work  # If nothing was written, any thread may be why.
    since = [step for step in candidates if step_at(step.time, spans) > last_source]
    return Causes(log, starts, Focus(), [*in_step, *since])


def _calling(methods: frozenset[str], lane: str, span: Span, log: LineLog) -> list[Step]:
    """Return the steps in which a program has called one of these methods, the latest first."""
    return [step for step in log.before(lane, span.ended) if step.statement.calls & methods]


def _span_of(step: Step, spans: dict[int, Span], default: Span) -> Span:
    return spans.get(step_at(step.time, spans), default)


def _changes_after(earlier: Step, span: Span, log: LineLog) -> list[Step]:
    """Return what a program has changed since one of its steps, the latest first."""
    work = _work(earlier.frame.lane, span, log)
    return [step for step in work if step.time > earlier.time and _changes_state(step)]


def _changes_in(span: Span, suspect: str, log: LineLog) -> list[Step]:
    """Return what the programs have changed in a span, first in the function that changes most.

    The lines of the functions which that one calls follow, since they may have left a change out.
    """
    lanes = [suspect] if suspect in log.runs else list(log.runs)
    latest = [step for lane in lanes for step in log.before(lane, span.ended)]
    changes = [step for step in latest if step.time > span.began and _changes_state(step)]
    if not changes:
        return []
    counts = Counter(step.statement.function for step in changes)
    first = max(changes, key=lambda step: counts[step.statement.function])
    callees = (callee for step in first.frame.steps for callee in step.callees)
    called = [step for callee in callees for step in callee.steps]
    return list(dict.fromkeys([first, *called, *changes]))


def _changes_state(step: Step) -> bool:
    return any(access.variable for access in step.usage.writes)


def _skips_a_write(step: Step) -> bool:
    statement = step.statement
    return statement.kind is ast.If and not step.is_taken and bool(statement.block_writes)


def _is_in_handler(step: Step, log: LineLog) -> bool:
    return bool(log.rpc_of(step.outermost.frame))


def _last_input(scene: Scene, span: Span) -> float:
    """Return the time at which a program has last got a message or a line, or else the span's."""
    programs = {program.lane for program in scene.programs}
    times = [
        scene.trace._begun + event.time
        for event in scene.trace.events()
        if event.kind == "typed" or (event.kind == "message" and event.receiver in programs)
    ]
    last = max((time for time in times if time < span.ended), default=span.began)
    return min(last - _EVENT_LAG, span.began)


def _suspect(failure: Failed, scene: Scene, span: Span) -> str:
    """Return the lane that a failure names, that was typed into since, or whose output is wrong."""
    since = round(span.began - scene.trace._begun, 3)  # as the times of events are
    during = (event for event in scene.trace.events() if event.time >= since)
    typed_into = (event.lane for event in during if event.kind == "typed")
    quoted = (program.lane for program in scene.programs if failure.seen.startswith(program.title))
    return failure.lane or next(typed_into, "") or next(quoted, "")


def _work(lane: str, span: Span, log: LineLog) -> list[Step]:
    """Return a program's last step of each statement up to the end of a span, the latest first.

    What it runs again and again while it waits is left out.
    """
    idle_from = span.began + _IDLE_AFTER

    def is_idle(step: Step) -> bool:
        is_repeated = step.time > idle_from and log.times_run(step.statement, lane) > 1
        return is_repeated and not _is_in_handler(step, log)

    latest = log.before(lane, span.ended)
    return [step for step in latest if step.is_telling and not step.is_start and not is_idle(step)]


def _last_work(suspect: str, span: Span, log: LineLog) -> list[Step]:
    """Return where each silent program has last done more than to wait, the latest first."""
    lanes = [suspect] if suspect in log.runs else list(log.runs)
    last = [step for lane in lanes for step in _work(lane, span, log)[:1]]
    return sorted(last, key=lambda step: -step.time)


def _last_steps(suspect: str, span: Span, log: LineLog) -> list[Step]:
    """Return the last step of each kind of thread."""
    last: dict[Function, tuple[bool, Step]] = {}
    lanes = [suspect] if suspect in log.runs else list(log.runs)
    for lane in lanes:
        for step in log.before(lane, span.ended):
            first = step.outermost.frame.steps[0]
            last.setdefault(first.statement.function, (first.is_start, step))
    # A main thread beside others mostly waits for the next client.
    return [step for _, step in sorted(last.values(), key=lambda pair: (pair[0], -pair[1].time))]


def _of_calls(
    failure: Failed, step: str, span: Span, scene: Scene, log: LineLog, own: list[Call]
) -> list[Step]:
    """Start at both ends of the calls that show the failure, or else at a request that it names.

    Without either, a wait with polls starts at what the programs have changed during it.

    Args:
        own: the calls of the check and of clients, but no poll.
    """
    evidence = [record for record in failure.evidence if isinstance(record, Call)]
    calls = evidence[-2:] or _deciding(own, failure, step, span)
    seeds = list[Step]()
    for call in reversed(calls):
        seeds += map(Frame.result, _handlers(log, call))
        seeds += log.requests(call.sender, call.method.name, call.began)
    if seeds:
        return seeds
    words = f"{failure.seen} {failure.expected} {step}"
    sent = [call for call in scene.history.of(Call) if call.sender in log.runs]
    named = [call for call in sent if mentions(words, call) and call.began < span.ended]
    if not named:
        return _changes_in(span, _suspect(failure, scene, span), log) if span.has_polls else []
    last = named[-1]
    return log.requests(last.sender, last.method.name, last.began)


def _own_calls(scene: Scene) -> list[Call]:
    """Return the calls that no server has made."""
    history = scene.history.of(Call)
    servers = {call.receiver for call in history}
    servers |= {program.lane for program in scene.programs if program.ports()}  # Some get no call.
    return [call for call in history if call.sender not in servers]


def _polls(own: list[Call], spans: dict[int, Span]) -> set[Call]:
    """Return the calls by which the check has only looked. One without a reply may be the cause."""
    waits = {number: span for number, span in spans.items() if span.has_polls}
    return {call for call in own if call.replies and step_at(call.began, waits)}


def _deciding(own: list[Call], failure: Failed, step: str, span: Span) -> list[Call]:
    """Return the call that a failure is about, if any, given the text of its wrong step."""
    calls = [call for call in own if call.began < span.ended]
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
    during = [root for root in log.roots if call.began < root.steps[0].time < ended]
    named = [root for root in during if log.rpc_of(root) == call.method.name]
    # Handlers of other calls may have begun meanwhile; one that outlived the reply did not send it.
    finished = [root for root in named if root.result().time < call.answered]
    if named:
        return finished or named
    # A decorator may answer without calling the handler.
    wrappers = [root for root in during if root.lane == call.receiver and not log.rpc_of(root)]
    return wrappers[:1]


def _of_messages(failure: Failed, span: Span, scene: Scene, log: LineLog) -> list[Step]:
    """Start where each program last sent or wrote something, or a client has printed."""
    events = (event for record in failure.evidence for event in record.events)
    ended = max((scene.trace._begun + event.time for event in events), default=span.ended)
    roles = {program.lane: program.role for program in scene.programs if not program.stopped}
    _own_words, output = split_off_output(failure.seen)
    culprit = failure.notes.culprit
    lanes = [culprit] if culprit else list(roles or log.runs)
    starts = list[Step]()
    for lane in lanes:
        latest = log.before(lane, ended)
        if roles.get(lane) == "client" and output:  # What it prints may be wrong.
            prints = [step for step in latest if "print" in step.statement.calls]
            if prints and prints[0].time > span.began:
                starts.append(prints[0])
        sends = [step for step in latest if any(map(_SENDS.fullmatch, step.statement.calls))]
        starts += sends[:1]
    return starts
