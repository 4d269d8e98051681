"""Go back through a trace from a wrong step, and rank the steps that have led to it.

A step depends on those that have written what it reads, on the results of what it calls, on the
conditions that have let it run, and on its caller. All of that is far too much to show, so the
search is for the nearest steps. The distance counts the steps through which the wrong value has
come. One that only hands it on, as `inbox.put(event)` does, is not counted and not shown. A value
is also followed across queues, futures, callbacks and tasks.

After a change, measure how many screens show the faulty line: python -m tests.benchmarks.findings
"""

import ast
import heapq
import itertools
import math
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator
from enum import Enum, auto
from typing import NamedTuple

from labtools.slicing.statements import Statement
from labtools.slicing.trace import ORDER, RECENT, Step, Trace, closest_first, frame_of
from labtools.slicing.usage import LOCAL, RESULT, STATE, WHOLE, Access, Key, Place, Sort

_MOST_STEPS = 300  # of a slice
_MOST_RUNS = 8  # of one statement in it, so that a loop cannot fill it
_WRITERS = 3  # of one place, that are followed
_CARRIED = 3  # steps, whose objects tell which of many hand-overs is the right one
_DEEPEST = 30  # local variables and results, through which a value is told from a constant
_TIE = 0.05  # for a step that is not counted, so that the nearer one of two comes first
# The weights. tests/benchmarks/findings.py measures how they fare on bugs they were not tuned on.
DETOUR = 3.0  # is added where the search leaves the way of the wrong value
EVIDENCE = 2.0  # the distance of a step that bears on the wrong one, but does not lead to it
_COMPUTES = 1.0  # A step that has an operator or a condition is likelier to be wrong.
_RARE = 0.5  # So is one that has run less often: by this much for each factor of ten.


class Focus(NamedTuple):
    """What is known of the wrong value."""

    places: Collection[Place] = ()  # the variables that it is about
    other_places: Collection[Place] = ()  # those that are known to be about something else
    right_fields: Collection[str] = ()  # of the wrong message
    is_about_time: bool = False


class Link(Enum):
    """How a step bears on a later one."""

    START = auto()
    WRITER = auto()
    RESULT = auto()
    ARGUMENT = auto()
    CALLER = auto()  # It matters that it has run, and not what it has passed.
    EARLIER = auto()  # in the same call, as a condition is


class Cause(NamedTuple):
    step: Step
    distance: float
    link: Link = Link.START
    effect: Cause | None = None  # from which the search has come
    variable: Place | None = None  # through which it has come


class Causes:
    """`of` has the steps of the slice, the nearest first.

    Args:
        starts: the wrong step at the distance 0, and others that bear on it.
        context: steps that may have left something undone. No data leads to a missing line.
    """

    def __init__(
        self, trace: Trace, starts: list[Cause], focus: Focus, context: Iterable[Step] = ()
    ) -> None:
        self.of: dict[Step, Cause] = {}
        self._trace = trace
        self._focus = focus
        self._depends: dict[Step, bool] = {}
        self._search([*starts, *self._starts_among(context)])

    def ranked(self) -> list[Step]:
        """Return the steps that are worth showing, the best first."""
        return sorted((step for step in self.of if step.is_telling), key=self.rank)

    def is_in_focus(self, access: Access) -> bool:
        is_timely = access.is_time and self._focus.is_about_time
        return is_timely or access.variable in self._focus.places

    def rank(self, step: Step) -> float:
        """The lower it is, the likelier a step of the slice is the faulty one."""
        runs = self._trace.times_run(step.statement, step.frame.lane)
        rank = self.of[step].distance + _RARE * math.log10(runs)
        if step.statement.computes:
            rank -= _COMPUTES
        return rank

    def _starts_among(self, context: Iterable[Step]) -> list[Cause]:
        """The more there are, the less likely each is to be the one."""
        steps = [step for step in context if step.is_telling and not self._is_idle(step)]
        statements = {step.statement for step in steps}
        return [Cause(step, EVIDENCE + math.log2(len(statements))) for step in steps]

    def _search(self, starts: list[Cause]) -> None:
        ties = itertools.count()
        heap = sorted((cause.distance, next(ties), cause) for cause in starts)
        runs: Counter[Statement] = Counter()
        seen: set[tuple[Step, bool]] = set()
        while heap and len(self.of) < _MOST_STEPS:
            _, _, cause = heapq.heappop(heap)
            step = cause.step
            needs_inputs = cause.link is not Link.CALLER
            if runs[step.statement] == _MOST_RUNS or (step, needs_inputs) in seen:
                continue
            seen.add((step, needs_inputs))
            runs[step.statement] += 1
            self.of.setdefault(step, cause)
            if step.is_start and not self._depends_on_state(step):  # main() leads everywhere.
                continue
            if cause.variable in self._focus.other_places:  # How that came about is another story.
                continue
            inputs = self._inputs(cause) if needs_inputs else ()
            for earlier in itertools.chain(inputs, self._controls(cause)):
                heapq.heappush(heap, (earlier.distance, next(ties), earlier))

    def _before(
        self, effect: Cause, step: Step, link: Link, detour: float, variable: Place | None = None
    ) -> Cause:
        is_counted = step.is_telling and link is not Link.CALLER
        length = 1.0 if is_counted else _TIE
        if (link is Link.EARLIER or step.statement.is_condition) and self._is_idle(step):
            detour += DETOUR
        if self._sets_only_right_fields(step):
            detour += DETOUR
        return Cause(step, effect.distance + length + detour, link, effect, variable)

    # Why a step has run

    def _controls(self, cause: Cause) -> Iterator[Cause]:
        step = cause.step
        detour = 0.0 if self._needs_controls(cause) else DETOUR
        names = set(map(_name_of, step.usage.reads)) if step.is_telling else set()
        for earlier in step.way():
            head = earlier.statement
            if names & head.block_writes and not head.contains(step.statement):
                length = 0.0  # It may have skipped a write.
            elif head.decides(step.statement):
                length = detour
            elif "print" in head.calls:
                continue
            else:
                length = detour + DETOUR  # The bug may be a line that is missing beside it.
            yield self._before(cause, earlier, Link.EARLIER, length)
        caller = step.frame.caller
        if caller and not caller.is_start:
            yield self._before(cause, caller, Link.CALLER, detour)

    def _needs_controls(self, cause: Cause) -> bool:
        """Conditions matter where a value is made, as in `return False`, and not in a copy.

        Those of a condition were found together with it.
        """
        step = cause.step
        if cause.link is Link.CALLER:
            return True
        if cause.link is Link.EARLIER or not step.is_telling or step.statement.kind is ast.For:
            return False
        return step.statement.computes or not self._depends_on_state(step)

    # Where its values have come from

    def _inputs(self, cause: Cause) -> Iterator[Cause]:
        step = cause.step
        detours = {}  # to the results of functions, by their code
        for access in dict.fromkeys(step.usage.reads):
            detour = DETOUR if access.field in self._focus.right_fields else 0.0
            if access.place.key == RESULT:
                detours[access.place.owner] = detour
            elif access.place.owner == LOCAL:
                # A socket or a session only leads to the data, as it does in an attribute.
                is_aside = step.is_telling and access.sort is Sort.OBJECT
                if source := self._source_of_local(access, step):
                    yield self._before(cause, *source, detour + DETOUR * is_aside)
            elif access.place.key == WHOLE and not access.variable:
                yield from self._parts(cause, access, detour)
            elif step.is_telling or self._may_change(access):
                yield from self._writers(cause, access, detour)
        horizon = cause.effect.step.end if cause.effect else math.inf
        for frame in {frame.code: frame for frame in self._trace.answers_to(step)}.values():
            result = frame.result()
            may_be_used = not frame.is_root and step.statement.kind is not ast.Expr
            if result.number < horizon and (result.statement.gives_result or may_be_used):
                yield self._before(cause, result, Link.RESULT, detours.get(frame.code, 0.0))

    def _source_of_local(self, access: Access, step: Step) -> tuple[Step, Link] | None:
        if writer := next(self._trace.writers(access, step), None):
            return writer, Link.WRITER
        caller = frame_of(access.place.key, step).caller
        if not caller or step.is_start or access.place.key in ("self", "cls"):
            return None
        return caller, Link.ARGUMENT

    def _writers(self, cause: Cause, access: Access, detour: float) -> Iterator[Cause]:
        is_aside = access.is_reference or self._is_aside(access)
        length = detour + DETOUR * is_aside
        last = next(self._trace.writers(access, cause.step), None)
        if last and access.place in last.unchanged:  # It may have been meant to change something.
            yield self._before(cause, last, Link.WRITER, length + 1, access.variable)
        for age, writer in enumerate(self._changers(cause, access)):
            is_loaded = self.is_in_focus(access) and self._depends_on_state(writer)
            if writer.is_start and not is_loaded and (age or access.is_reference):
                continue
            is_set_up = writer.is_start and access.place.key == STATE  # as by `connect`
            further = length + (age + is_set_up) * DETOUR
            yield self._before(cause, writer, Link.WRITER, further, access.variable)
            if not writer.is_telling:  # It has handed the value over.
                return

    def _changers(self, cause: Cause, access: Access) -> list[Step]:
        """Return the last change of a place. A collection, or what is in focus, has a history."""
        writers = self._trace.writers(access, cause.step)
        changers = (writer for writer in writers if access.place not in writer.unchanged)
        recent = list(itertools.islice(changers, RECENT))
        if access.place.key in (WHOLE, STATE):
            # The very object that has come out of a queue was once put into it.
            recent = closest_first(recent, _carried_objects(cause))
        elif not self.is_in_focus(access):
            return recent[:1]
        return one_of_each_statement(recent)[:_WRITERS]

    def _is_aside(self, access: Access) -> bool:
        if self.is_in_focus(access):
            return False
        return access.is_time or access.variable in self._focus.other_places

    def _parts(self, cause: Cause, access: Access, detour: float) -> Iterator[Cause]:
        """A file or a new message is made in many steps, and any of them may be the wrong one."""
        recent = itertools.islice(self._trace.writers(access, cause.step), RECENT)
        for writer in one_of_each_statement(recent):
            if not writer.is_start:
                yield self._before(cause, writer, Link.WRITER, detour)

    def _may_change(self, access: Access) -> bool:
        return access.place.key in (WHOLE, STATE) or access.variable in self._trace.changing

    def _sets_only_right_fields(self, step: Step) -> bool:
        fields = {access.field for access in step.usage.reads if access.field}
        writes = (write for write in step.usage.writes if write.place.owner != LOCAL)
        fields |= {str(write.place.key) for write in writes if not write.variable}
        return bool(fields) and fields.issubset(self._focus.right_fields)

    def _is_idle(self, step: Step) -> bool:
        """Tell whether a step only deals with the clock, or with what is beside the point."""
        variables = (write for write in step.usage.writes if write.place.owner != LOCAL)
        return all(map(self._is_aside, variables)) and not self._depends_on_state(step)

    def _depends_on_state(self, step: Step, depth: int = 0) -> bool:
        """Tell whether a step uses more than constants, the clock, and what is beside the point."""
        if depth == _DEEPEST:  # What has come such a long way is no constant.
            return True
        if step not in self._depends:
            self._depends[step] = False  # in case of a circle
            self._depends[step] = any(self._state_in_inputs(step, depth + 1))
        return self._depends[step]

    def _state_in_inputs(self, step: Step, depth: int) -> Iterator[bool]:
        yield _receives(step)
        written = {access.place for access in step.usage.writes}
        for access in step.usage.reads:
            place = access.place
            is_aside = access.field in self._focus.right_fields or self._is_aside(access)
            if is_aside or place in written or place.key in (RESULT, STATE):
                continue
            if place.owner != LOCAL:
                is_variable = access.variable in self._trace.changing and not access.is_reference
                yield is_variable or not access.variable
            elif source := self._source_of_local(access, step):
                writer, _ = source
                yield self._depends_on_state(writer, depth)
        for frame in step.callees:
            result = frame.result()
            if result.statement.gives_result:
                guards = (each for each in result.way() if each.statement.decides(result.statement))
                yield any(self._depends_on_state(each, depth) for each in [result, *guards])


def fitting[StepT: Step](
    ranked: Iterable[StepT], fits: Callable[[list[StepT]], bool]
) -> list[StepT]:
    """Return as many of the best steps as fit, in the order of time."""
    chosen: list[StepT] = []
    for step in ranked:
        more = sorted([*chosen, step], key=ORDER)
        if not chosen or fits(more):
            chosen = more
    return chosen


def _receives(step: Step) -> bool:
    """Tell whether a step keeps what a library's object gives it, as `data = sock.recv(8)` does."""
    if step.statement.kind is not ast.Assign or not step.statement.calls or step.is_start:
        return False
    reads, writes, _, _ = step.usage
    is_about_time = any(access.is_time for access in reads + writes)
    return not is_about_time and any(access.place.key == STATE for access in reads)


def one_of_each_statement[StepT: Step](steps: Iterable[StepT]) -> list[StepT]:
    """Return the first step of each statement."""
    firsts: dict[Statement, StepT] = {}
    for step in steps:
        firsts.setdefault(step.statement, step)
    return list(firsts.values())


def _name_of(access: Access) -> Key | None:
    place = access.place if access.place.owner == LOCAL else access.variable
    return place.key if place else None


def _carried_objects(cause: Cause | None) -> set[int]:
    objects: set[int] = set()
    for _ in range(_CARRIED):
        if cause:
            objects.update(cause.step.usage.objects)
            cause = cause.effect
    return objects
