"""The faults around lab 6's servers, and a whole run: a time with faults, then one without.

In the end all servers must follow one leader and take commands, and all answers that clients got
must be those of one register. Some runs then get a fault that stays (lasting.py).
"""

import itertools
from collections.abc import Callable
from functools import partial

from tests.lab06.sim_core.properties import Violation
from tests.lab06.sim_servers import lasting, strangers
from tests.lab06.sim_servers.clients import KEYS
from tests.lab06.sim_servers.cluster import TO_ELECT, Cluster
from tests.lab06.sim_servers.network import Detour, Line, grpc, messages
from tests.lab06.sim_servers.server import Process

FAULTY = 4.0  # s of virtual time with faults
LATE = 0.5  # s after the faults in which messages in flight may still arrive
LATE_CHECKS = 5.5  # s in which a check may still close a connection; that matters at a distance
RECOVERY = 5.0  # s after that until all must agree
QUIET = 1.0  # s after that in which there may be no election
TO_COPY = 100  # round trips to catch up: a batch may be one entry, and a large one goes in parts
ABSURD_TERM = 2**62


class Faults:
    """Begins one fault after the other, up to an instant."""

    ends_at = FAULTY

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.world = cluster.world
        self.random = cluster.random
        self.pick = cluster.pick
        self.network = cluster.network
        self.addresses = cluster.addresses
        self.network.line = Line(
            loss=self.pick(0, 0, 0.05, 0.2),
            doubled=self.pick(0, 0.3),
            delay=(0.0005, self.pick(0.001, 0.03, 0.3)),
            bandwidth=self.pick(1e9, 1e9, 1e6, 2e5),
        )
        cluster.saves_in_thread = self.pick(True, True, True, False)
        self.slowest = self.pick(0.0, 0.002, 0.02, 0.1, 0.25)  # s that a save takes at most
        for disk in cluster.disks.values():
            disk.slowest = self.slowest
        self.short_lived = self.pick(0, 0.7)  # probability that a new leader is killed soon
        cluster.on_elected = self._elected
        self.pause = self.pick(0.15, 0.3, 0.6, 1.2)
        self._again()

    def _again(self) -> None:
        self.world.after(self.random.uniform(0, 2 * self.pause), self._fault)

    def _fault(self) -> None:
        """Begin a random fault, half the time at a leader, and plan the next one."""
        if self.world.now >= self.ends_at:
            return
        member = self.pick(*self.addresses)
        leading = [node_id for node_id, process in self.cluster.processes.items() if process.leads]
        if leading and self.random.random() < 0.5:
            member = self.pick(*leading)
        kinds = [self._crash] * 3 + [self._stop, self._isolate, self._lose_disk] * 2
        kinds += [self._suspend, self._partition, self._cut, self._slow_down, self._break_disk]
        kinds += [self._misdeliver, self._misdeliver, self._firewall]
        fault = self.pick(*kinds, self._send_invalid_vote_request)
        fault(member)
        self._again()

    def _elected(self, member: int) -> None:
        """Read at a new leader at once; perhaps kill it soon, as in the paper's Figure 8."""
        if self.world.now >= self.ends_at:
            return
        client = self.pick(*self.cluster.clients)
        for key in KEYS:
            self.world.outside.create_task(client.read(client.stubs[member], key, 1.0))
        if self.random.random() < self.short_lived:
            delay = self.random.uniform(0, self.pick(1, 8) * self.network.line.delay[1])
            self.world.after(delay, self._crash, member)

    def _crash(self, member: int) -> None:
        """Kill -9, and a start a moment later."""
        if self.world.now >= self.ends_at:  # planned at an election before
            return
        self.cluster.kill(member)
        self.world.after(self.random.uniform(0, 0.5), self.cluster.start, member)

    def _lose_disk(self, member: int) -> None:
        """Empty a disk, if all servers have saved its id and none has lost its own disk."""
        records = [disk.load().record for disk in self.cluster.disks.values()]
        if all(
            len(record.directories) == len(records) and not record.is_recovering
            for record in records
        ):
            self.cluster.lose_disk(member)
            self.world.after(self.random.uniform(0, 0.5), self.cluster.start, member)

    def _stop(self, member: int) -> None:
        """SIGSTOP and, later, SIGCONT."""
        if process := self.cluster.processes.get(member):
            process.loop.pause()
            self.world.after(self.random.uniform(0, self.pick(0.2, 1.5)), process.loop.go_on)

    def _suspend(self, member: int) -> None:
        request = messages.SuspendRequest(period=self.pick(0, 1))
        self.world.outside.create_task(self.cluster.clients[0].ask(member, "Suspend", request))

    def _partition(self, member: int) -> None:
        addresses = list(self.addresses.values())
        group = set(self.random.sample(addresses, self.random.randrange(1, len(addresses))))
        pairs = [
            (source, target)
            for source, target in itertools.product(addresses, repeat=2)
            if (source in group) != (target in group)
        ]
        self._lose(pairs)

    def _isolate(self, member: int) -> None:
        """Cut a server from all others, but not from the clients."""
        own = self.addresses[member]
        others = [address for address in self.addresses.values() if address != own]
        self._lose([pair for other in others for pair in ((own, other), (other, own))])

    def _cut(self, member: int) -> None:
        """Cut one direction only."""
        other = self.pick(*self.addresses)
        self._lose([(self.addresses[member], self.addresses[other])])

    def _lose(self, pairs: list, duration: float = 0.0) -> None:
        self.network.cut.update(pairs)
        heal = partial(self.network.cut.difference_update, pairs)
        self.world.after(duration or self.random.uniform(0, 1.5), heal)

    def _misdeliver(self, member: int) -> None:
        """Let one peer get a server's calls to the others, which may not reach these two."""
        own = self.addresses[member]
        others = [address for address in self.addresses.values() if address != own]
        receiver = self.pick(*others)
        others.remove(receiver)
        for other in others:
            self.network.detours[own, other] = Detour(receiver)
            self.world.after(self.random.uniform(0, 1.5), self._end_detour, own, other)
        if self.random.random() < 0.5:
            pairs = list(itertools.product(others, (own, receiver)))
            self._lose(pairs + [pair[::-1] for pair in pairs])

    def _end_detour(self, caller: str, address: str) -> None:
        self.network.detours.pop((caller, address), None)

    def _firewall(self, member: int) -> None:
        address = self.addresses[member]
        self.network.firewalls[address] = self.pick(*lasting.FIREWALL_DELAYS)
        self.world.after(self.random.uniform(0, 3.0), self.network.firewalls.pop, address, None)

    def _slow_down(self, member: int) -> None:
        self.cluster.disks[member].slowest = 0.5
        self.world.after(self.random.uniform(0, 1.5), self._speed_up, member)

    def _speed_up(self, member: int) -> None:
        disk = self.cluster.disks[member]
        disk.slowest = min(disk.slowest, self.slowest)  # if the faults have ended, it is fast again

    def _break_disk(self, member: int) -> None:
        process = self.cluster.processes.get(member)
        if self.cluster.saves_in_thread and process:
            process.disk.fails = True
            self.world.after(0.5, self._repair_disk, process)

    def _repair_disk(self, process: Process) -> None:
        disk = process.disk
        loop = process.loop
        if disk.has_failed and not (loop.is_dead or loop.is_paused):
            self.world.errors.append(f"server {process.member} goes on after a save that failed")
        disk.fails = False
        disk.has_failed = False

    def _send_invalid_vote_request(self, member: int) -> None:
        """Ask for a vote as a server that is not in config.conf, or with an absurd term."""
        process = self.cluster.processes.get(member)
        term = process.raft.current_term + 5 if process and process.is_started else 5
        from_stranger = 77, term
        with_absurd_term = self.pick(*self.addresses), ABSURD_TERM
        sender, term = self.pick(from_stranger, with_absurd_term)
        request = messages.RequestVoteRequest(
            term=term, candidate_id=sender, last_log_index=ABSURD_TERM, last_log_term=term
        )
        self.world.outside.create_task(self._refused(member, request))

    async def _refused(self, member: int, request) -> None:
        try:
            await self.cluster.clients[0].stubs[member].RequestVote(request, timeout=1.0)
        except grpc.aio.AioRpcError:
            return
        self.world.errors.append(f"a stranger's vote request was answered: {request}")


def run(seed: int, look: Callable[[Cluster], None] = lambda cluster: None) -> Cluster:
    """Run one seed; raise Violation if a property fails, or if the cluster does not recover.

    `look` is called with the cluster before it starts.
    """
    cluster = Cluster(seed)
    look(cluster)
    cluster.spread_out()
    with cluster.simulated():
        strangers.perhaps_leave_one(cluster)
        cluster.begin(cluster.pick(2, 4, 6), FAULTY, swappers=2)
        Faults(cluster)
        cluster.advance(FAULTY)
        settle(cluster)
    cluster.check_answers()
    return cluster


def settle(cluster: Cluster) -> None:
    """End the faults; raise Violation unless the cluster then serves as if there had been none."""
    cluster.end_faults()
    cluster.advance(LATE)
    end_large_calls(cluster)
    if cluster.is_spread_out:
        cluster.advance(LATE_CHECKS)
    recovery = cluster.plus(RECOVERY, TO_ELECT + TO_COPY)
    cluster.wait(
        cluster.agreed, recovery, "no leader, or no agreement, after the faults have ended"
    )
    finished = cluster.world.outside.create_task(_use_all_servers(cluster))
    leaders = dict(cluster.leaders)
    cluster.advance(QUIET)
    use_time = cluster.plus(0.0, 5 * len(cluster.addresses))
    cluster.wait(finished.done, use_time, "a write or read after all faults takes too long")
    # With such a limit a follower keeps no entry behind its snapshot, so it may refuse a late
    # heartbeat. The leader then checks the address anew, which at a distance may cost an election.
    may_refuse = cluster.is_spread_out and cluster.limits.snapshot_after < 10
    if cluster.leaders != leaders and not may_refuse:
        raise Violation("Liveness: an election without a fault")
    cluster.wait(cluster.is_idle, RECOVERY, "a request waits although all clients have gone")
    cluster.wait(cluster.agreed, cluster.plus(QUIET, 20), "no agreement without a fault")
    if cluster.random.random() < 0.3:
        lasting.endure(cluster, cluster.pick(*lasting.FAULTS))


def end_large_calls(cluster: Cluster) -> None:
    """Fail the large calls in flight.

    A lost one has a timeout for a slow link, which is longer than RECOVERY. On a real network TCP
    would have delivered it by now, or its connection would have broken.
    """
    for pair in itertools.permutations(cluster.addresses.values(), 2):
        for call in cluster.network.calls(*pair):
            if len(call.data) > 10_000:
                call.fail(grpc.StatusCode.UNAVAILABLE)


async def _use_all_servers(cluster: Cluster) -> None:
    """Set a key through every server and read it there, then all keys at the leader.

    No other client sets that key, since their earlier writes may still be in flight.
    """
    client = cluster.clients[0]
    read_time = cluster.plus(1.0, 2)
    for stub in client.stubs:
        value = await client.write("own", 3.0, stub, is_small=cluster.is_spread_out)
        reply = await client.read(stub, "own", read_time)
        if not reply and cluster.is_spread_out:  # It has had to connect to the leader first.
            reply = await client.read(stub, "own", read_time)
        if value is None or not reply or reply.value != value:
            cluster.world.errors.append("a write after all faults is not there")
    (leader,) = (member for member, process in cluster.processes.items() if process.leads)
    for key in KEYS:
        reply = await client.read(client.stubs[leader], key, read_time)
        if not (reply and reply.confirmed):
            cluster.world.errors.append("a read after all faults is not confirmed")


def violation(seed: int) -> str | None:
    """Run one seed; return what went wrong, if anything, and how to see it again."""
    try:
        run(seed)
    except Violation as error:
        again = f"python -m tests.lab06.sim_servers 1 --first {seed}"
        return f"{error}: {again}; make sim-picture SEED={seed}"
    return None
