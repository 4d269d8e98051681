"""The calls to another server. Each passes three layers, and fails with link.CallFailed:

Peer           makes the message, and splits it if it is too large for a slow link
CheckedLink    lets it go only to the right process (checked_link.py)
Link           carries it by gRPC (link.py)
"""

import asyncio
import itertools
import logging
from collections.abc import Awaitable

from core.protocol import Headers, Reply, Request, RequestVoteRequest
from core.timer import ROUND_TRIP_TIMEOUT, Timer

from .checked_link import CheckedLink
from .codec import Message, copy_of, from_message, headers_of, messages, request_message
from .link import CALL_TIMEOUT, CallFailed, Failure
from .parts import SLOWEST_LINK, Pace

logger = logging.getLogger(__name__)

LARGE = 32_000  # bytes: such messages have a connection of their own, and delay no heartbeat


class Peer:
    """Another server.

    Args:
        link: the way there. timer: this server's; overload stretches the calls' timeouts too.
    """

    def __init__(self, link: CheckedLink, timer: Timer) -> None:
        self._link = link
        self._timer = timer
        self._pace = Pace()
        self._request_ids = itertools.count()
        self._answers = True  # whether the last call got a reply

    async def ask(self, request: Request, headers: Headers) -> tuple[Reply, Headers]:
        """Send a request of the core; return its reply, and the headers that came with that."""
        message = request_message(request, headers)
        method = _method_for(message)
        if isinstance(request, RequestVoteRequest):
            call = self._link.call(method, message, ROUND_TRIP_TIMEOUT * self._timer.slowdown)
        elif self._pace.fits(message.ByteSize()):
            call = self._send(method, message)
        else:
            call = self._send_in_parts(method, message)
        reply = await self._logged(call)
        if isinstance(reply, messages.AppendEntriesReply):
            self._pace.slack = reply.slack
        try:
            return from_message(reply), headers_of(reply)
        except ValueError:
            raise CallFailed(Failure.BAD_ANSWER) from None

    async def set_value(self, request: Message, timeout: float) -> Message:
        """Pass a client's SetVal, CompareAndSet or Delete on, and return the reply."""
        message = copy_of(request)
        message.forwarded = True
        is_large = message.ByteSize() > LARGE
        return await self._logged(self._link.call(_method_for(message), message, timeout, is_large))

    async def get_value(self, request: Message, timeout: float) -> Message:
        """Pass a client's GetVal on, and return the reply, which may be large."""
        message = copy_of(request)
        return await self._logged(self._link.call("GetVal", message, timeout, is_large=True))

    async def _send(self, method: str, message: Message) -> Message:
        """Make one of a leader's calls, and let the pace learn from it."""
        now = asyncio.get_running_loop().time
        size = message.ByteSize()
        timeout = CALL_TIMEOUT * self._timer.slowdown + size / SLOWEST_LINK
        begun = now()
        try:
            reply = await self._link.call(method, message, timeout, is_large=size > LARGE)
        except CallFailed:
            self._pace.failed()
            raise
        self._pace.answered(size, now() - begun - reply.delay)
        return reply

    async def _send_in_parts(self, method: str, message: Message) -> Message:
        """Do as `_send`, one part after the other (see parts.py)."""
        message.sender = self._link.sender
        data = message.SerializeToString()
        part = messages.Part(
            term=message.term,
            leader_id=message.leader_id,
            request_id=next(self._request_ids),
            is_snapshot=method == "InstallSnapshot",
        )
        while not part.done:
            end = part.offset + self._pace.part_size
            part.data = data[part.offset : end]
            part.done = end >= len(data)
            try:
                reply = await self._send("SendPart", part)
            except CallFailed as error:
                if error.failure is not Failure.UNKNOWN_CALL:
                    raise
                return await self._send(method, message)  # A plain solution lacks SendPart.
            part.offset = end
        return reply.snapshot if part.is_snapshot else reply.entries

    async def _logged(self, call: Awaitable[Message]) -> Message:
        """Return the reply of a call; log when the peer is lost, and when it is back."""
        try:
            reply = await call
        except CallFailed:
            if self._answers:
                logger.info("%s does not answer", self._link.address)
            self._answers = False
            raise
        if not self._answers:
            logger.info("%s answers", self._link.address)
        self._answers = True
        return reply


def _method_for(request: Message) -> str:
    return type(request).__name__.removesuffix("Request")
