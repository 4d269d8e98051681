"""Lab 6 through its library, beside PySyncObj, etcd through aetcd, and the latest release.

The rounds are many and short. A machine's speed and load change within seconds, and a change
between two contestants' turns distorts the ratio of that round.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Coroutine, Iterator
from functools import partial

from labtools.catalog import ROOT
from labtools.clients import raft_client
from tests.benchmarks.callers import LIBRARY
from tests.benchmarks.clusters import ETCD, Etcd, Ours, ours
from tests.benchmarks.measure import Contestant, Goal, Lazy, Peer, Row, lazy_contestant
from tests.benchmarks.processes import earlier_release, library
from tests.benchmarks.writes import CLIENTS, PySyncObj
from tests.lab06.cluster import SERVER
from tests.support.releases import LATEST

ROUNDS = 21
WRITES = 640  # in a round
KEYS = 200_000
LISTERS = 200
FEWER = "ours with a tenth of the keys"
PYSYNCOBJ = "PySyncObj"
BEFORE = "the servers of the latest release"


def rows() -> Iterator[Row]:
    durable = [Goal(PYSYNCOBJ, 3.0), Goal(ETCD, 1.0)]
    yield from compare("set", False, [Goal(PYSYNCOBJ, 1.5), Goal(BEFORE, 1.0)])
    yield from compare("set", True, [*durable, Goal(BEFORE, 1.0)])
    yield from compare("cas", True, durable)
    yield from small_listings()


def small_listings() -> Iterator[Row]:
    with contextlib.ExitStack() as stack:
        large = Lazy(stack, fill, KEYS)
        small = Lazy(stack, fill, KEYS // 10)
        contestants = {
            "ours": lambda: list_ten(large()),
            FEWER: lambda: list_ten(small()),
        }
        what = f"small listings: {LISTERS} callers each list 10 of {KEYS:,} keys"
        yield Row(6, what, "ms", "lower", contestants, [Goal(FEWER, 2.0)], ROUNDS)


def client_of(cluster) -> raft_client.AsyncClient:
    return raft_client.AsyncClient(*(f"127.0.0.1:{port}" for port in cluster.ports))


def fill(stack, keys: int):
    cluster = ours(stack, 3)

    async def run() -> None:
        async with client_of(cluster) as client:
            for first in range(0, keys, 2000):
                await asyncio.gather(*(client.set(f"{first + n:06}", "x") for n in range(2000)))

    asyncio.run(run())
    return cluster


def list_ten(cluster) -> float:
    """Return the ms until callers with a client each have their keys; no election may come."""

    async def run() -> float:
        clients = [client_of(cluster) for _ in range(LISTERS)]
        await asyncio.gather(*(client.get("000000") for client in clients))  # They find the leader.
        terms = cluster.states()
        begun = time.perf_counter()
        listings = (client.list(f"{i:05}") for i, client in enumerate(clients))
        found = await asyncio.gather(*listings)
        taken = time.perf_counter() - begun
        await asyncio.gather(*(client.close() for client in clients))
        assert cluster.states() == terms and all(len(keys) == 10 for keys in found)
        return taken * 1e3

    return asyncio.run(run())


def compare(command: str, on_disk: bool, goals: list[Goal]) -> Iterator[Row]:
    def start_release(servers: contextlib.ExitStack) -> Contestant:
        return start_ours(servers, command, on_disk, earlier_release(LATEST))

    def start_pysyncobj(servers: contextlib.ExitStack) -> Contestant:
        return partial(PySyncObj(servers, WRITES, journal=on_disk).rate, command)

    starts = {
        BEFORE: start_release,
        PYSYNCOBJ: start_pysyncobj,
        ETCD: partial(start_etcd, command=command),
    }
    with contextlib.ExitStack() as stack:
        peers = {goal.beside: Peer(stack, starts[goal.beside]) for goal in goals}
        our_round = lazy_contestant(stack, start_ours, command, on_disk, ROOT)
        contestants = {"ours": our_round, **peers}
        work = "committed writes" if command == "set" else "compare-and-sets on separate keys"
        storage = "on disk" if on_disk else "in memory"
        what = f"{work}, {CLIENTS} clients, {storage}, {LIBRARY}"
        yield Row(6, what, "1/s", "higher", contestants, goals, ROUNDS)


def start_ours(stack, command: str, on_disk: bool, root) -> Callable[[], float]:
    options = ["--data-dir", "data"] if on_disk else []
    cluster = ours(stack, 3, *options, script=root / SERVER)

    async def run() -> float:
        async with client_of(cluster) as client:
            return await rate(command, client.set, client.compare_and_set)

    return partial(undisturbed, cluster, run)


def start_etcd(stack, command: str) -> Callable[[], float]:
    library("aetcd")
    import aetcd

    cluster = Etcd(stack, 3, memory=None)

    def with_texts(method: Callable) -> Callable:
        return lambda *texts: method(*map(str.encode, texts))

    async def run() -> float:
        async with aetcd.Client("127.0.0.1", cluster.ports[cluster.leader()]) as client:
            return await rate(command, with_texts(client.put), with_texts(client.replace))

    return partial(undisturbed, cluster, run)


def undisturbed(cluster: Ours | Etcd, run: Callable[[], Coroutine]) -> float:
    """Measure a round; raise Failure if a server ends or an election begins meanwhile."""
    with cluster.undisturbed():
        return asyncio.run(run())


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
