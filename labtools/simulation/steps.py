"""The statements that a run has executed, and a table of those of two threads or tasks."""

from typing import NamedTuple

from labtools.simulation.network import Rpc
from labtools.simulation.program import Program
from labtools.simulation.scheduler import Activity, Task
from labtools.simulation.statements import Statement

_INDENT = 24  # of the second column


class Step(NamedTuple):
    """A thread has begun a statement."""

    time: float
    task: Task
    activity: Activity  # that thread, or the task of asyncio that it runs
    serves: Rpc | None  # at that time
    statement: Statement


def title_of(activity: Activity, serves: Rpc | None) -> str:
    if serves:
        article = "" if serves.sender.main else "a "
        return f"{serves.method} from {article}{serves.sender.name}"
    if isinstance(activity, Task) and activity.loop:
        return "the event loop"
    return "the main thread" if activity is activity.process.main else activity.name


class Table(NamedTuple):
    """Steps of two threads, or of two tasks, in their order, and where the first was held up."""

    first: Activity
    titles: tuple[str, str]
    above: list[Step]
    gap: str
    below: list[Step]

    @property
    def files(self) -> list[str]:
        return sorted({step.statement.file for step in self.above + self.below})

    def rows(self, program: Program, width: int) -> list[str]:
        """Return the statements in a column for each of the two."""
        left, right = self.titles
        indent = max(_INDENT, len(left) + 3)
        names_files = len(self.files) > 1

        def row(step: Step) -> str:
            statement = step.statement
            margin = "" if self.first in (step.task, step.activity) else " " * indent
            line = f"{statement.file}:{statement.line}" if names_files else f"{statement.line:>3}"
            is_handler = step.serves and step.serves.method == statement.function
            function = "" if is_handler else f"  (in {statement.function})"
            room = width - len(f"{margin}{line}  {function}")
            text = program.text(statement)
            if len(text) > room:
                text = f"{text[: max(room - 3, 0)]}..."
            return f"{margin}{line}  {text}{function}"

        return [f"{left:<{indent}}{right}", *map(row, self.above), self.gap, *map(row, self.below)]
