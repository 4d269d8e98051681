"""Writes that a client library gets together: one gather in lab 5, and threads in lab 6.

Each is measured beside another author's library, and beside the latest release with its own
servers and its own client library. So the caller is a process of its own: library_user.py.
"""

import contextlib
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from labtools.catalog import ROOT
from labtools.common.processes import Script, spawning
from labtools.common.waiting import wait_until
from tests.benchmarks import store
from tests.benchmarks.callers import LIBRARY
from tests.benchmarks.clusters import KADEMLIA, kademlia_nodes, ours
from tests.benchmarks.measure import Contestant, Goal, Peer, Row, lazy_contestant
from tests.benchmarks.processes import earlier_release, watching
from tests.benchmarks.writes import CLIENTS, PySyncObj
from tests.lab05.ring import Ring, Rpc
from tests.lab06.cluster import SERVER
from tests.support.processes import running
from tests.support.releases import LATEST

USER = Path(__file__).with_name("library_user.py")
NODES = 3
SAVES = 10_000  # in a round
WRITES = 1600  # in a round, of all threads together
TIMEOUT = 120.0  # s for a round
RELEASE = "the latest release"
KADEMLIA_IN_FLIGHT = 64  # With all saves at once, its datagrams are lost and it times out.


def ring_rows() -> Iterator[Row]:
    with contextlib.ExitStack() as stack:
        contestants = ours_and_release(stack, start_ring)
        contestants[KADEMLIA] = Peer(stack, start_kademlia)
        what = f"one gather of {SAVES:,} saves, {NODES} nodes, {LIBRARY}"
        yield Row(5, what, "1/s", "higher", contestants, [Goal(RELEASE, 1.0), Goal(KADEMLIA, 1.0)])


def cluster_rows() -> Iterator[Row]:
    for on_disk in False, True:
        with contextlib.ExitStack() as stack:
            contestants = ours_and_release(stack, partial(start_cluster, on_disk=on_disk))
            contestants[store.PYSYNCOBJ] = Peer(stack, partial(start_pysyncobj, on_disk=on_disk))
            storage = "on disk" if on_disk else "in memory"
            what = f"committed writes, {CLIENTS} threads, {storage}, {LIBRARY}"
            goals = [Goal(RELEASE, 1.0), Goal(store.PYSYNCOBJ, 1.0)]
            yield Row(6, what, "1/s", "higher", contestants, goals, store.ROUNDS)


def ours_and_release(
    stack: contextlib.ExitStack, start: Callable[[contextlib.ExitStack, Path], Contestant]
) -> dict[str, Contestant]:
    """Return the two contestants that `start` makes of this tree and of the latest release."""
    our_round = lazy_contestant(stack, start, ROOT)
    release = Peer(stack, lambda servers: start(servers, earlier_release(LATEST)))
    return {"ours": our_round, RELEASE: release}


def start_ring(stack: contextlib.ExitStack, root: Path) -> Contestant:
    ring = Ring(stack.enter_context(spawning(root)), NODES)
    with contextlib.closing(Rpc()) as rpc:
        wait_until(lambda: rpc.is_whole(ring), "the ring to be whole")
    user = stack.enter_context(running(USER, "gather", root / "lab05_chord", ring.address))

    def measure_round() -> float:
        with watching(ring.nodes):
            return SAVES / seconds_of(user, f"{SAVES}")

    return measure_round


def start_kademlia(stack: contextlib.ExitStack) -> Contestant:
    nodes = kademlia_nodes(stack, NODES)

    def measure_round() -> float:
        with watching(nodes):
            return SAVES / seconds_of(nodes[0], f"load {SAVES} {KADEMLIA_IN_FLIGHT}")

    return measure_round


def start_cluster(stack: contextlib.ExitStack, root: Path, on_disk: bool) -> Contestant:
    options = ["--data-dir", "data"] if on_disk else []
    cluster = ours(stack, 3, *options, script=root / SERVER)
    addresses = [f"127.0.0.1:{port}" for port in cluster.ports]
    user = stack.enter_context(running(USER, "threads", root / "lab06_raft", *addresses))

    def measure_round() -> float:
        with cluster.undisturbed():
            return WRITES / seconds_of(user, f"{WRITES} {CLIENTS}")

    return measure_round


def start_pysyncobj(stack: contextlib.ExitStack, on_disk: bool) -> Contestant:
    return PySyncObj(stack, WRITES, journal=on_disk).rate


def seconds_of(user: Script, line: str) -> float:
    """Have a program do a round; return the time that it prints."""
    user.send(line)
    return float(user.expect(r"in ([\d.]+) s", TIMEOUT)[1])
