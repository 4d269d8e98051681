# Shared, so that each lab runs alone: edit lab05_chord/chord_client/_calls.py, run `make copies`.
"""What both client libraries need: the .proto, connections, errors, and a thread for blocking use.

A library runs inside another program, so it does not use rpc.py and cli/. These are imported by
names that the program may have too, and they set up the whole process for a script.
"""

import asyncio
import concurrent.futures
import contextlib
import functools
import re
import shutil
import tempfile
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from pathlib import Path
from types import SimpleNamespace
from typing import Any, TypeVar

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool
from google.protobuf.descriptor import FileDescriptor
from google.protobuf.message_factory import GetMessageClass
from grpc_tools import protoc

from ._batches import Message, Stream, failure, path_of

T = TypeVar("T")

ATTEMPT_TIMEOUT = 2.0  # s for a connection, and for the reply to a small call
SLOW_RATE = 12_500  # bytes/s: a large call gets the time that it needs at 100 kbit/s
RETRY_INTERVALS = (0.01, 0.1)  # s before the second attempt; then doubled, up to the other value
MAX_IN_FLIGHT = 256  # operations of one client; further ones wait for their turn
CLOSED = "the client is closed"
# s in which gRPC reports the end of cancelled calls. Nothing public can be awaited for that, and a
# report to an event loop that is closed by then prints a traceback.
LAST_REPORTS = 0.02
_SILENCE = "no answer in time"
_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    ("grpc.use_local_subchannel_pool", 1),  # else a new channel may get a dead connection
    ("grpc.max_receive_message_length", -1),
    ("grpc.client_idle_timeout_ms", 10_000),
]


class OutcomeUnknown(Exception):
    """A write got no answer in time. It may have taken effect, may do so later, or never."""


def give_up(problem: str, may_be_done: bool) -> Exception:
    """Return the exception for an operation that gets no further attempt."""
    if may_be_done:
        return OutcomeUnknown(f"the write may or may not take effect ({problem})")
    return ConnectionError(problem)


@functools.cache
def compiled(filename: str) -> SimpleNamespace:
    """Return the messages of the lab's .proto and its DESCRIPTOR, as a `_pb2` module has them.

    They are in a pool of their own, since the program may have another .proto of this name.
    """
    with tempfile.TemporaryDirectory() as folder:
        # The compiler would read a ":" or "=" in the path of the lab's folder as a separator.
        shutil.copy(Path(__file__).parent.parent / filename, folder)
        out = Path(folder, "descriptors")
        if protoc.main(["protoc", f"-I{folder}", f"--descriptor_set_out={out}", filename]):
            raise ImportError(f"{filename} cannot be compiled")
        (file,) = descriptor_pb2.FileDescriptorSet.FromString(out.read_bytes()).file
    proto = descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString())
    classes = {name: GetMessageClass(kind) for name, kind in proto.message_types_by_name.items()}
    return SimpleNamespace(DESCRIPTOR=proto, **classes)


def check_address(address: str) -> str:
    """Return "host:port" as it is; raise ValueError for anything else."""
    form = r"(?:[\w.-]+|\[[\w:.%-]+\]):(\d{1,5})"
    match = re.fullmatch(form, address, re.ASCII) if isinstance(address, str) else None
    if not match or not 0 < int(match[1]) < 2**16:
        raise ValueError(f"expected host:port, such as 127.0.0.1:5000, not {address!r}")
    return address


def check_texts(key: str, value: str = "") -> int:
    """Return the bytes of a key and its value; raise TypeError or ValueError if they are none."""
    for text in (key, value):
        if not isinstance(text, str):
            raise TypeError(f"keys and values are str, not {type(text).__name__}")
    if not key:
        raise ValueError("the key is empty")
    return len(key.encode()) + len(value.encode())


def open_channel(address: str) -> grpc.aio.Channel:
    """Return a channel with a connection of its own, which is made on first use."""
    return grpc.aio.insecure_channel("dns:///" + address.replace("%", "%25"), options=_OPTIONS)


class Attempts:
    """The attempts at one operation: its deadline, and the pauses between them."""

    def __init__(self, deadline: float) -> None:
        self.deadline = deadline
        self.problem = _SILENCE  # with the last attempt
        self.may_be_done = False  # it is a write that a server may have got
        self._pause = RETRY_INTERVALS[0]

    @property
    def left(self) -> float:
        return self.deadline - time.monotonic()

    def note(self, address: str, error: grpc.aio.AioRpcError) -> None:
        """Keep the reason why an attempt has failed."""
        if self.left > 0 or self.problem == _SILENCE:  # else the deadline has cut it short
            self.problem = f"{address}: {' '.join((error.details() or error.code().name).split())}"

    async def pause(self) -> None:
        await asyncio.sleep(min(self._pause, self.left))
        self._pause = min(2 * self._pause, RETRY_INTERVALS[1])


class Connection:
    """The way to one server: a stream, and a second channel so that large calls do not block it."""

    def __init__(self, address: str, proto: FileDescriptor) -> None:
        self._channels = open_channel(address), open_channel(address)
        self._methods = {m.name: m for it in proto.services_by_name.values() for m in it.methods}
        self.stream = Stream(self._channels[0], proto)
        self.users = 0
        self.is_closed = False

    async def call(self, name: str, request: Message, attempts: Attempts) -> Message:
        """Call a unary method of the .proto; raise AioRpcError if there is no reply."""

        async def alone(size: int) -> Message:
            method = self._methods[name]
            send: Any = self._channels[1].unary_unary(
                path_of(method),
                type(request).SerializeToString,
                GetMessageClass(method.output_type).FromString,
            )
            timeout = min(ATTEMPT_TIMEOUT + size / SLOW_RATE, attempts.left)
            try:
                reply = await send(request, timeout=timeout)
            except asyncio.CancelledError:
                if not self.is_closed:  # gRPC raises it as well for the calls of a closed channel
                    raise
                reply = None
            if reply is None:  # also if it cannot be decoded
                raise failure(grpc.StatusCode.UNAVAILABLE, "no reply")
            return reply

        if self.is_closed:
            raise failure(grpc.StatusCode.UNAVAILABLE, CLOSED)
        return await self.stream.call(name, request, min(ATTEMPT_TIMEOUT, attempts.left), alone)

    async def close(self) -> None:
        self.is_closed = True
        await self.stream.close()
        for channel in self._channels:
            await channel.close()


class Connections:
    """The connections of one client, by address, and the time that its operations have.

    Args:
        timeout: s after which an operation gives up.
    """

    def __init__(self, proto: FileDescriptor, timeout: float) -> None:
        if not timeout > 0:
            raise ValueError(f"expected a timeout of more than 0 s, not {timeout!r}")
        self._proto, self._timeout = proto, timeout
        self._current: dict[str, Connection] = {}
        self._open: set[Connection] = set()  # also those that are replaced but still in use
        self._room = asyncio.Semaphore(MAX_IN_FLIGHT)
        self._progress = 0.0  # when an operation last succeeded
        self.is_closed = False

    def deadline(self, called: float) -> float:
        """Return when an operation gives up; it may wait for others as long as these succeed."""
        return max(called, self._progress) + self._timeout

    def note_progress(self) -> None:
        self._progress = time.monotonic()

    async def retry(self, attempt: Callable[[Attempts], Awaitable[T | None]]) -> T:
        """Wait for an operation's turn, and make attempts until one returns something."""
        called = time.monotonic()
        async with self._room:
            attempts = Attempts(self.deadline(called))
            while attempts.left > 0 and not self.is_closed:
                if (result := await attempt(attempts)) is not None:
                    self.note_progress()
                    return result
        raise give_up(CLOSED if self.is_closed else attempts.problem, attempts.may_be_done)

    @contextlib.asynccontextmanager
    async def to(self, address: str, attempts: Attempts) -> AsyncIterator[Connection]:
        """Yield a connection on which a server has answered; nothing has been sent before that.

        After an AioRpcError the next attempt gets a new connection: this one may have died without
        a word, or may wait before it connects again.
        """
        if self.is_closed:
            raise failure(grpc.StatusCode.UNAVAILABLE, CLOSED)
        if not (connection := self._current.get(address)):
            connection = self._current[address] = Connection(address, self._proto)
            self._open.add(connection)
        connection.users += 1
        try:
            await connection.stream.open(min(ATTEMPT_TIMEOUT, attempts.left))
            yield connection
        except grpc.aio.AioRpcError as error:
            attempts.note(address, error)
            if self._current.get(address) is connection:
                del self._current[address]
            raise
        finally:
            connection.users -= 1
            if not connection.users and self._current.get(address) is not connection:
                await connection.close()
                self._open.discard(connection)

    async def close(self) -> None:
        """Close all; operations that are in flight fail."""
        self.is_closed = True
        while self._open:
            await self._open.pop().close()
        await asyncio.sleep(LAST_REPORTS)


class Background:
    """An event loop in a thread of its own, for callers that block."""

    def __init__(self) -> None:
        self._loop = asyncio.new_event_loop()
        self._loop.set_exception_handler(_report)
        self._lock = threading.Lock()
        self._unfinished: set[concurrent.futures.Future[Any]] = set()
        self._is_closed = False
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def submit(self, work: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        """Begin work, in the order of these calls; raise ConnectionError after close()."""
        with self._lock:
            if self._is_closed:
                work.close()
                raise ConnectionError(CLOSED)
            future = asyncio.run_coroutine_threadsafe(work, self._loop)
            self._unfinished.add(future)
        future.add_done_callback(self._unfinished.discard)
        return future

    def wait_for(self, work: Coroutine[Any, Any, T]) -> T:
        """Do work, and return its result."""
        future = self.submit(work)
        try:
            return future.result()
        except KeyboardInterrupt:
            future.cancel()
            raise

    def close(self, last: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Do a last piece of work, which makes all other work end; then end the thread."""
        with self._lock:
            if self._is_closed:
                return
            self._is_closed = True
        asyncio.run_coroutine_threadsafe(last(), self._loop).result()
        concurrent.futures.wait([it for it in self._unfinished.copy() if not it.done()])
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()


def _report(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Log an error, but not that another loop has taken gRPC's wake-up (grpc/grpc issue 25364)."""
    if not isinstance(context.get("exception"), BlockingIOError):
        loop.default_exception_handler(context)
