"""A client's operations at one node that overlap, for --pipeline. The node walks as always."""

import asyncio
import time
from collections.abc import Callable
from concurrent.futures import Future

from chord_client._batches import Message, Stream
from chord_client._calls import LAST_REPORTS
from chord_client._process import Background
from codec import protobuf
from rpc import CHANNEL_OPTIONS, PATIENT, grpc, target

BUSY_INTERVAL = 0.1  # s between two attempts at a node that has too many operations


def may_retry(error: grpc.RpcError, deadline: float) -> bool:
    """Tell whether a busy node has refused a call without beginning it, and time is left."""
    return error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED and time.monotonic() < deadline


class Overlapping:
    """Operations that share a stream. Those on one key are carried out in their order."""

    def __init__(self, address: str) -> None:
        self._last: dict[str, asyncio.Task[Message] | None] = {}  # by key, of those in flight
        self._background = Background()
        self._background.wait_for(self._open(address))

    def begin(
        self, method: str, request: Message, timeout: float, alone: Callable[[], Message]
    ) -> Future[Message]:
        """Begin a call; `alone` makes it, and blocks, if the stream cannot carry it."""
        return self._background.submit(self._call(method, request, timeout, alone))

    def close(self) -> None:
        self._background.close(self._close)

    async def _open(self, address: str) -> None:
        self._channel = grpc.aio.insecure_channel(target(address), [PATIENT, *CHANNEL_OPTIONS])
        self._stream = Stream(self._channel, protobuf.DESCRIPTOR)

    async def _close(self) -> None:
        for task in asyncio.all_tasks() - {asyncio.current_task()}:
            task.cancel()
        await self._stream.close()
        await self._channel.close()
        await asyncio.sleep(LAST_REPORTS)

    async def _call(
        self, method: str, request: Message, timeout: float, alone: Callable[[], Message]
    ) -> Message:
        before, this = self._last.get(request.key), asyncio.current_task()
        self._last[request.key] = this
        try:
            if before:
                await asyncio.wait([before])
            deadline = time.monotonic() + timeout
            while True:
                try:
                    await self._stream.open(timeout)
                    return await self._stream.call(
                        method, request, timeout, lambda size: asyncio.to_thread(alone)
                    )
                except grpc.RpcError as error:
                    if not may_retry(error, deadline):
                        raise
                await asyncio.sleep(BUSY_INTERVAL)
        finally:
            if self._last[request.key] is this:
                del self._last[request.key]
