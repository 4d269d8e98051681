"""Keeps a command away from servers that do not know it.

Each kind of command needs a version (commands.py), and a server's version is the highest one that
it can apply. The full solution has version 1, and each command that you add raises that. A plain
solution announces none, which means 0: it would take a compare-and-set for a plain write.

A command is refused unless every server has the version that it needs. A server of which nothing is
known counts as version 1. So compare-and-set needs only a majority, while an added command has to
wait until every server has run with it. Each server keeps the versions of its peers, in
`replica.peer_versions`, and saves them: as the next leader it must know them also for a server that
is down by then. It learns them by three rules:

  1. A server sends all versions that it knows: as the leader with each AppendEntries, and as a
     follower with each reply to the leader.
  2. A server may be downgraded, so a version may fall. But it falls only on a first-hand report.
     That comes from the server itself, or from the leader while that server answers its calls.
  3. Any other report is second-hand and may be out of date, so it cannot lower a known version.
     The leader ignores it altogether for a server that has answered in this term.

A follower may turn out to lack a command that was accepted. It still applies nothing wrong: a
leader sends commands only to a follower that has answered, and so has told its version. Then
`Replica.applicable_at` holds back the entries that the follower cannot apply, and once they are
committed the leader offers it a snapshot.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .commands import FULL_VERSION, OWN_VERSION, PLAIN_VERSION, AnyEntry, version_of
from .contract import NEEDS_UPGRADE
from .raft import Raft


class Refusal(NamedTuple):
    """Why the cluster cannot take a command."""

    reason: str
    may_pass: bool  # without an upgrade, since a server has only not answered yet


class Versions:
    """What one server tells its peers about versions, and what it learns from them."""

    def __init__(self, raft: Raft) -> None:
        self._raft = raft
        self._replica = raft.replica
        # What the latest AppendEntries has reported first-hand. These servers were running then.
        self._reported_by_leader: dict[int, int] = {}

    def _version_of(self, peer: int) -> int:
        return self._replica.peer_versions.get(peer, FULL_VERSION)

    # Commands

    def refusal(self, entries: Sequence[AnyEntry]) -> Refusal | None:
        """Return why the cluster cannot take these commands; None if it can, or has no leader."""
        needed = max(version_of(entry) for entry in entries)
        lacking = [peer for peer in self._raft.peers if self._version_of(peer) < needed]
        if not lacking:
            return None
        if self._raft.leader_id is None:  # Nothing can be appended now; a later leader checks.
            return None
        if plain := [peer for peer in lacking if self._version_of(peer) == PLAIN_VERSION]:
            return _advise_upgrade(plain, "a plain solution")
        # A server that is down may have been upgraded, so only a running one is surely too old.
        running = self._answering_followers() if self._raft.leadership else self._reported_by_leader
        too_old = [peer for peer in lacking if peer in running]
        if too_old:
            return _advise_upgrade(too_old, "older")
        return _advise_start(lacking)

    # Telling

    def known(self) -> dict[int, int]:
        """Return all versions that this server knows, with its own (rule 1)."""
        return {**self._replica.peer_versions, self._raft.node_id: OWN_VERSION}

    def older_followers(self) -> dict[int, int]:
        """Return what a leader reports first-hand: its answering followers that are older (rule 2).

        The others can apply every command that this leader knows.
        """
        answering = self._answering_followers()
        return {peer: version for peer, version in answering.items() if version < OWN_VERSION}

    def _answering_followers(self) -> dict[int, int]:
        """Return the versions of the followers that answer this server; none unless it leads."""
        if not self._raft.leadership:
            return {}
        followers = self._raft.leadership.followers
        return {peer: self._version_of(peer) for peer in followers if followers[peer].is_answering}

    # Learning

    def learn_from_leader(
        self, leader: int, known: Mapping[int, int], older_followers: Mapping[int, int]
    ) -> None:
        """Take what an AppendEntries has brought: the leader's `known` and `older_followers`."""
        first_hand = dict(older_followers)
        first_hand[leader] = known.get(leader, PLAIN_VERSION)
        self._reported_by_leader = first_hand
        self._learn(first_hand, second_hand=known)

    def learn_from_follower(self, follower: int, known: Mapping[int, int]) -> None:
        """Take what a reply has brought: the follower's `known`."""
        second_hand = {}
        if self._raft.leadership:
            for peer, state in self._raft.leadership.followers.items():
                if peer in known and not state.answered_round:  # rule 3
                    second_hand[peer] = known[peer]
        self._learn({follower: known.get(follower, PLAIN_VERSION)}, second_hand)

    def _learn(self, first_hand: Mapping[int, int], second_hand: Mapping[int, int]) -> None:
        versions = dict(self._replica.peer_versions)
        for peer in self._raft.peers:
            if peer in first_hand:
                versions[peer] = first_hand[peer]  # rule 2
            elif peer in second_hand:
                versions[peer] = max(versions.get(peer, 0), second_hand[peer])  # rule 3
        self._replica.peer_versions = versions


def _advise_upgrade(servers: list[int], kind: str) -> Refusal:
    """Return the refusal of a command that these servers do not know."""
    reasons = [f"server {server} is {kind}" for server in servers]
    return Refusal(f"{NEEDS_UPGRADE}: {'; '.join(reasons)}", may_pass=False)


def _advise_start(servers: list[int]) -> Refusal:
    """Return the refusal of a command that has to wait until these servers tell their versions."""
    steps = [f"start server {peer} once: it is down, or has not answered yet" for peer in servers]
    rule = "this command works only after every server has answered a leader"
    return Refusal("; ".join([rule, *steps]), may_pass=True)
