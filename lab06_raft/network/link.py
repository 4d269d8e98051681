"""The gRPC channels to another server's address, and their replacement by new ones.

Channels lead to fixed IP addresses. If the server is not found there, its name is looked up again
(resolver.py), and other addresses get new channels.
"""

import asyncio
import enum
import re
from typing import Any

from core.timer import ROUND_TRIP_TIMEOUT

from . import contact, rpc
from .codec import services
from .resolver import Resolver
from .rpc import grpc

# A peer pings an idle connection once a second, the shortest interval that rpc.py allows. So a ping
# that comes slightly early must not close the connection.
SERVER_OPTIONS = [*rpc.SERVER_OPTIONS, ("grpc.http2.max_ping_strikes", 0)]
# s for two round trips. A new connection takes as many. So may a heartbeat or a ping: at times TCP
# narrows its window, and then holds a message back until earlier ones are acknowledged.
CALL_TIMEOUT = 2 * ROUND_TRIP_TIMEOUT
LARGE_OPTIONS = [
    rpc.connect_timeout(CALL_TIMEOUT),
    *rpc.CHANNEL_OPTIONS,
    ("grpc.enable_retries", 0),  # the core itself asks again, with what is true then
]
PING_INTERVAL = 200  # ms without a byte from the peer until a ping asks for one
PING_TIMEOUT = round(1000 * CALL_TIMEOUT)  # ms from the ping until the connection counts as dead
# So a dead connection for heartbeats is closed after the sum of both. A leader that can send but
# not receive falls silent then, and the others elect a new one. The idle connections between
# followers are closed too, because the next candidate asks for votes over them. That takes longer:
# on an idle connection gRPC sends one ping a second.
SMALL_OPTIONS = [
    ("grpc.keepalive_time_ms", PING_INTERVAL),
    ("grpc.keepalive_timeout_ms", PING_TIMEOUT),
    ("grpc.http2.ping_timeout_ms", PING_TIMEOUT),
    ("grpc.http2.bdp_probe", 0),  # more pings, to adapt the window to messages that are large
    *LARGE_OPTIONS,  # Of two values for an option, gRPC takes the first.
]

MISDELIVERED = grpc.StatusCode.NOT_FOUND  # how a server refuses a call for another process
NOT_A_PEER = grpc.StatusCode.PERMISSION_DENIED  # and one from the wrong process


class Failure(enum.Enum):
    """Why a call has had no reply."""

    REFUSED = enum.auto()  # no process listens at the address
    ASLEEP = enum.auto()  # a process is there, but is suspended, or only accepts the connection
    UNREACHABLE = enum.auto()  # there is no connection for another reason
    DECLINED = enum.auto()  # a server or a relay has failed the call, or the connection has ended
    TIMED_OUT = enum.auto()
    MISDELIVERED = enum.auto()  # another process than the addressee has got it
    NOT_A_PEER = enum.auto()  # the server takes another process for the caller
    UNKNOWN_CALL = enum.auto()  # the server lacks this RPC
    BAD_ANSWER = enum.auto()  # any other error, or a reply that is no message
    NOT_SENT = enum.auto()  # checked_link.py has held it back


# After these, the peer may have moved.
DISCONNECTED = Failure.REFUSED, Failure.ASLEEP, Failure.UNREACHABLE, Failure.DECLINED


class CallFailed(Exception):
    """A call to a peer has had no reply."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure)
        self.failure = failure


_FAILURES = {
    grpc.StatusCode.DEADLINE_EXCEEDED: Failure.TIMED_OUT,
    grpc.StatusCode.CANCELLED: Failure.UNREACHABLE,
    grpc.StatusCode.INTERNAL: Failure.UNREACHABLE,
    grpc.StatusCode.UNIMPLEMENTED: Failure.UNKNOWN_CALL,
    MISDELIVERED: Failure.MISDELIVERED,
    NOT_A_PEER: Failure.NOT_A_PEER,
}
# Pings begin once the peer's system has accepted a connection, and may time out before it is ready.
_NO_PONG = re.compile("(ping|keepalive) timeout")


def _failure_of(error: grpc.aio.AioRpcError) -> Failure:
    if error.code() is not grpc.StatusCode.UNAVAILABLE:
        return _FAILURES.get(error.code(), Failure.BAD_ANSWER)
    # Only the text tells gRPC's own errors from a server that has aborted the call.
    details = (error.details() or "").lower()
    if "failed to connect" not in details:
        return Failure.ASLEEP if details == "suspended" else Failure.DECLINED
    if contact.is_slow(error) or _NO_PONG.search(details):
        return Failure.ASLEEP
    return Failure.REFUSED if contact.is_refused(error) else Failure.UNREACHABLE


class _Channels:
    """One channel for small messages, and one for large ones. Each connects on its first use."""

    def __init__(self, address: str, target: str) -> None:
        self.target = target
        authority = "grpc.default_authority", address  # A proxy may route calls by the name.
        self.small = grpc.aio.insecure_channel(target, options=[*SMALL_OPTIONS, authority])
        self.large = grpc.aio.insecure_channel(target, options=[*LARGE_OPTIONS, authority])
        self.small_stub = services.RaftStub(self.small)
        self.large_stub = services.RaftStub(self.large)
        self.calls = 0  # in flight

    async def call(self, method: str, message: Any, timeout: float, is_large: bool) -> Any:
        stub = self.large_stub if is_large else self.small_stub
        self.calls += 1
        try:
            reply = await getattr(stub, method)(message, timeout=timeout)
        except grpc.aio.AioRpcError as error:
            raise CallFailed(_failure_of(error)) from None
        finally:
            self.calls -= 1
        if reply is None:  # grpc.aio could not decode it.
            raise CallFailed(Failure.BAD_ANSWER)
        return reply

    async def close_if_unused(self) -> None:
        """Close both, unless that would cancel a call; the last one then closes them."""
        if not self.calls:
            await self.small.close()
            await self.large.close()


class Link:
    """Carries calls to whichever process answers at an address."""

    def __init__(self, address: str) -> None:
        self.address = address
        self._resolver = Resolver(address)
        self._channels = self._open() if self.is_resolved else None

    @property
    def is_resolved(self) -> bool:
        return bool(self._resolver.target)

    @property
    def is_connected(self) -> bool:
        """Whether a gRPC server has greeted the channel for small messages, and answers pings."""
        if not self._channels:
            return False
        return self._channels.small.get_state() is grpc.ChannelConnectivity.READY

    async def call(self, method: str, message: Any, timeout: float, is_large: bool = False) -> Any:
        """Return the reply; raise CallFailed if there is none."""
        while not self._channels or self._channels.target != self._resolver.target:
            if not self.is_resolved:
                self._resolver.refresh()
                timeout = await self._await_look_up(timeout)
            await self._replace(self._open())
        channels = self._channels
        try:
            return await channels.call(method, message, timeout, is_large)
        except CallFailed as error:
            if error.failure in DISCONNECTED:
                self._resolver.refresh()
            raise
        finally:
            if channels is not self._channels:
                await channels.close_if_unused()

    async def call_anew(self, method: str, message: Any, timeout: float) -> Any:
        """Do as `call` with a new look-up and new channels, which stay if a server replies."""
        self._resolver.refresh_now()
        timeout = await self._await_look_up(timeout)
        channels = self._open()
        try:
            reply = await channels.call(method, message, timeout, is_large=False)
        except CallFailed, asyncio.CancelledError:
            await channels.close_if_unused()
            raise
        await self._replace(channels)
        return reply

    async def reopen(self) -> None:
        """Give up the channels, because one of them leads to the wrong process."""
        await self._replace(None)

    async def abandon(self) -> None:
        """Give up the name's IP addresses too, because they belong to another server."""
        self._resolver.forget()
        await self.reopen()

    async def _await_look_up(self, timeout: float) -> float:
        """Wait for the latest look-up, and return what is left of the timeout.

        Raises:
            CallFailed: the look-up outlasts the timeout, or no IP address is known after it.
        """
        now = asyncio.get_running_loop().time
        deadline = now() + timeout
        if not await self._resolver.wait(timeout):
            raise CallFailed(Failure.TIMED_OUT)
        if not self.is_resolved:
            raise CallFailed(Failure.UNREACHABLE)
        return deadline - now()

    def _open(self) -> _Channels:
        return _Channels(self.address, self._resolver.target)

    async def _replace(self, new: _Channels | None) -> None:
        old = self._channels
        self._channels = new
        if old:
            await old.close_if_unused()
