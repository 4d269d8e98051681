"""Explain a broken invariant: the function that has spoilt a variable, and the lines there."""

from typing import cast

from labtools.simulation.explaining.blame import last_turns
from labtools.simulation.explaining.breaches import Breach, Invariant
from labtools.simulation.explaining.changes import (
    Origin,
    all_changes,
    around,
    last_changes,
    mixed,
    place_in_words,
    way_to,
    with_callers,
)
from labtools.simulation.explaining.losses import origin_of_loss
from labtools.simulation.explaining.raft_variables import FOLLOWER
from labtools.simulation.explaining.steps import Step
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.judging.findings import Finding
from labtools.slicing.causes import DETOUR, Cause, Causes, Focus


def origin_of(breach: Breach, finding: Finding, run: TracedRun) -> Origin:
    """The run must have traced the breach's server."""
    match breach.invariant:
        case Invariant.COMMIT_NEVER_FALLS:
            return _of_wrong_value(breach, run)
        case Invariant.MATCH_IS_CONFIRMED:
            return _of_old_match(breach, run) or _of_wrong_value(breach, run)
        case Invariant.LEADER_HAS_WON:
            return _of_win(breach, run)
        case Invariant.SENDER_HAS_LED:
            return _of_kept_role(breach, run) or _of_request(breach, finding, run)
        case Invariant.RESTART_KEEPS_STATE:
            return origin_of_loss(breach, run.trace)
        case Invariant.FOLLOWER_STANDS:
            return _of_idle_server(breach, run)


def _of_wrong_value(breach: Breach, run: TracedRun) -> Origin:
    changes = last_changes(breach.variable, run.trace)
    if not changes:
        return Origin("", [])
    last = changes[0]
    sentence = f"That value was set in {place_in_words(last)}{_late_reply(last, run)}."
    return Origin(sentence, [*changes, *way_to(last), *_behind(last, breach, run)])


def _of_old_match(breach: Breach, run: TracedRun) -> Origin | None:
    """A value from before the election is wrong only because nothing has reset it."""
    (role,) = breach.related
    changes = last_changes(breach.variable, run.trace)
    wins = (step for step in all_changes(role, run.trace) if _makes_leader(step, run))
    win = next(wins, None)
    if not win or not changes or changes[0].time >= win.turn.began:
        return None
    sentence = f"That value is from before it became the leader in {place_in_words(win)}."
    return Origin(sentence, [changes[0], win, *around(win), *changes[1:]])


def _of_win(breach: Breach, run: TracedRun) -> Origin:
    """It has not looked at its role and its term again, or has counted wrongly."""
    changes = all_changes(breach.variable, run.trace)
    win = next((step for step in changes if _makes_leader(step, run)), None)
    if not win:
        return Origin("", [])
    sentence = f"That was in {place_in_words(win)}{_late_reply(win, run)}."
    ranked = with_callers(win)
    before = next(changes, None)
    if before and not before.is_start and _makes_follower(before, run):
        sentence += f" It had stepped down at {before.time:.3f} s in {place_in_words(before)}."
        (term,) = breach.related
        ranked += [before, *last_changes(term, run.trace)[:1]]
    # The votes were counted in earlier turns too.
    causes = Causes(run.trace, [Cause(win, 0)], Focus(breach.variable.places))
    ranked += mixed(cast(list[Step], causes.ranked()), way_to(win))
    return Origin(sentence, ranked)


def _of_kept_role(breach: Breach, run: TracedRun) -> Origin | None:
    """A leader has taken a higher term, and has not stepped down."""
    term_changes = [step for term in breach.related for step in last_changes(term, run.trace)]
    if not term_changes:
        return None
    last = term_changes[0]
    role_changes = last_changes(breach.variable, run.trace)
    sentence = f"It has taken that term in {place_in_words(last)}."
    return Origin(sentence, [last, *role_changes[:1], *around(last)])


def _of_request(breach: Breach, finding: Finding, run: TracedRun) -> Origin:
    role_changes = last_changes(breach.variable, run.trace)
    rpc = next(rpc for rpc, call in run.calls.of.items() if call is finding.call)
    sender = run.senders.get(rpc)
    if not sender:
        return Origin("", role_changes)
    sentence = f"The request was sent in {place_in_words(sender)}"
    ranked = [sender, *role_changes[:1], *way_to(sender)]
    starter = cast(Step | None, sender.outermost.frame.caller)
    if starter and not starter.is_start:  # Many make the request before they start a thread.
        sentence += f", which was started in {place_in_words(starter)}"
        ranked += [starter, *way_to(starter)]
    return Origin(f"{sentence}.", [*ranked, *_behind(sender, breach, run)])


def _of_idle_server(breach: Breach, run: TracedRun) -> Origin:
    """Its timer was not started again, is always put off, or runs out to no effect."""
    role_changes = last_changes(breach.variable, run.trace)
    timer_changes = []
    for timer in breach.related:
        timer_changes += last_changes(timer, run.trace)[:1]
    latest = [*role_changes[:1], *timer_changes]
    last = max(latest, key=lambda step: step.number, default=None)
    if not last or last.is_start:
        return Origin("", [])
    what = "Its timer" if last in timer_changes else "Its role"
    sentence = f"{what} was last set at {last.time:.3f} s in {place_in_words(last)}."
    own_turns = (turn for turn in last_turns(breach.lane, run.trace) if not turn.serves)
    later = (step for turn in own_turns for step in turn.steps if step.number > last.number)
    conditions = [step for step in later if step.statement.is_condition and step.is_telling]
    return Origin(sentence, [last, *latest, *mixed(around(last), conditions)])


def _makes_leader(step: Step, run: TracedRun) -> bool:
    return any(map(run.known.means_leader, step.values.values()))


def _makes_follower(step: Step, run: TracedRun) -> bool:
    return FOLLOWER in map(run.known.roles.get, step.values.values())


def _late_reply(step: Step, run: TracedRun) -> str:
    """Say which request a step has had the reply to, if that is from an earlier term."""
    message = run.trace.message_of(step)
    call = run.calls.of.get(message.rpc) if message and message.is_reply else None
    wins = run.invariants.wins.times
    terms = [term for lane, term in wins if lane == step.process.name]
    if not call or not 0 < call.term < max(terms, default=0):
        return ""
    return f", at the reply to a request of term {call.term}"


def _behind(step: Step, breach: Breach, run: TracedRun) -> list[Step]:
    """Return the lines that have computed a step's value or let it run, in the same turn."""
    causes = Causes(run.trace, [Cause(step, 0)], Focus(breach.variable.places))
    ranked = cast(list[Step], causes.ranked())
    near = (cause for cause in ranked if causes.of[cause].distance <= DETOUR)
    return [cause for cause in near if cause.turn is step.turn]
