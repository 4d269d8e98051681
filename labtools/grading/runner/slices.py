"""Follow some lines of a run back to those that they depend on: a dynamic slice.

A thin slice (Sridharan, Fink and Bodik, 2007) follows only the values. A wide one follows all that
could have changed them, so it also comes near a write that was skipped or forgotten.
"""

import heapq
import itertools
from collections import Counter
from collections.abc import Callable, Iterable, Iterator

from labtools.grading.runner.line_log import LineLog, Row
from labtools.grading.runner.source import Statement

_VISITS = 2  # runs of one statement that are followed; a loop has thousands


def thin(log: LineLog, seeds: list[Row]) -> list[Row]:
    """Return the rows that have made the seeds' values since the start, and their conditions."""

    def edges(row: Row) -> Iterator[Row]:
        return (it for it in _values(log, row) if not it.statement.is_start)

    rows = _distances(dict.fromkeys(seeds, 0), edges, lambda row: 1)
    return [it for row in rows for it in (row, *_conditions(row))]


def wide(log: LineLog, seeds: dict[Row, float], cost: Callable[[Row], float]) -> dict[Row, float]:
    """Return the rows that may bear on the seeds, each with the cost of the cheapest path."""

    def edges(row: Row) -> Iterator[Row]:
        yield from (*_values(log, row), *_conditions(row), *filter(None, [row.frame.caller]))
        yield from (it for frame in row.callees[-1:] for it in frame.runs.before()[:2])
        names = row.statement.reads & log.sources.state
        for it in log.lanes[row.frame.lane].before(row.time, names):
            if names & (it.statement.reads | it.statement.writes):
                yield it

    return _distances(seeds, edges, cost)


def _distances(
    seeds: dict[Row, float], edges: Callable[[Row], Iterable[Row]], cost: Callable[[Row], float]
) -> dict[Row, float]:
    """Do Dijkstra's search."""
    ties, visits, found = itertools.count(), Counter[Statement](), dict[Row, float]()
    heap = sorted((far + cost(row), next(ties), row) for row, far in seeds.items())
    while heap:
        distance, _, row = heapq.heappop(heap)
        if row not in found and visits[row.statement] < _VISITS:
            found[row] = distance
            visits[row.statement] += 1
            for other in edges(row):
                heapq.heappush(heap, (distance + cost(other), next(ties), other))
    return found


def _values(log: LineLog, row: Row) -> Iterator[Row]:
    """Yield where a row's values come from: its function, a caller, a callee, or any thread."""
    own, above = row.statement, row.frame.runs.before(row.time)
    yield from (it for it in above if it.statement.sets & own.uses)
    if own.uses.difference(*(it.statement.sets for it in above)):  # It uses a parameter.
        yield from filter(None, [row.frame.caller or log.sender_of(row.frame)])
    for frame in filter(None, [*row.callees[-1:], *row.callees[:1], log.handler_of(row)]):
        yield from frame.result()
    names = set(own.reads)
    for it in log.lanes[row.frame.lane].before(row.time, names):
        if names & it.statement.writes:
            names -= it.statement.writes
            yield it


def _conditions(row: Row) -> list[Row]:
    """Return the branches in its function that have let a row run."""
    above = row.frame.runs.before(row.time)
    return [it for it in above if row.statement.number in it.statement.governs]
