"""Records on their way between two nodes: page by page, batch by batch, as many as there are.

handoff.py and sync.py decide which records go where.

No time limit is for a whole transfer, only for each piece of it, and pace.py fits the pieces to
the link. A piece cannot be less than one record. So if it times out although the peer answers, it
is sent again with twice the time, until it arrives.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Sequence
from functools import partial
from itertools import accumulate

from .chord import Node, View
from .host import Host, call_node, try_call
from .messages import Copies, Digest, DigestRequest, FetchRequest, Record, Refused, Unreachable
from .pace import Pace
from .store import (
    MISSING,
    RECORD_BYTES,
    VERSION_BYTES,
    RemoteVersions,
    batches,
    version_of,
    weight,
)

RETRY_INTERVAL = 0.1  # s between two attempts to bring others up to date
PIECE_TIMEOUT = 2.0  # s for one message of records
LONGEST_PIECE_TIMEOUT = 30.0  # s for its first attempt, after others that were too short
FETCHED = 5_000  # keys asked for in one message; fewer if they are long
SLICE = 5_000  # keys gone through before others may run
TRANSFER_RATE = 5_000_000  # characters/s that a node takes, at the least
SLOW_RATE = 12_500  # bytes/s of a slow link: 100 kbit/s
LARGE_REPLY_TIMEOUT = 50_000_000 / SLOW_RATE  # s for a reply of unknown size, if the peer answers


def transfer_time(*texts: str | None) -> float:
    """Return how long texts are under way, at the most, in seconds."""
    return sum(len(text or "") for text in texts) / TRANSFER_RATE


def slow_link_time(size: int) -> float:
    """Return the seconds that one message of so many bytes may take longer on a slow link."""
    return min(size / SLOW_RATE, LONGEST_PIECE_TIMEOUT)


def size_of(message: object) -> int:
    """Return about how many bytes of records or versions a message carries."""
    match message:
        case Copies(records=records):
            return sum(map(weight, records))
        case Digest(keys=keys):
            return VERSION_BYTES * len(keys) + sum(map(len, keys))
    return 0


async def in_slices(host: Host, keys: Sequence) -> AsyncIterator[Sequence]:
    """Yield parts of a long sequence, between which others may run."""
    for start in range(0, len(keys), SLICE):
        if start:
            await host.sleep(0)
        yield keys[start : start + SLICE]


class Transfer:
    """Compares the records of a member with those of others, gets them and gives them."""

    def __init__(self, member):
        self.member, self.host = member, member.host
        self.timeout = PIECE_TIMEOUT
        self.unfinished: dict[int, int] = {}  # node id -> records of a handoff it has yet to get
        self.paces: dict[tuple[Node, str], Pace] = defaultdict(Pace)  # by peer and method

    def reset(self) -> None:
        """Forget what the last transfers have shown of the links."""
        self.timeout = PIECE_TIMEOUT
        self.paces.clear()

    async def versions(
        self, view: View, node: Node, after: int, upto: int, known: dict[Node, RemoteVersions]
    ) -> dict[str, int] | None:
        """Return what a node has on an arc, once it is in this view; None if the view is old.

        Only what is not yet known is asked for, page by page.
        """
        remote = known.get(node)
        if remote is None or not remote.covers(after, upto, view.m):
            remote = known[node] = RemoteVersions(after, upto)
        more = True
        while more:
            request = partial(
                DigestRequest,
                node.id,
                view,
                remote.after,
                remote.upto,
                remote.generation,
                remote.since,
                self.member.place.told_to_leave,
            )
            _, reply = await self._piece(node, view.ring, "digest", request)
            self.member.adopt_if_same_ring(reply.view)
            if not reply.accepted:
                return None
            remote.add(reply)
            more = reply.more
            await self.host.sleep(0)  # with many keys this was long, and so is what follows
        return remote.on(after, upto, view.m)

    async def _piece(self, node: Node, ring: int, method: str, request_for: Callable) -> tuple:
        """Send or get one piece; return the request, made by `request_for(size)`, and its reply."""
        pace, timeout, view = self.paces[node, method], self.timeout, self.member.place.view
        while True:
            request, sent = request_for(pace.size), self.host.now()
            size = size_of(request)
            try:
                allowed = timeout + size / TRANSFER_RATE
                reply = await call_node(self.host, node, method, request, allowed)
            except Refused:
                raise
            except Unreachable:
                pace.failed()
                if self.host.now() - sent < timeout / 2:  # more time would not have helped
                    raise
                timeout *= 2
                self.timeout = min(timeout, LONGEST_PIECE_TIMEOUT)
                if view is not self.member.place.view or not await self._answers(node, ring):
                    raise
            else:
                pace.arrived(size + size_of(reply), self.host.now() - sent)
                return request, reply

    async def _answers(self, node: Node, ring: int) -> bool:
        """Tell a slow link from a node that hangs, by a call that changes nothing."""
        return await try_call(self.host, node, "install", View(ring=ring)) is not None

    async def fetch(self, node: Node, ring: int, versions: dict, have: dict) -> list[Record]:
        """Return the records of another node that are newer than those at hand."""
        records: list[Record] = []
        wanted = [key for key, version in versions.items() if version > version_of(have, key)]

        def request_for(size: int) -> FetchRequest:
            sizes = accumulate(RECORD_BYTES + len(key) for key in wanted[:FETCHED])
            count = max(1, sum(total <= size for total in sizes))
            return FetchRequest(tuple(wanted[:count]), ring, size)

        while wanted:
            request, copies = await self._piece(node, ring, "fetch", request_for)
            records += copies.records
            got = {record.key for record in copies.records}
            if not got:
                raise Unreachable("it no longer has what it listed")
            wanted[: len(request.keys)] = [key for key in request.keys if key not in got]
        return records

    async def push(self, view: View, node: Node, versions: dict, records: dict) -> bool:
        """Send a node the records that it lacks; return False if it is in another view.

        A copy that is newer than the one of its owner comes from a ring that has ended, or from a
        write that failed. Its owner writes the true state anew.
        """
        different = []
        async for part in in_slices(self.host, list(records.values())):
            different += [r for r in part if r.version != versions.get(r.key, MISSING)]
        lacking = [r for r in different if r.version > versions.get(r.key, MISSING)]
        if len(lacking) < len(different):
            newer = (r.key for r in different if r.version < versions.get(r.key, MISSING))
            self.member.replication.uncertain.update(filter(self.member.place.owns, newer))

        def request_for(size: int) -> Copies:
            return Copies(node.id, view.epoch, next(batches(lacking, size)), view.ring)

        while lacking:
            if node.id in self.unfinished:
                self.unfinished[node.id] = len(lacking)
            copies, reply = await self._piece(node, view.ring, "replicate", request_for)
            self.member.adopt_if_same_ring(reply.view)
            if not reply.accepted:
                return False
            del lacking[: len(copies.records)]
        return True
