"""Tie a finding to the trace of its run: where does the search for its causes start?"""

from collections.abc import Iterator
from typing import cast

from labtools.rules.messages import places
from labtools.rules.task import APPEND, VOTE
from labtools.rules.violations import Requirement
from labtools.simulation.explaining.raft_variables import RaftVariables
from labtools.simulation.explaining.steps import Message, Step, Trace, Turn
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.judging.findings import Finding, Part
from labtools.simulation.world.network import Rpc
from labtools.slicing.causes import DETOUR, EVIDENCE, Cause, Causes, Focus, Link
from labtools.slicing.usage import Place

_OMISSION = 1.0  # the distance of steps among which one is known to be missing, as a save may be
_LAST_TURNS = 3  # of a server that no longer does anything
_COMMIT_PLACE = 4  # among the numbers of AppendEntries
_CONFIRMED = "confirmed"  # the field of lab 6c's GetVal
_OF_CONFIRMATION = Requirement.CONFIRM_BY_MAJORITY, Requirement.CONFIRM_AFTER_COMMIT
_OF_SAVES = (
    Requirement.SAVED_TERM,
    Requirement.SAVED_VOTE,
    Requirement.SAVED_LOG,
    Requirement.SAVED_OWN_COPY,
)

_ABOUT = {
    Requirement.STALE_TERM: Part.TERM | Part.VOTE,
    Requirement.HIGHER_TERM: Part.TERM | Part.ROLE,
    Requirement.STEP_DOWN: Part.TERM | Part.ROLE,
    Requirement.ONE_VOTE: Part.VOTE,
    Requirement.MAJORITY: Part.ROLE,
    Requirement.ONE_LEADER: Part.ROLE,
    Requirement.COMMIT_BEFORE_TRUE: Part.COMMIT | Part.LOG,
    Requirement.COMMIT_BY_MAJORITY: Part.COMMIT,
    Requirement.COMMIT_IN_OWN_TERM: Part.COMMIT,
    Requirement.APPLY_COMMITTED: Part.COMMIT,
    Requirement.READ_WRITTEN: Part.COMMIT,
    Requirement.SEND_ENTRIES: Part.LOG,
    Requirement.PREVIOUS_INDEX: Part.LOG,
    Requirement.PREVIOUS_ENTRY: Part.LOG,
    Requirement.KEEP_CONFIRMED: Part.LOG,
    Requirement.KEEP_COMMITTED: Part.LOG,
    Requirement.TERM_FIRST: Part.LOG,
    Requirement.SAVED_TERM: Part.TERM,
    Requirement.SAVED_VOTE: Part.VOTE,
    Requirement.SAVED_LOG: Part.LOG,
    Requirement.SAVED_OWN_COPY: Part.LOG,
    Requirement.CONFIRM_AFTER_COMMIT: Part.COMMIT,
}


def about(finding: Finding) -> Part:
    """Return the parts of the guilty server's state that a finding is about."""
    if finding.requirement in _ABOUT:
        return finding.about | _ABOUT[finding.requirement]
    return finding.about


def places_of(parts: Part, known: RaftVariables, trace: Trace) -> set[Place]:
    """Return the places of these parts, in all processes of a run."""
    return {
        Place(trace.numbers.of(variable.owner), variable.key)
        for variables in trace.variables.values()
        for part, variable in known.of(variables).items()
        if part in parts
    }


def causes_of(finding: Finding, run: TracedRun) -> Causes:
    parts = about(finding)
    # If a server should not have asked at all, then no value in its request matters.
    senders = set(run.senders.values()) if parts & (Part.ROLE | Part.VOTE) else set()
    starts = [
        Cause(step, distance, Link.CALLER if step in senders else Link.START)
        for step, distance in _starts(finding, run)
    ]
    if Part.TERM in finding.about:  # It has got that term from another server, and that matters.
        starts += [start._replace(link=Link.START) for start in starts if start.link is Link.CALLER]
    variables = places_of(parts, run.known, run.trace)
    if finding.requirement in _OF_SAVES:
        starts += [
            Cause(step, _OMISSION) for step in _loads(variables, finding.lane, run.trace)[-1:]
        ]
    # A rule may see a wrong step only later, and what has run meanwhile is no cause.
    context = list(_context(finding, run))
    end = max((start.step.number for start in starts if not start.distance), default=None)
    if end and finding.call and finding.call.sender == finding.lane:
        starts = [start for start in starts if start.step.number <= end]
        context = [step for step in context if step.number <= end]
    other_parts = ~parts if parts or finding.requirement else Part.NONE
    focus = Focus(
        variables,
        places_of(other_parts, run.known, run.trace),
        _right_fields(finding, parts),
        is_about_time=Part.TIMERS in parts,
    )
    return Causes(run.trace, starts, focus, context)


def _right_fields(finding: Finding, parts: Part) -> set[str]:
    """Return the fields of the wrong message that tell of other parts of the state."""
    call = finding.call
    if call and call.name == "GetVal" and call.reply:
        fields = set(call.reply.DESCRIPTOR.fields_by_name)
        is_unconfirmed = finding.requirement in _OF_CONFIRMATION
        return fields - {_CONFIRMED} if is_unconfirmed else fields & {_CONFIRMED}
    if not call or call.name not in (VOTE, APPEND):
        return set()
    is_request = call.sender == finding.lane
    message = call.request if is_request else call.reply
    if not message:
        return set()
    numbers = [field.name for _, field in places(message)]
    told = dict.fromkeys(message.DESCRIPTOR.fields_by_name, Part.LOG) if is_request else {}
    told |= dict.fromkeys(numbers[:1], Part.TERM)
    if is_request:
        told |= dict.fromkeys(numbers[1:2], Part.VOTE)  # the sender's id
        told |= dict.fromkeys(numbers[_COMMIT_PLACE:][:1], Part.COMMIT)
    return {name for name, part in told.items() if part not in parts}


def _starts(finding: Finding, run: TracedRun) -> Iterator[tuple[Step, float]]:
    trace = run.trace
    if step := _last_step(finding, trace):
        for unfinished in step.stack() if finding.place else ():
            unfinished.is_unfinished = True
        yield step, 0
        return
    for rpc, call in run.calls.of.items():
        if call in finding.calls:
            yield from _of_call(rpc, finding, run)
    if step := _last_save(finding, trace):
        yield step, _OMISSION


def _context(finding: Finding, run: TracedRun) -> Iterator[Step]:
    """Yield what the server has done about the other messages of a finding, or has last done."""
    for rpc, call in run.calls.of.items():
        if call in finding.calls and call is not finding.call and not finding.activity:
            yield from run.trace.dealing_with(Message(rpc, is_reply=False))
            yield from run.trace.dealing_with(Message(rpc, is_reply=True))
    if finding.is_quiet:
        for turn in last_turns(finding.lane, run.trace):
            yield from turn.steps


def _of_call(rpc: Rpc, finding: Finding, run: TracedRun) -> Iterator[tuple[Step, float]]:
    call = run.calls.of[rpc]
    distance = 0 if call is finding.call else EVIDENCE
    if distance and finding.requirement is Requirement.HIGHER_TERM:
        # The server has ignored this call's term, so the wrong step is one that is missing here.
        for is_reply in False, True:
            yield from (
                (step, _OMISSION) for step in run.trace.dealing_with(Message(rpc, is_reply))
            )
    if call.receiver in finding.lanes:
        yield from _of_handler(rpc, distance, run.trace)
    if call.sender not in finding.lanes:
        return
    if step := run.senders.get(rpc):
        is_wrong = call in (finding.call, finding.suspect)
        yield step, 0 if is_wrong else distance + DETOUR


def _last_step(finding: Finding, trace: Trace) -> Step | None:
    """Return the step at which a thread has raised an exception, has exited, or hangs."""
    place = finding.place
    for step in reversed(trace.steps):
        if step.turn.activity is not finding.activity:
            continue
        statement = step.statement
        if not place or (place.file == statement.function.file and place.line in statement.numbers):
            return step
    return None


def _last_save(finding: Finding, trace: Trace) -> Step | None:
    """Return the guilty server's last use of the disk before its last crash, if that may matter."""
    lives = [process for process in trace.variables if process.name == finding.lane]
    if len(lives) < 2:
        return None
    steps = [step for step in reversed(trace.steps) if step.process is lives[-2]]
    if finding.requirement not in _OF_SAVES:  # Then only a save that the crash has cut off does.
        steps = steps[:1]
    saves = (step for step in steps if step.writes_a_file)
    return next(saves, None)


def _loads(variables: set[Place], lane: str, trace: Trace) -> list[Step]:
    """Return the steps in which a server has given these variables their values as it started."""
    starts = (step for step in trace.steps if step.is_start and step.frame.lane == lane)
    return [
        step for step in starts if any(each.variable in variables for each in step.usage.writes)
    ]


def _of_handler(rpc: Rpc, distance: float, trace: Trace) -> Iterator[tuple[Step, float]]:
    """Start at the answer to a request."""
    steps = trace.dealing_with(Message(rpc, is_reply=False))
    in_handler = [step for step in steps if step.turn.serves is rpc]
    if in_handler:
        yield cast(Step, in_handler[-1].outermost), distance
    for step in steps:
        following = cast(Step | None, step.following)
        if following and following.pause:  # What it has read may be out of date by then.
            yield step, distance + EVIDENCE


def last_turns(lane: str, trace: Trace) -> list[Turn]:
    """Return the last turns of a server that differ, and that do more than to wait."""
    by_path: dict[frozenset, Turn] = {}
    for turn in reversed(trace.turns):
        if turn.activity.process.name != lane or (turn.serves and not turn.serves.sender.main):
            continue
        telling = (step for step in turn.steps if step.is_telling)
        accesses = (access for step in telling for access in step.usage.reads + step.usage.writes)
        if any(access.variable in trace.changing for access in accesses):
            by_path.setdefault(frozenset(step.statement for step in turn.steps), turn)
        if len(by_path) == _LAST_TURNS:
            break
    return list(by_path.values())
