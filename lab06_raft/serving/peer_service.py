"""The RPCs that a server answers for the others. client_service.py adds those for clients."""

from collections.abc import Callable

from core.commands import UnknownCommand
from core.protocol import versions_from_text
from google.protobuf.message import DecodeError
from network.codec import Message, from_message, headers_of, messages, services, to_message
from network.link import MISDELIVERED, NOT_A_PEER
from network.parts import Assembly
from network.rpc import grpc

from .node import Node

type Context = grpc.aio.ServicerContext

MAX_INDEX = 2**62  # of an entry: SQLite can hold it


class PeerServicer(services.RaftServicer):  # type: ignore[name-defined]
    """Checks each request of a peer, and gives it to the core."""

    def __init__(self, node: Node):
        self.node = node
        self.raft = node.raft
        self._assembly = Assembly()

    async def _check(self, context: Context) -> None:
        """Abort the call if this server is suspended."""
        if self.node.suspended:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")

    async def _check_addressee(self, request: Message, context: Context) -> None:
        """Abort the call if it is meant for another process."""
        if not self.node.checks.trust.is_own(request.addressee):
            await context.abort(MISDELIVERED, "this call is meant for another server")

    async def _check_peer(
        self, context: Context, sender: int, term: int, log_terms: list[int], index: int = 0
    ) -> None:
        """Abort the call if this server is suspended, or if no other server can have made it."""
        await self._check(context)
        reason = ""
        if sender not in self.node.peers:
            self.node.checks.warn_of_stranger(sender, context.peer())
            reason = f"no other server has the id {sender}"
        elif not self.node.is_plausible(term):
            reason = f"no election can have reached the term {term}"
        elif max(log_terms) > term:
            reason = f"an entry of the term {max(log_terms)}, which is later than its sender's"
        elif log_terms != sorted(log_terms):
            reason = "entries whose terms decrease"
        elif index > MAX_INDEX:
            reason = f"no log can have reached the index {index}"
        if reason:
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)

    async def _check_sender(self, peer_id: int, request: Message, context: Context) -> None:
        """Abort the call if it comes from another process than the peer with this id."""
        if not self.node.checks.admits(peer_id, request.sender):
            await context.abort(NOT_A_PEER, "the caller is not the peer that has its id here")

    async def RequestVote(self, request: Message, context: Context) -> Message:
        await self._check_addressee(request, context)
        await self._check_peer(context, request.candidate_id, request.term, [request.last_log_term])
        await self._check_sender(request.candidate_id, request, context)
        return await self._answer(context, self.raft.request_vote, request)

    async def AppendEntries(self, request: Message, context: Context) -> Message:
        await self._check_addressee(request, context)
        terms = [request.prev_log_term, *(entry.term for entry in request.entries)]
        await self._check_peer(context, request.leader_id, request.term, terms)
        await self._check_sender(request.leader_id, request, context)
        if request.term >= self.raft.current_term:
            known = versions_from_text(request.upgraded)
            older = versions_from_text(request.older)
            self.node.versions.learn_from_leader(request.leader_id, known, older)
        return await self._answer(context, self.raft.append_entries, request)

    async def InstallSnapshot(self, request: Message, context: Context) -> Message:
        await self._check_addressee(request, context)
        index = request.last_included_index
        terms = [request.last_included_term]
        await self._check_peer(context, request.leader_id, request.term, terms, index)
        await self._check_sender(request.leader_id, request, context)
        return await self._answer(context, self.raft.install_snapshot, request)

    async def SendPart(self, part: Message, context: Context) -> Message:
        await self._check_addressee(part, context)
        await self._check_peer(context, part.leader_id, part.term, [0])
        if part.term < self.raft.current_term:
            await context.abort(
                grpc.StatusCode.ABORTED, "the term is over: this server is in a later one"
            )
        source = part.term, part.leader_id, part.request_id
        if not self._assembly.add(source, part.offset, part.data):
            await context.abort(
                grpc.StatusCode.ABORTED,
                "not the next part: a large request is sent in parts, and this one is out of"
                " order or makes the request too large",
            )
        if not part.done:
            return messages.PartReply()
        try:
            return await self._answer_whole(self._assembly.take(), part.is_snapshot, context)
        except DecodeError:
            await context.abort(
                grpc.StatusCode.INVALID_ARGUMENT,
                "the parts of a large request, put together, are no valid protobuf message",
            )

    async def _answer_whole(self, data: bytes, is_snapshot: bool, context: Context) -> Message:
        if is_snapshot:
            request = messages.InstallSnapshotRequest.FromString(data)
            reply = await self.InstallSnapshot(request, context)
            return messages.PartReply(snapshot=reply, delay=reply.delay)
        reply = await self.AppendEntries(messages.AppendEntriesRequest.FromString(data), context)
        return messages.PartReply(entries=reply, delay=reply.delay)

    async def _answer(self, context: Context, receive: Callable, message: Message) -> Message:
        arrived = self.node.loop.time()
        try:
            headers = headers_of(message)
        except ValueError as error:
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, str(error))
        try:
            request = from_message(message)
        except UnknownCommand:  # The leader learns this server's version with its next heartbeat.
            await context.abort(
                grpc.StatusCode.FAILED_PRECONDITION,
                "an entry has a command that this server does not know; upgrade this server",
            )
        answer = await self.node.answer(receive, request, headers, message.sender)
        if answer is None:
            await context.abort(
                grpc.StatusCode.UNAVAILABLE,
                "this server has lost its data and recovers, or the caller's data does not fit its"
                ' own; see "Restarts" and "Lost disks" in docs/labs/raft.md',
            )
        await self._check(context)
        reply = to_message(answer, self.node.headers())
        reply.sender = self.node.checks.trust.name
        if not isinstance(reply, messages.RequestVoteReply):
            reply.delay = self.node.loop.time() - arrived
            reply.upgraded = True
        if isinstance(reply, messages.AppendEntriesReply):
            reply.slack = self.raft.timer.slack
        return reply
