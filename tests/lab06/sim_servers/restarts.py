"""Servers without a disk that restart, in virtual time: play seeds and name those that fail.

    python -m tests.lab06.sim_servers.restarts 1000
    python -m tests.lab06.sim_servers.restarts 1000 --size 5

A server counts as restarted until it has applied as many entries as it had before, and at least
one. invariants.py has what holds in every run. The seed picks a kind of run with further promises:

  minority     All faults of faults.py, but only a minority counts as restarted at a time. Nothing
               is lost, and every property of a cluster with disks holds.
  keeper       Any servers restart and fall silent, except one. No acknowledged write that it has
               is lost.
  anything     All servers restart and fall silent at will. Writes after the last restart survive.
  by hand      See by_hand.py. A write survives while a server has it, and no restarted server
               denies it, unless a majority restarts while all others are silent.
  first start  Some machines never start. The others take writes, however their elections are
               disturbed.
  survivor     See survivor.py. One server is left with the values, and may sleep for long. They
               can be read there, and the others wait for it, and say so.

Each link has a round trip of its own, of up to 600 ms. In some runs a stranger keeps calling.
After all faults, the servers have the same values, and any majority of them takes writes.
"""

import asyncio
import itertools
import sys
from collections import defaultdict
from functools import partial

from tests.lab06.sim_core.properties import Properties, Violation
from tests.lab06.sim_servers import invariants, strangers
from tests.lab06.sim_servers.by_hand import SHORTEST_RESTART, run_by_hand, run_first_start
from tests.lab06.sim_servers.cluster import TO_ELECT, Cluster
from tests.lab06.sim_servers.faults import TO_COPY, Faults, end_large_calls, settle
from tests.lab06.sim_servers.network import Line
from tests.lab06.sim_servers.survivor import run_with_a_survivor
from tests.support import seeds

FAULTY = 8.0  # s with faults; a restarted majority waits some seconds for a silent server


class Restarts(Faults):
    """The faults of a cluster with disks, with a restart in place of each fault of a disk."""

    ends_at = FAULTY

    def __init__(self, cluster: Cluster):
        """In most runs, make faults rare enough for leaders and writes between them."""
        super().__init__(cluster)
        if self.random.random() < 0.8:
            self.network.line = Line(doubled=0.3, delay=(0.0005, self.pick(0.001, 0.03)))
            self.pause = self.pick(0.6, 1.2, 2.4)
            self.short_lived = 0

    def _crash(self, member: int) -> None:
        if self.world.now < FAULTY and member in self.cluster.processes:
            self._restart([member])

    def _lose_disk(self, member: int) -> None:
        self._crash(member)

    _slow_down = _break_disk = _lose_disk

    def _restart(self, members: list[int]) -> None:
        downtime = SHORTEST_RESTART + self.random.uniform(0, 0.5)
        for member in self.cluster.processes.keys() & members:
            self.cluster.kill(member)
            self.world.after(downtime + self.pick(0, 0.001, 0.1), self.cluster.start, member)

    def _cut_off(self, members: list[int], duration: float) -> None:
        group = {self.addresses[member] for member in members}
        pairs = itertools.permutations(self.addresses.values(), 2)
        self._lose([pair for pair in pairs if len(group & set(pair)) == 1], duration)


class MinorityRestarts(Restarts):
    def __init__(self, cluster: Cluster):
        super().__init__(cluster)
        self.world.after(self.random.uniform(0.5, 4.0), self._leave_behind)
        self._owed = dict.fromkeys(self.addresses, 1)  # by server: the index that it has to apply

    def _leave_behind(self) -> None:
        """Cut a minority off. Then let it meet a restarted one, while the others are cut off."""
        members = self.random.sample(list(self.addresses), len(self.addresses))
        minority = len(members) // 2
        behind, restarted, others = members[:minority], members[minority:-1], members[-1:]
        duration = self.random.uniform(0.5, 1.5)
        self._cut_off(behind, duration)
        self.world.after(duration, self._restart, restarted)
        self.world.after(duration, self._cut_off, others, FAULTY)

    def _counts_as_restarted(self, member: int) -> bool:
        process = self.cluster.processes.get(member)
        if not (process and process.is_started):
            return True
        return process.raft.commit_index < self._owed[member]

    def _restart(self, members: list[int]) -> None:
        restarted = {*members, *filter(self._counts_as_restarted, self.addresses)}
        if 2 * len(restarted) >= len(self.addresses):
            return
        # Its acknowledgements may still help to commit any entry that it has now.
        for member in members:
            process = self.cluster.processes.get(member)
            if process and process.is_started:
                self._owed[member] = max(self._owed[member], process.raft.log.last_index)
        super()._restart(members)


class ManyRestarts(Restarts):
    """Restarts several servers at once, while a client writes one new key after the other.

    Args:
        keeper: the server that keeps running and answers, if any.
    """

    def __init__(self, cluster: Cluster, keeper: int | None):
        super().__init__(cluster)
        self.keeper = keeper
        self.promised: set[str] = set()  # the keys that have to survive
        self._at_risk: set[str] = set()  # the keys that were written before some restart
        self._begun: list[str] = []
        if keeper is not None:
            self.network.line = Line(doubled=0.3, delay=(0.0005, self.pick(0.001, 0.03, 0.06)))
        self.world.outside.create_task(self._write())

    def _elected(self, member: int) -> None:
        """Leave a new leader alone."""

    async def _write(self) -> None:
        client = self.cluster.clients[0]
        for number in itertools.count():
            if self.world.now >= FAULTY:
                return
            key = f"key-{number}"
            self._begun.append(key)
            if await client.write(key, self.cluster.plus(0.3, 3)) and key not in self._at_risk:
                self.promised.add(key)
            await asyncio.sleep(0.02)

    def _fault(self) -> None:
        if self.keeper is None:
            self.pick(super()._fault, self._restart_unseen)()
        elif self.world.now < FAULTY:
            member = self.pick(*self.addresses.keys() - {self.keeper})
            self.pick(self._crash, self._crash, self._stop, self._suspend, self._isolate)(member)
            self._again()

    def _restart_unseen(self) -> None:
        """Restart a majority while the others are silent, often for long enough to go unnoticed."""
        if self.world.now >= FAULTY:
            return
        members = self.random.sample(list(self.addresses), len(self.addresses))
        minority = len(members) // 2
        duration = self.random.uniform(0, 7.0)
        for member in members[:minority]:
            process = self.cluster.processes.get(member)
            if self.pick(True, True, False):
                self._cut_off([member], duration)
            elif process:
                process.loop.pause()
                self.world.after(duration, process.loop.go_on)
        self._restart(members[minority:])
        self.world.after(duration, self._again)

    def _crash(self, member: int) -> None:
        """Restart further servers too."""
        if self.world.now < FAULTY:
            others = [other for other in self.addresses if other not in (member, self.keeper)]
            self._restart(
                [member, *self.random.sample(others, self.random.randint(0, len(others)))]
            )

    def _restart(self, members: list[int]) -> None:
        self._at_risk |= set(self._begun) - self._keys_of_keeper()
        self.promised -= self._at_risk
        super()._restart(members)

    def _keys_of_keeper(self) -> set[str]:
        if self.keeper is None or not self.cluster.processes[self.keeper].is_started:
            return set()
        return self.cluster.processes[self.keeper].keys


def run_with_minority(cluster: Cluster) -> None:
    # A disturbed first start may begin several histories. Only the last may have committed writes.
    by_history: dict[int, Properties] = defaultdict(Properties)

    def check(raft, before) -> None:
        by_history[cluster.processes[raft.node_id].history].check(raft, before)

    cluster.properties.check = check
    cluster.begin(cluster.pick(2, 4, 6), FAULTY, swappers=2)
    MinorityRestarts(cluster)
    cluster.advance(FAULTY)
    settle(cluster)
    (last_history,) = {process.history for process in cluster.processes.values()}
    cluster.properties = by_history[last_history]
    cluster.check_answers()


def run_with_many(cluster: Cluster, keeper: int | None) -> None:
    cluster.begin(clients=1, until=0.0)
    cluster.advance(cluster.pick(0.01, 0.5, 0.5))
    faults = ManyRestarts(cluster, keeper)
    cluster.advance(FAULTY - cluster.world.now)
    cluster.end_faults()
    cluster.advance(1.0)
    end_large_calls(cluster)
    recovery = cluster.plus(10.0, TO_ELECT + TO_COPY)
    cluster.wait(cluster.agreed, recovery, "the servers keep different values, or have no leader")
    if lost := faults.promised - cluster.processes[0].raft.values.keys():
        raise Violation(f"acknowledged writes are lost: {sorted(lost)}")
    _restart_but_for_a_minority(cluster)


def _restart_but_for_a_minority(cluster: Cluster) -> None:
    """Stop all but one server, and start just enough for a majority. That must lose nothing."""
    survivor, *stopped = cluster.random.sample(list(cluster.addresses), len(cluster.addresses))
    values = dict(cluster.processes[survivor].raft.values)
    for member in stopped:
        cluster.kill(member)
    cluster.advance(SHORTEST_RESTART)
    for member in stopped[: len(cluster.addresses) // 2]:
        cluster.start(member)
    cluster.advance(SHORTEST_RESTART)
    processes = cluster.processes.values()

    def has_copies() -> bool:
        is_led = any(process.leads for process in processes)
        return is_led and all(values.items() <= other.raft.values.items() for other in processes)

    recovery = cluster.plus(10.0, TO_ELECT + TO_COPY)
    cluster.wait(has_copies, recovery, "a majority is back, but has no leader or lacks the values")


def run_with_keeper(cluster: Cluster) -> None:
    run_with_many(cluster, keeper=cluster.pick(*cluster.addresses))


def run_with_anything(cluster: Cluster) -> None:
    run_with_many(cluster, keeper=None)


KINDS = (
    run_with_minority,
    run_with_keeper,
    run_with_anything,
    run_by_hand,
    run_first_start,
    run_with_a_survivor,
)


def run(seed: int, size: int = 0) -> Cluster:
    """Run one seed; raise Violation if a promise is broken."""
    cluster = Cluster(seed, size, has_disks=False)
    kind = KINDS[seed % len(KINDS)]
    cluster.properties.check = lambda *ignored: None  # Figure 3 holds only if a minority restarts.
    cluster.spread_out()
    with cluster.simulated():
        strangers.perhaps_leave_one(cluster)
        invariants.watch(cluster)
        kind(cluster)
    return cluster


def violation(seed: int, size: int = 0) -> str | None:
    """Run one seed; return what went wrong, if anything, and how to see it again."""
    try:
        run(seed, size)
    except Violation as error:
        return f"{error}: python -m tests.lab06.sim_servers.restarts 1 --first {seed} --size {size}"
    return None


if __name__ == "__main__":
    parser = seeds.parser("lab06.sim_servers.restarts", __doc__.splitlines()[0])
    parser.add_argument("--size", type=int, default=0, help="of the cluster (default: 3 or 5)")
    args = parser.parse_args()
    sys.exit(seeds.play(args, partial(violation, size=args.size)))
