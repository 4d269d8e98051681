"""Attacks on lab 6: faults under eight writers, large values and listings, a million commands."""

import asyncio
import contextlib
import itertools
import random
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from labtools.clients import raft_client
from labtools.common.processes import spawning
from labtools.common.waiting import pass_time, wait_until
from tests.lab06.cluster import TROUBLED, Cluster, messages, rpc, services
from tests.soak.clients import Client
from tests.support.linearizability import FOREVER, Operation, is_linearizable
from tests.support.relays import TcpRelay

CALL_TIMEOUT = 1.0  # s for an answer; the outcome of a write is open then
KEYS = 4  # in use at a time
KEY_LIFE = 2.0  # s until others are used


class Writer(Client):
    """Writes and reads common keys at any server, and notes what it saw and when."""

    def __init__(self, cluster, number):
        self.cluster = cluster
        super().__init__(number, KEY_LIFE)

    def once(self, count, generation):
        key = f"{generation} {self.chance.randrange(KEYS)}"
        server = self.chance.randrange(len(self.cluster.ports))
        if self.chance.random() < 0.5:
            self.write(server, key, f"{self.number}-{count}")
        else:
            self.read(server, key)
        self.stopping.wait(0.01)

    def write(self, server, key, value):
        called = time.monotonic()
        done = self.cluster.setval(server, key, value, CALL_TIMEOUT)
        returned = time.monotonic() if done else FOREVER
        self.history.append(Operation("write", key, value, called, returned))

    def read(self, server, key):
        """Read; only what a leader has confirmed is never out of date."""
        called = time.monotonic()
        reply = self.cluster.getval(server, key, CALL_TIMEOUT)
        if not reply or not reply.confirmed:
            return False
        value = reply.value if reply.success else None
        self.history.append(Operation("read", key, value, called, time.monotonic()))
        return True


class LibraryWriter(Writer):
    """The same through the library, which several of these share."""

    def __init__(self, library, cluster, number):
        self.library = library
        super().__init__(cluster, number)

    def write(self, server, key, value):
        called, returned = time.monotonic(), FOREVER
        try:
            self.library.set(key, value)
            returned = time.monotonic()
        except raft_client.OutcomeUnknown:
            pass
        except ConnectionError:  # it promises that nothing has happened
            return
        self.history.append(Operation("write", key, value, called, returned))

    def read(self, server, key):
        called = time.monotonic()
        try:
            value = self.library.get(key)
        except ConnectionError:
            return False
        self.history.append(Operation("read", key, value, called, time.monotonic()))
        return True


class Swapper(LibraryWriter):
    """Writes by compare-and-set and by delete too, and reads by listing."""

    def __init__(self, *arguments):
        self.seen = {}
        super().__init__(*arguments)

    def write(self, server, key, value):
        if self.chance.random() < 0.1:
            return super().write(server, key, value)
        if self.chance.random() < 0.2:
            operation = Operation("delete", key, None, time.monotonic())
            call = partial(self.library.delete, key)
        else:
            operation = Operation("cas", key, value, time.monotonic(), expected=self.seen.get(key))
            call = partial(self.library.compare_and_set, key, operation.expected, value)
        with contextlib.suppress(ConnectionError):  # it promises that nothing has happened
            with contextlib.suppress(raft_client.OutcomeUnknown):
                operation = operation._replace(swapped=call(), returned=time.monotonic())
            self.history.append(operation)

    def read(self, server, key):
        called = time.monotonic()
        try:
            self.seen = self.library.list(key[:-1])
        except ConnectionError:
            return False
        self.history.append(Operation("read", key, self.seen.get(key), called, time.monotonic()))
        return True


class RelayedCluster(Cluster):
    """A cluster that the library reaches through relays too."""

    def __init__(self, *arguments, relay, **options):
        super().__init__(*arguments, relay=relay, **options)
        self.fronts = [relay(port) for port in self.ports]
        # So a server that is cut off from the others is cut off from these clients as well. The
        # library also takes the addresses that servers name, and may still reach it by those.
        self.relays |= {("library", n): front for n, front in enumerate(self.fronts)}


class Chaos:
    """Faults of a cluster, one after the other; a majority is never without a leader for long."""

    def __init__(self, cluster, seed):
        self.cluster = cluster
        self.chance = random.Random(seed)
        self.counts: Counter = Counter()
        self.slowest = 0.0  # s until a majority had a leader again

    def once(self):
        faults = ["kill", "kill", "stop", "suspend", "part", "kill all", "slow disk"]
        faults += ["part", "reset"] if isinstance(self.cluster, RelayedCluster) else []
        what = self.chance.choice(faults)
        self.counts[what] += 1
        victim = self.chance.randrange(len(self.cluster.servers))
        if self.chance.random() < 0.6:
            victim = self.cluster.leader(timeout=60)
        if what == "part":
            self.cluster.isolate(victim)
            mend = lambda: self.cluster.heal(self.chance.random() < 0.5)  # noqa: E731
        elif what == "slow disk":
            sync = self.cluster.folders[victim] / "sync"
            sync.write_text(str(self.chance.uniform(0.05, 0.4)))
            mend, victim = sync.unlink, None
        elif what == "reset":  # of all connections, with the calls and replies that are on them
            for relay in list(self.cluster.relays.values()) * 5:
                relay.cut()
                pass_time(0.02)
            mend, victim = (lambda: None), None
        elif what == "kill all":
            for server in self.cluster.servers:
                server.kill()
            for n in range(len(self.cluster.servers)):
                self.cluster.start(n)
            mend, victim = (lambda: None), None
        else:
            mend = self.cluster.break_down(victim, what)

        def has_leader() -> bool:
            is_back = what == "suspend" and self.cluster.answers(victim)
            return self.is_led(other_than=None if is_back else victim)

        begun = time.monotonic()
        wait_until(has_leader, f"a leader after {what!r}", 60)
        self.slowest = max(self.slowest, time.monotonic() - begun)
        pass_time(self.chance.uniform(0, 2))
        mend()
        pass_time(self.chance.uniform(0, 1))

    def is_led(self, other_than):
        """Tell whether one of the others leads them, whatever term a cut-off server is in."""
        states = [state for n, state in enumerate(self.cluster.states()) if n != other_than]
        return ("leader", max(term for _, term in states)) in states


def eight_writers(stack, cluster, writer):
    if not isinstance(cluster, RelayedCluster):
        return [Writer(cluster, number) for number in range(8)]
    addresses = [f"127.0.0.1:{front.port}" for front in cluster.fronts]
    libraries = [  # the second often gives up
        stack.enter_context(raft_client.Client(*addresses, timeout=timeout)) for timeout in (10, 1)
    ]
    return [writer(libraries[number % 2], cluster, number) for number in range(8)]


def leaders_by_term(scripts) -> dict[int, set[str]]:
    """Return by term the servers that have said that they lead, of all that have ever run."""
    found = defaultdict(set)
    for script in scripts:
        for line in script.lines:
            if line.startswith("I am a leader. Term: "):
                found[int(line.rpartition(" ")[2])].add(script.name)
    return found


def chaos(scale, uses_library=False, seed=6, writer=LibraryWriter):
    with contextlib.ExitStack() as stack:
        spawn = stack.enter_context(spawning())
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))

        def relay(port):
            return stack.enter_context(TcpRelay(port))

        kind = RelayedCluster if uses_library else Cluster
        cluster = kind(spawn, folder, 3, "--data-dir", "data", relay=relay, script=TROUBLED)
        cluster.leader()
        chaos = Chaos(cluster, seed)
        writers = eight_writers(stack, cluster, writer)
        end = time.monotonic() + 600 * scale
        try:
            while time.monotonic() < end:
                chaos.once()
        finally:
            for each in writers:
                each.stop()
        cluster.followers()
        by_key = defaultdict(list)
        for operation in itertools.chain(*(writer.history for writer in writers)):
            by_key[operation.key].append(operation)
        reader = writers[0]
        for key in list(by_key):  # all that was acknowledged is there
            wait_until(lambda key=key: reader.read(cluster.leader(), key), f"an answer about {key}")
            by_key[key].append(reader.history[-1])
        leaders = leaders_by_term(spawn.scripts)
        assert all(len(names) == 1 for names in leaders.values()), leaders
        for script in spawn.scripts:
            assert script.err == "", script.transcript()
    for key, history in by_key.items():
        shown = "\n".join(map(str, sorted(history, key=lambda operation: operation.called)))
        assert is_linearizable(history), f"{key}:\n{shown}"
    history = list(itertools.chain(*by_key.values()))
    done = sum(op.kind != "read" and op.returned < FOREVER for op in history)
    undecided = sum(op.returned == FOREVER for op in history)
    faults = ", ".join(f"{count} {what}" for what, count in sorted(chaos.counts.items()))
    return (
        f"{done} writes acknowledged and {undecided} not, {len(history) - done - undecided} reads, "
        f"0 lost or wrong; {len(leaders)} terms with one leader each; {faults}; "
        f"a leader again after {chaos.slowest:.1f} s at most"
    )


def growth(scale):
    """A million commands over 100 keys leave little in memory and on disk, and a quick start."""
    count = round(1_000_000 * scale)
    with tempfile.TemporaryDirectory() as name:
        script = [sys.executable, "-m", "tests.soak.lab06_growth", name, str(count)]
        figures = subprocess.run(script, check=True, capture_output=True, text=True).stdout.split()
        memory, disk, seconds = map(float, figures)
    assert memory < 9, f"{memory} MB of memory"  # a server that has just started needs 51
    assert disk < 5, f"{disk} MB on disk"
    assert seconds < 1, f"{seconds} s to start again"
    return f"{count} commands: {memory:.1f} MB more, {disk:.1f} MB on disk, start {seconds:.2f} s"


def mixed_sizes(scale):
    """Small keys after large values: no compaction holds up the writes or causes an election."""
    chance = random.Random(0)
    large, small = max(5, round(100 * scale)), round(12_000 * scale)
    with tempfile.TemporaryDirectory() as name, spawning() as spawn:
        cluster = Cluster(spawn, Path(name), 3, "--data-dir", "data")
        for _ in range(large):
            cluster.write(chance.randbytes(8).hex(), "x" * 990_000, [cluster.leader()])
        leader, _ = cluster.roles()
        before = cluster.states()

        def write(key: str) -> float:
            assert stub.SetVal(messages.SetValRequest(key=key, value="1"), timeout=5).success
            return time.monotonic()

        address = f"127.0.0.1:{cluster.ports[leader]}"
        with rpc.open_channel(address) as channel, ThreadPoolExecutor(16) as clients:
            stub = services.RaftStub(channel)
            times = sorted(clients.map(write, [chance.randbytes(8).hex() for _ in range(small)]))
        assert cluster.states() == before, "an election"
    pause = max((after - then for then, after in itertools.pairwise(times)), default=0.0)
    assert pause < 1, f"no write for {pause:.1f} s"
    return f"{small} keys after {large} values of 990 kB: longest pause {pause:.2f} s, 0 elections"


def listing(scale):
    """Listings of 200,000 keys, one and then eight at once, cause no election."""
    values = {f"key {n}": f"{n:030}" for n in range(round(200_000 * scale))}

    async def scene(cluster):
        addresses, items = [f"127.0.0.1:{port}" for port in cluster.ports], list(values.items())
        async with raft_client.AsyncClient(*addresses) as store:
            for first in range(0, len(items), 2000):
                await asyncio.gather(*itertools.starmap(store.set, items[first : first + 2000]))
            cluster.roles()
            before, begun = cluster.states(), time.monotonic()
            assert await store.list() == values
            seconds = time.monotonic() - begun
            assert await asyncio.gather(*(store.list() for _ in range(8))) == [values] * 8
            assert cluster.states() == before, "an election"
            return seconds

    with tempfile.TemporaryDirectory() as name, spawning() as spawn:
        seconds = asyncio.run(scene(Cluster(spawn, Path(name), 3, "--data-dir", "data")))
    return f"{len(values)} keys listed in {seconds:.2f} s, 0 elections"


ATTACKS = {
    "chaos": chaos,
    "library": partial(chaos, uses_library=True, seed=1),
    "swaps": partial(chaos, uses_library=True, seed=3, writer=Swapper),
    "listing": listing,
    "growth": growth,
    "mixed": mixed_sizes,
}
