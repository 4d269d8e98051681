"""Lab 6 in virtual time: calls that reach the wrong server or none, and faults that stay."""

import pytest

from tests.lab06.sim_servers import lasting
from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.sim_servers.network import NO_CONNECTION, Detour
from tests.lab06.sim_servers.scenes import followers, led
from tests.lab06.test_simulated_servers import writes
from tests.support.marks import next_stage, seeds
from tests.support.releases import run_on_labs_of

FAULTS = {fault.__name__: fault for fault in lasting.FAULTS}
WITHOUT_CHECKS = "ba208116"
WITH_SILENT_CHECKS = "5be9efe4"  # Its checks hold heartbeats back, and restart no timer.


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


@pytest.mark.parametrize("seed", seeds(10))
def test_a_follower_that_returns_on_a_slow_line_deposes_no_leader(seed):
    """The leader's check takes two round trips, and so outlasts many an election timeout."""
    with led(seed) as (cluster, leader):
        cluster.network.line.delay = 0.04, 0.04
        for _ in range(10):
            follower = cluster.pick(*followers(cluster, leader))
            if cluster.pick(True, False):
                cluster.kill(follower.member)
                cluster.advance(cluster.random.uniform(0.1, 1))
                cluster.start(follower.member)
            else:
                follower.loop.call_soon(follower.node.suspend, cluster.random.uniform(0.2, 1))
            cluster.advance(2.0)
            assert list(cluster.leaders.values()) == [leader], "the leader is deposed"


@pytest.mark.parametrize("seed", seeds(10))
def test_a_leader_whose_checks_arrive_but_whose_heartbeats_fail_is_replaced(seed):
    """After each failed heartbeat it checks the follower anew, many times per election timeout."""
    with led(seed) as (cluster, leader):
        carry = cluster.network.carry

        def fail_heartbeats(call):
            if call.source == cluster.addresses[leader] and not call.path.endswith("Status"):
                call.fail(*NO_CONNECTION)
            else:
                carry(call)

        cluster.network.carry = fail_heartbeats
        cluster.wait(lambda: len(cluster.leaders) > 1, 1.5, "no other leader")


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


@pytest.mark.slow
def test_a_follower_deposes_the_leader_if_checks_restart_no_timer(tmp_path):
    scene = "tests.test_a_follower_that_returns_on_a_slow_line_deposes_no_leader(seed)"
    done = run_on_labs_of(WITH_SILENT_CHECKS, tmp_path, "-c", ON_A_RELEASE.format(scene))
    assert "the leader is deposed" in done.stderr.splitlines()[-1]
