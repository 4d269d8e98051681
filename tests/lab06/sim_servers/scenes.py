"""The beginning of a test with a single fault: a cluster that has elected its leader."""

import contextlib

from tests.lab06.sim_servers.cluster import Cluster


@contextlib.contextmanager
def led(seed: int, size: int = 0, has_disks: bool = True, **limits):
    """Yield a cluster with a leader that all follow, and the leader's id."""
    cluster = Cluster(seed, size, has_disks)
    cluster.limits = cluster.limits._replace(waiting_entries=100, **limits)
    with cluster.simulated():
        cluster.begin(clients=6, until=0.0)
        cluster.wait(cluster.agreed, 3.0, "no leader")
        (leader,) = (member for member, process in cluster.processes.items() if process.leads)
        yield cluster, leader


def followers(cluster: Cluster, leader: int) -> list:
    return [process for member, process in cluster.processes.items() if member != leader]
