"""Show what another task of asyncio has changed while one was at an `await`.

As in races.py, variables are told apart by their names only.
"""

import itertools
from collections.abc import Callable, Iterator

from labtools.simulation.scheduler import Activity
from labtools.simulation.steps import Step, Table, title_of


def find(steps: list[Step], is_suspect: Callable[[Activity], bool]) -> Table | None:
    """Return the last time that such a task has acted on a value from before an `await`."""
    tasks = dict.fromkeys(step.activity for step in steps if step.activity is not step.task)
    tables = (table for task in filter(is_suspect, tasks) for table in _stale_uses(task, steps))
    return max(tables, key=lambda table: table.below[-1].time, default=None)


def _stale_uses(task: Activity, steps: list[Step]) -> Iterator[Table]:
    """Yield each case in which a task reads a variable, another changes it, and then it does."""
    reads: dict[str, Step] = {}  # by variable: the task's last read
    changes: dict[str, Step] = {}  # by another, since then
    last_own: Step | None = None
    awaits: dict[str, Step] = {}  # at which the task was during that change
    for step in itertools.dropwhile(lambda step: step.activity is not task, steps):
        statement = step.statement
        if step.activity is task:
            last_own = step
            for name in sorted((statement.writes & changes.keys()) - statement.reads):
                yield _table(reads[name], awaits[name], changes[name], step)
            for name in statement.reads | statement.writes:
                changes.pop(name, None)
            reads |= dict.fromkeys(statement.reads, step)
        elif last_own and step.task is last_own.task:
            for name in statement.writes & reads.keys():
                changes[name] = step
                awaits[name] = last_own


def _table(read: Step, awaited: Step, change: Step, write: Step) -> Table:
    titles = title_of(read.activity, read.serves), title_of(change.activity, change.serves)
    above = [read] if awaited is read else [read, awaited]
    return Table(read.activity, titles, above, "(awaits)", [change, write])
