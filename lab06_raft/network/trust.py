"""Which process counts as which peer. Raft itself assumes that an address settles this.

It does not. Containers swap IP addresses, two clusters may name one port, and a firewall may let a
server call out but not be called. So each process draws a random id at its start, and before a
server calls an address, it checks the way there and back with Status:

    server 0 ---- who are you, and which process is your server 0? ----> the address of server 1
    server 0 <--- who are you? ------------------------------------------ whichever is there

1. The process must have the right id, and must not reach another process in place of this one.
2. Each later call names that process, and no other acts on it. Each reply names its sender.
3. After a lost connection the address is checked again before the next call.
4. A peer that cannot call back proves nothing, and counts. It is still exposed as foreign if it
   works with other processes than this server's partners.
5. A server that cannot be called is a bad leader, since no follower can pass a write to it. And it
   hears no heartbeat, so it would depose every other leader. It therefore stands back, but only
   while a peer has a majority without it.
6. A leader's heartbeats wait for its check, which takes several round trips. So the check restarts
   the election timer as they would. But two checks in a row do not, or a leader whose heartbeats
   never arrive could prevent every election.
7. A peer that is set up differently does not count; see setups.py.

Plain solutions cannot answer these questions, and count as they are.

Like core/raft.py, this does no I/O. checked_link.py and peer_checks.py drive it.
"""

import enum
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from core.raft import Raft

type Message = Any  # of raft.proto, whose classes exist only at run time

LASTING = 1.0  # s after which a problem that is seen again is more than a restart or a lost packet


class StatusReply(Protocol):
    """The fields of that message of raft.proto which the checks read."""

    id: int
    addresses: Mapping[int, str]
    recovering: bool
    process: int
    peer_process: int
    peer_is_unreachable: bool
    partners: Mapping[int, int]
    names_sender: bool
    setup: Message


class Verdict(enum.Enum):
    """What the last check of an address has found."""

    UNKNOWN = enum.auto()  # nothing has answered, or the connection was lost since
    PARTNER = enum.auto()  # the right id, and it reaches this process
    ONE_WAY = enum.auto()  # the right id, but it cannot call this server
    UNPROVEN = enum.auto()  # its call back was slow, or it has declined the check
    PLAIN = enum.auto()  # it tells no process id, like a plain solution
    WRONG_ID = enum.auto()
    FOREIGN = enum.auto()  # the right id, but among other servers than ours
    OTHER_SETUP = enum.auto()


_SHUT_OUT = Verdict.FOREIGN, Verdict.OTHER_SETUP  # The calls of such a process are refused too.
_NOT_COUNTED = Verdict.UNKNOWN, Verdict.WRONG_ID, *_SHUT_OUT


def name_of(server_id: int, process: int) -> bytes:
    """Return the name of a process in messages. The process 0 is any that has the server's id."""
    return f"{server_id}:{process:x}".encode()


def has_other_id(status: StatusReply, peer_id: int) -> bool:
    """Tell whether a StatusReply names another id. An empty one, with no addresses, names none."""
    return bool(status.addresses) and status.id != peer_id


@dataclass
class Finding:
    """What this server knows of the process at one peer's address."""

    verdict: Verdict = Verdict.UNKNOWN
    since: float = 0.0  # when a check first had this verdict
    is_lasting: bool = False  # a check has had it again, LASTING s later
    process: int = 0
    name: bytes = b""  # of that process
    names_sender: bool = False
    is_recovering: bool = False
    could_lead: bool = False  # it and its partners are a majority

    @property
    def counts(self) -> bool:
        return self.verdict not in _NOT_COUNTED

    @property
    def is_settled(self) -> bool:
        """Whether a further check could tell nothing new while the connection lasts."""
        return self.verdict in (Verdict.PARTNER, Verdict.PLAIN) and not self.is_recovering


class Trust:
    """The findings about all peers of one server.

    Args:
        raft: the core. process: the id of this process.
    """

    def __init__(self, raft: Raft, process: int) -> None:
        self._raft = raft
        self.process = process
        self.name = name_of(raft.node_id, process)
        self.findings = {peer_id: Finding() for peer_id in raft.peers}
        self._foreign: dict[int, int] = {}  # by id, the process that was last shut out

    # Checks

    def note_status(
        self, peer_id: int, status: StatusReply, now: float, has_other_setup: bool = False
    ) -> None:
        """Judge the StatusReply from a peer's address."""
        finding = self.findings[peer_id]
        verdict = self._judge(peer_id, status, has_other_setup)
        was_partner = self.partners().get(peer_id) == status.process
        if verdict is Verdict.PARTNER and not (was_partner or status.recovering):
            self._doubt_one_way_peers()  # The new partner may expose one of them, see rule 4.
        if (verdict, status.process) != (finding.verdict, finding.process):
            finding.since = now
        finding.verdict = verdict
        finding.is_lasting = now - finding.since >= LASTING
        finding.process = status.process
        finding.name = name_of(peer_id, status.process)
        finding.names_sender = status.names_sender
        finding.is_recovering = status.recovering
        has_majority = len(status.partners) + 1 > len(status.addresses) // 2
        finding.could_lead = status.names_sender and has_majority and not status.recovering
        if verdict in _SHUT_OUT:
            self._foreign[peer_id] = status.process
        elif self.is_foreign(peer_id, status.process):
            del self._foreign[peer_id]

    def _judge(self, peer_id: int, status: StatusReply, has_other_setup: bool) -> Verdict:
        if has_other_id(status, peer_id):
            return Verdict.WRONG_ID
        if not (status.addresses and status.process):
            return Verdict.PLAIN
        if status.peer_process not in (0, self.process):
            return Verdict.FOREIGN
        if has_other_setup:
            return Verdict.OTHER_SETUP
        if status.peer_process:
            return Verdict.PARTNER
        ours = self.partners()
        shared_ids = ours.keys() & status.partners.keys()
        if status.peer_is_unreachable and shared_ids:
            is_ours = any(ours[member] == status.partners[member] for member in shared_ids)
            return Verdict.ONE_WAY if is_ours else Verdict.FOREIGN
        if self.is_foreign(peer_id, status.process):
            return Verdict.FOREIGN  # The servers that have proved it may be down by now.
        return Verdict.ONE_WAY if status.peer_is_unreachable else Verdict.UNPROVEN

    def note_declined(self, peer_id: int) -> None:
        """Note that whatever is at a peer's address has failed the check's call.

        If it has never told a process, it may be one that answers only the assignment's calls.
        """
        finding = self.findings[peer_id]
        if finding.process:
            self.doubt(peer_id)
        else:
            finding.verdict = Verdict.UNPROVEN
            finding.name = name_of(peer_id, 0)

    def _doubt_one_way_peers(self) -> None:
        for peer_id, finding in self.findings.items():
            if finding.verdict is Verdict.ONE_WAY:
                self.doubt(peer_id)

    def doubt(self, peer_id: int) -> None:
        """Note that another process may have a peer's address by now."""
        self.findings[peer_id].verdict = Verdict.UNKNOWN

    def is_foreign(self, peer_id: int, process: int) -> bool:
        return self._foreign.get(peer_id) == process

    def partners(self) -> dict[int, int]:
        """Return by id the processes that this server calls, that call it, and that vote."""
        return {
            peer_id: finding.process
            for peer_id, finding in self.findings.items()
            if finding.verdict is Verdict.PARTNER and not finding.is_recovering
        }

    # Calls

    def is_own(self, addressee: bytes) -> bool:
        """Tell whether a request with this addressee is meant for this process."""
        return addressee in (self.name, b"") or addressee == name_of(self._raft.node_id, 0)

    def admits(self, peer_id: int, sender: bytes) -> bool:
        """Tell whether a request with this sender may come from a peer."""
        finding = self.findings[peer_id]
        if not sender:
            return True
        if finding.verdict is Verdict.PARTNER:
            return sender == finding.name
        return peer_id not in self._foreign or sender != name_of(peer_id, self._foreign[peer_id])

    def is_checked(self, peer_id: int, sender: bytes) -> bool:
        """Tell whether a request with this sender comes from the process at a peer's address."""
        finding = self.findings[peer_id]
        return finding.counts and sender == (finding.name if finding.names_sender else b"")

    def is_reply_of(self, peer_id: int, addressee: bytes, sender: bytes) -> bool:
        """Tell whether a reply with this sender comes from the addressee of its request."""
        if not sender:
            return not self.findings[peer_id].names_sender
        return sender == addressee or addressee == name_of(peer_id, 0)

    # Leading

    def is_leaders(self, check: Message) -> bool:
        """Tell whether a StatusRequest comes from a peer that leads; see rule 6."""
        if not check.leader_term or check.leader_term < self._raft.current_term:
            return False
        sender = name_of(check.peer_id, check.process)
        return check.peer_id in self.findings and self.admits(check.peer_id, sender)

    def should_stand_back(self) -> bool:
        """Tell whether this server should leave the lead to others; see rule 5."""
        counted = [finding for finding in self.findings.values() if finding.counts]
        one_way = [finding for finding in counted if finding.verdict is Verdict.ONE_WAY]
        may_call_back = len(counted) - len(one_way)
        if not one_way or may_call_back + 1 >= self._raft.quorum:
            return False
        if self._raft.role.leads and not any(finding.is_lasting for finding in one_way):
            return False  # One failed call is no reason to resign.
        return any(finding.could_lead for finding in counted)
