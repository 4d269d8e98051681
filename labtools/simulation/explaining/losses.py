"""Explain state that a restart has lost: where it was set, where saved, and where loaded.

Neither the save nor the load is known to be the wrong one, so both are shown.
"""

import ast
from collections.abc import Iterator
from typing import cast

from labtools.simulation.explaining.breaches import Breach, Sighting
from labtools.simulation.explaining.changes import (
    Origin,
    around,
    functions_in_words,
    last_changes,
    mixed,
    place_in_words,
    steps_before,
    with_callers,
)
from labtools.simulation.explaining.steps import Step, Trace
from labtools.slicing.causes import Cause, Causes, Focus, Link, one_of_each_statement
from labtools.slicing.usage import DISK

_SYNCS = {"fsync", "fdatasync", "execute", "executemany", "commit"}  # The last three are sqlite3's.


def origin_of_loss(breach: Breach, trace: Trace) -> Origin:
    (acknowledged,) = breach.related
    load = _load_of(breach.variable, trace)
    changes = last_changes(acknowledged, trace)
    if not changes:
        return load
    change, *others = changes
    life = (step for step in trace.steps if step.process is acknowledged.process)
    writes = [step for step in life if step.writes_a_file]
    save = one_of_each_statement(_saves_of(change, writes, acknowledged.end))
    sentence = f"Before the crash, it was set in {place_in_words(change)}."
    if not save:
        sentence += " No file was written between that and the message that told of it."
        skips = _conditions_of_saves(change, writes, acknowledged.end)
        lines = mixed(around(change), skips, load.ranked[:1])
        return Origin(f"{sentence} {load.sentence}", [change, *lines])
    if any(step.statement.calls & _SYNCS for step in save):
        sentence += f" It was saved in {place_in_words(save[0])}."
    else:
        sentence += f" It was written in {place_in_words(save[0])}, but no fsync came before the"
        sentence += " message that told of it."
    last_save = [write for write in writes if write.turn is writes[-1].turn]
    if functions_in_words(last_save) != functions_in_words(save):
        sentence += f" The last save before the crash was in {functions_in_words(last_save)}."
        others += reversed(last_save)
    lines = mixed(_data_of(save, acknowledged, trace), save, load.ranked, others)
    return Origin(f"{sentence} {load.sentence}", [change, *lines])


def _load_of(loaded: Sighting, trace: Trace) -> Origin:
    """Return the lines that have given a variable its value at the restart."""
    # To load the value that it already has is no change, but may be just what has gone wrong.
    steps = steps_before(loaded, trace)
    last = next((step for step in steps if any(map(loaded.is_used_by, step.usage.writes))), None)
    if not last:
        return Origin("", [])
    lines = [last, *_data_of([last], loaded, trace)]
    if read := next(filter(_reads_a_file, lines), None):
        return Origin(f"It was loaded in {functions_in_words([read, last])}.", lines)
    # It may have kept its first value since a load was skipped, or has found nothing.
    later = [step for step in last.turn.steps if last.number < step.number < loaded.end]
    lines += filter(_reads_a_file, later)
    lines += (step for step in later if step.statement.kind is ast.If)
    return Origin(f"At the restart, it was set in {functions_in_words([last])}.", lines)


def _saves_of(change: Step, writes: list[Step], end: int) -> Iterator[Step]:
    """Yield the writes to files that may have saved a change before the step numbered `end`."""
    users = _earlier_users_of_value(change)
    is_saving = False
    for write in writes:
        if write.number >= change.number:
            is_saving = write.number < end
        else:  # The write of the value is followed by others without it, such as an fsync.
            is_saving = is_saving or not users.isdisjoint(write.stack())
        if is_saving:
            yield write


def _earlier_users_of_value(change: Step) -> set[object]:
    """Some functions save a value first, and change their variable only afterwards."""
    places = {read.place for read in change.usage.reads if not read.is_reference}
    users: set[object] = set()
    for earlier in reversed(list(change.way())):
        if any(read.place in places for read in earlier.usage.reads):
            users.add(earlier)
            places.update(write.place for write in earlier.usage.writes)
    return users


def _conditions_of_saves(change: Step, writes: list[Step], end: int) -> list[Step]:
    """Return the conditions after a change that may have skipped its save."""
    savers = {outer.statement.function for write in writes for outer in with_callers(write)}
    later = (step for step in change.turn.steps if change.number < step.number < end)
    conditions = (step for step in later if step.statement.is_condition)
    return [step for step in conditions if step.statement.function in savers]


def _data_of(steps: list[Step], variable: Sighting, trace: Trace) -> list[Step]:
    """Return the lines that have made what some steps of one turn use, however far back."""
    causes = Causes(trace, [Cause(step, 0) for step in steps], Focus(variable.places))
    ranked = cast(list[Step], causes.ranked())
    in_turn = (cause for cause in ranked if cause.turn is steps[0].turn and cause not in steps)
    return [cause for cause in in_turn if causes.of[cause].link is not Link.CALLER]


def _reads_a_file(step: Step) -> bool:
    return any(access.place.owner == DISK for access in step.usage.reads)
