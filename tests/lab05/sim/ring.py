"""A ring in virtual time: a registry, nodes and clients, and what must hold after every event."""

import itertools
import math

from labtools.records.linearizability import can_be_ordered
from tests.lab05.sim import chord, member, membership, messages, store
from tests.lab05.sim.oracle import WRITES, Operation
from tests.lab05.sim.processes import Process, start
from tests.support.simnet import Network, Simulation


class Ring:
    """A registry, nodes and clients; `history` holds what the clients saw.

    Args:
        beside: another ring in the same network, if there is one.
        delay_of_each: s by which each record or key in a message makes it slower.
        rejects: each process has a machine of its own, and a link that is cut refuses calls.
        turn: s that a turn of a node's event loop takes. The writes that begin in it share calls.
    """

    def __init__(
        self, seed, m=5, beside=None, delay_of_each=0.0, rejects=False, turn=0.0, **network
    ):
        self.seed = seed
        self.sim = beside.sim if beside else Simulation(seed)
        self.random = self.sim.random
        self.net = beside.net if beside else Network(self.sim, **network)
        self.processes: dict[str, Process] = beside.processes if beside else {}
        self.rings: list[Ring] = beside.rings if beside else []
        self.rings.append(self)
        self.name = "" if beside is None else f" {len(self.rings)}"
        self.delay_of_each = delay_of_each
        self.rejects = rejects
        self.turn = turn
        # By (caller, address): where its calls go instead; those in `stale` until it reconnects.
        self.detours: dict[tuple[str, str], str] = {}
        self.stale: dict[tuple[str, str], str] = {}
        self.firewalled: set[str] = set()  # addresses that take no calls, but replies
        self.started_nodes: list[Process] = []
        self.told_to_leave: set[Process] = set()
        self.history: list[Operation] = []
        self.spawned = []
        self.active: Process | None = None  # the one that has run in this event
        self.claims: dict[Process, tuple | None] = {}
        self.copies_lost: set[str] = set()  # nodes gone since the ring was last whole
        self.lost_too_many = False  # more of them than the ring promises to tolerate
        self.members = ()
        self.left_behind = {}  # address of a node that is no member any more -> the others then
        self.m = m
        self.key_of = {chord.key_id(str(i), m): str(i) for i in range(500)}  # one key for each id
        self.arcs: dict[tuple, int] = {}
        self.numbers = itertools.count(1)  # for ports and for texts
        self.registry = None
        self.start_registry()

    def target_of(self, caller, address):
        """Return the address of the process that gets a caller's calls to an address."""
        return self.stale.get((caller, address)) or self.detours.get((caller, address), address)

    def start_registry(self):
        """Start the registry, for the first time or again, if there is none."""
        if self.registry and self.registry.alive:
            return
        self.registry = Process(self, f"registry{self.name}")
        rules = membership.Membership(self.registry, self.m)
        self.registry.rules = rules

        async def run():
            while True:
                await self.registry.sleep(0.1)
                rules.tick()

        start(run())

    def start_node(self, address=None):
        """Start a node, at an address where no other one lives."""
        number = next(self.numbers)
        process = Process(self, address or f"node{self.name}:{number}")
        ipaddr, port = process.address.split(":")
        process.rules = member.Member(process, ipaddr, int(port), self.registry.address)
        self.started_nodes.append(process)

        async def run():
            while True:
                try:
                    reply = await process.rules.join()
                    if reply.id >= 0:
                        break
                except messages.Unreachable:
                    pass
                await process.sleep(0.5)
            await process.rules.run()

        start(run())
        return process

    def stop_node(self, process):
        """Tell a node to leave, if it has not been told."""
        if process in self.told_to_leave:
            return
        self.told_to_leave.add(process)

        async def leave():
            if not await process.rules.leave():  # no other node is left: the records go with it
                known = process.rules.place.view.members
                members = self.left_behind.get(process.address, known)
                others = [node for node in members if node.address != process.address]
                living = [node.id for node in others if self.processes[node.address].alive]
                assert not living, (
                    f"seed {self.seed}: it left as if it were the last one; {living} still lived"
                )
                self.lost_too_many = True
            process.kill()

        start(leave())

    def nodes(self, paused=False):
        """The nodes that live, are in the ring as far as they know, and do not leave."""
        nodes = []
        for process in self.started_nodes:
            if process.alive and (paused or not process.paused):
                place = process.rules.place
                if place.is_member() and not place.leaving:
                    nodes.append(process)
        return nodes

    def client(self, keys, pause, until):
        """Run a client that does one random thing after the other."""
        process = Process(self, f"client:{len(self.processes)}")

        async def run():
            while self.sim.now < until:
                await process.sleep(self.random.uniform(0, pause))
                kind = self.random.choice(list(messages.Kind))
                await self.operate(process, kind, self.random.choice(keys))

        start(run())

    async def operate(self, process, kind, key, nodes=None):
        """Ask one of these nodes, or any; return the Operation, or None if there is no node."""
        nodes = nodes or self.nodes()
        if not nodes:
            return None
        entry = self.random.choice(nodes)
        operation = Operation(kind, key, f"text {next(self.numbers)}", self.sim.now)
        self.history.append(operation)
        try:
            request = (kind, key, operation.text)
            outcome = await process.call(entry.address, "operate", request, 10)
        except messages.Unreachable:
            return operation
        if outcome is not None:
            operation.answer(outcome, self.sim.now)
        return operation

    def run(self, until):
        """Let time pass, checking after every event that no key has two owners."""
        for ring in self.rings:
            ring.claims = {process: process.claim() for process in ring.started_nodes}
            ring.check_owners()
        while self.sim.step(until):
            for ring in self.rings:
                process, ring.active = ring.active, None  # no event changes another one
                if process is ring.registry:
                    ring.watch_members()
                elif process:
                    ring.watch_owners(process)
        self.sim.now = max(self.sim.now, until)

    # what the ring promises to tolerate: that two nodes are gone before it is whole again

    def watch_members(self):
        """Count the nodes that are dropped, and see whether the ring is whole again."""
        rules = self.registry.rules
        if not (self.registry.alive and rules.open):
            return
        if rules.view.members != self.members:
            for node in set(self.members) - set(rules.view.members):
                self.lost(self.processes[node.address])
                self.left_behind[node.address] = rules.view.members
            for node in set(rules.view.members) - set(self.members):
                self.left_behind.pop(node.address, None)
            self.members = rules.view.members
        if self.copies_lost and rules.all_in_sync():
            processes = [self.processes[node.address] for node in self.members]
            if all(process.alive and not process.paused for process in processes):
                self.copies_lost.clear()

    def lost(self, process):
        """Take note that a process, if it is a node, is gone with all its copies."""
        addresses = {node.address for node in self.members}
        if process.address in addresses:
            if not self.handed_over(process.rules):
                self.copies_lost.add(process.address)
            self.lost_too_many |= len(self.copies_lost) > chord.REPLICAS
            self.lost_too_many |= self.copies_lost >= addresses  # a ring of two has no third copy

    def handed_over(self, leaver):
        """Tell whether a node that leaves has given all it had to three others."""
        living = (process.rules for process in self.started_nodes if process.alive)
        others = [rules for rules in living if rules is not leaver and rules.place.is_member()]
        enough = min(len(others), chord.REPLICAS + 1)
        id = leaver.place.id
        view = leaver.place.view
        held = leaver.store.on(view.held_after(id), id) if id in view.by_id else {}

        def copies(key, version):
            return sum(store.version_of(other.store.records, key) >= version for other in others)

        if not leaver.place.leaving:
            return False
        return all(copies(key, record.version) >= enough for key, record in held.items())

    def watch_owners(self, process):
        """Check that no key has two owners, if a process claims something else now."""
        claim = process.claim()
        if claim != self.claims.get(process):
            self.claims[process] = claim
            self.check_owners()

    def check_owners(self):
        owned = 0
        for process in self.nodes(paused=True):
            place = process.rules.place
            if place.serves(self.key_of[place.id]):  # its own id lies on any arc that it serves
                arc = self.owned_by(place)
                assert not owned & arc, f"seed {self.seed}: two own an id at {self.sim.now}"
                owned |= arc

    def owned_by(self, place):
        """Return the ids of all keys that a node owns, as the bits of an integer."""
        state = place.id, place.served_after
        if state not in self.arcs:
            self.arcs[state] = sum(1 << k for k, key in self.key_of.items() if place.owns(key))
        return self.arcs[state]

    def close(self):
        """Give up what was spawned and has not begun, as at the death of its process."""
        for coroutine in self.spawned:
            coroutine.close()
        self.spawned.clear()

    def end_faults(self, peace):
        """End all faults, wait until the ring is whole again, and run for `peace` more seconds."""
        self.net.calm()
        for process in self.processes.values():
            if process.paused:
                process.resume()
        for ring in self.rings:
            ring.start_registry()
        limit = self.sim.now + 90  # s: a lost piece of a transfer may be noticed only after 30 s
        while not all(ring.is_whole() for ring in self.rings) and self.sim.now < limit:
            if self.rejects:
                for node in sorted(self.registry.rules.detector.needed):
                    if not self.processes[node.address].alive:  # as an operator ends this wait
                        self.start_node(node.address)
            self.run(self.sim.now + 1)
        self.run(self.sim.now + peace)

    def is_whole(self):
        """Tell whether all nodes that live are in the ring to stay, in sync in its newest view."""
        rules = self.registry.rules
        living = [process for process in self.started_nodes if process.alive]
        if self.told_to_leave.intersection(living):
            return False
        addresses = {process.address for process in living}
        if addresses != {node.address for node in rules.view.members}:
            return False
        if not rules.all_in_sync():
            return False
        return all(process.rules.place.view == rules.view for process in living)

    def check_ring(self):
        """After the faults: one view, all in sync, and every record on exactly its replica set."""
        where = f"seed {self.seed}"
        view = self.registry.rules.view
        members = [process.rules for process in self.nodes()]
        assert {rules.place.id for rules in members} == set(view.ids), where
        assert self.registry.rules.all_in_sync(), where
        for rules in members:
            place = rules.place
            assert place.view == view, where
            for k, key in self.key_of.items():
                assert place.serves(key) == (view.successor(k).id == place.id), where
            for key, record in rules.store.records.items():
                nodes = [node.id for node in view.replica_set(chord.key_id(key, self.m))]
                assert place.id in nodes, f"{where}: {key} is also on {place.id}"
                for other in members:
                    id = other.place.id
                    if id in nodes:
                        assert other.store.records.get(key) == record, f"{where}: {key} on {id}"

    def check_service(self, nodes, fault):
        """While a fault stays, a save through these nodes must be answered for every id."""
        process = Process(self, f"client:{len(self.processes)}")
        saves = [
            start(self.operate(process, messages.Kind.SAVE, key, nodes))
            for key in self.key_of.values()
        ]
        while not all(save.done for save in saves):
            self.run(self.sim.now + 0.2)
        failed = sum(save.value.success is None for save in saves)
        assert not failed, f"seed {self.seed}: {failed} saves fail while {fault}"

    def check_history(self, keys):
        """Ask for every key three times, at random nodes, then compare all with a dictionary."""
        process = Process(self, f"checker{self.name}")

        async def ask():
            for key in keys:
                for _ in range(3):
                    before = len(self.history)
                    await self.operate(process, messages.Kind.GET, key)
                    assert self.history[before].returned < math.inf, f"seed {self.seed}: no answer"

        done = start(ask())
        limit = self.sim.now + 30
        while not done.done and self.sim.now < limit:
            self.run(self.sim.now + 0.2)
        assert done.done, f"seed {self.seed}: the last questions were not answered"
        for key in keys:
            operations = [operation for operation in self.history if operation.key == key]
            # A read without an answer says nothing.
            relevant = [
                operation
                for operation in operations
                if operation.success is not None or operation.kind in WRITES
            ]
            assert can_be_ordered(relevant, Operation.apply), (
                f"seed {self.seed}: no dictionary would answer so about {key}:\n"
                + "\n".join(map(str, operations))
            )
