"""Programs around Python libraries from PyPI, to compare the labs with.

python3 peers.py tftpy-server FOLDER
python3 peers.py tftpy-client PORT BLKSIZE FILE NAME
python3 peers.py kademlia-node PORT OTHER-PORT...
python3 peers.py pysyncobj-node FOLDER PORT OTHER-PORT...

A program ends at its first failure and says why, since a retry would count as its time.
"""

import logging
import os
import sys
import threading
import time

HOST = "127.0.0.1"


class ExitOnWarning(logging.Handler):
    """Ends the process. Only its log tells that a library has waited for a timeout and gone on."""

    def emit(self, record: logging.LogRecord) -> None:
        print(record.getMessage(), file=sys.stderr, flush=True)
        os._exit(1)  # sys.exit would end only the thread or the callback that logs


def exit_on_warning() -> None:
    logging.basicConfig(level=logging.WARNING, handlers=[ExitOnWarning()])


def tftpy_server(folder: str) -> None:
    import tftpy

    exit_on_warning()
    server = tftpy.TftpServer(folder)
    threading.Thread(target=server.listen, args=(HOST, 0), daemon=True).start()
    server.is_running.wait()
    print(f"Listening on {HOST}:{server.listenport}", flush=True)
    threading.Event().wait()


def tftpy_client(port: str, blksize: str, path: str, name: str) -> None:
    import tftpy

    exit_on_warning()
    client = tftpy.TftpClient(HOST, int(port), {"blksize": int(blksize)})
    begun = time.perf_counter()
    client.upload(name, path)
    print(f"in {time.perf_counter() - begun:.6f} s", flush=True)


def kademlia_node(port: str, *others: str) -> None:
    """Run a node, and take commands from stdin.

    They are `join`, `save FIRST COUNT`, `get FIRST COUNT` and `load COUNT IN-FLIGHT`.
    """
    import asyncio

    from kademlia.network import Server

    async def serve() -> None:
        server = Server(ksize=3)
        await server.listen(int(port), interface=HOST)
        print(f"Listening on {HOST}:{port}", flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            command, *arguments = line.split()
            if command == "join":
                await join(server)
                print("joined", flush=True)
                continue
            if command == "load":
                begun = time.perf_counter()
                await kademlia_load(server, *map(int, arguments))
                print(f"in {time.perf_counter() - begun:.6f} s", flush=True)
                continue
            first, count = map(int, arguments)
            for i in range(first, first + count):
                await kademlia_operation(server, command, f"set {i}")
            print("done", flush=True)

    async def join(server: Server) -> None:
        await server.bootstrap([(HOST, int(other)) for other in others])

    exit_on_warning()
    asyncio.run(serve())


async def kademlia_operation(server, command: str, key: str) -> None:
    if command == "get":
        value = await server.get(key)
        assert value == "x", f"the get of {key!r} returned {value!r}"
    else:
        is_stored = await server.set(key, "x")
        assert is_stored, f"no node has stored {key!r}"


async def kademlia_load(server, count: int, in_flight: int) -> None:
    """Save so many random keys, and so many of them at a time."""
    import asyncio

    async def caller(first: int) -> None:
        for _ in range(first, count, in_flight):
            await kademlia_operation(server, "save", os.urandom(8).hex())

    await asyncio.gather(*map(caller, range(in_flight)))


def pysyncobj_store(folder: str, port: str, *others: str):
    """Start a server, which keeps a journal in the folder unless that is ""."""
    from pysyncobj import SyncObj, SyncObjConf, replicated

    class Store(SyncObj):
        def __init__(self):
            # The times of lab 6; entries go out at once.
            conf = SyncObjConf(
                raftMinTimeout=0.15,
                raftMaxTimeout=0.3,
                appendEntriesPeriod=0.0499,
                appendEntriesUseBatch=False,
                journalFile=f"{folder}/{port}.journal" if folder else None,
                fullDumpFile=f"{folder}/{port}.dump" if folder else None,
            )
            super().__init__(f"{HOST}:{port}", [f"{HOST}:{other}" for other in others], conf)
            self.values = {}

        @replicated
        def set(self, key, value):
            self.values[key] = value

        @replicated
        def compare_and_set(self, key, expected, value):
            if swapped := self.values.get(key) == expected:
                self.values[key] = value
            return swapped

    return Store()


def pysyncobj_node(*arguments: str) -> None:
    """Run a server; for each line COUNT THREADS [cas] of stdin, the leader writes COUNT values."""
    from concurrent.futures import ThreadPoolExecutor

    def write(numbers: range) -> None:
        for i in numbers:
            store.set(f"key{i % 100}", f"{i}", sync=True, timeout=5)

    def swap(numbers: range) -> None:
        key = f"own{numbers[0]}"
        for i in numbers:
            assert store.compare_and_set(key, store.values.get(key), f"{i}", sync=True, timeout=5)

    def leads_all() -> bool:
        # With only one follower it would have less work than our cluster.
        return store._isLeader() and all(map(store.isNodeConnected, store.otherNodes))

    store = pysyncobj_store(*arguments)
    for line in sys.stdin:
        count, threads = map(int, line.split()[:2])
        term = store.raftCurrentTerm
        if not leads_all():
            print("not the leader", flush=True)
            continue
        begun = time.perf_counter()
        with ThreadPoolExecutor(threads) as pool:
            shares = [range(first, count, threads) for first in range(threads)]
            list(pool.map(swap if "cas" in line else write, shares))
        seconds = time.perf_counter() - begun
        assert store.raftCurrentTerm == term, "there was an election during the writes"
        assert leads_all(), "the leader has lost a follower during the writes"
        print(f"in {seconds:.6f} s", flush=True)


PROGRAMS = {
    "pysyncobj-node": pysyncobj_node,
    "kademlia-node": kademlia_node,
    "tftpy-server": tftpy_server,
    "tftpy-client": tftpy_client,
}

if __name__ == "__main__":
    program, *arguments = sys.argv[1:]
    PROGRAMS[program](*arguments)
