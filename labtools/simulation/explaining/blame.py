"""Tie a finding to the trace of its run: at which steps does the search for its causes start?"""

import re
from collections.abc import Iterator

from labtools.rules.violations import Requirement
from labtools.simulation.cluster.servers import CRASH
from labtools.simulation.explaining.causes import Causes, Distances
from labtools.simulation.explaining.steps import ORDER, Step, Trace, Turn, latest_first
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.judging.findings import OWN_TERM, Finding
from labtools.simulation.world.hooks import FILES
from labtools.simulation.world.network import Rpc

_EVIDENCE = 0.6  # the distance of a step that has dealt with another call of the finding
_REQUEST = 1.2  # is added for the step that has only sent such a call
_IN_TURN = 0.6  # is added for the other steps of such a turn, since a bug may be a missing line
_LAST_TURNS = 3  # of a server that no longer does anything
_LAST_TURN = 0.06  # the distance of the latest; 0 is for a step that is known to be wrong

# What programs commonly call the variables behind each rule. This only chooses what is shown.
_ROLE = "state|role|^(is_?)?leader$"
_VOTES = f"vote|majority|quorum|{_ROLE}"
_LOG = "log|entr"
_COMMIT = "commit|match|majority|quorum"
_STORE = "commit|appl|val|store|data"
_DISK = f"{FILES}|save|persist"
_TOPICS = {
    Requirement.STALE_TERM: "term|voted",
    Requirement.HIGHER_TERM: f"term|{_ROLE}",
    Requirement.STEP_DOWN: f"term|{_ROLE}",
    Requirement.ONE_VOTE: "vote",
    Requirement.MAJORITY: _VOTES,
    Requirement.ONE_LEADER: _VOTES,
    Requirement.COMMIT_BEFORE_TRUE: _COMMIT,
    Requirement.SEND_ENTRIES: _LOG,
    Requirement.COMMIT_BY_MAJORITY: _COMMIT,
    Requirement.COMMIT_IN_OWN_TERM: _COMMIT,
    Requirement.APPLY_COMMITTED: _STORE,
    Requirement.READ_WRITTEN: _STORE,
    Requirement.PREVIOUS_ENTRY: _LOG,
    Requirement.KEEP_CONFIRMED: _LOG,
    Requirement.KEEP_COMMITTED: _LOG,
    Requirement.TERM_FIRST: _LOG,
    Requirement.SAVED_TERM: OWN_TERM,
    Requirement.SAVED_VOTE: "voted",
    Requirement.SAVED_LOG: _LOG,
    Requirement.SAVED_OWN_COPY: _LOG,
    Requirement.CONFIRM_BY_MAJORITY: "confirm|majority|quorum",
    Requirement.CONFIRM_AFTER_COMMIT: "confirm|commit",
    Requirement.LINEARIZABLE: "values|store|session|result|sequence",
}


def causes_of(finding: Finding, run: TracedRun) -> Causes:
    starts: Distances = {}
    for step, distance in _starts(finding, run):
        starts[step] = min(distance, starts.get(step, distance))
    # A rule may see a wrong step only later, and what has run meanwhile is no cause.
    end = max((step for step in starts if not starts[step]), key=ORDER, default=None)
    if end and finding.call and finding.call.sender == finding.lane:
        starts = {step: starts[step] for step in starts if step.number <= end.number}
    topics = [finding.topic] if finding.topic else []
    if finding.requirement:
        topics.append(_TOPICS[finding.requirement])
    if end and finding.activity:
        topics += [f"^{re.escape(name)}$" for name in _inputs_of(end, run.trace)]
    if any(fault.kind == CRASH for fault in run.faults.happened):
        topics.append(_DISK)
    return Causes(run.trace, starts, "|".join(topics))


def _starts(finding: Finding, run: TracedRun) -> Iterator[tuple[Step, float]]:
    turns = [turn for turn in run.trace.turns if turn.steps]
    if step := _last_step(finding, run.trace):
        for unfinished in step.stack() if finding.place else ():
            unfinished.is_unfinished = True
        yield step, 0
        return
    for rpc, call in run.calls.of.items():
        if call not in finding.calls:
            continue
        distance = 0 if call is finding.call else _EVIDENCE
        if call.receiver in finding.lanes:
            yield from _of_turns([turn for turn in turns if turn.serves is rpc], distance)
        if call.sender in finding.lanes:
            yield from _of_sender(rpc, distance, turns, run)
        if call is finding.suspect and rpc in run.senders:
            yield run.senders[rpc], 0
    if finding.is_quiet:
        for age, turn in enumerate(_last_turns(finding.lane, turns, run.trace)):
            yield from _of_turns([turn], _LAST_TURN + age * _EVIDENCE)


def _last_step(finding: Finding, trace: Trace) -> Step | None:
    """Return the step at which a thread has raised an exception, has exited, or hangs."""
    place = finding.place
    for step in reversed(trace.steps):
        if step.turn.activity is not finding.activity:
            continue
        statement = step.statement
        if not place or (place.file == statement.file and place.line in statement.source.numbers):
            return step
    return None


def _inputs_of(step: Step, trace: Trace) -> set[str]:
    """Return the changing variables that a step or its locals use, or else those of a caller."""
    for outer in step.stack():
        inputs = outer.reads | outer.writes
        for earlier in latest_first(outer.frame.steps, outer):
            if earlier.statement.source.local_writes & outer.statement.source.names:
                inputs |= earlier.reads
        if inputs & trace.changing:
            return inputs & trace.changing
    return set()


def _of_sender(
    rpc: Rpc, distance: float, turns: list[Turn], run: TracedRun
) -> Iterator[tuple[Step, float]]:
    if step := run.senders.get(rpc):
        yield step, distance + _REQUEST if distance else 0
    if distance:  # The reply to a wrong request comes too late to be its cause.
        yield from _of_turns([turn for turn in turns if turn.reply is rpc], distance)


def _of_turns(turns: list[Turn], distance: float) -> Iterator[tuple[Step, float]]:
    """Start where these turns of one thread have ended, and further away at all their steps."""
    steps = [step for turn in turns for step in turn.steps]
    if not steps:
        return
    *_, outermost = (step for step in steps[-1].stack() if step.turn in turns)
    yield outermost, distance
    for step in steps:
        yield step, distance + _IN_TURN


def _last_turns(lane: str, turns: list[Turn], trace: Trace) -> list[Turn]:
    """Return the last turns of a server that differ, and that use any of its changing variables."""
    by_path: dict[frozenset, Turn] = {}
    for turn in reversed(turns):
        if turn.activity.process.name != lane or (turn.serves and not turn.serves.sender.main):
            continue
        if any((step.reads | step.writes) & trace.changing for step in turn.steps):
            by_path.setdefault(frozenset(step.statement for step in turn.steps), turn)
        if len(by_path) == _LAST_TURNS:
            break
    return list(by_path.values())
