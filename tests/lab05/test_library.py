"""Lab 5's client library, and Client.py --pipeline, with real nodes."""

import asyncio
import contextlib
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from labtools.clients import chord_client
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab05.ring import Ring
from tests.support.balancers import Balancer
from tests.support.readers import read_across
from tests.support.relays import TcpRelay

KEYS = [f"key {number}" for number in range(40)]


@pytest.mark.parametrize("text", ["", "Казань\n", "x" * 5_000_000], ids=len)
def test_a_program_saves_gets_and_removes(lone_ring, text):
    key = f"library {len(text)}"
    with chord_client.Client(lone_ring.address) as ring:
        assert (ring.save(key, text), ring.save(key, "other"), ring.get(key)) == (True, False, text)
        assert (ring.remove(key), ring.remove(key), ring.get(key)) == (True, False, None)
    with pytest.raises(ConnectionError, match="closed"):
        ring.get(key)


def test_of_many_saves_of_one_key_exactly_one_succeeds(lone_ring):
    async def scene():
        async with chord_client.AsyncClient(lone_ring.address) as ring:
            saved = await asyncio.gather(*(ring.save("contested", f"{n}") for n in range(300)))
            assert saved.count(True) == 1
            assert await ring.get("contested") == f"{saved.index(True)}"

    asyncio.run(scene())


def test_wrong_arguments_are_refused_before_anything_is_sent():
    for address in (5000, "5000", "host:", "host:0", "host:65536", "::1:5000", "a b:1"):
        with pytest.raises(ValueError, match="expected host:port"):
            chord_client.Client(address)
    with pytest.raises(ValueError, match="timeout"):
        chord_client.Client("[::1]:5000", timeout=0)
    with chord_client.Client("registry.invalid:5000") as ring:
        for key in ("", "\udcff"):
            with pytest.raises(ValueError):
                ring.save(key, "text")
        with pytest.raises(TypeError, match="not bytes"):
            ring.save("key", b"text")


@pytest.mark.slow
def test_without_a_registry_a_save_has_certainly_not_happened():
    ring = chord_client.Client(f"127.0.0.1:{free_port()}", timeout=1)
    with ring, pytest.raises(ConnectionError, match="no registry answers at 127.0.0.1"):
        ring.save("key", "text")


def test_a_save_at_a_node_that_hangs_is_retried_and_applied_once_or_else_unknown(spawn):
    ring = Ring(spawn, 1)

    async def scene():
        async with (
            chord_client.AsyncClient(ring.address, timeout=30) as long_client,
            chord_client.AsyncClient(ring.address, timeout=2.3) as short_client,
        ):
            await asyncio.gather(long_client.get("key"), short_client.get("key"))
            ring.nodes[0].pause()
            saving = asyncio.create_task(long_client.save("key", "text"))
            with pytest.raises(chord_client.OutcomeUnknown):
                await short_client.save("other", "text")
            ring.nodes[0].resume()  # it reads the first attempt too
            assert await saving is True

    asyncio.run(scene())


def test_a_client_follows_joins_leaves_and_deaths(spawn):
    ring = Ring(spawn, 2)
    with chord_client.Client(ring.address, timeout=30) as client:
        assert all(client.save(key, key) for key in KEYS)
        changes = [ring.join, ring.join, ring.nodes[0].interrupt, lambda: ring.nodes[2].kill()]
        for number, change in enumerate(changes):
            change()
            assert [client.get(key) for key in KEYS] == KEYS
            assert all(client.save(f"{key} {number}", "x") for key in KEYS)


def test_a_client_with_a_stale_view_finds_the_owners_without_the_registry(spawn, rpc):
    ring = Ring(spawn, 3)
    with chord_client.Client(ring.address, timeout=30) as client:
        assert all(client.save(key, key) for key in KEYS)
        ring.join()
        ring.nodes[0].interrupt()
        assert ring.nodes[0].wait() == 0
        wait_until(lambda: rpc.is_whole(ring), "the ring to be whole")
        stubs = [rpc.node(node) for node in ring.nodes[1:]]

        def epochs():
            return {stub.inspect(rpc.Inspection(), 5).epoch for stub in stubs}

        wait_until(lambda: len(epochs()) == 1, "all to have the last view")
        ring.registry.kill()
        assert [client.get(key) for key in KEYS] == KEYS


def test_a_client_connects_anew_where_an_owner_s_name_has_led_to_another_node(spawn):
    ring = Ring(spawn, 0)
    ports = [free_port() for _ in range(4)]
    with contextlib.ExitStack() as stack:
        names = [stack.enter_context(Balancer(port)) for port in ports]
        for port, name in zip(ports, names, strict=True):
            addresses = ring.address, f"127.0.0.1:{port}", f"--announce={name.address}"
            spawn("lab05_chord/Node.py", *addresses).expect("assigned")
        with chord_client.Client(ring.address, timeout=30) as client:
            assert all(client.save(key, key) for key in KEYS)
        for name, other_port in zip(names, reversed(ports), strict=True):
            name.divert(other_port)
        with chord_client.Client(ring.address) as client:
            assert [client.get(key) for key in KEYS] == KEYS


def typed(spawn, node, lines, *options):
    client = spawn("lab05_chord/Client.py", *options)
    client.write("\n".join([f"connect 127.0.0.1:{node.port}", *lines, ""]))
    client.close_stdin()
    assert (client.wait(), client.err) == (0, "")
    return client.lines


def test_with_pipeline_the_client_prints_what_it_prints_without(spawn):
    ring = Ring(spawn, 3)
    lines = [f"save large {'x' * 20_000}", "get large", "remove large"]
    for n in range(50):
        key = f"k{n % 7}"
        lines += [f"save {key} {n}", f"save {key} again", f"get {key}", f"remove {key}"]
        lines.append(f"find {key}")
        if n % 20 == 0:
            lines += ["save", "keys", "", "nonsense"]
    lines += ["save last x", "remove last", "quit", "save never x"]
    assert typed(spawn, ring.nodes[0], lines, "--pipeline") == typed(spawn, ring.nodes[0], lines)


def test_with_pipeline_an_answer_does_not_wait_for_the_next_line(spawn, lone_ring):
    client = spawn("lab05_chord/Client.py", "--pipeline")
    client.send(f"connect 127.0.0.1:{lone_ring.nodes[0].port}")
    client.send("find pipelined")
    client.expect("False, pipelined does not exist")
    client.send("quit")
    assert (client.wait(), client.err) == (0, "")


def test_readers_that_give_up_early_leave_a_stopped_owner(spawn, rpc):
    ring = Ring(spawn, 3)
    owner = rpc.node(ring.nodes[0]).save(rpc.SaveRequest(key="key", text="x"), 20).node_id
    client = chord_client.AsyncClient(ring.address)
    assert read_across(ring.node(owner).pause, client, "key", wait=1) == "x"


@pytest.fixture
def relayed(spawn):
    """The registry's address, and the link of 2 Mbit/s by which clients reach the only node."""
    ring = Ring(spawn, 0)
    port = free_port()
    with TcpRelay(port, rate=250_000) as relay:
        addresses = ring.address, f"127.0.0.1:{port}", f"--announce=127.0.0.1:{relay.port}"
        spawn("lab05_chord/Node.py", *addresses).expect("assigned")
        yield ring.address, relay


@pytest.mark.parametrize("count, size", [(250, 7000), (60, 30_000), (6, 300_000)])
def test_operations_that_queue_on_a_slow_link_do_not_time_out(relayed, count, size):
    keys = [f"{n}" for n in range(count)]
    text = "x" * size

    async def scene():
        async with chord_client.AsyncClient(relayed[0], timeout=4) as ring:
            assert all(await asyncio.gather(*(ring.save(key, text) for key in keys)))
            assert set(await asyncio.gather(*map(ring.get, keys))) == {text}

    asyncio.run(scene())


def test_a_retry_after_110_other_clients_has_an_unknown_outcome(relayed, rpc):
    registry, relay = relayed
    node = rpc.node(SimpleNamespace(port=relay.server[1]))
    key = rpc.KeyRequest(key="key")
    with chord_client.Client(registry, timeout=30) as ring, ThreadPoolExecutor() as pool:
        assert ring.save("key", "old")
        relay.deafen()
        removal = pool.submit(ring.remove, "key")
        wait_until(lambda: not node.find(key, 5).success, "the first attempt to arrive")
        view = ring._client._state._ring.view
        save = rpc.Operation(kind=2, key="key", text="new", ring=view.ring, ticket=0)
        for process in range(1, 111):
            save.request_id.process = process
            save.request_id.counter = 1
            while (outcome := node.route(save, 5)).HasField("ticket"):
                save.ticket = outcome.ticket
        relay.cut()
        relay.release()
        with pytest.raises(chord_client.OutcomeUnknown, match="no longer recognise"):
            removal.result()
        assert ring.get("key") == "new"
        assert node.remove(key, 5).success and ring.save("key", "x")  # each gets a ticket


def test_clients_wait_for_a_node_that_has_too_many_operations(spawn):
    ring = Ring(spawn, 2)
    clients = [spawn("lab05_chord/Client.py", "--pipeline") for _ in range(12)]
    clients.append(spawn("lab05_chord/Client.py"))
    for client in clients:
        client.send(f"connect 127.0.0.1:{ring.nodes[0].port}")
        client.expect("Connected to Node")
    ring.nodes[1].pause()
    for number, client in enumerate(clients):
        client.write("".join(f"save {number}.{n} x\n" for n in range(64)))
        client.close_stdin()
    pass_time(1)
    ring.nodes[1].resume()
    for client in clients:
        assert (client.wait(), client.out.count("True, ")) == (0, 64)
