"""The RPCs of raft.proto, as a server answers them."""

import asyncio
import logging
from collections.abc import Callable
from typing import Any, TypeAlias

import protocol
from google.protobuf.message import DecodeError
from leader import Leadership
from lines import Printer
from node import Node
from parts import Assembly
from peers import from_message, messages, services, to_message
from reports import watch
from rpc import grpc
from waiting import COMMIT_TIMEOUT

logger = logging.getLogger(__name__)

Message: TypeAlias = Any  # of raft.proto, whose classes exist only at run time
Context: TypeAlias = grpc.aio.ServicerContext

MAX_INDEX = 2**62  # of an entry: SQLite can hold it
RETRY_INTERVAL = 0.05  # s until a command is passed on again
MAX_COMMAND = 1_000_000  # bytes of key and value; gRPC refuses messages of 4 MB


class RaftServicer(services.RaftServicer):  # type: ignore[name-defined]
    """The RPC methods: each is a step of the core, or a wait for one.

    They run on grpc.aio: no reply has to wake a thread, and a call that waits does not occupy one.
    """

    def __init__(self, node: Node, addresses: dict[int, str], printer: Printer):
        self.node = node
        self.raft = node.raft
        self.addresses = addresses
        self.printer = printer
        self._assembly = Assembly()

    async def _check(self, context: Context) -> None:
        """Abort the call if this server is suspended."""
        if self.node.suspended:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "suspended")

    async def _check_peer(
        self, context: Context, sender: int, term: int, log_terms: list[int], index: int = 0
    ) -> None:
        """Abort the call if this server is suspended, or if no other server can have made it."""
        await self._check(context)
        reason = ""
        if sender not in self.node.peers:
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

    async def RequestVote(self, request: Message, context: Context) -> Message:
        await self._check_peer(context, request.candidate_id, request.term, [request.last_log_term])
        return await self._answer(context, self.raft.request_vote, request)

    async def AppendEntries(self, request: Message, context: Context) -> Message:
        terms = [request.prev_log_term, *(entry.term for entry in request.entries)]
        await self._check_peer(context, request.leader_id, request.term, terms)
        return await self._answer(context, self.raft.append_entries, request)

    async def InstallSnapshot(self, request: Message, context: Context) -> Message:
        index, terms = request.last_included_index, [request.last_included_term]
        await self._check_peer(context, request.leader_id, request.term, terms, index)
        return await self._answer(context, self.raft.install_snapshot, request)

    async def SendPart(self, part: Message, context: Context) -> Message:
        await self._check_peer(context, part.leader_id, part.term, [0])
        if part.term < self.raft.current_term:
            await context.abort(grpc.StatusCode.ABORTED, "the term is over")
        source = part.term, part.leader_id, part.request_id
        if not self._assembly.add(source, part.offset, part.data):
            await context.abort(grpc.StatusCode.ABORTED, "not the next part")
        if not part.done:
            return messages.PartReply()
        try:
            return await self._answer_whole(self._assembly.take(), part.is_snapshot, context)
        except DecodeError:
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, "the parts make no request")

    async def _answer_whole(self, data: bytes, is_snapshot: bool, context: Context) -> Message:
        if is_snapshot:
            request = messages.InstallSnapshotRequest.FromString(data)
            reply = await self.InstallSnapshot(request, context)
            return messages.PartReply(snapshot=reply, delay=reply.delay)
        reply = await self.AppendEntries(messages.AppendEntriesRequest.FromString(data), context)
        return messages.PartReply(entries=reply, delay=reply.delay)

    async def _answer(self, context: Context, receive: Callable, request: Message) -> Message:
        arrived = self.node.loop.time()
        reply = to_message(await self.node.answer(receive, from_message(request)))
        await self._check(context)
        if not isinstance(reply, messages.RequestVoteReply):
            reply.delay = self.node.loop.time() - arrived
        return reply

    async def GetLeader(self, request: Message, context: Context) -> Message:
        await self._check(context)
        logger.info("%s: getleader", context.peer())
        self.printer.print("Command from client: getleader")
        leader_id = self.raft.known_leader()
        if leader_id is None:
            return messages.GetLeaderReply()
        self.printer.print(f"{leader_id} {self.addresses[leader_id]}")
        return messages.GetLeaderReply(leader_id=leader_id, address=self.addresses[leader_id])

    async def Suspend(self, request: Message, context: Context) -> Message:
        await self._check(context)
        if request.period < 0:
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, "a negative period")
        logger.info("%s: suspend %d", context.peer(), request.period)
        self.printer.print(
            f"Command from client: suspend {request.period}",
            f"Sleeping for {request.period} seconds",
        )
        self.node.suspend(request.period)
        return messages.SuspendReply()  # still goes out

    async def _check_size(self, command: Message, context: Context) -> None:
        if not command.key or protocol.text_size(command.key, command.value) > MAX_COMMAND:
            reason = f"a key and its value together have 1 to {MAX_COMMAND} bytes"
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)

    async def SetVal(self, request: Message, context: Context) -> Message:
        await self._check(context)
        await self._check_size(request, context)
        if request.client_id and request.sequence < 1:
            reason = "the commands of a session are numbered 1, 2, 3, ..."
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)
        reply = await self._set(request)
        if logger.isEnabledFor(logging.INFO):  # context.peer() calls into gRPC
            logger.info("%s: setval %s: %s", context.peer(), request.key, reply.success)
        await self._check(context)
        return reply

    async def _set(self, request: Message) -> Message:
        """Commit a command here if this server leads, else pass it to the leader.

        If that leader does not answer, a command with a session is passed on again, to it or to the
        next leader. One without a session is not: it might be applied twice.
        """
        deadline = self.node.loop.time() + COMMIT_TIMEOUT
        while not self.node.suspended and (left := deadline - self.node.loop.time()) > 0:
            if self.raft.leadership:
                return await self._commit(request, left)
            if request.forwarded or self.raft.leader_id is None:
                break
            if reply := await self._ask_leader(request, left):
                return await self._copied(reply, deadline - self.node.loop.time())
            if not request.client_id:
                break
            await asyncio.sleep(RETRY_INTERVAL)
            await self._await_leader(0, deadline - self.node.loop.time())
        return messages.SetValReply(success=False)

    async def _await_leader(self, term: int, timeout: float) -> None:
        """Wait until this server knows the leader of a term after `term`, or for `timeout` s."""
        await self.node.waiting.until(
            lambda: self.raft.current_term > term and self.raft.leader_id is not None, timeout
        )

    async def _commit(self, request: Message, timeout: float) -> Message:
        """Commit a command as the leader, unless its session shows that it is done already."""
        last = self.raft.replica.machine.sessions.get(request.client_id, 0)
        if request.client_id and last >= request.sequence:
            place = self.raft.replica.last_place() if last == request.sequence else None
        else:
            command = (request.key, request.value, request.client_id, request.sequence)
            place = await self.node.waiting.commit(protocol.Command(*command), timeout)
        return messages.SetValReply(success=bool(place), **place._asdict() if place else {})

    async def _ask_leader(self, request: Message, timeout: float) -> Message:
        """Pass a command to the leader; return None if another server leads before it replies."""
        leader = self.node.peers[self.raft.leader_id]
        asked = asyncio.ensure_future(leader.set_value(request, timeout))
        moved = asyncio.ensure_future(self._await_leader(self.raft.current_term, timeout))
        try:
            await asyncio.wait((asked, moved), return_when=asyncio.FIRST_COMPLETED)
            return asked.result() if asked.done() else None
        finally:  # also if the client goes away
            for task in (asked, moved):
                task.cancel()

    async def _copied(self, reply: Message, timeout: float) -> Message:
        """Return the leader's reply once the entry is here, so that the client can read it here."""
        place = protocol.Place(reply.index, reply.term)
        raft = self.raft
        is_here = lambda: raft.commit_index >= place.index or raft.log.holds(*place)  # noqa: E731
        if reply.success and await self.node.waiting.until(is_here, timeout):
            self.node.step(raft.learn_commit, place)
        return reply

    async def SetVals(self, request: Message, context: Context) -> Message:
        await self._check(context)
        for value in request.values:
            await self._check_size(value, context)
        if not (request.values and request.client_id and 0 < request.sequence <= MAX_INDEX):
            reason = "expected commands of a session, numbered 1, 2, 3, ..."
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)
        leadership = self.raft.leadership
        success = leadership is not None and await self._commit_all(request, leadership)
        if logger.isEnabledFor(logging.INFO):
            for value in request.values:
                logger.info("%s: setval %s: %s", context.peer(), value.key, success)
        await self._check(context)
        return messages.SetValsReply(success=success, asked_as_leader=bool(leadership))

    async def _commit_all(self, request: Message, leadership: Leadership) -> bool:
        """Commit commands as the leader, in their order.

        No other step comes between their entries. So the last is in no log without the others.
        """
        done = self.raft.replica.machine.sessions.get(request.client_id, 0)
        commands = [
            protocol.Command(value.key, value.value, request.client_id, sequence)
            for sequence, value in enumerate(request.values, request.sequence)
        ]
        *others, last = commands
        if done >= last.sequence:
            return done == last.sequence
        if not all(leadership.propose(it) for it in others if it.sequence > done):
            return False
        return bool(await self.node.waiting.commit(last, COMMIT_TIMEOUT))

    async def GetVal(self, request: Message, context: Context) -> Message:
        await self._check(context)
        logger.info("%s: getval %s", context.peer(), request.key)
        leads = bool(self.raft.leadership)
        confirmed = leads and await self.node.waiting.confirm_read()
        await self._check(context)
        value = self.raft.values.get(request.key)
        return messages.GetValReply(
            success=value is not None, value=value, confirmed=confirmed, asked_as_leader=leads
        )

    async def Watch(self, request: Message, context: Context) -> None:
        await watch(self.node, context)
