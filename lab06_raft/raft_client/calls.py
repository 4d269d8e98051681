# Shared, so that each lab runs alone: edit lab05_chord/chord_client/calls.py, run `make copies`.
"""What both client libraries need: the .proto, connections, retries and errors.

A library runs inside another program, so it does not use network/rpc.py and cli/. These are
imported by names that the program may have too, and they set up the whole process for a script.
"""

import asyncio
import contextlib
import functools
import math
import os
import re
import shutil
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import grpc
from google.protobuf import descriptor_pool, message_factory
from google.protobuf.descriptor import FileDescriptor

from .batches import LARGE_REQUEST, Message, Stream, copy_of, failure, path_of
from .thread import channels, now

# gRPC's own resolver waits for a silent name server even if the hosts file has the name. There is
# no such option for a single channel.
os.environ.setdefault("GRPC_DNS_RESOLVER", "native")
# gRPC's fork handlers do not cover grpc.aio: beside an open channel, the threads that they restart
# often crash the child, even one that makes no call.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")

CLOSED = "the client is closed"
ATTEMPT_TIMEOUT = 2.0  # s for a connection, and for the reply to a small call
SLOW_RATE = 12_500  # bytes/s: a large call gets the time that it needs at 100 kbit/s
RETRY_INTERVALS = (0.01, 0.1)  # s before the second attempt; then doubled, up to the other value
MAX_IN_FLIGHT = 256  # operations of one client; further ones wait for their turn
BULK_SIZE = 64_000  # bytes; larger calls take turns, since sharing a slow link makes all late
MAX_LARGE = 4  # calls in flight to one server that are smaller, but too large for its stream
# s in which gRPC reports the end of cancelled calls. Nothing public can be awaited for that, and a
# report to an event loop that is closed by then prints a traceback.
LAST_REPORTS = 0.02
_SAME_MOMENT = 0.01  # s
_SILENCE = "no answer in time"
_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    ("grpc.use_local_subchannel_pool", 1),  # else a new channel may get a dead connection
    ("grpc.max_receive_message_length", -1),
    ("grpc.client_idle_timeout_ms", 10_000),
]


class OutcomeUnknown(Exception):
    """A write got no answer in time. It may have taken effect, may do so later, or never."""


def give_up(problem: str, may_be_done: bool, cause: grpc.RpcError | None = None) -> Exception:
    """Return the exception for an operation that gets no further attempt."""
    error: Exception = ConnectionError(problem)
    if may_be_done:
        error = OutcomeUnknown(f"the write may or may not take effect ({problem})")
    error.__cause__ = cause
    return error


@functools.cache
def compiled(filename: str) -> SimpleNamespace:
    """Return the messages of the lab's .proto and its DESCRIPTOR, as a `_pb2` module has them.

    They are in a pool of their own, since the program may have another .proto of this name.
    Threads that call this at once may get different pools, so a client must call it only once.
    """
    # Not at the top: the scripts import this module too, and they have stubs.
    from google.protobuf.descriptor_pb2 import FileDescriptorSet
    from grpc_tools import protoc

    with tempfile.TemporaryDirectory() as folder:
        # The compiler would read a ":" or "=" in the path of the lab's folder as a separator.
        shutil.copy(Path(__file__).parent.parent / filename, folder)
        out = Path(folder, "descriptors")
        if protoc.main(["protoc", f"-I{folder}", f"--descriptor_set_out={out}", filename]):
            raise ImportError(f"{filename} cannot be compiled")
        (file,) = FileDescriptorSet.FromString(out.read_bytes()).file
    proto = descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString())
    kinds = proto.message_types_by_name.items()
    classes = {name: message_factory.GetMessageClass(kind) for name, kind in kinds}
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
    channel = grpc.aio.insecure_channel("dns:///" + address.replace("%", "%25"), options=_OPTIONS)
    channels.add(channel)
    return channel


class Attempts:
    """The attempts at one operation: its deadline, and the pauses between them."""

    def __init__(self, timeout: float = math.inf, since: float = 0.0) -> None:
        self._timeout = timeout
        self.since = since  # when the operation began, or the last one ahead of it succeeded
        self.queued = 0.0  # when it first turned to a server, which gives its place among others
        self.problem = _SILENCE  # why the last attempt has failed
        self.cause: grpc.aio.AioRpcError | None = None  # of that, if a call has failed
        self.may_be_done = False  # it is a write that a server may have got
        self.timed_out: set[str] = set()  # the servers that have not answered an attempt in time
        self.allowed = ATTEMPT_TIMEOUT  # s for the present attempt
        self._pause = RETRY_INTERVALS[0]

    @property
    def left(self) -> float:
        return self.since + self._timeout - now()

    def countdown(self, size: int = 0) -> Callable[[], float]:
        """Return a function that tells the seconds left for a call of `size` bytes, sent now."""
        sent = now()
        allowed = self.allowed + size / SLOW_RATE

        def left() -> float:
            deadline = max(sent, self.since) + allowed
            return min(deadline - now(), self.left)

        return left

    def note(self, address: str, error: grpc.aio.AioRpcError) -> None:
        """Keep the reason why an attempt has failed."""
        if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
            self.timed_out.add(address)
        if self.left > 0 or self.problem == _SILENCE:  # else the deadline has cut it short
            reason = error.details() or error.code().name
            if error.code() is grpc.StatusCode.UNIMPLEMENTED:
                reason = "it lacks this call (UNIMPLEMENTED), so it may have another .proto"
            one_line = " ".join(reason.split())
            self.problem = f"{address}: {one_line}"
            self.cause = copy_of(error)  # Its traceback would keep a channel alive.

    def note_problem(self, problem: str) -> None:
        """Keep a reason other than a failed call."""
        self.problem = problem
        self.cause = None

    async def pause(self) -> None:
        await asyncio.sleep(min(self._pause, self.left))
        self._pause = min(2 * self._pause, RETRY_INTERVALS[1])


async def within(left: Callable[[], float], call: Awaitable[Message]) -> Message:
    """Await a unary call while time is left; a deadline of gRPC's could not be moved."""
    task = asyncio.ensure_future(call)
    try:
        while not task.done():
            if left() <= 0:
                raise failure(grpc.StatusCode.DEADLINE_EXCEEDED, _SILENCE)
            await asyncio.wait([task], timeout=left())
    finally:
        task.cancel()
    # gRPC cancels the calls of a closed channel, and gives None for a reply that it cannot decode.
    if task.cancelled() or task.result() is None:
        raise failure(grpc.StatusCode.UNAVAILABLE, "no reply")
    return task.result()


class Connection:
    """The link to one server: a stream, and a second channel so that no large call blocks it."""

    def __init__(self, address: str, proto: FileDescriptor) -> None:
        self._address = address
        self._stream_channel = open_channel(address)
        self.channel = open_channel(address)  # for the calls that are not on the stream
        services = proto.services_by_name.values()
        self._methods = {method.name: method for service in services for method in service.methods}
        self.stream = Stream(self._stream_channel, proto)
        self._bulk = asyncio.Semaphore(1)
        self._large = asyncio.Semaphore(MAX_LARGE)
        self.users = 0
        self.heard = 0.0  # when the last reply came
        self.silent_since = math.inf  # when the first attempt after that began, if it was cancelled
        self.is_closed = False

    async def call(self, name: str, request: Message, attempts: Attempts) -> Message:
        """Call a unary method of the .proto; raise AioRpcError if there is no reply."""
        if self.is_closed:
            raise failure(grpc.StatusCode.UNAVAILABLE, CLOSED)

        async def alone(size: int) -> Message:
            return await within(attempts.countdown(size), self._call_alone(name, request, size))

        reply = await self.stream.call(name, request, attempts.countdown(), alone)
        self.heard = now()
        self.silent_since = math.inf
        return reply

    async def call_alone(self, name: str, request: Message, attempts: Attempts) -> Message:
        """Make a small call on the second channel, which otherwise has only the large ones."""
        return await within(attempts.countdown(), self._call_alone(name, request, size=0))

    async def _call_alone(self, name: str, request: Message, size: int) -> Message:
        turn: contextlib.AbstractAsyncContextManager[None]
        if size > BULK_SIZE:
            turn = self._bulk
        elif size > LARGE_REQUEST:
            turn = self._large
        else:
            turn = contextlib.nullcontext()
        async with turn:
            if self.is_closed:
                return None
            method = self._methods[name]
            send: Any = self.channel.unary_unary(
                path_of(method),
                type(request).SerializeToString,
                message_factory.GetMessageClass(method.output_type).FromString,
            )
            return await send(request)

    async def reopen_channel(self) -> None:
        """Replace the second channel, whose calls fail; the stream stays."""
        old_channel = self.channel
        self.channel = open_channel(self._address)
        await old_channel.close()

    async def close(self) -> None:
        self.is_closed = True
        await self.stream.close()
        await self._stream_channel.close()
        await self.channel.close()


class Connections:
    """A client's connections, and the time that its operations have.

    Args:
        messages: of the lab's .proto. timeout: s after which an operation gives up.
        retry_timeout: s for an attempt at a server where the operation has timed out before.
    """

    def __init__(
        self, messages: SimpleNamespace, timeout: float, retry_timeout: float = ATTEMPT_TIMEOUT
    ) -> None:
        if not timeout > 0:
            raise ValueError(f"expected a timeout of more than 0 s, not {timeout!r}")
        self.messages = messages
        self.timeout = timeout
        self._retry_timeout = retry_timeout
        self._current: dict[str, Connection] = {}  # by address
        self._open: set[Connection] = set()  # also those that are replaced but still in use
        self._turns = asyncio.Semaphore(MAX_IN_FLIGHT)
        self._in_flight: set[Attempts] = set()
        self._progress = 0.0  # when an operation last succeeded
        # The last restart of timeouts: its time, and the lowest `queued` that it has covered.
        self._restarted = -math.inf, 0.0
        self.is_closed = False

    def is_current(self, address: str, connection: Connection) -> bool:
        """Tell whether a connection is neither dropped, nor has had a call that failed."""
        return self._current.get(address) is connection

    @contextlib.contextmanager
    def queued(self, attempts: Attempts) -> Iterator[None]:
        """Have the timeout of an operation restarted whenever one ahead of it succeeds."""
        self._in_flight.add(attempts)
        try:
            yield
        finally:
            self._in_flight.remove(attempts)

    def note_progress(self, done: Attempts) -> None:
        """Restart the timeouts of the operations that were queued behind one that has succeeded.

        Those ahead of it get no more time: in a busy client they would never give up.
        """
        self._progress = now()
        done.since = self._progress
        restarted_at, queued_from = self._restarted
        if self._progress - restarted_at < _SAME_MOMENT and done.queued >= queued_from:
            return  # An earlier reply of the same message has restarted them all.
        self._restarted = self._progress, done.queued
        for other in self._in_flight:
            if other.queued >= done.queued:
                other.since = self._progress

    async def retry[T](self, attempt: Callable[[Attempts], Awaitable[T | None]]) -> T:
        """Wait for an operation's turn, and make attempts until one returns something."""
        called = now()
        async with self._turns:
            attempts = Attempts(self.timeout, max(called, self._progress))
            with self.queued(attempts):
                while attempts.left > 0 and not self.is_closed:
                    result = await attempt(attempts)
                    if result is not None:
                        self.note_progress(attempts)
                        return result
        if self.is_closed:
            attempts.note_problem(CLOSED)
        raise give_up(attempts.problem, attempts.may_be_done, attempts.cause)

    @contextlib.asynccontextmanager
    async def to(self, address: str, attempts: Attempts) -> AsyncIterator[Connection]:
        """Yield a connection on which a server has answered; nothing has been sent before that.

        After an AioRpcError the next attempt gets a new connection: this one may have died
        silently, or may back off before it reconnects. The waits of cancelled attempts add up to
        a timeout too, or else callers that all give up early would stay with a stopped server.
        """
        if self.is_closed:
            raise failure(grpc.StatusCode.UNAVAILABLE, CLOSED)
        connection = self._current.get(address)
        if not connection:
            connection = Connection(address, self.messages.DESCRIPTOR)
            self._current[address] = connection
            self._open.add(connection)
        connection.users += 1
        began = now()
        attempts.queued = attempts.queued or began
        attempts.allowed = self._retry_timeout if address in attempts.timed_out else ATTEMPT_TIMEOUT
        try:
            if began - connection.silent_since > ATTEMPT_TIMEOUT:
                raise failure(grpc.StatusCode.DEADLINE_EXCEEDED, _SILENCE)
            await connection.stream.open(min(attempts.allowed, attempts.left))
            yield connection
        except asyncio.CancelledError:
            if connection.heard <= began:
                connection.silent_since = min(connection.silent_since, began)
            raise
        except grpc.aio.AioRpcError as error:
            attempts.note(address, error)
            if self.is_current(address, connection):
                del self._current[address]
            raise
        finally:
            connection.users -= 1
            await self._close_if_unused(address, connection)

    async def drop(self, address: str) -> None:
        """Have the next attempt at an address connect anew; the calls in flight go on.

        This is for a connection that works, but leads to the wrong server. gRPC keeps the IP
        address that a name had, also when it reconnects, whereas a new channel looks the name up.
        """
        if connection := self._current.pop(address, None):
            await self._close_if_unused(address, connection)

    async def reopen_channel(self, address: str) -> None:
        """Do as `drop`, but only for the calls that are not on the stream."""
        if connection := self._current.get(address):
            await connection.reopen_channel()

    async def _close_if_unused(self, address: str, connection: Connection) -> None:
        if not connection.users and not self.is_current(address, connection):
            await connection.close()
            self._open.discard(connection)

    async def close(self) -> None:
        """Close all; operations that are in flight fail."""
        self.is_closed = True
        self._current.clear()
        for connection in list(self._open):
            await connection.close()
        self._open.clear()  # gRPC keeps its threads as long as a channel object exists.
        await asyncio.sleep(LAST_REPORTS)
