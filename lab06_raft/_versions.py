"""Keeps a command away from servers that are too old for it, and would take it for a plain write.

Each server announces the version of its commands (_commands.py). A command is refused until every
server is known to have the version that it needs. If a server is downgraded after that, it gets a
snapshot in place of the entries that it cannot apply.

Leader and followers tell each other all versions that they know, and save them: the next leader
must know them also for a server that is dead by then. A version is lowered only on the server's own
word, which the leader passes on as `older`. Releases before 1.5.0 announce nothing: version 0.

Messages, the disk and `replica.upgraded` have the versions as words. "0 2 2:3" says that server 0
has version 1, and server 2 version 3. Releases 1.5.0 and 1.6.0 skip the words with a colon.
"""

import re
from functools import lru_cache
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from _commands import VERSIONS, AnyEntry, version_of
from _contract import NEEDS_LATER, NEEDS_UPGRADE, NOT_ANSWERED
from replica import Replica

if TYPE_CHECKING:
    from leader import Leadership
    from raft import Raft

OWN = max(VERSIONS.values())


def sendable(replica: Replica, peer: int, first: int, entries: tuple) -> tuple:
    """Return the entries, which begin at the index `first`, as far as a peer can apply them."""
    # An older server may have replaced the peer since its last reply. From 1.7.0 on it refuses what
    # it does not know. An earlier one starts empty, and takes only a request from index 1 on.
    version = _read(replica.upgraded).get(peer, 0) if first > 1 else 0
    known = takewhile(lambda entry: version_of(entry) <= version, entries)
    return entries if version >= OWN else tuple(known)


def answering(leadership: "Leadership") -> dict[int, int]:
    """Return the versions of the followers that answer their leader."""
    known, followers = _read(leadership.replica.upgraded), leadership.followers.items()
    return {n: known.get(n, 0) for n, it in followers if it.answered_round and not it.is_away}


class Versions:
    """Tells and learns the versions through the messages of one server."""

    def __init__(self, raft: "Raft") -> None:
        self._raft, self._replica, self._own = raft, raft.replica, _words({raft.node_id: OWN})
        self._told: dict[int, int] = {}  # the latest leader, and the older servers that answer it

    def refusal(self, entries: list[AnyEntry]) -> str:
        """Return why the cluster cannot take these commands; "" if it can, or has no leader."""
        raft, needed = self._raft, max(map(version_of, entries))
        lacking = [it for it in raft.peers if _read(self._replica.upgraded).get(it, 0) < needed]
        if not lacking or raft.leader_id is None:
            return ""
        running = answering(raft.leadership) if raft.leadership else self._told
        if older := [f"server {it} is older" for it in lacking if it in running]:
            return f"{NEEDS_UPGRADE if needed == 1 else NEEDS_LATER}: {'; '.join(older)}"
        what = "compare-and-set and delete work" if needed == 1 else "this command works"
        starts = (f"start server {it} once: it is down{NOT_ANSWERED}" for it in lacking)
        return f"{what} only after every server has answered a leader; {'; '.join(starts)}"

    def tell(self, link: Any) -> None:
        """Give a peers.Peer the words for its next AppendEntries."""
        running = answering(self._raft.leadership) if self._raft.leadership else {}
        older = (f"{n}:{it}" if it else n for n, it in running.items() if it < OWN)
        link.all_upgraded, link.all_older = self._replica.upgraded | self._own, frozenset(older)

    def hear_request(self, request: Any) -> None:
        """Learn from a leader's AppendEntries. A leader of version 0 names no server."""
        named, leader = _read(request.upgraded), request.leader_id
        self._told = _read(request.older, bare=0) | {leader: named.get(leader, 0)}
        self._learn(named, self._told)

    def sign_reply(self, reply: Any) -> None:
        """Put the versions into the reply to a leader."""
        reply.upgraded = True
        reply.others_upgraded = " ".join(map(str, self._replica.upgraded | self._own))

    def hear_reply(self, peer: int, link: object) -> None:
        """Learn from the last reply of a peers.Peer; a program's own class may tell nothing."""
        named = _read(getattr(link, "its_upgraded", ""))
        followers = self._raft.leadership.followers if self._raft.leadership else {}
        unmet = {n: named.get(n, 0) for n, it in followers.items() if not it.answered_round}
        self._learn(unmet, {peer: named.get(peer, 1) if getattr(link, "is_upgraded", False) else 0})

    def _learn(self, hearsay: dict[int, int], own_word: dict[int, int]) -> None:
        known, peers = _read(self._replica.upgraded), self._raft.peers
        now = {n: own_word.get(n, max(known.get(n, 0), hearsay.get(n, 0))) for n in peers}
        if now != known:
            self._replica.upgraded = _words(now)


def _words(versions: dict[int, int]) -> frozenset[int | str]:
    later = (f"{server}:{version}" for server, version in versions.items() if version > 1)
    return frozenset([*(server for server, version in versions.items() if version), *later])


@lru_cache(maxsize=16)  # The same few words go with every heartbeat.
def _read(words: str | frozenset[int | str], bare: int = 1) -> dict[int, int]:
    """Return the version of each server that the words name; `bare` is that of a mere id."""
    text = words if isinstance(words, str) else " ".join(map(str, words))
    found = re.findall(r"\b([0-9]{1,9})(?::([0-9]{1,9}))?\b", text)
    return dict(sorted((int(server), int(version or bare)) for server, version in found))
