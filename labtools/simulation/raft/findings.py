"""What a run can find: a broken rule, an exception, a deadlock, or a cluster that is stuck."""

import io
import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

import grpc

from labtools.author import Unsafe
from labtools.grading.reports.words import counted
from labtools.simulation import deadlocks
from labtools.simulation.modules.overlays import is_missing
from labtools.simulation.program import Place, Program
from labtools.simulation.races import title_of
from labtools.simulation.raft.calls import Call
from labtools.simulation.scheduler import Task

NO_PROGRESS = "The cluster recovers when the faults are over (R10 of lab 6)"
_TITLES = {
    "R3 of lab 6": "A stale term changes nothing",
    "R4 of lab 6": "A server votes once in a term",
    "R8 of lab 6": "Only a majority of its own term makes a leader",
    "R10 of lab 6": "A term has one leader",
    "R2 of lab 6b": "A write that has returned True is committed",
    "R5 of lab 6b": "Servers apply the committed entries",
    "R6 of lab 6b": "Reads return what was written",
    "R7 of lab 6b": "A follower checks the previous entry",
    "R9 of lab 6b": "A follower keeps the entries that it has confirmed",
    "R10 of lab 6b": "No committed entry is lost",
}
_CALL_FAILURES = grpc.RpcError, grpc.FutureTimeoutError, grpc.FutureCancelledError
_FRAMES = 4  # the innermost ones of a stack trace


@dataclass
class Finding:
    rule: str  # Findings with the same one count as the same while a run is shrunk.
    expected: str
    seen: str  # It has no line numbers, so it stays the same when prints are added.
    calls: list[Call] = field(default_factory=list)  # that show it
    event: str = ""  # what happened at that moment, unless it is the last of the calls
    details: list[str] = field(default_factory=list)
    time: float = 0.0


def of_violation(requirement: str, failure: Unsafe) -> Finding:
    title = _TITLES.get(requirement, "The store is linearizable")
    calls = [record for record in failure.evidence if isinstance(record, Call)]
    rule = f"{title} ({requirement.removeprefix('One of ')})"
    return Finding(rule, failure.expected, failure.seen, calls)


def is_harmless(task: Task, error: BaseException, is_fatal: bool, program: Program) -> bool:
    """Tell whether an exception that nothing has caught is only an untidy way to give up a call."""
    # Before Python 3.11, each process's concurrent.futures has a TimeoutError of its own.
    if isinstance(error, _CALL_FAILURES) or type(error).__name__ == "TimeoutError":
        return task is not task.process.main
    return not is_fatal and program.raises_itself(error) and not isinstance(error, AssertionError)


def gap_behind(error: BaseException, program: Program) -> str:
    """Return what the simulation lacks, if that is the cause of an exception."""
    trace = program.trace(error.__traceback__)
    where = trace[-1] if trace else program.script
    if type(error).__module__ == "sqlite3" and "locked" in str(error):
        return f"{where} waits for another connection of sqlite3, which it does in real time"
    if isinstance(error, io.UnsupportedOperation) and "fileno" in str(error):
        return f"{where} uses the descriptor of a standard stream"
    if isinstance(error, AttributeError) and error.name and is_missing(error.obj, error.name):
        return f"{where} uses {type(error.obj).__name__}.{error.name}"
    return ""


def of_exception(task: Task, error: BaseException, program: Program, calls: list[Call]) -> Finding:
    trace = program.trace(error.__traceback__)
    where = f" in {trace[-1].function}" if trace else ""
    lane = task.process.name
    return Finding(
        rule=f"No exception escapes: {name_of(error)}{where}",
        expected="no exception, in whatever order calls and threads come",
        seen=in_words(error),
        calls=calls,
        time=task.scheduler.now,
        event=f"{lane} raises {name_of(error)} in {title_of(task, task.serves)}",
        details=["Stack trace, the innermost call last:", *_lines(trace[-_FRAMES:], program)],
    )


def name_of(error: BaseException) -> str:
    return "RpcError" if isinstance(error, grpc.RpcError) else type(error).__name__


def in_words(error: BaseException) -> str:
    """Return an exception in one line that is the same in every run."""
    text = re.sub(r" at 0x[0-9a-fA-F]+", "", str(error)).strip().partition("\n")[0]
    return f"{name_of(error)}: {text}".removesuffix(": ")


def of_exit(lane: str, place: Place | None, program: Program) -> Finding:
    return Finding(
        rule="A server keeps running",
        expected=f"{lane} runs until it is stopped",
        seen="it has ended by itself",
        event=f"{lane} exits" if place else f"the last thread of {lane} ends",
        details=["It exits here:", *_lines([place], program)] if place else [],
    )


def of_deadlock(chain: list[Task], program: Program) -> Finding:
    """Explain a result of `deadlocks.find`."""
    last = chain[-1]
    is_circle = last in chain[:-1]
    details = []
    for task in chain[:-1] if is_circle else chain:
        details.append(f"In {task.process.name}, {title_of(task, task.serves)} {_state_of(task)}:")
        details += _lines(program.stack(task.frame)[-2:], program)
    rule = "No deadlock"
    if is_circle:
        seen = "a thread waits for itself" if len(chain) == 2 else "threads wait for each other"
        details.append(f"That is {title_of(last, last.serves)} of {last.process.name} again.")
    elif last.is_done:
        seen = "a thread has ended without releasing a lock"
        details[-1] = details[-1].removesuffix(":") + "."
    else:
        rule = "Every loop ends"
        seen = f"a loop in {program.stack(last.frame)[-1].function} does not end"
    lane = chain[0].process.name
    return Finding(rule, f"{lane} goes on", seen, event=f"{lane} still hangs", details=details)


def of_standstill(
    seen: str,
    seconds: float,
    tasks: Iterable[Task],
    failed: list[Call],
    endings: list[tuple[str, Place]],
    program: Program,
) -> Finding:
    """Say where most threads are, how the last call has failed, and which threads have ended.

    Args:
        endings: the exceptions that were taken for harmless, each with its place.
    """
    states = Counter(
        (_state_of(task), stack[-1]) for task in tasks if (stack := program.stack(task.frame))
    )
    details = []
    for (state, place), count in states.most_common(3):
        threads = "One thread" if count == 1 else f"Each of {count} threads"
        details += [f"{threads} {state}:", *_lines([place], program)]
    # An exception that comes again and again has ended no thread that the server needs.
    for (name, place), count in Counter(endings).most_common()[::-1][:2]:
        details += [f"{name} has ended {counted(count, 'thread')}:", *_lines([place], program)]
    return Finding(
        rule=NO_PROGRESS,
        expected="a leader, and a commit if the lab has a log",
        seen=seen,
        calls=failed[-1:],
        event=f"there has been no fault for {seconds:.0f} s",
        details=details,
    )


def _state_of(task: Task) -> str:
    if task.is_done:
        return "has ended"
    if task.obstacle:
        return f"waits for {task.obstacle.wanted}"
    return "loops" if deadlocks.is_looping(task) else "waits"


def _lines(places: list[Place], program: Program) -> list[str]:
    return [f"  {place} in {place.function}:  {program.text(place)}" for place in places]
