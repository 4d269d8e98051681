"""Lab 5: finds and saves in a ring, beside as many bare gRPC calls, and beside kademlia.

The rates are measured three ways: by unary calls, through the library, and with callers inside the
nodes, as kademlia has them.
"""

import asyncio
import contextlib
import hashlib
import itertools
import math
import random
import secrets
import statistics
import time
from collections.abc import Callable, Iterator
from functools import partial

from labtools.catalog import ROOT
from labtools.clients import chord_client
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.benchmarks import callers, concurrent_writes, overload, rings
from tests.benchmarks.clusters import KADEMLIA, kademlia_nodes
from tests.benchmarks.measure import Goal, Lazy, Peer, Row
from tests.benchmarks.processes import BARE_GRPC, watching
from tests.support.harness import load
from tests.support.processes import running
from tests.support.stubs import compile_proto

NODES = 16
MANY_NODES = 64
FINDS = 200  # in a round
SAVES = 100  # in a round
CLIENTS = 16
OPERATIONS = 1600  # in a round, of all clients together
TIMEOUT = 10.0  # s
CALLS = "bare gRPC, as many calls"
STREAMS = f"{NODES} bare gRPC servers, by streams"

codec = load(ROOT / "lab05_chord/network/codec.py")
chord = load(ROOT / "lab05_chord/core/chord.py")
REPLICAS = chord.REPLICAS
messages, services = codec.protobuf, codec.services
text_rpc = load(ROOT / "lab04_grpc/network/rpc.py")
text_messages, text_services = compile_proto(ROOT / "lab04_grpc/service.proto")
DONE = 0  # the status of an outcome
numbers = itertools.count()


def rows(stack: contextlib.ExitStack) -> Iterator[Row]:
    with contextlib.ExitStack() as servers:
        ring = Lazy(servers, Ring, NODES, 6)
        bare = Lazy(servers, Bare, NODES)
        yield p50(ring, NODES, bare)
        yield hops(ring, NODES)
        what = f"p50 of a save, {NODES} nodes"
        contestants = {"ours": lambda: saves(ring()), CALLS: lambda: saves(ring(), bare())}
        yield Row(5, what, "ms", "lower", contestants)
    with contextlib.ExitStack() as servers:
        ring = Lazy(servers, Ring, NODES, 6, (callers.INSIDE, "chord"))
        bare = Lazy(servers, Bare, NODES)
        streams = Lazy(servers, BareStreams, NODES)
        kademlia = Peer(servers, lambda nodes: Kademlia(nodes, NODES).rate)
        for clients in (1, CLIENTS):
            yield rate("sets", "save", ring, bare, kademlia, clients)
            yield rate("gets", "get", ring, bare, kademlia, clients)
            yield from rates_without_unary_calls(ring, streams, kademlia, clients)
        what = f"saves, {NODES} nodes"
        yield callers.piped(5, what, "lab05_chord/Client.py", lambda: ring().piped_saves())
    with contextlib.ExitStack() as servers:
        ring = Lazy(servers, Ring, MANY_NODES, 8)
        yield p50(ring, MANY_NODES)
        yield hops(ring, MANY_NODES)
    yield from concurrent_writes.ring_rows()
    yield from rings.rows()
    yield from overload.rows(5)


def p50(ring: Lazy[Ring], nodes: int, bare: Lazy[Bare] | None = None) -> Row:
    contestants = {"ours": lambda: ring().finds()}
    if bare:
        contestants[CALLS] = lambda: bare().calls(path for _, path in ring().work)
    what = f"p50 of a find, {nodes} nodes"
    return Row(5, what, "ms", "lower", contestants, [Goal(CALLS, 1.1)] if bare else [])


def hops(ring: Lazy[Ring], nodes: int) -> Row:
    def mean() -> float:
        return statistics.mean(len(path) - 1 for _, path in ring().work)

    most = math.log2(nodes) / 2 + 1
    contestants = {"ours": mean, "log2(n) / 2 + 1": lambda: most}
    what = f"mean hops of a find, {nodes} nodes"
    return Row(5, what, "hops", "lower", contestants, [Goal("log2(n) / 2 + 1", 1.0)])


def rate(
    what: str, method: str, ring: Lazy[Ring], bare: Lazy[Bare], kademlia: Callable, clients: int
) -> Row:
    """Clients at as many nodes set keys, or get those that were set."""
    copies = REPLICAS if method == "save" else 0
    contestants = {
        "ours": lambda: ring().rate(method, clients),
        CALLS: lambda: bare().rate([path for _, path in ring().work], copies, clients),
        KADEMLIA: lambda: kademlia(method, clients),
    }
    goals = [Goal(CALLS, 1.0)] if clients > 1 else []
    return Row(5, title(what, clients, callers.UNARY), "1/s", "higher", contestants, goals)


def rates_without_unary_calls(
    ring: Lazy[Ring], streams: Lazy[BareStreams], kademlia: Callable, clients: int
) -> Iterator[Row]:
    """Adler-32 gives numbered keys neighbouring ids, so their calls share more messages."""

    def floor(method: str) -> float:
        return streams().rate(REPLICAS if method == "save" else 0, clients)

    random_keys = f"{callers.LIBRARY}, random keys"
    ways = {
        callers.LIBRARY: lambda method: ring().library_rate(method, clients),
        random_keys: lambda method: ring().library_rate(method, clients, scattered=True),
        callers.WITHIN: lambda method: ring().inside_rate(method, clients),
    }
    for way, ours in ways.items():
        for what, method, goal in [("sets", "save", 1.5), ("gets", "get", 4.0)]:
            contestants = {
                "ours": partial(ours, method),
                KADEMLIA: partial(kademlia, method, clients),
            }
            goals = [Goal(KADEMLIA, goal if clients > 1 else 1.0)] if way != callers.WITHIN else []
            if way == random_keys:
                contestants[STREAMS] = partial(floor, method)
                goals.append(Goal(STREAMS, 0.75))
            yield Row(5, title(what, clients, way), "1/s", "higher", contestants, goals)


def title(what: str, clients: int, way: str) -> str:
    return f"{what}, {NODES} nodes, {clients} client{'s' if clients > 1 else ''}, {way}"


class Ring:
    """Our nodes. `work` is a list of keys that are there, and the nodes on the way to each."""

    def __init__(
        self, stack: contextlib.ExitStack, count: int, m: int, node=("lab05_chord/Node.py",)
    ):
        registry = stack.enter_context(running("lab05_chord/Registry.py", "127.0.0.1:0", m))
        self.registry = registry = f"127.0.0.1:{registry.port()}"
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(count)]
        self.nodes = [stack.enter_context(running(*node, registry, it)) for it in addresses]
        for started in self.nodes:
            started.expect("assigned node_id", timeout=60)
        channels = [stack.enter_context(text_rpc.open_channel(address)) for address in addresses]
        self.stubs = [services.NodeServiceStub(channel) for channel in channels]
        self.numbers = {address: number for number, address in enumerate(addresses)}
        self.saved = 0
        self.are_last_keys_scattered = False
        wait_until(self.is_settled, "all nodes to agree")
        channel = stack.enter_context(text_rpc.open_channel(registry))
        ask = services.RegistryServiceStub(channel).populate_finger_table
        self.view = codec.from_message(ask(messages.Heartbeat(id=-1), timeout=TIMEOUT).view)
        self.work = [(key, self.path(key)) for key in new_keys(FINDS)]
        for key, path in self.work:
            self.save(path[0], key)

    def is_settled(self) -> bool:
        """Tell whether a client finds the same owner of a key wherever it asks."""
        asked = [stub.find(messages.KeyRequest(key="key"), timeout=TIMEOUT) for stub in self.stubs]
        return len({reply.node_id for reply in asked}) == 1

    def path(self, key: str) -> list[int]:
        """Return the nodes that a find asks, from one taken at random to the owner."""
        path = [random.randrange(len(self.stubs))]
        operation = messages.Operation(kind=0, key=key, ring=self.view.ring)
        while True:
            outcome = self.stubs[path[-1]].route(operation, timeout=TIMEOUT)
            if outcome.status == DONE:
                return path
            path.append(self.numbers[outcome.node.address])

    def save(self, entry: int, key: str) -> None:
        reply = self.stubs[entry].save(messages.SaveRequest(key=key, text="x"), timeout=TIMEOUT)
        assert reply.success, reply.message

    def get(self, entry: int, key: str) -> None:
        reply = self.stubs[entry].get(messages.KeyRequest(key=key), timeout=TIMEOUT)
        assert reply.text == "x", reply.message

    def find(self, entry: int, key: str) -> None:
        reply = self.stubs[entry].find(messages.KeyRequest(key=key), timeout=TIMEOUT)
        assert reply.success, reply.message

    def keys_of_all_owners(self) -> list[str]:
        """Return a new key of each node. Saving these opens all connections that a round needs."""
        keys = {}
        while len(keys) < len(self.nodes):
            key = secrets.token_hex(8)
            owner = self.view.successor(chord.key_id(key, self.view.m))
            keys[owner] = key
        return list(keys.values())

    def connect(self, clients: int) -> None:
        """Let the nodes that have a client connect to all owners, and these to their replicas."""

        def save_everywhere(entry: int) -> None:
            for key in self.keys_of_all_owners():
                self.save(entry, key)

        callers.in_threads(save_everywhere, range(clients))

    def finds(self) -> float:
        """Return the median time of a find, in ms."""
        with watching(self.nodes):
            return median_time(lambda key, path: self.find(path[0], key), self.work)

    def rate(self, method: str, clients: int) -> float:
        """Return the operations per second of clients, each at a node of its own."""
        keys = self.keys(method)
        self.connect(clients)
        with watching(self.nodes):
            return rate_of(getattr(self, method), keys, clients)

    def inside_rate(self, method: str, clients: int) -> float:
        """Return the operations per second of callers inside the nodes."""
        self.prepare_keys(method, scattered=False)
        self.connect(clients)
        return rate_inside(self, method, clients)

    def prepare_keys(self, method: str, scattered: bool) -> None:
        """Go on to new keys for saves. For gets, save keys if the row of sets was left out."""
        if method == "save":
            self.saved += OPERATIONS
            self.are_last_keys_scattered = scattered
        elif not self.saved or self.are_last_keys_scattered != scattered:
            self.library_rate("save", CLIENTS, scattered)

    def keys(self, method: str, scattered: bool = False) -> list[str]:
        """Return new keys to save, or the last that were saved."""
        self.prepare_keys(method, scattered)
        keys = [f"set {i}" for i in range(self.saved - OPERATIONS, self.saved)]
        if scattered:
            return [hashlib.sha256(key.encode()).hexdigest()[:16] for key in keys]
        return keys

    def library_rate(self, method: str, clients: int, scattered: bool = False) -> float:
        """Return the operations per second of tasks in this process."""

        async def operate(caller: int, key: str) -> None:
            if method == "save":
                assert await ring.save(key, "x"), f"the save of {key!r} was refused"
            else:
                value = await ring.get(key)
                assert value == "x", f"the get of {key!r} returned {value!r}"

        async def connect_and_measure() -> float:
            async with ring:
                await asyncio.gather(*(ring.save(key, "x") for key in self.keys_of_all_owners()))
                return await callers.rate_of_tasks(operate, keys, clients)

        keys = self.keys(method, scattered)
        ring = chord_client.AsyncClient(self.registry)
        with watching(self.nodes):
            return asyncio.run(connect_and_measure())

    def piped_saves(self) -> list[str]:
        saves = [f'save "{key}" x' for key in new_keys(callers.PIPED)]
        return [f"connect {next(iter(self.numbers))}", *saves]


class Bare:
    """As many servers that do nothing but call each other, as in the ring."""

    def __init__(self, stack: contextlib.ExitStack, count: int):
        servers = [stack.enter_context(running(BARE_GRPC, "grpc-chain")) for _ in range(count)]
        self.addresses = [f"127.0.0.1:{server.port()}" for server in servers]
        channels = [stack.enter_context(text_rpc.open_channel(a)) for a in self.addresses]
        self.stubs = [text_services.TextToolsStub(channel) for channel in channels]
        for number in range(count):  # every client connects to every node
            self.call(list(range(number, count)))

    def call(self, path: list[int]) -> None:
        """Call the first, which calls all the others, one after the other."""
        text = " ".join(self.addresses[number] for number in path[1:])
        self.stubs[path[0]].reverse(text_messages.ReverseRequest(text=text), timeout=TIMEOUT)

    def calls(self, paths) -> float:
        """Return the median time that the calls of a find take, in ms."""
        return median_time(self.call, [(path,) for path in paths])

    def rate(self, paths: list[list[int]], copies: int, clients: int) -> float:
        """Return how often per second clients have the calls of a find, and of copies, made."""
        all_nodes = range(len(self.stubs))
        others = [[number for number in all_nodes if number not in path] for path in paths]
        calls = [path + other[:copies] for path, other in zip(paths, others, strict=True)]
        work = list(itertools.islice(itertools.cycle(calls), OPERATIONS))
        return rate_of(lambda number, path: self.call(path), work, clients)


class BareStreams:
    """As many servers that only pass messages on streams, as the library and the ring do."""

    def __init__(self, stack: contextlib.ExitStack, count: int):
        servers = [stack.enter_context(running(BARE_GRPC, "grpc-replica")) for _ in range(count)]
        self.addresses = [f"127.0.0.1:{server.port()}" for server in servers]

    def rate(self, copies: int, clients: int) -> float:
        """Return how often per second tasks have a random server, and its replicas, answer."""
        return asyncio.run(self._connect_and_measure(copies, clients))

    async def _connect_and_measure(self, copies: int, clients: int) -> float:
        async def call(client: int, server: int) -> None:
            await streams[client, server].write(text_messages.IsPrimeRequest(num=1))
            reply = await streams[client, server].read()
            assert reply.text == "done"

        count = len(self.addresses)
        streams = {}  # Each task has its own, so that a reply needs no id.
        async with contextlib.AsyncExitStack() as channels:
            for server, address in enumerate(self.addresses):
                channel = text_rpc.grpc.aio.insecure_channel(address)
                stub = text_services.TextToolsStub(await channels.enter_async_context(channel))
                replicas = (self.addresses[(server + 1 + n) % count] for n in range(copies))
                header = "replicas", " ".join(replicas)
                for client in range(clients):
                    streams[client, server] = stub.isprime(metadata=[header])
            await asyncio.gather(*itertools.starmap(call, streams))
            owners = random.choices(range(count), k=OPERATIONS)
            rate = await callers.rate_of_tasks(call, owners, clients)
            for stream in streams.values():
                await stream.done_writing()
                await stream.read()
        return rate


class Kademlia:
    """Nodes of the kademlia package; a client is in the process of each, as its users do it."""

    def __init__(self, stack: contextlib.ExitStack, count: int):
        self.nodes = kademlia_nodes(stack, count)
        self.saved = 0

    def rate(self, method: str, clients: int) -> float:
        """Return the operations per second."""
        if method == "save":
            self.saved += OPERATIONS
        elif not self.saved:  # The nodes have been started anew.
            self.rate("save", clients)
        return rate_inside(self, method, clients)


def rate_inside(ring: Ring | Kademlia, method: str, clients: int) -> float:
    """Let so many nodes each do a share of the operations; return how many per second."""
    share = OPERATIONS // clients
    with watching(ring.nodes):
        begun = time.perf_counter()
        for number, node in enumerate(ring.nodes[:clients]):
            node.send(f"{method} {ring.saved - OPERATIONS + number * share} {share}")
        for node in ring.nodes[:clients]:
            node.expect("done", timeout=60)
        return OPERATIONS / (time.perf_counter() - begun)


def rate_of(operation: Callable, work: list, clients: int) -> float:
    """Let clients, numbered from 0, do their shares of the work; return how much per second."""

    def client(number: int) -> None:
        for one in work[number::clients]:
            operation(number, one)

    begun = time.perf_counter()
    callers.in_threads(client, range(clients))
    return len(work) / (time.perf_counter() - begun)


def saves(ring: Ring, bare: Bare | None = None) -> float:
    """Return the median time of a save, or of its calls, in ms; the copies go out at once."""
    work = [(key, ring.path(key)) for key in new_keys(SAVES)]
    if not bare:
        with watching(ring.nodes):
            return median_time(lambda key, path: ring.save(path[0], key), work)
    others = [next(n for n in range(len(bare.stubs)) if n not in path) for _, path in work]
    return bare.calls([*path, other] for (_, path), other in zip(work, others, strict=True))


def new_keys(count: int) -> list[str]:
    return [f"key {next(numbers)}" for _ in range(count)]


def median_time(operation: Callable, work: list[tuple]) -> float:
    """Return the median time of an operation on each, in ms."""
    times = []
    for arguments in work:
        begun = time.perf_counter()
        operation(*arguments)
        times.append(time.perf_counter() - begun)
    return statistics.median(times) * 1e3
