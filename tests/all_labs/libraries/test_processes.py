"""Both client libraries in a program that forks, has threads, drops its clients, or exits."""

import sys
from importlib.util import find_spec

import pytest

from labtools.catalog import ROOT
from tests.support.namespaces import with_file
from tests.support.packages import need

pytestmark = pytest.mark.linux


def test_each_fork_of_an_unused_client_is_a_client_of_its_own(run, service):
    lines = run("""
        blocking, unused = library.Client(address), library.AsyncClient(address)
        async def work(value):
            async with unused:
                print(await write(unused, "forked", value), await unused.get("forked"))
        in_child(lambda: asyncio.run(work("a")))
        in_child(lambda: asyncio.run(work("b")))
        in_child(lambda: print(write(blocking, "forked", "c"), blocking.get("forked")))
    """)
    chord = ["True a", "False a", "False a"]
    raft = ["None a", "None b", "None c"]
    assert lines == (chord if "chord_client" in service else raft)


def test_a_fork_beside_a_client_in_use_is_told_the_remedy_and_the_remedy_works(run):
    *refusals, parent, child = run("""
        def read(client):
            try:
                with client:
                    print(client.get("remedy"))
            except RuntimeError as error:
                print(error)
        with library.Client(address) as used:
            write(used, "remedy")
            write(used, "large", "x" * 100_000)
            in_child(read, used)
            in_child(lambda: read(library.Client(address)))
            print(used.get("remedy"))
        in_child(lambda: read(library.Client(address)))
    """)
    assert ["close all clients before the fork" in line for line in refusals] == [True] * 2
    assert parent == child == "x"


def test_a_fork_works_right_after_the_close_of_a_client_whose_call_has_timed_out(run):
    """The failed call keeps the client's channels in a reference cycle."""
    program = """
        import contextlib, gc
        from tests.support.relays import TcpRelay
        gc.disable()
        with TcpRelay(int(address.split(":")[1])) as relay:
            with library.Client(f"127.0.0.1:{relay.port}", timeout=1) as client:
                client.get("key")
                relay.hold()
                with contextlib.suppress(ConnectionError):
                    client.get("key")
            in_child(lambda: print(library.Client(address).get("absent")))
    """
    assert run(program, first_line=f"import sys; sys.path.append({str(ROOT)!r})") == ["None"]


def test_a_client_starts_no_thread_before_its_first_operation(run):
    assert run("""
        client = library.Client(address)
        print(len(sys._current_frames()))
    """) == ["1"]


def test_threads_make_their_first_clients_at_once(run):
    assert run("""
        from concurrent.futures import ThreadPoolExecutor
        barrier = threading.Barrier(8)
        def read(key):
            barrier.wait()
            with library.Client(address) as client:
                return client.get(key)
        print(*ThreadPoolExecutor(8).map(read, "12345678"))
    """) == [" ".join(["None"] * 8)]


def test_grpc_shuts_down_only_after_the_loop_of_a_client_is_closed(run):
    """Otherwise the test above fails now and then: one thread changes the loop of another."""
    assert run("""
        import gc
        def tell():
            gc.collect()
            pollers = [each for each in threading.enumerate() if "_poll_wrapper" in each.name]
            for thread in pollers:
                thread.join(1)
            print(any(thread.is_alive() for thread in pollers))
        close = asyncio.SelectorEventLoop.close
        asyncio.SelectorEventLoop.close = lambda loop: (tell(), close(loop))
        with library.Client(address) as client:
            client.get("key")
        tell()
    """) == ["True", "False"]


def test_a_client_may_be_closed_while_python_exits(run):
    assert run("""
        class Holder:
            def __del__(self):
                self.client.close()
                print("closed")
        holder = Holder()
        holder.client = library.Client(address)
        write(holder.client, "held")
    """) == ["closed"]


def test_dropped_clients_leave_no_threads_and_files(run):
    need("psutil")
    run("""
        import psutil
        from labtools.common.waiting import wait_until
        files = psutil.Process().num_fds
        for _ in range(40):
            library.Client(address).get("dropped")
        wait_until(lambda: len(sys._current_frames()) == 1 and files() < 20, "all to be closed")
    """)


EACH_WAY_TO_CALL = """
    async def get():
        async with library.AsyncClient(address) as client:
            return await client.get("absent")
    for call in (
        lambda: library.Client(address).get("absent"),
        lambda: asyncio.run(get()),
        lambda: by_hand(library.AsyncClient(address).get("absent")),
    ):
        try:
            print(call())
        except RuntimeError as error:
            print(error)
"""
PATCHES = {"gevent.monkey": "patch_all", "eventlet": "monkey_patch"}


@pytest.mark.parametrize("module", PATCHES)
def test_with_green_threads_an_operation_raises_and_does_not_hang(run, module):
    lines = run(EACH_WAY_TO_CALL, first_line=patching(module))
    assert ["use Client and AsyncClient in a process" in line for line in lines] == [True] * 3


@pytest.mark.parametrize("module", PATCHES)
def test_with_green_sockets_and_real_threads_a_client_works(run, module):
    assert run(EACH_WAY_TO_CALL, first_line=patching(module, "thread=False")) == ["None"] * 3


def patching(module, arguments=""):
    package = module.partition(".")[0]
    if not find_spec(package):
        pytest.skip(f"needs {package} of requirements-dev.txt")
    return f"import {module}; {module}.{PATCHES[module]}({arguments})"


def test_a_name_of_the_hosts_file_is_found_beside_a_silent_name_server(run, network, tmp_path):
    files = {"hosts": "127.0.0.1 store\n", "resolv.conf": "nameserver 127.0.0.1\n"}
    command = [*network.host().enter]
    for name, text in files.items():
        (tmp_path / name).write_text(text)
        command += with_file(tmp_path / name, f"/etc/{name}")
    program = """
        import contextlib, select, socket
        name_server = socket.socket(type=socket.SOCK_DGRAM)
        name_server.bind(("127.0.0.1", 53))
        listener = socket.create_server(("127.0.0.1", 5000))
        with library.Client("store:5000", timeout=2) as client:
            with contextlib.suppress(ConnectionError):
                client.get("key")
        print(select.select([listener, name_server], [], [], 0)[0] == [listener])
    """
    assert run(program, interpreter=(*command, sys.executable)) == ["True"]
