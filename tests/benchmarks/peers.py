"""Programs around Python libraries from PyPI, to compare the labs with.

python3 peers.py tftpy-server FOLDER
python3 peers.py tftpy-client PORT BLKSIZE FILE NAME
python3 peers.py kademlia-node PORT OTHER-PORT...
python3 peers.py pysyncobj-node FOLDER PORT OTHER-PORT...
"""

import logging
import sys
import threading
import time

HOST = "127.0.0.1"


def tftpy_server(folder: str) -> None:
    import tftpy

    logging.disable()
    server = tftpy.TftpServer(folder)
    threading.Thread(target=server.listen, args=(HOST, 0), daemon=True).start()
    server.is_running.wait()
    print(f"Listening on {HOST}:{server.listenport}", flush=True)
    threading.Event().wait()


def tftpy_client(port: str, blksize: str, path: str, name: str) -> None:
    import tftpy

    logging.disable()
    client = tftpy.TftpClient(HOST, int(port), {"blksize": int(blksize)})
    begun = time.perf_counter()
    client.upload(name, path)
    print(f"in {time.perf_counter() - begun:.6f} s", flush=True)


def py3tftp_server(port: str) -> None:
    """Serve the working directory."""
    from py3tftp.__main__ import main

    sys.argv[1:] = ["--host", HOST, "--port", port]
    main()


def kademlia_node(port: str, *others: str) -> None:
    """Run a node; take the commands `join`, `save FIRST COUNT` and `get FIRST COUNT` from stdin."""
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
            first, count = map(int, arguments)
            for i in range(first, first + count):
                while not await carry_out(server, command, f"set {i}"):
                    await join(server)  # on a busy machine it may lose all its neighbours
            print("done", flush=True)

    async def join(server: Server) -> None:
        await server.bootstrap([(HOST, int(other)) for other in others])

    async def carry_out(server: Server, command: str, key: str) -> bool:
        if command == "get":
            return await server.get(key) == "x"
        try:
            return await server.set(key, "x")
        except ValueError:  # of max(), when none of the neighbours that it knows has answered
            return False

    asyncio.run(serve())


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

    store = pysyncobj_store(*arguments)
    for line in sys.stdin:
        count, threads = map(int, line.split()[:2])
        # With only one follower it would have less work than our cluster.
        if not (store._isLeader() and all(map(store.isNodeConnected, store.otherNodes))):
            print("not the leader", flush=True)
            continue
        begun = time.perf_counter()
        with ThreadPoolExecutor(threads) as pool:
            shares = [range(first, count, threads) for first in range(threads)]
            list(pool.map(swap if "cas" in line else write, shares))
        print(f"in {time.perf_counter() - begun:.6f} s", flush=True)


PROGRAMS = {
    "pysyncobj-node": pysyncobj_node,
    "kademlia-node": kademlia_node,
    "tftpy-server": tftpy_server,
    "tftpy-client": tftpy_client,
    "py3tftp-server": py3tftp_server,
}

if __name__ == "__main__":
    program, *arguments = sys.argv[1:]
    PROGRAMS[program](*arguments)
