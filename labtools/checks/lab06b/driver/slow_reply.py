"""Lab 6b: a reply that is held back until its receiver leads a later term."""

from labtools.author import NotReached
from labtools.checks.lab06.driver import timing
from labtools.checks.lab06.driver.delays import LONG
from labtools.checks.lab06.driver.subject import REPLY_TIME
from labtools.checks.lab06b.driver.subject import LogSubject
from labtools.rules.specs.lab6 import AppendEntries, Entry

_ROUNDS = 4  # of its calls, that the steps around its election take at most


class SlowReply:
    """Holds back the next reply to a leader that reaches only server 2, and has sent it `write`.

    The reply can do harm only if it arrives after a write of the later term, and before the
    deadline of its call. An election lies in between, so load easily makes it too late.
    """

    def __init__(self, server: LogSubject, write: Entry) -> None:
        self._server = server
        self._delay = server.measure_delay()
        self._has_led_in_time = False
        self._has_arrived = False
        peers = server.peers
        began = server.link.now()
        server.note("the next reply of server 2 is slow")
        peers.delays = lambda request: not peers.delayed and request.term == write.term
        server.watch(server.write_timeout, until=lambda: peers.delayed)
        self._timeout = 0.0
        if peers.delayed:
            call, _ = peers.delayed[0]
            self._timeout = call.deadline - call.time
            assert isinstance(call.request, AppendEntries)
            if call.request.last < max(map(server.index_of, server.writes)):
                server.doubt_if_delayed(self._delay)  # A later request may have overtaken it.
        # The call's own deadline is too late by the time that its request was in flight.
        self._deadline = began + self._timeout - REPLY_TIME

    def release_after(self, write: Entry) -> None:
        """Send the reply when the server, which leads again, has appended this write."""
        server = self._server
        peers = server.peers
        self._has_led_in_time = self._time_left() > 0 and bool(peers.delayed)
        # Some leaders send nothing new while a call waits, so this wait must leave time.
        seconds = max(self._time_left() / 2, 2 * server.log_habits.round)
        server.wait(lambda: server.index_of(write), min(seconds, server.write_timeout))
        is_held = bool(peers.delayed)
        server.note("the slow reply arrives")
        peers.release()
        if not server.index_of(write) and self._time_left() > 0:
            server.doubt_if_delayed(self._delay)
        # Only a further call shows that it was running in time to read the reply.
        arrival = server.link.now() + REPLY_TIME
        seconds = min(self._time_left(), server.write_timeout)
        server.wait(lambda: peers.beats[-1].time > arrival, seconds)
        self._has_arrived = is_held and self._time_left() > 0

    def require_arrival(self) -> None:
        """Keep a late reply from making a plain pass, unless it would be late on any machine."""
        server = self._server
        least_time = server.times.shortest + 2 * server.times.heartbeat
        is_impossible = 0 < self._timeout < least_time
        if self._has_arrived or is_impossible:
            return
        # Its timer may draw twice what the gate has measured.
        election = max(timing.longest(server), 2 * server.habits.timeout)
        if self._timeout < election + _ROUNDS * server.log_habits.round:
            server.doubt_if_delayed(self._delay)
        elif self._has_led_in_time and self._delay() > LONG:
            raise NotReached("a reply of an earlier term came too late, since the machine was busy")
        else:
            server.scene.is_in_doubt = True  # Or it leads again only when its old calls have ended.

    def _time_left(self) -> float:
        return self._deadline - self._server.link.now()
