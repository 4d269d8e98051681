"""Which operations of lab 6's library wait longer than its timeout, and which give up."""

import asyncio

import pytest

from labtools.clients import raft_client
from labtools.common.waiting import PATIENCE
from tests.support.relays import TcpRelay


def test_later_reads_do_not_keep_a_write_from_timing_out(one):
    async def scene(address):
        async with raft_client.AsyncClient(address, timeout=2) as client:
            write = asyncio.create_task(client.set("too slow", "x" * 990_000))
            while not write.done():
                await client.get("absent")
            await write

    # The write would need a minute on this link.
    with TcpRelay(one.ports[0], rate=16_000) as link, pytest.raises(raft_client.OutcomeUnknown):
        asyncio.run(asyncio.wait_for(scene(f"127.0.0.1:{link.port}"), PATIENCE))


def test_a_write_waits_for_earlier_reads_and_writes_as_long_as_these_succeed(one):
    value = "x" * 100_000
    one.write("queued", value)

    async def scene(address):
        async with raft_client.AsyncClient(address, timeout=2) as client:
            reads = [asyncio.create_task(client.get("queued")) for _ in range(10)]
            await reads[0]
            await asyncio.gather(*(client.set(f"queued {n}", value) for n in range(10)))
            assert set(await asyncio.gather(*reads)) == {value}

    with TcpRelay(one.ports[0], rate=250_000) as link:
        asyncio.run(scene(f"127.0.0.1:{link.port}"))


def test_status_waits_for_a_server_that_starts_later(start):
    cluster = start(1)
    cluster.servers[0].kill()

    async def scene():
        async with raft_client.AsyncClient(f"127.0.0.1:{cluster.ports[0]}", timeout=30) as client:
            status = asyncio.create_task(client.status())
            await asyncio.wait([status], timeout=0.3)
            cluster.start(0)
            assert [server.answers for server in await status] == [True]

    asyncio.run(scene())


def test_a_server_that_uses_up_the_timeout_of_status_hides_no_other(three):
    hung = three.followers()[0]
    three.servers[hung].pause()
    addresses = [f"127.0.0.1:{port}" for port in three.ports]
    with raft_client.Client(*addresses, timeout=1.5) as client:
        assert [server.id for server in client.status() if not server.answers] == [hung]
