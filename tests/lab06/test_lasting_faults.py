"""Lab 6 in virtual time: calls that reach the wrong server or none, and faults that stay."""

import pytest

from tests.lab06.sim_servers import lasting
from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.sim_servers.network import Detour
from tests.lab06.sim_servers.scenes import followers, led
from tests.lab06.test_simulated_servers import writes
from tests.support.marks import next_stage, seeds
from tests.support.releases import run_on_labs_of

FAULTS = {fault.__name__: fault for fault in lasting.FAULTS}
WITHOUT_CHECKS = "ba208116"


def endure(name, seed):
    with led(seed) as (cluster, _):
        lasting.endure(cluster, FAULTS[name])


@pytest.mark.parametrize("name", FAULTS)
@pytest.mark.parametrize("seed", seeds(10))
def test_the_healthy_majority_goes_on_while_a_minority_stays_at_fault(seed, name):
    endure(name, seed)


@pytest.mark.parametrize("seed", seeds(10))
def test_a_server_that_gets_the_calls_for_others_is_not_counted_for_them(seed):
    with led(seed, size=5) as (cluster, leader):
        heir, *others = (process.member for process in followers(cluster, leader))
        for other in others:
            cluster.kill(other)
            pair = cluster.addresses[leader], cluster.addresses[other]
            cluster.network.detours[pair] = Detour(cluster.addresses[heir])
        (write,) = writes(cluster, leader, "a")
        cluster.advance(3.0)
        assert not (write.done() and write.result()), "two of five have acknowledged a write"
        assert sum("answers there" in line for line in cluster.complaints) == len(others)


def behind_firewall(cluster, member):
    cluster.network.firewalls[cluster.addresses[member]] = cluster.pick(*lasting.FIREWALL_DELAYS)


def is_written(cluster, member):
    (write,) = writes(cluster, member, "a")
    cluster.wait(write.done, 20.0, "no answer")
    return write.result() is not None


@pytest.mark.parametrize("seed", seeds(10))
def test_a_server_that_cannot_be_called_leads_only_while_a_majority_needs_it(seed):
    cluster = Cluster(seed, size=3)
    behind_firewall(cluster, 2)
    with cluster.simulated():
        cluster.begin(clients=1, until=0.0)
        cluster.kill(1)
        # Server 0 raises its own term in vain, so this can take many elections.
        cluster.wait(lambda: cluster.processes[2].leads, 60.0, "no leader")
        assert is_written(cluster, 2)
        cluster.start(1)
        cluster.advance(5.0)
        assert not cluster.processes[2].leads and is_written(cluster, 0) and is_written(cluster, 1)
        cluster.end_faults()
        cluster.wait(cluster.agreed, 3.0, "it has not caught up")


@pytest.mark.parametrize("seed", seeds(10))
def test_a_server_that_cannot_be_called_leads_if_the_others_cannot_call_each_other(seed):
    cluster = Cluster(seed, size=3)
    behind_firewall(cluster, 2)
    cluster.network.cut |= {("server-0", "server-1"), ("server-1", "server-0")}
    with cluster.simulated():
        cluster.begin(clients=1, until=0.0)
        cluster.wait(lambda: cluster.processes[2].leads, 60.0, "no leader")
        assert is_written(cluster, 2)


@pytest.mark.parametrize("seed", seeds(10))
def test_a_server_that_starts_behind_a_firewall_deposes_no_leader(seed):
    with led(seed) as (cluster, leader):
        member = followers(cluster, leader)[0].member
        cluster.kill(member)
        behind_firewall(cluster, member)
        cluster.start(member)
        cluster.advance(10.0)
        assert list(cluster.leaders.values()) == [leader]
        peers = len(cluster.addresses) - 1
        assert sum("cannot call this server" in line for line in cluster.complaints) == peers
        assert sum("cannot be called" in line for line in cluster.complaints) == peers


@next_stage
@pytest.mark.parametrize("seed", range(5))
def test_restarts_and_pauses_cause_no_warning(seed):
    with led(seed) as (cluster, _):
        for _ in range(10):
            member = cluster.pick(*cluster.addresses)
            if cluster.pick(True, False):
                cluster.kill(member)
            else:
                cluster.processes[member].loop.pause()
            cluster.advance(cluster.random.uniform(0, 2))
            cluster.end_faults()
            cluster.wait(cluster.agreed, 3.0, "no agreement")
        assert cluster.complaints == []


ON_A_RELEASE = """
from tests.lab06 import test_lasting_faults as tests
for seed in range(10):
    {}
"""
UNDER_A_LASTING_FAULT = "Violation: Liveness"


@pytest.mark.slow
@pytest.mark.parametrize(
    "scene, finding",
    [
        (
            "tests.test_a_server_that_gets_the_calls_for_others_is_not_counted_for_them(seed)",
            "two of five have acknowledged a write",
        ),
        ("tests.endure('take_no_calls', seed)", UNDER_A_LASTING_FAULT),
        ("tests.endure('lose_their_address', seed)", UNDER_A_LASTING_FAULT),
        ("tests.endure('die_as_others_swap_addresses', seed)", UNDER_A_LASTING_FAULT),
    ],
)
def test_servers_that_trust_every_address_fail_under_these_faults(tmp_path, scene, finding):
    done = run_on_labs_of(WITHOUT_CHECKS, tmp_path, "-c", ON_A_RELEASE.format(scene))
    assert finding in done.stderr.splitlines()[-1]
