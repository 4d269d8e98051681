"""gRPC in virtual time: channels in memory, and calls to the methods of real servicers.

Each message may be lost, late, doubled or overtaken, and a large one takes longer. A call ends as
in gRPC: with the reply, with UNAVAILABLE if its server dies or does not run, or with
DEADLINE_EXCEEDED; then the server's method is cancelled. All calls but SetVal and GetVal may be
doubled. gRPC does not do that, but the core must tolerate it.

An address need not lead to its server. A detour takes calls to another one, and a firewall keeps
the calls of servers out, but lets the replies to the calls of the server behind it in.

Each link may have a round trip of its own. A channel needs two of them to connect, and its options
decide as in gRPC whether it has that much time, and whether its pings come back soon enough.
Every few seconds its window narrows, as with TCP's BBR, which holds up the messages of a long link.
"""

import asyncio
import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace

from labtools.catalog import ROOT
from tests.lab06.sim_servers.loop import Loop, World
from tests.support.harness import load

server = load(ROOT / "lab06_raft/server.py")
grpc = server.grpc
messages = server.messages

UNAVAILABLE = grpc.StatusCode.UNAVAILABLE
DEADLINE_EXCEEDED = grpc.StatusCode.DEADLINE_EXCEEDED
NO_CONNECTION = UNAVAILABLE, "failed to connect to all addresses"
REFUSED = UNAVAILABLE, "failed to connect to all addresses; last error: Connection refused"
ONLY_ACCEPTED = UNAVAILABLE, "failed to connect to all addresses; last error: (ping timeout)"
DISCONNECT = 1.8  # s: after a longer stop, other processes have closed their connections
NARROWING = 10.0  # s between the times when a connection may have only four messages in flight
RECONNECT = 0.15  # s until they have opened new ones
LONGEST = {"/raft.Raft/SetVal": 2.7, "/raft.Raft/GetVal": 1.9}  # s until a server has an answer


@dataclass
class Line:
    """How the network treats what it carries."""

    loss: float = 0.0  # probability of each message
    doubled: float = 0.0
    delay: tuple[float, float] = (0.0005, 0.001)  # s; a range lets messages overtake each other
    bandwidth: float = 1e9  # bytes/s of each connection


@dataclass
class Detour:
    """Where the calls for an address go instead."""

    target: str
    # Only channels that were opened before this time take it, as those with a stale IP address.
    opened_before: float = math.inf


class Context:
    """What a method sees of its call."""

    def __init__(self, source: str = "clients"):
        self._source = source

    def peer(self) -> str:
        return f"ipv4:{self._source}:1"

    async def abort(self, code, details="", trailing_metadata=()) -> None:
        raise grpc.aio.AbortError(code, details)


class Network:
    """Addresses, the processes that listen there, and the lines between them."""

    def __init__(self, world: World):
        self.world = world
        self.line = Line()
        self.round_trips: dict[tuple[str, str], float] = {}  # by (from, to): s beside the line's
        self.cut: set[tuple[str, str]] = set()  # (from, to): what is sent this way is lost
        self.detours: dict[tuple[str, str], Detour] = {}  # by (caller, address)
        self.firewalls: dict[str, float] = {}  # by address: s until a server's call to it fails
        self.names: dict[Loop, str] = {world.outside: "clients"}  # the address of each process
        self._listening: dict[str, tuple[Loop, Callable]] = {}
        self._lost_at: dict[tuple[str, str], float] = {}  # when each link last lost a message
        self._nodes: dict[str, server.Node] = {}
        self._suspended: dict[str, float] = {}  # when a server was last suspended
        self._calls: dict[str, dict[Call, None]] = {}  # by target: those without an answer

    def listen(self, address: str, loop: Loop, servicer) -> None:
        """Let a process answer at an address."""
        registered = []
        registrar = SimpleNamespace(
            add_generic_rpc_handlers=registered.extend,
            add_registered_method_handlers=lambda *ignored: None,
        )
        server.services.add_RaftServicer_to_server(servicer, registrar)
        node = servicer.node
        suspend = node.suspend

        def find(path: str):
            return registered[0].service(SimpleNamespace(method=path))

        def note_and_suspend(period):
            self._note_suspension(address)
            suspend(period)

        self.names[loop] = address
        self._listening[address] = (loop, find)
        self._nodes[address] = node
        node.suspend = note_and_suspend

    def leave(self, address: str) -> None:
        """End the listening process's connections, as the system does when it has died."""
        self._listening.pop(address, None)
        self._nodes.pop(address, None)
        for call in list(self._calls.get(address, ())):
            self._send(address, call.source, 0, call.fail, UNAVAILABLE)

    def calls(self, source: str, target: str) -> list[Call]:
        """Return the calls from one server to another that have no answer yet."""
        return [call for call in self._calls.get(target, ()) if call.source == source]

    def reset(self, source: str, target: str) -> None:
        """Break the connection from one server to another; the next call opens a new one."""
        for call in self.calls(source, target):
            call.fail(UNAVAILABLE)

    def channel(self, address: str, options=()) -> Channel:
        """What `grpc.aio.insecure_channel` is in a simulated process."""
        loop = asyncio.get_running_loop()
        return Channel(self, loop, address.removeprefix("dns:///"), options)

    def is_connected(self, channel: Channel) -> bool:
        source = self.names[channel.loop]
        target = self.target_of(channel)
        loop, _ = self._listening.get(target, (None, None))
        if not loop or loop is not channel.server or self._is_disconnected(loop):
            return False
        is_open = self.cut.isdisjoint([(source, target), (target, source)])
        return is_open and not loop.is_paused and self.world.now >= channel.connected_at

    def target_of(self, channel: Channel) -> str:
        """Return the address of the server to which a channel leads."""
        detour = self.detours.get((self.names[channel.loop], channel.target))
        is_taken = detour and channel.opened_at < detour.opened_before
        return detour.target if is_taken else channel.target

    # Messages

    def carry(self, call: Call) -> None:
        """Bring a call to its server, perhaps twice."""
        if self._is_suspended(call.source):
            self.world.errors.append(f"{call.source}, which is suspended, calls {call.path}")
        if call.target in self.firewalls and call.loop is not self.world.outside:
            self.world.after(self.firewalls[call.target], call.fail, *NO_CONNECTION)
            return
        if not self._connect(call):
            self.world.after(call.channel.connect_timeout, call.fail, *NO_CONNECTION)
            return
        self._calls.setdefault(call.target, {})[call] = None
        arrive = partial(self._arrive, call)
        self._send(call.source, call.target, len(call.data), arrive, line=call.channel)
        if call.path.endswith("Status"):
            self.world.after(DISCONNECT, self._break_if_lost, call)
        if call.may_be_doubled and self.world.random.random() < self.line.doubled:
            self._send(call.source, call.target, len(call.data), arrive)

    def _break_if_lost(self, call: Call) -> None:
        """End a check whose link has lost messages, as pings would long before its timeout."""
        links = (call.source, call.target), (call.target, call.source)
        if call.future.done() or call.loop.is_dead:
            return
        if any(self._lost_at.get(link, -1.0) >= call.began for link in links):
            call.fail(*NO_CONNECTION)
        else:
            self.world.after(DISCONNECT, self._break_if_lost, call)

    def _connect(self, call: Call) -> bool:
        """Let a call wait for its channel's connection; return False if there can be none."""
        channel = call.channel
        round_trip = self.round_trips.get((call.source, call.target), 0.0)
        hold_up = max(0.0, round_trip - 0.15)  # Those four are heartbeats, which span 0.15 s.
        if 2 * round_trip > channel.connect_timeout or round_trip + hold_up > channel.ping_timeout:
            return False
        loop, _ = self._listening.get(call.target, (None, None))
        if loop and loop is not channel.server:
            channel.server = loop
            channel.connected_at = self.world.now + 2 * round_trip
            channel.free = max(channel.free, channel.connected_at)
            channel.narrows_at = channel.connected_at + NARROWING
        elif self.world.now >= channel.narrows_at:
            channel.free = max(channel.free, self.world.now + hold_up)
            channel.narrows_at = self.world.now + NARROWING
        if hold_up and channel.free > self.world.now:
            channel.free += 0.001  # Messages that have waited arrive in their order.
        return True

    def _send(self, source: str, target: str, size: int, deliver: Callable, *args, line=None):
        chance = self.world.random
        if (source, target) in self.cut or chance.random() < self.line.loss:
            self._lost_at[source, target] = self.world.now
            return
        begun = self.world.now
        if line:  # messages of one connection follow each other
            line.free = max(begun, line.free) + size / self.line.bandwidth
            begun = line.free
        delay = chance.uniform(*self.line.delay) + self.round_trips.get((source, target), 0.0) / 2
        self.world.outside.call_at(begun + delay, self._deliver, source, target, deliver, *args)

    def _deliver(self, source: str, target: str, deliver: Callable, *args) -> None:
        if (source, target) in self.cut:
            self._lost_at[source, target] = self.world.now
        else:
            deliver(*args)

    def _arrive(self, call: Call) -> None:
        loop, find = self._listening.get(call.target, (None, None))
        if loop and not self._is_disconnected(loop):
            loop.call_soon(self._begin, loop, call, find(call.path))
        elif loop and loop.is_paused:
            # Its system accepts a new connection, but the caller learns that only by a timeout.
            accepted_at = max(loop.paused_at + DISCONNECT, call.channel.connected_at)
            left = max(0.0, accepted_at + DISCONNECT - self.world.now)
            fail = partial(self._send, call.target, call.source, 0, call.fail, *ONLY_ACCEPTED)
            self.world.after(left, fail)
        else:
            failure = NO_CONNECTION if loop else REFUSED
            self._send(call.target, call.source, 0, call.fail, *failure)

    def _is_disconnected(self, loop: Loop) -> bool:
        """Tell whether a process has no connections, because it is or was stopped for long."""
        if loop.is_paused:
            return self.world.now - loop.paused_at > DISCONNECT
        paused_for = loop.resumed_at - loop.paused_at
        return paused_for > DISCONNECT and self.world.now < loop.resumed_at + RECONNECT

    def _begin(self, loop: Loop, call: Call, method) -> None:
        serve = method.unary_unary or partial(_collect, method.unary_stream)
        request = method.request_deserializer(call.data)
        task = loop.create_task(serve(request, Context(call.source)))
        timer = loop.call_later(call.timeout, task.cancel)
        call.served.append((loop, task))
        task.add_done_callback(partial(self._reply, call, method, timer, loop, self.world.now))

    def _reply(self, call: Call, method, timer, loop, begun: float, task: asyncio.Task) -> None:
        timer.cancel()
        if task.cancelled():
            return
        took = self.world.now - max(begun, loop.resumed_at)
        if took > LONGEST.get(call.path, took):
            self.world.errors.append(f"{call.path} took {took:.2f} s")
        error = task.exception()
        if error is None:
            if self._is_suspended(call.target):
                self.world.errors.append(f"{call.target}, which is suspended, answers {call.path}")
            result = task.result()
            serialize = method.response_serializer
            data = serialize(result) if method.unary_unary else [*map(serialize, result)]
            self._send(call.target, call.source, len(data), call.answer, data)
        elif isinstance(error, grpc.aio.AbortError):
            self._send(call.target, call.source, 0, call.fail, *error.args)
        else:
            self.world.errors.append(f"{call.path} raised {error!r}")

    def _note_suspension(self, address: str) -> None:
        self._suspended[address] = self.world.now

    def _is_suspended(self, address: str) -> bool:
        """Tell whether a server is suspended, and not only just now."""
        now = self.world.now
        since = self._suspended.get(address, 0.0)
        return address in self._nodes and self._nodes[address].suspended and now > since

    def cancel(self, call: Call) -> None:
        """Tell the server that the caller waits no longer."""
        for loop, task in call.served:
            self._send(call.source, call.target, 0, loop.call_soon, task.cancel)

    def forget(self, call: Call) -> None:
        self._calls.get(call.target, {}).pop(call, None)


async def _collect(method: Callable, request, context: Context) -> list:
    return [reply async for reply in method(request, context)]


class Channel:
    """Replaces a `grpc.aio.Channel`."""

    def __init__(self, network: Network, loop: Loop, target: str, options):
        first_values = dict(reversed(options))  # Of two values, gRPC takes the first.
        self.connect_timeout = first_values.get("grpc.min_reconnect_backoff_ms", 20_000) / 1000
        self.ping_timeout = first_values.get("grpc.keepalive_timeout_ms", 20_000) / 1000
        self.network = network
        self.loop = loop
        self.target = target
        self.opened_at = network.world.now
        self.free = 0.0  # when the last message will have gone out
        self.server: Loop | None = None  # the process to which it has last connected
        self.connected_at = 0.0
        self.narrows_at = math.inf

    def get_state(self):
        states = grpc.ChannelConnectivity
        return states.READY if self.network.is_connected(self) else states.CONNECTING

    async def close(self) -> None:
        """Do nothing: a channel in memory holds no connection."""

    def unary_unary(self, path, request_serializer, response_deserializer, *_, **__) -> Callable:
        def start(message, timeout: float) -> asyncio.Future:
            data = request_serializer(message)
            return Call(self, path, data, response_deserializer, timeout).future

        return start

    def unary_stream(self, path, request_serializer, response_deserializer, *_, **__) -> Callable:
        """The replies of a stream come all at once, as a list."""
        return self.unary_unary(
            path, request_serializer, lambda replies: [*map(response_deserializer, replies)]
        )


class Call:
    """One call, from the side of the caller."""

    def __init__(self, channel: Channel, path: str, data: bytes, to_reply, timeout: float):
        self.channel = channel
        self.path = path
        self.data = data
        self.to_reply = to_reply
        self.timeout = timeout
        self.began = channel.network.world.now
        self.network = channel.network
        self.loop = channel.loop
        self.source = self.network.names[self.loop]
        self.target = self.network.target_of(channel)
        self.may_be_doubled = not path.endswith("Val")
        self.served: list[tuple[Loop, asyncio.Task]] = []  # where a method was called for it
        self.future = self.loop.create_future()
        self.future.add_done_callback(self._done)
        self.timer = self.loop.call_later(timeout, self._settle, None, DEADLINE_EXCEEDED)
        self.network.carry(self)

    def answer(self, data: bytes) -> None:
        self.loop.call_soon(self._settle, data, None)

    def fail(self, code, details="") -> None:
        self.loop.call_soon(self._settle, None, code, details)

    def _settle(self, data: bytes | None, code, details="") -> None:
        if self.future.done():
            return
        if code:
            self.future.set_exception(grpc.aio.AioRpcError(code, (), (), details))
        else:
            self.future.set_result(self.to_reply(data))

    def _done(self, future: asyncio.Future) -> None:
        self.timer.cancel()
        self.network.forget(self)
        if future.cancelled() or (future.exception() and self._is_late(future.exception())):
            self.network.cancel(self)

    def _is_late(self, error) -> bool:
        return error.code() is DEADLINE_EXCEEDED
