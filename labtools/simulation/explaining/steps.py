"""The trace of a run: each statement that has run, its caller, and what it has changed."""

import ast
import bisect
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from operator import attrgetter
from types import FrameType

from labtools.simulation.world.hooks import FILES, Statement
from labtools.simulation.world.network import Rpc
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Activity, Task, running_or_none
from labtools.simulation.world.variables import Variables

AT_ONCE = 0.002  # s; steps that are closer have not waited for a timer
ORDER = attrgetter("number")
_READS_FILES = {"load", "read", "read_bytes", "read_text"}
_BRIEF_WAITS = {"acquire", "fsync", "run_in_executor", "to_thread"}
_MOST_MISSES = 20  # after which a name is not looked for again; it may be a field of a message
_BRIEF_SLEEP = 0.02  # s


@dataclass(eq=False, repr=False, slots=True)
class Turn:
    """What a thread or a task does about one event, until it waits for a reply or for a time.

    Its author is likely to take it for atomic. A wait for a lock or for the disk does not end it.
    """

    activity: Activity
    began: float
    serves: Rpc | None
    reply: Rpc | None  # the call whose reply, or failure, it acts on
    origin: "Step | None"  # in the first turn of a thread or a task: the step that has started it
    steps: list["Step"] = field(default_factory=list)

    @property
    def starter(self) -> "Step | None":
        """Its origin, if it goes on with that work at once, unlike a Timer."""
        return self.origin if self.origin and self.began < self.origin.time + AT_ONCE else None


@dataclass(eq=False, repr=False, slots=True)
class Frame:
    """One call of a function. The caller of a thread's function is the step that has started it."""

    caller: "Step | None"
    steps: list["Step"] = field(default_factory=list)


@dataclass(eq=False, repr=False, slots=True)
class Step:
    """One execution of a statement."""

    statement: Statement
    frame: Frame
    turn: Turn
    time: float
    has_lock: bool
    number: int = -1  # its index in the trace, once it is no longer paused
    pause: float = 0.0  # s for which its thread was paused just before it
    is_taken: bool = False  # of an `if`: its branch has begun
    is_unfinished: bool = False  # It has raised an exception, or hangs.
    callee: Frame | None = None  # the last function that it has called
    values: dict[str, str] = field(default_factory=dict)  # that it has set, as far as known
    unchanged: tuple[str, ...] = ()  # the variables that had these values before

    @property
    def process(self) -> Process:
        return self.turn.activity.process

    @property
    def reads(self) -> set[str]:
        source = self.statement.source
        # `request.term` is not the variable `term`, nor is `peers.values()` the variable `values`.
        fields = source.aliased_reads & self.process.program.message_fields
        reads = source.reads - fields - source.calls
        uses_files = self.statement.may_change_files or source.calls & _READS_FILES
        return reads | {FILES} if uses_files else reads

    @property
    def writes(self) -> set[str]:
        fields = self.statement.source.aliased_writes & self.process.program.message_fields
        return self.statement.writes - fields.difference(self.values)

    @property
    def changes(self) -> set[str]:
        return self.writes.difference(self.unchanged)

    def stack(self) -> Iterator["Step"]:
        """Yield this step, and then its callers in the same thread or task."""
        step: Step | None = self
        while step and step.turn.activity is self.turn.activity:
            yield step
            step = step.frame.caller


def latest_first(steps: list[Step], before: Step) -> Iterator[Step]:
    """Yield those of some ordered steps that came before another."""
    count = bisect.bisect_left(steps, before.number, key=ORDER)
    return (steps[index] for index in reversed(range(count)))


class Trace:
    """Is told of each statement twice: when a thread reaches it, and after any pause."""

    def __init__(self) -> None:
        self.steps: list[Step] = []
        self.turns: list[Turn] = []
        self.variables: dict[Process, Variables] = {}
        self.counts: Counter[Statement] = Counter()
        # By the name of a process, which a restart keeps, and by that of a variable.
        self.writers: dict[tuple[str, str], list[Step]] = defaultdict(list)
        self.clocks: set[str] = set()  # the variables that hold times, timers and the like
        self.changing: set[str] = set()  # those that were written after a process's start
        self._last: dict[Activity, Step] = {}
        self._origins: dict[Activity, Step | None] = {}
        self._replies: set[tuple[Activity, Rpc]] = set()  # that have begun a turn
        # By the hash of Python's frame. To keep that alive would keep its files open.
        self._frames: dict[int, Frame] = {}
        self._misses: Counter[tuple[Process, str]] = Counter()
        # By variable: its last writer, and its value before that.
        self._open_writes: dict[Process, dict[str, tuple[Step, str]]] = defaultdict(dict)

    def follow(self, process: Process) -> None:
        """Take a process that is about to start."""
        self.variables[process] = Variables(process)
        process.watch_all()

    def see_start(self, activity: Activity) -> None:
        origin = self.current_step()
        if origin and origin.process is activity.process:
            self._origins[activity] = origin

    def current_step(self) -> Step | None:
        """Return the statement within which the running thread or task calls this."""
        task = running_or_none()
        return self._innermost(sys._getframe(), task.activity) if task else None

    def reach(self, task: Task, statement: Statement) -> Step:
        """Return the step of the running thread that is about to run this statement."""
        activity = task.activity
        python_frame = sys._getframe()
        while python_frame.f_back and "__statement__" not in python_frame.f_builtins:
            python_frame = python_frame.f_back
        turn = self._turn_of(activity, task.scheduler.now)
        frame = self._frames.get(hash(python_frame))
        if statement.is_first or not frame:
            caller = self._innermost(python_frame.f_back, activity)
            frame = Frame(caller or turn.origin)
            self._frames[hash(python_frame)] = frame
            if caller:
                caller.callee = frame
        elif frame.steps and frame.steps[-1].statement.branch is statement:
            frame.steps[-1].is_taken = True
        self._last[activity] = Step(statement, frame, turn, task.scheduler.now, task.locks > 0)
        return self._last[activity]

    def add(self, step: Step, now: float) -> None:
        """Take a step that is no longer paused."""
        step.pause = now - step.time
        step.time = now
        step.number = len(self.steps)
        self.steps.append(step)
        step.frame.steps.append(step)
        step.turn.steps.append(step)
        self.counts[step.statement] += 1
        if names := step.statement.writes:
            self._note_writes(step, names)

    def finish(self) -> None:
        """Read what the last write of each variable has made of it."""
        for process, open_writes in self._open_writes.items():
            self._close_writes(process, set(open_writes))

    def _innermost(self, python_frame: FrameType | None, activity: Activity) -> Step | None:
        while python_frame:
            frame = self._frames.get(hash(python_frame))
            if frame and frame.steps:
                step = frame.steps[-1]
                # A frame of a library may have the hash of one that has ended.
                is_current = python_frame.f_lineno in step.statement.source.numbers
                if is_current and step.turn.activity is activity:
                    return step
            python_frame = python_frame.f_back
        return None

    # Turns

    def is_in_turn(self, activity: Activity) -> bool:
        """Tell whether the next step of a thread or a task belongs to the turn of its last one."""
        last = self._last.get(activity)
        if not last or activity.is_done or activity.is_looping:
            return False
        if activity.serves is not last.turn.serves:
            return False
        return not self._has_waited(last) or _is_brief(last)

    def _has_waited(self, last: Step) -> bool:
        activity = last.turn.activity
        if isinstance(activity, Task):
            return activity.is_waiting or activity.since > last.time
        thread = running_or_none()
        is_running = thread is not None and thread.activity is activity
        now = activity.process.around.scheduler.now
        return not is_running or self.steps[-1] is not last or now > last.time

    def _turn_of(self, activity: Activity, now: float) -> Turn:
        reply = self._new_reply(activity)
        if not reply and self.is_in_turn(activity):
            return self._last[activity].turn
        origin = self._origins.pop(activity, None)
        self.turns.append(Turn(activity, now, activity.serves, reply, origin))
        return self.turns[-1]

    def _new_reply(self, activity: Activity) -> Rpc | None:
        rpc = activity.last_call
        if not rpc or not rpc.outcome or (activity, rpc) in self._replies:
            return None
        self._replies.add((activity, rpc))
        last = self._last.get(activity)
        has_slept = last and last.statement.source.names & {"sleep", "wait"}
        return None if has_slept else rpc

    # Values

    def _note_writes(self, step: Step, names: set[str]) -> None:
        """A hook comes before its statement, so a new value is read before the next write."""
        process = step.process
        before = self._close_writes(process, names)
        if not step.statement.source.is_start:
            self.changing |= names
        for name in names:
            self.writers[process.name, name].append(step)
            self._open_writes[process][name] = step, before.get(name, "")

    def _close_writes(self, process: Process, names: set[str]) -> dict[str, str]:
        """Give these variables' values to their last writers, and return them."""
        wanted = {
            name for name in names - self.clocks if self._misses[process, name] < _MOST_MISSES
        }
        values = self.variables[process].read(wanted) if wanted else {}
        self._misses.update((process, name) for name in wanted - values.keys())
        self.clocks |= {name for name, value in values.items() if not value.is_data}
        texts = {name: value.text for name, value in values.items() if value.text}
        open_writes = self._open_writes[process]
        for name in texts.keys() & open_writes.keys():
            writer, old_text = open_writes[name]
            if self._is_in_callee(writer):
                continue
            writer.values[name] = texts[name]
            if old_text == texts[name]:
                writer.unchanged += (name,)
        return texts

    def _is_in_callee(self, step: Step) -> bool:
        """Tell whether a step still waits for a function, and so has not written anything yet."""
        last = self._last[step.turn.activity]
        is_under_way = last.number < 0 or last is self.steps[-1]
        return is_under_way and last is not step and step in last.stack()


def _is_brief(step: Step) -> bool:
    """Tell whether a step waits only for a lock, for the disk, or for a moment."""
    statement = step.statement
    if statement.kind in (ast.With, ast.AsyncWith) or statement.source.names & _BRIEF_WAITS:
        return True
    if "sleep" not in statement.source.names:
        return False
    is_polling = any(outer.statement.source.loop for outer in step.stack())
    has_just_begun = step.process.around.scheduler.now < step.time + _BRIEF_SLEEP
    return not is_polling and (has_just_begun or "sleep(0)" in statement.source.text)
