# Shared, so that each lab runs alone: edit lab05_chord/chord_client/batches.py, run `make copies`.
"""Small calls to one peer, in batches on one long-lived stream.

A unary call costs Python's gRPC far more than a message on a stream does, and the calls that are
queued while one message is written share the next:

    caller                                     server
       |  <---------  Replies {}  ----------------|  the greeting: this server has the stream
       |  ----------  Calls {1, 2, 3}  ---------> |  each runs its unary method, in a task
       |  <---------  Replies {1, 3}  ------------|
       |  <---------  Replies {2}  ---------------|

The .proto says which methods may go this way: `Call` and `Reply` have a field of each one's name.
A call is still made alone, as a unary one, if its request or its reply is large, or if the server
lacks the stream, as the plain solutions and the launcher's relay do.

Neither side's queue grows without bound when the other does not read. A caller takes its call out
of the queue when it gives up, and a server stops reading while too many replies are unsent.
"""

import asyncio
import contextlib
import itertools
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable
from typing import Any, NoReturn

import grpc
from google.protobuf import message_factory
from google.protobuf.descriptor import FileDescriptor, MethodDescriptor

type Message = Any  # of a .proto, whose classes exist only at run time
type Metadata = Iterable[Any]  # pairs of a key and a value
type Timeout = float | Callable[[], float]  # s; a function is asked again when they are over

LARGE_REQUEST = 8_000  # bytes; a larger one would hold up the calls behind it on a slow link
# A call with a larger reply is made again, alone. The reply to a write only repeats parts of its
# request, so it stays below this size, and no write is made twice.
LARGE_REPLY = 2 * LARGE_REQUEST
BATCH_SIZE = 16_000  # bytes after which a message ends
MAX_UNSENT = 1000  # calls of one stream whose replies a server has not sent yet
BURST = 8  # calls; a message with at least so many waits for its turn: see serve_batches()
SHARE = 64  # calls of such a message that begin in one turn
IDLE_TIMEOUT = 2.0  # s without a call until a stream is closed, so that its connection is idle
# s until a server without the stream is asked again: a full one may have replaced a plain one.
RECHECK_INTERVAL = 10.0

_CODES = {code.value[0]: code for code in grpc.StatusCode}
_log = logging.getLogger(__name__)


def path_of(method: MethodDescriptor) -> str:
    """Return the name of a method on the wire."""
    return f"/{method.containing_service.full_name}/{method.name}"


def failure(
    code: grpc.StatusCode, details: str, trailing_metadata: Metadata = ()
) -> grpc.aio.AioRpcError:
    """Return the exception with which a unary call would fail."""
    trailers = grpc.aio.Metadata(*trailing_metadata)
    return grpc.aio.AioRpcError(code, grpc.aio.Metadata(), trailers, details)


def _seconds(timeout: Timeout) -> float:
    return timeout() if callable(timeout) else timeout


def _batch_method(proto: FileDescriptor) -> MethodDescriptor:
    method: MethodDescriptor = proto.services_by_name["BatchService"].methods[0]
    return method


class _Queue:
    """The calls or replies that wait for the next message of a stream, by id."""

    def __init__(self, batch: Callable[[], Message]) -> None:
        self._batch = batch
        self._items: dict[int, tuple[dict[str, object], int]] = {}
        self._filled = asyncio.Event()
        self._is_busy = False  # The last message had several items.

    def put(self, id: int, size: int, fields: dict[str, object]) -> None:
        self._items[id] = fields, size
        self._filled.set()

    def discard(self, id: int) -> None:
        self._items.pop(id, None)

    async def take(self) -> Message:
        """Wait for an item; return a message with the first ones."""
        await self._wait_for_item()
        if self._is_busy:
            # The tasks that are about to run often add items. One more turn of the event loop
            # costs far less than one more message.
            await asyncio.sleep(0)
            await self._wait_for_item()  # All may have been discarded meanwhile.
        batch = self._batch()
        room = BATCH_SIZE
        for id in list(self._items):
            fields, size = self._items.pop(id)
            batch.items.add(**fields)
            room -= size
            if room <= 0:
                break
        self._is_busy = len(batch.items) > 1
        return batch

    async def _wait_for_item(self) -> None:
        while not self._items:
            self._filled.clear()
            await self._filled.wait()


class _Timer:
    """Fails a call when its timeout is over."""

    def __init__(self, reply: asyncio.Future[Message], timeout: Timeout) -> None:
        self._reply = reply
        self._timeout = timeout
        self._start(_seconds(timeout))

    def cancel(self) -> None:
        self._handle.cancel()

    def _start(self, seconds: float) -> None:
        self._handle = self._reply.get_loop().call_later(seconds, self._expire)

    def _expire(self) -> None:
        left = self._timeout() if callable(self._timeout) else 0
        if left > 0:
            self._start(left)
        elif not self._reply.done():
            error = failure(grpc.StatusCode.DEADLINE_EXCEEDED, "no answer in time")
            self._reply.set_exception(error)


class Stream:
    """The caller's side. It opens for a call or on request, and closes when it is idle.

    Args:
        channel: of grpc.aio, to the server. proto: the compiled .proto.
    """

    def __init__(self, channel: grpc.aio.Channel, proto: FileDescriptor) -> None:
        self._channel = channel
        self._method = _batch_method(proto)
        self._carried = set(proto.message_types_by_name["Call"].fields_by_name)
        self._queue = _Queue(message_factory.GetMessageClass(self._method.input_type))
        self._waiting: dict[int, asyncio.Future[Message]] = {}
        self._ids = itertools.count(1)
        self._task: asyncio.Task[None] | None = None
        self._greeted = asyncio.Event()  # It is also set when the task ends, with `_error`.
        self._error = failure(grpc.StatusCode.UNAVAILABLE, "the stream has ended")
        self._is_open = False
        self._is_used = False  # since _close_when_idle() last looked
        self._opening = 0  # callers that wait in open()
        self._missing_until = 0.0
        self.greeted_at = 0.0  # the monotonic time of the last greeting

    @property
    def is_missing(self) -> bool:
        """Whether the server has lately said that it has no such stream."""
        return time.monotonic() < self._missing_until

    async def open(self, timeout: float) -> None:
        """Wait until the stream is open or known to be missing; else raise AioRpcError."""
        self._is_used = True
        if self._is_open or self.is_missing:
            return
        if self._task and self._greeted.is_set():  # the last one is just ending
            await asyncio.wait([self._task])
        self._start()
        self._opening += 1
        try:
            await asyncio.wait_for(self._greeted.wait(), timeout)
        except TimeoutError:
            raise failure(grpc.StatusCode.DEADLINE_EXCEEDED, "no answer in time") from None
        finally:
            self._opening -= 1
        if not (self._is_open or self.is_missing):
            raise copy_of(self._error)

    async def close(self) -> None:
        """End the stream; its calls fail as UNAVAILABLE."""
        if self._task:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def call(
        self,
        method: str,
        request: Message,
        timeout: Timeout,
        alone: Callable[[int], Awaitable[Message]],
    ) -> Message:
        """Return the reply of a unary method, or raise AioRpcError as a call of it does.

        Args:
            alone: makes the call without the stream. It gets the size of the request, or that of
                the reply if the server has said that it is large.
        """
        size = request.ByteSize()
        if method not in self._carried or size > LARGE_REQUEST:
            return await alone(size)
        await self.open(_seconds(timeout))
        if not self._is_open:  # The server lacks it.
            return await alone(size)
        reply = await self._send(method, request, size, timeout)
        if reply.HasField(method):
            return getattr(reply, method)
        if not reply.large:
            code = _CODES.get(reply.code, grpc.StatusCode.UNKNOWN)
            raise failure(code, reply.details, reply.trailing_metadata.items())
        return await alone(reply.large)

    async def _send(self, method: str, request: Message, size: int, timeout: Timeout) -> Message:
        id = next(self._ids)
        reply = asyncio.get_running_loop().create_future()
        self._waiting[id] = reply
        self._queue.put(id, size, {"id": id, method: request})
        timer = _Timer(reply, timeout)
        try:
            return await reply
        finally:
            timer.cancel()
            self._queue.discard(id)
            del self._waiting[id]

    def _start(self) -> None:
        if not self._task:
            self._greeted = asyncio.Event()
            self._task = asyncio.create_task(self._run())
            self._task.add_done_callback(self._end)

    async def _run(self) -> None:
        open_stream = self._channel.stream_stream(
            path_of(self._method),
            message_factory.GetMessageClass(self._method.input_type).SerializeToString,
            message_factory.GetMessageClass(self._method.output_type).FromString,
        )
        stream: Any = open_stream()
        helpers = [asyncio.create_task(self._close_when_idle())]
        try:
            # Nothing is written before the greeting. A write to a stream that the server lacks
            # often fails as INTERNAL, which would hide that the call was not carried out.
            if await stream.read():
                self._is_open = True
                self.greeted_at = time.monotonic()
                self._greeted.set()
                helpers.append(asyncio.create_task(self._write(stream)))
            while self._is_open:
                replies = await stream.read()
                if not replies:
                    break
                for reply in replies.items:
                    waiting = self._waiting.get(reply.id)
                    if waiting and not waiting.done():
                        waiting.set_result(reply)
        finally:
            self._is_open = False
            stream.cancel()
            for helper in helpers:
                helper.cancel()

    def _end(self, task: asyncio.Task[None]) -> None:
        """Fail the calls of a stream that has ended."""
        error = None if task.cancelled() else task.exception()
        if not isinstance(error, grpc.aio.AioRpcError):
            error = failure(grpc.StatusCode.UNAVAILABLE, str(error or "the stream has ended"))
        if error.code() is grpc.StatusCode.UNIMPLEMENTED:
            self._missing_until = time.monotonic() + RECHECK_INTERVAL
        self._task = None
        self._error = copy_of(error)
        self._greeted.set()
        for waiting in self._waiting.values():
            if not waiting.done():
                waiting.set_exception(copy_of(error))

    async def _write(self, stream: Any) -> None:
        # If a write fails, the stream has ended, and the next read says why.
        with contextlib.suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):
            while True:
                batch = await self._queue.take()
                await stream.write(batch)

    async def _close_when_idle(self) -> None:
        while self._is_used or self._waiting or self._opening:
            self._is_used = False
            await asyncio.sleep(IDLE_TIMEOUT)
        self._is_open = False
        if self._task:
            self._task.cancel()


def copy_of(error: grpc.aio.AioRpcError) -> grpc.aio.AioRpcError:
    """Return a copy of an error: one that many callers raise would collect all their tracebacks."""
    return failure(error.code(), error.details() or "", error.trailing_metadata() or ())


# --- the server's side ---


def serve_batches(
    server: grpc.aio.Server, servicer: object, proto: FileDescriptor, paced: Collection[str] = ()
) -> None:
    """Add the stream to a server that is not started yet; its calls go to `servicer`.

    The streams take turns with calls of the `paced` methods. Otherwise a burst from many callers
    would hold up the event loop, and with it the server's heartbeats.
    """
    method = _batch_method(proto)
    turn = asyncio.Lock()
    replies = message_factory.GetMessageClass(method.output_type)

    async def answer(batches: AsyncIterator[Message], context: grpc.aio.ServicerContext) -> None:
        await _ServerStream(servicer, context, replies).run(batches, paced, turn)

    handler: Any = grpc.stream_stream_rpc_method_handler(
        answer,
        message_factory.GetMessageClass(method.input_type).FromString,
        replies.SerializeToString,
    )
    service = method.containing_service.full_name
    server.add_generic_rpc_handlers(
        [grpc.method_handlers_generic_handler(service, {method.name: handler})]
    )


def is_streamed(context: object) -> bool:
    """Tell by the context that a method has got whether its call came on a stream."""
    return isinstance(context, _ServerStream)


class _Aborted(Exception):
    """A method has refused its call; the arguments are those of `abort`."""


class _ServerStream:
    """One stream at the server. For the methods it stands in for the context of a unary call."""

    def __init__(
        self, servicer: object, context: grpc.aio.ServicerContext, replies: Callable[[], Message]
    ) -> None:
        self._servicer = servicer
        self._context = context
        self._replies = replies
        self._queue = _Queue(replies)
        self._tasks: set[asyncio.Task[None]] = set()
        self._numbers = itertools.count()  # the caller's ids may repeat
        self._unsent_replies = 0
        self._sent = asyncio.Event()
        self.peer = context.peer

    async def abort(
        self, code: grpc.StatusCode, details: str = "", trailing_metadata: Metadata = ()
    ) -> NoReturn:
        raise _Aborted(code, details, dict(trailing_metadata))

    async def run(
        self, batches: AsyncIterator[Message], paced: Collection[str], turn: asyncio.Lock
    ) -> None:
        """Answer until the caller ends the stream."""
        await self._context.write(self._replies())
        self._spawn(self._write())
        try:
            async for batch in batches:
                is_burst = len(batch.items) >= BURST
                for number, call in enumerate(batch.items):
                    if is_burst and number % SHARE == 0 and call.WhichOneof("request") in paced:
                        async with turn:
                            await asyncio.sleep(0)
                    await self._wait_until_unsent_below(MAX_UNSENT)
                    self._unsent_replies += 1
                    self._spawn(self._answer(call))
            await self._wait_until_unsent_below(1)
        finally:
            for task in self._tasks:  # as gRPC cancels a unary method whose caller has gone
                task.cancel()

    def _spawn(self, work: Any) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _wait_until_unsent_below(self, count: int) -> None:
        while self._unsent_replies >= count:
            self._sent.clear()
            await self._sent.wait()

    async def _write(self) -> None:
        # If a write fails, the caller has gone, and gRPC cancels run().
        with contextlib.suppress(grpc.aio.BaseError):
            while True:
                batch = await self._queue.take()
                await self._context.write(batch)
                self._unsent_replies -= len(batch.items)
                self._sent.set()

    async def _answer(self, call: Message) -> None:
        fields: dict[str, object]
        try:
            method = call.WhichOneof("request")
            if not method:  # The caller's .proto has a method that ours lacks.
                await self.abort(grpc.StatusCode.UNIMPLEMENTED, "no such method on the stream")
            handler = getattr(self._servicer, method)
            request = getattr(call, method)
            reply = await handler(request, self)
            size = reply.ByteSize()
            if size > LARGE_REPLY:  # Only its size is sent, and the caller asks again.
                fields = {"large": size}
                size = 0
            else:
                fields = {method: reply}
        except _Aborted as error:
            code, details, metadata = error.args
            size = len(details)
            fields = {"code": code.value[0], "details": details, "trailing_metadata": metadata}
        except Exception as error:
            _log.exception(
                "one call of a batch has failed because of a bug; its caller gets the status"
                " UNKNOWN, and the server goes on"
            )
            size = 0
            fields = {"code": grpc.StatusCode.UNKNOWN.value[0], "details": repr(error)}
        self._queue.put(next(self._numbers), size, {"id": call.id, **fields})
