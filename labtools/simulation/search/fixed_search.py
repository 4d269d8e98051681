"""A search whose result depends neither on the machine's speed nor on its load.

It counts runs and steps instead of seconds, and starts no real servers. It must have only one
worker, since the results of several arrive in any order.
"""

from collections.abc import Callable

from labtools.simulation.search.runner import Result
from labtools.simulation.search.search import Search
from labtools.simulation.search.shrinking import Simplified, simplify

_STEPS_PER_SECOND = 30_000  # that shrinking is charged; about what one core plays


def find(
    search: Search, first: int, runs: int, on_progress: Callable[[], object] = lambda: None
) -> Result | None:
    """Play so many seeds from the first one on, or until one has a finding."""

    def goes_on() -> bool:
        on_progress()
        return search.tally.runs < runs

    return search.find(first, goes_on)


def shrink(search: Search, found: Result) -> Simplified:
    steps_before = search.steps

    def seconds_of_work() -> float:
        return (search.steps - steps_before) / _STEPS_PER_SECOND

    return simplify(search, found, clock=seconds_of_work)
