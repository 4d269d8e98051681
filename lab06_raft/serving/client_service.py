"""The RPCs that a server answers for clients. Those between servers are in peer_service.py."""

import asyncio
import contextlib
import logging
import secrets
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import NoReturn

from core import protocol
from core.commands import AnyEntry, Entry, SwapEntry, UnknownCommand, has_result, name_of, sizes_of
from core.contract import MAX_COMMAND, MAX_RESULTS, PAGE_SIZE, PUT_OFF, UNKNOWN_COMMAND
from core.raft import Role
from core.state_machine import StateMachine
from network.codec import Message, messages
from network.encoding import decode
from network.link import CallFailed
from network.rpc import grpc

from .announcements import Printer
from .node import Node
from .peer_service import MAX_INDEX, Context, PeerServicer
from .reports import state_of, watch
from .waiting import COMMIT_TIMEOUT, READ_TIMEOUT

logger = logging.getLogger(__name__)

RETRY_INTERVAL = 0.05  # s until a command is passed on again
ELECTION_WAIT = 0.5  # s that a command waits for the end of an election, before it is refused
_PAGE_KEYS = 1000  # in a page of a listing; then other work gets its turn
_NOT_CAUGHT_UP = "this server has not caught up, and cannot get the value from a leader"


class RaftServicer(PeerServicer):
    """The RPC methods: each is a step of the core, or a wait for one.

    They run on grpc.aio: no reply has to wake a thread, and a call that waits does not occupy one.
    """

    def __init__(self, node: Node, addresses: dict[int, str], printer: Printer):
        super().__init__(node)
        self.addresses = addresses
        self.printer = printer
        self._listing_turn = asyncio.Lock()
        self._last_forwarded = 0  # index of the latest write that a leader has committed for it
        self._refusing_term: int | None = None  # in which a call has last had to wait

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
        logger.info("%s: suspend for %d s", context.peer(), request.period)
        self.printer.print(
            f"Command from client: suspend {request.period}",
            f"Sleeping for {request.period} seconds",
        )
        self.node.suspend(request.period)
        return messages.SuspendReply()  # still goes out

    async def SetVal(self, request: Message, context: Context) -> Message:
        return await self._write_one(request, Entry(0, request.key, request.value), context)

    async def CompareAndSet(self, request: Message, context: Context) -> Message:
        expected = request.expected if request.HasField("expected") else None
        value = request.value
        deletes = not request.HasField("value")
        entry = SwapEntry(0, request.key, value, compares=True, expected=expected, deletes=deletes)
        return await self._write_one(request, entry, context)

    async def Delete(self, request: Message, context: Context) -> Message:
        return await self._write_one(request, SwapEntry(0, request.key, deletes=True), context)

    async def SetVals(self, request: Message, context: Context) -> Message:
        entries = [
            Entry(0, write.key, write.value, request.client_id, sequence)
            for sequence, write in enumerate(request.values, request.sequence)
        ]
        return await self._write_all(request, entries, context)

    async def Execute(self, request: Message, context: Context) -> Message:
        if len(request.values) > MAX_RESULTS:
            reason = f"a request has at most {MAX_RESULTS} commands"
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)
        try:
            commands = [decode(message) for message in request.values]
        except UnknownCommand:
            await context.abort(grpc.StatusCode.FAILED_PRECONDITION, UNKNOWN_COMMAND)
        entries = [
            command._replace(client_id=request.client_id, sequence=sequence)
            for sequence, command in enumerate(commands, request.sequence)
        ]
        return await self._write_all(request, entries, context)

    async def _write_one(self, request: Message, entry: AnyEntry, context: Context) -> Message:
        """Answer a request with one command, which a follower passes on to the leader."""
        await self._check_addressee(request, context)
        if has_result(entry) and not request.client_id:  # Only a session keeps a result.
            request.client_id = secrets.randbits(62) + 1
            request.sequence = 1
        entry = entry._replace(client_id=request.client_id, sequence=request.sequence)
        await self._check_sizes([entry], context)
        if entry.client_id and entry.sequence < 1:
            reason = "the commands of a session are numbered 1, 2, 3, ..."
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)
        if not has_result(entry) or self._result(entry) is None:
            deadline = self.node.loop.time() + COMMIT_TIMEOUT
            await self._check_leader(context)
            await self._check_versions([entry], context)
            reply = await self._commit_or_forward(request, entry, deadline)
            if reply is None:
                reply = self._reply(entry, None)
        else:  # a retry of a command whose result the session has kept
            reply = self._reply(entry, self.raft.replica.last_place())
        self._log([entry], reply.success, context)
        await self._check(context)
        return reply

    async def _write_all(
        self, request: Message, entries: Sequence[AnyEntry], context: Context
    ) -> Message:
        """Answer a request with several commands, which only the leader takes."""
        await self._check_sizes(entries, context)
        if not (entries and request.client_id and 0 < request.sequence <= MAX_INDEX):
            reason = "expected commands of a session, numbered 1, 2, 3, ..."
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)
        await self._check_leader(context)
        if not self.raft.leadership:
            self._log(entries, False, context)
            return messages.SetValsReply()
        with_result = [entry for entry in entries if has_result(entry)]
        if any(self._result(entry) is None for entry in with_result):
            await self._check_versions(with_result, context)
        if request.retry and self.raft.replica.may_apply_twice(request.client_id, request.since):
            return messages.SetValsReply(forgotten=True)
        success = bool(await self._commit(entries, COMMIT_TIMEOUT))
        self._log(entries, success, context)
        await self._check(context)
        results = [self._result(entry) for entry in with_result]
        if not success or None in results:  # None: the session has been dropped since.
            return messages.SetValsReply(asked_as_leader=True, forgotten=success)
        return messages.SetValsReply(
            success=True, asked_as_leader=True, swapped=results, commit_index=self.raft.commit_index
        )

    async def _check_sizes(self, entries: Sequence[AnyEntry], context: Context) -> None:
        await self._check(context)
        for key_size, *value_sizes in map(sizes_of, entries):
            if not key_size or key_size + max(value_sizes) > MAX_COMMAND:
                reason = f"a key and its value together have 1 to {MAX_COMMAND} bytes"
                await context.abort(grpc.StatusCode.INVALID_ARGUMENT, reason)

    async def _check_versions(self, entries: Sequence[AnyEntry], context: Context) -> None:
        """Abort the call if a server may not know one of these commands."""
        if refusal := self.node.versions.refusal(entries):
            metadata = (PUT_OFF,) if refusal.may_pass else ()
            await context.abort(grpc.StatusCode.FAILED_PRECONDITION, refusal.reason, metadata)

    async def _check_leader(self, context: Context) -> None:
        """Abort the call if the leader takes no commands."""
        if reason := await self._reason_to_wait(context):
            await _put_off(context, reason)

    async def _reason_to_wait(self, context: Context, needs_leader: bool = False) -> str:
        """Return why the leader takes no commands, as a caretaker does not; or "".

        For a new leader that may last only a moment, so the first calls of its term wait for that.
        With `needs_leader`, a call also waits so long if there is no leader yet.
        """
        guard = self.node.guard
        is_lasting = self._refusing_term == self.raft.current_term
        if (needs_leader or guard.reason_to_wait) and not is_lasting:
            await self.node.waiting.until(self._has_writing_leader, ELECTION_WAIT)
            await self._check(context)
        if reason := guard.reason_to_wait:
            self._refusing_term = self.raft.current_term
        return reason

    def _has_writing_leader(self) -> bool:
        return self.raft.leader_id is not None and not self.node.guard.reason_to_wait

    async def _commit(self, entries: Sequence[AnyEntry], timeout: float) -> protocol.Place | None:
        """Commit a client's commands as the leader, except those that are done already."""
        last = entries[-1]
        if last.client_id:
            done = self.raft.replica.machine.sessions.get(last.client_id, 0)
            if done >= last.sequence:
                return self.raft.replica.last_place() if done == last.sequence else None
            entries = [entry for entry in entries if entry.sequence > done]
        return await self.node.submit(entries, timeout)

    def _result(self, entry: AnyEntry) -> bool | None:
        return self.raft.replica.machine.result(entry.client_id, entry.sequence)

    def _reply(self, entry: AnyEntry, place: protocol.Place | None) -> Message:
        """Return the reply to a single command, which is done if it has a place."""
        fields = place._asdict() if place else {}
        if not has_result(entry):
            return messages.SetValReply(success=bool(place), **fields)
        result = self._result(entry) if place else None
        return messages.CompareAndSetReply(success=result is not None, swapped=result, **fields)

    def _log(self, entries: Sequence[AnyEntry], success: bool, context: Context) -> None:
        if logger.isEnabledFor(logging.INFO):  # context.peer() calls into gRPC
            for entry in entries:
                logger.info(
                    "%s: %s %s, commit confirmed: %s",
                    context.peer(),
                    name_of(entry),
                    entry.key,
                    success,
                )

    async def _commit_or_forward(
        self, request: Message, entry: AnyEntry, deadline: float
    ) -> Message | None:
        """Commit a command here if this server leads, else pass its request to the leader.

        If that leader does not answer, a command with a session is passed on again, to it or to the
        next leader. One without a session is not: it might be applied twice.
        """
        while not self.node.suspended:
            left = deadline - self.node.loop.time()
            if left <= 0 or self.node.guard.reason_to_wait:
                break
            if self.raft.leadership:
                place = await self._commit([entry], left)
                return self._reply(entry, place)
            if request.forwarded or self.raft.leader_id is None:
                break
            if reply := await self._ask_leader(self.raft.leader_id, request, left):
                return await self._copied(reply, deadline - self.node.loop.time())
            if not request.client_id:
                break
            await asyncio.sleep(RETRY_INTERVAL)
            left = deadline - self.node.loop.time()
            await self.node.waiting.until(self._has_writing_leader, left)
        return None

    async def _await_leader(self, term: int, timeout: float) -> None:
        """Wait until this server knows the leader of a term after `term`, or for `timeout` s."""
        await self.node.waiting.until(
            lambda: self.raft.current_term > term and self.raft.leader_id is not None, timeout
        )

    async def _ask_leader(self, leader_id: int, request: Message, timeout: float) -> Message:
        """Pass a command to the leader; return None if that fails, or once another server leads."""

        async def ask() -> Message:
            # Caught within the task: if the client goes away, no one would collect the exception.
            with contextlib.suppress(CallFailed):
                return await self.node.peers[leader_id].set_value(request, timeout)

        asked = asyncio.ensure_future(ask())
        moved = asyncio.ensure_future(self._await_leader(self.raft.current_term, timeout))
        try:
            await asyncio.wait((asked, moved), return_when=asyncio.FIRST_COMPLETED)
            return asked.result() if asked.done() else None
        finally:  # also if the client goes away
            for task in (asked, moved):
                task.cancel()

    async def _copied(self, reply: Message, timeout: float) -> Message:
        """Return the leader's reply once the entry is here, so that the client can read it here.

        A server that is far behind cannot wait for that. It passes reads on until it has the entry.
        """
        if not reply.success:
            return reply
        place = protocol.Place(reply.index, reply.term)

        def is_here() -> bool:
            return self.raft.commit_index >= place.index or self.raft.log.holds(*place)

        if await self.node.waiting.until(is_here, timeout):
            self.node.step(self.raft.learn_commit, place)
        self._last_forwarded = max(self._last_forwarded, place.index)
        return reply

    async def GetVal(self, request: Message, context: Context) -> Message:
        await self._check(context)
        await self._check_addressee(request, context)
        logger.info("%s: getval %s", context.peer(), request.key)
        wait = await self._reason_to_wait(context, needs_leader=not self._knows(request.key))
        # Without a leader that commits, even a key that is in this server's log may look absent.
        if wait and not (request.key in self.raft.values and self._knows(request.key)):
            await _put_off(context, wait)
        leads = bool(self.raft.leadership)
        if not (leads or self._knows(request.key)):
            return await self._read_at_leader(request, context)
        confirmed = leads and await self.node.waiting.confirm_read()
        await self._check(context)
        if not (confirmed or self._knows(request.key)):
            await _put_off(context, _NOT_CAUGHT_UP)
        value = self.raft.values.get(request.key)
        return messages.GetValReply(
            success=value is not None,
            value=value,
            confirmed=confirmed,
            asked_as_leader=leads or self.raft.role is Role.CARETAKER,
            wait=wait,
        )

    def _knows(self, key: str) -> bool:
        """Tell whether this server may answer a read from its own values, which can be stale.

        It must not take back a write that it has confirmed, or deny a key because of a restart.
        """
        guard = self.node.guard
        if guard.is_recovering or self.raft.commit_index < self._last_forwarded:
            return False
        return guard.has_caught_up or key in self.raft.values

    async def _read_at_leader(self, request: Message, context: Context) -> Message:
        reply = None
        if self.raft.leader_id is not None:
            with contextlib.suppress(CallFailed):
                reply = await self.node.peers[self.raft.leader_id].get_value(request, READ_TIMEOUT)
        await self._check(context)
        if not (reply and reply.confirmed):
            await _put_off(context, _NOT_CAUGHT_UP)
        # Without `confirmed`, or a client would take this server for the leader.
        return messages.GetValReply(success=reply.success, value=reply.value)

    async def List(self, request: Message, context: Context) -> AsyncIterator[Message]:
        await self._check(context)
        logger.info("%s: list the keys with the prefix %r", context.peer(), request.prefix)
        replica = self.raft.replica
        if not request.unconfirmed:
            await self._check_leader(context)
            if not (self.raft.leadership and await self.node.waiting.confirm_read()):
                return
        elif not self.raft.log.last_index:  # An empty listing would look like an empty store.
            reason = "this server has no values: it has got no entry since its start"
            await context.abort(grpc.StatusCode.FAILED_PRECONDITION, reason)
        yield messages.ListPage()
        has_whole_log = request.unconfirmed and request.uncommitted
        machine = replica.state_after_log() if has_whole_log else replica.machine
        pages = self._pages(machine, request.prefix)
        while page := await self._next_page(pages):
            await self._check(context)
            if page.values:
                yield page

    async def _next_page(self, pages: Iterator[Message]) -> Message | None:
        """Make one page per round of the event loop, for all listings: heartbeats must go on."""
        async with self._listing_turn:
            await asyncio.sleep(0)
            return next(pages, None)

    def _pages(self, machine: StateMachine, prefix: str) -> Iterator[Message]:
        """Yield the values with a prefix, from a copy: commands are applied between the pages."""
        keys, values = machine.ordered.copy(prefix)
        page = messages.ListPage()
        size = 0
        for count, (key, value) in enumerate(zip(keys, values, strict=True), 1):
            page.values.add(key=key, value=value)
            size += protocol.text_size(key, value)
            if size >= PAGE_SIZE or count % _PAGE_KEYS == 0:
                yield page
                page = messages.ListPage()
                size = 0
        yield page

    async def Status(self, request: Message, context: Context) -> Message:
        await self._check(context)
        reply = messages.StatusReply(
            id=self.raft.node_id,
            state=state_of(self.node),
            recovering=self.node.guard.is_recovering,
            addresses=self.addresses,
        )
        await self.node.checks.answer(request, reply, context.peer)
        if not (self.raft.leadership or request.at_once):
            await self.node.saved()  # A follower has not caught up before its disk has.
        await self._check(context)
        return reply

    async def Watch(self, request: Message, context: Context) -> None:
        await watch(self.node, context)


async def _put_off(context: Context, reason: str) -> NoReturn:
    """Abort a call that has had no effect, and that the client may retry."""
    await context.abort(grpc.StatusCode.UNAVAILABLE, f"try again later: {reason}", (PUT_OFF,))
