"""The end of a run: does the cluster recover, or does it hang? At most one server is silent."""

import math
from collections import defaultdict

from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call, Calls, is_followed
from labtools.simulation.cluster.clients import Clients
from labtools.simulation.cluster.lab import Habits
from labtools.simulation.cluster.servers import Cluster
from labtools.simulation.judging import hangs
from labtools.simulation.judging.findings import Finding
from labtools.simulation.judging.standstills import Standstill
from labtools.simulation.world import deadlocks
from labtools.simulation.world.scheduler import Activity
from labtools.simulation.world.world import World

RECOVERY_TIMEOUT = 30.0  # s without a fault to recover in; that is 100 election timeouts
HANG = 10.0  # s that threads must be stuck; a suspension or a pause is far shorter
_HASTY = 5.0  # s that nearly each recovery takes at most
_SUSPECT = 0.2  # s after which a run goes on to see whether they are
_LAST_READS = 0.05  # s


class Recovery:
    """`is_over` tells when the run may end without a finding.

    Args:
        steady: seconds for which a leader must keep its majority. The last reads come after them.
        patience: see `Plan.patience`.
        is_hasty: once the faults are over, wait only a fraction of the usual times.
    """

    def __init__(
        self,
        world: World,
        cluster: Cluster,
        calls: Calls,
        clients: Clients,
        habits: Habits,
        steady: float,
        patience: int,
        is_hasty: bool,
    ) -> None:
        self.is_over = False
        self.faults_end = 0.0  # It stays 0 in a run that has had neither an election nor a fault.
        self.endings: list[hangs.Ending] = []
        self._world = world
        self._cluster = cluster
        self._calls = calls
        self._clients = clients
        self._has_log = habits.lab != "6"
        self._slowness = habits.timing.slowness
        self._patience = patience
        self._steady = steady
        self._is_hasty = is_hasty
        self._timeout = RECOVERY_TIMEOUT * patience
        self._hang = HANG * patience
        self._silent = ""
        # After the faults, by term and follower: when it first followed, and those that still do.
        self._first_replies: dict[int, dict[str, float]] = defaultdict(dict)
        self._followers: dict[int, set[str]] = defaultdict(set)
        self._has_had_leader = False  # with a majority
        self._has_leader = False  # that has kept it
        self._has_written = not self._has_log
        self._end = math.inf

    def begin(self, silent: str) -> None:
        """The faults are over, except that this server, if any, stays silent."""
        self._silent = silent
        if self._is_hasty:
            self._timeout = _HASTY * self._patience + self._steady
            self._hang = _HASTY * self._patience / 2
        if self._has_log:
            self._clients.write_at_last(self._reachable(), self._see_last_write)

    def see_reply(self, call: Call) -> None:
        if call.name != APPEND or call.began < self.faults_end or self._has_leader:
            return
        if call.is_copy or call.sender == call.receiver or not is_followed(call):
            return
        peers = len(self._cluster.lanes) // 2  # that make a majority with the leader
        first_replies = self._first_replies[call.term]
        since = first_replies.setdefault(call.receiver, call.answered)
        self._has_had_leader |= len(first_replies) >= peers
        if call.answered >= since + self._steady:
            self._followers[call.term].add(call.receiver)
        if len(self._followers[call.term]) >= peers:
            self._has_leader = True
            self._end_if_recovered()

    def _see_last_write(self) -> None:
        self._has_written = True
        self._end_if_recovered()

    def _end_if_recovered(self) -> None:
        if not (self._has_leader and self._has_written):
            return
        self._end = self._world.scheduler.now
        if self._has_log:
            self._clients.read_all(self._reachable())
            self._end += _LAST_READS * self._patience

    def _reachable(self) -> list[str]:
        return [lane for lane in self._cluster.lanes if lane != self._silent]

    def look(self) -> Finding | None:
        """Return a finding if threads hang, or if the cluster has had its time."""
        now = self._world.scheduler.now
        if now < self._end and now < self._hang:
            return None
        is_suspect = bool(self.suspects())
        if is_suspect:
            chain = deadlocks.find(self._tasks(), self._hang, self._serves_a_peer)
            if chain:
                return hangs.of_deadlock(chain, self._world.program)
        if now > self.faults_end + self._timeout and self._end == math.inf:
            return self._standstill()
        self.is_over = now >= self._end + (2 * self._hang if is_suspect else 0)
        return None

    def _standstill(self) -> Finding:
        program = self._world.program
        tasks = [task for task in self._tasks() if task.process.name != self._silent]
        now = self._world.scheduler.now
        calls = list(self._calls.of.values())
        size = len(self._cluster.lanes)
        standstill = Standstill(calls, self._reachable(), size, now, self._slowness)
        if self._has_leader:
            finding = standstill.without_commit()
        elif self._has_had_leader:
            finding = standstill.without_steady_leader(self._steady)
        else:
            finding = standstill.without_leader()
        finding.event = f"there has been no fault for {self._timeout:.0f} s"
        if self._silent:
            finding.event = f"for {self._timeout:.0f} s, only {self._silent} has been silent"
        if not finding.peer:  # Otherwise its refusals explain the standstill.
            tasks.sort(key=lambda task: task.process.name != finding.lane)
            lacking = APPEND if self._has_had_leader else VOTE
            needed = {rpc for rpc, call in self._calls.of.items() if call.name == lacking}
            locked = hangs.locked_calls(tasks, needed, program)
            finding.details += locked or hangs.blocked(tasks, now - self._hang, program)
        finding.details += hangs.ended(self.endings, program)
        return finding

    def suspects(self) -> list[Activity]:
        """Return threads that have been stuck for a moment, as `deadlocks.find` does."""
        return deadlocks.find(self._tasks(), _SUSPECT * self._patience, self._serves_a_peer)

    def _tasks(self) -> list[Activity]:
        return [task for server in self._cluster.servers.values() for task in server.activities()]

    def _serves_a_peer(self, task: Activity) -> bool:
        call = self._calls.of.get(task.serves)
        return call is not None and call.name in (VOTE, APPEND)
