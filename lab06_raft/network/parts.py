"""A leader's request that is too large for its link travels in parts.

On a slow link a large message holds up the heartbeats behind it. The follower then starts an
election, and the transfer begins again, for ever. So each message should cross the link within
about a heartbeat interval. The leader sends one part at a time. As in TCP's slow start, parts begin
small and double while they are that quick; on a fast link requests soon go whole.

On overloaded machines calls are slow whatever their size, and small parts would only add work. An
overloaded follower waits longer for heartbeats (core/timer.py), so a part may take longer too.
The leader's own load allows no larger parts, since an idle follower on a slow link would not wait.

This is no part of Raft: the core sees only whole requests.
"""

from collections import deque

from core.timer import HEARTBEAT_INTERVAL

SLOWEST_LINK = 5_000  # bytes/s: what heartbeats and headers leave of 100 kbit/s
SMALLEST_PART = 400  # bytes
MAX_REQUEST = 4 * 2**20  # bytes: gRPC's limit for one that comes whole
SAMPLES = 100  # calls, of which the quickest shows the link's round-trip time


class Pace:
    """The size of a part that suits the link to one follower, learned from the calls to it."""

    def __init__(self) -> None:
        self.part_size = SMALLEST_PART
        self.slack = 0.0  # s by which the follower has lengthened its election timeout
        self._durations: deque[float] = deque(maxlen=SAMPLES)

    def fits(self, size: int) -> bool:
        """Tell whether a request may go whole: a little too much is not worth a round trip."""
        return size <= 2 * self.part_size

    def answered(self, size: int, duration: float) -> None:
        """Note the seconds that a call of `size` bytes and its reply have spent on the network."""
        self._durations.append(duration)
        if size < SMALLEST_PART:  # too little to show a rate
            return
        round_trip = min(self._durations)
        # On a long way, a part that takes less than the round trip would leave the link idle.
        allowed = max(HEARTBEAT_INTERVAL + self.slack / 2, round_trip)
        taken = duration - round_trip
        fitting = int(size * allowed / max(taken, allowed / 2))  # at most twice as much
        least = SMALLEST_PART if taken > allowed else self.part_size  # Only a slow call shrinks it.
        self.part_size = max(fitting, least)

    def failed(self) -> None:
        """Begin small again after a call without a reply: the link may have changed."""
        self.part_size = SMALLEST_PART


class Assembly:
    """The request whose parts a follower is receiving."""

    def __init__(self) -> None:
        self._source: tuple[int, ...] = ()
        self._data = bytearray()

    def add(self, source: tuple[int, ...], offset: int, data: bytes) -> bool:
        """Add a part of the request that `source` names; return False if it is not the next one."""
        if offset == 0:
            self._source = source
            self._data = bytearray()
        is_next = source == self._source and offset == len(self._data)
        if not is_next or offset + len(data) > MAX_REQUEST:
            return False
        self._data += data
        return True

    def take(self) -> bytes:
        """Return the whole request, and forget it."""
        data = bytes(self._data)
        self._data = bytearray()
        return data
