"""Find the steps that have led to a wrong one: a dynamic slice (Korel and Laski, 1988).

A step depends on its caller, on the conditions before it, on what it calls, and on the step that
has last set each variable that it reads. A whole slice is far too long to show, so each of these
links has a length, and only the nearest steps are kept. Variables are known only by name.

After a change, measure how many screens show the faulty line: python -m tests.benchmarks.findings
"""

import ast
import heapq
import itertools
import re
from collections import Counter
from collections.abc import Iterator

from labtools.simulation.explaining.steps import Step, Trace, latest_first
from labtools.simulation.world.hooks import FILES, Statement

Distances = dict[Step, float]
_Links = Iterator[tuple[Step, float]]

_MOST_STEPS = 400  # of a slice
_MOST_RUNS = 4  # of one statement in it, so that a loop cannot fill it
_LOOK_BACK = 200  # steps of one call of a function
_CLASS = re.compile("[A-Z][a-z]")  # as `State` in `State.leader`
_EXITS = ast.Return, ast.Raise, ast.Break, ast.Continue
# The lengths of links.
_CALLER = 0.08
_CALLEE = 0.6  # whose result is not used
_CONDITION = 0.3  # that has let the step run
_LOCAL = 0.2  # to the line that has set a local variable, or has returned a result
_NEIGHBOUR = 1.0  # to any other line before it in its turn
_TOPIC = 0.3  # to the line that has set a variable that the finding is about
_VARIABLE = 1.0  # any other variable
_HISTORY = 0.6  # is added from a change of a variable to its change in an earlier turn
_CLOCK = 3.0  # a time, a timer or a lock


class Causes:
    """`distances` has the steps of the slice, each with its distance from the nearest start.

    Args:
        starts: the wrong step at the distance 0, and others that bear on it.
        topic: a pattern for the names, or the values, of the variables that are likely to matter.
    """

    def __init__(self, trace: Trace, starts: Distances, topic: str) -> None:
        self.distances: Distances = {}
        self.trace = trace
        self.topical = _names_on(topic, trace)
        furthest_first = sorted(starts, key=starts.__getitem__, reverse=True)
        self.start_turns = {step.turn: step for step in furthest_first}  # each with its nearest
        self.deciding: set[Step] = set()  # that have set what the slice reads, or have let it run
        # Those that have returned a wrong reply, or have set a variable of the topic.
        wrong = (step for step, distance in starts.items() if not distance)
        self.setting = {step for step in wrong if step.statement.kind is ast.Return}
        self.feeding: set[Step] = set()  # that have decided for one of those
        self._search(starts)

    def _search(self, starts: Distances) -> None:
        heap = sorted((distance, step.number) for step, distance in starts.items())
        runs: Counter[tuple[Statement, ...]] = Counter()
        while heap and len(self.distances) < _MOST_STEPS:
            distance, number = heapq.heappop(heap)
            step = self.trace.steps[number]
            # One statement of a decorator calls many functions.
            callees = step.callee.steps[:1] if step.callee else []
            kind = tuple(other.statement for other in [step, *callees])
            if step in self.distances or runs[kind] == _MOST_RUNS:
                continue
            runs[kind] += 1
            self.distances[step] = distance
            for cause, length in self._links(step):
                heapq.heappush(heap, (distance + length, cause.number))

    def _links(self, step: Step) -> _Links:
        yield from self._links_to_setters(step)
        if step.statement.source.is_start:  # main() leads everywhere.
            return
        for earlier, length in _earlier_in_function(step):
            if length < _NEIGHBOUR:
                self.deciding.add(earlier)
                if step in self.setting or self._is_verdict(earlier, step):
                    self.feeding.add(earlier)
            yield earlier, length
        if caller := step.frame.caller:
            is_old = caller.turn is not step.turn and caller is not step.turn.origin
            if not caller.statement.source.is_start:
                yield caller, _VARIABLE if is_old else _CALLER
        if step.callee and step.callee.steps:
            result = step.callee.steps[-1]
            is_used = step.statement.kind is not ast.Expr
            if is_used:
                self.deciding.add(result)
            if is_used and (step in self.setting or step in self.feeding):
                self.setting.add(result)
            yield result, _LOCAL if is_used else _CALLEE

    def _links_to_setters(self, step: Step) -> _Links:
        reader = step
        if "wait_for" in step.statement.source.names:  # It reads until the next step begins.
            reader = next((later for later in step.frame.steps if later.number > step.number), step)
        for name in step.reads:
            writers = self.trace.writers.get((step.process.name, name), [])
            earlier = latest_first(writers, reader)
            changer = next((writer for writer in earlier if name in writer.changes), None)
            if not changer:
                continue
            self.deciding.add(changer)
            if name in self.topical:
                self.setting.update(itertools.islice(changer.stack(), 2))
            is_history = name in step.writes and changer.turn is not step.turn
            length = self.length_of(name) + is_history * _HISTORY
            yield changer, length
            # A later write that has changed nothing may have been meant to.
            yield next(latest_first(writers, reader)), length + _VARIABLE

    def _is_verdict(self, earlier: Step, step: Step) -> bool:
        """Tell whether a step has run on a condition such as `if self.has_majority():`."""
        statement = earlier.statement
        return step.statement in statement.inner and bool(statement.source.calls & self.topical)

    def length_of(self, name: str) -> float:
        """Return the length of a link through a variable."""
        if name in self.topical:
            return _TOPIC
        return _CLOCK if name in self.trace.clocks else _VARIABLE


def _names_on(topic: str, trace: Trace) -> set[str]:
    """Return the names of the variables and functions that a pattern stands for."""
    pattern = re.compile(topic or "(?!)", re.IGNORECASE)
    names = {FILES}.union(*(statement.source.names for statement in trace.counts))
    topical = {name for name in names if pattern.search(name) and not _CLASS.match(name)}
    for (_, name), writers in trace.writers.items():
        values = {writer.values[name].strip("'") for writer in writers if name in writer.values}
        if any(map(pattern.fullmatch, values)):
            topical.add(name)
        elif not values and name not in trace.changing:  # It is a lock, or holds other variables.
            topical.discard(name)
    return topical


def _earlier_in_function(step: Step) -> _Links:
    """Yield the last execution of each statement that the same call has run before a step."""
    seen = {step.statement}
    names = step.statement.source.names
    for earlier in itertools.islice(latest_first(step.frame.steps, step), _LOOK_BACK):
        statement = earlier.statement
        if statement in seen:
            continue
        seen.add(statement)
        is_in_turn = earlier.turn is step.turn
        if statement.source.local_writes & names:
            yield earlier, _LOCAL
        elif step.statement in statement.inner or (is_in_turn and _may_matter(statement, names)):
            yield earlier, _CONDITION
        elif is_in_turn:
            yield earlier, _NEIGHBOUR


def _may_matter(head: Statement, names: set[str]) -> bool:
    """Tell whether a block can leave its function or its loop, or set one of these variables."""
    return any(
        inner.kind in _EXITS or names & (inner.source.writes | inner.source.local_writes)
        for inner in head.inner
    )
