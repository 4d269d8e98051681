"""Builds the link to each peer, has it checked when that is due, and answers the peers' checks.

A server checks all its peers when it starts. They call it back, see a new process, and check it in
turn. So the checks are done before an election needs them. After that, an address is checked every
second only while it has a problem, or while this server leads or is a candidate.
"""

import asyncio
import secrets
from collections.abc import Callable, Mapping
from urllib.parse import unquote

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
        address = addresses[raft.node_id]
        caller = Caller(raft, self.trust, self._warnings, setups, address, is_suspended)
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

    def living_peers(self) -> set[int]:
        """Return the peers that show signs of life; see checked_link.py."""
        return {peer_id for peer_id, link in self.links.items() if link.shows_life}

    def warn_of_stranger(self, caller_id: int, grpc_peer: str) -> None:
        """Warn of a call with an id that no peer has. A plain solution makes no check before."""
        problem = f"config.conf has no other server with the id {caller_id}"
        self._warnings.about_stranger(_host_of(grpc_peer), problem)

    def admits(self, peer_id: int, sender: bytes) -> bool:
        """Tell whether a request may come from a peer. If not, check whether that has restarted."""
        is_admitted = self.trust.admits(peer_id, sender)
        if not is_admitted:
            self.links[peer_id].begin_check()
        return is_admitted

    async def answer(self, request: Message, reply: Message, grpc_peer: Callable[[], str]) -> None:
        """Fill in what a StatusReply says of this process, and of the peer that is asked about."""
        if request.HasField("peer_id"):
            await self._answer_check(request, reply, _origin_of(request, grpc_peer()))
        reply.setup.CopyFrom(self._setups.own())
        reply.process = self.trust.process
        reply.partners.update(self.trust.partners())
        reply.names_sender = True

    async def _answer_check(self, check: Message, reply: Message, origin: str) -> None:
        """Call the peer back that a check names. A client's check has no ids and no process."""
        difference = ""
        if check.ids and self.trust.is_own(check.addressee):
            difference = self._setups.difference(check.peer_id, check.ids, check)
            if not difference and check.peer_id in self.links:
                self.links[check.peer_id].note_caller(check.setup)
        timer = self._raft.timer
        has_restarted = self.trust.is_leaders(check) and timer.restart_for_check(self._now())
        await self._call_back(check, reply, origin)
        # Only then is the caller surely the server that config.conf means.
        is_peer = check.process and reply.peer_process == check.process
        if has_restarted and is_peer:
            timer.restart_after_check(self._now())
        if difference and is_peer:
            self._setups.exit_or_warn(difference, check.setup)
        elif difference:
            self._warnings.about_stranger(origin, difference)

    async def _call_back(self, request: Message, reply: Message, origin: str) -> None:
        peer_id = request.peer_id
        link = self.links.get(peer_id)
        if not link:
            return
        process = await link.call_back()
        if request.process:
            self._warnings.about_caller(request, origin, link.address, process, self._now())
        # A foreign process is named only to itself, so that a wrong verdict can be taken back.
        is_caller = process == request.process
        if process and not is_caller and self.trust.is_foreign(peer_id, process):
            process = None
        reply.peer_process = process or 0
        reply.peer_is_unreachable = process is None


def _host_of(grpc_peer: str) -> str:
    """Return the IP address in gRPC's name of a caller, such as "ipv6:%5B::1%5D:41234"."""
    _, _, address = unquote(grpc_peer).partition(":")
    host, _, _ = address.rpartition(":")
    return host


def _origin_of(check: Message, grpc_peer: str) -> str:
    """Return where the sender of a check listens. Its config.conf may have 0.0.0.0 as the host."""
    host = _host_of(grpc_peer)
    _, _, port = check.address.rpartition(":")
    return f"{host}:{port}" if port else host


def _complain(line: str) -> None:
    cli.complain(cli.printable(line))
