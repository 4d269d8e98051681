"""Lab 6 in virtual time: calls that reach the wrong server or none, and faults that stay."""

from functools import partial

import pytest

from labtools.catalog import ROOT
from tests.lab06.sim_servers import lasting
from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.sim_servers.network import NO_CONNECTION, Detour
from tests.lab06.sim_servers.scenes import followers, led
from tests.lab06.test_simulated_servers import writes
from tests.support.harness import load
from tests.support.seeds import seeds

checks = load(ROOT / "lab06_raft/network/checked_link.py")
FAULTS = {fault.__name__: fault for fault in lasting.FAULTS}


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


# These scenes must be able to fail.


def fail_at_some_seed(scene, finding):
    with pytest.raises(AssertionError, match=finding):
        for seed in range(10):
            scene(seed)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:coroutine .* never awaited")  # A failed run stops midway.
@pytest.mark.parametrize(
    "scene, finding",
    [
        (test_a_server_that_gets_the_calls_for_others_is_not_counted_for_them, "two of five"),
        (partial(endure, "take_no_calls"), "Liveness"),
        (partial(endure, "lose_their_address"), "Liveness"),
        (partial(endure, "die_as_others_swap_addresses"), "Liveness"),
    ],
)
def test_servers_that_trust_every_address_fail_under_these_faults(monkeypatch, scene, finding):
    def call_unchecked(link, *call, **options):
        return link._link.call(*call, **options)

    monkeypatch.setattr(checks.CheckedLink, "call", call_unchecked)
    monkeypatch.setattr(checks.CheckedLink, "begin_check", lambda link: None)
    fail_at_some_seed(scene, finding)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:coroutine .* never awaited")
def test_a_follower_deposes_the_leader_if_checks_restart_no_timer(monkeypatch):
    monkeypatch.setattr(checks.Trust, "is_leaders", lambda trust, check: False)
    scene = test_a_follower_that_returns_on_a_slow_line_deposes_no_leader
    fail_at_some_seed(scene, "the leader is deposed")
