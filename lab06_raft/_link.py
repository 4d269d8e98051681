"""The gRPC channels to another server's address, and their replacement by new ones.

A channel keeps the IP address of a host name for as long as some server answers there, and asks
for a name that has failed to resolve only after up to two minutes. A new channel asks at once.
"""

import asyncio
from typing import Any

import proto_stubs
import rpc
from rpc import grpc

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

    def __init__(self, address: str) -> None:
        target = rpc.target(address)
        self.small = grpc.aio.insecure_channel(target, options=[*SMALL_OPTIONS.items()])
        self.large = grpc.aio.insecure_channel(target, options=LARGE_OPTIONS)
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
        self._channels = _Channels(address)

    async def call(self, method: str, message: Any, timeout: float, is_large: bool = False) -> Any:
        """Return the reply, or None if it cannot be read; raise AioRpcError if there is none."""
        channels = self._channels
        stub = channels.large_stub if is_large else channels.small_stub
        channels.calls += 1
        try:
            return await getattr(stub, method)(message, timeout=timeout)
        finally:
            channels.calls -= 1
            if channels is not self._channels:
                await channels.close_if_unused()

    async def call_anew(self, method: str, message: Any, timeout: float) -> Any:
        """Do as `call` on new channels, which replace the old ones if a server replies.

        Until then the old ones stay, since they know an IP address even if the name server is down.
        """
        channels = _Channels(self.address)
        try:
            reply = await getattr(channels.small_stub, method)(message, timeout=timeout)
        except (grpc.aio.AioRpcError, asyncio.CancelledError):
            await channels.close_if_unused()
            raise
        await self._replace(channels)
        return reply

    async def reopen(self) -> None:
        """Give up the channels, because one of them leads to the wrong process."""
        await self._replace(_Channels(self.address))

    async def _replace(self, new: _Channels) -> None:
        old = self._channels
        self._channels = new
        await old.close_if_unused()
