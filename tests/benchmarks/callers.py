"""What the rows of labs 4 to 6 share: callers in threads or of a library, and piped commands."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.benchmarks.measure import Row
from tests.benchmarks.processes import succeed
from tests.support.processes import running

INSIDE = Path(__file__).with_name("inside.py")
UNARY = "by unary calls"
LIBRARY = "through the library"
WITHIN = "with callers inside"
PIPED = 1000  # commands


def in_threads(caller: Callable, arguments: Sequence) -> list:
    """Call with each argument in a thread of its own; return the results, or raise an error.

    A plain thread only prints its error, and the work that it has not done would count as done.
    """
    with ThreadPoolExecutor(len(arguments)) as pool:
        return list(pool.map(caller, arguments))


async def rate_of_tasks(operation: Callable[..., Awaitable], work: list, callers: int) -> float:
    """Let tasks, numbered from 0, do their shares of the work; return how much per second."""

    async def caller(number: int) -> None:
        for item in work[number::callers]:
            await operation(number, item)

    begun = time.perf_counter()
    await asyncio.gather(*map(caller, range(callers)))
    return len(work) / (time.perf_counter() - begun)


def piped(lab: int, what: str, script: str, lines: Callable[[], Iterable[str]]) -> Row:
    """A client's whole run with piped writes: `lines` returns a connect and PIPED commands."""

    def run(*options: str) -> float:
        text = "".join(f"{line}\n" for line in lines())
        begun = time.perf_counter()
        with running(script, *options) as client:
            client.write(text)
            client.close_stdin()
            client.wait(60)
            taken = time.perf_counter() - begun
            succeed(client)
            assert client.out.count("True") == PIPED, client.transcript()
        return taken

    contestants = {"ours, --pipeline": lambda: run("--pipeline"), "ours, without": run}
    return Row(lab, f"{PIPED:,} piped {what}", "s", "lower", contestants)
