"""Attacks on lab 5: churn under load, and a ring of sixty-four."""

import contextlib
import random
import re
import time
from collections import Counter, defaultdict
from types import SimpleNamespace

from labtools.clients import chord_client
from labtools.common.ports import free_port
from labtools.common.processes import spawning
from labtools.common.waiting import pass_time, wait_until
from labtools.records.linearizability import can_be_ordered
from tests.lab05.ring import Ring, Rpc, assert_all_found, save_some
from tests.lab05.sim import messages
from tests.lab05.sim.oracle import WRITES, Operation
from tests.soak import clients
from tests.support.relays import TcpRelay

HEALING = 60.0  # s for a ring to be whole again, on a busy machine
WAITS_TO_REJOIN = "so it rejoins by itself"  # A dropped node says this while the registry is away.
KEYS = 12  # in use at a time
KEY_LIFE = 3.0  # s until others are used; then old ones are only read now and then


class Client(clients.Client):
    """Saves, finds, gets and removes common keys through all nodes, without a pause."""

    def __init__(self, rpc, ring, number):
        self.rpc, self.ring = rpc, ring
        self.slowest = 0.0
        super().__init__(number, KEY_LIFE)

    def once(self, count, generation):
        kind = self.chance.choice(list(messages.Kind))
        if self.chance.random() < 0.2:  # what was saved long ago is there still
            generation = self.chance.randrange(generation + 1)
            kind = messages.Kind.GET
        key = f"key {generation} {self.chance.randrange(KEYS)}"
        nodes = [n for n in list(self.ring.nodes) if n.running and n.id is not None]
        if not self.ask(self.chance.choice(nodes), kind, key, f"{self.number} {count}"):
            self.stopping.wait(0.05)

    def ask(self, node, kind, key, text=""):
        """Ask one node; return whether it has answered."""
        operation = Operation(kind, key, text, time.monotonic())
        self.history.append(operation)
        call = getattr(self.rpc.node(node), kind.name.lower())
        is_save = kind is messages.Kind.SAVE
        request = (
            self.rpc.SaveRequest(key=key, text=text) if is_save else self.rpc.KeyRequest(key=key)
        )
        try:
            reply = call(request, timeout=12)
        except self.rpc.error:
            return False
        operation.answer(reply, time.monotonic())
        self.slowest = max(self.slowest, operation.returned - operation.called)
        return True


class LibraryClient(Client):
    """The same through the library, which several of these share."""

    def __init__(self, library, ring, number):
        self.library = library
        super().__init__(None, ring, number)

    def ask(self, node, kind, key, text=""):
        kind = messages.Kind.GET if kind is messages.Kind.FIND else kind
        operation = Operation(kind, key, text, time.monotonic())
        self.history.append(operation)
        arguments = (key, text) if kind is messages.Kind.SAVE else (key,)
        try:
            result = getattr(self.library, kind.name.lower())(*arguments)
        except chord_client.OutcomeUnknown:
            return False
        except ConnectionError:  # it promises that nothing has happened
            self.history.pop()
            return False
        reply = SimpleNamespace(success=result not in (None, False), text=result)
        operation.answer(reply, time.monotonic())
        self.slowest = max(self.slowest, operation.returned - operation.called)
        self.stopping.wait(0.005)  # s: or the clients are all that the machine does
        return True


class RelayedRing(Ring):
    """A ring in which each node is behind relays that can cut it off."""

    def __init__(self, spawn, stack, count, m):
        self.stack = stack
        super().__init__(spawn, count, m)

    def start_node(self, port=None):
        port = free_port()
        inward, outward = (self.stack.enter_context(TcpRelay(to)) for to in (port, self.port))
        addresses = [f"127.0.0.1:{number}" for number in (outward.port, port, inward.port)]
        node = self.spawn("lab05_chord/Node.py", *addresses[:2], "--announce", addresses[2])
        node.port, node.id, node.relays = inward.port, None, (inward, outward)
        self.nodes.append(node)
        return node


class Churn:
    """What befalls a ring: one thing after the other, each with time to heal."""

    def __init__(self, rpc, ring, seed):
        self.rpc, self.ring = rpc, ring
        self.chance = random.Random(seed)
        self.counts: Counter = Counter()
        self.slowest = 0.0  # s until the ring was whole again

    def once(self):
        running = self.running()
        options = ["registry", "pause", "pause"]
        options += ["join"] * 3 if len(running) < 9 else []
        options += ["leave", "leave", "kill", "kill two"] if len(running) > 5 else []
        options += ["cut", "cut", "reset"] if isinstance(self.ring, RelayedRing) else []
        what = self.chance.choice(options)
        self.counts[what] += 1
        begun = time.monotonic()
        getattr(self, what.replace(" ", "_"))()
        wait_until(lambda: self.rpc.is_whole(self.ring), f"a whole ring after {what!r}", HEALING)
        self.slowest = max(self.slowest, time.monotonic() - begun)

    def running(self):
        return [node for node in self.ring.nodes if node.running]

    def join(self):
        self.ring.join()

    def leave(self):
        node = self.chance.choice(self.running())
        node.interrupt()
        assert node.wait() == 0
        # After a cut it may have to find out that its connections are dead, and says that it waits.
        may_wait = self.counts["cut"] and re.fullmatch(r"Node\.py: still .*\n", node.err)
        assert node.err == "" or may_wait, node.transcript()

    def kill(self, count=1):
        for node in self.chance.sample(self.running(), count):
            node.kill()

    def kill_two(self):
        self.kill(2)

    def pause(self):
        """SIGSTOP one or two, for long enough to be taken for dead or not."""
        nodes = self.chance.sample(self.running(), self.chance.choice([1, 2]))
        for node in nodes:
            node.pause()
        pass_time(self.chance.uniform(0.2, 5))
        for node in nodes:
            node.resume()

    def cut(self):
        """Let nothing reach a node, and perhaps not its heartbeats the registry."""
        relays = self.chance.choice(self.running()).relays[: self.chance.choice([1, 2])]
        for relay in relays:
            relay.hold()
        pass_time(self.chance.uniform(0.2, 5))
        for relay in relays:
            relay.release(old_connections=self.chance.random() < 0.5)

    def reset(self):
        """Break all connections to the nodes, with the calls and replies that are on them."""
        for _ in range(10):
            for node in self.running():
                node.relays[0].cut()
            pass_time(0.1)

    def registry(self):
        self.ring.registry.kill()
        pass_time(self.chance.uniform(0, 5))
        self.ring.start_registry()


def churn(scale, relayed=False, seed=5):
    """If `relayed`, links are cut too, and clients use the library."""
    with contextlib.ExitStack() as stack, spawning() as spawn, contextlib.closing(Rpc()) as rpc:
        ring = RelayedRing(spawn, stack, 6, m=8) if relayed else Ring(spawn, 6, m=8)
        churn = Churn(rpc, ring, seed)
        eight = [Client(rpc, ring, number) for number in range(2 if relayed else 8)]
        for timeout in (10, 1) if relayed else ():  # the second often gives up
            library = stack.enter_context(chord_client.Client(ring.address, timeout=timeout))
            eight += [LibraryClient(library, ring, len(eight) + n) for n in range(3)]
        end = time.monotonic() + 600 * scale
        try:
            while time.monotonic() < end:
                churn.once()
        finally:
            for client in eight:
                client.stop()
        by_key = defaultdict(list)
        for client in eight:
            for operation in client.history:
                by_key[operation.key].append(operation)
        for key in by_key:
            assert eight[0].ask(churn.running()[0], messages.Kind.GET, key), f"{key} is lost"
            by_key[key].append(eight[0].history[-1])
        for node in churn.running():
            complaints = [line for line in node.err.splitlines() if WAITS_TO_REJOIN not in line]
            assert complaints == [], node.transcript()
    check(by_key)
    total = sum(map(len, by_key.values()))
    silent = sum(o.success is None for operations in by_key.values() for o in operations)
    faults = ", ".join(f"{count} {what}" for what, count in sorted(churn.counts.items()))
    return (
        f"{total} operations on {len(by_key)} keys, {silent} without an answer, 0 wrong; {faults}; "
        f"slowest answer {max(c.slowest for c in eight):.1f} s, whole after {churn.slowest:.1f} s"
    )


def check(by_key):
    """Raise AssertionError for a key about which no dictionary would have answered so."""
    for key, operations in by_key.items():
        told = [o for o in operations if o.success is not None or o.kind in WRITES]
        told.sort(key=lambda operation: operation.called)
        assert can_be_ordered(told, Operation.apply), f"{key}:\n" + "\n".join(map(str, told))


def sixty_four(scale):
    count = max(8, round(64 * scale))
    with spawning() as spawn, contextlib.closing(Rpc()) as rpc:
        ring = Ring(spawn, 0, m=16)
        begun = time.monotonic()
        for _ in range(count):
            ring.start_node()
        wait_until(lambda: rpc.is_whole(ring) and len(rpc.members(ring)) == count, "all", 300)
        joined = time.monotonic() - begun
        keys = save_some(rpc, ring, 500)
        victims = random.Random(64).sample(ring.nodes, 2)
        for node in victims:
            node.kill()
        begun = time.monotonic()
        stub = rpc.node(next(node for node in ring.nodes if node.running))
        for key in keys:
            assert stub.find(rpc.KeyRequest(key=key), timeout=15).success, key
        healed = time.monotonic() - begun
        assert_all_found(rpc, ring, keys[:20])
        for node in ring.nodes:
            assert node.err == "", node.transcript()
    found = f"two killed, {len(keys)} keys found in {healed:.1f} s"
    return f"{count} nodes in after {joined:.1f} s; {found}"


ATTACKS = {
    "churn": churn,
    "library": lambda scale: churn(scale, relayed=True, seed=1),
    "sixty_four": sixty_four,
}
