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
from collections import Counter
from collections.abc import Iterator

from labtools.simulation.statements import FILES, Statement
from labtools.simulation.steps import Step, Trace, latest_first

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
# What a step gains in rank, in the same unit.
_DECIDES = 0.5  # It has set what another step of the slice reads, or has let that step run.
_COMPUTES = 0.7
_USES_TOPIC = 0.5
_SETS_TOPIC = 0.5
_LAST_SETTER = 1.0
_FEEDS_TOPIC = 0.9  # It has decided for a step that sets such a variable.
_SAME_GUARD = 0.5  # is lost for each nearer condition on the same variables
_REPETITION = 0.2  # is lost for each factor of ten in the runs of its statement


class Causes:
    """`distances` has the steps of the slice, each with its distance from the nearest start.

    Args:
        starts: the wrong step at the distance 0, and others that bear on it.
        topic: a pattern for the names, or the values, of the variables that are likely to matter.
    """

    def __init__(self, trace: Trace, starts: Distances, topic: str) -> None:
        self.distances: Distances = {}
        self._trace = trace
        self.topical = _names_on(topic, trace)
        self._timers = trace.clocks - self.topical
        self._turns = {step.turn for step in starts}
        self._deciding: set[Step] = set()  # that have set what the slice reads, or have let it run
        # Those that have returned a wrong reply, or have set a variable of the topic.
        wrong = (step for step, distance in starts.items() if not distance)
        self._setting = {step for step in wrong if step.statement.kind is ast.Return}
        self._feeding: set[Step] = set()  # that have decided for one of those
        self._search(starts)

    def ranked(self) -> list[Step]:
        """Return the steps that are worth showing, the best first."""
        ranks = {step: self._rank(step) for step in self.distances if self._is_informative(step)}
        explained: set[str] = set()
        guards: Counter[frozenset[str]] = Counter()
        for step in sorted(ranks, key=self.distances.__getitem__):
            # The last setter of each variable of the topic matters more than an earlier one.
            if step in self._setting and (names := (step.changes & self.topical) - explained):
                explained |= names
                ranks[step] -= _LAST_SETTER
            # Many programs check their role in each function.
            if step.statement.kind is ast.If and not _local_names(step):
                guarded = frozenset(step.reads & self._trace.changing)
                ranks[step] += _SAME_GUARD * guards[guarded]
                guards[guarded] += 1
        return sorted(ranks, key=ranks.__getitem__)

    def _search(self, starts: Distances) -> None:
        heap = sorted((distance, step.number) for step, distance in starts.items())
        runs: Counter[tuple[Statement, ...]] = Counter()
        while heap and len(self.distances) < _MOST_STEPS:
            distance, number = heapq.heappop(heap)
            step = self._trace.steps[number]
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
                self._deciding.add(earlier)
                if step in self._setting or self._is_verdict(earlier, step):
                    self._feeding.add(earlier)
            yield earlier, length
        if caller := step.frame.caller:
            is_old = caller.turn is not step.turn and caller is not step.turn.origin
            if not caller.statement.source.is_start:
                yield caller, _VARIABLE if is_old else _CALLER
        if step.callee and step.callee.steps:
            result = step.callee.steps[-1]
            is_used = step.statement.kind is not ast.Expr
            if is_used:
                self._deciding.add(result)
            if is_used and (step in self._setting or step in self._feeding):
                self._setting.add(result)
            yield result, _LOCAL if is_used else _CALLEE

    def _links_to_setters(self, step: Step) -> _Links:
        reader = step
        if "wait_for" in step.statement.source.names:  # It reads until the next step begins.
            reader = next((later for later in step.frame.steps if later.number > step.number), step)
        for name in step.reads:
            writers = self._trace.writers.get((step.process.name, name), [])
            earlier = latest_first(writers, reader)
            changer = next((writer for writer in earlier if name in writer.changes), None)
            if not changer:
                continue
            self._deciding.add(changer)
            if name in self.topical:
                self._setting.update(itertools.islice(changer.stack(), 2))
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
        return _CLOCK if name in self._trace.clocks else _VARIABLE

    def _is_informative(self, step: Step) -> bool:
        """Locks and `try` say nothing, and neither does most of a program's start."""
        source = step.statement.source
        if not self.distances[step]:
            return True
        if source.is_start:
            return source.weight == 2 or bool(step.writes & self.topical)
        return bool(source.weight or step.writes) and not step.statement.is_locking

    def _rank(self, step: Step) -> float:
        if not self.distances[step]:
            return -math.inf
        repetition = _REPETITION * math.log10(self._trace.counts[step.statement])
        return self.distances[step] + repetition - self._merit(step)

    def _merit(self, step: Step) -> float:
        """Tell how likely a step is to hold a bug, in the unit of distances."""
        source = step.statement.source
        changing = self._trace.changing
        has_input = _local_names(step) or step.reads & changing or step.callee
        if step.statement.kind is ast.If and not has_input:
            return -1.0  # It goes the same way in the whole run.
        is_in_start_turn = step.turn in self._turns
        is_on_topic = bool((step.reads | step.writes | source.local_writes) & self.topical)
        is_about_time = not is_on_topic and bool(source.names & self._timers)
        is_first_value = source.is_start and bool(step.writes & changing)
        uses_state = is_on_topic or step.writes or step.reads & changing
        is_plumbing = bool(source.calls) and not (step.callee or uses_state or source.weight == 2)
        merit = _DECIDES * (step in self._deciding or (is_in_start_turn and bool(step.changes)))
        merit += _COMPUTES * (source.weight == 2)
        merit += _USES_TOPIC * is_on_topic
        merit += _SETS_TOPIC * (step in self._setting)
        merit += _FEEDS_TOPIC * (step in self._feeding)
        return merit - is_about_time - is_first_value - is_plumbing


def _local_names(step: Step) -> set[str]:
    source = step.statement.source
    return source.names - source.reads - source.writes - {"self"}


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
