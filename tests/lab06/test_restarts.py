"""Lab 6 without --data-dir: what survives restarts, in which a server forgets everything."""

from functools import partial

import pytest

from labtools.catalog import ROOT
from labtools.clients import raft_client
from labtools.common.ports import free_port
from labtools.common.waiting import pass_time, wait_until
from tests.lab06.cluster import ASSIGNED, CLIENT
from tests.lab06.sim_servers import restarts, survivor
from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.sim_servers.network import Line, messages
from tests.lab06.sim_servers.scenes import followers, led
from tests.lab06.test_follower_reads import answer_to
from tests.lab06.test_lasting_faults import is_written
from tests.lab06.test_simulated_servers import lose
from tests.support.harness import load
from tests.support.seeds import seeds

FIRST_START_WAIT = load(ROOT / "lab06_raft/core/caretaker.py").FIRST_START_WAIT

# Real servers


def all_have(cluster, key):
    """Return the values of a key, once all servers have a later write."""
    cluster.write("last", "1")
    wait_until(lambda: all(cluster.value(member, "last") for member in range(3)), "the last write")
    return [cluster.value(member, key) for member in range(3)]


def test_a_write_survives_one_restart_while_the_only_other_copy_is_silent(start):
    cluster = start(3, timeouts=ASSIGNED)
    leader, (behind, restarted) = cluster.roles()
    cluster.servers[behind].pause()
    pass_time(1.0)  # until the leader's calls no longer wait in its socket
    cluster.write("city", "Kazan", through=[leader, restarted])
    cluster.servers[leader].pause()
    cluster.servers[restarted].kill()
    cluster.start(restarted)
    cluster.servers[behind].resume()
    waiting = f"waiting for server {leader},"
    cluster.servers[behind].expect_err(waiting)
    assert cluster.leader(other_than=leader) == behind
    for member in behind, restarted:
        client = cluster.client(member)
        commands = "setval city Perm", "getval city", "delete city"
        for line in (f"connect 127.0.0.1 {cluster.ports[member]}", *commands, "quit"):
            client.send(line)
        client.wait()
        unavailable = f"The server 127.0.0.1:{cluster.ports[member]} is unavailable"
        assert client.lines[1:-1] == ["False", unavailable, unavailable]
        assert client.err.count(waiting) == len(commands)
    addresses = [f"127.0.0.1:{cluster.ports[member]}" for member in (behind, restarted, leader)]
    with raft_client.Client(*addresses, timeout=2) as store:
        # The outcome of a write is unknown if the timeout passes just during an attempt.
        errors = ConnectionError, raft_client.OutcomeUnknown
        for operation in partial(store.set, "city", "Perm"), partial(store.get, "city"):
            with pytest.raises(errors, match=waiting):
                operation()
    cluster.servers[leader].resume()
    assert all_have(cluster, "city") == ["Kazan"] * 3


def restart_beside(cluster, silence):
    """Store a key, silence server 2, and restart the others."""
    cluster.roles()
    cluster.write("city", "Kazan")
    wait_until(lambda: cluster.value(2, "city"))
    silence()
    for member in 0, 1:
        cluster.servers[member].kill()
    for member in 0, 1:
        cluster.start(member)


def test_restarted_servers_wait_for_a_paused_one_and_name_it(start):
    """Only the text of gRPC's error tells a paused server from a machine that is off."""
    cluster = start(3, timeouts=ASSIGNED)
    restart_beside(cluster, cluster.servers[2].pause)
    pass_time(FIRST_START_WAIT + 2.5)
    for member in 0, 1:
        client = cluster.client(member)
        for line in f"connect 127.0.0.1 {cluster.ports[member]}", "setval river Kama", "quit":
            client.send(line)
        client.wait()
        assert client.lines[1] == "False" and "is waiting for server 2," in client.err
    assert sum(" caretaker, term " in line for line in cluster.ask(0, "status")) == 1
    cluster.servers[2].resume()
    assert all_have(cluster, "city") == ["Kazan"] * 3


def test_the_last_server_with_the_values_shows_them_while_commands_wait(start):
    cluster = start(3, timeouts=ASSIGNED)
    cluster.write("city", "Kazan")
    leader, (silent, last) = cluster.roles()
    wait_until(lambda: cluster.value(last, "city"))
    cluster.servers[silent].pause()
    cluster.servers[leader].kill()
    cluster.servers[last].expect("The leader is dead")
    cluster.start(leader)
    wait_until(lambda: getattr(cluster.getval(last, "city"), "wait", ""), "a caretaker")
    survivor = f"127.0.0.1:{cluster.ports[last]}"
    client = cluster.spawn(CLIENT, "-c", f"connect {survivor}", "-c", "getval city", "-c", "list")
    assert client.wait() == 1
    assert client.lines[1:-1] == ["Kazan", "city Kazan"]
    assert client.err.count("may be stale") == client.err.count(f"for server {silent},") == 2
    with raft_client.Client(survivor) as store:
        assert store.list_at(survivor, uncommitted=True) == {"city": "Kazan"}
        with pytest.raises(ConnectionError, match="has got no entry"):
            store.list_at(f"127.0.0.1:{cluster.ports[leader]}")


def hide_server_2(cluster):
    """Pause it behind tunnels that have lost their far end, so that it shows no sign of life."""
    cluster.servers[2].pause()
    for caller in 0, 1:
        cluster.relays[caller, 2].server = "127.0.0.1", free_port()


def reveal_server_2(cluster):
    for caller in 0, 1:
        cluster.relays[caller, 2].server = cluster.address(2)
    cluster.servers[2].resume()


def test_a_server_that_meets_a_new_history_says_so_and_starts_over(start, relay):
    cluster = start(3, relay=relay, timeouts=ASSIGNED)
    restart_beside(cluster, partial(hide_server_2, cluster))
    cluster.write("river", "Kama", through=[0, 1])
    reveal_server_2(cluster)
    assert all_have(cluster, "city") == [None] * 3
    assert all_have(cluster, "river") == ["Kama"] * 3
    assert "drops its values and starts over" in cluster.servers[2].err


def test_a_history_without_a_write_gives_way_to_the_server_that_has_the_values(start, relay):
    cluster = start(3, relay=relay, timeouts=ASSIGNED)
    restart_beside(cluster, partial(hide_server_2, cluster))
    wait_until(lambda: cluster.getval(0, "city") is not None, "a new history")
    reveal_server_2(cluster)
    wait_until(lambda: all(cluster.value(member, "city") for member in range(3)), "the old value")
    assert not any("starts over" in server.err for server in cluster.servers)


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
        (caretaker,) = (process for process in followers(cluster, leader) if process.leads)
        assert caretaker.warnings[-1].startswith(f"waiting for server {leader},")
        cluster.end_faults()
        cluster.wait(cluster.agreed, 5.0, "no agreement")
        assert "a" in cluster.processes[0].raft.values


@pytest.mark.parametrize("fault, seconds", [("stopped", 0.0), ("off", 4.5)])
@pytest.mark.parametrize("seed", seeds(5))
def test_a_first_start_needs_only_a_majority(seed, fault, seconds):
    cluster = Cluster(seed, size=3, has_disks=False)
    with cluster.simulated():
        cluster.begin(clients=1, until=0.0)
        cluster.kill(2)
        if fault == "off":
            cluster.network.cut = {("server-0", "server-2"), ("server-1", "server-2")}
        cluster.wait(lambda: bool(cluster.leaders), 0.7, "no leader")
        cluster.advance(seconds + 0.1)
        assert is_written(cluster, 0)
        warnings = [line.partition(",")[0] for line in cluster.complaints]
        assert warnings == ["going on without server 2"] * (fault == "off")


@pytest.mark.parametrize("delay", [0.001, 0.02])
@pytest.mark.parametrize("seed", seeds(20))
def test_the_first_leader_of_an_ordinary_start_writes_in_its_own_term(seed, delay):
    cluster = Cluster(seed, has_disks=False)
    cluster.network.line = Line(delay=(0.0005, delay))
    with cluster.simulated():
        cluster.begin(clients=1, until=0.0)
        cluster.wait(cluster.agreed, 3.0, "no leader")
        cluster.advance(1.0)
        assert len(cluster.leaders) == 1


@pytest.mark.parametrize("seed", seeds(5))
def test_a_server_that_starts_late_elects_a_caretaker_beside_a_suspended_leader(seed):
    cluster = Cluster(seed, size=3, has_disks=False)
    with cluster.simulated():
        cluster.begin(clients=1, until=0.0)
        cluster.kill(2)
        cluster.advance(1.0)
        (leader,) = cluster.leaders.values()
        lose(cluster, leader, "stop")
        cluster.start(2)
        cluster.advance(10.0)
        assert list(cluster.leaders.values()) == [leader, 1 - leader]
        assert not is_written(cluster, 1 - leader)
        cluster.kill(leader)
        cluster.advance(1.5)
        assert is_written(cluster, 1 - leader)


def test_a_caretaker_does_not_deny_a_key_whose_commit_it_has_missed():
    with led(0, size=3, has_disks=False) as (cluster, leader):
        silent, last = followers(cluster, leader)
        silent.loop.pause()
        assert is_written(cluster, leader)
        restart(cluster, leader)
        cluster.advance(2.0)
        assert last.leads and "a" in last.keys
        assert answer_to(cluster, last.member, "GetVal", messages.GetValRequest(key="a")) is None


@pytest.mark.parametrize("event", dict.fromkeys(survivor.EVENTS))
@pytest.mark.parametrize("seed", seeds(5))
def test_a_server_at_the_longest_round_trip_keeps_the_values(seed, event):
    cluster = Cluster(seed, size=3, has_disks=False)
    cluster.spread_out(0.6)
    with cluster.simulated():
        survivor.run_with_a_survivor(cluster, event)


@pytest.mark.parametrize("batch", seeds(5))
def test_every_seed_with_restarts_keeps_its_promise(batch):
    eight_seeds = range(8 * batch, 8 * (batch + 1))
    assert [found for seed in eight_seeds if (found := restarts.violation(seed))] == []
