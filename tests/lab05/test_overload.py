"""Lab 5 under overload: windows, admission, and no retry that only adds to the load."""

import asyncio
import math

import pytest

from lab05_chord.chord_client.window import Window
from labtools.catalog import ROOT
from labtools.clients import chord_client
from tests.lab05.loop import codec, runtime
from tests.lab05.parts import FIRST, KEY, Contact, chord, messages, serving_node
from tests.lab05.ring import Ring
from tests.lab05.test_batches import until, with_node
from tests.support.harness import load

admission = load(ROOT / "lab05_chord/serving/overload.py")
SAVE = messages.Kind.SAVE
FIND = messages.Kind.FIND
DONE = messages.Outcome(node=chord.Node(16, "host:16"))
BUSY = messages.Outcome(messages.Status.RETRY, untouched=True, busy=True)
FAILED = BUSY._replace(busy=False)
ROOM = admission._FIRST_SIZE


async def settle():
    for _ in range(10):
        await asyncio.sleep(0)


@pytest.mark.parametrize("capacity", [3, 30, 300])
def test_a_window_finds_how_many_operations_end_in_time(capacity):
    async def operate(window):
        await window.enter(0)
        await asyncio.sleep(0)
        sizes.append(window.size)
        window.leave(window.in_flight / capacity)

    async def scene():
        await asyncio.gather(*map(operate, [Window(16)] * 2500))

    sizes = []
    asyncio.run(scene())
    assert sizes[2000] == pytest.approx(capacity, rel=0.1, abs=1)


def test_an_operation_that_is_cancelled_as_it_gets_its_turn_passes_it_on():
    async def scene():
        window = Window(1)
        await window.enter(0)
        last = asyncio.create_task(window.enter(2))
        first = asyncio.create_task(window.enter(1))
        await settle()
        window.leave()
        first.cancel()
        await settle()
        assert last.done() and window.in_flight == 1

    asyncio.run(scene())


class Gate:
    """A node's admission with a clock that is set by hand. Its operations wait for `outcome`."""

    def __init__(self, address=""):
        host = runtime.AsyncioHost()
        self.time = 0.0
        self.begun = 0
        host.now = lambda: self.time
        self.node = serving_node()
        self.admission = admission.Admission(host, self.node, address)
        self.outcome = asyncio.get_running_loop().create_future()

    async def offer(self, count, kind=SAVE, key=KEY, text="", wait=60):
        arguments = messages.Operation(kind, key, text), self._rule, wait, "/chord.NodeService/get"
        tasks = [asyncio.create_task(self.admission.run(*arguments)) for _ in range(count)]
        await settle()
        return tasks

    async def _rule(self):
        self.begun += 1
        return await self.outcome


@pytest.mark.parametrize(
    "waited, ahead, answer",
    [(59, DONE, DONE), (61, DONE, BUSY), (59, None, FAILED), (61, None, FAILED)],
)
def test_a_late_operation_is_refused_and_as_busy_only_if_others_succeed(waited, ahead, answer):
    async def scene():
        gate = Gate()
        tasks = await gate.offer(ROOM + 1)
        gate.time = waited
        gate.outcome.set_result(ahead)
        assert await asyncio.gather(*tasks) == [ahead] * ROOM + [answer]
        assert gate.begun == ROOM + (answer == DONE)

    asyncio.run(scene())


@pytest.mark.parametrize("contact, answer", [(Contact.GONE, FAILED), (Contact.ANSWERS, DONE)])
def test_an_operation_behind_stuck_ones_fails_on_time_if_no_registry_can_help(contact, answer):
    async def scene():
        gate = Gate()
        gate.node.place.contact = contact
        asyncio.get_running_loop().call_later(0.5, gate.outcome.set_result, DONE)
        *_, last = await gate.offer(ROOM + 1, FIND, wait=0)
        assert await last == answer

    asyncio.run(scene())


def test_a_waiting_write_whose_caller_has_gone_is_never_begun():
    async def scene():
        gate = Gate()
        *others, gone, last = await gate.offer(ROOM + 2)
        gone.cancel()
        gate.outcome.set_result(DONE)
        await asyncio.gather(*others, last)
        assert gate.begun == ROOM + 1

    asyncio.run(scene())


@pytest.mark.parametrize("other", [{"kind": FIND}, {"key": FIRST}, {"text": "x" * 20_000}])
def test_writes_that_are_stuck_hold_up_no_other_kind_and_no_other_owner(other):
    async def scene():
        gate = Gate()
        await gate.offer(2 * ROOM)
        await gate.offer(1, **other)
        assert gate.begun == ROOM + 1

    asyncio.run(scene())


def test_no_operation_begins_while_new_calls_wait_inside_grpc(monkeypatch):
    async def scene():
        accepted = asyncio.Event()
        monkeypatch.setattr(admission._Backlog, "_call", lambda self, method: accepted.wait())
        gate = Gate("127.0.0.1:0")
        await gate.offer(2)
        gate.time = 2
        await gate.offer(1)
        assert gate.begun == 2
        accepted.set()
        await until(lambda: gate.begun == 3)

    asyncio.run(scene())


def test_a_node_leaves_the_retry_at_a_busy_owner_to_its_client(node):
    node.host.answers["route"] = lambda address: BUSY
    assert asyncio.run(node.operate(SAVE, FIRST, "x")) == BUSY
    assert len(node.host.asked) == 1


def test_many_failures_cause_one_heartbeat_at_a_time(node):
    spawned = []
    node.host.spawn = lambda heartbeat: spawned.append(heartbeat.close())
    for _ in range(50):
        node.host.time += 0.01
        node.heartbeat_soon()
    assert len(spawned) == 1


@pytest.mark.slow
def test_a_call_on_the_stream_does_not_time_out_while_the_peer_answers_others():
    async def test(peer):
        peer.calls = 1
        peer.heard = math.inf
        asyncio.get_running_loop().call_later(0.05, peer.go.set)
        request = codec.protobuf.KeyRequest(key="wait")
        assert (await runtime._call_small(peer, "get", None, request, 0.001)).text == "wait"

    with_node(test)


# A node takes at most 100 records a second, on any machine.
SLOW_STORE = f"""
import sys, time
sys.path.insert(0, {str(ROOT / "lab05_chord")!r})
from core import store
put = store.Store.put
store.Store.put = lambda *arguments: time.sleep(0.01) or put(*arguments)
"""


@pytest.fixture
def slow_ring(spawn, patched):
    return Ring(lambda *command: spawn(*command, env=patched(SLOW_STORE)), 3)


def test_no_piped_save_fails_at_a_slow_ring(spawn, slow_ring):
    clients = [spawn("lab05_chord/Client.py", "--pipeline") for _ in range(16)]
    for client in clients:
        client.send(f"connect 127.0.0.1:{slow_ring.nodes[0].port}")
        client.expect("Connected to Node")
    for number, client in enumerate(clients):
        client.write("".join(f"save {number}.{n} x\n" for n in range(64)))
        client.close_stdin()
    for client in clients:
        assert (client.wait(120), client.out.count("True, ")) == (0, 64)


def test_no_save_of_many_library_clients_fails_at_a_slow_ring(slow_ring):
    async def save_all(name):
        async with chord_client.AsyncClient(slow_ring.address) as ring:
            return all(await asyncio.gather(*(ring.save(f"{name}.{n}", "x") for n in range(40))))

    async def scene():
        assert all(await asyncio.gather(*map(save_all, range(30))))

    asyncio.run(scene())
