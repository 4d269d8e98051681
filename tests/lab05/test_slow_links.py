"""Lab 5, transfers over slow links: the pieces fit the link, and each arrives in the end."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab05.loop import runtime
from tests.lab05.parts import messages, node_in, store, view_of
from tests.lab05.ring import Ring
from tests.support.harness import load
from tests.support.relays import TcpRelay

codec = load(ROOT / "lab05_chord/network/codec.py")
SLOW = 12_500  # bytes/s
FAST = 100_000_000  # bytes/s
VIEW = view_of([2, 16])


class Link:
    """Two nodes; a call from `near` to `far` takes the virtual time that its real bytes need."""

    def __init__(self, rate):
        self.rate = rate
        self.near = node_in(VIEW, 2)
        self.far = node_in(VIEW, 16)
        self.far.place.serve_nothing()  # so it takes copies of any key
        self.near.host.call = self.call
        self.times = []
        self.timeouts = 0

    async def call(self, address, method, request, timeout):
        assert self.timeouts < 50, "it makes no progress"
        sent = self.carry(request, timeout)
        reply = getattr(self.far, method)(request)
        self.times.append(sent + self.carry(reply, timeout - sent))
        return reply

    def carry(self, value, timeout):
        seconds = (codec.to_message(value).ByteSize() + 20) / self.rate
        self.near.host.time += min(seconds, timeout)
        if seconds > timeout:
            self.timeouts += 1
            raise messages.Unreachable
        return seconds

    def give(self, records):
        for record in records:
            self.near.store.put(record)
        asyncio.run(self.near.handoff.hand_over(VIEW))
        return list(self.far.store.records.values())

    def get(self, records):
        for record in records:
            self.far.store.put(record)
        copied = store.Store(0)
        asyncio.run(self.near.handoff.copy_ahead(messages.Registered(2, 5, view=VIEW), copied, {}))
        return list(copied.records.values())


def records_of(sizes):
    return [messages.Record(f"key {n}", 1, "x" * size) for n, size in enumerate(sizes)]


both_ways = pytest.mark.parametrize("move", [Link.give, Link.get])


@both_ways
def test_no_piece_of_small_records_holds_a_slow_link_for_long(move):
    link = Link(SLOW)
    records = records_of([200] * 3000)
    assert move(link, records) == records
    assert link.timeouts == 0 and max(link.times) < 0.5
    assert link.near.host.time < 1.3 * 600_000 / SLOW


@both_ways
def test_the_pieces_on_a_fast_link_soon_have_their_full_size(move):
    link = Link(FAST)
    records = records_of([1000] * 2000)
    assert move(link, records) == records and len(link.times) <= 12


@both_ways
def test_a_large_record_among_small_ones_gets_the_time_that_it_needs(move):
    link = Link(SLOW)
    records = records_of([10, 990_000, 10, 5_000_000, 10])
    assert move(link, records) == records
    assert link.near.host.time < 3 * 5_990_000 / SLOW


def test_a_link_that_becomes_slow_costs_one_timeout():
    link = Link(FAST)
    records = records_of([1000] * 2000)
    link.give(records[:1000])
    link.rate = SLOW
    assert link.give(records) == records and link.timeouts == 1


@both_ways
def test_an_attempt_ends_soon_if_the_peer_hangs(move):
    link = Link(rate=0.001)
    assert move(link, records_of([10])) == [] and link.near.host.time <= 3


def test_a_key_that_changes_often_is_listed_once_and_takes_no_more_room():
    node_store = store.Store(1)
    for record in records_of([1] * 20):
        node_store.put(record)
    for version in range(2, 100):
        node_store.put(messages.Record("key 0", version, "x"))
        assert len(node_store.digest(0, 0, 0, 0).keys) == 20 and len(node_store._log) <= 25


def test_a_real_node_hands_its_keys_over_at_100_kbit_per_second(spawn, rpc):
    ring = Ring(spawn, 3)  # 24, 26, 2
    port = free_port()
    keys = [f"key {n}" for n in range(1000) if 16 < store.key_id(f"key {n}", 5) <= 24][:50]
    with TcpRelay(port, rate=SLOW) as relay:  # before node 16, which holds none of these keys
        addresses = f"127.0.0.1:{port}", "--announce", f"127.0.0.1:{relay.port}"
        slow = spawn("lab05_chord/Node.py", ring.address, *addresses)
        slow.expect("assigned node_id=16")
        slow.port = relay.port
        ring.nodes.append(slow)
        wait_until(lambda: rpc.is_whole(ring), "all to be in sync")
        owner = rpc.node(ring.node(24))
        for key in keys:
            assert owner.save(rpc.SaveRequest(key=key, text="x" * 2000), timeout=15).success
        ring.node(24).interrupt()
        assert ring.node(24).wait(40) == 0
        state = rpc.node(slow).inspect(rpc.Inspection(with_counts=True), timeout=15)
        assert state.replicas == len(keys) == 50


@pytest.mark.slow
@pytest.mark.parametrize("method", ["fetch", "replicate"])
def test_keep_alive_ends_no_connection_on_which_a_large_record_waits(loop, method):
    copies = messages.Copies(1, 1, tuple(records_of([3_000_000])))

    class Peer(codec.services.NodeServiceServicer):
        fetch = runtime.handler(lambda self, request: copies)
        replicate = runtime.handler(lambda self, request: messages.Ack(request == copies))

    request = copies if method == "replicate" else messages.FetchRequest()
    with TcpRelay(loop.serve(Peer()), rate=SLOW) as relay, ThreadPoolExecutor() as pool:
        reply = pool.submit(loop.call, relay.port, method, request, 40)
        pass_time(8)
        relay.rate = FAST
        assert reply.result() in (copies, messages.Ack(True))
