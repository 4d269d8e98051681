"""Lab 6 on slow links: large requests travel in parts."""

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab06.cluster import ASSIGNED, messages, rpc, services
from tests.lab06.sim_servers.faults import violation
from tests.lab06.sim_servers.network import server
from tests.lab06.sim_servers.scenes import followers, led
from tests.support.harness import load

parts = load(ROOT / "lab06_raft/network/parts.py")
protocol = load(ROOT / "lab06_raft/core/protocol.py")
StatusCode = rpc.grpc.StatusCode


def sizes_on(pace, rate, round_trip=0.001, count=20):
    """Return the sizes of the next parts on a link of so many bytes/s."""
    sizes = []
    for _ in range(count):
        sizes.append(pace.part_size)
        pace.answered(10, round_trip)  # a heartbeat
        pace.answered(sizes[-1], round_trip + sizes[-1] / rate)
    return sizes


@pytest.mark.parametrize(
    ("rate", "round_trip", "size"),
    [(125_000, 0.001, 6250), (12_500, 0.02, 625), (1000, 0.001, 400), (1e6, 0.1, 100_000)],
)
def test_a_part_takes_a_heartbeat_interval_or_a_round_trip(rate, round_trip, size):
    assert sizes_on(parts.Pace(), rate, round_trip)[-1] == pytest.approx(size, abs=1)


def test_parts_double_shrink_with_the_link_and_begin_again_after_a_failure():
    pace = parts.Pace()
    assert sizes_on(pace, 1e9, count=5) == [400, 800, 1600, 3200, 6400]
    assert sizes_on(pace, 20_000, count=2) == pytest.approx([12_800, 1000], abs=1)
    pace.failed()
    assert pace.part_size == 400


def test_only_the_next_part_of_the_same_request_is_taken():
    assembly = parts.Assembly()
    assert assembly.add((1,), 0, b"abandoned") and assembly.add((2,), 0, b"ab")
    for wrong in (((1,), 2, b"x"), ((2,), 1, b"x"), ((2,), 3, b"x"), ((2,), 2, bytes(2**22))):
        assert not assembly.add(*wrong)
    assert assembly.add((2,), 2, b"c") and assembly.take() == b"abc"
    assert not assembly.add((2,), 3, b"d")


# Servers in virtual time


def propose(cluster, leader, count, size):
    process = cluster.processes[leader]
    for n in range(count):
        command = protocol.Entry(key=f"key{n}", value="x" * size)
        process.loop.call_soon(process.node.step, process.raft.leadership.propose, command)
    cluster.advance(0.001)


def calls_of(cluster):
    calls = []
    carry = cluster.network.carry

    def note_and_carry(call):
        if not call.path.endswith("Status"):  # The leader's checks of its peers carry no entries.
            calls.append(call)
        carry(call)

    cluster.network.carry = note_and_carry
    return calls


@pytest.mark.parametrize("snapshot_after", [1, 1000], ids=["snapshot", "log"])
@pytest.mark.parametrize(
    ("rate", "count", "size"), [(125_000, 60, 10_000), (12_500, 60, 1000), (12_500, 1, 60_000)]
)
def test_a_follower_catches_up_as_fast_as_its_link_allows(rate, count, size, snapshot_after):
    limits = {"batch_entries": 1000, "batch_size": 250_000, "snapshot_after": snapshot_after}
    with led(1, **limits) as (cluster, leader):
        behind = followers(cluster, leader)[0].member
        cluster.kill(behind)
        propose(cluster, leader, count, size)
        cluster.advance(0.5)
        cluster.network.line.bandwidth = rate
        cluster.start(behind)
        cluster.wait(cluster.agreed, 6.5, "it is still behind")  # the bytes alone take 4.8 s
        assert len(cluster.processes[behind].raft.values) == count
        assert list(cluster.leaders.values()) == [leader]


def test_a_slow_disk_does_not_pass_for_a_slow_link():
    with led(1) as (cluster, leader):
        for disk in cluster.disks.values():
            disk.duration = lambda: 0.2
        for _ in range(3):
            calls = calls_of(cluster)
            propose(cluster, leader, 1, 10_000)
            cluster.wait(cluster.agreed, 2.0, "no commit")
        assert {call.path for call in calls} == {"/raft.Raft/AppendEntries"}


@pytest.mark.linux  # Elsewhere a timer must be later to show overload.
@pytest.mark.filterwarnings("ignore:coroutine .* never awaited")  # A kill finds tasks unstarted.
@pytest.mark.parametrize("seed", range(3))
def test_a_slow_processor_passes_neither_for_a_slow_link_nor_for_a_dead_leader(seed):
    with led(seed) as (cluster, leader):
        for lag in 0.02, 0.06:
            for process in cluster.processes.values():
                process.loop.lag = lag
            cluster.advance(2.0)
        for _ in range(6):
            calls = calls_of(cluster)
            propose(cluster, leader, 1, 5000)
            cluster.advance(1.0)
            cluster.wait(cluster.agreed, 10.0, "no commit")
        assert {call.path for call in calls} == {"/raft.Raft/AppendEntries"}
        assert list(cluster.leaders.values()) == [leader]
        cluster.kill(leader)
        cluster.wait(lambda: len(cluster.leaders) > 1, 120.0, "no leader")  # Votes may split often.
        cluster.start(leader)
        for process in cluster.processes.values():
            process.loop.lag = 0.0
        cluster.advance(5.0)
        count = len(cluster.leaders)
        cluster.kill(cluster.leaders[max(cluster.leaders)])
        cluster.wait(lambda: len(cluster.leaders) > count, 1.0, "the timers stay long")


def test_an_overloaded_leader_sends_an_idle_follower_no_larger_parts_than_its_link_allows():
    with led(1) as (cluster, leader):
        cluster.network.line.bandwidth = 12_500
        cluster.processes[leader].loop.lag = 0.012
        cluster.advance(2.0)
        calls = calls_of(cluster)
        propose(cluster, leader, 1, 30_000)
        cluster.advance(0.1)
        cluster.wait(cluster.agreed, 20.0, "no commit")
        assert max(len(call.data) for call in calls) < 0.1 * 12_500


def test_a_suspended_leader_sends_no_further_part():
    with led(1) as (cluster, leader):
        cluster.network.line.bandwidth = 12_500
        process = cluster.processes[leader]
        calls = calls_of(cluster)
        propose(cluster, leader, 1, 60_000)
        cluster.wait(lambda: calls and calls[-1].path.endswith("SendPart"), 1.0, "no part")
        process.loop.call_soon(process.node.suspend, 2)
        cluster.advance(0.0001)
        calls.clear()
        cluster.advance(1.0)
        assert cluster.addresses[leader] not in {call.source for call in calls}


def test_a_follower_that_knows_no_parts_gets_the_whole_request(monkeypatch):
    async def unknown(servicer, part, context):
        await context.abort(StatusCode.UNIMPLEMENTED)

    monkeypatch.setattr(server.RaftServicer, "SendPart", unknown)
    with led(1) as (cluster, leader):
        cluster.network.line.bandwidth = 12_500
        propose(cluster, leader, 1, 60_000)
        cluster.wait(cluster.agreed, 6.0, "no commit")
        assert len(followers(cluster, leader)[0].raft.values["key0"]) == 60_000


@pytest.mark.slow
def test_all_properties_hold_when_parts_are_lost_doubled_and_overtaken(monkeypatch):
    monkeypatch.setattr(parts, "SMALLEST_PART", 12)
    # At a distance, so many parts would take minutes.
    monkeypatch.setattr("tests.lab06.sim_servers.cluster.LONGEST_ROUND_TRIPS", [0.002])
    assert list(filter(None, map(violation, range(15)))) == []


# Real servers


def test_a_part_that_makes_no_sense_is_refused(start):
    cluster = start(2)
    cluster.roles()
    with rpc.open_channel(f"127.0.0.1:{cluster.ports[0]}") as channel:
        for fields, reason in (
            ({"leader_id": 7}, "no other server has the id 7"),
            ({"term": 0}, "the term is over"),
            ({"offset": 5}, "not the next part"),
            ({"data": b"\xff", "done": True}, "are no valid protobuf message"),
        ):
            part = messages.Part(**{"term": 1000, "leader_id": 1} | fields)
            with pytest.raises(rpc.grpc.RpcError, match=reason):
                services.RaftStub(channel).SendPart(part, timeout=5)
    (warning,) = cluster.servers[0].err.splitlines()
    assert "calls from 127.0.0.1: config.conf has no other server with the id 7" in warning


def test_a_snapshot_crosses_a_link_of_one_megabit(start, relay):
    cluster = start(3, relay=relay, timeouts=ASSIGNED)
    cluster.servers[2].kill()
    for n in range(48):  # more than the log holds
        cluster.write(f"key{n % 6}", f"{n:0100000}", through=[0, 1])
    for leader in (0, 1):
        cluster.relays[leader, 2].piece = 1500
        cluster.relays[leader, 2].rate = 125_000
    cluster.start(2)
    wait_until(lambda: cluster.value(2, "key5") == f"{47:0100000}", "the snapshot", timeout=60)
