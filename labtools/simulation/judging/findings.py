"""What a run can find: a broken rule, an exception, or a server that ends. See also hangs.py."""

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum, Flag, auto
from typing import cast

import grpc

from labtools.common.words import counted
from labtools.rules.violations import Requirement, Violation
from labtools.simulation.cluster.calls import Call
from labtools.simulation.world.network import Rpc
from labtools.simulation.world.process import text_of
from labtools.simulation.world.program import Place, Program
from labtools.simulation.world.scheduler import Activity, Task, running_or_none

CHECK_FIRST = "If the lab is not finished, go on with `labs check` first."
_CALL_FAILURES = grpc.RpcError, grpc.FutureTimeoutError, grpc.FutureCancelledError
_GIVING_UP = "AbortError", "CancelledError", "TimeoutError"  # by name, as modules have their own
_FRAMES = 4  # the innermost ones of a stack trace


class Health(Enum):
    """The rules by which servers keep working. Those on their messages are each a `Requirement`."""

    NO_EXCEPTION = "No exception escapes"
    KEEPS_RUNNING = "A server keeps running"
    NO_DEADLOCK = "No deadlock"
    LOOPS_END = "Every loop ends"
    ELECTS = "A majority elects a leader (R10 of lab 6)"
    LEADER_STAYS = "A leader's heartbeats go on (R9 of lab 6)"
    COMMITS = "A leader with a majority commits (R2 and R4 of lab 6b)"

    @property
    def text(self) -> str:
        return self.value

    @property
    def lab(self) -> str:
        """The first lab that has this rule."""
        return "6b" if self is Health.COMMITS else "6"


class Part(Flag):
    """Parts of a server's state, whatever its variables are called."""

    NONE = 0
    TERM = auto()
    VOTE = auto()
    ROLE = auto()
    LOG = auto()
    COMMIT = auto()  # the commit index
    TIMERS = auto()


@dataclass
class Finding:
    rule: str  # Findings with the same one count as the same while a run is shrunk.
    expected: str
    seen: str  # It has no line numbers, so it stays the same when prints are added.
    calls: list[Call] = field(default_factory=list)  # that show it
    event: str = ""  # what has happened at that moment, unless `call` tells
    details: list[str] = field(default_factory=list)
    time: float = 0.0
    requirement: Requirement | None = None
    is_hang: bool = False  # It is a deadlock or a standstill.
    is_standstill: bool = False
    is_unfinished: bool = False  # The program itself says that a part is not written.
    # Where it has gone wrong; see explaining/blame.py.
    lane: str = ""  # of the guilty server; in a standstill, a guess
    peer: str = ""  # in a standstill: a server that refuses its requests, and may be guilty instead
    call: Call | None = None  # in which it has sent a wrong request or reply
    suspect: Call | None = None  # an earlier request of it that may be the wrong one instead
    activity: Activity | None = None  # that has raised an exception, has exited, or hangs
    place: Place | None = None  # at which it has done so
    is_quiet: bool = False  # It should have sent something.
    idle_since: float | None = None  # Since then it has had every reason to stand for election.
    about: Part = Part.NONE  # besides what its requirement is about

    @property
    def lanes(self) -> tuple[str, str]:
        return self.lane, self.peer


def of_violation(violation: Violation) -> Finding:
    requirement = violation.requirement
    calls = cast(list[Call], violation.evidence)  # The rules have got only our records.
    call = cast(Call, violation.call)
    if requirement is Requirement.COMMIT_BEFORE_TRUE:
        # The wrong answer counts, and not a request after it.
        calls = [other for other in calls if other.began < call.answered]
    return Finding(
        rule=requirement.text,
        expected=violation.expected,
        seen=violation.seen,
        calls=list(dict.fromkeys([*calls, call])),
        requirement=requirement,
        lane=violation.server,
        call=call,
    )


def ungrouped(error: BaseException) -> Iterator[BaseException]:
    """Yield an exception, or those in it if it is a group, as from a TaskGroup."""
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            yield from ungrouped(inner)
    else:
        yield error


def is_harmless(task: Activity, error: BaseException, is_fatal: bool, program: Program) -> bool:
    """Tell whether an exception that nothing has caught is only an untidy way to give up a call."""
    if isinstance(error, _CALL_FAILURES) or type(error).__name__ in _GIVING_UP:
        return not is_fatal or task is not task.process.main
    is_own = program.raises_itself(error) or error in task.process.made_errors
    return is_own and not is_fatal and not isinstance(error, AssertionError)


def unsupported_cause(error: BaseException, program: Program) -> str:
    """Return what the simulation lacks, if that is the cause of an exception."""
    trace = program.trace(error.__traceback__)
    where = trace[-1] if trace else program.script
    if type(error).__module__ == "sqlite3" and "locked" in str(error):
        return f"{where} waits for another connection of sqlite3, which it does in real time"
    if _lacks_descriptors():
        return f"{where} opens a file, and the servers together have too many open"
    return ""


def _lacks_descriptors() -> bool:
    try:
        os.close(os.open(os.devnull, os.O_RDONLY))
    except OSError:
        return True
    return False


def of_exception(task: Activity, error: BaseException, time: float, calls: list[Call]) -> Finding:
    program = task.process.program
    trace = program.trace(error.__traceback__)
    where = f" in {trace[-1].function}" if trace else ""
    lane = task.process.name
    return Finding(
        rule=f"{Health.NO_EXCEPTION.text}: {name_of(error)}{where}",
        expected="no exception, in whatever order calls and threads come",
        seen=in_words(error),
        calls=calls,
        lane=lane,
        activity=task,
        place=trace[-1] if trace else None,
        is_unfinished=isinstance(error, NotImplementedError),
        time=time,
        event=f"{lane} raises {name_of(error)} in {title_of(task, task.serves)}",
        details=_short_trace(trace, program) if trace else [],
    )


def gap_in_words(rpc: str, error: NotImplementedError, program: Program) -> str:
    """Say what a handler lacks. Without a line of the program, gRPC's own handler has run."""
    trace = program.trace(error.__traceback__)
    if not trace:
        return f"{rpc} is not written yet."
    return f"{rpc} has raised NotImplementedError at {trace[-1]}, in {trace[-1].function}."


def _short_trace(trace: list[Place], program: Program) -> list[str]:
    innermost_first = list(dict.fromkeys(reversed(trace)))  # A recursion is shown once.
    shown = list(reversed(innermost_first[:_FRAMES]))
    left_out = len(trace) - len(shown)
    note = [f"  ({counted(left_out, 'more call')} left out)"] if left_out else []
    return ["Stack trace, the innermost call last:", *note, *lines(shown, program)]


def title_of(activity: Activity, serves: Rpc | None) -> str:
    if serves:
        article = "" if serves.sender.main else "a "
        return f"{serves.method} from {article}{serves.sender.name}"
    if isinstance(activity, Task) and activity.loop:
        return "the event loop"
    return "the main thread" if activity is activity.process.main else activity.name


def name_of(error: BaseException) -> str:
    return "RpcError" if isinstance(error, grpc.RpcError) else type(error).__name__


def in_words(error: BaseException) -> str:
    """Return an exception in one line that is the same in every run."""
    text = re.sub(r" at 0x[0-9a-fA-F]+", "", text_of(error)).strip().partition("\n")[0]
    return f"{name_of(error)}: {text}".removesuffix(": ")


def of_exit(lane: str, place: Place | None, program: Program) -> Finding:
    thread = running_or_none()
    return Finding(
        rule=Health.KEEPS_RUNNING.text,
        expected=f"{lane} runs until it is stopped",
        seen="it has ended by itself",
        event=f"{lane} exits" if place else f"the last thread of {lane} ends",
        details=["It exits here:", *lines([place], program)] if place else [],
        lane=lane,
        activity=thread.activity if thread else None,
        place=place,
    )


def lines(places: list[Place], program: Program) -> list[str]:
    return [f"  {place} in {place.function}:  {program.text(place)}" for place in places]
