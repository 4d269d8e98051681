"""Lab 6's core in virtual time: the class that runs in production, on a hostile network.

After every event the properties of the paper's Figure 3 are checked. Then the faults end: all must
follow one leader, and everything ever acknowledged must be in every log.
"""

import copy
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from tests.lab06.core import protocol, raft, timer
from tests.lab06.sim_core.disk import write
from tests.lab06.sim_core.faults import Faults
from tests.lab06.sim_core.properties import History, Properties, Violation, state
from tests.support.simnet import Network, Simulation

METHODS = {
    protocol.RequestVoteRequest: "request_vote",
    protocol.AppendEntriesRequest: "append_entries",
    protocol.InstallSnapshotRequest: "install_snapshot",
}

FAULTY = 4.0  # s of virtual time with faults
RECOVERY = 10.0  # s after the faults until all must agree, with slow disks and batches of one entry


class Saving(NamedTuple):
    """The effects that wait for the save in progress, and for the one after it."""

    now: list
    next: list


class Cluster:
    """Servers, their disks, their clients and their faults.

    Args:
        seed: decides everything. server_class: the core. amnesia: a restart finds an empty disk.
    """

    def __init__(self, seed: int, server_class=raft.Raft, amnesia=False):
        self.sim = Simulation(seed)
        self.random = self.sim.random
        self.amnesia = amnesia
        self.server_class = server_class
        self.limits = raft.Limits(
            batch_entries=self.pick(1, 1, 100),
            batch_size=self.pick(1, 4, 1000),
            waiting_entries=self.pick(3, 100),
            snapshot_after=self.pick(1, 3, 10, 100),
        )
        self.net = Network(
            self.sim,
            loss=self.pick(0, 0, 0.2),
            duplicate=self.pick(0, 0.3),
            delay=(0.001, self.pick(0.002, 0.03, 0.4)),
        )
        self.sync = self.pick(0, 0, 0.01, 0.1)  # s that a save takes at most
        self.members = range(self.pick(3, 3, 5))
        self.short_lived = self.pick(0, 0.8)  # probability that a new leader crashes soon
        self.faults = Faults(self)
        self.properties = Properties()
        self.disks = {member: raft.Saved() for member in self.members}
        self.servers: dict = {}
        self.histories: dict = {}  # server -> History after its last step
        self.saving: dict = {}  # server -> Saving, while it saves
        self.held: dict[int, list] = {}  # for each stopped server: the messages in its sockets
        self.asleep: set[int] = set()  # the stopped servers whose timer nothing checks any more
        self.waiting: dict = {}  # server -> [(place, entry)] of its undecided commands
        self.acknowledged: dict[int, object] = {}  # index -> entry
        self.written = 0
        for member in self.members:
            self.start(member)

    def pick(self, *options):
        return self.random.choice(options)

    # What node.py does with the core

    def start(self, member: int) -> None:
        if self.amnesia:
            self.disks[member] = raft.Saved()
        saved = copy.deepcopy(self.disks[member])
        new_timeout = partial(self.random.uniform, *timer.ELECTION_TIMEOUT_RANGE)
        server = self.server_class(
            member, self.members, new_timeout, self.sim.now, saved, self.limits
        )
        self.servers[member] = server
        self.histories[server] = History(server)
        self.waiting[server] = []
        self.net.attach(member, lambda source, message: self.receive(member, source, message))
        self.wake(server)

    def crash(self, member: int) -> None:
        self.net.detach(member)
        self.held.pop(member, None)
        self.asleep.discard(member)
        self.servers.pop(member, None)

    def step(self, server, action: Callable[[], object], reply=lambda result: None):
        """Run `action` on a server, save the change, and send the server's calls.

        `reply` is called with the result as soon as the change is saved.
        """
        before = self.histories[server]
        result = action()
        if server.is_unsaved and server not in self.saving:
            self._save(server)
        if state(server) != before.state:
            self.properties.check(server, before)
        if server.leadership and not before.leads:
            self._elected(server)
        for call in server.take_outbox():
            if isinstance(call.request, raft.RequestVoteRequest):
                self._when_saved(server, partial(self._call, server, call))
            else:
                self._call(server, call)
        self._when_saved(server, lambda: reply(result))
        self._settle(server)
        server.compact()
        if state(server) != before.state:
            self.histories[server] = History(server)
        return result

    def _save(self, server) -> None:
        unsaved = server.take_unsaved()
        if not self.sync:
            write(self.disks[server.node_id], unsaved)
            server.mark_saved(unsaved)
            return
        self.saving[server] = Saving([], [])
        self.sim.after(self.random.uniform(0, self.sync), lambda: self._saved(server, unsaved))

    def _saved(self, server, unsaved) -> None:
        if self.servers.get(server.node_id) is not server:
            return  # it crashed before
        write(self.disks[server.node_id], unsaved)
        now, following = self.saving.pop(server)
        self.step(server, lambda: server.mark_saved(unsaved))
        if server in self.saving:
            self.saving[server].now.extend(following)
        for effect in now:
            effect()

    def _when_saved(self, server, effect) -> None:
        saving = self.saving.get(server)
        if not saving:
            effect()
        elif server.is_unsaved:
            saving.next.append(effect)
        else:
            saving.now.append(effect)

    def _call(self, server, call) -> None:
        self.net.send(server.node_id, call.peer, (call, None))
        self.sim.after(0.5, lambda: server.call_lost(call))

    def _settle(self, server) -> None:
        """Note which commands are done; a random follower learns it, as if it had passed one on."""
        for place, entry in self.waiting[server]:
            if server.replica.outcome(place):
                self.acknowledged[place.index] = entry
                other = self.servers.get(self.pick(*self.members))
                if other and other is not server and other.node_id not in self.held:
                    self.sim.after(0.001, partial(self._learn, other, place))
        self.waiting[server] = [
            (place, entry)
            for place, entry in self.waiting[server]
            if server.replica.outcome(place) is None
        ]

    def _learn(self, server, place) -> None:
        if self.servers.get(server.node_id) is server and server.node_id not in self.held:
            self.step(server, lambda: server.learn_commit(place))

    def wake(self, server) -> None:
        """Check a server's timer again and again, as long as it runs."""
        if self.servers.get(server.node_id) is not server:
            return
        if server.node_id in self.held:
            self.asleep.add(server.node_id)
            return
        now = self.sim.now
        if now >= server.deadline:
            self.step(server, lambda: server.tick(now))
        next_check = min(max(server.deadline, now + 0.001), now + timer.HEARTBEAT_INTERVAL)
        self.sim.at(next_check, lambda: self.wake(server))

    def receive(self, member: int, source: int, message) -> None:
        if member in self.held:
            self.held[member].append((source, message))
            return
        server = self.servers[member]
        now = self.sim.now
        call, reply = message
        if reply is None:
            answer = getattr(server, METHODS[type(call.request)])

            def send(reply):
                self.net.send(member, source, (call, reply))

            self.step(server, lambda: answer(call.request, now), send)
        else:
            take = getattr(server, METHODS[type(call.request)] + "_reply")
            self.step(server, lambda: take(call, reply, now))

    def _elected(self, server) -> None:
        """Perhaps crash a new leader before all know it, as in the paper's Figure 8."""
        if self.random.random() < self.short_lived:
            delay = self.random.uniform(0, self.pick(1, 8) * self.net.delay[1])
            self.sim.after(delay, lambda: self.faults.crash_or_restart(server.node_id))

    # Clients

    def write(self) -> None:
        """Give a command to a server that believes that it leads; perhaps it is a late retry."""
        if leaders := self.leaders():
            leader = self.pick(*leaders)
            self.written += 1
            client_id = self.pick(0, 1, 2)
            sequence = self.written - self.pick(0, 0, 1, 5) if client_id else 0
            command = protocol.Entry(
                key=self.pick("a", "b"),
                value=str(self.written),
                client_id=client_id,
                sequence=max(sequence, 0),
            )
            if place := leader.leadership.propose(command):
                self.waiting[leader].append((place, command._replace(term=place.term)))
                if self.random.random() < 0.7:  # otherwise with the next heartbeat
                    self.step(leader, leader.leadership.replicate)

    def read(self) -> None:
        """Read at a server that believes that it leads: it must see all that is acknowledged."""
        if leaders := self.leaders():
            leader = self.pick(*leaders)
            read = self.step(leader, lambda: leader.start_read(self.sim.now))
            self._await_read(leader, read, max(self.acknowledged, default=0), tries=20)

    def _await_read(self, leader, read, acknowledged, tries) -> None:
        if leader.is_confirmed(read):
            if leader.commit_index < acknowledged:
                raise Violation(f"Linearizability: a read missed index {acknowledged}")
        elif tries:
            again = partial(self._await_read, leader, read, acknowledged, tries - 1)
            self.sim.after(0.01, again)

    def leaders(self) -> list:
        return [
            server
            for server in self.servers.values()
            if server.role is raft.Role.LEADER and server.node_id not in self.held
        ]

    # The whole run

    def run(self) -> None:
        """Raise Violation if a property fails, or if in the end the cluster does not recover."""
        self._again(self.faults.begin_one, self.pick(0.15, 0.3, 0.6, 1.2))
        self._again(self.write, 0.04)
        self._again(self.read, 0.2)
        self.sim.run(FAULTY)
        self.net.calm()
        self.short_lived = 0
        for member in self.members:
            self.faults.restart(member)
            self.faults.resume(member)
        if not self.sim.run_until(self.agreed, FAULTY + RECOVERY):
            raise Violation("Liveness: no leader, or no agreement, after the faults have ended")
        if self.amnesia:
            return
        applied = self.properties.applied
        lost = [index for index, entry in self.acknowledged.items() if applied[index] != entry]
        if lost:
            raise Violation(f"Acknowledged entries are lost: {lost}")

    def _again(self, action: Callable[[], None], pause: float) -> None:
        """Repeat an action at random intervals until FAULTY."""

        def once():
            if self.sim.now < FAULTY:
                action()
                self.sim.after(self.random.uniform(0, 2 * pause), once)

        self.sim.after(self.random.uniform(0, 2 * pause), once)

    def agreed(self) -> bool:
        """Tell whether all follow one leader, and all logs are alike, committed and applied."""
        servers = list(self.servers.values())
        first = servers[0]
        return len(self.leaders()) == 1 and all(
            server.current_term == first.current_term
            and server.commit_index == first.log.last_index
            and server.log.last_index == first.log.last_index
            and server.values == first.values
            and server not in self.saving
            for server in servers
        )


def violation(seed: int, server_class=raft.Raft, amnesia=False) -> str | None:
    """Run one seed; return what went wrong, if anything."""
    try:
        Cluster(seed, server_class, amnesia).run()
    except Violation as error:
        return f"seed {seed}: {error}: python -m tests.lab06.sim_core 1 --first {seed}"
    return None
