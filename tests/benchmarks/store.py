"""Lab 6 through its library, beside PySyncObj, etcd through aetcd, and the servers of 1.4.0.

The rounds are many and short. A machine's speed and load change within seconds, and a change
between two contestants' turns spoils the ratio of that round.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterator
from functools import partial

from labtools.catalog import ROOT
from labtools.clients import raft_client
from tests.benchmarks.callers import LIBRARY
from tests.benchmarks.clusters import ETCD, Etcd, ours
from tests.benchmarks.measure import Goal, Row, attempt
from tests.benchmarks.processes import earlier_release, library
from tests.benchmarks.writes import CLIENTS, PySyncObj
from tests.lab06.cluster import SERVER

ROUNDS = 21
WRITES = 640  # in a round
PYSYNCOBJ, BEFORE = "PySyncObj", "the servers of 1.4.0"


def rows() -> Iterator[Row]:
    durable = [Goal(PYSYNCOBJ, 3.0), Goal(ETCD, 1.0)]
    yield from compare("set", False, [Goal(PYSYNCOBJ, 1.5), Goal(BEFORE, 1.0)])
    yield from compare("set", True, [*durable, Goal(BEFORE, 1.0)])
    yield from compare("cas", True, durable)


def compare(command: str, on_disk: bool, goals: list[Goal]) -> Iterator[Row]:
    with contextlib.ExitStack() as stack:
        starts = {
            "ours": lambda: start_ours(stack, command, on_disk, ROOT),
            BEFORE: lambda: start_ours(stack, command, on_disk, earlier_release("16cfb94")),
            PYSYNCOBJ: lambda: partial(PySyncObj(stack, WRITES, journal=on_disk).rate, command),
            ETCD: lambda: start_etcd(stack, command),
        }
        contestants = {it: attempt(starts[it]) for it in ("ours", *(goal.beside for goal in goals))}
        work = "committed writes" if command == "set" else "compare-and-sets on separate keys"
        what = f"{work}, {CLIENTS} clients, {'on disk' if on_disk else 'in memory'}, {LIBRARY}"
        yield Row(6, what, "1/s", "higher", contestants, goals, ROUNDS)


def start_ours(stack, command: str, on_disk: bool, root) -> Callable[[], float]:
    cluster = ours(stack, 3, *(["--data-dir", "data"] if on_disk else []), script=root / SERVER)
    cluster.roles()

    async def run() -> float:
        async with raft_client.AsyncClient(*(f"127.0.0.1:{it}" for it in cluster.ports)) as client:
            return await rate(command, client.set, client.compare_and_set)

    return lambda: asyncio.run(run())


def start_etcd(stack, command: str) -> Callable[[], float]:
    library("aetcd")
    import aetcd

    cluster = Etcd(stack, 3, memory=None)

    def with_texts(method: Callable) -> Callable:
        return lambda *texts: method(*map(str.encode, texts))

    async def run() -> float:
        async with aetcd.Client("127.0.0.1", cluster.ports[cluster.leader()]) as client:
            return await rate(command, with_texts(client.put), with_texts(client.replace))

    return lambda: asyncio.run(run())


async def rate(command: str, write: Callable, swap: Callable) -> float:
    """Return the writes per second of callers that each wait for their own."""

    async def caller(first: int) -> None:
        for i in range(first, WRITES, CLIENTS):
            if command == "set":
                await write(f"key{i % 100}", f"{i}")
            else:
                assert await swap(f"own{first}", f"{i}", f"{i + CLIENTS}")

    await asyncio.gather(*(write(f"own{first}", f"{first}") for first in range(CLIENTS)))
    begun = time.perf_counter()
    await asyncio.gather(*map(caller, range(CLIENTS)))
    return WRITES / (time.perf_counter() - begun)
