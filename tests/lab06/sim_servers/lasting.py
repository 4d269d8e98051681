"""Faults that stay. Without any help, the healthy majority must soon serve as if there were none.

Each fault is a function of the cluster and of its victims, which are a minority.
"""

import itertools

from tests.lab06.sim_core.properties import Violation
from tests.lab06.sim_servers.cluster import TO_ELECT, Cluster
from tests.lab06.sim_servers.network import Detour

FIREWALL_DELAYS = 0.001, 1.5  # s until a call fails: the firewall rejects it, or drops its packets
SETTLING = 10.0  # s in which the servers must find out what is wrong
CALM = 1.5  # s after that in which there may be no election


def die(cluster: Cluster, victims: list[int]) -> None:
    for victim in victims:
        cluster.kill(victim)


def hang(cluster: Cluster, victims: list[int]) -> None:
    for victim in victims:
        cluster.processes[victim].loop.pause()


def take_no_calls(cluster: Cluster, victims: list[int]) -> None:
    for victim in victims:
        cluster.network.firewalls[cluster.addresses[victim]] = cluster.pick(*FIREWALL_DELAYS)


def lose_their_address(cluster: Cluster, victims: list[int]) -> None:
    """All calls for the victims reach a healthy server, while their own calls go on."""
    heir = cluster.pick(*_healthy(cluster, victims))
    for caller, victim in itertools.product(cluster.addresses, victims):
        pair = cluster.addresses[caller], cluster.addresses[victim]
        cluster.network.detours[pair] = Detour(cluster.addresses[heir])


def die_as_others_swap_addresses(cluster: Cluster, victims: list[int]) -> None:
    """Two healthy servers swap their IP addresses. Only new channels know the new ones."""
    die(cluster, victims)
    pair = cluster.random.sample(_healthy(cluster, victims), 2)
    first, second = (cluster.addresses[member] for member in pair)
    for caller in cluster.addresses.values():
        cluster.network.detours[caller, first] = Detour(second, cluster.world.now)
        cluster.network.detours[caller, second] = Detour(first, cluster.world.now)


FAULTS = die, hang, take_no_calls, lose_their_address, die_as_others_swap_addresses


def endure(cluster: Cluster, fault) -> None:
    """Let a fault befall a calm cluster; raise Violation unless the healthy servers go on."""
    members = list(cluster.addresses)
    victims = cluster.random.sample(members, cluster.random.randint(1, len(members) // 2))
    (leader,) = (member for member, process in cluster.processes.items() if process.leads)
    if leader not in victims and cluster.random.random() < 0.5:
        victims[0] = leader
    what = f"while the servers {victims} {fault.__name__.replace('_', ' ')}"
    fault(cluster, victims)
    cluster.advance(cluster.plus(SETTLING, TO_ELECT))
    leaders = dict(cluster.leaders)
    client = cluster.clients[0]
    for member in _healthy(cluster, victims):
        timeout = cluster.plus(0.5, 4)
        writing = client.write("own", timeout, client.stubs[member], is_small=cluster.is_spread_out)
        write = cluster.world.outside.create_task(writing)
        cluster.wait(write.done, timeout, f"no answer of server {member} {what}")
        if write.result() is None:
            raise Violation(f"Liveness: no write at server {member} {what}")
    cluster.advance(CALM)
    if cluster.leaders != leaders:
        raise Violation(f"Liveness: elections go on {what}")


def _healthy(cluster: Cluster, victims: list[int]) -> list[int]:
    return [member for member in cluster.addresses if member not in victims]
