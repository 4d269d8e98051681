"""Makes the checks of trust.py on the network, and warns of what they find.

A server checks all its peers when it starts. They call it back, see a new process, and check it in
turn. So the checks are done before an election needs them. After that, an address is checked every
second only while it has a problem, or while this server leads or is a candidate.
"""

import asyncio
import enum
import math
import re
import secrets
from collections.abc import Awaitable
from typing import Any, TypeAlias

import cli
from core.raft import Raft

from .link import Link, messages
from .peer_warnings import Warnings
from .rpc import grpc
from .trust import Message, StatusReply, Trust, Verdict, has_other_id

MISDELIVERED = grpc.StatusCode.NOT_FOUND  # how a server refuses a call for another process
NOT_A_PEER = grpc.StatusCode.PERMISSION_DENIED  # and one from the wrong process
_UNAVAILABLE = grpc.StatusCode.UNAVAILABLE
_AWAY = re.compile("failed to connect|resolv|resolution|lookup|^suspended$", re.IGNORECASE)

CHECK_INTERVAL = 1.0  # s
_CALL_BACK_TIMEOUT = 1.0  # s for each of two attempts
_CHECK_TIMEOUT = 2.5  # s; it covers the call back
_OVERDUE = 0.5  # s after which a check may have been lost
_WITH_SENDER = "RequestVote", "AppendEntries", "InstallSnapshot"  # in request and reply


class _NoStatus(enum.Enum):
    """Why a call of Status has had no reply."""

    UNREACHABLE = enum.auto()  # no server is there, or it is suspended
    SLOW = enum.auto()  # the connection stands, but the call has timed out
    DECLINED = enum.auto()  # a server or a relay has failed the call, or the connection has ended


_Outcome: TypeAlias = StatusReply | _NoStatus


class CheckedLink:
    """Carries calls only to the process that counts as a certain peer.

    Args:
        peer: its Peer, which says whether this server is suspended or overloaded.
    """

    def __init__(self, checks: "PeerChecks", peer_id: int, peer: Any) -> None:
        self._checks = checks
        self._trust = checks.trust
        self._peer_id = peer_id
        self._peer = peer
        self._link: Link = peer.link
        self._now = asyncio.get_running_loop().time
        self._running: list[asyncio.Task[None]] = []  # the checks in flight
        self._latest: asyncio.Task[None] | None = None  # the check that began last
        self._last_begun = -math.inf  # and when
        self._last_judged = -math.inf  # when that check began whose result counts
        self.address = self._link.address
        self.finding = checks.trust.findings[peer_id]
        self.checked_at = -math.inf  # when the last check ended

    async def call(
        self, method: str, message: Message, timeout: float, is_large: bool = False
    ) -> Message:
        """Do as Link.call, but return None unless the right process is there, and has replied."""
        if self.finding.verdict is Verdict.UNKNOWN:
            deadline = self._now() + timeout
            self.begin_check()
            await asyncio.wait(self._running, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
            timeout = deadline - self._now()
            if timeout <= 0 or self._peer.is_muted:
                return None
        if not self.finding.counts or (method == "RequestVote" and self._trust.should_stand_back()):
            return None
        addressee = self.finding.name
        if method != "Status":
            message.addressee = addressee
        if method in _WITH_SENDER:
            message.sender = self._trust.name
        try:
            reply = await self._link.call(method, message, timeout, is_large)
        except grpc.aio.AioRpcError as error:
            if error.code() is MISDELIVERED:
                await self._start_over()
            elif error.code() in (_UNAVAILABLE, NOT_A_PEER):
                self._trust.doubt(self._peer_id)
            raise
        whole = _whole_reply(method, reply)
        if whole and not self._trust.is_reply_of(self._peer_id, addressee, whole.sender):
            await self._start_over()
            return None
        return reply

    async def _start_over(self) -> None:
        self._trust.doubt(self._peer_id)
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
        check.add_done_callback(cli.report_crash)
        self._running.append(check)
        self._latest = check

    async def _run_check(self, begun: float) -> None:
        if self._peer.is_muted:
            return
        timeout = _CHECK_TIMEOUT * self._peer.slowdown
        question = self._checks.question()
        status = await _outcome(self._link.call("Status", question, timeout))
        # A dead peer gets no new channels, since the old ones find it when it is back.
        if self._is_other_server(status):
            status = await self._retry(status, question, timeout)
        if begun == self._last_begun:  # An earlier one that times out must not put the next off.
            self.checked_at = self._now()
        if status is _NoStatus.SLOW or begun < self._last_judged:
            return  # A slow peer is still the same process, and a later check knows better.
        self._last_judged = begun
        if status is _NoStatus.UNREACHABLE:
            self._trust.doubt(self._peer_id)
        elif status is _NoStatus.DECLINED:
            self._trust.note_declined(self._peer_id)
        else:
            self._trust.note_status(self._peer_id, status, self._now())
            self._checks.warnings.about_peer(self._peer_id, self.address, status)
            if not self.finding.counts:
                await self._link.abandon()

    async def _retry(self, missed: _Outcome, request: Message, timeout: float) -> _Outcome:
        """Repeat a call of Status that has missed the peer, on new channels."""
        if self._is_other_server(missed):
            await self._link.abandon()
        if self._peer.is_muted:
            return missed
        return await _outcome(self._link.call_anew("Status", request, timeout))

    def _is_other_server(self, status: _Outcome) -> bool:
        return not isinstance(status, _NoStatus) and has_other_id(status, self._peer_id)

    # The peer, or a client, asks which process this server reaches

    async def call_back(self) -> int | None:
        """Return the peer's process; 0 if it is slow or tells none, None if it cannot be called."""
        request = messages.StatusRequest(at_once=True)
        status: _Outcome = _NoStatus.UNREACHABLE
        if self._link.is_resolved:  # Else it could wait for a look-up from before the peer's start.
            status = await _outcome(self._link.call("Status", request, _CALL_BACK_TIMEOUT))
        # The old channels may have a stale IP address, or still back off.
        if status in (_NoStatus.UNREACHABLE, _NoStatus.DECLINED) or self._is_other_server(status):
            status = await self._retry(status, request, _CALL_BACK_TIMEOUT)
        if status is _NoStatus.SLOW:
            return 0
        if isinstance(status, _NoStatus) or self._is_other_server(status):
            if self.finding.counts:
                self._trust.doubt(self._peer_id)
            return None
        if status.process != self.finding.process:
            self._trust.doubt(self._peer_id)
        if self.finding.verdict is Verdict.UNKNOWN:
            self.begin_check()
        return status.process


async def _outcome(call: Awaitable[StatusReply | None]) -> _Outcome:
    """Return the reply to a call of Status, which is empty for a server without that RPC."""
    try:
        return await call or messages.StatusReply()
    except grpc.aio.AioRpcError as error:
        if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
            return _NoStatus.SLOW
        if error.code() in (grpc.StatusCode.CANCELLED, grpc.StatusCode.INTERNAL):
            return _NoStatus.UNREACHABLE
        if error.code() is not _UNAVAILABLE:
            return messages.StatusReply()
        # Only the text tells gRPC's own errors from a server that has aborted the call.
        is_away = _AWAY.search(error.details() or "")
        return _NoStatus.UNREACHABLE if is_away else _NoStatus.DECLINED


def _whole_reply(method: str, reply: Message) -> Message:
    """Return the message within a reply that may name its sender, or None."""
    if reply and method == "SendPart":
        kind = reply.WhichOneof("reply")
        return getattr(reply, kind) if kind else None
    return reply if method in _WITH_SENDER else None


class PeerChecks:
    """The checks of one server. It puts a CheckedLink in place of each peer's link.

    Args:
        raft: the core. peers: the Peer of each other server, by id.
    """

    def __init__(self, raft: Raft, peers: dict[int, Any]) -> None:
        self._raft = raft
        self._now = asyncio.get_running_loop().time
        self.trust = Trust(raft, process=secrets.randbits(62) + 1)
        self.warnings = Warnings(raft, self.trust, _complain)
        self._links: dict[int, CheckedLink] = {}
        for peer_id, peer in peers.items():
            peer.link = CheckedLink(self, peer_id, peer)
            self._links[peer_id] = peer.link

    def question(self) -> Message:
        """Return the StatusRequest of a check."""
        raft = self._raft
        return messages.StatusRequest(
            at_once=True,
            peer_id=raft.node_id,
            process=self.trust.process,
            ids=[raft.node_id, *raft.peers],
            leader_term=raft.current_term if raft.leadership else 0,
        )

    def tick(self) -> None:
        """Begin the checks that are due."""
        wants_to_lead = self._raft.known_leader() == self._raft.node_id
        for link in self._links.values():
            is_due = self._now() >= link.checked_at + CHECK_INTERVAL
            if is_due and (wants_to_lead or not link.finding.is_settled):
                link.begin_check()

    def admits(self, peer_id: int, sender: bytes) -> bool:
        """Tell whether a request may come from a peer. If not, check whether that has restarted."""
        is_admitted = self.trust.admits(peer_id, sender)
        if not is_admitted:
            self._links[peer_id].begin_check()
        return is_admitted

    async def answer(self, request: Message, reply: Message) -> None:
        """Fill in what a StatusReply says of this process, and of the peer that is asked about."""
        if request.ids:
            self.warnings.about_ids(request.peer_id, request.ids)
        if request.HasField("peer_id"):
            has_put_off = self.trust.put_off_election(request, self._now())
            await self._call_back(request, reply)
            if has_put_off and reply.peer_process == request.process:
                self.trust.note_leader_reached(self._now())
        reply.process = self.trust.process
        reply.partners.update(self.trust.partners())
        reply.names_sender = True

    async def _call_back(self, request: Message, reply: Message) -> None:
        peer_id = request.peer_id
        link = self._links.get(peer_id)
        if not link:
            return
        process = await link.call_back()
        if request.process:
            self.warnings.about_caller(request, link.address, process, self._now())
        # A foreign process is named only to itself, so that a wrong verdict can be taken back.
        is_caller = process == request.process
        if process and not is_caller and self.trust.is_foreign(peer_id, process):
            process = None
        reply.peer_process = process or 0
        reply.peer_is_unreachable = process is None


def _complain(line: str) -> None:
    cli.complain(cli.printable(line))
