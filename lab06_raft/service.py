"""The RPCs that a server answers for clients. Those between servers are in peer_service.py."""

import asyncio
import logging
import secrets
from collections.abc import AsyncIterator, Iterator
from typing import TypeAlias

import protocol
from leader import Leadership
from lines import Printer
from node import Node
from peer_service import MAX_INDEX, Context, Message, PeerServicer
from peers import messages
from raft_client._cluster import MAX_COMMAND, PAGE_SIZE
from raft_client._session import NEEDS_UPGRADE, NOT_ANSWERED
from reports import state_of, watch
from rpc import grpc
from state_machine import MAX_RESULTS
from waiting import COMMIT_TIMEOUT

logger = logging.getLogger(__name__)

_Command: TypeAlias = protocol.Command | protocol.Swap

RETRY_INTERVAL = 0.05  # s until a command is passed on again
_UPGRADE_TIMEOUT = 1.0  # s that a command waits for word from a server that may just be starting
_NEEDS_ALL = "compare-and-set and delete work only after every server has answered a leader"
_PAGE_KEYS = 1000  # in a page of a listing; then other work gets its turn


class RaftServicer(PeerServicer):
    """The RPC methods: each is a step of the core, or a wait for one.

    They run on grpc.aio: no reply has to wake a thread, and a call that waits does not occupy one.
    """

    def __init__(self, node: Node, addresses: dict[int, str], printer: Printer):
        super().__init__(node)
        self.addresses = addresses
        self.printer = printer
        self._listing_turn = asyncio.Lock()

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

    async def _check_size(self, command: _Command, context: Context) -> None:
        size = protocol.text_size(command.key, command.value)
        if isinstance(command, protocol.Swap) and command.expected:
            size = max(size, protocol.text_size(command.key, command.expected))
        if not command.key or size > MAX_COMMAND:
            reason = f"a key and its value together have 1 to {MAX_COMMAND} bytes"
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)

    async def _check_command(self, command: _Command, context: Context) -> None:
        await self._check(context)
        await self._check_size(command, context)
        if command.client_id and command.sequence < 1:
            reason = "the commands of a session are numbered 1, 2, 3, ..."
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)

    def _not_upgraded(self) -> list[int]:
        """Return the servers that may be older than 1.5.0; none while no leader can tell."""
        others = [it for it in self.raft.peers if it not in self.raft.replica.upgraded]
        return [] if self.raft.leader_id is None else others

    async def _check_upgraded(self, context: Context) -> None:
        """Abort the call if the cluster may have a server that knows only plain writes."""
        if not (others := self._not_upgraded()):
            return
        if older := [f"server {it} is older" for it in others if it in self.node.older_peers()]:
            reason = f"{NEEDS_UPGRADE}: {'; '.join(older)}"
        else:
            starts = (f"start server {it} once: it is down{NOT_ANSWERED}" for it in others)
            reason = f"{_NEEDS_ALL}; {'; '.join(starts)}"
        await context.abort(grpc.StatusCode.FAILED_PRECONDITION, reason)

    async def SetVal(self, request: Message, context: Context) -> Message:
        command = protocol.Command(request.key, request.value, request.client_id, request.sequence)
        await self._check_command(command, context)
        reply = await self._set(request, command) or messages.SetValReply(success=False)
        if logger.isEnabledFor(logging.INFO):  # context.peer() calls into gRPC
            logger.info("%s: setval %s: %s", context.peer(), request.key, reply.success)
        await self._check(context)
        return reply

    async def CompareAndSet(self, request: Message, context: Context) -> Message:
        expected, deletes = _expected(request), not request.HasField("value")
        command = protocol.Swap(
            request.key, request.value, compares=True, expected=expected, deletes=deletes
        )
        return await self._swap(request, command, context)

    async def Delete(self, request: Message, context: Context) -> Message:
        return await self._swap(request, protocol.Swap(request.key, "", deletes=True), context)

    async def _swap(self, request: Message, command: _Command, context: Context) -> Message:
        """Answer the request for a command that has a result."""
        if not request.client_id:  # Only a session keeps a result, so the command gets its own.
            request.client_id, request.sequence = secrets.randbits(62) + 1, 1
        command = command._replace(client_id=request.client_id, sequence=request.sequence)
        await self._check_command(command, context)
        if self._result(command) is None:
            await self.node.waiting.until(lambda: not self._not_upgraded(), _UPGRADE_TIMEOUT)
            await self._check_upgraded(context)
            reply = await self._set(request, command) or messages.CompareAndSetReply(success=False)
        else:
            reply = self._reply(command, self.raft.replica.last_place())
        logger.info("%s: %s %s: %s", context.peer(), _name(command), command.key, reply.success)
        await self._check(context)
        return reply

    def _result(self, command: _Command) -> bool | None:
        return self.raft.replica.machine.result(command.client_id, command.sequence)

    async def _set(self, request: Message, command: _Command) -> Message | None:
        """Commit a command here if this server leads, else pass its request to the leader.

        If that leader does not answer, a command with a session is passed on again, to it or to the
        next leader. One without a session is not: it might be applied twice.
        """
        deadline = self.node.loop.time() + COMMIT_TIMEOUT
        while not self.node.suspended and (left := deadline - self.node.loop.time()) > 0:
            if self.raft.leadership:
                return await self._commit(command, left)
            if request.forwarded or self.raft.leader_id is None:
                break
            if reply := await self._ask_leader(request, left):
                return await self._copied(reply, deadline - self.node.loop.time())
            if not request.client_id:
                break
            await asyncio.sleep(RETRY_INTERVAL)
            await self._await_leader(0, deadline - self.node.loop.time())
        return None

    async def _await_leader(self, term: int, timeout: float) -> None:
        """Wait until this server knows the leader of a term after `term`, or for `timeout` s."""
        await self.node.waiting.until(
            lambda: self.raft.current_term > term and self.raft.leader_id is not None, timeout
        )

    async def _commit(self, command: _Command, timeout: float) -> Message | None:
        """Commit a command as the leader, unless its session shows that it is done already."""
        last = self.raft.replica.machine.sessions.get(command.client_id, 0)
        if command.client_id and last >= command.sequence:
            place = self.raft.replica.last_place() if last == command.sequence else None
        else:
            place = await self.node.waiting.commit(command, timeout)
        return self._reply(command, place) if place else None

    def _reply(self, command: _Command, place: protocol.Place) -> Message:
        """Return the reply to a command that is done."""
        if protocol.is_plain(command):
            return messages.SetValReply(success=True, **place._asdict())
        result = self._result(command)
        return messages.CompareAndSetReply(
            success=result is not None, swapped=result, **place._asdict()
        )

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
        commands: list[_Command] = [
            protocol.Command(value.key, value.value, request.client_id, sequence)
            for sequence, value in enumerate(request.values, request.sequence)
        ]
        return await self._set_all(request, commands, context)

    async def Execute(self, request: Message, context: Context) -> Message:
        if len(request.values) > MAX_RESULTS:
            reason = f"a request has at most {MAX_RESULTS} commands"
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)
        commands = [
            _command(entry, request.client_id, sequence)
            for sequence, entry in enumerate(request.values, request.sequence)
        ]
        with_result = [it for it in commands if not protocol.is_plain(it)]
        if self.raft.leadership and any(self._result(it) is None for it in with_result):
            await self._check_upgraded(context)
        reply = await self._set_all(request, commands, context)
        if reply.success:
            results = [self._result(it) for it in with_result]
            if None in results:  # An older leader has sent a snapshot, which has no results.
                return messages.SetValsReply(asked_as_leader=True, forgotten=True)
            reply.swapped.extend(results)
        return reply

    async def _set_all(
        self, request: Message, commands: list[_Command], context: Context
    ) -> Message:
        await self._check(context)
        for command in commands:
            await self._check_size(command, context)
        if not (request.values and request.client_id and 0 < request.sequence <= MAX_INDEX):
            reason = "expected commands of a session, numbered 1, 2, 3, ..."
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)
        leadership, replica = self.raft.leadership, self.raft.replica
        is_retry = leadership and request.retry
        if is_retry and replica.may_apply_twice(request.client_id, request.since):
            return messages.SetValsReply(forgotten=True)
        success = leadership is not None and await self._commit_all(commands, leadership)
        if logger.isEnabledFor(logging.INFO):
            for command in commands:
                logger.info("%s: %s %s: %s", context.peer(), _name(command), command.key, success)
        await self._check(context)
        return messages.SetValsReply(
            success=success,
            asked_as_leader=bool(leadership),
            commit_index=self.raft.commit_index if success else 0,
        )

    async def _commit_all(self, commands: list[_Command], leadership: Leadership) -> bool:
        """Commit commands as the leader, in their order.

        No other step comes between their entries. So the last is in no log without the others.
        """
        *others, last = commands
        done = self.raft.replica.machine.sessions.get(last.client_id, 0)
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

    async def List(self, request: Message, context: Context) -> AsyncIterator[Message]:
        await self._check(context)
        logger.info("%s: list %s", context.peer(), request.prefix)
        if not (self.raft.leadership and await self.node.waiting.confirm_read()):
            return
        yield messages.ListPage()
        pages = self._pages(request.prefix)
        while page := await self._next_page(pages):
            await self._check(context)
            if page.values:
                yield page

    async def _next_page(self, pages: Iterator[Message]) -> Message | None:
        """Make one page per round of the event loop, for all listings: heartbeats must go on."""
        async with self._listing_turn:
            await asyncio.sleep(0)
            return next(pages, None)

    def _pages(self, prefix: str) -> Iterator[Message]:
        """Yield the values with a prefix, from a copy: commands are applied between the pages."""
        keys, values = self.raft.replica.machine.ordered.copy(prefix)
        page, size = messages.ListPage(), 0
        for count, (key, value) in enumerate(zip(keys, values, strict=True), 1):
            page.values.add(key=key, value=value)
            size += protocol.text_size(key, value)
            if size >= PAGE_SIZE or count % _PAGE_KEYS == 0:
                yield page
                page, size = messages.ListPage(), 0
        yield page

    async def Status(self, request: Message, context: Context) -> Message:
        reply = messages.StatusReply(
            id=self.raft.node_id,
            state=state_of(self.node),
            recovering=self.node.is_recovering,
            addresses=self.addresses,
        )
        if not (self.raft.leadership or request.at_once):
            await self.node.saved()  # A follower is not level before its disk is.
        await self._check(context)
        return reply

    async def Watch(self, request: Message, context: Context) -> None:
        await watch(self.node, context)


def _expected(message: Message) -> str | None:
    return message.expected if message.HasField("expected") else None


def _command(entry: Message, client_id: int, sequence: int) -> _Command:
    fields = entry.key, entry.value, client_id, sequence
    if entry.compares or entry.deletes:
        return protocol.Swap(*fields, entry.compares, _expected(entry), entry.deletes)
    return protocol.Command(*fields)


def _name(command: _Command) -> str:
    """Return a command's name at the client's prompt."""
    if isinstance(command, protocol.Swap):
        return "cas" if command.compares else "delete"
    return "setval"
