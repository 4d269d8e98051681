"""An owner and its replicas: a write counts only when the whole replica set has it.

The replica set of a key is its owner and the owner's next two successors.

1. A replica takes a copy only in the epoch that it is in itself, and a write is acknowledged only
   when the whole set has taken it in one epoch. So as soon as one replica knows a newer view, no
   write of the older view can be acknowledged any more.
2. A write that not all have taken is *uncertain*: some may have it. Its owner remembers the key.
   Before it answers "False" about it, it writes the true state anew, with a higher version.
   The next owner finds the record or not, and decides for all (see sync.py).
3. A dead replica holds up the writes of an owner until the registry has dropped it
   (SILENCE_TIMEOUT) and the next view names another. Reads go on.
4. A retry that can never be in time would fill a slow link for ever. So after a copy has timed
   out, the next one gets twice the time, as far as its size can need it.
5. A retry cannot succeed while a replica is silent. So a long text is sent again, to any replica,
   only when those that have missed a copy answer a small call.

A call costs far more than a record in it. So the small writes that begin in one turn of the event
loop form a *batch* (write_batch.py), which takes one call to each replica. No write waits for
others to come. The rules hold for each record of a batch.
"""

from collections.abc import Sequence

from . import messages
from .chord import Node, View
from .host import try_call
from .store import is_over, refusal, remember, tickets
from .transfer import RETRY_INTERVAL, transfer_time
from .write_batch import Batch

SLOWEST_RATE = 1_000  # characters/s of 4 bytes each, if two copies share a link of 100 kbit/s


class Replication:
    """What a member does as the owner of keys, and as a replica of others'."""

    def __init__(self, member):
        self.member, self.host = member, member.host
        self.place, self.store = member.place, member.store
        self.counter = 0  # of versions
        self.writing: set[str] = set()  # keys of which the replicas are being asked
        self.uncertain: set[str] = set()  # keys of which a replica may have a write that failed
        self.retry_timeout = 0.0  # s for a copy, while keys are uncertain
        self._silent: set[Node] = set()  # replicas that have not answered their last copy
        self._open_batch: Batch | None = None  # It is not sent yet, so further writes may join it.

    # --- the owner ---

    async def execute(self, operation: messages.Operation) -> messages.Outcome:
        """Carry out an operation on a key that this node serves."""
        record = self.store.records.get(operation.key)
        success = record is not None and record.text is not None
        text = record.text if operation.kind == messages.Kind.GET and success else ""
        if operation.kind in (messages.Kind.SAVE, messages.Kind.REMOVE):
            if retry := self._put_off(operation, record.request_ids if record else ()):
                return retry
            success = await self._change(operation, record)
            if success is None:
                return messages.Outcome(messages.Status.RETRY)
        return messages.Outcome(
            messages.Status.DONE, success, Node(self.place.id, self.place.address), text
        )

    def _put_off(
        self, operation: messages.Operation, done: tuple[messages.RequestId, ...]
    ) -> messages.Outcome | None:
        """Return the answer to a write that cannot begin: its key is busy, or it needs a ticket."""
        if operation.key in self.writing:
            return messages.Outcome(messages.Status.RETRY, untouched=True)
        request, (oldest, newest) = operation.request_id, tickets(done)
        if oldest <= operation.ticket <= newest:
            return None
        if request in done or refusal(request) in done:
            return None
        return messages.Outcome(messages.Status.RETRY, untouched=True, ticket=newest)

    async def _change(
        self, operation: messages.Operation, record: messages.Record | None
    ) -> bool | None:
        """Save or remove a key, once; None: nothing is decided, the request must be repeated."""
        key, request = operation.key, operation.request_id
        done = record.request_ids if record else ()
        if request in done:
            return True
        if refusal(request) in done:
            return False
        if is_over(done, request):
            return None
        present = record is not None and record.text is not None
        # The key to remove is there, or the key to save is free.
        if present == (operation.kind == messages.Kind.REMOVE):
            text = operation.text if operation.kind == messages.Kind.SAVE else None
            return await self._write(key, text, request) or None
        if not operation.fresh:
            is_kept = await self._write(key, record.text if record else None, refusal(request))
            return False if is_kept else None
        if key in self.uncertain and not await self._rewrite(key):
            return None  # see rule 2
        return False

    async def _write(
        self, key: str, text: str | None, request: messages.RequestId | None = None
    ) -> bool:
        """Have the whole replica set take a new record of a key in this epoch."""
        view, old = self.place.view, self.store.records.get(key)
        done = old.request_ids if old else ()
        if request:
            done = remember(done, request)
        record = messages.Record(key, self.next_version(view), text, done)
        if not self.uncertain and not self.writing:
            self.retry_timeout = 0.0
        self.writing.add(key)
        return key in await self._batch_for(view, record).written

    def _batch_for(self, view: View, record: messages.Record) -> Batch:
        """Put a record into the open batch, or else open another; return the batch."""
        if self._open_batch and self._open_batch.add(view, record):
            return self._open_batch
        batch = Batch(view, record)
        self._open_batch = batch
        batch.written = self.host.share(self._send(batch))
        return batch

    async def _send(self, batch: Batch) -> set[str]:
        """Copy a batch to the replicas; store the records that count, and return their keys."""
        if batch is self._open_batch:
            self._open_batch = None
        view = batch.view
        records = batch.records
        is_long = any(len(record.text or "") > SLOWEST_RATE for record in records)
        try:
            replicas = view.next_nodes(self.place.id)
            copies = (self._copy_to(node, records, view) for node in replicas)
            may_send = not is_long or await self._all_answer(replicas, view)
            kept = await self.host.gather(*copies) if may_send else [False]
        finally:
            self.writing.difference_update(record.key for record in records)
        is_copied = all(kept) and view is self.place.view
        written = set()
        for record in records:
            if is_copied and self.place.serves(record.key):
                self.uncertain.discard(record.key)
                self.store.put(record)
                written.add(record.key)
            elif self.place.owns(record.key):
                self.uncertain.add(record.key)
        if len(written) < len(records):
            self.member.repair()
        return written

    async def _all_answer(self, replicas: list[Node], view: View) -> bool:
        """Wait for silent replicas, for as long as a copy would; see rule 5."""
        deadline = self.host.now() + messages.CALL_TIMEOUT
        for node in replicas:
            while node in self._silent:
                if self.host.now() >= deadline or view is not self.place.view:
                    return False
                if await try_call(self.host, node, "install", View(ring=view.ring)):
                    break
                await self.host.sleep(RETRY_INTERVAL)
        return True

    async def _rewrite(self, key: str) -> bool:
        """Write the present state of a key anew."""
        old = self.store.records.get(key)
        return await self._write(key, old.text if old else None)

    async def _copy_to(self, node: Node, records: Sequence[messages.Record], view: View) -> bool:
        copies = messages.Copies(node.id, view.epoch, tuple(records), view.ring)
        sent = self.host.now()
        reply = await try_call(self.host, node, "replicate", copies, self._timeout(records))
        if reply is None:
            self.retry_timeout = max(self.retry_timeout, 2 * (self.host.now() - sent))
            self._silent.add(node)
            return False
        self._silent.discard(node)
        if reply.accepted:
            return True
        self.member.adopt_if_same_ring(reply.view)
        if reply.view.epoch < view.epoch:
            await try_call(self.host, node, "install", view)
        return False

    def _timeout(self, records: Sequence[messages.Record]) -> float:
        """Return the seconds in which a replica has to take the copies of a call; see rule 4."""
        usual = messages.CALL_TIMEOUT + transfer_time(*(record.text for record in records))
        characters = sum(len(record.key) + len(record.text or "") for record in records)
        longest = usual + characters / SLOWEST_RATE
        return min(max(usual, self.retry_timeout), longest)

    async def resolve_uncertain(self) -> bool:
        """Write uncertain keys anew, so that a write that failed stays without effect.

        Return whether none is left.
        """
        for key in sorted(self.uncertain):  # in one order, so that a simulated run can be repeated
            if not self.place.owns(key):
                self.uncertain.discard(key)
            elif key in self.writing or not await self._rewrite(key):
                return False
        return True

    def next_version(self, view: View) -> int:
        """Return a version that is higher than all before, in this epoch or an earlier one."""
        self.counter += 1
        return view.epoch * messages.VERSIONS_PER_EPOCH + self.counter

    # --- the replica ---

    def replicate(self, copies: messages.Copies) -> messages.Ack:
        """Keep copies, if the sender is in the same epoch.

        Of what this node serves, its own records are right: a node that leaves may hand over a
        write that failed.
        """
        if not self.place.is_member(copies.to) or copies.epoch != self.place.view.epoch:
            return messages.Ack(False, self.place.view)
        for record in copies.records:
            if not self.place.owns(record.key):
                self.store.put(record)
        return messages.Ack(True)
