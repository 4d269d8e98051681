"""Show what another thread of a process did while one was paused.

Which statements matter is a guess from the names of their variables. It only chooses what is shown.
"""

import itertools
from collections import defaultdict
from collections.abc import Collection, Iterator
from typing import NamedTuple

from labtools.simulation.network import Rpc
from labtools.simulation.pauses import Pause
from labtools.simulation.scheduler import Task
from labtools.simulation.steps import Step, Table, title_of

_AROUND = 30  # statements of a thread before a pause, among which the race is looked for
_AFTERMATH = 0.002  # s after a pause, in which the threads that it has held up take their turns
_SHOWN = 8  # statements


class Race(NamedTuple):
    pause: Pause
    first: Task  # the paused thread, or else one that the pause has held up
    steps: list[Step]  # of that thread and of one other, in their order
    variables: set[str]  # that they contest
    suspicion: int


def find(
    pauses: list[Pause], steps: list[Step], culprit: str, suspects: Collection[Rpc]
) -> Table | None:
    """Return the most suspicious race around these pauses; of equal ones, the last.

    Args:
        culprit: the process that has gone wrong. In another, only a clear race counts.
        suspects: calls whose handlers are likelier to have raced than other threads.
    """

    def rank(race: Race) -> tuple[bool, int, int]:
        handled = {step.serves for step in race.steps}.intersection(suspects)
        is_culprit = race.pause.task.process.name == culprit
        clarity = race.suspicion + 2 * len(handled)
        return is_culprit and race.suspicion > 0, clarity, len(race.variables)

    races = []
    for pause in reversed(pauses):
        is_in_culprit = pause.task.process.name == culprit
        for race in _races_around(pause, steps):
            if is_in_culprit or (race.suspicion and race.first is pause.task):
                races.append(race)
    return _table(max(races, key=rank)) if races else None


def _races_around(pause: Pause, steps: list[Step]) -> Iterator[Race]:
    began = pause.fault.time
    end = began + pause.seconds
    earlier = [step for step in steps if step.task is pause.task and step.time <= began]
    paused = earlier[-_AROUND:]
    others: dict[tuple[Task, Rpc | None], list[Step]] = defaultdict(list)
    for step in steps:
        if step.task.process is pause.task.process and began < step.time < end + _AFTERMATH:
            thread_steps = paused if step.task is pause.task else others[step.task, step.serves]
            thread_steps.append(step)
    held_up = [thread_steps for thread_steps in others.values() if thread_steps[-1].time > end]
    pairs = [(paused, other_steps) for other_steps in others.values() if paused]
    for first_steps, other_steps in pairs + list(itertools.combinations(held_up, 2)):
        both = sorted(first_steps + other_steps, key=lambda step: step.time)
        first = first_steps[0].task
        changed = {name for step in both if step.time > began for name in step.statement.writes}
        changed_by_other = {name for step in other_steps for name in step.statement.writes}
        suspicions = {name: _suspicion(name, both, first, pause) for name in changed}
        if most := max(suspicions.values(), default=0):
            variables = {name for name, suspicion in suspicions.items() if suspicion == most}
            yield Race(pause, first, both, variables, most)
        elif first is pause.task and changed_by_other:
            # Its bug may be that it does not look at what has changed.
            yield Race(pause, first, both, changed_by_other, 0)


def _turns(steps: list[Step], names: set[str]) -> list[list[Step]]:
    """Return the steps that use these variables, with a new list wherever the thread changes."""
    uses = (step for step in steps if names & (step.statement.reads | step.statement.writes))
    by_thread = itertools.groupby(uses, key=lambda step: step.task)
    return [list(turn) for _, turn in by_thread]


def _suspicion(name: str, steps: list[Step], first: Task, pause: Pause) -> int:
    """Tell how much the uses of a variable by two threads look like a race; 0 for not at all."""
    turns = _turns(steps, {name})
    uses = [step for turn in turns for step in turn]
    changes = [step for step in uses if name in step.statement.writes]
    is_interleaved = len(turns) > 2
    is_changed_meanwhile = first is pause.task and any(
        step.task is not first and step.time < pause.fault.time + pause.seconds for step in changes
    )
    is_stale = is_changed_meanwhile and uses[-1].task is first
    is_read = any(name in step.statement.reads for step in uses)
    if not is_read or not (is_interleaved or is_stale):
        return 0
    is_next = is_changed_meanwhile and name in pause.statement.reads | pause.statement.writes
    changers = {step.task for step in changes}
    return 3 * is_next + 2 * is_interleaved + is_changed_meanwhile + len(changers)


def _shown(race: Race) -> list[Step]:
    """Return the statement that the pause has delayed, and a few that use contested variables."""
    pause = race.pause
    kept = [step for step in race.steps if step.task is pause.task and step.time > pause.fault.time]
    del kept[1:]
    for turn in _turns(race.steps, race.variables):
        # Of each turn: its last change, and the read on which that may rest.
        changes = [step for step in turn if step.statement.writes & race.variables]
        reads = [step for step in turn if step not in changes]
        before_change = turn[: turn.index(changes[-1])] if changes else []
        reasons = [step for step in reads if step in before_change] or reads
        kept += reasons[-1:] + changes[-1:]
    return [step for step in race.steps if step in kept[:_SHOWN]]


def _table(race: Race) -> Table:
    pause = race.pause
    steps = _shown(race)
    titles = {step.task is race.first: title_of(step.task, step.serves) for step in race.steps}
    if race.first is pause.task:
        split = sum(step.time <= pause.fault.time for step in steps)
        gap = f"(paused for {pause.seconds * 1000:.0f} ms)"
    else:
        split = len(_turns(steps, race.variables)[0]) if steps[0].task is race.first else 0
        gap = "(has to wait)"
    return Table(race.first, (titles[True], titles[False]), steps[:split], gap, steps[split:])
