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


def test_the_time_for_which_a_program_holds_up_its_event_loop_causes_no_timeout(run):
    """The sleep stands for the start of the other tasks of a very large gather."""
    assert run("""
        import time
        async def others():
            time.sleep(5.5)
        async def work():
            async with library.AsyncClient(address, timeout=5) as client:
                await asyncio.gather(write(client, "held up"), client.get("held up"), others())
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


def test_only_a_loop_that_may_end_without_notice_costs_a_thread(run):
    assert run("""
        async def threads(client):
            await client.get("key")
            return sum("(_run)" in thread.name for thread in threading.enumerate())
        async def threads_in_a_block():
            async with library.AsyncClient(address) as client:
                return await threads(client)
        client = library.AsyncClient(address)
        print(asyncio.run(threads(client)), asyncio.run(threads(client)))
        print(by_hand(threads_in_a_block()))
        print(by_hand(threads(client)))
    """) == ["0 0", "0", "1"]


def test_operations_in_the_client_s_thread_fail_at_their_timeout_and_at_a_close(run):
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


def test_a_fork_works_after_a_close_by_hand_and_after_the_end_of_asyncio_run(run):
    assert run("""
        closed, left_open = library.AsyncClient(address), library.AsyncClient(address)
        by_hand(write(closed, "before the fork"))
        by_hand(closed.close())
        asyncio.run(write(left_open, "before the fork"))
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


def test_asyncio_still_logs_the_errors_of_the_program(run):
    assert run("""
        import logging, os
        logging.basicConfig(stream=sys.stdout)
        async def work():
            asyncio.get_running_loop().call_soon(os.close, -1)
            await library.AsyncClient(address).get("key")
        asyncio.run(work())
    """)[-1].startswith("OSError")
