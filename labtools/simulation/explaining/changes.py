"""Find the steps that have changed a variable, and the steps near one that may be at fault."""

import itertools
from collections.abc import Iterator
from typing import NamedTuple, cast

from labtools.common.words import listed
from labtools.simulation.explaining.breaches import Sighting
from labtools.simulation.explaining.steps import Step, Trace
from labtools.slicing.causes import one_of_each_statement

_CHANGES = 3  # the latest of a variable, that are shown
_CALLERS = 2  # of a function, that are named


class Origin(NamedTuple):
    """Where a variable has got its wrong value. Both parts are empty if the trace does not tell."""

    sentence: str  # that names the functions
    ranked: list[Step]  # the lines that bear on it, the best first


def steps_before(sighting: Sighting, trace: Trace) -> Iterator[Step]:
    """Yield the steps of a variable's process, the latest first."""
    steps = reversed(trace.steps[: sighting.end])
    return (step for step in steps if step.process is sighting.process)


def all_changes(sighting: Sighting, trace: Trace) -> Iterator[Step]:
    """Yield the steps that have changed a variable, the latest first."""
    for step in steps_before(sighting, trace):
        changes = (write for write in step.usage.writes if write.place not in step.unchanged)
        if any(map(sighting.is_used_by, changes)):
            yield step


def last_changes(sighting: Sighting, trace: Trace) -> list[Step]:
    """Return a few, each by another line, the latest first. How it was set up tells little."""
    changes = one_of_each_statement(all_changes(sighting, trace))[:_CHANGES]
    return [step for step in changes if not step.is_start] or changes


def mixed(*lists: list[Step]) -> list[Step]:
    """Take from each list in turn, so that each has its best lines on a full screen."""
    rounds = itertools.zip_longest(*lists)
    return [step for steps in rounds for step in steps if step]


def with_callers(step: Step) -> list[Step]:
    """Return a step and its nearest callers."""
    return list(itertools.islice(step.stack(), 1 + _CALLERS))


def way_to(step: Step) -> list[Step]:
    """Return a step's callers, and the conditions that have let it run, the nearest first."""
    conditions = []  # for each function
    for outer in with_callers(step):
        way = cast(Iterator[Step], outer.way())
        in_turn = (earlier for earlier in way if earlier.turn is step.turn)
        conditions.append([head for head in in_turn if head.statement.decides(outer.statement)])
    return [*with_callers(step)[1:], *mixed(*conditions)]


def around(step: Step) -> list[Step]:
    """Return what its function and the callers have run, since a line may be missing there."""
    _, *lines = (outer for outer in step.stack() if outer.turn is step.turn)
    for outer in with_callers(step):
        steps = cast(list[Step], outer.frame.steps)
        own = (other for other in steps if other.turn is step.turn and not other.statement.is_block)
        lines += sorted(own, key=lambda other: abs(other.number - outer.number))
    return lines


def place_in_words(step: Step) -> str:
    """Return its function with the callers, as in "commit(), called by on_append()"."""
    return ", called by ".join(_function_names(with_callers(step)))


def functions_in_words(steps: list[Step]) -> str:
    return listed(_function_names(steps))


def _function_names(steps: list[Step]) -> list[str]:
    return list(dict.fromkeys(str(step.statement.function) for step in steps))
