"""Committed writes of lab 6, of one client and of many, beside bare gRPC, etcd and PySyncObj."""

import asyncio
import contextlib
import itertools
import statistics
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import PATIENCE, wait_until
from tests.benchmarks import callers
from tests.benchmarks.clusters import ETCD, Etcd, Ours, ours
from tests.benchmarks.measure import Goal, Lazy, Peer, Row
from tests.benchmarks.processes import BARE_GRPC, MEMORY, folder, library, watching
from tests.lab06.cluster import messages, rpc, services
from tests.support.harness import load
from tests.support.processes import resident, running
from tests.support.stubs import compile_proto

grpc = rpc.grpc
CLIENTS = 16
WRITES = 300, 3200  # in a round: of one client, and of all clients together
DISK_WRITES = 100, 800
KEYS = 200_000  # of a leader whose memory is measured
PAUSE = 0.3  # s during an election
TIMEOUT = 5.0  # s
CALLS = "bare gRPC, 2 calls"
FAN_OUT = "bare gRPC, a call and 2 at once"  # what a leader cannot do without
ECHO = "bare gRPC, no other is called"
BATCHES = f"bare gRPC, 2 at once for {CLIENTS} calls"  # the same of a leader that batches
PLAIN = "ours without either"
UNSAVED = "ours, with saves that write nothing"
SNAPSHOT_AFTER = 500  # entries
SERVER = Path(__file__).parent / "raft_server.py"

text_rpc = load(ROOT / "lab04_grpc/network/rpc.py")
text_messages, text_services = compile_proto(ROOT / "lab04_grpc/service.proto")


def rows() -> Iterator[Row]:
    yield from writing(MEMORY, *WRITES)
    yield from without_unary_calls(WRITES[1])
    yield from writing(None, *DISK_WRITES)
    yield from with_snapshots()
    what = f"memory of a leader with {KEYS:,} keys"
    yield Row(6, what, "MB", "lower", {"ours": leader_memory}, rounds=1)


def writing(memory: Path | None, one: int, many: int) -> Iterator[Row]:
    """Committed writes of one client, and of many."""
    place = "in memory" if memory else "on disk"
    with contextlib.ExitStack() as stack:
        options = [] if memory else ["--data-dir", "data"]
        etcd = Peer(stack, lambda servers: partial(undisturbed, etcd_target(servers, memory)))
        # Each of these is called with the function that measures, and the number of writes.
        alone = {"ours": lazy_target(stack, start_ours, *options), ETCD: etcd}
        together = dict(alone)
        together[BATCHES] = lazy_target(stack, bare_target, 2, "grpc-fan-out", CLIENTS)
        if memory:
            alone[CALLS] = lazy_target(stack, bare_target, 1, "grpc-chain")
            alone[FAN_OUT] = lazy_target(stack, bare_target, 2, "grpc-fan-out", 1)
            together[ECHO] = lazy_target(stack, bare_target, 0, "grpc-fan-out", 1)
        else:
            together[UNSAVED] = lazy_target(stack, start_ours, 0, *options, script=SERVER)
        contestants = {name: partial(run, p50, one) for name, run in alone.items()}
        goals = [Goal(FAN_OUT, 1.15)] if memory else []
        yield Row(6, f"p50 of a committed write, {place}", "ms", "lower", contestants, goals)
        contestants = {name: partial(run, rate, many) for name, run in together.items()}
        if memory:
            contestants["PySyncObj"] = Peer(stack, lambda servers: PySyncObj(servers, many).rate)
        goals = [Goal(ECHO, 0.9), Goal(ETCD, 0.5)] if memory else [Goal(ETCD, 0.7)]
        what = f"committed writes, {CLIENTS} clients, {place}, {callers.UNARY}"
        yield Row(6, what, "1/s", "higher", contestants, goals)


def without_unary_calls(count: int) -> Iterator[Row]:
    """Committed writes of callers inside the leader, and from a pipe."""
    with contextlib.ExitStack() as stack:
        cluster = Lazy(stack, ours, 3, script=callers.INSIDE)
        peer = Peer(stack, lambda servers: PySyncObj(servers, count).rate)

        def inside() -> float:
            with cluster().undisturbed():
                seconds = write_inside(cluster().servers, count)
            assert seconds, "the leader has not committed all writes"
            return count / seconds

        def setvals() -> list[str]:
            lines = [f"setval key{i % 100} {i}" for i in range(callers.PIPED)]
            leader = cluster().leader()
            return [f"connect 127.0.0.1:{cluster().ports[leader]}", *lines]

        what = f"committed writes, {CLIENTS} clients, in memory, {callers.WITHIN}"
        yield Row(6, what, "1/s", "higher", {"ours": inside, "PySyncObj": peer})
        yield callers.piped(6, "setvals, 3 servers", "lab06_raft/client.py", setvals)


def with_snapshots() -> Iterator[Row]:
    """Measure the cost of sessions and of frequent snapshots."""

    def start(servers: contextlib.ExitStack) -> dict[str, Target]:
        # Both start at once, so that each has the other's heartbeats beside it in every round.
        cluster = ours(servers, 3, SNAPSHOT_AFTER, script=SERVER)
        plain = ours(servers, 3, 10**9, script=SERVER)
        return {"ours": our_target(cluster, sessions=True), PLAIN: our_target(plain)}

    with contextlib.ExitStack() as stack:
        targets = Lazy(stack, start)
        contestants = {
            "ours": lambda: undisturbed(targets()["ours"], rate, WRITES[1]),
            PLAIN: lambda: undisturbed(targets()[PLAIN], rate, WRITES[1]),
        }
        what = f"committed writes with sessions, a snapshot each {SNAPSHOT_AFTER} entries"
        yield Row(6, what, "1/s", "higher", contestants, [Goal(PLAIN, 0.97)])


def leader_memory() -> float:
    """Fill a cluster; return the megabytes of its leader."""
    with contextlib.ExitStack() as stack:
        cluster = ours(stack, 3)
        for first in range(0, KEYS, 2000):  # in parts: `rate` has a timeout
            rate(our_target(cluster, keys=range(first, first + 2000)), 2000)
        return resident(cluster.servers[cluster.leader()].pid) / 1e6


class Target(NamedTuple):
    """The server that gets the writes.

    `writer(channel)` returns a function that makes one numbered write on a grpc or aio channel.
    """

    port: Callable[[], int]  # of the server that leads now
    writer: Callable[[Any], Callable[[int], Any]]
    watch: Callable[[], contextlib.AbstractContextManager]  # raises Failure if its servers fail


def undisturbed(target: Target, measured: Callable[[Target, int], float], count: int) -> float:
    """Measure so many writes; raise Failure if a server ends or an election begins meanwhile."""
    with target.watch():
        return measured(target, count)


def lazy_target(
    stack: contextlib.ExitStack, start: Callable[..., Target], *arguments: object, **options: object
) -> Callable[..., float]:
    """Return `undisturbed` for a target that starts before its first round."""
    target = Lazy(stack, start, *arguments, **options)
    return lambda measured, count: undisturbed(target(), measured, count)


def start_ours(stack: contextlib.ExitStack, *arguments: object, **options: object) -> Target:
    cluster = ours(stack, 3, *arguments, **options)
    return our_target(cluster)


def our_target(cluster: Ours, sessions: bool = False, keys: range = range(100)) -> Target:
    ids = itertools.count(1)

    def writer(channel):
        stub = services.RaftStub(channel)
        clients = [next(ids) for _ in range(CLIENTS)]
        numbers = itertools.count(1)

        def write(number: int):
            key = f"key{keys[number % len(keys)]}"
            request = messages.SetValRequest(key=key, value=f"{number}")
            if sessions:
                request.client_id = clients[number % CLIENTS]
                request.sequence = next(numbers)
            return stub.SetVal(request, timeout=TIMEOUT)

        return write

    return Target(lambda: cluster.ports[cluster.leader()], writer, cluster.undisturbed)


def etcd_target(stack: contextlib.ExitStack, memory: Path | None) -> Target:
    cluster = Etcd(stack, 3, memory)

    def writer(channel):
        put = channel.unary_unary("/etcdserverpb.KV/Put")

        def write(number: int):
            key, value = f"key{number % 100}".encode(), f"{number}".encode()
            # The fields 1 and 2, each with its length.
            request = b"\n%c%b\x12%c%b" % (len(key), key, len(value), value)
            return put(request, timeout=TIMEOUT)

        return write

    return Target(lambda: cluster.ports[cluster.leader()], writer, cluster.undisturbed)


def bare_target(stack: contextlib.ExitStack, followers: int, *program) -> Target:
    """Return a bare server that calls so many others, of the same kind."""
    servers = [stack.enter_context(running(BARE_GRPC, *program)) for _ in range(1 + followers)]
    first, *others = (server.port() for server in servers)

    def writer(channel):
        stub = text_services.TextToolsStub(channel)
        addresses = " ".join(f"127.0.0.1:{port}" for port in others)
        request = text_messages.ReverseRequest(text=addresses)
        return lambda number: stub.reverse(request, timeout=TIMEOUT)

    return Target(lambda: first, writer, partial(watching, servers))


def p50(target: Target, count: int) -> float:
    """Return the median time of a write, in ms."""
    times = []
    with rpc.open_channel(f"127.0.0.1:{target.port()}") as channel:
        write = target.writer(channel)
        for number in range(count):
            begun = time.perf_counter()
            while not is_committed(write(number)):
                time.sleep(PAUSE)
            times.append(time.perf_counter() - begun)
    return statistics.median(times) * 1e3


def rate(target: Target, count: int) -> float:
    """Return the writes per second of clients that each wait for their own."""

    async def client(write: Callable, first: int) -> None:
        for number in range(first, count, CLIENTS):
            while not is_committed(await write(number)):
                await asyncio.sleep(PAUSE)

    async def clients() -> float:
        async with grpc.aio.insecure_channel(f"127.0.0.1:{target.port()}") as channel:
            write = target.writer(channel)
            await client(write, count - 1)  # connects
            begun = time.perf_counter()
            await asyncio.gather(*(client(write, first) for first in range(CLIENTS)))
            return count / (time.perf_counter() - begun)

    return asyncio.run(asyncio.wait_for(clients(), PATIENCE))


def is_committed(reply) -> bool:
    """Tell whether a write succeeded. Only our servers say so; the others raise an error if not."""
    return getattr(reply, "success", True)


class PySyncObj:
    """A cluster of PySyncObj; the clients are threads of the leader's process."""

    def __init__(self, stack: contextlib.ExitStack, count: int, journal: bool = False):
        place = stack.enter_context(folder()) if journal else ""
        peers = library("pysyncobj")
        self.count = count
        ports = [free_port() for _ in range(3)]
        self.nodes = [
            stack.enter_context(
                running(
                    peers,
                    "pysyncobj-node",
                    place,
                    port,
                    *(other for other in ports if other != port),
                )
            )
            for port in ports
        ]
        wait_until(lambda: write_inside(self.nodes, 1), "PySyncObj to elect a leader")

    def rate(self, command: str = "") -> float:
        """Return the writes per second: plain ones, or with the command "cas"."""
        with watching(self.nodes):
            # A node that does not lead answers before its clock starts, so this retry is not timed.
            seconds = wait_until(lambda: write_inside(self.nodes, self.count, command), "a leader")
        return self.count / seconds


def write_inside(nodes: list, count: int, command: str = "") -> float | None:
    """Let the leader write so often; return the seconds it took, None if there is none."""
    for node in nodes:
        node.send(f"{count} {CLIENTS} {command}")
    answers = [node.expect(r"^(not the leader|in (\S+) s)$") for node in nodes]
    return next((float(answer[2]) for answer in answers if answer[2]), None)
