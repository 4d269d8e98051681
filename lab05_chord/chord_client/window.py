"""Backpressure: a limit of operations in flight that follows how long they take.

The time of an operation grows with the number in flight (Little's law). Once it exceeds a timeout,
finished work is thrown away and retried, which adds to the load. No fixed limit prevents that on
every machine. So a window grows while its operations take less than a target time, and shrinks
while they take more, as in delay-based congestion control. The others wait, which costs nothing.
"""

import asyncio
import heapq
import itertools
import random
from collections.abc import Callable, Iterator

_FIRST_PAUSE = 0.1  # s after a first refusal; each further one doubles it
_LONGEST_PAUSE = 20.0  # s


class Window:
    """Lets operations in, the oldest first. Each that enters must leave.

    Args:
        size: how many may be in flight at first. smallest: how many always may.
    """

    def __init__(self, size: float, smallest: int = 1) -> None:
        self.size = size
        self._smallest = smallest
        self.in_flight = 0
        self._waiting: list[tuple[float, int, asyncio.Future[None]]] = []  # a heap
        self._arrivals = itertools.count()

    async def enter(self, rank: float) -> None:
        """Wait for room; the lowest rank, a point in time, goes first."""
        if self.in_flight < self.size and not self._waiting:
            self.in_flight += 1
            return
        turn = asyncio.get_running_loop().create_future()
        heapq.heappush(self._waiting, (rank, next(self._arrivals), turn))
        try:
            await turn
        except asyncio.CancelledError:
            if not turn.cancelled() and not turn.exception():  # It had just got its turn.
                self.leave()
            raise
        finally:
            del turn  # With a refusal it would form a cycle that keeps the caller's request.

    def leave(self, load: float = 1.0) -> None:
        """Make room; `load` is the operation's time divided by the target time.

        A whole window of operations at most doubles the size, or halves it.
        """
        if load > 1 or self._waiting:  # A window that is not full proves nothing of a larger one.
            change = max(1 - load, -0.5)
            self.size = max(self.size + change, self._smallest)
        self.in_flight -= 1
        while self._waiting and self.in_flight < self.size:
            _, _, turn = heapq.heappop(self._waiting)
            if not turn.done():
                self.in_flight += 1
                turn.set_result(None)

    def refuse(self, before: float, error: Callable[[], Exception]) -> None:
        """Raise an error in the waiting operations whose rank is lower than `before`."""
        while self._waiting and self._waiting[0][0] < before:
            _, _, turn = heapq.heappop(self._waiting)
            if not turn.done():
                turn.set_exception(error())


def back_off(first: float = 0.0) -> Iterator[float]:
    """Yield the seconds to pause after each refusal, with jitter to keep the callers apart."""
    pause = max(first, _FIRST_PAUSE)
    while True:
        yield random.SystemRandom().uniform(pause / 2, pause)  # The program's seed is left alone.
        pause = min(2 * pause, _LONGEST_PAUSE)
