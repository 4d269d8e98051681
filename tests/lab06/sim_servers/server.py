"""One server in virtual time: the parts that `serve` in server.py connects, on a simulated loop."""

from functools import cache, partial

from tests.lab06.sim_core.properties import History, Violation, state
from tests.lab06.sim_servers.loop import Loop
from tests.lab06.sim_servers.network import server


class Watched(server.Raft):
    """The core, whose state is checked in `compact`: a node calls that once in each step."""

    def observe_in(self, process: Process) -> None:
        self._process = process
        self._cluster = process.cluster
        self._properties = process.cluster.properties
        self._before = History(self)

    def compact(self) -> None:
        if state(self) != self._before.state:
            try:
                self._properties.check(self, self._before)
            except Violation as error:
                self._cluster.world.errors.append(str(error))
        for look in self._cluster.on_step:
            look(self._process)
        super().compact()
        if state(self) != self._before.state:
            self._before = History(self)

    def start_over(self, now: float) -> None:
        for look in self._cluster.on_start_over:
            look(self._process)
        super().start_over(now)


class Process:
    """One running server."""

    def __init__(self, cluster, member: int):
        self.cluster = cluster
        self.member = member
        self.address = cluster.addresses[member]
        self.setup = cluster.setups[member]
        self.born_at = cluster.world.now
        self.disk = cluster.disks[member]
        self.warnings: list[str] = []  # of its guard
        self.loop = Loop(cluster.world)
        self.loop.call_soon(self._serve)

    def _serve(self) -> None:
        cluster = self.cluster
        size, has_disk = self.setup
        addresses = {member: cluster.addresses[member] for member in range(size)}
        chance = cluster.world.random
        new_timeout = partial(chance.uniform, *server.ELECTION_TIMEOUT_RANGE)
        store = self.disk if has_disk else server.Memory()
        saved = store.load()
        limits = cluster.limits
        now = self.loop.time()
        self.raft = Watched(self.member, addresses, new_timeout, now, saved, limits)
        self.raft.observe_in(self)
        executor = self.disk if has_disk and cluster.saves_in_thread else None
        if has_disk:
            new_id = chance.randrange(1, 2**31)
            guard = server.DiskGuard(self.raft, saved.record, new_id, cache(self.warn))
        else:
            guard = server.MemoryGuard(self.raft, lambda: int(self.loop.time() * 1e6), self.warn)
        self.node = server.Node(self.raft, addresses, store.save, executor, self.announce, guard)
        servicer = server.RaftServicer(self.node, addresses, self)
        cluster.network.listen(addresses[self.member], self.loop, servicer)
        self.node.start()

    def announce(self, before, after) -> None:
        """Note a new leader, in place of Printer.announce."""
        if after.leads and not before.leads:
            self.cluster.elected(self, after.term)

    def warn(self, line: str) -> None:
        self.warnings.append(line)
        self.cluster.complaints.append(line)

    def print(self, *lines: str) -> None:
        """Print nothing, in place of Printer.print."""

    @property
    def is_started(self) -> bool:
        return hasattr(self, "node")

    @property
    def leads(self) -> bool:
        return self.is_started and self.raft.role.leads and not self.loop.is_paused

    @property
    def is_awake(self) -> bool:
        return self.is_started and not (self.loop.is_paused or self.node.suspended)

    @property
    def keys(self) -> set[str]:
        """The keys that it has values for, or commands in its log."""
        return {*self.raft.values, *(entry.key for entry in self.raft.log.entries if entry.key)}

    @property
    def report(self):
        """What it tells its peers of its memory; only without a disk."""
        return self.node.guard._memories.own_report()

    @property
    def history(self) -> int:
        return self.report.history.name
