"""Carries calls only to the process that counts as a certain peer; trust.py has the rules.

The checks also tell a silent peer that lives from a machine that is off (core/caretaker.py). A peer
shows that it lives if it answers "suspended", if it accepts a connection, or if a check in either
direction says that it has entries. That holds until a check finds its port closed, its log empty,
or another server there. Mere silence ends nothing: a paused process takes only so many connections.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

import cli.tasks
from core.raft import Raft
from core.timer import ROUND_TRIP_TIMEOUT

from .codec import messages
from .link import CALL_TIMEOUT, DISCONNECTED, CallFailed, Failure, Link
from .peer_warnings import Warnings
from .setups import Setups, Standing
from .trust import Message, StatusReply, Trust, Verdict, has_other_id, name_of

_CALL_BACK_TIMEOUT = CALL_TIMEOUT + ROUND_TRIP_TIMEOUT  # s to connect and ask; it may try twice
_CHECK_TIMEOUT = 3 * _CALL_BACK_TIMEOUT  # s: as long for the check itself as for each attempt
_OVERDUE = 0.5  # s after which a check may have been lost
_WITH_SENDER = "RequestVote", "AppendEntries", "InstallSnapshot"  # in request and reply


@dataclass
class Caller:
    """This server, as all its links see it."""

    raft: Raft
    trust: Trust
    warnings: Warnings
    setups: Setups
    address: str  # as in its own config.conf
    is_suspended: Callable[[], bool]  # then no call goes out


class CheckedLink:
    """The link to one peer, and the checks of its address."""

    def __init__(self, caller: Caller, peer_id: int, link: Link) -> None:
        self._caller = caller
        self._trust = caller.trust
        self._peer_id = peer_id
        self._link = link
        self._now = asyncio.get_running_loop().time
        self._running: list[asyncio.Task[None]] = []  # the checks in flight
        self._latest: asyncio.Task[None] | None = None  # the check that began last
        self._last_begun = -math.inf  # and when
        self._last_judged = -math.inf  # when that check began whose result counts
        self.address = link.address
        self.sender = caller.trust.name  # this process, as its messages name it
        self.finding = caller.trust.findings[peer_id]
        self.checked_at = -math.inf  # when the last check ended
        self._refused_at = -math.inf  # when the port last refused one
        self._has_shown_life = False

    @property
    def shows_life(self) -> bool:
        # A distant peer is connected long before its check ends.
        is_being_checked = self.finding.verdict is Verdict.UNKNOWN and self._link.is_connected
        return self._has_shown_life or is_being_checked

    def note_caller(self, setup: Message) -> None:
        """Note a check in this peer's name. Its sender is not proven, so it takes nothing back."""
        self._has_shown_life |= setup.standing > Standing.EMPTY

    async def call(
        self, method: str, message: Message, timeout: float, is_large: bool = False
    ) -> Message:
        """Do as Link.call, but also raise CallFailed if the peer's own process is not there."""
        if self.finding.verdict is Verdict.UNKNOWN:
            timeout = await self._await_check(timeout)
        stands_back = method == "RequestVote" and self._trust.should_stand_back()
        if self._caller.is_suspended() or stands_back or not self.finding.counts:
            raise CallFailed(Failure.NOT_SENT)
        message.addressee = self.finding.name
        if method in _WITH_SENDER:
            message.sender = self.sender
        call = self._link.call(method, message, timeout, is_large)
        try:
            reply = await (self._timed(call) if method == "RequestVote" else call)
            self._check_sender(method, message, reply)
        except CallFailed as error:
            await self._note_failure(error.failure)
            raise
        return reply

    async def _timed(self, call: Awaitable[Message]) -> Message:
        """Await a small call that the peer answers at once; it tells the timer the round trip."""
        timer = self._caller.raft.timer
        was_connected = self._link.is_connected
        begun = self._now()
        try:
            reply = await call
        except CallFailed:
            timer.forget_round_trip(self._peer_id)
            raise
        if was_connected and self.finding.counts:
            timer.note_round_trip(self._peer_id, self._now() - begun)
        return reply

    async def _await_check(self, timeout: float) -> float:
        """Wait for a check of the address, and return what is left of the timeout."""
        begun = self._now()
        self.begin_check()
        await asyncio.wait(self._running, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
        if self._refused_at >= begun:
            raise CallFailed(Failure.REFUSED)
        left = begun + timeout - self._now()
        if left <= 0:
            raise CallFailed(Failure.NOT_SENT)
        return left

    def _check_sender(self, method: str, request: Message, reply: Message) -> None:
        if method == "SendPart" and (kind := reply.WhichOneof("reply")):
            reply = getattr(reply, kind)  # The last part gets the reply to the whole request.
        elif method not in _WITH_SENDER:
            return
        if not self._trust.is_reply_of(self._peer_id, request.addressee, reply.sender):
            raise CallFailed(Failure.MISDELIVERED)

    async def _note_failure(self, failure: Failure) -> None:
        if failure in (*DISCONNECTED, Failure.NOT_A_PEER, Failure.MISDELIVERED):
            self._trust.doubt(self._peer_id)
        if failure is Failure.MISDELIVERED:
            await self._link.reopen()

    # This server checks the peer

    def begin_check(self) -> None:
        """Begin a check, unless one is in flight. No call should wait for one that was lost."""
        is_in_flight = self._latest and not self._latest.done()
        is_overdue = not self.finding.counts and self._now() - self._last_begun >= _OVERDUE
        if is_in_flight and not is_overdue:
            return
        self._last_begun = self._now()
        check = asyncio.create_task(self._run_check(self._last_begun))
        check.add_done_callback(self._running.remove)
        check.add_done_callback(cli.tasks.report_crash)
        self._running.append(check)
        self._latest = check

    async def _run_check(self, begun: float) -> None:
        question = self._question()
        timeout = _CHECK_TIMEOUT * self._caller.raft.timer.slowdown
        status = await self._ask_status(question, timeout)
        # A dead peer gets no new channels, since the old ones find it when it is back.
        if self._is_other_server(status):
            await self._link.abandon()
            status = await self._ask_status(question, timeout, anew=True)
        if status is Failure.NOT_SENT:
            return
        if begun == self._last_begun:  # An earlier one that times out must not put the next off.
            self.checked_at = self._now()
        if status is Failure.TIMED_OUT or begun < self._last_judged:
            return  # A slow peer is still the same process, and a later check knows better.
        self._last_judged = begun
        await self._judge(status)
        if not self.finding.counts:
            self._caller.raft.timer.forget_round_trip(self._peer_id)

    def _question(self) -> Message:
        raft = self._caller.raft
        return messages.StatusRequest(
            at_once=True,
            peer_id=raft.node_id,
            process=self._trust.process,
            ids=[raft.node_id, *raft.peers],
            address=self._caller.address,
            leader_term=raft.current_term if raft.role.leads else 0,
            setup=self._caller.setups.own(),
            addressee=name_of(self._peer_id, 0),
        )

    async def _judge(self, status: StatusReply | Failure) -> None:
        if status is Failure.DECLINED:
            self._trust.note_declined(self._peer_id)
        elif isinstance(status, Failure):
            self._trust.doubt(self._peer_id)
            if status is Failure.ASLEEP:
                self._has_shown_life = True
            elif status is Failure.REFUSED:
                self._has_shown_life = False
                self._refused_at = self._now()
        else:
            setups = self._caller.setups
            difference = setups.difference(self._peer_id, status.addresses, status)
            self._trust.note_status(self._peer_id, status, self._now(), bool(difference))
            if self.finding.verdict is Verdict.OTHER_SETUP:
                setups.exit_or_warn(difference, status.setup)
            self._caller.warnings.about_peer(self._peer_id, self.address, status)
            self._has_shown_life = self.finding.counts and status.setup.standing > Standing.EMPTY
            if not self.finding.counts:
                await self._link.abandon()

    # The peer, or a client, asks which process this server reaches

    async def call_back(self) -> int | None:
        """Return the peer's process; 0 if it is slow or tells none, None if it cannot be called."""
        request = messages.StatusRequest(at_once=True)
        status: StatusReply | Failure = Failure.UNREACHABLE
        if self._link.is_resolved:  # Else it could wait for a look-up from before the peer's start.
            status = await self._ask_status(request, _CALL_BACK_TIMEOUT)
        # The old channels may have a stale IP address, or still back off.
        is_stale = self._is_other_server(status)
        if is_stale:
            await self._link.abandon()
        if is_stale or status in DISCONNECTED:
            status = await self._ask_status(request, _CALL_BACK_TIMEOUT, anew=True)
        if status is Failure.TIMED_OUT:
            return 0
        if isinstance(status, Failure) or self._is_other_server(status):
            if self.finding.counts:
                self._trust.doubt(self._peer_id)
            return None
        if status.process != self.finding.process:
            self._trust.doubt(self._peer_id)
        if self.finding.verdict is Verdict.UNKNOWN:
            self.begin_check()
        return status.process

    async def _ask_status(
        self, request: Message, timeout: float, anew: bool = False
    ) -> StatusReply | Failure:
        """Call Status, on new channels if `anew`. A plain solution's reply counts as empty."""
        if self._caller.is_suspended():
            return Failure.NOT_SENT
        send = self._link.call_anew if anew else self._link.call
        call = send("Status", request, timeout)
        is_call_back = not request.HasField("peer_id")
        try:
            return await (self._timed(call) if is_call_back and not anew else call)
        except CallFailed as error:
            if error.failure in (*DISCONNECTED, Failure.TIMED_OUT):
                return error.failure
            return messages.StatusReply()

    def _is_other_server(self, status: StatusReply | Failure) -> bool:
        return not isinstance(status, Failure) and has_other_id(status, self._peer_id)
