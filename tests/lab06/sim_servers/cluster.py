"""Lab 6's servers as they run, `Node` and the servicer's methods, in virtual time.

Around them everything is simulated: the event loops (loop.py), gRPC (network.py), the disks
(disk.py) and clients (clients.py). After every step of a server the properties of the paper's
Figure 3 are checked. faults.py has what goes wrong.

    cluster = Cluster(seed)
    with cluster.simulated():
        cluster.begin(clients=4, until=5.0)
        cluster.wait(cluster.agreed, 2.0, "no leader")
    cluster.check_answers()
"""

import contextlib
import itertools
import os
import secrets
from collections.abc import Callable
from unittest import mock

from labtools.catalog import ROOT
from tests.lab06.sim_core.properties import Properties, Violation
from tests.lab06.sim_servers.clients import Client, Swapper
from tests.lab06.sim_servers.disk import Disk
from tests.lab06.sim_servers.loop import Ended, World
from tests.lab06.sim_servers.network import Line, Network, grpc, server
from tests.lab06.sim_servers.server import Process
from tests.support.harness import load
from tests.support.linearizability import Operation, is_linearizable

replica = load(ROOT / "lab06_raft/core/replica.py")
HEARTBEAT_INTERVAL = load(ROOT / "lab06_raft/core/timer.py").HEARTBEAT_INTERVAL
SYNC_TIME = 0.002  # s that a save takes at most on a good disk
LONGEST_ROUND_TRIPS = 0.002, 0.002, 0.03, 0.15, 0.4, 0.6  # s; the last is the manual's limit
# Round trips that a cluster may need, beside its time on a fast network. New connections and their
# checks take 6, and an election in which the votes split takes up to 4.
TO_CONNECT = 8
TO_ELECT = 50


class Cluster:
    """Servers, their disks and their clients. There are no faults but those of faults.py.

    Args:
        seed: decides everything. size: how many servers, if the seed should not decide that.
        has_disks: whether the servers run as with --data-dir.
    """

    def __init__(self, seed: int, size: int = 0, has_disks: bool = True):
        self.world = World(seed)
        self.random = self.world.random
        self.network = Network(self.world)
        size = size or self.pick(3, 3, 5)
        self.addresses = {member: f"server-{member}" for member in range(size)}
        self.limits = replica.Limits(
            batch_entries=self.pick(1, 3, 1000),
            batch_size=self.pick(4, 1000, 250_000),
            waiting_entries=self.pick(3, 100),
            snapshot_after=self.pick(1, 3, 10, 100),
        )
        self.has_disks = has_disks
        # By server, for its next start: how many servers its config.conf has, and if it has a disk.
        self.setups = dict.fromkeys(self.addresses, (size, has_disks))
        self.saves_in_thread = True  # in a thread of their own, as with --data-dir
        self.disks = {member: Disk(self.random, SYNC_TIME) for member in self.addresses}
        self.properties = Properties()
        self.leaders: dict[int, int] = {}  # by term, as announced
        self.processes: dict[int, Process] = {}
        self.strangers: list[Process] = []  # see strangers.py
        self.longest_round_trip = 0.0  # see `spread_out`
        self.complaints: list[str] = []  # of all servers
        self.clients: list[Client] = []
        self.on_elected: Callable[[int], None] = lambda member: None
        self.on_step: list[Callable[[Process], None]] = []  # called after each step of a server
        self.on_start_over: list[Callable[[Process], None]] = []  # and before it drops its log
        self._shown: list[tuple[int, float, set[str]]] = []  # a killed server, when, and its keys

    def pick(self, *options):
        return self.random.choice(options)

    def spread_out(self, longest: float = 0.0) -> None:
        """Give each link a round trip of its own: `longest` for some, and less for the others.

        That may begin only after a second, when the servers have connected and stored values.
        """
        round_trips = {}
        longest = longest or self.pick(*LONGEST_ROUND_TRIPS)
        addresses = list(self.addresses.values())
        far = set(self.random.sample(addresses, self.pick(1, 1, 2)))
        shape = self.pick("two sites", "two sites", "scattered", "all far")
        for first, second in itertools.combinations(addresses, 2):
            if shape == "scattered":
                share = self.random.random()
            elif shape == "all far" or (first in far) != (second in far):
                share = self.random.uniform(0.95, 1.0)
            else:
                share = self.random.uniform(0.0, 0.005)
            round_trips[first, second] = share * longest
            round_trips[second, first] = share * longest
        self.world.after(self.pick(0.0, 1.0), self.network.round_trips.update, round_trips)
        self.longest_round_trip = longest

    @property
    def is_spread_out(self) -> bool:
        """Whether some round trips are long enough to matter."""
        return self.longest_round_trip > 0.01

    def plus(self, seconds: float, round_trips: float) -> float:
        """Return a time that is longer by so many of the longest round trips."""
        return seconds + round_trips * self.longest_round_trip

    # A server's life

    def start(self, member: int) -> None:
        if member not in self.processes:
            self.processes[member] = Process(self, member)

    def kill(self, member: int) -> None:
        if process := self.processes.pop(member, None):
            if process.is_started:
                self._shown.append((member, self.world.now, set(process.raft.values)))
            process.loop.kill()
            self.network.leave(self.addresses[member])

    def lose_disk(self, member: int) -> None:
        """Kill a server, and give it an empty disk."""
        self.kill(member)
        self.disks[member] = Disk(self.random, self.disks[member].slowest)

    def _exit(self, status: int) -> None:
        """Replace os._exit."""
        loop = server.asyncio.get_running_loop()
        for member, process in list(self.processes.items()):
            if process.loop is loop:
                self.kill(member)
                self.exited(process, self.complaints[-1])
        raise Ended(status)

    def exited(self, process: Process, reason: str) -> None:
        """After a failed save, the server starts again 0.3 s later. Any other exit is an error."""
        if "cannot save" in reason:
            self.world.after(0.3, self.start, process.member)
        else:
            self.world.errors.append(f"server {process.member} exits: {reason}")

    def elected(self, process: Process, term: int) -> None:
        """Note a leader. Without disks a term may have two, but only one that writes."""
        if self.leaders.setdefault(term, process.member) != process.member and self.has_disks:
            self.world.errors.append(f"two servers announce that they lead term {term}")
        self.on_elected(process.member)

    @contextlib.contextmanager
    def simulated(self):
        """Replace gRPC, random ids and the exit of a process; kill all processes in the end."""
        with (
            mock.patch.object(grpc.aio, "insecure_channel", self.network.channel),
            mock.patch.object(secrets, "randbits", self.random.getrandbits),
            mock.patch.object(os, "_exit", self._exit),
            mock.patch.object(server.cli, "complain", self.complaints.append),
        ):
            try:
                yield
            finally:
                for member in list(self.processes):
                    self.kill(member)
                for stranger in self.strangers:
                    stranger.loop.kill()
                self.world.outside.kill()

    def begin(self, clients: int, until: float, swappers: int = 0) -> None:
        """Start all servers, and clients that ask them until a time."""
        for member in self.addresses:
            self.start(member)
        self.add_clients(clients, until, swappers)

    def add_clients(self, clients: int, until: float = 0.0, swappers: int = 0) -> None:
        kinds = [Client] * clients + [Swapper] * swappers
        self.world.outside.call_soon(self._begin_clients, kinds, until)

    def _begin_clients(self, kinds: list[type[Client]], until: float) -> None:
        for number, kind in enumerate(kinds, 1):
            has_session = kind is Swapper or number % 3 > 0
            client = kind(self.network, [*self.addresses.values()], number, has_session)
            self.clients.append(client)
            self.world.outside.create_task(client.run(until))

    def advance(self, duration: float) -> None:
        """Let virtual time pass; raise Violation for what a check has found."""
        self.wait(lambda: False, duration)

    def wait(self, fact: Callable[[], bool], timeout: float, otherwise="") -> None:
        """Let time pass until a fact holds; raise Violation for what a check has found."""
        errors = self.world.errors
        self.world.run_until(lambda: bool(errors) or fact(), self.world.now + timeout)
        if errors:
            raise Violation(errors[0])
        if otherwise and not fact():
            raise Violation(f"Liveness: {otherwise}")

    def end_faults(self) -> None:
        """End every fault."""
        self.network.line = Line()
        self.network.cut.clear()
        self.network.detours.clear()
        self.network.firewalls.clear()
        for member, disk in self.disks.items():
            disk.slowest = SYNC_TIME
            disk.fails = False
            if member in self.processes:
                self.processes[member].loop.go_on()
            self.start(member)

    def agreed(self) -> bool:
        """Tell whether all follow one leader, and all logs are alike, committed and applied."""
        processes = list(self.processes.values())
        if not all(process.is_started for process in processes):
            return False
        nodes = [process.node for process in processes]
        rafts = [process.raft for process in processes]
        states = {
            (raft.current_term, raft.log.last_index, raft.log.last_term, raft.commit_index)
            for raft in rafts
        }
        first = rafts[0]
        return (
            len(processes) == len(self.addresses)
            and not any(node.suspended or node.guard.is_recovering for node in nodes)
            and sum(process.leads for process in processes) == 1
            and any(raft.leadership for raft in rafts)
            and len(states) == 1
            and first.commit_index == first.log.last_index
            and all(raft.values == first.values for raft in rafts)
            and all(raft.replica.machine.results == first.replica.machine.results for raft in rafts)
        )

    def is_idle(self) -> bool:
        """Tell whether no server has more tasks than a call to and an answer for each server."""
        tasks = [len(process.loop.tasks) for process in self.processes.values()]
        in_flight = 1 + self.longest_round_trip / HEARTBEAT_INTERVAL
        return max(tasks) <= 2 * len(self.addresses) * in_flight

    def check_answers(self) -> None:
        """Compare all answers with what was applied, and with what one register would answer."""
        applied = {(entry.key, entry.value) for entry in self.properties.applied.values()}
        history = [operation for client in self.clients for operation in client.history]
        for operation in history:
            done = operation.kind == "write" and operation.returned < float("inf")
            if done and (operation.key, operation.value) not in applied:
                raise Violation(f"an acknowledged write is lost: {operation}")
        for client in self.clients:
            for member, read in client.unconfirmed:
                if read.value is None:
                    self._check_denial(member, read)
                elif (read.key, read.value) not in applied:
                    raise Violation(f"{read.key}: {read.value} was read, which was never committed")
        if not is_linearizable(history):
            raise Violation("Linearizability: no order explains what the clients saw")

    def _check_denial(self, member: int, read: Operation) -> None:
        """A server that has had a key must not deny it after a restart; no client deletes it."""
        for killed, killed_at, keys in self._shown:
            if killed == member and killed_at < read.called and read.key in keys:
                raise Violation(f"after its restart, server {member} denies the key {read.key}")
