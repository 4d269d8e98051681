"""Find the turns of a trace that another thread, or another task of asyncio, has cut in two.

The other one must conflict with both halves. Otherwise it might as well have run before the turn or
after it. Whether such a race has caused a finding, only a replay can tell.
"""

import itertools
from collections.abc import Iterable, Iterator
from typing import NamedTuple, cast

from labtools.simulation.explaining.steps import Step, Trace, Turn, overlap
from labtools.slicing.causes import Causes
from labtools.slicing.statements import Statement
from labtools.slicing.usage import LOCAL, RESULT, STATE, Access, Place, Usage

Conflicts = dict[Step, list[Access]]  # steps, each with what the other thread contests

_AROUND = 60  # steps of a turn on each side of a gap, among which conflicts are looked for
_SPREAD = 5.0  # by which a conflict in a table may be further away than the nearest of its part
_FAR = 5.0  # the distance of a step that is no cause of the finding
_WRITE = 1.0  # that of a change which has come too late to be a cause, and is half of the race
_OFF_FOCUS = 6.0  # is added for a conflict about a variable that the finding is not about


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
    causing = {cast(Step, step).turn for step in causes.of}
    turns = (turn for turn in reversed(trace.turns) if turn in causing)
    races = (race for turn in turns for race in _races_in(turn, trace))
    relevant = [race for race in races if _is_relevant(race, causes)]

    def distance_of(race: Race) -> float:
        """That of the nearest cause which has read what the other thread has then changed."""
        return min((causes.of[step].distance for step in _stale_reads(race, causes)), default=_FAR)

    return sorted(relevant, key=lambda race: (distance_of(race), not race.has_pause))


def _stale_reads(race: Race, causes: Causes) -> Conflicts:
    _, resumed = race.gap
    in_gap = (step for step in race.meanwhile if step.number < resumed.number)
    changed = {access.place for step in in_gap for access in _changes_of(step)}
    stale = {}
    for step in race.before.keys() & causes.of.keys():
        accesses = _meeting(shared_in(step.usage), changed)
        if reads := [access for access in accesses if not access.is_time]:
            stale[step] = reads
    return stale


def _is_relevant(race: Race, causes: Causes) -> bool:
    # The other thread's write is seldom a cause: it has come too late for this one to read it.
    if causes.of.keys().isdisjoint([*race.before, *race.after]):
        return False
    # Threads take turns all the time, and mostly to no effect.
    contested = itertools.chain(*race.after.values())
    return race.has_pause or any(map(causes.is_in_focus, contested))


def ranked(race: Race, causes: Causes) -> list[Step]:
    """Return the step at the gap of a race, and then the nearest of each part, by turns."""
    last, resumed = race.gap
    causing = (step for step in race.after if step in causes.of)
    wrong_lines = {step.statement for step in causing if not causes.of[step].distance}
    parts = []
    for part in race.parts:
        distances = _distances(part, race, causes)
        if part is race.meanwhile:  # It is plainest to see that both threads run the wrong line.
            twins = (step for step in part if step.statement in wrong_lines)
            distances |= dict.fromkeys(twins, 0.0)
        nearest: dict[Statement, Step] = {}
        from_gap = list(part) if part is race.after else list(reversed(part))
        for step in sorted(from_gap, key=distances.__getitem__):
            if distances[step] <= min(distances.values()) + _SPREAD:
                nearest.setdefault(step.statement, step)
        parts.append(nearest.values())
    by_turns = itertools.chain(*itertools.zip_longest(*parts))
    return list(dict.fromkeys([resumed if resumed.pause else last, *filter(None, by_turns)]))


def _distances(conflicts: Conflicts, race: Race, causes: Causes) -> dict[Step, float]:
    """Conflicts are near if they are about what the finding is, or about what was out of date."""
    stale = {access.variable for access in itertools.chain(*_stale_reads(race, causes).values())}

    def matters(access: Access) -> bool:
        return access.variable in stale or causes.is_in_focus(access)

    distances = {}
    for step, accesses in conflicts.items():
        distances[step] = min(causes.of[step].distance, _FAR) if step in causes.of else _FAR
        if not any(map(matters, accesses)):
            distances[step] += _OFF_FOCUS
        elif step not in race.before and any(map(matters, _changes_of(step))):
            distances[step] = min(distances[step], _WRITE)
    return distances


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
        before = [step for step in recent if not step.is_start]
        after = steps[index : index + _AROUND]
        for others in _other_turns(trace.steps[last.number + 1 : resumed.number], turn):
            in_gap = [step for step in others if step.number < resumed.number]
            earlier = _conflicting(before, in_gap)
            later = _conflicting(after, in_gap) if earlier else {}
            if later:
                meanwhile = _conflicting(others, [*earlier, *later])
                yield Race(earlier, meanwhile, later, (last, resumed))


def _other_turns(in_gap: list[Step], turn: Turn) -> Iterator[list[Step]]:
    """Yield the steps of each turn that runs in a gap of this one, from there to this one's end."""
    span = range(in_gap[0].number, turn.steps[-1].number)
    for other in dict.fromkeys(step.turn for step in in_gap):
        is_alike = other.activity.noun == turn.activity.noun
        if is_alike and other.activity.process is turn.activity.process:
            yield [step for step in other.steps if step.number in span]


def _conflicting(steps: list[Step], others: list[Step]) -> Conflicts:
    """Return the steps that use what the others change, or that change what they use."""
    used = {access.place for other in others for access in shared_in(other.usage)}
    changed = {access.place for other in others for access in _changes_of(other)}
    conflicts = {}
    for step in steps:
        contested = [*_meeting(_changes_of(step), used), *_meeting(shared_in(step.usage), changed)]
        if contested:
            conflicts[step] = contested
    return conflicts


def _meeting(accesses: Iterable[Access], places: set[Place]) -> Iterator[Access]:
    return (access for access in accesses if any(overlap(access.place, place) for place in places))


def shared_in(usage: Usage) -> Iterator[Access]:
    """Yield the accesses that other threads can see. A queue or an event guards itself."""
    return filter(_is_shared, usage.reads + usage.writes)


def _changes_of(step: Step) -> Iterator[Access]:
    writes = filter(_is_shared, step.usage.writes)
    return (access for access in writes if access.place not in step.unchanged)


def _is_shared(access: Access) -> bool:
    return access.place.owner != LOCAL and access.place.key not in (STATE, RESULT)
