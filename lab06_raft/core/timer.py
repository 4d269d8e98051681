"""A server's one timer: it alone decides when an election or a heartbeat is due.

An election is due one election timeout after the timer's last restart (§5.2). As in the lab's text,
a server keeps its timeout, and draws a new one only when an election of its own has failed.

A silent leader need not be dead, so three things put an election off:
  * Overload stretches the timeout (`note_lateness`).
  * After a stall of this process, heartbeats may still wait in its sockets (`note_lateness`).
  * A leader checks an address before it sends heartbeats there (`restart_for_check`).
A second stall or check in a row does not, or these could prevent every election.

A distant server is not dead either. So `restart` stretches the timeout to outlast a round trip:
  * for a candidate, that to the nearest majority, whose votes it needs;
  * for a voter, the one that its candidate has named, after which the first heartbeat comes;
  * for a follower, that to its leader, since TCP may hold heartbeats back for so long.
Round trips of up to 0.1 s change nothing.
"""

from collections import deque
from collections.abc import Callable

HEARTBEAT_INTERVAL = 0.050  # s between a leader's AppendEntries
ELECTION_TIMEOUT_RANGE = (0.150, 0.300)  # s: a server draws its election timeout from it
LONGEST_ROUND_TRIP = 0.6  # s between two servers, up to which a cluster works
ROUND_TRIP_TIMEOUT = LONGEST_ROUND_TRIP + 0.2  # s that a server allows for one, as for a vote
STALL_TIMEOUT = 0.02  # s: a wake-up that is so late shows that this process was not running
_MAX_SLOWDOWN = 10.0
_SAMPLES = 20  # wake-ups, about those of a second


class Timer:
    """All times are in seconds.

    Args:
        new_timeout: draws an election timeout. now: the time at the start.
    """

    def __init__(self, new_timeout: Callable[[], float], now: float) -> None:
        self._new_timeout = new_timeout
        self.timeout = new_timeout()
        self.slowdown = 1.0  # the factor by which overload slows this process
        self._round_trips: dict[int, deque[float]] = {}  # by peer: the last two
        self._lateness = deque([0.0] * _SAMPLES, maxlen=_SAMPLES)
        self._quiet_until = 0.0  # after a stall, no election begins before this time
        self.restart(now)

    @property
    def deadline(self) -> float:
        """When the server has to act."""
        if self._leads:
            return self.ends_at
        return max(self.ends_at + self.slack, self._quiet_until)

    @property
    def slack(self) -> float:
        """What overload adds to the election timeout."""
        return (self.slowdown - 1) * self.timeout

    def restart(self, now: float, leads: bool = False, round_trip: float = 0.0) -> None:
        """Start the election timeout again, or a leader's time to its next heartbeat.

        Args:
            round_trip: which even the shortest timeout has to outlast. It gives a factor: a sum
                would leave the servers' timeouts so close together that the votes always split.
        """
        shortest, _ = ELECTION_TIMEOUT_RANGE
        needed = min(round_trip, ROUND_TRIP_TIMEOUT) + HEARTBEAT_INTERVAL
        timeout = self.timeout * max(1.0, needed / shortest)
        self.ends_at = now + (HEARTBEAT_INTERVAL if leads else timeout)  # if not put off
        self._leads = leads
        self._round_trip = round_trip
        self._has_stalled = False
        self._runs_from_check = False

    def draw_timeout(self) -> None:
        self.timeout = self._new_timeout()

    # Distance, which network/checked_link.py measures

    def note_round_trip(self, peer: int, seconds: float) -> None:
        self._round_trips.setdefault(peer, deque(maxlen=2)).append(seconds)

    def forget_round_trip(self, peer: int) -> None:
        """Note that a peer does not answer, so that others have to make the majority."""
        self._round_trips.pop(peer, None)

    def round_trip_to(self, peer: int) -> float:
        """Return 0 if it is not known. A single late reply does not count."""
        return min(self._round_trips.get(peer, [0.0]))

    def round_trip_to_nearest(self, count: int) -> float:
        """Return the time in which so many peers answer, or all that answer at all."""
        round_trips = sorted(map(self.round_trip_to, self._round_trips))
        return max(round_trips[:count], default=0.0)

    # A leader's check, see rule 6 in network/trust.py

    def restart_for_check(self, now: float) -> bool:
        """Restart as for a heartbeat; but return False if the last restart was for a check too."""
        if self._leads or self._runs_from_check:
            return False
        self.restart(now, round_trip=self._round_trip)
        self._runs_from_check = True
        return True

    def restart_after_check(self, now: float) -> None:
        """Restart once more when that check has passed: the heartbeat is a round trip away."""
        if self._runs_from_check:
            self.restart(now, round_trip=self._round_trip)
            self._runs_from_check = True

    # A process that does not get the processor

    def note_lateness(self, late: float, usual: float, now: float) -> None:
        """Note how late the server has woken up. A lateness up to `usual` is normal.

        A message waits for the processor as long as a wake-up does, and many times on its way. With
        fixed timeouts the server would take that for a dead leader or a lost call, and elections
        and retries would add to the load. The upper quartile ignores single stalls, so the timeouts
        stay as assigned on a machine that has time to spare.
        """
        self._lateness.append(late)
        upper_quartile = sorted(self._lateness)[_SAMPLES * 3 // 4]
        self.slowdown = min(max(1.0, upper_quartile / usual), _MAX_SLOWDOWN)
        if late > STALL_TIMEOUT and not self._has_stalled:
            self._has_stalled = True
            # After a long stall the leader has closed its connection, and has to open a new one.
            _, longest = ELECTION_TIMEOUT_RANGE
            self._quiet_until = now + (HEARTBEAT_INTERVAL if late < longest else longest)
