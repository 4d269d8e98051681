"""Where a variable has got its wrong value: the function, its callers, and the lines there."""

import ast
import itertools
from collections.abc import Iterable, Iterator
from typing import NamedTuple, cast

from labtools.common.words import listed
from labtools.simulation.explaining.breaches import Breach, Invariant, Sighting
from labtools.simulation.explaining.steps import Step, overlap
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.judging.findings import Finding
from labtools.slicing.causes import DETOUR, Cause, Causes, Focus, Link
from labtools.slicing.usage import DISK, Access

_CHANGES = 3  # the latest of a variable, that are shown
_CALLERS = 2  # of a function, that are named


class Origin(NamedTuple):
    sentence: str  # that names the functions; empty if the trace has none
    ranked: list[Step]  # the lines that bear on the breach, the best first


def origin_of(breach: Breach, finding: Finding, run: TracedRun) -> Origin:
    """The run must have traced the breach's server."""
    origins = _Origins(breach, run)
    match breach.invariant:
        case Invariant.COMMIT_NEVER_FALLS:
            return origins.of_wrong_value()
        case Invariant.MATCH_IS_CONFIRMED:
            return origins.of_match()
        case Invariant.SENDER_HAS_LED:
            return origins.of_request(finding)
        case Invariant.RESTART_KEEPS_STATE:
            return origins.of_loss()
        case Invariant.FOLLOWER_STANDS:
            return origins.of_idle_follower()


def concerns(breach: Breach, access: Access) -> bool:
    """Tell whether a step uses one of the variables of a breach."""
    return any(_touches(access, sighting) for sighting in [breach.variable, *breach.related])


class _Origins:
    def __init__(self, breach: Breach, run: TracedRun) -> None:
        self._breach = breach
        self._run = run
        self._trace = run.trace
        self._changes = self._changes_of(breach.variable)

    def of_wrong_value(self) -> Origin:
        if not self._changes:
            return Origin("", [])
        last = self._changes[0]
        sentence = f"That value was set in {_functions(last)}{self._late_reply(last)}."
        return Origin(sentence, [*self._changes, *_way_to(last), *self._behind(last)])

    def of_match(self) -> Origin:
        """A value from before the election is wrong only because nothing has reset it."""
        (role,) = self._breach.related
        wins = (step for step in self._all_changes_of(role) if self._makes_leader(step))
        win = next(wins, None)
        if not win or not self._changes or self._changes[0].time >= win.turn.began:
            return self.of_wrong_value()
        sentence = f"That value is from before it became the leader in {_functions(win)}."
        return Origin(sentence, [self._changes[0], win, *_around(win), *self._changes[1:]])

    def of_request(self, finding: Finding) -> Origin:
        for term in self._breach.related:  # It has taken that term, and has kept its role.
            for last in self._changes_of(term)[:1]:
                sentence = f"It has taken that term in {_functions(last)}."
                return Origin(sentence, [last, *self._changes[:1], *_around(last)])
        rpc = next(rpc for rpc, call in self._run.calls.of.items() if call is finding.call)
        sender = self._run.senders.get(rpc)
        if not sender:
            return Origin("", self._changes)
        sentence = f"The request was sent in {_functions(sender)}"
        ranked = [sender, *self._changes[:1], *_way_to(sender)]
        starter = cast(Step | None, sender.outermost.frame.caller)
        if starter and not starter.is_start:  # Many make the request before they start a thread.
            sentence += f", which was started in {_functions(starter)}"
            ranked += [starter, *_way_to(starter)]
        return Origin(f"{sentence}.", [*ranked, *self._behind(sender)])

    def of_idle_follower(self) -> Origin:
        """Either its timer has never been started again, or something always puts it off."""
        timer_changes = [
            step for timer in self._breach.related for step in self._changes_of(timer)[:1]
        ]
        latest = [*self._changes[:1], *timer_changes]
        if not latest:
            return Origin("", [])
        last = max(latest, key=lambda step: step.number)
        what = "Its timer" if last in timer_changes else "Its role"
        sentence = f"{what} was last set at {last.time:.3f} s in {_functions(last)}."
        return Origin(sentence, [last, *latest, *_around(last), *self._changes[1:]])

    def of_loss(self) -> Origin:
        """Neither the save nor the load is known to be the wrong one, so both are shown."""
        (acknowledged,) = self._breach.related
        changes = self._changes_of(acknowledged)
        load = self._load()
        if not changes:
            return load
        change = changes[0]
        life = (step for step in self._trace.steps if step.process is acknowledged.process)
        writes = [step for step in life if _writes_a_file(step)]
        save = _first_of_each(step for step in writes if _may_save(step, change, acknowledged.end))
        sentence = f"Before the crash, it was set in {_functions(change)}."
        if not save:
            sentence += " No file was written between that and the message that told of it."
            skipped = _in_saving_functions(change, writes, acknowledged.end)
            return Origin(sentence, [change, *_mixed(_around(change), skipped), *load.ranked])
        sentence += f" It was saved in {_functions(save[0])}."
        others = changes[1:]
        last_save = [write for write in writes if write.turn is writes[-1].turn]
        if _names(last_save) != _names(save):
            sentence += f" The last save before the crash was in {_names(last_save)}."
            others += reversed(last_save)
        lines = _mixed(self._data_of(save), save, load.ranked, others)
        return Origin(f"{sentence} {load.sentence}", [change, *lines])

    def _load(self) -> Origin:
        """Return the lines that have given a variable its value at the restart."""
        loaded = self._breach.variable
        # To load the value that it already has is no change, but is just what has gone wrong.
        last = next((step for step in self._steps_before(loaded) if _writes(step, loaded)), None)
        if not last:
            return Origin("", [])
        lines = [last, *self._data_of([last])]
        if read := next(filter(_reads_a_file, lines), None):
            return Origin(f"It was loaded in {_names([read, last])}.", lines)
        later = (step for step in last.turn.steps if last.number < step.number < loaded.end)
        may_skip_load = [step for step in later if step.statement.kind is ast.If]
        return Origin(f"At the restart, it was set in {_names([last])}.", lines + may_skip_load)

    def _steps_before(self, sighting: Sighting) -> Iterator[Step]:
        """Yield the steps of a variable's process, the latest first."""
        steps = reversed(self._trace.steps[: sighting.end])
        return (step for step in steps if step.process is sighting.process)

    def _all_changes_of(self, sighting: Sighting) -> Iterator[Step]:
        """Yield the steps that have changed a variable, the latest first."""
        for step in self._steps_before(sighting):
            changes = (write for write in step.usage.writes if write.place not in step.unchanged)
            if any(_touches(change, sighting) for change in changes):
                yield step

    def _changes_of(self, sighting: Sighting) -> list[Step]:
        """Return the last changes, each by another line. How it was set up tells little."""
        changes = _first_of_each(self._all_changes_of(sighting))[:_CHANGES]
        return [step for step in changes if not step.is_start] or changes

    def _makes_leader(self, step: Step) -> bool:
        return any(map(self._run.known.means_leader, step.values.values()))

    def _late_reply(self, step: Step) -> str:
        """Say which request a step has had the reply to, if that is from an earlier term."""
        message = self._trace.message_of(step)
        call = self._run.calls.of.get(message.rpc) if message and message.is_reply else None
        leaders = self._run.leaders
        terms = [term for time, lane, term in leaders if lane == self._breach.lane]
        if not call or not 0 < call.term < max(terms, default=0):
            return ""
        return f", at the reply to a request of term {call.term}"

    def _behind(self, step: Step) -> list[Step]:
        """Return the lines that have computed a step's value or let it run, in the same turn."""
        causes = self._causes_of([step])
        ranked = cast(list[Step], causes.ranked())
        near = (cause for cause in ranked if causes.of[cause].distance <= DETOUR)
        return [cause for cause in near if cause.turn is step.turn]

    def _data_of(self, steps: list[Step]) -> list[Step]:
        """Return the lines that have made what some steps of one turn use, however far back."""
        causes = self._causes_of(steps)
        ranked = cast(list[Step], causes.ranked())
        in_turn = (cause for cause in ranked if cause.turn is steps[0].turn and cause not in steps)
        return [cause for cause in in_turn if causes.of[cause].link is not Link.CALLER]

    def _causes_of(self, steps: list[Step]) -> Causes:
        starts = [Cause(step, 0) for step in steps]
        return Causes(self._trace, starts, Focus(self._breach.variable.places))


def _touches(access: Access, sighting: Sighting) -> bool:
    return any(overlap(access.place, place) for place in sighting.places)


def _writes(step: Step, sighting: Sighting) -> bool:
    return any(_touches(write, sighting) for write in step.usage.writes)


def _writes_a_file(step: Step) -> bool:
    return any(access.place.owner == DISK for access in step.usage.writes)


def _reads_a_file(step: Step) -> bool:
    return any(access.place.owner == DISK for access in step.usage.reads)


def _may_save(write: Step, change: Step, end: int) -> bool:
    """Tell whether a write to a file, before the step with the number `end`, may save a change.

    Some functions save a value first, and change their variable afterwards.
    """
    if write.number >= change.number:
        return write.number < end
    data = {read.place for read in change.usage.reads if not read.is_reference}
    beside = (outer for outer in write.stack() if outer.frame is change.frame)
    return any(read.place in data for outer in beside for read in outer.usage.reads)


def _in_saving_functions(change: Step, writes: list[Step], end: int) -> list[Step]:
    """Return the conditions after a change that may have skipped its save."""
    savers = {outer.statement.function for write in writes for outer in _stack(write)}
    later = (step for step in change.turn.steps if change.number < step.number < end)
    conditions = (step for step in later if step.statement.is_condition)
    return [step for step in conditions if step.statement.function in savers]


def _mixed(*lists: list[Step]) -> list[Step]:
    """Take from each list in turn, so that each has its best lines on a full screen."""
    rounds = itertools.zip_longest(*lists)
    return [step for steps in rounds for step in steps if step]


def _first_of_each(steps: Iterable[Step]) -> list[Step]:
    """Return one step of each statement."""
    firsts: dict[object, Step] = {}
    for step in steps:
        firsts.setdefault(step.statement, step)
    return list(firsts.values())


def _stack(step: Step) -> list[Step]:
    """Return a step and its nearest callers."""
    return list(itertools.islice(step.stack(), 1 + _CALLERS))


def _way_to(step: Step) -> list[Step]:
    """Return a step's callers, and the conditions that have let it run, the nearest first."""
    conditions: list[tuple[int, Step]] = []
    for outer in _stack(step):
        way = (
            earlier for earlier in cast(Iterator[Step], outer.way()) if earlier.turn is step.turn
        )
        conditions += enumerate(head for head in way if head.statement.decides(outer.statement))
    conditions.sort(key=lambda pair: pair[0])
    return [*_stack(step)[1:], *(condition for _, condition in conditions)]


def _around(step: Step) -> list[Step]:
    """Return what its function and the callers have run, since a line may be missing there."""
    lines = list(step.stack())[1:]
    for outer in _stack(step):
        steps = cast(list[Step], outer.frame.steps)
        own = (other for other in steps if other.turn is step.turn and not other.statement.is_block)
        lines += sorted(own, key=lambda other: abs(other.number - outer.number))
    return lines


def _functions(step: Step) -> str:
    """Return its function with the callers, as in "commit(), called by on_append()"."""
    return ", called by ".join(_distinct_names(_stack(step)))


def _names(steps: list[Step]) -> str:
    return listed(_distinct_names(steps))


def _distinct_names(steps: list[Step]) -> list[str]:
    return list(dict.fromkeys(str(step.statement.function) for step in steps))
