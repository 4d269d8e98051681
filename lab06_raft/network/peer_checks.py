"""Builds the link to each peer, has it checked when that is due, and answers the peers' checks.

A server checks all its peers when it starts. They call it back, see a new process, and check it in
turn. So the checks are done before an election needs them. After that, an address is checked every
second only while it has a problem, or while this server leads or is a candidate.
"""

import asyncio
import secrets
from collections.abc import Callable, Mapping

import cli
from core.raft import Raft

from .checked_link import Caller, CheckedLink
from .link import Link
from .peer_warnings import Warnings
from .setups import Setups
from .trust import Message, Trust

CHECK_INTERVAL = 1.0  # s


class PeerChecks:
    """The checks of one server.

    Args:
        raft: the core. addresses: "host:port" of each server, by id.
        is_suspended: tells whether this server must make no call now.
    """

    def __init__(
        self,
        raft: Raft,
        addresses: Mapping[int, str],
        setups: Setups,
        is_suspended: Callable[[], bool],
    ) -> None:
        self._raft = raft
        self._setups = setups
        self._now = asyncio.get_running_loop().time
        self.trust = Trust(raft, process=secrets.randbits(62) + 1)
        self._warnings = Warnings(raft, self.trust, _complain)
        caller = Caller(raft, self.trust, self._warnings, setups, is_suspended)
        self.links = {
            peer_id: CheckedLink(caller, peer_id, Link(addresses[peer_id]))
            for peer_id in raft.peers
        }

    def tick(self) -> None:
        """Begin the checks that are due."""
        wants_to_lead = self._raft.known_leader() == self._raft.node_id
        for link in self.links.values():
            is_due = self._now() >= link.checked_at + CHECK_INTERVAL
            if is_due and (wants_to_lead or not link.finding.is_settled):
                link.begin_check()

    def admits(self, peer_id: int, sender: bytes) -> bool:
        """Tell whether a request may come from a peer. If not, check whether that has restarted."""
        is_admitted = self.trust.admits(peer_id, sender)
        if not is_admitted:
            self.links[peer_id].begin_check()
        return is_admitted

    async def answer(self, request: Message, reply: Message) -> None:
        """Fill in what a StatusReply says of this process, and of the peer that is asked about."""
        if request.HasField("peer_id"):
            timer = self._raft.timer
            has_restarted = self.trust.is_leaders(request) and timer.restart_for_check(self._now())
            await self._call_back(request, reply)
            if has_restarted and reply.peer_process == request.process:
                timer.restart_after_check(self._now())
        if request.ids:
            self._compare_setups(request, reply.peer_process)
        reply.setup.CopyFrom(self._setups.own())
        reply.process = self.trust.process
        reply.partners.update(self.trust.partners())
        reply.names_sender = True

    def _compare_setups(self, check: Message, reached_process: int) -> None:
        """Compare them also for a caller, since this server's config.conf may not name that."""
        is_foreign = reached_process not in (0, check.process)
        if is_foreign or not self.trust.is_own(check.addressee):
            return
        if difference := self._setups.difference(check.peer_id, check.ids, check):
            self._setups.exit_or_warn(difference, check.setup)

    async def _call_back(self, request: Message, reply: Message) -> None:
        peer_id = request.peer_id
        link = self.links.get(peer_id)
        if not link:
            return
        process = await link.call_back()
        if request.process:
            self._warnings.about_caller(request, link.address, process, self._now())
        # A foreign process is named only to itself, so that a wrong verdict can be taken back.
        is_caller = process == request.process
        if process and not is_caller and self.trust.is_foreign(peer_id, process):
            process = None
        reply.peer_process = process or 0
        reply.peer_is_unreachable = process is None


def _complain(line: str) -> None:
    cli.complain(cli.printable(line))
