"""Labs 5 and 6 under overload: three servers on a crowded core, and few or many piped clients."""

import secrets
import time
from collections.abc import Iterator
from functools import partial

from labtools.common.processes import spawning
from labtools.common.waiting import pass_time
from tests.benchmarks.measure import Goal, Row, one_core
from tests.benchmarks.processes import folder, watching
from tests.lab05.ring import Ring
from tests.lab06.cluster import Cluster

_FEW = 2  # clients, each with --pipeline
_MANY = 20
_WRITES = 3000  # of all clients together
_SPINNERS = 15  # processes that share the servers' core
_LONGEST = 30.0  # s after which a round ends, with the writes that are acknowledged by then
# A spinner also ends if the benchmark is killed.
_SPIN = """import os
parent = os.getppid()
print("spinning", flush=True)
while os.getppid() == parent:
    sum(range(100_000))
"""
_CLIENTS = {5: ("lab05_chord/Client.py", "save"), 6: ("lab06_raft/client.py", "setval")}


def rows(lab: int) -> Iterator[Row]:
    few = f"ours, {_FEW} clients"
    contestants = {"ours": partial(_rate, lab, _MANY), few: partial(_rate, lab, _FEW)}
    what = f"acknowledged writes under overload, {_MANY} clients"
    yield Row(lab, what, "1/s", "higher", contestants, [Goal(few, 0.8)], rounds=3)


def _rate(lab: int, count: int) -> float:
    """Return the acknowledged writes a second of so many clients, with new servers."""
    script, verb = _CLIENTS[lab]
    with folder() as place, spawning() as spawn:
        with one_core():
            if lab == 5:
                servers = Ring(spawn, 3).nodes
                port = servers[0].port
            else:
                cluster = Cluster(spawn, place, 3)
                servers = cluster.servers
                port = cluster.ports[cluster.leader()]
        with one_core(min):
            clients = [spawn(script, "--pipeline") for _ in range(count)]
        for client in clients:
            client.write(f"connect 127.0.0.1:{port}\nhelp\n")
            client.expect("commands")
        (place / "spin.py").write_text(_SPIN)
        with one_core():
            spinners = [spawn(place / "spin.py") for _ in range(_SPINNERS)]
            for spinner in spinners:
                spinner.expect("spinning")
        begun = time.perf_counter()
        for client in clients:
            keys = (secrets.token_hex(8) for _ in range(_WRITES // count))
            client.write("".join(f"{verb} {key} x\n" for key in keys))
            client.close_stdin()
        deadline = begun + _LONGEST
        # Elections and refused writes belong to overload; a crash does not.
        with watching(servers):
            while any(client.running for client in clients) and time.perf_counter() < deadline:
                pass_time(0.05)
        done = sum(client.out.count("True") for client in clients)
        return max(done, 1) / (time.perf_counter() - begun)  # A ratio divides by it.
