"""Lab 6's servers in virtual time: clients see one register, whatever befalls servers and disks."""

import subprocess
import sys

import pytest

from labtools.catalog import ROOT
from tests.lab06.sim_servers import clients
from tests.lab06.sim_servers.cluster import Cluster, replica
from tests.lab06.sim_servers.faults import run, violation
from tests.lab06.sim_servers.network import messages
from tests.lab06.sim_servers.scenes import followers, led
from tests.support.seeds import seeds


def history(seed: int) -> list:
    return [operation for client in run(seed).clients for operation in client.history]


@pytest.mark.slow
@pytest.mark.parametrize("first", range(20, 100, 20))  # the next test plays the first 20
def test_every_seed_keeps_all_properties_and_answers_as_one_register(first):
    assert [found for seed in range(first, first + 20) if (found := violation(seed))] == []


@pytest.mark.slow
def test_the_seeds_include_elections_snapshots_writes_and_confirmed_reads():
    leaders = compacted = writes = reads = 0
    for seed in range(20):
        cluster = run(seed)
        leaders += len(cluster.leaders)
        compacted += any(disk.load().snapshot.index for disk in cluster.disks.values())
        answers = [operation for client in cluster.clients for operation in client.history]
        writes += sum(op.kind == "write" and op.returned < float("inf") for op in answers)
        reads += sum(op.kind == "read" for op in answers)
    # A change of the code gives each seed another run, so these are well below the usual counts.
    assert leaders > 30 and compacted > 6 and writes > 100 and reads > 60


@pytest.mark.slow
def test_a_seed_replays_to_the_last_answer_in_another_process():
    code = "from tests.lab06.test_simulated_servers import history; print(history(3))"
    there = subprocess.run(
        [sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, timeout=60
    )
    assert there.stdout == f"{history(3)}\n"


def test_the_seeds_notice_a_batch_whose_commands_all_get_the_last_result(monkeypatch):
    def last_result(machine, client_id, sequence, result=replica.StateMachine.result):
        return result(machine, client_id, max(sequence, machine.sessions.get(client_id, 0)))

    monkeypatch.setattr(replica.StateMachine, "result", last_result)
    assert any("Linearizability" in (violation(seed) or "") for seed in range(20))


# Scenes: one fault at a time


def writes(cluster: Cluster, member: int, keys: str) -> list:
    """Let one client for each key set it at a server; return the tasks."""
    return [
        cluster.world.outside.create_task(client.write(key, 5.0, client.stubs[member]))
        for client, key in zip(cluster.clients, keys, strict=False)
    ]


def test_election_timeouts_are_spread_from_150_to_300_ms():
    timeouts = []
    for seed in range(20):
        cluster = Cluster(seed)
        with cluster.simulated():
            cluster.begin(clients=0, until=0.0)
            cluster.advance(0.001)
            timeouts += [process.raft.timer.timeout for process in cluster.processes.values()]
    assert 0.15 <= min(timeouts) < 0.17 and 0.28 < max(timeouts) <= 0.3


@pytest.mark.parametrize("seed", seeds(10))
def test_a_follower_that_stood_still_starts_no_election(seed):
    with led(seed) as (cluster, leader):
        for _ in range(4):
            follower = cluster.pick(*followers(cluster, leader))
            follower.loop.pause()
            cluster.advance(cluster.random.uniform(0.17, 0.33))
            follower.loop.go_on()
            cluster.advance(0.4)
        assert list(cluster.leaders.values()) == [leader]


@pytest.mark.parametrize("seed", seeds(5))
def test_a_follower_starts_no_election_when_its_suspension_ends(seed):
    with led(seed) as (cluster, leader):
        follower = cluster.pick(*followers(cluster, leader))
        lose(cluster, follower.member, "suspend")
        cluster.advance(3.0)
        assert cluster.agreed() and list(cluster.leaders.values()) == [leader]


@pytest.mark.parametrize("seed", seeds(5))
def test_a_follower_that_stood_still_for_long_waits_for_the_leaders_new_connection(seed):
    with led(seed) as (cluster, leader):
        follower = cluster.pick(*followers(cluster, leader))
        follower.loop.pause()
        cluster.advance(0.8)  # the leader has closed the old one
        follower.loop.go_on()
        cluster.advance(0.5)
        assert list(cluster.leaders.values()) == [leader]


@pytest.mark.parametrize("seed", seeds(5))
def test_a_follower_that_stood_still_briefly_replaces_a_dead_leader_soon(seed):
    with led(seed) as (cluster, leader):
        cluster.kill(leader)
        follower, *others = followers(cluster, leader)
        for other in others:
            other.loop.pause()
        cluster.advance(follower.raft.timer.ends_at - cluster.world.now - 0.01)
        follower.loop.pause()
        cluster.advance(0.04)  # its timer is 30 ms late
        follower.loop.go_on()
        cluster.advance(0.03)
        assert follower.raft.role.value == "follower"  # a heartbeat may wait in its socket
        cluster.advance(0.03)
        assert follower.raft.role.value == "candidate"


@pytest.mark.parametrize("seed", seeds(5))
def test_a_leader_that_stood_still_sends_its_heartbeats_at_once(seed):
    with led(seed) as (cluster, leader):
        cluster.processes[leader].loop.pause()
        cluster.advance(0.09)  # its timer is late, but no follower's has run out
        before = [follower.raft.timer.ends_at for follower in followers(cluster, leader)]
        cluster.processes[leader].loop.go_on()
        cluster.advance(0.002)  # a heartbeat takes 1 ms
        after = [follower.raft.timer.ends_at for follower in followers(cluster, leader)]
        assert all(new > old for old, new in zip(before, after, strict=True))
        assert list(cluster.leaders.values()) == [leader]


@pytest.mark.parametrize("seed", seeds(5))
def test_a_leader_whose_disk_is_slow_goes_on_leading(seed):
    with led(seed) as (cluster, leader):
        cluster.disks[leader].slowest = 0.5
        for _ in range(5):
            tasks = writes(cluster, leader, "abc")
            cluster.wait(lambda tasks=tasks: all(task.done() for task in tasks), 3.0, "no answer")
        assert list(cluster.leaders.values()) == [leader]


@pytest.mark.parametrize("seed", seeds(5))
def test_a_leader_whose_disk_hangs_makes_way_for_another(seed):
    with led(seed) as (cluster, leader):
        cluster.disks[leader].duration = lambda: 1e6
        writes(cluster, leader, "a")
        cluster.advance(4.0)
        assert list(cluster.leaders.values()) == [leader]
        cluster.advance(2.0)
        follower = followers(cluster, leader)[0].member
        (task,) = writes(cluster, follower, "b")
        cluster.wait(task.done, 3.0, "no answer")
        assert task.result() is not None and set(cluster.leaders.values()) > {leader}


def test_a_server_without_others_leads_on_though_its_disk_hangs():
    cluster = Cluster(0, size=1)
    with cluster.simulated():
        cluster.begin(clients=1, until=0.0)
        cluster.wait(cluster.agreed, 3.0, "no leader")
        cluster.disks[0].duration = lambda: 20.0
        writes(cluster, 0, "a")
        cluster.advance(30.0)
        assert cluster.leaders == {1: 0}


@pytest.mark.parametrize("seed", range(5))
def test_servers_whose_disks_are_all_slow_elect_a_leader(seed):
    """A candidate's time for votes begins when its own is on disk."""
    with led(seed) as (cluster, leader):
        for disk in cluster.disks.values():
            disk.duration = lambda: 0.1
        cluster.kill(leader)
        before = dict(cluster.leaders)
        cluster.advance(20.0)
        assert cluster.leaders != before


@pytest.mark.parametrize("seed", seeds(5))
def test_commands_at_a_leader_without_followers_are_done_when_a_majority_is_back(seed):
    with led(seed) as (cluster, leader):
        for follower in followers(cluster, leader):
            follower.loop.pause()
        writes(cluster, leader, "abcd")
        cluster.advance(3.0)  # longer than the leader lets them wait
        for follower in followers(cluster, leader):
            follower.loop.go_on()
        values = lambda: [process.raft.values for process in cluster.processes.values()]  # noqa: E731
        everywhere = lambda: all(set("abcd") <= set(held) for held in values())  # noqa: E731
        cluster.wait(everywhere, 0.3, "a command is lost")


@pytest.mark.parametrize("seed", seeds(5))
def test_a_command_passed_on_to_a_leader_that_hangs_goes_to_the_next_one(seed, monkeypatch):
    monkeypatch.setattr(clients, "TRIES", 1)  # the server repeats it, not the client
    with led(seed) as (cluster, leader):
        cluster.processes[leader].loop.pause()
        begun = cluster.world.now
        member = followers(cluster, leader)[0].member
        (task,) = writes(cluster, member, "a")  # of a client with a session
        cluster.wait(task.done, 2.5, "no answer")
        assert task.result() is not None
        assert cluster.world.now - begun < 1.5


@pytest.mark.parametrize("seed", seeds(5))
def test_a_command_whose_connection_to_the_leader_breaks_is_passed_on_again(seed, monkeypatch):
    monkeypatch.setattr(clients, "TRIES", 1)  # the server repeats it, not the client
    with led(seed) as (cluster, leader):
        member = followers(cluster, leader)[0].member
        (task,) = writes(cluster, member, "a")  # of a client with a session
        to_leader = cluster.addresses[member], cluster.addresses[leader]
        passed_on = lambda: any(  # noqa: E731
            call.path.endswith("SetVal") for call in cluster.network.calls(*to_leader)
        )
        cluster.wait(passed_on, 1.0, "not passed on")
        cluster.network.reset(*to_leader)
        cluster.wait(task.done, 0.5, "no answer")
        assert task.result() is not None
        assert list(cluster.leaders.values()) == [leader]


@pytest.mark.parametrize("seed", seeds(5))
def test_a_command_is_passed_on_to_a_dead_leader_only_now_and_then(seed):
    with led(seed) as (cluster, leader):
        calls, carry = [], cluster.network.carry
        cluster.network.carry = lambda call: (calls.append(call.path), carry(call))
        cluster.kill(leader)
        (task,) = writes(cluster, followers(cluster, leader)[0].member, "a")
        cluster.wait(task.done, 2.5, "no answer")
        assert calls.count("/raft.Raft/SetVal") < 20


@pytest.mark.parametrize("seed", seeds(5))
def test_a_command_is_answered_in_time_by_a_server_that_becomes_leader_meanwhile(seed):
    """A majority hangs, but for the moment in which one of its servers votes."""
    with led(seed) as (cluster, leader):
        last, *others = (process.member for process in followers(cluster, leader))
        hung = [leader, *others][: len(cluster.addresses) // 2 + 1]
        for member in hung:
            cluster.processes[member].loop.pause()
        writes(cluster, last, "a")
        cluster.advance(1.7)
        cluster.processes[hung[-1]].loop.go_on()
        cluster.wait(lambda: set(cluster.leaders.values()) != {leader}, 2.0, "no leader")
        cluster.processes[hung[-1]].loop.pause()
        cluster.advance(4.0)  # the simulation measures how long the answer takes


@pytest.mark.parametrize("seed", seeds(5))
def test_reads_are_confirmed_while_others_write_all_the_time(seed):
    async def write(client):
        while True:
            await client.write("a", 5.0, client.stubs[leader])

    async def read(client):
        return [await client.read(client.stubs[leader], "a", 2.0) for _ in range(5)]

    with led(seed) as (cluster, leader):
        for disk in cluster.disks.values():
            disk.duration = lambda: 0.1
        reader, *writers = cluster.clients
        for writer in writers:
            cluster.world.outside.create_task(write(writer))
        cluster.advance(1.0)
        reads = cluster.world.outside.create_task(read(reader))
        cluster.wait(reads.done, 5.0, "no answer")
        assert all(reply.confirmed for reply in reads.result())


@pytest.mark.parametrize("seed", seeds(10))
def test_a_follower_drops_an_incomplete_snapshot_when_its_leader_dies(seed):
    with led(seed, batch_size=1, snapshot_after=3) as (cluster, leader):  # each piece is one value
        member = followers(cluster, leader)[0].member
        cluster.kill(member)
        for _ in range(6):  # more than are kept for it
            tasks = writes(cluster, leader, "abcdef")
            cluster.wait(lambda tasks=tasks: all(task.done() for task in tasks), 3.0, "no answer")
        cluster.start(member)
        cluster.wait(lambda: cluster.processes[member].is_started, 0.1, "no start")
        behind = cluster.processes[member].raft
        half = lambda: behind._incoming and behind._incoming.offset == 3  # noqa: E731
        cluster.wait(half, 3.0, "no piece of a snapshot")
        values, term = dict(cluster.processes[leader].raft.values), behind.current_term
        cluster.kill(leader)
        cluster.wait(lambda: behind.current_term > term, 3.0, "no election")
        assert (behind._incoming, behind.values) == (None, {})
        saved = lambda: cluster.disks[member].load().snapshot.values  # noqa: E731
        cluster.wait(saved, 3.0, "no snapshot of the next leader")
        assert saved() == behind.values == values


# How long it takes


def lose(cluster: Cluster, member: int, fault: str) -> None:
    if fault == "kill":
        cluster.kill(member)
    elif fault == "stop":
        cluster.processes[member].loop.pause()
    else:
        request = messages.SuspendRequest(period=2)
        cluster.world.outside.create_task(cluster.clients[0].ask(member, "Suspend", request))
        cluster.wait(lambda: cluster.processes[member].node.suspended, 0.1, "not suspended")


@pytest.mark.parametrize("fault", ["kill", "stop", "suspend"])
@pytest.mark.parametrize("seed", seeds(3))
def test_a_lost_follower_delays_no_command(seed, fault):
    with led(seed) as (cluster, leader):
        lose(cluster, followers(cluster, leader)[0].member, fault)
        for _ in range(20):
            (task,) = writes(cluster, leader, "a")
            cluster.wait(task.done, 0.02, "a command waits")  # heartbeats are 50 ms apart
            assert task.result() is not None
            cluster.advance(0.03)


@pytest.mark.parametrize("fault", ["kill", "stop", "suspend"])
@pytest.mark.parametrize("seed", seeds(3))
def test_another_server_leads_within_a_second_when_the_leader_is_lost(seed, fault):
    with led(seed) as (cluster, leader):
        lose(cluster, leader, fault)
        cluster.wait(lambda: set(cluster.leaders.values()) > {leader}, 1.0, "no new leader")


@pytest.mark.parametrize("seed", seeds(3))
def test_a_command_passed_on_to_a_hung_leader_is_answered_in_time_without_a_session(seed):
    with led(seed) as (cluster, leader):
        cluster.processes[leader].loop.pause()
        client, request = cluster.clients[0], messages.SetValRequest(key="a", value="1")
        stub = client.stubs[followers(cluster, leader)[0].member]
        task = cluster.world.outside.create_task(client.call(stub, "SetVal", request, 5.0))
        cluster.wait(task.done, 2.5, "no answer")
        assert task.result() is not None
