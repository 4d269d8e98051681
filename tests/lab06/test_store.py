"""Lab 6 as a store: compare-and-set, delete and list, at real servers."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from labtools.catalog import ROOT
from labtools.clients import raft_client
from labtools.common.waiting import wait_until
from tests.lab06.cluster import CLIENT, SERVER, TROUBLED, Cluster, messages
from tests.support.harness import load
from tests.support.marks import next_stage
from tests.support.releases import since, unpacked


def client_of(cluster, kind=raft_client.Client, timeout=30):
    return kind(*(f"127.0.0.1:{port}" for port in cluster.ports), timeout=timeout)


def await_upgrade(cluster):
    """Wait until every server has passed a delete on, and so knows that all are upgraded."""
    request = messages.DeleteRequest(key="never set")

    def deletes(member):
        reply = cluster.call(member, "Delete", request)
        return reply and reply.success

    for member in range(len(cluster.ports)):
        wait_until(partial(deletes, member))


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
    client = load(ROOT / CLIENT).Client(terminal=False)
    client.run([f"connect 127.0.0.1 {one.ports[0]}", *(line for line, _ in session)])
    client.close()
    assert capsys.readouterr().out.splitlines() == [answer for _, answer in session]


def test_the_prompt_tells_a_swap_that_may_have_taken_effect_from_one_never_sent(spawn, start):
    cluster = start(2)
    await_upgrade(cluster)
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


@next_stage
def test_a_new_cluster_lists_at_once_and_names_the_server_that_a_swap_waits_for(start):
    cluster = start(3)
    cluster.servers[2].kill()  # It is still starting.
    cluster.write("k", "1")
    for member in 0, 1:
        listed, refused = cluster.ask(member, "list", "delete k")
        assert listed == "k 1" and "start server 2 once" in refused and "release" not in refused
    cluster.start(2)
    await_upgrade(cluster)


@next_stage
def test_a_client_that_knows_only_a_follower_with_a_hung_disk_writes(start):
    cluster = start(3, "--data-dir", "data", script=TROUBLED)
    leader, (follower, _) = cluster.roles()
    (cluster.folders[follower] / "sync").write_text("1000")
    cluster.write("k", "1", through=[leader])
    with raft_client.Client(f"127.0.0.1:{cluster.ports[follower]}") as store:
        store.set("k", "2")
        assert store.get("k") == "2"


@pytest.mark.slow
def test_a_counter_of_eight_threads_reaches_200_while_leaders_are_killed(start):
    cluster = start(3, "--data-dir", "data")
    await_upgrade(cluster)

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


@pytest.mark.slow
def test_a_retry_of_a_batch_gets_its_first_results_from_a_snapshot_after_a_restart(start):
    cluster = start(3, "--data-dir", "data", script=TROUBLED)
    await_upgrade(cluster)
    for folder, server in zip(cluster.folders, cluster.servers, strict=True):
        (folder / "snapshot_after").write_text("10")
        server.kill()
    kinds = [{"compares": True}, {"compares": True}, {}, {"deletes": True}, {"deletes": True}]
    values = [{"key": "k", "value": "1", **kind} for kind in kinds] * 100
    request = messages.ExecuteRequest(values=values, client_id=7, sequence=1)

    def results():
        reply = cluster.call(cluster.leader(), "Execute", request)
        return reply and list(reply.swapped)

    # These two know from their disks that server 2 is upgraded.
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


@pytest.mark.slow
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


# Servers of earlier releases


class Mixed(Cluster):
    """Its server 2 is of 1.4.0 while `is_old`."""

    is_old = True

    def start(self, member):
        self.script = unpacked("16cfb94") / SERVER if member == 2 and self.is_old else SERVER
        return super().start(member)


def check_refusals(cluster, reason="need release 1.5.0"):
    """New commands are refused with the reason, and plain writes among them go on."""

    async def scene():
        async with client_of(cluster, raft_client.AsyncClient) as store:
            calls = [
                store.set("plain", "1"),
                store.delete("plain"),
                store.set("plain", "2"),
                store.compare_and_set("plain", "2", "3"),
            ]
            first, delete, second, swap = await asyncio.gather(*calls, return_exceptions=True)
            assert (first, second, await store.get("plain")) == (None, None, "2")
            for error in delete, swap:
                assert isinstance(error, ConnectionError) and reason in str(error)

    cluster.write("plain", "0")
    asyncio.run(scene())
    wait_until(lambda: reason in cluster.ask(0, "delete plain")[0])


@pytest.mark.slow
@pytest.mark.parametrize("release", ["4223893", "16cfb94"])
def test_an_old_cluster_refuses_the_new_commands_with_the_reason(start, release):
    cluster = start(1, script=unpacked(release) / SERVER)
    check_refusals(cluster)
    assert "need release 1.5.0" in cluster.ask(0, "list")[0]


@pytest.mark.slow
@pytest.mark.parametrize("is_silent", [False, True])
def test_refused_swaps_do_not_hold_up_the_plain_writes_of_their_client(spawn, tmp_path, is_silent):
    cluster = Mixed(spawn, tmp_path, 3)
    if is_silent:
        cluster.servers[2].kill()
    cluster.write("plain", "0")

    async def scene():
        async with client_of(cluster, raft_client.AsyncClient) as store:
            for n in range(100):  # If each waited for the retries of its swap, this took 200 s.
                calls = store.delete("plain"), store.set("plain", f"{n}")
                swap, plain = await asyncio.gather(*calls, return_exceptions=True)
                assert isinstance(swap, ConnectionError) and plain is None

    asyncio.run(asyncio.wait_for(scene(), 60))


@pytest.mark.slow
@pytest.mark.parametrize("release", since("1.5.0"))
def test_swaps_go_on_while_a_cluster_is_upgraded_server_by_server(start, release):
    cluster = start(3, "--data-dir", "data", script=unpacked(release) / SERVER)
    await_upgrade(cluster)
    cluster.script = SERVER
    with client_of(cluster) as store:
        store.set("upgraded", "0")
        for member in range(3):
            cluster.break_down(member, "kill")()
            assert store.compare_and_set("upgraded", str(member), str(member + 1))
            wait_until(lambda member=member: cluster.value(member, "upgraded") == str(member + 1))


@pytest.mark.slow
def test_a_server_of_1_4_0_stops_the_new_commands_and_never_applies_one(spawn, tmp_path):
    cluster = Mixed(spawn, tmp_path, 3, "--data-dir", "data")
    cluster.servers[2].kill()
    check_refusals(cluster, "start server 2 once")
    cluster.start(2)
    cluster.roles()
    check_refusals(cluster)

    cluster.is_old = False
    cluster.break_down(2, "kill")()
    await_upgrade(cluster)
    with client_of(cluster) as store:
        store.set("gone", "1")
        assert store.delete("gone") and not store.compare_and_set("free", "other", "1")

    cluster.is_old = True
    old = cluster.break_down(2, "kill")()
    assert old.wait() == 1 and "it has format 6" in old.err
    (cluster.folders[2] / "data").rename(tmp_path / "moved")
    cluster.start(2)
    cluster.write("last", "1")
    wait_until(lambda: cluster.value(2, "last"))
    assert [cluster.value(2, key) for key in ("plain", "gone", "free")] == ["2", None, None]
    check_refusals(cluster)
