"""Find the steps that have led to a wrong one: a dynamic slice (Korel and Laski, 1988).

A step depends on its caller, on the conditions before it, on what it calls, and on the step that
has last set each variable that it reads. A whole slice is far too long to show, so each of these
links has a length, and the nearest steps come first. Variables are known only by their names.

After a change, measure how many screens show the faulty line: python -m tests.benchmarks.findings
"""

import ast
import heapq
import itertools
import math
import re
from collections.abc import Iterator

from labtools.simulation.statements import FILES, Statement
from labtools.simulation.steps import Step, Trace, latest_first

Distances = dict[Step, float]
_Links = Iterator[tuple[Step, float]]

_MOST_STEPS = 400  # of a slice
_MOST_RUNS = 4  # of one statement in it, so that a loop cannot fill it
_LOOK_BACK = 200  # steps of one call of a function
_EXITS = ast.Return, ast.Raise, ast.Break, ast.Continue
# The lengths of links.
_CALLER = 0.15
_CALLEE = 0.6  # whose result is not used
_CONDITION = 0.3  # that has let the step run
_LOCAL = 0.2  # to the line that has set a local variable, or has returned a result
_NEIGHBOUR = 1.0  # to any other line before it in its turn
_TOPIC = 0.2  # to the line that has set a variable that the finding is about
_VARIABLE = 1.0  # any other variable
_CLOCK = 3.0  # a time, a timer or a lock


class Causes:
    """`distances` has the steps of the slice, each with its distance from the nearest start.

    Args:
        starts: the wrong step at the distance 0, and others that bear on it.
        topic: a pattern for the names, or the values, of the variables that are likely to matter.
    """

    def __init__(self, trace: Trace, starts: Distances, topic: str) -> None:
        self.distances: Distances = {}
        self._trace = trace
        self._topical = _names_on(topic, trace)
        self._setters: set[Step] = set()  # of the variables that the slice reads
        self._search(starts)

    def ranked(self) -> list[Step]:
        """Return the steps that are worth showing, the best first."""
        return sorted(filter(self._is_informative, self.distances), key=self._rank)

    def _search(self, starts: Distances) -> None:
        heap = sorted((distance, step.number) for step, distance in starts.items())
        runs: dict[Statement, int] = {}
        while heap and len(self.distances) < _MOST_STEPS:
            distance, number = heapq.heappop(heap)
            step = self._trace.steps[number]
            count = runs.get(step.statement, 0)
            if step in self.distances or count == _MOST_RUNS:
                continue
            runs[step.statement] = count + 1
            self.distances[step] = distance
            for cause, length in self._links(step):
                heapq.heappush(heap, (distance + length, cause.number))

    def _links(self, step: Step) -> _Links:
        yield from self._links_to_setters(step)
        if step.statement.source.is_start:  # main() leads everywhere.
            return
        yield from _earlier_in_function(step)
        if caller := step.frame.caller:
            is_old = caller.turn is not step.turn and caller is not step.turn.origin
            if not caller.statement.source.is_start:
                yield caller, _VARIABLE if is_old else _CALLER
        if step.callee and step.callee.steps:
            yield step.callee.steps[-1], _CALLEE if step.statement.kind is ast.Expr else _LOCAL

    def _links_to_setters(self, step: Step) -> _Links:
        for name in step.reads:
            writers = self._trace.writers.get((step.process.name, name), [])
            changers = (writer for writer in latest_first(writers, step) if name in writer.changes)
            if changer := next(changers, None):
                self._setters.add(changer)
                length = self.length_of(name)
                yield changer, length
                # A later write that has changed nothing may have been meant to.
                yield next(latest_first(writers, step)), length + _VARIABLE

    def length_of(self, name: str) -> float:
        """Return the length of a link through a variable."""
        if name in self._topical:
            return _TOPIC
        return _CLOCK if name in self._trace.clocks else _VARIABLE

    def _is_informative(self, step: Step) -> bool:
        """Locks and `try` say nothing, and neither does most of a program's start."""
        source = step.statement.source
        if not self.distances[step]:
            return True
        if source.is_start:
            return source.weight == 2 or bool(step.writes & self._topical)
        return bool(source.weight or step.writes) and not step.statement.is_locking

    def _rank(self, step: Step) -> float:
        """Prefer steps that are near, compute or set something of the topic, and run seldom."""
        if not self.distances[step]:
            return -math.inf
        source = step.statement.source
        names = source.names | step.writes
        is_on_topic = bool(names & self._topical)
        is_about_time = not is_on_topic and bool(names & self._trace.clocks)
        reads_state = bool(step.reads & self._trace.changing)
        has_locals = bool(source.names - source.reads - source.writes - {"self"})
        is_constant = step.statement.kind is ast.If and not (
            reads_state or has_locals or step.callee
        )
        has_substance = source.weight == 2 or reads_state or step in self._setters
        repetition = math.log10(self._trace.counts[step.statement]) / 4
        merit = (
            has_substance + is_on_topic * 0.7 - is_about_time - source.is_start - 2 * is_constant
        )
        return self.distances[step] + repetition - merit


def _names_on(topic: str, trace: Trace) -> set[str]:
    """Return the names of the variables and functions that a pattern stands for."""
    pattern = re.compile(topic or "(?!)", re.IGNORECASE)
    names = {FILES}.union(*(statement.source.names for statement in trace.counts))
    topical = set(filter(pattern.search, names))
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
