"""Runs the rules on asyncio and grpc.aio: the Host of the scripts, and their servers."""

import argparse
import asyncio
import contextlib
import functools
import inspect
import logging
import random
import secrets
import socket
import sys
import time
from collections.abc import Awaitable, Callable, Generator
from typing import Any, cast

import cli.tasks
from core.chord import REPLICAS, View
from core.lookup import OPERATION_TIMEOUT
from core.messages import CALL_TIMEOUT, Kind, Operation, Refused, Unreachable, WrongRing
from core.transfer import LARGE_REPLY_TIMEOUT, RETRY_INTERVAL, slow_link_time
from network.codec import from_message, protobuf, to_message
from network.connections import (
    ANY_LENGTH,
    BULK_OPTIONS,
    Channel,
    Link,
    Links,
    is_bulk,
    is_one_large_value,
)
from network.contact import is_refused
from network.rpc import SERVER_OPTIONS, bind, connect_timeout, grpc, own_addresses

# An RPC takes several turns of the event loop, and asyncio.sleep(0) would give it only one.
SHORTEST_SLEEP = 0.001  # s
CLOSE_INTERVAL = 0.1  # s between two checks whether an old channel still has calls
_FEW_CALLS = 4  # in flight to a peer; beyond that, hops too take the stream, which is far cheaper
PROBE_TIMEOUT = 5.0  # s; it leaves time for a retry within OPERATION_TIMEOUT
# Windows reports a closed port only after 2 s, when gRPC has given up. On loopback a process that
# listens is connected at once, even if it hangs, so a connection that takes long means no process.
REFUSES_LATE = sys.platform == "win32"
LOOPBACK_TIMEOUT = 0.25  # s

log = logging.getLogger(__name__)


class _Shielded[T](Awaitable[T]):
    """The result of a task. Awaiting the task itself would let one caller cancel it for all."""

    def __init__(self, task: asyncio.Future[T]) -> None:
        self._task = task

    def __await__(self) -> Generator[Any, None, T]:
        return asyncio.shield(self._task).__await__()


class AsyncioHost:
    """The real world; core/host.py describes the methods."""

    def __init__(self, joined: Callable[[int, View], None] = lambda id, view: None) -> None:
        self.joined = joined
        self.view: Callable[[], View] = View  # returns the node's present view
        self.links = Links(retire=lambda old: self.spawn(close(old)))
        self.tasks: set[asyncio.Future] = set()  # the event loop keeps only weak references

    def now(self) -> float:
        if sys.platform == "win32":
            return time.monotonic()
        # Leases run out while the machine sleeps. On Linux and macOS, monotonic() stands still.
        return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))

    def draw(self, low: int, high: int) -> int:
        return random.randint(low, high)

    def draw_identity(self) -> int:
        return 1 + secrets.randbits(62)  # whatever seed draw() has

    # --- tasks ---

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(max(seconds, SHORTEST_SLEEP))

    async def gather[T](self, *awaitables: Awaitable[T]) -> list[T]:
        # It waits for all, so that an unreachable peer cannot hide a programming error.
        results = await asyncio.gather(*awaitables, return_exceptions=True)
        errors = [result for result in results if isinstance(result, BaseException)]
        for error in errors:
            if not isinstance(error, Unreachable):
                raise error
        if errors:
            raise errors[0]
        return cast("list[T]", results)

    def spawn(self, awaitable: Awaitable[object]) -> None:
        task = asyncio.ensure_future(awaitable)
        self.tasks.add(task)
        task.add_done_callback(self._end)

    def share[T](self, work: Awaitable[T]) -> Awaitable[T]:
        task = asyncio.ensure_future(work)
        self.spawn(task)
        return _Shielded(task)

    def _end(self, task: asyncio.Future) -> None:
        self.tasks.discard(task)
        if not task.cancelled() and not isinstance(task.exception(), Unreachable):
            cli.tasks.report_crash(task)

    async def finish[T](self, rule: Awaitable[T]) -> T:
        """Await a rule that must run to its end, even if the handler that awaits it is cancelled.

        gRPC cancels a handler when its caller gives up. A write that stopped halfway would leave
        replicas with a record of which the owner knows nothing.
        """
        task = asyncio.ensure_future(rule)
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            self.spawn(task)
            raise

    # --- calls ---

    async def call(self, address: str, method: str, request: Any, timeout: float) -> Any:
        link = self.links.to(address)
        time_left = await link.resolve(timeout)
        if not link.resolver.target:
            log.info("%s: %s fails: %s", address, method, grpc.StatusCode.UNAVAILABLE.name)
            raise Unreachable(address)
        had_answered = link.has_answered
        channel = link.channel(is_bulk(request))
        stub = channel.node if hasattr(channel.node, method) else channel.registry
        channel.calls += 1
        try:
            send = getattr(stub, method)
            message = to_message(request)
            if extra := _extra_time(request, message, timeout):
                call = send(message, timeout=time_left + extra)
                reply = await self._while_peer_answers(call, link, channel, request.ring, timeout)
            else:
                reply = await _call_small(channel, method, send, message, time_left)
        except grpc.RpcError as error:
            log.info("%s: %s fails: %s", address, method, error.code().name)
            raise await _handle_failure(error, link, channel, had_answered) from None
        finally:
            channel.calls -= 1
        channel.heard = time.monotonic()
        link.has_answered = True
        try:
            return from_message(reply)
        except ValueError as error:  # it is no node or registry
            raise Unreachable(f"{address}: {error}") from None

    def reconnect(self, address: str) -> None:
        self.links.to(address).start_over()

    async def can_connect(self, address: str, timeout: float) -> bool:
        link = self.links.to(address)
        time_left = await link.resolve(timeout)
        if not time_left:
            return True  # A slow name server says nothing about the node.
        if not link.resolver.target:
            return False
        channel = Channel(link, False, connect_timeout(time_left))
        try:
            # It outlasts the attempt to connect, so it times out only on a connection that stands.
            await channel.node.get_finger_table(protobuf.Empty(), timeout=time_left + CALL_TIMEOUT)
        except grpc.RpcError as error:
            return error.code() is not grpc.StatusCode.UNAVAILABLE
        finally:
            await channel.close()
        return True

    async def _while_peer_answers[T](
        self, call: Awaitable[T], link: Link, channel: Channel, ring: int, interval: float
    ) -> T:
        """Await a large call, and tell a slow link from a peer that hangs by small ones."""
        address = link.address
        reply = asyncio.ensure_future(call)
        silence = asyncio.ensure_future(self._until_silent(address, ring, interval))
        try:
            was_member = self._is_member(address)
            while not (reply.done() or silence.done()):
                if was_member and not self._is_member(address):  # The registry has dropped it.
                    raise Unreachable(address)
                await asyncio.wait([reply], timeout=RETRY_INTERVAL)
            if reply.done():
                return reply.result()
            silence.result()  # It raises a programming error, if there was one.
            link.give_up_if_silent(channel)
            raise Unreachable(address)
        finally:
            reply.cancel()
            silence.cancel()
            del reply  # With its exception it would form a cycle that keeps the large request.

    def _is_member(self, address: str) -> bool:
        return any(node.address == address for node in self.view().members)

    async def _until_silent(self, address: str, ring: int, interval: float) -> None:
        """Probe a peer at intervals; return when it has answered no probe for PROBE_TIMEOUT.

        One failure says little: the large call fills the link's queue, which delays and drops the
        packets of the probe, and may even cost it its connection.
        """
        pause = interval
        deadline = self.now() + interval + PROBE_TIMEOUT
        while self.now() + pause < deadline:
            await asyncio.sleep(pause)
            try:  # This call changes nothing.
                await self.call(address, "install", View(ring=ring), deadline - self.now())
                pause = interval
                deadline = self.now() + interval + PROBE_TIMEOUT
            except Unreachable:
                pause = RETRY_INTERVAL


async def _call_small(
    channel: Channel, method: str, send: Callable, message: Any, timeout: float
) -> Any:
    """Make a call. On the stream its timeout restarts with the greeting, and with each reply.

    A peer that replies is only slow. It will answer this call too, and a retry would add work.
    """
    # On a quiet ring each hop is a call of its own, so that `labs check` can follow a lookup.
    if method == "route" and channel.calls <= _FEW_CALLS:
        return await send(message, timeout=timeout)
    sent = time.monotonic()

    def left() -> float:
        return max(sent, channel.heard, channel.stream.greeted_at) + timeout - time.monotonic()

    return await channel.stream.call(
        method, message, left, lambda size: send(message, timeout=left())
    )


def _extra_time(request: object, message: Any, timeout: float) -> float:
    """Return the seconds that a call may outlast its timeout, as long as the peer answers.

    A get has them only when core/lookup.py repeats it with the long timeout. Its first attempt must
    end soon, because that is how a dead connection is found and replaced.
    """
    if isinstance(request, Operation) and request.kind == Kind.GET and timeout >= OPERATION_TIMEOUT:
        return LARGE_REPLY_TIMEOUT
    if not is_one_large_value(request):
        return 0.0
    # The copies share the owner's link. A save goes to the owner first, and then waits for them.
    transfers = REPLICAS + 1 if isinstance(request, Operation) else REPLICAS
    return transfers * slow_link_time(message.ByteSize())


async def _handle_failure(
    error: grpc.RpcError, link: Link, channel: Channel, had_answered: bool
) -> Unreachable:
    """Prepare the link for the next call, and return the exception for the one that has failed.

    Refused lets the rules take the peer for dead. So old IP addresses must not cause it again and
    again: the next call waits for a new look-up.
    """
    if error.code() is grpc.StatusCode.FAILED_PRECONDITION:  # from another ring
        link.start_over()
        # If our ring has answered there, the name may have moved since. The next call will tell.
        return Unreachable(link.address) if had_answered else Refused(link.address)
    if is_refused(error) or await will_be_refused(link.address):
        if _is_vacant(link.address, channel.ips):
            link.start_over()
            return Refused(link.address)
        link.give_up(channel)  # It would repeat the refusal without trying.
    else:
        link.give_up_if_silent(channel)  # Its connection may have died.
    return Unreachable(link.address)


def _is_vacant(address: str, ips: list[str]) -> bool:
    """Tell whether an address with these IP addresses is of this machine, and nothing listens.

    A refused connection does not prove that: a firewall refuses in the name of a living process.
    """
    own = []
    for ip in ips:
        with contextlib.suppress(OSError):  # It is another machine's.
            own += own_addresses(ip)
    try:
        _, port = cli.parse_address(address)
        for ip, _, *ipv6_fields in own:
            family = socket.AF_INET6 if ipv6_fields else socket.AF_INET
            with socket.socket(family) as probe:
                # Only on Linux does this option let a node that starts now bind the port too.
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind((ip, port if sys.platform == "linux" else 0, *ipv6_fields))
    except OSError, argparse.ArgumentTypeError:
        return False
    return bool(own)


async def will_be_refused(address: str) -> bool:
    """Tell whether no process listens at an address of this machine; see REFUSES_LATE."""
    host, _, port = address.rpartition(":")
    if not REFUSES_LATE or host not in ("127.0.0.1", "localhost"):
        return False
    try:  # in a thread: a busy event loop must not make a connection look slow
        probe = await asyncio.to_thread(
            socket.create_connection, (host, int(port)), LOOPBACK_TIMEOUT
        )
    except OSError as error:
        return isinstance(error, TimeoutError | ConnectionRefusedError)
    probe.close()
    return False


async def close(channel: Channel) -> None:
    """Close a channel after its last call: closing it earlier would cancel the caller."""
    while channel.calls:
        await asyncio.sleep(CLOSE_INTERVAL)
    await channel.close()


def listen(host: str, port: int) -> tuple[grpc.aio.Server, int]:
    """Return a server that is bound but not started, and its port; raise OSError with the cause."""
    cli.allow_open_files()
    server = grpc.aio.server(options=[*BULK_OPTIONS, *SERVER_OPTIONS, ANY_LENGTH])
    return server, bind(server, host, port)


def handler(rule: Callable[[Any, Any], object]) -> Callable:
    """Make an RPC handler of a servicer's method that takes a value and returns one.

    The handler refuses a message that no correct peer sends, and one of another ring.
    """
    is_async = inspect.iscoroutinefunction(rule)

    @functools.wraps(rule)
    async def handle(servicer: object, request: object, context: grpc.aio.ServicerContext) -> Any:
        try:
            value = from_message(request)
        except ValueError as error:
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, str(error))
        try:
            reply: Any = rule(servicer, value)
            if is_async:
                reply = await reply
            return to_message(reply)
        except WrongRing as error:
            await context.abort(grpc.StatusCode.FAILED_PRECONDITION, str(error))

    return handle
