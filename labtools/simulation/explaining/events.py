"""The events of a finding: its faults, the calls that prove it, and those behind its lines."""

from collections.abc import Callable, Iterator
from enum import IntEnum, auto
from typing import NamedTuple

from labtools.records.batch import CLIENT
from labtools.rules.messages import agrees
from labtools.rules.task import WRITES
from labtools.rules.violations import Requirement
from labtools.simulation.cluster.calls import Call, brief_reply, reply_in_words, request_in_words
from labtools.simulation.cluster.servers import CRASH
from labtools.simulation.explaining.blame import about, places_of
from labtools.simulation.explaining.raft_variables import FOLLOWER
from labtools.simulation.explaining.steps import Step
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.judging.findings import Finding, Part
from labtools.simulation.judging.run import Run
from labtools.simulation.world.chance import Fault
from labtools.simulation.world.scheduler import LATENCY
from labtools.slicing.usage import Access

_LEADERS = 8  # the latest, that are named
_CAUSES = 2  # the latest calls that have changed what a finding is about; they go before faults
_STEP_DOWNS = 1  # the latest, that are listed
_PROMPT = 0.004  # s within which a call without a fault has its reply


class Weight(IntEnum):
    """A full screen keeps the heaviest events."""

    BACKGROUND = auto()
    CONTEXT = auto()
    FAULT = auto()
    CAUSE = auto()
    CRASH = auto()
    PROOF = auto()
    WRONG = auto()  # the step that is marked


class Event(NamedTuple):
    time: float
    text: str
    weight: Weight


def events_of(
    finding: Finding,
    run: TracedRun,
    steps: list[Step],
    is_in_focus: Callable[[Access], bool],
    step_downs: list[Event],
) -> list[Event]:
    """Return the events in their order, for a screen that shows these steps.

    Args:
        is_in_focus: tells the variables that the finding is about.
    """
    setters = [step for step in steps if _changed_variables(step)]
    of_focus = [step for step in setters if any(map(is_in_focus, _changed_variables(step)))]
    on_topic = dict.fromkeys(_calls_behind(of_focus, run))
    calls = dict.fromkeys(_calls_behind(setters, run), Weight.BACKGROUND)
    calls |= dict.fromkeys(_retried_writes(finding, run), Weight.FAULT)
    calls |= dict.fromkeys(list(on_topic)[-_CAUSES:], Weight.CAUSE)
    calls |= dict.fromkeys(finding.calls, Weight.PROOF)
    prompt = 0 if run.actions else _PROMPT  # A test can hold a reply back while time stands still.
    events = [
        event for call, weight in calls.items() for event in _of_call(call, weight, finding, prompt)
    ]
    if finding.event:
        events.append(Event(finding.time, finding.event, Weight.WRONG))
    wrong = max(events, key=lambda event: event.weight)

    events += [event for event in step_downs if event.time < wrong.time][-_STEP_DOWNS:]
    for time, lane, text in _new_leaders(run)[-_LEADERS:]:
        weight = Weight.CAUSE if lane == finding.lane and not finding.is_hang else Weight.CONTEXT
        events.append(Event(time, f"{lane} {text}", weight))
    for fault in run.faults.happened:
        if fault.text and not any(_is_request_of(call, fault) for call in calls):
            weight = Weight.CRASH if fault.kind == CRASH else Weight.FAULT
            events.append(Event(fault.time, fault.text, weight))
    events += [Event(time, text, Weight.FAULT) for time, text in run.actions]
    for call in run.calls.of.values():
        if _is_write(call) and agrees(call.reply) and call not in calls:
            events.append(Event(call.answered, reply_in_words(call), Weight.CONTEXT))

    def is_shown(event: Event) -> bool:
        """What comes after the wrong step matters only if it proves that step wrong."""
        is_proof = event.weight >= Weight.PROOF
        return event.time <= finding.time if is_proof else event.time < wrong.time

    return sorted(filter(is_shown, events), key=_order)


def step_downs_of(finding: Finding, run: TracedRun) -> list[Event]:
    """Return the times at which the guilty server's role has fallen back to a follower's."""
    places = places_of(Part.ROLE, run.known, run.trace)
    is_needed = Part.ROLE in about(finding) or finding.requirement is Requirement.COMMIT_BEFORE_TRUE
    events = []
    old_role = FOLLOWER
    for step in run.trace.steps:
        for access, value in step.values.items():
            if access.place not in places or step.frame.lane != finding.lane:
                continue
            role = run.known.roles.get(value, old_role)
            if role == FOLLOWER != old_role and not step.is_start:
                text = f"{finding.lane} steps down as {old_role}: {access.place.key} is now {value}"
                events.append(Event(step.time, text, Weight.CAUSE if is_needed else Weight.CONTEXT))
            old_role = role
    return events


def _new_leaders(run: TracedRun) -> list[tuple[float, str, str]]:
    """Only a server's variables tell when it has won. Its first heartbeat may come much later."""
    wins = run.invariants.wins.times
    leaders = [(time, lane, f"leads term {term}") for (lane, term), time in wins.items()]
    for time, lane, term in run.leaders:
        if (lane, term) not in wins:
            leaders.append((time, lane, f"sends its first heartbeat of term {term}"))
    return sorted(leaders)


def _order(event: Event) -> tuple[float, bool, bool, Weight]:
    """At the same time, a call sets out before the fault that it meets."""
    is_fault = event.weight in (Weight.FAULT, Weight.CRASH)
    return event.time, event.weight == Weight.WRONG, is_fault, event.weight


def _of_call(call: Call, weight: Weight, finding: Finding, prompt: float) -> Iterator[Event]:
    request = request_in_words(call)
    is_wrong = call is finding.call
    if is_wrong and call.sender == finding.lane:
        yield Event(call.began, request, Weight.WRONG)
        return
    is_prompt = 0 < call.returned < min(call.began + prompt, finding.time)
    if call.reply and is_prompt and not is_wrong:
        yield Event(call.began, f"{request}, and gets ({brief_reply(call)})", weight)
        return
    yield Event(call.began, request, weight)
    if call.answered or call.error:
        when = call.answered or call.delivered or call.began
        yield Event(when, reply_in_words(call), Weight.WRONG if is_wrong else weight)
    if call.sender == finding.lane and call.returned > call.answered + prompt:
        late = f"{call.sender} gets the reply that {call.receiver} sent at {call.answered:.3f} s"
        yield Event(call.returned, late, weight)


def _changed_variables(step: Step) -> list[Access]:
    writes = step.usage.writes
    return [access for access in writes if access.variable and access.place not in step.unchanged]


def _calls_behind(steps: list[Step], run: TracedRun) -> Iterator[Call]:
    """Yield the calls whose requests or replies these steps have dealt with."""
    for message in filter(None, map(run.trace.message_of, steps)):
        if message.rpc in run.calls.of:
            yield run.calls.of[message.rpc]


def _retried_writes(finding: Finding, run: Run) -> Iterator[Call]:
    """Yield the tries of writes to the finding's key that a client has repeated with success."""
    key = getattr(finding.call and finding.call.request, "key", None)
    writes = [call for call in run.calls.of.values() if _is_write(call)]
    for place, write in enumerate(writes if key else ()):
        is_retry = any(earlier.request == write.request for earlier in writes[:place])
        if is_retry and agrees(write.reply) and getattr(write.request, "key", None) == key:
            yield write


def _is_write(call: Call) -> bool:
    return call.name in WRITES and call.sender == CLIENT


def _is_request_of(call: Call, fault: Fault) -> bool:
    """A client's request is a fault too. An earlier try has the same text."""
    return abs(call.began - fault.time) <= LATENCY and request_in_words(call) == fault.text
