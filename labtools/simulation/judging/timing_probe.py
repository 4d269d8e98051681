"""Measure a program's election timeout: let a server lead for a while, and then lose all calls.

The time of the first election would not do, since some programs sleep before it, and others begin
it at once.
"""

import math
import statistics
from typing import Any

from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call
from labtools.simulation.cluster.timing import Timing
from labtools.simulation.judging.findings import Finding
from labtools.simulation.judging.run import Run
from labtools.simulation.world.network import Network, Packet

_LONGEST_WAIT = 90.0  # s; a timeout of 150 s or more is a mistaken unit, which a search reports
_SHORTEST_LEAD = 0.3  # s
_MOST_ELECTIONS = 10  # that fail, after which no leader is expected any more
_MOST_WORK = 600_000  # a few real seconds
_WORK_OF_A_CALL = 40  # It takes as long to carry and judge as so many steps of the scheduler.


class TimingProbe(Run):
    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._end = _LONGEST_WAIT
        self._silence = math.inf  # the time from which all calls are lost
        self._idle_work = 0.0  # in a second
        self._last_heartbeats: dict[str, float] = {}  # by each follower that has not stood since
        self._timeouts: list[float] = []
        self._candidacies: dict[str, Call] = {}  # the first request of each server's latest one
        self._retries: list[float] = []  # s between two of those

    @property
    def timing(self) -> Timing:
        """If no server wins, the time between two elections stands in for the timeout."""
        if self._timeouts:
            return Timing(statistics.mean(self._timeouts), self._idle_work)
        if self._retries and not self.leaders:
            return Timing(min(self._retries), self._work / self.scheduler.now)
        return Timing()

    @property
    def _work(self) -> int:
        return self.scheduler.steps + _WORK_OF_A_CALL * len(self.calls.of)

    def _route(self, network: Network, packet: Packet) -> None:
        if self.scheduler.now < self._silence:
            super()._route(network, packet)
        else:
            self.record(packet)

    def record(self, packet: Packet) -> Call | None:
        call = super().record(packet)
        if not call or packet.outcome or call.sender == call.receiver:
            return call
        if call.name == VOTE or is_pre_vote(call):
            self._see_candidate(call)
        elif call.name == APPEND and call.began < self._silence:
            self._last_heartbeats[call.receiver] = call.began
            if self._silence == math.inf:
                self._let_lead()
        return call

    def _let_lead(self) -> None:
        """As much time as the first election has taken is enough for several heartbeats."""
        seconds = max(self.scheduler.now, _SHORTEST_LEAD)
        work_before = self._work

        def note_work() -> None:
            self._idle_work = (self._work - work_before) / seconds

        self.scheduler.after(seconds, note_work)
        self._silence = self.scheduler.now + seconds
        self._end = self._silence + _LONGEST_WAIT

    def _see_candidate(self, request: Call) -> None:
        first = self._candidacies.setdefault(request.sender, request)
        if request.term > first.term:
            self._retries.append(request.began - first.began)
            self._candidacies[request.sender] = request
        heartbeat = self._last_heartbeats.pop(request.sender, None)
        if heartbeat is not None and request.began >= self._silence:
            timeout = request.began - heartbeat
            self._timeouts.append(timeout)
            # The other follower may never stand.
            self._end = request.began + (2 * timeout if self._last_heartbeats else 0)

    def _look(self) -> None:
        is_hopeless = len(self._retries) > _MOST_ELECTIONS and not self.leaders
        if is_hopeless or self.scheduler.now >= self._end or self._work > _MOST_WORK:
            self.scheduler.stop()

    def _begin_faults(self) -> None:
        """This run has neither faults nor clients."""

    def _find(self, finding: Finding) -> None:
        """The search reports bugs."""
