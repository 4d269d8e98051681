"""Find the turns of a trace that another thread, or another task of asyncio, has cut in two.

The other one must conflict with both halves. Otherwise it might as well have run before the turn or
after it. Whether such a race has caused a finding, only a replay can tell.
"""

import itertools
from collections.abc import Iterator
from typing import NamedTuple

from labtools.simulation.explaining.causes import Causes, Distances
from labtools.simulation.explaining.steps import ORDER, Step, Trace, Turn
from labtools.simulation.world.hooks import Statement

Conflicts = dict[Step, set[str]]  # steps, each with the variables that the other thread contests

_AROUND = 60  # steps of a turn on each side of a gap, among which conflicts are looked for
_PER_VARIABLE = 3  # the weight of a contested variable, against 1 for the distance of its step
_SPREAD = 5.0  # by which a conflict in a table may be further away than the nearest of its part
_FAR = 5.0  # the distance of a step that is no cause of the finding


class Race(NamedTuple):
    before: Conflicts
    meanwhile: Conflicts  # of the other thread
    after: Conflicts
    gap: tuple[Step, Step]  # the last step before the other thread ran, and the first after that

    @property
    def turn(self) -> Turn:
        return self.gap[1].turn

    @property
    def other(self) -> Turn:
        return next(iter(self.meanwhile)).turn

    @property
    def has_pause(self) -> bool:
        return self.gap[1].pause > 0

    @property
    def parts(self) -> tuple[Conflicts, ...]:
        return self.before, self.meanwhile, self.after


def find(trace: Trace, causes: Causes) -> list[Race]:
    """Return the races that have a part in these causes, the nearest first."""
    processes = {step.process for step in causes.distances}
    turns = (turn for turn in reversed(trace.turns) if turn.activity.process in processes)
    races = (race for turn in turns for race in _races_in(turn, trace))
    relevant = [race for race in races if _is_relevant(race, causes)]

    def distance_of(race: Race) -> float:
        return sum(min(_distances(part, causes).values()) for part in race.parts)

    return sorted(relevant, key=lambda race: (distance_of(race), not race.has_pause))


def _is_relevant(race: Race, causes: Causes) -> bool:
    if any(causes.distances.keys().isdisjoint(part) for part in (race.meanwhile, race.after)):
        return False
    contested = set().union(*race.after.values()) - _kept_by_peer(race)
    has_wrong_step = any(causes.distances.get(step) == 0 for step in race.turn.steps)
    if race.has_pause and has_wrong_step:
        return bool(contested)
    # Threads take turns all the time, and mostly to no effect.
    return bool(contested & causes.topical)


def _kept_by_peer(race: Race) -> set[str]:
    """Return the variables of which two threads that call different peers use different parts."""
    calls = [turn.activity.last_call for turn in (race.turn, race.other)]
    if len({call.port for call in calls if call}) < 2:
        return set()
    sources = [step.statement.source for part in race.parts for step in part]
    return set().union(*(source.item_writes | source.aliased_writes for source in sources))


def ranked(race: Race, causes: Causes) -> list[Step]:
    """Return the step at the gap of a race, and then the nearest of each part, by turns."""
    last, resumed = race.gap
    parts = []
    for part in race.parts:
        distances = _distances(part, causes)
        nearest: dict[Statement, Step] = {}
        for step in sorted(part, key=distances.__getitem__):
            if distances[step] <= min(distances.values()) + _SPREAD:
                nearest.setdefault(step.statement, step)
        parts.append(nearest.values())
    by_turns = itertools.chain(*itertools.zip_longest(*parts))
    return list(dict.fromkeys([resumed if resumed.pause else last, *filter(None, by_turns)]))


def _distances(conflicts: Conflicts, causes: Causes) -> Distances:
    """A conflict about a variable that matters is near, wherever its step is."""
    return {
        step: causes.distances.get(step, _FAR) + _PER_VARIABLE * min(map(causes.length_of, names))
        for step, names in conflicts.items()
    }


def _races_in(turn: Turn, trace: Trace) -> Iterator[Race]:
    # A late thread may act on what the one that has started it has checked.
    origin = turn.starter if any(step.pause for step in turn.steps) else None
    prelude = origin.turn.steps[: origin.turn.steps.index(origin) + 1] if origin else []
    steps = prelude + turn.steps
    for index in range(max(len(prelude), 1), len(steps)):
        last, resumed = steps[index - 1 : index + 1]
        if resumed.number == last.number + 1:
            continue
        recent = steps[max(index - _AROUND, 0) : index]
        before = [step for step in recent if not step.statement.source.is_start]
        after = steps[index : index + _AROUND] + _open_loops(resumed)
        for others in _other_turns(trace.steps[last.number + 1 : resumed.number], turn):
            in_gap = [step for step in others if step.number < resumed.number]
            earlier = _conflicting(before, in_gap)
            later = _conflicting(after, in_gap) if earlier else {}
            if later:
                meanwhile = _conflicting(others, [*earlier, *later])
                yield Race(earlier, meanwhile, later, (last, resumed))


def _open_loops(step: Step) -> list[Step]:
    """Return the heads of the loops around a step. They run again, but only once in a trace."""
    heads = {}
    for outer in step.stack():
        for earlier in outer.frame.steps[-_AROUND:]:
            statement = earlier.statement
            is_around = statement.is_loop and outer.statement in statement.inner
            if is_around and earlier.turn is step.turn and earlier.number < step.number:
                heads[statement] = earlier
    return sorted(heads.values(), key=ORDER)


def _other_turns(in_gap: list[Step], turn: Turn) -> Iterator[list[Step]]:
    """Yield the steps of each turn that runs in a gap of this one, from there to this one's end."""
    span = range(in_gap[0].number, turn.steps[-1].number)
    for other in dict.fromkeys(step.turn for step in in_gap):
        is_alike = other.activity.noun == turn.activity.noun
        if is_alike and other.activity.process is turn.activity.process:
            steps = (step for step in other.steps if step.number in span)
            # No other thread has an object that is being created.
            yield [step for step in steps if step.statement.function != "__init__"]


def _conflicting(steps: list[Step], others: list[Step]) -> Conflicts:
    """Return the steps that use what the others change, or that change what they use."""
    used: set[str] = set()
    changed: set[str] = set()
    for other in others:
        used |= other.reads | other.writes
        changed |= other.changes
    conflicts = {}
    for step in steps:
        if names := step.changes & used | (step.reads | step.writes) & changed:
            conflicts[step] = names
    return conflicts
