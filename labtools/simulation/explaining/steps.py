"""The trace of a simulated run. Beside what any trace has, it knows turns, locks and values."""

import ast
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from types import FrameType
from typing import NamedTuple, cast

from labtools.simulation.world import hooks
from labtools.simulation.world.network import Rpc
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Activity, Task, running_or_none
from labtools.simulation.world.variables import Variables
from labtools.slicing import trace
from labtools.slicing.statements import Statement
from labtools.slicing.trace import ORDER, Frame, latest_first
from labtools.slicing.usage import (
    DISK,
    LOCAL,
    STATE,
    WHOLE,
    Access,
    Numbers,
    Place,
    Reader,
    Sort,
    Usage,
    stored_in,
)

AT_ONCE = 0.002  # s; steps that are closer have not waited for a timer
_BRIEF_WAITS = {"acquire", "fsync", "run_in_executor", "to_thread"}
_BRIEF_SLEEP = 0.02  # s
_ROUTINE = 500  # runs of a statement, after which what it only reads is not noted
_LAST_SECONDS = 2.5  # before a finding, in which all is noted; a write may wait for 2
_NO_USAGE = Usage([], [], [], [])


@dataclass(eq=False, repr=False, slots=True)
class Turn:
    """What a thread or a task does about one event, until it waits for a reply or for a time.

    Its author is likely to take it for atomic. A wait for a lock or for the disk does not end it.
    """

    activity: Activity
    began: float
    serves: Rpc | None
    reply: Rpc | None  # the call whose reply, or failure, it acts on
    origin: Step | None  # in the first turn of a thread or a task: the step that has started it
    steps: list[Step] = field(default_factory=list)

    @property
    def starter(self) -> Step | None:
        """Its origin, if it goes on with that work at once, unlike a Timer."""
        return self.origin if self.origin and self.began < self.origin.time + AT_ONCE else None


@dataclass(eq=False, repr=False, slots=True, kw_only=True)
class Step(trace.Step):
    turn: Turn
    locks: tuple[int, ...]  # that its thread holds
    pause: float = 0.0  # s for which its thread was paused just before it

    @property
    def process(self) -> Process:
        return self.turn.activity.process

    @property
    def writes_a_file(self) -> bool:
        return any(access.place.owner == DISK for access in self.usage.writes)

    def stack(self) -> Iterator[Step]:
        return cast(Iterator[Step], trace.Step.stack(self))


class Message(NamedTuple):
    """A request or a reply that a server has got."""

    rpc: Rpc
    is_reply: bool


class _Write(NamedTuple):
    """A write whose new value is not yet known."""

    step: Step
    access: Access
    owner: Callable[[], object]
    old_text: str


class Trace(trace.Trace):
    """Is told of each statement twice: when a thread reaches it, and after any pause.

    Args:
        follows_data: without that it is faster, and knows only the turns.
        end: the time of the finding, if that is known.
    """

    steps: list[Step]  # type: ignore[assignment]

    def __init__(self, follows_data: bool = True, end: float = 0.0) -> None:
        super().__init__()
        self._follows_data = follows_data
        self._end = end
        self.turns: list[Turn] = []
        self.variables: dict[Process, Variables] = {}
        self.listening: set[Process] = set()  # Until then, a server only sets itself up.
        self.numbers = Numbers()
        self._last: dict[Activity, Step] = {}
        self._origins: dict[Activity, Step | None] = {}
        self._replies: set[tuple[Activity, Rpc]] = set()  # that have begun a turn
        # By the hash of Python's frame. To keep that alive would keep its files open.
        self._frames: dict[int, Frame] = {}
        self._open_writes: dict[int, dict[Place, _Write]] = defaultdict(dict)  # by owner
        self._messages: dict[int, Message] = {}  # by the numbers of their objects

    def follow(self, process: Process) -> None:
        """Take a process that is about to start."""
        self.variables[process] = Variables(process)

    def see_start(self, activity: Activity) -> None:
        origin = self.current_step()
        if origin and origin.process is activity.process:
            self._origins[activity] = origin

    def current_step(self) -> Step | None:
        """Return the statement within which the running thread or task calls this."""
        task = running_or_none()
        return self._innermost(sys._getframe(), task.activity) if task else None

    def reach(self, task: Task, statement: hooks.Statement) -> Step:
        """Return the step of the running thread that is about to run this statement."""
        activity = task.activity
        python_frame = _frame_of_program()
        if self._follows_data:  # The thread may be killed before it resumes.
            self.numbers.release_dropped()
        turn = self._turn_of(activity, task.scheduler.now)
        frame = self._frames.get(hash(python_frame))
        if statement.is_first or not frame:
            frame = self._new_frame(python_frame, turn)
            self._frames[hash(python_frame)] = frame

        def step_of(source: Statement) -> Step:
            locks = tuple(task.locks)
            is_start = source.is_start or task.process not in self.listening
            now = task.scheduler.now
            return Step(source, frame, now, _NO_USAGE, is_start, turn=turn, locks=locks)

        if frame.steps:
            frame.steps[-1].go_on_with(statement.source)  # The thread may be killed before that.
            for head in _heads_between(frame.steps[-1].statement, statement.source):
                self.resume(step_of(head), task.scheduler.now)
        step = step_of(statement.source)
        step.is_taken = statement.has_silent_block  # unless the `else` block follows
        self._last[activity] = step
        return step

    def _new_frame(self, python_frame: FrameType, turn: Turn) -> Frame:
        process = turn.activity.process
        caller = self._innermost(python_frame.f_back, turn.activity)
        frame = Frame(process.name, self.numbers.of(python_frame.f_code), caller, not caller)
        if not caller and self._follows_data:
            self.find_caller(frame, reader_of(process, self.numbers).arguments())
        # It is known exactly who has started a thread. But that thread may run another's callback.
        if not caller and turn.origin:
            starter = turn.origin.statement.function
            if not frame.caller or frame.caller.statement.function is starter:
                frame.caller = turn.origin
        return frame

    def resume(self, step: Step, now: float) -> None:
        """Take a step that is no longer paused."""
        step.pause = now - step.time
        step.time = now
        if self._follows_data and not self._is_routine(step):
            reader = reader_of(step.process, self.numbers)
            step.usage = reader.read(step.statement.node)
            self._note_values(step, reader)
        step.turn.steps.append(step)
        self.add(step)

    def _is_routine(self, step: Step) -> bool:
        """A cluster that is stuck repeats itself for half a minute, and to follow that is slow."""
        if step.statement.writes or step.time > self._end - _LAST_SECONDS:
            return False
        return self.times_run(step.statement, step.frame.lane) > _ROUTINE

    def finish(self, rpcs: Iterable[Rpc]) -> None:
        """Read what the last writes have set, and learn which objects these calls have carried."""
        for writes in self._open_writes.values():
            for write in writes.values():
                self._close(write)
        for rpc in rpcs:
            for is_reply, parsed in (False, rpc.parsed_request), (True, rpc.parsed_reply):
                if parsed is not None:
                    self._messages[self.numbers.of(parsed)] = Message(rpc, is_reply)

    def message_of(self, step: Step) -> Message | None:
        """Return what a step deals with. Another thread may have got that, and handed it over."""
        turn = step.turn
        if rpc := turn.reply or turn.serves:
            return Message(rpc, is_reply=rpc is turn.reply)
        for outer in step.stack():
            for earlier in cast(Iterator[Step], latest_first(outer.frame.steps, outer.number + 1)):
                if earlier.turn is not turn:
                    break
                # The loop of a thread goes on to other work after a message.
                is_over = earlier is not outer and not earlier.statement.contains(outer.statement)
                if outer.frame.is_root and is_over:
                    continue
                for number in earlier.usage.objects:
                    if number in self._messages:
                        return self._messages[number]
        return None

    def dealing_with(self, message: Message) -> list[Step]:
        rpc, is_reply = message
        number = self.numbers.of(rpc.parsed_reply if is_reply else rpc.parsed_request)
        turns = {step.turn: None for step in self.steps if number in step.usage.objects}
        turns |= {
            turn: None for turn in self.turns if rpc is (turn.reply if is_reply else turn.serves)
        }
        steps = (step for turn in turns for step in turn.steps)
        return sorted((step for step in steps if self.message_of(step) == message), key=ORDER)

    def _innermost(self, python_frame: FrameType | None, activity: Activity) -> Step | None:
        while python_frame:
            frame = self._frames.get(hash(python_frame))
            if frame and frame.steps:
                step = cast(Step, frame.steps[-1])
                # A frame of a library may have the hash of one that has ended.
                is_current = python_frame.f_lineno in step.statement.numbers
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
        has_slept = last and last.statement.calls & {"sleep", "wait", "get"}
        return None if has_slept else rpc

    # Values

    def _note_values(self, step: Step, reader: Reader) -> None:
        """A hook comes before its statement, so a new value is read only at a later step."""
        symbol = self.variables[step.process].symbol
        if step.frame.steps:
            previous = cast(Step, step.frame.steps[-1])
            for access in previous.usage.writes:
                value = reader.locals.get(str(access.place.key))
                if access.place.owner == LOCAL and type(value) in (bool, int):
                    previous.values[access] = symbol(value)
        for access in step.usage.writes:
            place = access.place
            if not access.variable or access.is_time or place.key == STATE:
                continue
            self._close_writes_of(place, step)
            if access.variable != place:  # as when `votes.add(1)` follows `votes = {0}`
                self._close_writes_of(access.variable, step)
            owner = reader.written[place]
            old_text = symbol(stored_in(owner, place.key))
            write = _Write(step, access, self.numbers.reference_to(owner), old_text)
            self._open_writes[place.owner][place] = write

    def _close_writes_of(self, place: Place, next_writer: Step) -> None:
        open_writes = self._open_writes[place.owner]
        for other in [other for other in open_writes if overlap(other, place)]:
            write = open_writes.pop(other)
            if write.step not in next_writer.stack():  # Otherwise it has not written anything yet.
                self._close(write)

    def _close(self, write: _Write) -> None:
        step, access, owner, old_text = write
        if owner() is None:
            return
        value = stored_in(owner(), access.place.key)
        text = self.variables[step.process].symbol(value)
        if text and type(value) is not float:
            step.values[access] = text
        if text and text == old_text and access.sort is not Sort.OBJECT:
            step.unchanged += (access.place,)


def overlap(first: Place, second: Place) -> bool:
    keys = {first.key, second.key}
    return first.owner == second.owner and (len(keys) == 1 or WHOLE in keys)


def reader_of(process: Process, numbers: Numbers) -> Reader:
    """Return a reader for the frame that has called a hook."""
    return Reader(_frame_of_program(), numbers, process.program.is_own)


def _frame_of_program() -> FrameType:
    """Return the frame that has called a hook."""
    frame = sys._getframe()
    while frame.f_back and "__statement__" not in frame.f_builtins:
        frame = frame.f_back
    return frame


def _heads_between(previous: Statement, following: Statement) -> Iterator[Statement]:
    """Yield the heads of loops that have run between two statements. They have only one hook."""
    loop = previous.loop
    if previous.kind is ast.While and not previous.contains(following):
        loop = previous  # It may have waited long, without a statement in its block.
    elif loop and previous.kind is ast.Break:
        loop = loop.loop
    while loop and not (loop.contains(following) and previous.start < following.start):
        yield loop
        if loop.contains(following):
            return
        loop = loop.loop


def _is_brief(step: Step) -> bool:
    """Tell whether a step waits only for a lock, for the disk, or for a moment."""
    statement = step.statement
    if statement.kind in (ast.With, ast.AsyncWith) or statement.calls & _BRIEF_WAITS:
        return True
    if "sleep" not in statement.calls:
        return False
    # A thread that polls wants others to run meanwhile, so no lock may keep them out.
    is_polling = any(outer.statement.loop for outer in step.stack())
    has_just_begun = step.process.around.scheduler.now < step.time + _BRIEF_SLEEP
    return not is_polling and (has_just_begun or "sleep(0)" in statement.text)
