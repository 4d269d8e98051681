"""What has to hold at all times while servers without a disk restart, whatever the faults are."""

import itertools
from collections import defaultdict

from tests.lab06.sim_servers.clients import SWAPPED_KEYS
from tests.lab06.sim_servers.cluster import TO_ELECT, Cluster
from tests.lab06.sim_servers.server import Process

SAMPLING = 0.1  # s between two looks at the roles
LASTING = 0.5  # s for which a leader has to be followed
# s until a majority has such a leader, by the network's longest delay. Delay makes votes split.
ELECTION_TIMES = {0.001: 2.5, 0.03: 4.0}
LONGEST_ELECTION = 0.95  # s from its calls for votes until a winner begins to write, if it does


def connected_majority(cluster: Cluster) -> list[Process]:
    """Return a majority that runs and can talk, and that no other server can disturb; else []."""
    network = cluster.network
    if network.line.loss or network.detours or network.firewalls:
        return []
    awake = [process for process in cluster.processes.values() if process.is_awake]

    def reaches(source: Process, target: Process) -> bool:
        return (source.address, target.address) not in network.cut

    for first in awake:
        group = [process for process in awake if reaches(first, process)]
        if 2 * len(group) <= len(cluster.addresses):
            continue
        links = itertools.product(awake, group)
        if all(
            reaches(one, other) == reaches(other, one) == (one in group) for one, other in links
        ):
            return group
    return []


class LeaderWatch:
    """A majority that runs and can talk soon has a leader, which all its servers follow.

    That leader takes commands, and the others take its entries, unless a silent server may have
    what the majority has forgotten.
    """

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._majority: list[Process] = []
        self._leader: tuple[int, int] | None = None  # term and id
        self._leader_since = 0.0
        self._fine_at = 0.0  # when the majority has formed, or last had a lasting leader
        self._look()

    def _look(self) -> None:
        world = self._cluster.world
        world.after(SAMPLING, self._look)
        allowed = ELECTION_TIMES.get(self._cluster.network.line.delay[1])
        majority = connected_majority(self._cluster) if allowed else []
        leader = leader_of(majority) if self._may_wait(majority) or _is_working(majority) else None
        if leader != self._leader:
            self._leader = leader
            self._leader_since = world.now
        is_led = leader and world.now - self._leader_since >= self._cluster.plus(LASTING, 1)
        if is_led or not majority or majority != self._majority:
            self._majority = majority
            self._fine_at = world.now
        elif world.now - self._fine_at > self._cluster.plus(allowed, TO_ELECT):
            members = sorted(process.member for process in majority)
            world.errors.append(f"Liveness: the servers {members} can talk, but have no leader")

    def _may_wait(self, majority: list[Process]) -> bool:
        cluster = self._cluster
        caught_up = sum(process.node.guard.has_caught_up for process in majority)
        is_any_silent = cluster.network.cut or len(cluster.processes) > len(majority)
        return bool(is_any_silent) and 2 * caught_up <= len(cluster.addresses)


def leader_of(processes: list[Process]) -> tuple[int, int] | None:
    """Return the term and the id of the one among these that all follow, if there is one."""
    views = {(process.raft.current_term, process.raft.leader_id) for process in processes}
    if len(views) == 1 and any(process.leads for process in processes):
        return views.pop()
    return None


def _is_working(processes: list[Process]) -> bool:
    rafts = [process.raft for process in processes]
    are_copying = all(raft.log.last_index or raft._incoming for raft in rafts)
    return are_copying and any(raft.leadership for raft in rafts)


class HistoryWatch:
    """A server drops clients' writes only for a history that has writes too, and it says so.

    It follows no leader of another history, whose entries would mix with its own. And if it has
    heard of a write, it knows that this is no first start.
    """

    def __init__(self, cluster: Cluster):
        self._errors = cluster.world.errors
        self._with_commands: set[int] = set()  # the histories in which some log has had one
        self._dropped: dict[Process, int] = {}  # a history, until the server has joined another
        self._names: dict[Process, int] = {}
        self._led: dict[tuple[int, int], set[int]] = defaultdict(set)  # by term and leader
        cluster.on_step.append(self._look)
        cluster.on_start_over.append(self._note_drop)

    def _look(self, process: Process) -> None:
        report = process.report
        has_write, name = report.history
        if has_write and not report.knows_of_commit:
            self._errors.append(f"server {process.member} could take a used history for a new one")
        self._names[process] = name
        self._check_leader(process, name)
        if name not in self._with_commands and process.keys:
            self._with_commands.add(name)
        if name and process in self._dropped:
            if name == self._dropped.pop(process) or name not in self._with_commands:
                self._errors.append(f"server {process.member} drops writes for a history with none")
            if not any("starts over" in line for line in process.warnings):
                self._errors.append(f"server {process.member} drops writes without a word")

    def _check_leader(self, process: Process, name: int) -> None:
        raft = process.raft
        if raft.leader_id is None:
            return
        names = self._led[raft.current_term, raft.leader_id]
        if raft.leader_id == process.member:
            names.add(name)
        elif names.isdisjoint((0, name)):
            self._errors.append(f"server {process.member} follows a leader of another history")

    def _note_drop(self, process: Process) -> None:
        if process.raft.values or process.keys.difference(SWAPPED_KEYS):  # A swap may have failed.
            self._dropped[process] = self._names[process]


class CaretakerWatch:
    """A winner that does not begin to write during its election never does so in that term."""

    def __init__(self, cluster: Cluster):
        self._world = cluster.world
        self._stood: dict[Process, tuple[int, float]] = {}  # in which term, and when
        cluster.on_step.append(self._look)

    def _look(self, process: Process) -> None:
        raft = process.raft
        term, stood_at = self._stood.get(process, (0, 0.0))
        if raft.role.value == "candidate" and term != raft.current_term:
            self._stood[process] = raft.current_term, self._world.now
        elif raft.leadership and term == raft.current_term:
            del self._stood[process]
            has_slept = process.loop.resumed_at > stood_at
            is_late = self._world.now - stood_at > LONGEST_ELECTION * raft.timer.slowdown
            if is_late and not has_slept:
                self._world.errors.append(f"the caretaker of term {term} begins to write")


class LifeWatch:
    """No history begins while a server with clients' writes runs where the new leader can call it.

    That server may be suspended or paused, and any number of round trips up to the limit away.
    """

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._names = {0}  # of the histories so far
        self._disturbed_at: dict[tuple[str, str], float] = {}  # by link
        cluster.on_step.append(self._look)

    def _look(self, process: Process) -> None:
        cluster = self._cluster
        network = cluster.network
        links = network.cut | network.detours.keys()
        if network.line.loss or network.firewalls:
            links = itertools.permutations(cluster.addresses.values(), 2)
        self._disturbed_at.update(dict.fromkeys(links, cluster.world.now))
        if process.history in self._names:
            return
        self._names.add(process.history)
        for other in cluster.processes.values():
            if other.is_started and other.raft.values and self._has_reached(process, other):
                cluster.world.errors.append(
                    f"server {process.member} begins a history, though server {other.member} lives"
                )

    def _has_reached(self, process: Process, other: Process) -> bool:
        """Tell whether the link between two servers has worked since the first one's start."""
        links = (process.address, other.address), (other.address, process.address)
        return all(self._disturbed_at.get(link, -1.0) < process.born_at for link in links)


def watch(cluster: Cluster) -> None:
    """Check these invariants from now on."""
    LeaderWatch(cluster)
    HistoryWatch(cluster)
    CaretakerWatch(cluster)
    LifeWatch(cluster)
