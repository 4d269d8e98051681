"""A program that writes through the client library in a lab's folder, which may be a release's.

python3 library_user.py gather FOLDER REGISTRY        saves random keys in a ring, all at once
python3 library_user.py threads FOLDER SERVER...      sets keys in a cluster, in threads

Each line of stdin is a round: `COUNT` for gather, and `COUNT THREADS` for threads. The program
prints how long the round's writes took. A new client has connected before the clock starts.
"""

import asyncio
import secrets
import sys
import time
from concurrent.futures import ThreadPoolExecutor


def gather(addresses: list[str], count: int) -> float:
    import chord_client

    keys = [secrets.token_hex(8) for _ in range(count)]

    async def load() -> float:
        async with chord_client.AsyncClient(*addresses) as ring:
            # These reach each owner, and the owners reach their replicas.
            await asyncio.gather(*(ring.save(secrets.token_hex(8), "x") for _ in range(100)))
            begun = time.perf_counter()
            are_saved = await asyncio.gather(*(ring.save(key, "x") for key in keys))
            seconds = time.perf_counter() - begun
        assert all(are_saved), "a save was refused"
        return seconds

    return asyncio.run(load())


def threads(addresses: list[str], count: int, thread_count: int) -> float:
    import raft_client

    def write(first: int) -> None:
        for number in range(first, count, thread_count):
            cluster.set(f"key{number % 100}", f"{number}")

    with raft_client.Client(*addresses) as cluster, ThreadPoolExecutor(thread_count) as pool:
        cluster.set("connect", "x")
        begun = time.perf_counter()
        list(pool.map(write, range(thread_count)))
        return time.perf_counter() - begun


if __name__ == "__main__":
    use, folder, *addresses = sys.argv[1:]
    sys.path.insert(0, folder)
    measure_round = {"gather": gather, "threads": threads}[use]
    for line in sys.stdin:
        seconds = measure_round(addresses, *map(int, line.split()))
        print(f"in {seconds:.6f} s", flush=True)
