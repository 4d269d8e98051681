"""Clients' requests that wait: commands for their commit, reads for their confirmation.

A leader appends each command to its log at once, but sends them to the followers in batches. While
one batch is under way, the next one collects. When the first is committed, its clients get their
answers and soon send their next requests, which should join the next batch. So that one goes out
  * when it has as many requests as were just answered and as were waiting then, together,
  * or when no request has come for GATHER_INTERVAL,
  * or when GATHER_TIMEOUT has passed since the first request, or since the last one that came while
    a batch was under way.
All reads of a batch share one round of heartbeats, which also carries the batch's new entries.
"""

import asyncio
from collections import deque
from collections.abc import Callable

from core.protocol import Place, Read
from core.raft import Raft
from core.timer import LONGEST_ROUND_TRIP

COMMIT_TIMEOUT = 2.4  # s that a client's command waits, at the leader or at a follower
# s that a read waits until a majority has answered the batch before it, and then its own.
READ_TIMEOUT = 2 * LONGEST_ROUND_TRIP + 0.1
GATHER_INTERVAL = 0.004  # s from one request to the next
GATHER_TIMEOUT = 0.015  # s from the first


class Waiting:
    """All requests of clients at one server.

    Args:
        raft: the core. step: calls a method of the core, see node.py.
    """

    def __init__(self, raft: Raft, step: Callable):
        self.loop = asyncio.get_running_loop()
        self.raft = raft
        self.step = step
        self._writes: deque[tuple[Place, asyncio.Future]] = deque()  # in the order of the log
        self._reads: list[tuple[Read, list[asyncio.Future]]] = []  # under way
        self._new_reads: dict[asyncio.Future, None] = {}  # in their order
        self._facts: dict[asyncio.Future, Callable[[], bool]] = {}
        self._view: tuple = ()  # what the core was like when the facts were checked
        self._batch_end = 0  # index of the last entry that went out with the last batch
        self._expected = 0  # how many requests to wait for before they go out together
        self._flush_timer: asyncio.TimerHandle | None = None
        self._flush_deadline = 0.0

    def add_write(self, place: Place) -> asyncio.Future:
        """Return a future for a command just appended: its place once it is done, None if lost."""
        future = self.loop.create_future()
        self._writes.append((place, future))
        self._gather()
        return future

    async def confirm_read(self) -> bool:
        """Wait until a majority has followed this leader after the read came in (§8)."""
        future = self.loop.create_future()
        self._new_reads[future] = None
        self._gather()
        try:
            return bool(await self.within(future, READ_TIMEOUT))
        finally:
            self._new_reads.pop(future, None)

    async def until(self, fact: Callable[[], bool], timeout: float) -> bool:
        """Wait for a fact about term, leader, log or versions; return False if the time is up."""
        if not fact():
            future = self.loop.create_future()
            self._facts[future] = fact
            try:
                return bool(await self.within(future, timeout))
            finally:
                del self._facts[future]
        return True

    def settle(self) -> None:
        """After each step: answer the requests that are decided, and plan the next batch."""
        decided = self._settle_writes() + self._settle_reads()
        if decided:
            self._expected = decided + self._new
        self._settle_facts()
        self._plan_flush()

    def give_up(self) -> None:
        """Answer all requests with None: this server is suspended."""
        reads = [future for _, futures in self._reads for future in futures]
        writes = [future for _, future in self._writes]
        for future in (*writes, *reads, *self._new_reads, *self._facts):
            _settle(future, None)
        self._writes.clear()
        self._reads, self._new_reads = [], {}

    @property
    def _new(self) -> int:
        """How many requests have not gone out."""
        leadership = self.raft.leadership
        writes = self.raft.log.last_index - leadership.released_index if leadership else 0
        return writes + len(self._new_reads)

    @property
    def _is_under_way(self) -> bool:
        """Whether a batch is: writes that a heartbeat has taken along since do not count."""
        writes = bool(self._writes) and self._writes[0][0].index <= self._batch_end
        return writes or bool(self._reads)

    def _settle_writes(self) -> int:
        """Answer the writes that are applied, oldest first, and then the lost, newest first."""
        writes, before = self._writes, len(self._writes)
        while writes and writes[0][0].index <= self.raft.commit_index:
            place, future = writes.popleft()
            _settle(future, place if self.raft.replica.outcome(place) else None)
        while writes and not self.raft.log.holds(*writes[-1][0]):
            _settle(writes.pop()[1], None)
        return before - len(writes)

    def _settle_reads(self) -> int:
        """Answer the reads that are confirmed, and those that an earlier leadership has begun."""
        left, decided = [], 0
        for read, futures in self._reads:
            confirmed = self.raft.is_confirmed(read)
            if confirmed or not self.raft.leadership or read.term != self.raft.current_term:
                decided += len(futures)
                for future in futures:
                    _settle(future, confirmed)
            else:
                left.append((read, futures))
        self._reads = left
        return decided

    def _settle_facts(self) -> None:
        """Check the facts after a change that can make one true; there may be thousands of them."""
        raft, log = self.raft, self.raft.log
        versions = raft.replica.peer_versions
        log_state = log.last_index, log.last_term, raft.commit_index > 0
        view = raft.current_term, raft.leader_id, log_state, versions
        if view != self._view:
            self._view = view
            for future, fact in self._facts.items():
                if fact():
                    _settle(future, True)

    def _gather(self) -> None:
        """Plan the sending after a new request: GATHER_INTERVAL begins again."""
        if self._flush_timer:
            self._flush_timer.cancel()
            self._flush_timer = None
        else:
            self._flush_deadline = self.loop.time() + GATHER_TIMEOUT
        self._plan_flush()

    def _plan_flush(self) -> None:
        """Plan when the next batch goes out, unless one is under way."""
        if not self.raft.leadership:
            self._flush()
        elif self._new and not self._is_under_way and not self._flush_timer:
            now = self.loop.time()
            is_all = self._new >= self._expected
            when = now if is_all else min(now + GATHER_INTERVAL, self._flush_deadline)
            self._flush_timer = self.loop.call_at(when, self._on_flush_timer)

    def _on_flush_timer(self) -> None:
        self._flush_timer = None
        self._flush()

    def _flush(self) -> None:
        self._batch_end = self.raft.log.last_index
        reads, self._new_reads = list(self._new_reads), {}
        if not self.raft.leadership:
            for future in reads:
                _settle(future, False)
        elif reads:
            read = self.step(self.raft.start_read, self.loop.time())
            self._reads.append((read, reads))
            self.settle()
        else:
            self.step(self.raft.leadership.replicate)

    async def within(self, future: asyncio.Future, timeout: float):
        """Return the future's result, or None after the timeout (cheaper than asyncio.wait)."""
        timer = self.loop.call_later(timeout, _settle, future, None)
        try:
            return await future
        finally:
            timer.cancel()


def _settle(future: asyncio.Future, result: Place | bool | None) -> None:
    if not future.done():  # it is if its time was up, or if the client has gone away
        future.set_result(result)
