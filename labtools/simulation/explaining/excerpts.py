"""Steps as rows of text: the causes of a wrong step, or the two sides of a race."""

import textwrap
from collections.abc import Iterable

from grpc import StatusCode

from labtools.simulation.explaining.races import Race
from labtools.simulation.explaining.steps import AT_ONCE, Step, Trace
from labtools.simulation.judging.findings import title_of

_COLUMN = 29  # where the second thread's lines begin
_NO_BREAK = "\0"  # stands for a blank at which no row ends
_LONGEST_OUTCOME = 40  # characters


def distinct(steps: Iterable[Step]) -> list[Step]:
    """Return one step of each statement, and a second one from a turn with another outcome."""
    kept: list[Step] = []
    for step in steps:
        alike = [other for other in kept if other.statement is step.statement]
        differs = all(
            other.turn is not step.turn and _outcome(other) != _outcome(step) for other in alike
        )
        if len(alike) < 2 and differs:
            kept.append(step)
    return kept


def files_of(steps: Iterable[Step]) -> list[str]:
    return sorted({step.statement.function.file for step in steps})


def listing(steps: list[Step], trace: Trace, width: int) -> list[str]:
    """Return these steps below a title for each turn."""
    names_files = len(files_of(steps)) > 1
    names_processes = len({step.process.name for step in steps}) > 1
    rows = []
    previous = None
    for step in steps:
        if not previous or not _goes_on(step, previous, trace):
            process = f"{step.process.name}, " if names_processes else ""
            rows.append(f"{step.time:.3f} s, {process}{_title(step, trace)}:")
            previous = None
        rows += _rows_of(step, previous, 2, width, names_files)
        previous = step
    return rows


def table(race: Race, steps: list[Step], trace: Trace, width: int) -> list[str]:
    """Return these steps of a race in a column for each thread."""
    last, resumed = race.gap
    names_files = len(files_of(steps)) > 1
    of_starter: list[str] = []
    above: list[str] = []
    below: list[str] = []
    previous = None
    for step in steps:
        rows = below
        if step.number <= last.number:
            rows = above if step.turn is race.turn else of_starter
        indent = _COLUMN if step in race.meanwhile else 0
        rows += _rows_of(step, previous, indent, width, names_files)
        previous = step
    if of_starter:
        of_starter.append("(a new thread goes on from here)")
    left = _title(resumed, trace)
    right = _title(next(iter(race.meanwhile)), trace)
    titles = [f"{left:<{_COLUMN}}{right}"]
    if len(left) + 2 > _COLUMN:
        titles = [left, " " * _COLUMN + right]
    return [*titles, *of_starter, *above, _gap_in_words(race), *below]


def _gap_in_words(race: Race) -> str:
    last, resumed = race.gap
    if race.has_pause:
        return f"(paused for {resumed.pause * 1000:.0f} ms)"
    if race.turn.activity.noun == "task":
        return "(awaits)"
    has_got_lock = resumed.locks and not last.locks
    return "(waits for the lock)" if has_got_lock else "(the other thread runs meanwhile)"


def _goes_on(step: Step, previous: Step, trace: Trace) -> bool:
    """Tell whether a step needs no title of its own."""
    if step.turn.activity is previous.turn.activity:
        is_at_once = step.turn is previous.turn or step.time < previous.time + AT_ONCE
        return is_at_once and trace.message_of(step) == trace.message_of(previous)
    starter = step.turn.starter
    if not starter or previous.is_start:
        return False
    return starter.turn is previous.turn and step.time < starter.time + AT_ONCE


def _title(step: Step, trace: Trace) -> str:
    rpc, is_reply = trace.message_of(step) or (None, False)
    if not rpc or not is_reply or not rpc.outcome:
        return title_of(step.turn.activity, rpc)
    peer = rpc.sender.around.network.owners.get(rpc.port, f"port {rpc.port}")
    if rpc.outcome.code is StatusCode.OK:
        return f"the reply of {peer} to {rpc.method}"
    return f"the failure of {rpc.method} to {peer}"


def _rows_of(
    step: Step, previous: Step | None, indent: int, width: int, names_files: bool
) -> list[str]:
    """Return a step in one row, or in several if it is long."""
    statement = step.statement
    line = statement.numbers[0]
    place = f"{statement.function.file}:{line}" if names_files else f"{line:>3}"
    margin = f"{' ' * indent}{place}  "
    name = statement.function.name
    serves = step.turn.serves
    function_above = serves.method if serves else ""
    if previous and previous.turn is step.turn:
        function_above = previous.statement.function.name
    label = "the module" if name == "<module>" else name
    function = f"  (in{_NO_BREAK}{label})" if name != function_above else ""
    outcome = f"  # {_outcome(step)}" if _outcome(step) else ""
    rows = textwrap.wrap(
        statement.text + function,
        width,
        initial_indent=margin,
        subsequent_indent=" " * (len(margin) + 4),
        max_lines=3,
        placeholder=" ...",
        break_on_hyphens=False,
    )
    if len(rows[-1] + outcome) <= width:
        rows[-1] += outcome
    elif not set(outcome) & set("[{"):  # A list is not worth a row of its own.
        rows.append(" " * len(margin) + outcome)
    return [row.replace(_NO_BREAK, " ") for row in rows]


def _outcome(step: Step) -> str:
    outcome = step.outcome
    return outcome if len(outcome) <= _LONGEST_OUTCOME else ""
