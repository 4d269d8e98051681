"""The end of a run, without faults: does the cluster recover, or does it hang?"""

import math
from collections import defaultdict

from labtools.rules.task import APPEND, VOTE
from labtools.simulation import deadlocks
from labtools.simulation.raft import hangs
from labtools.simulation.raft.calls import Call, Calls, is_followed
from labtools.simulation.raft.clients import Clients
from labtools.simulation.raft.cluster import Cluster
from labtools.simulation.raft.findings import Finding
from labtools.simulation.scheduler import Activity
from labtools.simulation.world import World

RECOVERY_TIMEOUT = 30.0  # s without a fault to recover in; that is 100 election timeouts
HANG = 10.0  # s that threads must be stuck; a suspension or a pause is far shorter
_SUSPECT = 0.2  # s after which a run goes on to see whether they are
_APPLYING = 3.6  # s, a little more than R5 of lab 6b allows for applying an entry
_LAST_READS = 0.05  # s


class Recovery:
    """`is_over` tells when the run may end without a finding.

    Args:
        lingers: the last reads come only when all servers must have applied their entries.
    """

    def __init__(
        self,
        world: World,
        cluster: Cluster,
        calls: Calls,
        clients: Clients,
        has_log: bool,
        lingers: bool,
    ) -> None:
        self.is_over = False
        self.faults_end = 0.0  # It stays 0 in a run that has had no election.
        self.endings: list[hangs.Ending] = []
        self._world = world
        self._cluster = cluster
        self._calls = calls
        self._clients = clients
        self._has_log = has_log
        self._lingers = lingers
        self._followers: dict[int, set[str]] = defaultdict(set)  # after the faults, by term
        self._has_leader = False
        self._end = math.inf

    def begin(self) -> None:
        """The faults are over."""
        if self._has_log:
            self._clients.write_at_last(self._read_at_last)

    def see_reply(self, call: Call) -> None:
        if call.name != APPEND or call.began < self.faults_end or self._has_leader:
            return
        if is_followed(call):
            self._followers[call.term].add(call.receiver)
        if len(self._followers[call.term] | {call.sender}) > len(self._cluster.lanes) // 2:
            self._has_leader = True
            if not self._has_log:
                self._end = self._world.scheduler.now

    def _read_at_last(self) -> None:
        delay = _APPLYING if self._lingers else 0.0
        self._world.scheduler.after(delay, lambda: self._clients.read_all(self._cluster.lanes))
        self._end = self._world.scheduler.now + delay + _LAST_READS

    def look(self) -> Finding | None:
        """Return a finding if threads hang, or if the cluster has had its time."""
        now = self._world.scheduler.now
        if now < self._end and now < HANG:
            return None
        program = self._world.program
        tasks = self._tasks()
        is_suspect = bool(self.suspects())
        if is_suspect:
            chain = deadlocks.find(tasks, HANG, self._serves_a_peer)
            if chain:
                return hangs.of_deadlock(chain, program)
        if now > self.faults_end + RECOVERY_TIMEOUT and self._end == math.inf:
            calls = list(self._calls.of.values())
            details = hangs.last_requests(self._cluster.lanes, calls)
            details += hangs.pile_ups(tasks, program) + hangs.ended(self.endings, program)
            failed = [call for call in calls if call.error and call.began > self.faults_end]
            return hangs.of_standstill(
                self._has_leader, calls, failed[-1:], RECOVERY_TIMEOUT, details
            )
        self.is_over = now >= self._end + (2 * HANG if is_suspect else 0)
        return None

    def suspects(self) -> list[Activity]:
        """Return threads that have been stuck for a moment, as `deadlocks.find` does."""
        return deadlocks.find(self._tasks(), _SUSPECT, self._serves_a_peer)

    def _tasks(self) -> list[Activity]:
        return [task for server in self._cluster.servers.values() for task in server.activities()]

    def _serves_a_peer(self, task: Activity) -> bool:
        call = self._calls.of.get(task.serves)
        return call is not None and call.name in (VOTE, APPEND)
