"""How a client keeps its writes in order.

A client is one session (see core/state_machine.py), and has one request with writes in flight.
Writes that come meanwhile go with the next. The leader appends those of a request in one step, so a
log never has one of them without those before it, and the commit of the last proves that of all. A
retry repeats their sequence numbers: what is done is skipped, and gets its first result.

The servers keep only the latest sessions. To tell a new session from a forgotten one, a request
names an index that was committed before its first attempt.
"""

import asyncio
import contextlib
import math
import secrets
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field

import grpc

from .batches import Message
from .calls import CLOSED, Attempts, Connection, Connections, give_up
from .contract import MAX_RESULTS, UNKNOWN_COMMAND
from .gathering import Gathering
from .identity import ask_status
from .leader import Leader, is_put_off
from .thread import now

REQUEST_SIZE = 32_000  # bytes of keys and values after which a request ends
SINCE_INTERVAL = 1.0  # s without a commit after which a session asks for the commit index
# The versions that a write needs on the servers, as in core/versions.py. A cluster that refuses one
# may still take the lower ones.
_PLAIN = 0
_SWAP = 1
_ADDED = 2  # any command that you have added


def _version_for(more: dict[str, object]) -> int:
    """Return the version that a write with these further fields needs."""
    if not more:
        return _PLAIN
    if more.keys() <= {"compares", "expected", "deletes"}:
        return _SWAP
    return _ADDED


class Refused(Exception):
    """The cluster may have a server that does not know a command. Nothing was appended."""

    def __init__(self, reason: str | None, may_pass: bool = False) -> None:
        super().__init__(reason)
        self.may_pass = may_pass  # That server has only not answered yet.


@contextlib.contextmanager
def refusals() -> Iterator[None]:
    """Raise Refused in place of the errors that mean it."""
    try:
        yield
    except grpc.aio.AioRpcError as error:
        if error.code() is grpc.StatusCode.UNIMPLEMENTED:
            raise Refused(UNKNOWN_COMMAND) from None
        if error.code() is grpc.StatusCode.FAILED_PRECONDITION:
            raise Refused(error.details(), is_put_off(error)) from None
        raise


@dataclass
class _Write:
    """A write, until it is committed or given up."""

    key: str
    value: str
    size: int
    more: dict[str, object]  # the further fields of its Entry; a plain write has none
    version: int  # that it needs
    done: asyncio.Future[bool]
    called: float = field(default_factory=now)
    may_be_done: bool = False
    timer: asyncio.TimerHandle | None = None

    def as_unary_call(self) -> tuple[str, dict[str, object]]:
        """Return the method that takes this write alone, and its fields beside key and session."""
        if self.more.get("compares"):
            value = None if self.more["deletes"] else self.value
            return "CompareAndSet", {"expected": self.more["expected"], "value": value}
        if self.more:
            return "Delete", {}
        return "SetVal", {"value": self.value}

    def fail(self, problem: str, cause: grpc.RpcError | None = None) -> None:
        if not self.done.done():
            self.done.set_exception(give_up(problem, self.may_be_done, cause))


class Session:
    """The writes of a client, which are committed in the order of their calls."""

    def __init__(self, leader: Leader, connections: Connections, upgrade_timeout: float) -> None:
        self._upgrade_timeout = upgrade_timeout
        self._leader = leader
        self._connections = connections
        self._messages = connections.messages
        self._id = 0  # The first write draws it, so that forks of an unused client differ.
        self._sent: deque[_Write] = deque()  # a leader may have appended them
        self._sequence = 1  # of the first of those; the others follow without a gap
        self._since = 0  # an index that was committed before they were sent
        self._since_told = -math.inf  # when a server has told it
        self._refused_from = math.inf  # when the refusals began
        self._version = _PLAIN  # of the latest request
        self._is_full = False  # It had no room for a further write.
        self._unsent: deque[_Write] = deque()
        self._gathering = Gathering()
        self._attempts = Attempts()  # each write has its own deadline
        self._oldest = Attempts()  # the place of the oldest write among the client's operations
        self._task: asyncio.Task[None] | None = None

    async def write(self, key: str, value: str, size: int, more: dict[str, object]) -> bool:
        """Queue a write with `more` fields of the .proto's Entry, and wait for its result."""
        if not self._id:
            self._id = secrets.randbits(62) + 1
        done = asyncio.get_running_loop().create_future()
        write = _Write(key, value, size, more, _version_for(more), done)
        self._unsent.append(write)
        self._gathering.note_write()
        self._watch(write)
        if not self._task or self._task.done():
            self._task = asyncio.create_task(self._run())
        try:
            return await write.done
        finally:
            if write.timer:
                write.timer.cancel()

    async def close(self) -> None:
        """Give up all writes."""
        for write in (*self._sent, *self._unsent):
            write.fail(CLOSED)
        if self._task and self._task.cancel():
            await asyncio.wait([self._task])
        self._task = None  # Its traceback would keep a channel alive.

    def _watch(self, write: _Write) -> None:
        """Give a write up at its deadline, which moves while earlier operations succeed."""
        since = max(write.called, self._oldest.since)
        left = since + self._connections.timeout - now()
        if left > 0:
            write.timer = write.done.get_loop().call_later(left, self._watch, write)
        else:
            write.fail(self._attempts.problem, self._attempts.cause)

    async def _run(self) -> None:
        with self._connections.queued(self._oldest):
            await self._send_queued()

    async def _send_queued(self) -> None:
        while self._drop_finished():
            await self._gathering.wait()
            writes = self._sent or self._unsent
            self._oldest.queued = writes[0].called
            address = self._leader.address
            if self._leader.is_out_of_reach:  # A timeout in mid-call would leave a write unknown.
                await self._leader.replace(address, self._attempts)
                continue
            try:
                async with self._connections.to(address, self._attempts) as server:
                    await self._renew_since(server)
                    if not self._drop_finished():
                        return
                    send = self._send_one if server.stream.is_missing else self._send_all
                    began = now()
                    reply = await send(server)
            except grpc.aio.AioRpcError as error:
                await self._leader.replace(address, self._attempts, error)
                continue
            except Refused as refusal:
                await self._on_refusal(f"{address}: {refusal}", refusal.may_pass)
                continue
            if reply.success:
                self._expect_writes(now() - began)
                self._commit(reply)
            else:
                await self._leader.replace(address, self._attempts)

    async def _renew_since(self, server: Connection) -> None:
        is_needed = not (self._sent or server.stream.is_missing)  # `_send_one` names no index.
        if is_needed and now() - self._since_told > SINCE_INTERVAL:
            request = self._messages.StatusRequest(at_once=True)
            reply = await ask_status(server, request, self._attempts)
            self._since = reply.state.commit_index if reply else 0
            self._since_told = now()

    async def _on_refusal(self, problem: str, may_pass: bool) -> None:
        """Pause before a retry, or give up the refused writes.

        Other writes cannot overtake them. So these wait for a starting server only once, and not
        again behind each further refused write.
        """
        self._attempts.note_problem(problem)
        refused = [write for write in self._unsent if write.version >= self._version]
        if any(write.version >= self._version for write in self._sent):
            refused += self._sent  # Their numbers have no gap, so none can be retried alone.
        self._refused_from = min(self._refused_from, now())
        began = [write.called for write in refused]
        if any(write.version < self._version for write in self._unsent):
            began.append(self._refused_from)
        has_time = all(now() - time < self._upgrade_timeout for time in began)
        if may_pass and has_time:
            await self._attempts.pause()
        else:
            for write in refused:
                write.fail(problem)

    def _drop_finished(self) -> bool:
        """Forget the first writes as far as no caller waits for them; tell whether any is left."""
        while self._sent and self._sent[0].done.done():
            self._sent.popleft()
            self._sequence += 1
        while self._unsent and self._unsent[0].done.done():
            self._unsent.popleft()
        return bool(self._sent or self._unsent)

    def _take(self, count: int) -> int:
        """Add unsent writes to the request until it has `count`; return how many it had before."""
        before = len(self._sent)
        size = sum(write.size for write in self._sent)
        while self._unsent and len(self._sent) < count and size < REQUEST_SIZE:
            write = self._unsent.popleft()
            if not write.done.done():
                write.may_be_done = True
                self._sent.append(write)
                size += write.size
        self._is_full = len(self._sent) >= count or size >= REQUEST_SIZE
        self._version = max((write.version for write in self._sent), default=_PLAIN)
        return before

    def _put_back(self, before: int) -> None:
        """Undo `_take`, because the server has appended nothing."""
        while len(self._sent) > before:
            write = self._sent.pop()
            write.may_be_done = False
            self._unsent.appendleft(write)

    async def _send_all(self, server: Connection) -> Message:
        before = self._take(MAX_RESULTS)
        # Execute takes plain writes too, but the leader needs longer to decode them.
        method = "SetVals" if self._version == _PLAIN else "Execute"
        kind = getattr(self._messages, f"{method}Request")
        request = kind(
            client_id=self._id, sequence=self._sequence, retry=before > 0, since=self._since
        )
        for write in self._sent:
            request.values.add(key=write.key, value=write.value, **write.more)
        reply = await self._call(server, method, request, before)
        if reply.success:
            self._since = reply.commit_index
            self._since_told = now()
        if not reply.asked_as_leader:
            self._put_back(before)
        if reply.forgotten:
            for write in self._sent:
                write.fail("the cluster can no longer recognise a retry")
        return reply

    async def _send_one(self, server: Connection) -> Message:
        """Write as the prompt does, one command at a time, to a server without the stream.

        That is one behind `labs cluster --watch`, or a plain solution, which knows only a
        session's last write.
        """
        if any(write.version == _ADDED for write in self._sent or [self._unsent[0]]):
            return await self._send_all(server)  # No other RPC takes it.
        while len(self._sent) > 1:
            self._sent.popleft().fail("the new leader takes no batches, and cannot tell")
            self._sequence += 1
        before = self._take(1)
        write = self._sent[0]
        method, fields = write.as_unary_call()
        kind = getattr(self._messages, f"{method}Request")
        request = kind(key=write.key, client_id=self._id, sequence=self._sequence, **fields)
        request.forwarded = True  # so that a follower refuses it, and the client finds the leader
        reply = await self._call(server, method, request, before)
        swapped = [reply.swapped] if write.more else []
        return self._messages.SetValsReply(success=reply.success, swapped=swapped)

    async def _call(self, server: Connection, method: str, request: Message, old: int) -> Message:
        """Send a request; if it is refused, put back all but the `old` writes of earlier ones."""
        try:
            if self._version == _PLAIN:  # Every server knows it.
                return await server.call(method, request, self._attempts)
            with refusals():
                return await server.call(method, request, self._attempts)
        except (Refused, grpc.aio.AioRpcError) as error:
            if isinstance(error, Refused) or is_put_off(error):
                self._put_back(old)
            raise

    def _expect_writes(self, seconds: float) -> None:
        """Expect the callers of a committed request back, unless more would not have fitted."""
        expected = 0 if self._is_full else len(self._sent)
        self._gathering.note_commit(expected, len(self._unsent), seconds)

    def _commit(self, reply: Message) -> None:
        self._connections.note_progress(self._attempts)
        self._oldest.since = now()
        self._attempts = Attempts()
        for write in self._sent:
            result = True
            if write.more:
                result = reply.swapped.pop(0)
                self._refused_from = math.inf
            if not write.done.done():
                write.done.set_result(result)
