"""Lab 6: measure a server's election timer, from a heartbeat to its next RequestVote."""

import statistics
import time
from collections.abc import Callable

from labtools.author import pass_time
from labtools.compat.raft.peers import Lone
from labtools.grading.checks.lab06.programs.settings import HEARTBEAT
from labtools.rules.task import APPEND, VOTE

TICK = time.get_clock_info("monotonic").resolution  # of the server's clock: 16 ms on Windows
JITTER = 0.015 + TICK  # s by which two measurements of one timeout may differ


def milliseconds(spans: list[float]) -> str:
    return ", ".join(f"{span * 1000:.0f}" for span in spans) + " ms"


def differ(spans: list[float]) -> bool:
    return max(spans) - min(spans) > JITTER


def call_time(lone: Lone) -> float:
    """Return how long a call takes on this machine at present."""
    spans = []
    for _ in range(5):
        begun = time.perf_counter()
        lone.attempt(VOTE, 0, 0)
        spans.append(time.perf_counter() - begun)
    return statistics.median(spans)


def measure(lone: Lone) -> float:
    """Return its timeout; a busy machine makes it longer, never shorter."""
    term = lone.follow()
    begun = time.perf_counter()
    lone.attempt(APPEND, term, 0)
    return lone.election(above=term).call.began - begun


def measure_well(lone: Lone) -> float:
    """Measure until the two shortest agree, so that a delay is not taken for a random draw."""
    spans = sorted([measure(lone), measure(lone)])
    while len(spans) < 4 and spans[1] - spans[0] > JITTER / 3:
        spans = sorted([*spans, measure(lone)])
    return spans[0]


def lose(span: float) -> float:
    """Let the election with this timeout fail, so that the server draws anew; return the span."""
    pass_time(span + 2 * JITTER)
    return span


def varies(draw: Callable[[], float], times: int) -> list[float]:
    """Measure until the timeouts clearly differ; return them."""
    spans = [draw(), draw()]
    while len(spans) < times and not differ(spans):
        spans.append(draw())
    return spans


def elections_despite(lone: Lone, message: Callable[[], object]) -> list[int]:
    """Send a message every 50 ms for a second; return the terms of the elections meanwhile."""
    begun = time.perf_counter()
    while time.perf_counter() < begun + 1:
        message()
        pass_time(HEARTBEAT)
    return sorted({request.term for request in lone.sent(VOTE, begun + 0.2)})


def shrinks(lone: Lone) -> list[float]:
    """Look for a timeout that is shorter than a silence that the server has just sat through.

    No election lies between the two, so only a reset can have drawn it. Return both, or nothing.
    """
    silence, term, has_waited = 0.235, lone.follow(), False
    for _ in range(30):
        begun = time.perf_counter()
        lone.attempt(APPEND, term, 0)
        pass_time(silence)
        if asked := lone.sent(VOTE, above=term):
            span = asked[0].call.began - begun
            if has_waited and 0.1 < span < silence - JITTER:
                return [silence, span]
            term = lone.follow()
        has_waited = not asked
    return []
