"""Lab 6's full solution beside a plain one, which would take a swap for a plain write."""

import asyncio

import pytest

from labtools.clients import raft_client
from labtools.common.waiting import pass_time, wait_until
from tests.lab06.cluster import ASSIGNED, SERVER
from tests.lab06.test_store import client_of
from tests.support.plain import compiled

IS_PLAIN = "server 2 is a plain solution"


@pytest.fixture
def cluster(start):
    """Two full servers of three, with a write. So a server that joins them cannot lead at once."""
    cluster = start(3, timeouts=ASSIGNED)
    cluster.servers[2].kill()
    cluster.write("city", "Kazan")
    return cluster


def start_plain(cluster, folder):
    cluster.script = compiled("6b", folder) / "server.py"
    cluster.start(2)
    cluster.script = SERVER


def await_refusals(cluster):
    for member in 0, 1:
        wait_until(lambda member=member: IS_PLAIN in cluster.ask(member, "delete absent")[0])


def test_a_plain_server_that_starts_after_a_swap_applies_nothing_wrong(cluster, tmp_path):
    with client_of(cluster) as store:
        assert not store.compare_and_set("city", "Oslo", "Perm")
        start_plain(cluster, tmp_path)
        wait_until(lambda: cluster.value(2, "city"))
        store.set("later", "1")
        await_refusals(cluster)
        pass_time(0.3)  # several heartbeats
        assert (cluster.value(2, "city"), cluster.value(2, "later")) == ("Kazan", None)

        cluster.break_down(2, "kill")()  # as a full server
        wait_until(lambda: cluster.value(2, "later"))
        wait_until(lambda: cluster.ask(0, "delete later") in (["True"], ["False"]))


def test_refused_swaps_do_not_hold_up_the_plain_writes_of_their_client(cluster, tmp_path):
    start_plain(cluster, tmp_path)
    await_refusals(cluster)

    async def scene():
        async with client_of(cluster, raft_client.AsyncClient) as store:
            for n in range(100):
                calls = store.set("k", "first"), store.delete("k"), store.set("k", f"{n}")
                first, swap, second = await asyncio.gather(*calls, return_exceptions=True)
                assert (first, second) == (None, None)
                assert isinstance(swap, ConnectionError) and IS_PLAIN in str(swap)
            assert await store.get("k") == "99"

    cluster.settled(lambda: asyncio.run(asyncio.wait_for(scene(), 60)))


def test_a_plain_cluster_refuses_the_calls_that_it_lacks_with_the_reason(start, tmp_path):
    cluster = start(1, script=compiled("6b", tmp_path) / "server.py")
    cluster.write("city", "Kazan")
    swap, listing, status = cluster.ask(0, "delete city", "list", "status")
    assert "lacks this call" in swap and "lacks this call" in status
    assert "has another .proto" in listing
    with client_of(cluster) as store, pytest.raises(ConnectionError, match="has another .proto"):
        store.delete("city")
    assert cluster.value(0, "city") == "Kazan"


def test_a_plain_cluster_gets_the_library_s_writes_one_by_one_and_in_order(start, tmp_path):
    cluster = start(3, script=compiled("6c", tmp_path) / "server.py", timeouts=ASSIGNED)

    async def scene():
        async with client_of(cluster, raft_client.AsyncClient) as store:
            await store.set("n", "0")
            swaps = [store.compare_and_set("n", f"{n}", f"{n + 1}") for n in range(30)]
            assert await asyncio.gather(*swaps) == [True] * 30
            assert await store.get("n") == "30"

    asyncio.run(scene())
