"""The records of one node: which of two is newer, which lie on an arc, what changed since when.

Versions
    Every record has a version, the epoch of its writing and then a counter. The higher one wins.
    A removed key leaves a *tombstone*, a record without text: a copy that slept through the removal
    loses to it. A tombstone is dropped when the ring was in sync at two sweeps TOMBSTONE_TIMEOUT
    apart. A node that was away for longer forgets its old records. One that was away for less keeps
    them *demoted*: their versions are lower than all others. A demoted record counts only if no
    other node has a record of the key, as when all that had it hung one after the other.

    An absence lasts until the ring is in sync with the node again. Before that the node may lack
    tombstones, so if it is dropped once more, its absence still counts from the first time.

Request ids
    A record keeps the ids of the requests that made it. A node that gets no answer asks again under
    the same id, whatever node owns the key by then, and the operation is done once. A request whose
    counter is below the `oldest` of a later one has ended: its id is dropped.

    A refusal is a result too. It is kept unless the request is *fresh*, which means that no other
    attempt at it exists: else a late attempt could succeed after the caller has heard "False".

Tickets
    A record has room for REQUESTS_KEPT ids. Once it has lost one, an unknown request may be a new
    one or a forgotten one. From then on the record counts its requests, and a request must bring a
    *ticket*: a count from before it could take effect, and so recent that its id cannot be lost.
    Otherwise the owner answers with the present count. A fresh request tries again with that
    ticket; the outcome of any other is unknown.

    Refusals and the count have the form of request ids, so a record needs no field for them.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from .chord import between, key_id
from .messages import Digest, Record, RequestId

TOMBSTONE_TIMEOUT = 300.0  # s
DEMOTION = 2**62  # more than any version
MISSING = -(2**63)  # the version of no record
BATCH_BYTES = 1_000_000  # about so much goes into one message, or else one record
PAGE = 50_000  # versions listed in one message
RECORD_BYTES = 100  # about so much has a record beside its key and text
VERSION_BYTES = 20  # and a listed version beside its key
REQUESTS_KEPT = 100  # ids kept with a record at most; in general one of each node
_TICKETS = -1  # the process of the entry whose `oldest` and `counter` bound the valid tickets

Change = tuple[int, int, str]  # its number, the id of its key, the key


class Store:
    """Records by key. It knows the order of their last changes, so that others can ask for them.

    Args:
        generation: drawn once, so that no other store has it; it grows when a record is dropped.
        now: the time in seconds, from which the first sweep is counted.
    """

    def __init__(self, generation: int, now: float = 0.0):
        self.generation = generation
        self.records: dict[str, Record] = {}
        self.m = 0
        self.count = 0  # of all changes so far
        self._changes: dict[str, Change] = {}  # key -> its last change; in order
        self._log: list[Change] = []  # the same among outdated ones, to find a page by bisection
        self._swept, self._old_tombstones = now, set()

    def put(self, record: Record) -> None:
        """Keep a record if it is newer than the one at hand."""
        key = record.key
        if record.version > version_of(self.records, key):
            self.records[key] = record
            self.count += 1
            self._changes.pop(key, None)
            self._changes[key] = change = self.count, key_id(key, self.m), key
            self._log.append(change)
            self._trim_log()

    def drop(self, keys: Iterable[str]) -> None:
        """Forget some records; what others know of this store is no longer true."""
        for key in keys:
            self.generation += bool(self.records.pop(key, None))
            self._changes.pop(key, None)
        self._trim_log()

    def _trim_log(self) -> None:
        if len(self._log) > 1.25 * len(self._changes):
            self._log = list(self._changes.values())

    def demote(self, absence: float) -> None:
        """Demote all records; forget them after an absence of over TOMBSTONE_TIMEOUT seconds."""
        self.generation += 1
        self.expire(absence)
        self.records = {key: demoted(record) for key, record in self.records.items()}

    def expire(self, absence: float) -> None:
        """Forget all records after an absence of over TOMBSTONE_TIMEOUT seconds."""
        if absence > TOMBSTONE_TIMEOUT:
            self.generation += 1
            self.records, self._changes, self._log = {}, {}, []

    def rejoin(self, copied: "Store") -> None:
        """Start again with the records copied for a new place, and add the old ones."""
        old = self.records.values()
        self.m, self.count = copied.m, copied.count
        self.generation += 1
        self.records, self._changes = copied.records, copied._changes
        self._log = copied._log
        for record in old:
            self.put(record)

    def sweep_tombstones(self, now: float) -> None:
        """Drop the tombstones that the last sweep has seen already."""
        if now - self._swept > TOMBSTONE_TIMEOUT:
            self._swept = now
            tombstones = {r for r in self.records.values() if r.text is None}
            self.drop(record.key for record in tombstones & self._old_tombstones)
            self._old_tombstones = tombstones - self._old_tombstones

    def on(self, after: int, upto: int) -> dict[str, Record]:
        """Return the records of the keys on the arc (after, upto]."""
        records, changes = self.records, self._changes.values()
        if after < upto:  # `between`, written out: this goes through all that there is
            return {key: records[key] for _, id, key in changes if after < id <= upto}
        return {key: records[key] for _, id, key in changes if id > after or id <= upto}

    def digest(self, after: int, upto: int, generation: int, since: int, size: int = 0) -> Digest:
        """Return the first page of what has changed on an arc after change number `since`.

        A caller that knows another generation of this store hears all anew. The page has about
        `size` bytes at most, if that is given.
        """
        if generation != self.generation:
            since = 0
        keys, last, room = [], self.count, size if size > 0 else BATCH_BYTES
        log, changes = self._log, self._changes
        for index in range(bisect_left(log, (since + 1,)), len(log)):
            number, id, key = change = log[index]
            if between(id, after, upto) and changes.get(key) is change:
                if room <= 0 or len(keys) == PAGE:
                    last = number - 1
                    break
                keys.append(key)
                room -= VERSION_BYTES + len(key)
        versions = tuple([self.records[key].version for key in keys])
        return Digest(True, None, tuple(keys), versions, self.generation, last, last < self.count)


@dataclass
class RemoteVersions:
    """What a node knows of another one's store: the versions on an arc, up to some change."""

    after: int
    upto: int
    generation: int = 0
    since: int = 0
    versions: dict[str, int] = field(default_factory=dict)

    def covers(self, after: int, upto: int, m: int) -> bool:
        """Tell whether another arc, with the same end, is part of this one."""
        return upto == self.upto and (upto - after - 1) % 2**m <= (upto - self.after - 1) % 2**m

    def add(self, page: Digest) -> None:
        """Learn one page more."""
        if page.generation != self.generation:
            self.versions.clear()
        self.generation, self.since = page.generation, page.since
        self.versions.update(zip(page.keys, page.versions, strict=True))

    def on(self, after: int, upto: int, m: int) -> dict[str, int]:
        """Return the versions on a part of the arc."""
        if (after, upto) == (self.after, self.upto):
            return self.versions
        return versions_on(self.versions, after, upto, m)

    def narrow(self, after: int, m: int) -> None:
        """Forget all but the part of the arc that follows an id."""
        if self.covers(after, self.upto, m):
            self.versions, self.after = self.on(after, self.upto, m), after


def versions_on(versions: dict[str, int], after: int, upto: int, m: int) -> dict[str, int]:
    """Return those of the keys on an arc."""
    return {k: v for k, v in versions.items() if between(key_id(k, m), after, upto)}


def remember(done: tuple[RequestId, ...], new: RequestId) -> tuple[RequestId, ...]:
    """Return the request ids to keep with a record that the new request makes."""
    oldest, newest = tickets(done)
    kept = [old for old in done if old.process != new.process or abs(old.counter) >= new.oldest]
    kept = [old for old in kept if old.process != _TICKETS] + [new]
    if len(kept) > REQUESTS_KEPT:  # The lost id has at least REQUESTS_KEPT after it.
        oldest = max(1, newest + 1 - REQUESTS_KEPT)
    count = [RequestId(_TICKETS, newest + 1, oldest)] if oldest else []
    return (*count, *kept[-REQUESTS_KEPT:])


def tickets(done: tuple[RequestId, ...]) -> tuple[int, int]:
    """Return the oldest and the newest ticket with which an unknown request is surely new."""
    return (done[0].oldest, done[0].counter) if done and done[0].process == _TICKETS else (0, 0)


def refusal(request: RequestId) -> RequestId:
    """Return the id under which a record remembers that a request was answered with False."""
    return request._replace(counter=-abs(request.counter))


def is_over(done: tuple[RequestId, ...], request: RequestId) -> bool:
    """Tell whether a request has ended, and this is a message of it that was long under way."""
    return any(old.process == request.process and request.counter < old.oldest for old in done)


def version_of(records: dict[str, Record], key: str) -> int:
    """Return the version of a key's record, also if there is none."""
    return records[key].version if key in records else MISSING


def demoted(record: Record) -> Record:
    """Return a record as a node that was dropped brings it back."""
    return record if record.version < 0 else record._replace(version=record.version - DEMOTION)


def weight(record: Record) -> int:
    """Return about how many bytes a record takes in a message; a character counts as one."""
    return RECORD_BYTES + len(record.key) + len(record.text or "")


def batches(records: Iterable[Record], size: int = 0) -> Iterator[tuple[Record, ...]]:
    """Cut records into messages of at most BATCH_BYTES, or of a smaller size."""
    batch: list[Record] = []
    room = size = min(size or BATCH_BYTES, BATCH_BYTES)
    for record in records:
        needed = weight(record)
        if batch and needed > room:
            yield tuple(batch)
            batch, room = [], size
        batch.append(record)
        room -= needed
    if batch:
        yield tuple(batch)
