"""Lab 6c: a cluster of five, split into the leader with one follower, and the other three."""

import math
import time
from concurrent import futures
from functools import partial
from typing import Any

from labtools.author import Call, Failed, Unsafe, wait
from labtools.checks.lab06c.driver.store import SENDING_TIME, Store, is_append
from labtools.rules.specs import lab6c as spec

# A leader that counts replies in place of peers needs two. The third allows for a request that it
# has sent while the read was still on its way.
_ENOUGH_REPLIES = 3


class Split:
    """A leader that reaches only one follower, and so must confirm no read.

    It gets two reads. The early one comes at once, since a leader may step down soon after it has
    lost its majority. The late one comes after a write of the other three, and so can be stale.
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self._client = store.client()
        self._key = store.settle()
        self._leader = store.leader()
        self._term = store.term
        # The replies that confirm this read must not count for a later one.
        self._client.connection.attempt("GetVal", self._leader, key=self._key)
        self._follower = min(set(store.connected()) - {self._leader})
        store.isolate_pair(self._leader, self._follower)
        self._cut_at = time.perf_counter()
        self._written_at = math.inf
        self._early_read = self._client.begin_read(self._leader, self._key)

    def replace_the_leader(self) -> None:
        """Let the other three elect a leader and commit a write. Then send the late read."""
        self._store.other.set(self._key, "a").send()
        self._written_at = time.perf_counter()
        self._client.connection.attempt("GetVal", self._leader, key=self._key)

    def is_conclusive(self) -> bool:
        """Tell whether another split would show no more.

        On a busy machine the follower may begin an election, and so depose the leader too early.
        """
        confirmed = self._confirmed_reads()
        if any(map(self._is_stale, confirmed)):
            return True
        # After a wrong confirmation, only the late read can show more: the harm.
        since = self._written_at if confirmed else self._cut_at
        return bool(wait(partial(self._has_led_after, since), timeout=SENDING_TIME, every=0.02))

    def judge(self, harm: str) -> None:
        """Raise Failed if the leader has confirmed a read; Unsafe if that read was stale."""
        confirmed = self._confirmed_reads()
        if not confirmed:
            return
        read = confirmed[-1]
        steps = self._store.steps(self._key, read)
        calls = [read.last_try] if read.last_try else []
        expected = (
            f"server {self._leader} confirms no read while it reaches only server {self._follower},"
            " since 2 of 5 servers are no majority"
        )
        if self._is_stale(read):
            seen = f"{read.answer}, though the other three have committed value='a'"
            raise Unsafe(expected, seen, read.receiver, evidence=calls, steps=steps, harm=harm)
        seen = read.answer
        failed = Failed(expected, seen, read.receiver, certain=True, evidence=calls, steps=steps)
        failed.may_be_late = False  # Otherwise the report would call it a timeout.
        raise failed

    def _confirmed_reads(self) -> list[Any]:
        """Wait until the reads since the cut have ended; return the confirmed ones."""
        futures.wait([self._early_read])
        operations = self._store.cluster.operations
        reads = [operation for operation in operations if operation.name == "GetVal"]
        own = [read for read in reads if read.request.key == self._key]
        return [read for read in own if read.called >= self._cut_at and read.reply]

    def _is_stale(self, read: Any) -> bool:
        return read.called >= self._written_at and spec.value_in(read.reply) != "a"

    def _has_led_after(self, moment: float) -> bool:
        """Tell whether the follower went on answering in the old term, after a read was sent."""
        lane = self._store.cluster.lanes[self._leader]
        calls: list[Any] = self._store.scene.history.of(Call)
        answered = [call for call in calls if moment < call.began < call.returned]
        appends = [call for call in answered if is_append(call) and call.sender == lane]
        reply_count = sum(call.reply.term == self._term for call in appends)
        return reply_count >= _ENOUGH_REPLIES
