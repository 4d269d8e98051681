"""The statements that programs have run, each with its caller and with the places that it uses."""

import ast
import bisect
import heapq
import itertools
import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from operator import attrgetter

from labtools.slicing.statements import Statement
from labtools.slicing.usage import DISK, LOCAL, RESULT, STATE, WHOLE, Access, Key, Place, Usage

ORDER = attrgetter("number")
RECENT = 24  # steps, among which the one is looked for that has handed an object over
_LOOK_BACK = 200  # steps of one call of a function
_TAKING = {"get", "get_nowait", "result"}  # out of a queue or a future
_ANY_KEY = "*"


@dataclass(eq=False, repr=False, slots=True)
class Frame:
    """One call of a function."""

    lane: str  # names the program, also after a restart
    code: int  # the number of the function's code
    caller: Step | None = None
    is_root: bool = True  # of a thread, a task or a callback, which its caller has only started
    steps: list[Step] = field(default_factory=list)
    arguments: str = ""  # as text, as far as they are known

    def result(self) -> Step:
        """Return its last `return` or `yield`, or else its last step.

        The two can differ, since the end of a `with` block runs after a `return` in it.
        """
        results = (step for step in reversed(self.steps) if step.statement.gives_result)
        return next(results, self.steps[-1])


@dataclass(eq=False, repr=False, slots=True)
class Step:
    """One execution of a statement."""

    statement: Statement
    frame: Frame
    time: float
    usage: Usage
    is_start: bool  # It only sets the program or an object up.
    number: int = -1  # its index in the trace
    following: Step | None = None  # in its frame
    callees: list[Frame] = field(default_factory=list)  # that it has called or started
    unchanged: tuple[Place, ...] = ()  # that it has written, and that are known to be as before
    is_taken: bool = False  # of an `if`: its condition was true
    is_unfinished: bool = False  # It has raised an exception or hangs, or its end was not seen.
    values: dict[Access, str] = field(default_factory=dict)  # that it has set, as far as known
    returned: str = ""  # of a `return`: the value, if it is known

    def go_on_with(self, statement: Statement) -> None:
        """Take the statement that its frame has come to next."""
        if self.statement.contains(statement):
            self.is_taken = self.statement.leads_to(statement)

    @property
    def outcome(self) -> str:
        """Which way a condition has gone, or what the step has set or returned."""
        if self.is_unfinished:
            return ""
        if self.statement.kind is ast.If:
            return "yes" if self.is_taken else "no"
        text = self.statement.text.replace('"', "'")
        if self.returned:
            return "" if text == f"return {self.returned}" else f"returns {self.returned}"
        if len(self.values) == 1 == len(self.usage.writes):
            (value,) = self.values.values()
            return "" if text.endswith((f" = {value}", f".{value}")) else f"now {value}"
        changes: dict[Key, str] = {}
        for access in self.usage.writes:
            name = (access.variable or access.place).key
            has_changed = access in self.values and access.place not in self.unchanged
            if has_changed and name not in (WHOLE, "_"):
                changes.setdefault(name, f"{name}={self.values[access]}")
        return f"now {', '.join(changes.values())}" if changes else ""

    @property
    def is_telling(self) -> bool:
        """Whether it does more than to hand values on, as `inbox.put(event)` or `return reply`."""
        statement = self.statement
        reads, writes, _, passed = self.usage
        if any(access.place.owner == DISK for access in reads + writes):
            return True
        if self.is_start and not (statement.computes or statement.picks_values or statement.calls):
            return False
        if any(access.place == access.variable for access in writes):
            return True
        waits = any(access.waits for access in reads)
        if waits and statement.calls & _TAKING and not statement.is_condition:
            return False  # even if it computes its timeout
        if statement.computes:
            return True
        if passed or statement.is_block:
            return False
        if statement.kind is ast.Assign and not (statement.calls or self.usage.objects):
            return True  # It chooses among plain values, as in `result = is_free`.
        places = (access.place for access in writes)
        changes_data = any(place.owner != LOCAL and place.key != STATE for place in places)
        return statement.picks_values or (changes_data and not waits)

    @property
    def end(self) -> float:
        """The number of the first step that certainly comes after all of this one."""
        return next((step.following.number for step in self.stack() if step.following), math.inf)

    @property
    def outermost(self) -> Step:
        """The last of its `stack`: in the function with which its thread or task has begun."""
        *_, outermost = self.stack()
        return outermost

    def stack(self) -> Iterator[Step]:
        """Yield this step, and then its callers in the same thread or task."""
        step: Step | None = self
        while step:
            yield step
            step = None if step.frame.is_root else step.frame.caller

    def way(self) -> Iterator[Step]:
        """Yield the steps by which its call has come to it, without earlier rounds of loops."""
        position = self.statement.start
        for earlier in itertools.islice(latest_first(self.frame.steps, self.number), _LOOK_BACK):
            if earlier.statement.start < position:
                position = earlier.statement.start
                yield earlier


def latest_first(steps: list[Step], before: float) -> Iterator[Step]:
    """Yield those of some ordered steps whose numbers are below this one."""
    count = bisect.bisect_left(steps, before, key=ORDER)
    return (steps[index] for index in reversed(range(count)))


def closest_first(steps: Iterable[Step], objects: Collection[int]) -> list[Step]:
    """Put first the steps that have named most of these objects, and keep the order otherwise."""
    return sorted(steps, key=lambda step: -len(set(step.usage.objects).intersection(objects)))


class Trace:
    def __init__(self) -> None:
        self.steps: list[Step] = []
        self.runs: dict[str, dict[Statement, list[Step]]] = defaultdict(dict)  # by lane
        self.changing: set[Place | None] = set()  # the variables that were written after the start
        self._writers: dict[tuple[object, Key], list[Step]] = defaultdict(list)
        self._namers: dict[int, list[Step]] = defaultdict(list)  # of each function, by its code

    def find_caller(self, frame: Frame, arguments: Collection[int]) -> None:
        """Take a new frame that a library has called, as a thread, a task or a callback.

        Its caller is the step that has handed the function over, with the objects that it has got.
        """
        namers = self._namers[frame.code][-RECENT:]
        offers = [step for step in reversed(namers) if not _has_called(step, frame.code)]
        frame.caller = next(iter(closest_first(offers, arguments)), None)

    def add(self, step: Step) -> None:
        frame = step.frame
        step.number = len(self.steps)
        if frame.steps:
            frame.steps[-1].following = step
            frame.steps[-1].go_on_with(step.statement)
        elif frame.caller:
            frame.caller.callees.append(frame)
        frame.steps.append(step)
        self.steps.append(step)
        self.runs[frame.lane].setdefault(step.statement, []).append(step)
        if not step.is_start:
            self.changing.update(access.variable for access in step.usage.writes if access.variable)
        for place in {access.place for access in step.usage.writes}:
            owner = _owner_of(place, step)
            self._writers[owner, place.key].append(step)
            if place.owner != LOCAL:
                self._writers[owner, _ANY_KEY].append(step)
        for place in {access.place for access in step.usage.reads if access.place.key == RESULT}:
            self._namers[place.owner].append(step)

    def writers(self, access: Access, reader: Step) -> Iterator[Step]:
        """Yield the steps that have written what a step reads, the latest first."""
        owner = _owner_of(access.place, reader)
        keys = [_ANY_KEY] if access.place.key == WHOLE else [access.place.key, WHOLE]
        before = reader.end if access.waits else reader.number
        lists = (self._writers.get((owner, key), []) for key in keys)
        candidates = (latest_first(steps, before) for steps in lists)
        unfinished = set(reader.stack())
        merged = heapq.merge(*candidates, key=ORDER, reverse=True)
        return itertools.filterfalse(unfinished.__contains__, merged)

    def times_run(self, statement: Statement, lane: str) -> int:
        return len(self.runs[lane].get(statement, ()))

    def answers_to(self, step: Step) -> list[Frame]:
        """Return the frames whose results a step may have used."""
        return step.callees


def frame_of(name: Key, step: Step) -> Frame:
    """Return the frame that has a step's local variable. For a closure, that is an outer one."""
    function = step.statement.function
    while function.outer and name not in function.local_names:
        function = function.outer
    outer: Step | None = step
    while outer and outer.statement.function is not function:
        outer = outer.frame.caller
    return (outer or step).frame


def _owner_of(place: Place, step: Step) -> object:
    if place.owner == LOCAL:
        return frame_of(place.key, step)
    return step.frame.lane if place.owner == DISK else place.owner


def _has_called(step: Step, code: int) -> bool:
    return any(frame.code == code and not frame.is_root for frame in step.callees)
