"""Lab 6 without --data-dir: what survives restarts, in which a server forgets everything."""

import pytest

from labtools.common.waiting import pass_time, wait_until
from tests.lab06.sim_servers import restarts
from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.sim_servers.network import Line, server
from tests.lab06.sim_servers.scenes import followers, led
from tests.lab06.test_lasting_faults import is_written
from tests.lab06.test_simulated_servers import lose
from tests.support.marks import next_stage, seeds

# Real servers


def all_have(cluster, key):
    """Return the values of a key, once all servers have a later write."""
    cluster.write("last", "1")
    wait_until(lambda: all(cluster.value(member, "last") for member in range(3)), "the last write")
    return [cluster.value(member, key) for member in range(3)]


@next_stage
def test_a_write_survives_one_restart_while_the_only_other_copy_is_silent(start):
    cluster = start(3)
    leader, (behind, restarted) = cluster.roles()
    cluster.servers[behind].pause()
    pass_time(1.0)  # until the leader's calls no longer wait in its socket
    cluster.write("city", "Kazan", through=[leader, restarted])
    cluster.servers[leader].pause()
    cluster.servers[restarted].kill()
    cluster.start(restarted)
    cluster.servers[behind].resume()
    waiting = f"waiting for server {leader},"
    wait_until(lambda: waiting in cluster.servers[restarted].err, "a line on stderr")
    wait_until(lambda: waiting in cluster.servers[behind].err, "a line of the other server")
    assert not cluster.setval(behind, "city", "Perm")
    assert cluster.getval(restarted, "city") is None  # no answer, rather than "no value"
    cluster.servers[leader].resume()
    assert all_have(cluster, "city") == ["Kazan"] * 3


@next_stage
def test_a_server_that_meets_a_new_history_says_so_and_starts_over(start):
    cluster = start(3)
    cluster.roles()
    cluster.write("city", "Kazan")
    wait_until(lambda: cluster.value(2, "city"))
    cluster.servers[2].pause()
    for member in 0, 1:
        cluster.servers[member].kill()
    for member in 0, 1:
        cluster.start(member)
    cluster.write("river", "Kama", through=[0, 1])
    cluster.servers[2].resume()
    assert all_have(cluster, "city") == [None] * 3
    assert all_have(cluster, "river") == ["Kama"] * 3
    assert "drops its values and starts over" in cluster.servers[2].err


@next_stage
def test_two_stops_and_one_start_leave_a_cluster_with_its_values(start):
    cluster = start(3)
    cluster.roles()
    cluster.write("city", "Kazan")
    wait_until(lambda: cluster.value(2, "city"))
    for member in 0, 1:
        cluster.servers[member].kill()
    restarted = cluster.start(0)
    cluster.write("river", "Kama", through=[0, 2])
    wait_until(lambda: cluster.value(0, "city") == "Kazan")
    assert restarted.lines[1] == "I am a follower. Term: 0"


# In virtual time


def restart(cluster, *members):
    for member in members:
        cluster.kill(member)
    cluster.advance(restarts.SHORTEST_RESTART)
    for member in members:
        cluster.start(member)


@pytest.mark.parametrize("delay", [0.001, 0.06])
@pytest.mark.parametrize("seed", seeds(5))
def test_a_write_survives_the_restart_of_all_but_one_server(seed, delay):
    with led(seed, has_disks=False) as (cluster, leader):
        assert is_written(cluster, leader)
        cluster.wait(cluster.agreed, 1.0, "no agreement")
        cluster.network.line = Line(delay=(0.0005, delay))
        restart(
            cluster, *cluster.random.sample(list(cluster.addresses), len(cluster.addresses) - 1)
        )
        cluster.wait(cluster.agreed, 10.0, "no agreement")
        assert "a" in cluster.processes[0].raft.values
        assert not any("starts over" in line for line in cluster.complaints)


@pytest.mark.parametrize("seed", seeds(5))
def test_a_follower_that_restarts_deposes_no_leader_and_warns_of_nothing(seed):
    with led(seed, has_disks=False) as (cluster, leader):
        restart(cluster, followers(cluster, leader)[0].member)
        cluster.wait(cluster.agreed, 0.5, "it has not caught up")
        assert (list(cluster.leaders.values()), cluster.complaints) == ([leader], [])


@pytest.mark.parametrize("seed", seeds(5))
def test_a_restarted_follower_waits_for_a_silent_one_until_that_is_stopped(seed):
    """The two may have deposed the leader before the restart."""
    with led(seed, size=3, has_disks=False) as (cluster, leader):
        silent, restarted = (process.member for process in followers(cluster, leader))
        cluster.processes[silent].loop.pause()
        restart(cluster, restarted)
        cluster.advance(5.0)
        waiting = cluster.processes[restarted]
        assert (waiting.raft.leader_id, waiting.raft.log.last_index) == (leader, 0)
        (warning,) = waiting.warnings
        assert warning.startswith(f"waiting for server {silent},")
        cluster.kill(silent)
        cluster.advance(1.0)
        assert is_written(cluster, leader)


@pytest.mark.parametrize("seed", seeds(5))
def test_servers_that_restart_one_after_the_other_wait_for_a_silent_leader(seed):
    with led(seed, size=3, has_disks=False) as (cluster, leader):
        assert is_written(cluster, leader)
        cluster.processes[leader].loop.pause()
        for process in followers(cluster, leader):
            restart(cluster, process.member)
            cluster.advance(5.0)
        assert all(process.warnings for process in followers(cluster, leader))
        cluster.end_faults()
        cluster.wait(cluster.agreed, 5.0, "no agreement")
        assert "a" in cluster.processes[0].raft.values


@pytest.mark.parametrize("fault, seconds", [("kill", 0.7), ("stop", 6.0)])
@pytest.mark.parametrize("seed", seeds(5))
def test_a_first_start_needs_only_a_majority(seed, fault, seconds):
    cluster = Cluster(seed, size=3, has_disks=False)
    with cluster.simulated():
        cluster.begin(clients=1, until=0.0)
        cluster.advance(0.01)
        lose(cluster, 2, fault)
        cluster.wait(lambda: bool(cluster.leaders), seconds, "no leader")
        assert cluster.complaints == []


@next_stage
def test_every_seed_with_restarts_keeps_its_promise():
    assert [found for seed in range(30) if (found := restarts.violation(seed))] == []


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:coroutine .* never awaited")  # A failed run stops midway.
@pytest.mark.parametrize(
    "method, broken",
    [
        ("_knows_terms", lambda guard, leader: True),
        ("_knows_of_entries", property(lambda guard: False, lambda guard, value: None)),
        ("_start_over", lambda guard, peer, now: None),
    ],
)
def test_the_seeds_notice_a_guard_that_lacks_a_rule(monkeypatch, method, broken):
    monkeypatch.setattr(server.MemoryGuard, method, broken, raising=False)
    assert any(map(restarts.violation, range(100)))
