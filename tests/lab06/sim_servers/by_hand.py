"""Servers without a disk, as a person runs them: one step, a pause, and the next step.

The steps start servers in any order, stop them, silence them, and write. So a run stays for long
in states that random faults soon leave. A model says which writes the cluster still owes.
"""

import itertools

from tests.lab06.sim_core.properties import Violation
from tests.lab06.sim_servers.cluster import TO_CONNECT, TO_ELECT, Cluster
from tests.lab06.sim_servers.faults import TO_COPY
from tests.lab06.sim_servers.invariants import ELECTION_TIMES, connected_majority, leader_of
from tests.lab06.sim_servers.network import Line, messages
from tests.lab06.sim_servers.server import Process

SHORTEST_RESTART = 0.3  # s that Python takes to start; no call lasts longer, see core/guard.py
STEPS = 6
SHORTEST_WAIT = 2.0  # s for which restarted servers have to wait for the silent ones
LONG_PAUSE = 6.0  # s: enough for an election, and for the wait of a first start
WRITE_TIME = 5.0  # s until a cluster that has no reason to wait takes a write
FIRST_START_TIME = 12.0  # s until it does so at a first start with silent machines


class Hands:
    """The steps, and the model."""

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.world = cluster.world
        self.pick = cluster.pick
        self.members = list(cluster.addresses)
        self.acknowledged: dict[str, float] = {}  # by key, when
        self.owed: set[str] = set()  # the keys that the cluster must not lose
        self._told: set[Process] = set()  # those that have heard of a commit from a peer
        self._cut_off: set[int] = set()
        self._victims: set[int] = set()  # see `silence_before_first_commit`
        self._numbers = itertools.count()
        cluster.network.line = Line(doubled=0.1, delay=(0.0005, self.pick(*ELECTION_TIMES)))
        cluster.add_clients(1)
        cluster.on_step.append(self._release_debts)
        cluster.advance(0.01)
        self.client = cluster.clients[0]

    # The model

    def _release_debts(self, process: Process) -> None:
        """Apply the one exception: a majority that has restarted may begin a new history."""
        if not (self.owed and process.leads) or self.world.now < process.born_at + SHORTEST_WAIT:
            return
        voters = [self.cluster.processes.get(member) for member in process.raft.votes]
        others = [*filter(None, voters), *connected_majority(self.cluster)]
        if not any(map(self._knows_of_commit, others)):
            self.owed &= process.keys

    def _knows_of_commit(self, process: Process) -> bool:
        return process in self._told or (process.is_started and process.raft.commit_index > 0)

    def _let_majority_talk(self) -> None:
        """Under a leader, what one server knows soon reaches all."""
        majority = connected_majority(self.cluster)
        leader = leader_of(majority)
        knows = any(map(self._knows_of_commit, majority))
        self.cluster.advance(self.cluster.plus(0.3, 2))
        has_lasted = majority == connected_majority(self.cluster) and leader == leader_of(majority)
        if leader and knows and has_lasted:
            self._told.update(majority)

    def _forget_last_copies(self) -> None:
        copies = [process.keys for process in self._started()]
        self.owed &= set().union(*copies)

    def _started(self) -> list[Process]:
        return [process for process in self.cluster.processes.values() if process.is_started]

    # Steps

    def start(self, *members: int) -> None:
        """Start these servers, and ask each for a stored key at once."""
        for member in members:
            self.cluster.start(member)
            self.world.after(0.01, self.read, member)

    def stop(self, *members: int) -> None:
        for member in members:
            self.cluster.kill(member)
        self._forget_last_copies()
        if members:
            self.cluster.advance(SHORTEST_RESTART)

    def silence(self, member: int) -> None:
        """Pause a server, or cut its machine off. Only the second also silences a stopped one."""
        process = self.cluster.processes.get(member)
        if process and self.pick(True, False, False):
            if not process.loop.is_paused:
                process.loop.pause()
        else:
            self._cut_off.add(member)
            self.cluster.network.cut |= self.links_of(member)

    def wake(self, *members: int) -> None:
        self._cut_off.difference_update(members)
        self.cluster.network.cut = set().union(*map(self.links_of, self._cut_off))
        for member in members:
            if process := self.cluster.processes.get(member):
                process.loop.go_on()

    def suspend(self, member: int) -> None:
        request = messages.SuspendRequest(period=self.pick(1, 6))
        self.world.outside.create_task(self.client.ask(member, "Suspend", request))

    def links_of(self, member: int) -> set[tuple[str, str]]:
        own = self.cluster.addresses[member]
        links = itertools.permutations(self.cluster.addresses.values(), 2)
        return {link for link in links if own in link}

    def write(self, member: int) -> bool:
        key = f"key-{next(self._numbers)}"
        request = messages.SetValRequest(key=key, value="1")
        stub = self.client.stubs[member]
        timeout = self.cluster.plus(0.6, 3)
        call = self.world.outside.create_task(self.client.call(stub, "SetVal", request, timeout))
        self.cluster.wait(call.done, timeout + 0.4)
        is_done = bool(call.result() and call.result().success)
        if is_done:
            self.acknowledged[key] = self.world.now
            self.owed.add(key)
        return is_done

    def read(self, member: int) -> None:
        """Ask a server for a key that was stored before its start. It need not answer."""
        process = self.cluster.processes.get(member)
        older = [key for key in self.owed if process and self.acknowledged[key] < process.born_at]
        if older:
            self.world.outside.create_task(self._read(process, self.pick(*sorted(older))))

    async def _read(self, process: Process, key: str) -> None:
        reply = await self.client.read(self.client.stubs[process.member], key, 2.0)
        if reply and not reply.success and key in self.owed:
            self.world.errors.append(f"after its restart, server {process.member} denies {key}")

    def restart(self, *members: int) -> None:
        self.stop(*members)
        self.start(*members)

    def silence_before_first_commit(self) -> None:
        """Catch one server that has entries, but does not know yet that any is committed."""
        self._victims = {self.pick(*self.members)}
        needs_command = self.pick(True, False)

        def catch(process: Process) -> None:
            has_entry = process.keys if needs_command else process.raft.log.last_index
            if process.member in self._victims and has_entry and not process.raft.commit_index:
                self._victims.clear()
                self.world.after(0.0, self.silence, process.member)

        self.cluster.on_step.append(catch)

    def leaders(self) -> list[int]:
        return [process.member for process in self._started() if process.leads]

    def majority(self) -> list[int]:
        return [process.member for process in connected_majority(self.cluster)]

    def write_at_leaders(self) -> None:
        for leader in self.leaders():
            self.write(leader)

    def leave_alone(self, member: int) -> None:
        """Silence a server, and restart the rest of the majority."""
        others = [other for other in self.majority() if other != member]
        self.silence(member)
        self.restart(*others)

    def swap(self, member: int, restarts: int) -> None:
        """Silence a server, restart some more of the majority, and wake those outside of it."""
        majority = self.majority()
        others = [other for other in majority if other != member]
        self.silence(member)
        self.restart(*self.cluster.random.sample(others, min(len(others), restarts)))
        self.wake(*(other for other in self.members if other not in (member, *majority)))

    def pick_member(self) -> int:
        """Return a server, mostly a leader."""
        leaders = self.leaders() or self.members
        return self.pick(*self.pick(leaders, leaders, self.members))

    def take_step(self) -> None:
        """Take a random step, often just after a write."""
        if self.pick(True, False):
            self.write_at_leaders()
        member = self.pick_member()
        stopped = [other for other in self.members if other not in self.cluster.processes]
        match self.pick("start", "stop", "restart", "silence", "wake", "alone", "swap"):
            case "start" if stopped:
                self.start(self.pick(*stopped))
            case "stop":
                self.stop(member)
            case "restart":
                self.restart(*sorted({member, self.pick_member()}))
            case "silence":
                self.pick(self.silence, self.silence, self.suspend)(member)
            case "alone":
                self.leave_alone(member)
            case "swap":
                self.swap(member, restarts=self.pick(0, 1, 2))
            case _:
                self.wake(*self.pick([member], self.members))

    def pause(self) -> None:
        seconds = self.pick(0.0, 0.05, 0.3, 0.6, 0.6, 1.0, LONG_PAUSE)
        self.cluster.advance(seconds)
        for member in self.members:
            self.read(member)
        if seconds > 0.5:
            self._let_majority_talk()

    def end_faults(self) -> None:
        self._victims.clear()
        self.wake(*self.members)
        self.cluster.end_faults()
        self.cluster.advance(0.2)  # A paused server may find a Suspend in its socket.

    def expect_write(self, members: list[int], seconds: float, otherwise: str) -> None:
        deadline = self.world.now + self.cluster.plus(seconds, TO_ELECT)
        while not self.write(self.pick(*members)):
            if self.world.now > deadline:
                raise Violation(f"Liveness: {otherwise}")
            self.cluster.advance(0.2)


def _open_with_a_write(hands: Hands) -> None:
    cluster = hands.cluster
    size = len(hands.members)
    first, *others = cluster.random.sample(hands.members, cluster.pick(size // 2 + 1, size))
    hands.start(first)
    cluster.advance(cluster.pick(0.0, 2.0))  # Alone, it runs through several terms.
    hands.start(*others)
    cluster.wait(hands.leaders, cluster.plus(1.0, TO_ELECT))
    cluster.advance(cluster.plus(0.0, TO_CONNECT))
    hands.write_at_leaders()
    cluster.advance(cluster.pick(0.0, 0.6, 0.6))


def _open_with_a_server_that_knows_of_no_commit(hands: Hands) -> None:
    hands.silence_before_first_commit()
    _open_with_a_write(hands)
    hands.swap(hands.pick_member(), restarts=len(hands.members))
    hands.cluster.advance(LONG_PAUSE)


def _open_with_two_histories(hands: Hands) -> None:
    _open_with_a_write(hands)
    hands.leave_alone(hands.pick_member())
    hands.cluster.advance(LONG_PAUSE)
    hands.swap(hands.pick_member(), restarts=0)
    hands.cluster.advance(1.0)
    hands.write_at_leaders()


# Random steps alone would seldom reach the states of the last two.
OPENINGS = _open_with_a_write, _open_with_a_server_that_knows_of_no_commit, _open_with_two_histories


def run_by_hand(cluster: Cluster) -> None:
    hands = Hands(cluster)
    cluster.pick(_open_with_a_write, *OPENINGS)(hands)
    for _ in range(STEPS):
        hands.take_step()
        hands.pause()
    hands.end_faults()
    recovery = cluster.plus(12.0, TO_ELECT + TO_COPY)
    cluster.wait(cluster.agreed, recovery, "the servers keep different values, or have no leader")
    if lost := hands.owed - cluster.processes[0].raft.values.keys():
        raise Violation(f"acknowledged writes are lost: {sorted(lost)}")
    silent = cluster.random.sample(hands.members, len(hands.members) // 2)
    cluster.advance(cluster.plus(0.2, 1))  # until all have heard of the last commit
    for member in silent:
        hands.silence(member)
    others = [member for member in hands.members if member not in silent]
    hands.expect_write(others, WRITE_TIME, "a majority that has caught up takes no write")


def run_first_start(cluster: Cluster) -> None:
    """Some machines are off for good, and the others lose contact just as they elect leaders."""
    hands = Hands(cluster)
    size = len(hands.members)
    off = cluster.random.sample(hands.members, cluster.random.randint(1, size // 2))
    running = [member for member in hands.members if member not in off]
    cut_until = cluster.pick(0.0, 5.0, 5.0)
    for member in off:
        hands.silence(member)
    lasting = set(cluster.network.cut)
    seen: set[tuple[int, bool, bool, bool]] = set()

    def heal() -> None:
        cluster.network.cut &= lasting

    def cut_new_leader_off(process: Process) -> None:
        """Do so when it has won, begins to write, has a command, or commits."""
        raft = process.raft
        if not process.leads or cluster.world.now > cut_until:
            return
        state = raft.current_term, not raft.leadership, bool(process.keys), raft.commit_index > 0
        if state not in seen and cluster.pick(True, False):
            cluster.network.cut |= hands.links_of(process.member)
            cluster.world.after(cluster.pick(0.1, 0.4, 0.4, 1.0), heal)
        seen.add(state)

    cluster.on_step.append(cut_new_leader_off)
    for member in running:
        cluster.world.after(cluster.pick(0.0, 0.01, 1.0), cluster.start, member)
    hands.expect_write(running, cut_until + FIRST_START_TIME, "a first start takes no write")
