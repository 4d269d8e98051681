"""The other servers: the calls to them, and the core's values as messages and back."""

import asyncio
import contextlib
import functools
import itertools
import logging
from typing import Any

from core import protocol
from core.raft import ELECTION_TIMEOUT_RANGE

from . import rpc
from .encoding import decode, encode
from .link import Link, messages, services  # noqa: F401  (the last is for the other modules)
from .parts import APPEND_TIMEOUT, SLOWEST_LINK, Pace
from .rpc import grpc  # not `import grpc`: rpc first silences its log

logger = logging.getLogger(__name__)

VOTE_TIMEOUT = ELECTION_TIMEOUT_RANGE[1]  # s: a later vote does not count any more

LARGE = 32_000  # bytes: such messages have a connection of their own, and delay no heartbeat
# A peer pings an idle connection once a second, the shortest interval that rpc.py allows. So a ping
# that comes slightly early must not close the connection.
SERVER_OPTIONS = [*rpc.SERVER_OPTIONS, ("grpc.http2.max_ping_strikes", 0)]


class Peer:
    """The calls to another server."""

    def __init__(self, address: str):
        self.link: Any = Link(address)  # A node replaces it by a checked one, see peer_checks.py.
        self.is_muted = False  # while this server is suspended, no further part goes out
        self.slowdown = 1.0  # of this server: it stretches the calls' timeouts, see serving/node.py
        # For the next AppendEntries: `known` and `older_followers` of core/versions.py.
        self.own_versions: tuple[dict[int, int], ...] = {}, {}
        self.its_versions, self.its_directories = "", ""  # as it replies
        self._pace = Pace()
        self._request_ids = itertools.count()
        self._address = address
        self._answers = True  # whether the last call got a reply

    async def ask(self, request, directories: str = "", digest: str = ""):
        """Send a request of the core; return its reply, None if none has come.

        The other arguments come from core/guard.py.
        """
        if is_append := isinstance(request, protocol.AppendEntriesRequest):
            versions = tuple(map(protocol.versions_to_text, self.own_versions))
            message = _copy(_append_message(request, versions, directories, digest))
        else:
            message = to_message(request)
            message.directories = directories
        if isinstance(request, protocol.RequestVoteRequest):
            call = self.link.call("RequestVote", message, VOTE_TIMEOUT * self.slowdown)
        else:
            send = self._send if self._pace.fits(message.ByteSize()) else self._send_in_parts
            call = send("AppendEntries" if is_append else "InstallSnapshot", message)
        return await self._answer(call, self._read_reply)

    def _read_reply(self, reply: Any) -> tuple:
        if not isinstance(reply, messages.RequestVoteReply):
            self.its_versions = reply.others_upgraded
        if isinstance(reply, messages.AppendEntriesReply):
            self._pace.slack = reply.slack
        self.its_directories = reply.directories
        return from_message(reply)

    async def set_value(self, request, timeout: float):
        """Pass a client's SetVal, CompareAndSet or Delete on; return the reply, or None."""
        message = type(request)(forwarded=True)
        message.MergeFrom(request)
        method = type(request).__name__.removesuffix("Request")
        is_large = message.ByteSize() > LARGE
        return await self._answer(self.link.call(method, message, timeout, is_large))

    async def get_value(self, request: Any, timeout: float) -> Any:
        """Pass a client's GetVal on; return the reply, which may be large, or None."""
        return await self._answer(self.link.call("GetVal", _copy(request), timeout, is_large=True))

    async def _send(self, method: str, message):
        """Make one of a leader's calls, and let the pace learn from it; None if it is muted."""
        if self.is_muted:
            return None
        size, now = message.ByteSize(), asyncio.get_running_loop().time
        begun, timeout = now(), APPEND_TIMEOUT * self.slowdown + size / SLOWEST_LINK
        try:
            reply = await self.link.call(method, message, timeout, is_large=size > LARGE)
        except grpc.aio.AioRpcError:
            self._pace.failed()
            raise
        if reply:
            self._pace.answered(size, now() - begun - reply.delay)
        return reply

    async def _send_in_parts(self, method: str, message):
        """Do as `_send`, one part after the other (see parts.py)."""
        data = message.SerializeToString()
        part = messages.Part(
            term=message.term,
            leader_id=message.leader_id,
            request_id=next(self._request_ids),
            is_snapshot=method == "InstallSnapshot",
        )
        while not part.done:
            end = part.offset + self._pace.part_size
            part.data, part.done = data[part.offset : end], end >= len(data)
            try:
                reply = await self._send("SendPart", part)
            except grpc.aio.AioRpcError as error:
                if error.code() is not grpc.StatusCode.UNIMPLEMENTED:
                    raise
                return await self._send(method, message)  # A plain solution lacks SendPart.
            if reply is None:
                return None
            part.offset = end
        return reply.snapshot if part.is_snapshot else reply.entries

    async def _answer(self, call, convert=lambda reply: reply):
        """Return the reply of a call, or None if there is none."""
        reply = None
        with contextlib.suppress(grpc.aio.AioRpcError):
            reply = await call  # None, too, if it cannot be read as a message
            reply = reply and convert(reply)
        if self._answers != (reply is not None):
            self._answers = reply is not None
            logger.info("%s %s", self._address, "answers" if self._answers else "does not answer")
        return reply


def to_message(value):
    """Return the message of raft.proto for a request or reply of the core."""
    fields = value._asdict()
    if isinstance(value, protocol.AppendEntriesRequest):
        fields["entries"] = map(encode, value.entries)
    elif isinstance(value, protocol.InstallSnapshotRequest):
        fields["values"] = [{"key": k, "value": v} for k, v in value.values]
        names = "client_id", "sequence", "results"
        fields["sessions"] = [dict(zip(names, each, strict=False)) for each in value.sessions]
    return getattr(messages, type(value).__name__)(**fields)


def from_message(message):
    """Return the core's request or reply for a message of raft.proto."""
    kind = getattr(protocol, type(message).__name__)
    fields = {name: getattr(message, name) for name in kind._fields}
    if kind is protocol.AppendEntriesRequest:
        fields["entries"] = tuple(map(decode, message.entries))
    elif kind is protocol.InstallSnapshotRequest:
        fields["values"] = tuple((value.key, value.value) for value in message.values)
        fields["sessions"] = tuple(map(_session, message.sessions))
    return kind(**fields)


@functools.lru_cache(maxsize=1)  # Followers that keep up get the same request, one after the other.
def _append_message(request: tuple, versions: tuple, directories: str, digest: str) -> Any:
    message = to_message(request)
    message.upgraded, message.older = versions
    message.directories, message.digest = directories, digest
    return message


def _copy(message: Any) -> Any:
    """Return a message for one call, since the link writes its addressee into it."""
    copy = type(message)()
    copy.CopyFrom(message)
    return copy


def _session(session: Any) -> tuple[int, int] | tuple[int, int, bytes]:
    fields = session.client_id, session.sequence
    return (*fields, session.results) if session.results else fields
