"""Lab 6 as a store: compare-and-set, delete and list, at real servers."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

from labtools.catalog import ROOT
from labtools.clients import raft_client
from labtools.common.waiting import wait_until
from tests.lab06.cluster import ASSIGNED, CLIENT, SERVER, TROUBLED, messages
from tests.support.harness import load
from tests.support.releases import LATEST, unpacked


def client_of(cluster, kind=raft_client.Client, timeout=30):
    return kind(*(f"127.0.0.1:{port}" for port in cluster.ports), timeout=timeout)


def test_the_library_tells_an_empty_value_from_none_and_lists_by_prefix(one):
    with client_of(one) as store:
        steps = [("", "x"), (None, ""), (None, "x"), ("", None), (None, None), (None, "я")]
        results = [store.compare_and_set("dir/b", *step) for step in steps]
        assert results == [False, True, False, True, True, True]
        store.set("dir/a", "")
        store.set("dir", "outside")
        assert list(store.list("dir/").items()) == [("dir/a", ""), ("dir/b", "я")]
        assert [store.delete("dir/a"), store.delete("dir/a")] == [True, False]
        assert (store.get("dir/a"), store.list("dir/a")) == (None, {})
        for wrong in (lambda: store.compare_and_set("k", 0, "1"), lambda: store.list(None)):
            with pytest.raises(TypeError):
                wrong()


def test_the_prompt_compares_deletes_and_lists(one, capsys):
    session = [
        ("cas typed None 1", "True"),
        ("cas typed 2 3", "False"),
        ("list type", "typed 1"),
        ("delete typed", "True"),
        ("delete typed", "False"),
        ("cas typed 1", "usage: cas KEY EXPECTED VALUE, one word each; None means absent"),
        ("delete", "usage: delete KEY"),
        ("list a b", "usage: list [PREFIX]"),
    ]
    client = load(ROOT / CLIENT).Client()
    client.run_lines([f"connect 127.0.0.1 {one.ports[0]}", *(line for line, _ in session)])
    client.close()
    assert capsys.readouterr().out.splitlines() == [answer for _, answer in session]


def test_the_prompt_tells_a_swap_that_may_have_taken_effect_from_one_never_sent(spawn, start):
    cluster = start(2)
    leader, (follower,) = cluster.roles()
    cluster.servers[follower].kill()

    def last_index():
        return cluster.call(leader, "Status", messages.StatusRequest()).state.last_index

    address = f"127.0.0.1:{cluster.ports[leader]}"
    before = last_index()
    client = spawn(CLIENT, f"-cconnect {address}", "-ccas k None 1", "-cdelete k")
    wait_until(lambda: last_index() > before)
    cluster.servers[leader].kill()
    assert client.wait() == 1 and client.lines[1].endswith("may or may not take effect")
    assert client.lines[2] == f"The server {address} is unavailable"


def test_a_new_cluster_takes_every_command_as_soon_as_it_has_a_majority(start):
    cluster = start(3)
    cluster.servers[2].kill()  # It is still starting.
    cluster.write("k", "0")
    with client_of(cluster) as store:
        assert store.compare_and_set("k", "0", "1")
    for member in 0, 1:
        answers = cluster.ask(member, "setval k 1", "cas k 1 2", "list", "delete k")
        assert answers == ["True", "True", "k 2", "True"]


def test_a_client_that_knows_only_a_follower_with_a_hung_disk_writes(start):
    cluster = start(3, "--data-dir", "data", script=TROUBLED)
    leader, (follower, _) = cluster.roles()
    (cluster.folders[follower] / "sync").write_text("1000")
    cluster.write("k", "1", through=[leader])
    with raft_client.Client(f"127.0.0.1:{cluster.ports[follower]}") as store:
        store.set("k", "2")
        assert store.get("k") == "2"


def test_a_counter_of_eight_threads_reaches_200_while_leaders_are_killed(start):
    cluster = start(3, "--data-dir", "data", timeouts=ASSIGNED)

    def increment(_):
        while True:
            old = store.get("n")
            new = str(int(old or 0) + 1)
            if store.compare_and_set("n", old, new):
                return

    with client_of(cluster) as store, ThreadPoolExecutor(8) as threads:
        for _ in range(4):  # in rounds, or the threads could finish during the first restart
            leader = cluster.leader()
            increments = threads.map(increment, range(50))
            next(increments)
            restart = cluster.break_down(leader, "kill")
            list(increments)
            restart()
        assert store.get("n") == "200"


def test_a_retry_of_a_batch_gets_its_first_results_from_a_snapshot_after_a_restart(start):
    cluster = start(3, "--data-dir", "data", script=TROUBLED)
    for folder, server in zip(cluster.folders, cluster.servers, strict=True):
        (folder / "snapshot_after").write_text("10")
        server.kill()
    kinds = [{"compares": True}, {"compares": True}, {}, {"deletes": True}, {"deletes": True}]
    values = [{"key": "k", "value": "1", **kind} for kind in kinds] * 100
    request = messages.ExecuteRequest(values=values, client_id=7, sequence=1)

    def results():
        reply = cluster.call(cluster.leader(), "Execute", request)
        return reply and list(reply.swapped)

    cluster.start(0)
    cluster.start(1)
    assert wait_until(results) == [True, False, True, False] * 100
    for n in range(60):
        cluster.write("k", f"later {n}", through=[0, 1])
    cluster.start(2)
    cluster.servers[0].kill()
    cluster.write("k", "last", through=[1])  # So server 2 has the snapshot on its disk.
    for server in cluster.servers:
        server.kill()
    cluster.start(0)
    cluster.start(2)  # Server 0 is behind, so server 2 must lead.
    assert wait_until(results) == [True, False, True, False] * 100
    assert cluster.value(2, "k") == "last"


def test_a_listing_larger_than_a_message_shows_one_instant(start):
    cluster = start(1)
    large = {f"large {n}": "x" * 999_000 for n in range(6)}

    async def count(store):
        for n in range(10**9):
            await asyncio.gather(store.set("a", str(n)), store.set("z", str(n)))

    async def scene():
        async with client_of(cluster, raft_client.AsyncClient) as store:
            for key, value in {"a": "", **large, "z": ""}.items():
                await store.set(key, value)
            writer = asyncio.create_task(count(store))
            for found in await asyncio.gather(*(store.list() for _ in range(6))):
                assert found.pop("a") == found.pop("z") and found == large
            writer.cancel()

    asyncio.run(scene())


@pytest.mark.parametrize("options", [(), ("--data-dir", "data")], ids=["memory", "disk"])
def test_a_cluster_of_the_last_release_is_upgraded_one_server_at_a_time(start, options):
    cluster = start(3, *options, script=unpacked(LATEST) / SERVER)
    cluster.roles()
    cluster.script = SERVER
    with client_of(cluster) as store:
        assert store.compare_and_set("upgraded", None, "0")
        for member in range(3):
            cluster.servers[member].kill()
            assert store.compare_and_set("upgraded", str(member), "down")
            cluster.start(member)
            assert store.compare_and_set("upgraded", "down", str(member + 1))
            wait_until(lambda: all(server.is_caught_up for server in store.status()))
            assert cluster.value(member, "upgraded") == str(member + 1)
    assert [server.err for server in cluster.servers] == [""] * 3
