"""A client's overlapping operations at one node, for --pipeline. The node still does the lookup."""

import asyncio
import math
import time
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial

from chord_client.batches import Message, Stream, failure
from chord_client.calls import LAST_REPORTS
from chord_client.runner import Runner
from chord_client.window import Window, back_off

from .codec import protobuf
from .connections import BUSY
from .rpc import CHANNEL_OPTIONS, PATIENT, grpc, target

_FIRST_WINDOW = 4  # operations in flight to a node whose speed is not known yet
_TARGET = 2.5  # s for an operation; a node refuses one that has waited for 4


def may_retry(error: grpc.RpcError, deadline: float = math.inf) -> bool:
    """Tell whether a busy node has refused a call without beginning it, and time is left."""
    return (error.code(), error.details()) == BUSY and time.monotonic() < deadline


class Overlapping:
    """Operations that share a stream. Those on one key are carried out in their order."""

    def __init__(self, address: str) -> None:
        self._last: dict[str, asyncio.Task[Message]] = {}  # by key, of those in flight
        self._window = Window(_FIRST_WINDOW)
        self._tasks: set[asyncio.Task[Message]] = set()
        self._runner = Runner(self, self._close)
        self._runner.wait_for(self._open, address)

    def begin(
        self, method: str, request: Message, timeout: float, alone: Callable[[], Message]
    ) -> Future[Message]:
        """Begin a call; `alone` makes it, and blocks, if the stream cannot carry it."""
        return self._runner.submit(self._call, method, request, timeout, alone)

    def close(self) -> None:
        self._runner.close()

    async def _open(self, address: str) -> None:
        self._channel = grpc.aio.insecure_channel(target(address), [PATIENT, *CHANNEL_OPTIONS])
        self._stream = Stream(self._channel, protobuf.DESCRIPTOR)

    async def _close(self) -> None:
        for task in self._tasks:
            task.cancel()
        await self._stream.close()
        await self._channel.close()
        await asyncio.sleep(LAST_REPORTS)

    async def _call(
        self, method: str, request: Message, timeout: float, alone: Callable[[], Message]
    ) -> Message:
        previous = self._last.get(request.key)
        task = asyncio.current_task()
        assert task
        self._tasks.add(task)
        self._last[request.key] = task
        try:
            if previous:
                await asyncio.wait([previous])
            began = time.monotonic()
            pauses = back_off()
            while True:
                await self._window.enter(began)
                sent = time.monotonic()
                try:
                    return await self._stream.call(
                        method, request, timeout, lambda size: asyncio.to_thread(alone)
                    )
                except grpc.RpcError as error:
                    if not may_retry(error):
                        self._on_failure(error)
                        raise
                    # It stays in the window meanwhile, or the busy node would get the next one.
                    await asyncio.sleep(next(pauses))
                finally:
                    self._window.leave((time.monotonic() - sent) / _TARGET)
        finally:
            self._tasks.remove(task)
            if self._last[request.key] is task:
                del self._last[request.key]

    def _on_failure(self, error: grpc.RpcError) -> None:
        """Keep the waiting operations from running into the same timeout, one after the other."""
        if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
            self._window.refuse(math.inf, partial(failure, error.code(), error.details() or ""))
        else:
            self._window.size = max(self._window.size, len(self._last))
