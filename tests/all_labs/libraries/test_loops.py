"""AsyncClient in event loops that follow each other, overlap, or end without notice."""

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import free_port

pytestmark = pytest.mark.linux

DROPPED = "asyncio.new_event_loop().run_until_complete"


def test_an_async_client_serves_one_event_loop_after_the_other(run):
    values = run("""
        client = library.AsyncClient(address)
        async def work(key):
            await write(client, key)
            print(*set(await asyncio.gather(*(client.get(key) for _ in range(300)))))
        for key in ("first loop", "second loop", "third loop"):
            asyncio.run(work(key))
        asyncio.run(client.close())
    """)
    assert values == ["x"] * 3


def test_the_time_for_which_the_library_s_loop_is_held_up_causes_no_timeout(run):
    """The sleep stands for Ctrl-Z, or for the start of the other tasks of a very large gather."""
    assert run("""
        import time
        async def others():
            time.sleep(2.5)
        async def work():
            async with library.AsyncClient(address, timeout=2) as client:
                held_up = client._runner.run(others)
                await asyncio.gather(write(client, "held up"), client.get("held up"), held_up)
                print(await client.get("held up"))
        asyncio.run(work())
    """) == ["x"]


@pytest.mark.parametrize("call", ["by_hand", DROPPED, "asyncio.run"])
def test_a_loop_for_each_call_leaks_no_file(run, call):
    assert run(f"""
        import gc, os
        client = library.AsyncClient(address)
        for number in range(40):
            {call}(write(client, "{call}" + str(number)))
        gc.collect()
        print({call}(client.get("{call}39")), len(os.listdir("/proc/self/fd")) < 25)
    """) == ["x True"]


def test_a_client_recovers_from_an_outage_in_a_loop_that_was_closed_by_hand(run):
    assert run(
        """
        from tests.support.relays import TcpRelay
        with TcpRelay(int(address.split(":")[1])) as relay:
            client = library.AsyncClient(f"127.0.0.1:{relay.port}", timeout=20)
            relay.hold()
            try:
                by_hand(asyncio.wait_for(write(client, "outage", "lost"), 0.3))
            except asyncio.TimeoutError:
                relay.release()
            by_hand(write(client, "outage", "after"))
            print(by_hand(client.get("outage")))
    """,
        first_line=f"import sys; sys.path.append({str(ROOT)!r})",
    ) == ["after"]


def test_the_loops_of_several_threads_share_a_client(run):
    assert run("""
        from concurrent.futures import ThreadPoolExecutor
        client = library.AsyncClient(address)
        async def request(key):
            await write(client, key, key)
            return await client.get(key)
        keys = [f"shared {number}" for number in range(100)]
        values = ThreadPoolExecutor(8).map(lambda key: asyncio.run(request(key)), keys)
        print(list(values) == keys)
    """) == ["True"]


def test_a_second_loop_uses_and_closes_a_client_while_the_first_loop_blocks(run):
    assert run("""
        from concurrent.futures import ThreadPoolExecutor
        client = library.AsyncClient(address)
        async def second():
            async with client:
                return await client.get("blocked")
        async def first():
            await write(client, "blocked")
            print(ThreadPoolExecutor().submit(asyncio.run, second()).result())
            print(*await asyncio.gather(client.get("blocked"), return_exceptions=True))
        asyncio.run(first())
        in_child(lambda: print(library.Client(address).get("blocked")))
    """) == ["x", "the client is closed", "x"]


def test_all_clients_of_a_library_share_one_thread_until_the_last_is_closed(run):
    assert run("""
        from labtools.common.waiting import wait_until
        def threads():
            return len(sys._current_frames()) - 2  # less the main thread, and that of gRPC
        blocking, first, second = library.Client(address), *map(library.AsyncClient, [address] * 2)
        blocking.get("key"), asyncio.run(first.get("key")), by_hand(second.get("key"))
        print(threads())
        blocking.close(), by_hand(first.close())
        print(asyncio.run(second.get("absent")))
        asyncio.run(second.close())
        wait_until(lambda: len(sys._current_frames()) == 1, "the threads to end")
    """) == ["1", "None"]


def test_a_loop_of_the_program_that_uses_grpc_beside_the_library_logs_nothing(run):
    run("""
        async def call_often():
            async with grpc.aio.insecure_channel(address) as channel:
                for _ in range(300):
                    await channel.unary_unary("/no/Method")(b"").code()
        async def work():
            async with library.AsyncClient(address) as client:
                await client.get("key")
                await call_often()
        asyncio.run(work())
    """)


def test_operations_fail_at_their_timeout_and_at_a_close(run):
    assert run(f"""
        hasty = library.AsyncClient("127.0.0.1:{free_port()}", timeout=0.2)
        patient = library.AsyncClient("127.0.0.1:{free_port()}", timeout=600)
        async def work():
            early = asyncio.create_task(write(patient, "key"))
            errors = await asyncio.gather(write(hasty, "key"), return_exceptions=True)
            late = patient.get("key")
            errors += await asyncio.gather(early, late, patient.close(), return_exceptions=True)
            print(*(type(error).__name__ for error in errors[:3]))
        by_hand(work())
    """) == ["ConnectionError ConnectionError ConnectionError"]


def test_a_client_that_is_dropped_as_its_loop_ends_prints_nothing(run):
    assert run("""
        print({asyncio.run(library.AsyncClient(address).get("absent")) for _ in range(40)})
    """) == ["{None}"]


def test_a_fork_works_after_a_close_in_another_loop(run):
    assert run("""
        client = library.AsyncClient(address)
        asyncio.run(write(client, "before the fork"))
        by_hand(client.close())
        in_child(lambda: print(library.Client(address).get("before the fork")))
    """) == ["x"]


def test_generators_use_and_close_their_clients_while_asyncio_run_ends(run):
    assert (
        run("""
        async def holder(key):
            async with library.AsyncClient(address) as client:
                try:
                    yield await client.get(key)
                finally:
                    await write(client, key)
                    print(await client.get(key))
        holders = [holder(f"last {number}") for number in range(8)]
        async def begin():
            for each in holders:
                await anext(each)
        asyncio.run(begin())
    """)
        == ["x"] * 8
    )
