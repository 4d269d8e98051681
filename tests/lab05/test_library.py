"""Lab 5's client library, and Client.py --pipeline, with real nodes."""

import asyncio
from functools import partial

import pytest

from labtools.catalog import ROOT
from labtools.clients import chord_client
from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab05.ring import Ring
from tests.support.releases import unpacked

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
    with chord_client.Client(f"127.0.0.1:{free_port()}") as ring:
        for key in ("", "\udcff"):
            with pytest.raises(ValueError):
                ring.save(key, "text")
        with pytest.raises(TypeError, match="not bytes"):
            ring.save("key", b"text")


def test_without_a_registry_a_save_has_certainly_not_happened():
    ring = chord_client.Client(f"127.0.0.1:{free_port()}", timeout=1)
    with ring, pytest.raises(ConnectionError, match="no registry answers at 127.0.0.1"):
        ring.save("key", "text")


@pytest.mark.slow
def test_a_save_at_a_node_that_hangs_is_retried_and_applied_once_or_else_unknown(spawn):
    ring = Ring(spawn, 1)

    async def scene():
        async with (
            chord_client.AsyncClient(ring.address, timeout=30) as patient,
            chord_client.AsyncClient(ring.address, timeout=2.3) as brief,
        ):
            await asyncio.gather(patient.get("key"), brief.get("key"))
            ring.nodes[0].pause()
            saving = asyncio.create_task(patient.save("key", "text"))
            with pytest.raises(chord_client.OutcomeUnknown):
                await brief.save("other", "text")
            ring.nodes[0].resume()  # it reads the first attempt too
            assert await saving is True

    asyncio.run(scene())


@pytest.mark.slow
def test_a_client_follows_joins_leaves_and_deaths_also_among_nodes_of_1_3_0(spawn):
    ring = Ring(lambda script, *arguments: spawn(unpacked("4223893") / script, *arguments), 2)
    with chord_client.Client(ring.address, timeout=30) as client:
        assert all(client.save(key, key) for key in KEYS)
        ring.spawn = spawn
        changes = [ring.join, ring.join, ring.nodes[0].interrupt, lambda: ring.nodes[2].kill()]
        for number, change in enumerate(changes):
            change()
            assert [client.get(key) for key in KEYS] == KEYS
            assert all(client.save(f"{key} {number}", "x") for key in KEYS)


@pytest.mark.slow
def test_a_client_with_a_stale_view_finds_the_owners_without_the_registry(spawn, rpc):
    ring = Ring(spawn, 3)
    with chord_client.Client(ring.address, timeout=30) as client:
        assert all(client.save(key, key) for key in KEYS)
        ring.join()
        ring.nodes[0].interrupt()
        assert ring.nodes[0].wait() == 0
        wait_until(lambda: rpc.is_whole(ring), "the ring to be whole")
        asks = [partial(rpc.node(it).inspect, rpc.Inspection(), 5) for it in ring.nodes[1:]]
        wait_until(lambda: len({ask().epoch for ask in asks}) == 1, "all to have the last view")
        ring.registry.kill()
        assert [client.get(key) for key in KEYS] == KEYS


def typed(spawn, node, lines, *options):
    client = spawn("lab05_chord/Client.py", *options)
    client.write("\n".join([f"connect 127.0.0.1:{node.port}", *lines, ""]))
    client.close_stdin()
    assert (client.wait(), client.err) == (0, "")
    return client.lines


@pytest.mark.slow
@pytest.mark.parametrize("release", [None, "4223893"])
def test_with_pipeline_the_client_prints_what_it_prints_without(spawn, release):
    root = unpacked(release) if release else ROOT
    ring = Ring(lambda script, *arguments: spawn(root / script, *arguments), 3)
    lines = [f"save large {'x' * 20_000}", "get large", "remove large"]
    for n in range(50):
        key = f"k{n % 7}"
        lines += [f"save {key} {n}", f"save {key} again", f"get {key}", f"remove {key}"]
        lines += [f"find {key}", *(["save", "keys", "", "nonsense"] if n % 20 == 0 else [])]
    lines += ["save last x", "remove last", "quit", "save never x"]
    assert typed(spawn, ring.nodes[0], lines, "--pipeline") == typed(spawn, ring.nodes[0], lines)


def test_with_pipeline_an_answer_does_not_wait_for_the_next_line(spawn, lone_ring):
    client = spawn("lab05_chord/Client.py", "--pipeline")
    client.send(f"connect 127.0.0.1:{lone_ring.nodes[0].port}")
    client.send("find pipelined")
    client.expect("False, pipelined does not exist")
    client.send("quit")
    assert (client.wait(), client.err) == (0, "")
