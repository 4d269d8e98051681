"""A server that is left over from a larger cluster, and keeps calling the servers of this one.

None of them may exit for it (`Cluster.exited`), and each warns of it with its address.
"""

import copy

from labtools.catalog import ROOT
from tests.lab06.sim_core.properties import Properties
from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.sim_servers.disk import Disk
from tests.lab06.sim_servers.server import Process
from tests.support.harness import load

Standing = load(ROOT / "lab06_raft/network/setups.py").Standing
ADDRESS = "leftover"


def leave_one(cluster: Cluster, member: int) -> None:
    """Start a stranger with this id. The cluster may have that id too, at another address."""
    size = len(cluster.addresses) + 2
    earlier = copy.copy(cluster)  # with the same world and network
    earlier.addresses = {other: f"server-{other}" for other in range(size)} | {member: ADDRESS}
    earlier.setups = {member: (size, cluster.pick(True, False))}
    earlier.disks = {member: Disk(cluster.random, 0.0)}
    earlier.properties = Properties()
    earlier.on_step = []
    stranger = Process(earlier, member)
    cluster.strangers.append(stranger)

    def have_served() -> None:
        stranger.node.checks._setups._standing = lambda: Standing.SERVES

    stranger.loop.call_soon(have_served)


def perhaps_leave_one(cluster: Cluster) -> None:
    if cluster.random.random() < 0.2:
        last = len(cluster.addresses) + 1
        leave_one(cluster, cluster.pick(last, cluster.pick(*cluster.addresses)))
