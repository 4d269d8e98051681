"""The gRPC channels to another server's address, and their replacement by new ones.

Channels lead to fixed IP addresses. If the server is not found there, its name is looked up again
(resolver.py), and other addresses get new channels.
"""

import asyncio
from typing import Any

from . import proto_stubs, rpc
from .resolver import Resolver
from .rpc import grpc

with proto_stubs.up_to_date("raft.proto"):
    import raft_pb2 as messages  # noqa: F401  (for the other modules)
    import raft_pb2_grpc as services

LARGE_OPTIONS = [
    *rpc.CHANNEL_OPTIONS,
    ("grpc.enable_retries", 0),  # the core itself asks again, with what is true then
]
PING_INTERVAL = 200  # ms without a byte from the peer until a ping asks for one
PING_TIMEOUT = 350  # ms from the ping until the connection counts as dead
# So a dead connection for heartbeats is closed after the sum of both. A leader that can send but
# not receive falls silent then, and the others elect a new one. The idle connections between
# followers are closed too, because the next candidate asks for votes over them. That takes longer:
# on an idle connection gRPC sends one ping a second.
SMALL_OPTIONS = {
    **dict(LARGE_OPTIONS),
    "grpc.keepalive_time_ms": PING_INTERVAL,
    "grpc.keepalive_timeout_ms": PING_TIMEOUT,
    "grpc.http2.ping_timeout_ms": PING_TIMEOUT,
    "grpc.http2.bdp_probe": 0,  # more pings, to adapt the window to messages that are large
}


class _Channels:
    """One channel for small messages, and one for large ones. Each connects on its first use."""

    def __init__(self, address: str, target: str) -> None:
        self.target = target
        authority = "grpc.default_authority", address  # A proxy may route calls by the name.
        self.small = grpc.aio.insecure_channel(target, options=[*SMALL_OPTIONS.items(), authority])
        self.large = grpc.aio.insecure_channel(target, options=[*LARGE_OPTIONS, authority])
        self.small_stub = services.RaftStub(self.small)
        self.large_stub = services.RaftStub(self.large)
        self.calls = 0  # in flight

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

    async def call(self, method: str, message: Any, timeout: float, is_large: bool = False) -> Any:
        """Return the reply, or None if it cannot be read; raise AioRpcError if there is none."""
        while not self._channels or self._channels.target != self._resolver.target:
            if not self.is_resolved:
                self._resolver.refresh()
                timeout = await self._await_look_up(timeout)
            await self._replace(self._open())
        channels = self._channels
        stub = channels.large_stub if is_large else channels.small_stub
        channels.calls += 1
        try:
            return await getattr(stub, method)(message, timeout=timeout)
        except grpc.aio.AioRpcError as error:
            if error.code() is grpc.StatusCode.UNAVAILABLE:
                self._resolver.refresh()
            raise
        finally:
            channels.calls -= 1
            if channels is not self._channels:
                await channels.close_if_unused()

    async def call_anew(self, method: str, message: Any, timeout: float) -> Any:
        """Do as `call` with a new look-up and new channels, which stay if a server replies."""
        self._resolver.refresh_now()
        timeout = await self._await_look_up(timeout)
        channels = self._open()
        try:
            reply = await getattr(channels.small_stub, method)(message, timeout=timeout)
        except (grpc.aio.AioRpcError, asyncio.CancelledError):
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
            AioRpcError: the look-up outlasts the timeout, or no IP address is known after it.
        """
        now = asyncio.get_running_loop().time
        deadline = now() + timeout
        has_ended = await self._resolver.wait(timeout)
        if has_ended and self.is_resolved:
            return deadline - now()
        code = grpc.StatusCode.UNAVAILABLE if has_ended else grpc.StatusCode.DEADLINE_EXCEEDED
        no_metadata = grpc.aio.Metadata()
        raise grpc.aio.AioRpcError(code, no_metadata, no_metadata, f"cannot resolve {self.address}")

    def _open(self) -> _Channels:
        return _Channels(self.address, self._resolver.target)

    async def _replace(self, new: _Channels | None) -> None:
        old = self._channels
        self._channels = new
        if old:
            await old.close_if_unused()
