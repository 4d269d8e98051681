"""Lab 6, a real cluster whose servers are lost, cut off, stopped, deaf or slow."""

import contextlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import Failure, pass_time, wait_until
from tests.lab06.cluster import TROUBLED, messages, rpc, services
from tests.support.harness import load


@pytest.mark.slow
def test_commands_go_on_without_a_follower_which_then_catches_up(start):
    cluster = start(3)
    for fault in ("kill", "stop", "suspend"):
        leader, (follower, other) = cluster.roles()
        recover = cluster.break_down(follower, fault)
        for n in range(20):
            cluster.write(fault, str(n), through=[leader, other])
        recover()
        wait_until(lambda n=follower, key=fault: cluster.value(n, key) == "19", "the value there")


def test_a_majority_goes_on_and_a_cut_off_leader_commits_nothing(start, relay):
    cluster = start(3, relay=relay)
    cluster.write("k", "before")
    old, _ = cluster.roles()
    cluster.isolate(old)
    cluster.write("k", "after", through=[n for n in range(3) if n != old])
    assert cluster.setval(old, "k", "lost") is False
    reply = wait_until(lambda: cluster.getval(old, "k"), "an answer")
    assert not reply.confirmed
    assert cluster.states()[old][0] == "leader"  # it cannot know
    cluster.heal()
    cluster.followers()
    for n in range(3):
        wait_until(lambda n=n: cluster.value(n, "k") == "after", f"the value at server {n}")


@pytest.mark.slow
def test_a_minority_elects_no_leader_while_the_majority_goes_on(start, relay):
    cluster = start(5, relay=relay)
    leader, (one, other, *rest) = cluster.roles()
    majority = [leader, *rest]
    cluster.isolate(one, other)
    for n in (one, other):
        cluster.servers[n].expect("I am a candidate[^$]*I am a follower[^$]*I am a candidate")
        assert cluster.states()[n][0] != "leader"
    cluster.write("k", "1", through=majority)
    cluster.heal()
    cluster.followers()
    wait_until(lambda: cluster.value(one, "k") == "1", "the value in the former minority")


@pytest.mark.slow
def test_a_line_that_comes_back_with_its_old_connections_dead_is_used_again(start, relay):
    cluster = start(3, relay=relay)
    leader, (follower, other) = cluster.roles()
    cluster.isolate(follower)
    cluster.write("k", "1", through=[leader, other])
    cluster.heal(old_connections=False)  # as after a power cut: no side is told
    wait_until(lambda: cluster.value(follower, "k") == "1", "the value at the follower", 10)


@pytest.mark.slow
def test_a_restarted_server_hears_from_the_leader_at_once(start):
    cluster = start(2)  # with a third one, a new leader might make new connections
    leader, (follower,) = cluster.roles()
    cluster.write("k", "1", through=[leader])
    cluster.servers[follower].kill()
    quiet = cluster.servers[leader]
    quiet.out_stream.cursor = len(quiet.out)
    with pytest.raises(Failure):  # it goes on to lead while gRPC's own back-off would grow to 4 s
        quiet.expect("I am a follower", timeout=5.5)
    cluster.start(follower).expect("I am a follower. Term: 0")
    begin = time.monotonic()
    wait_until(lambda: cluster.value(follower, "k") == "1", "the value at the restarted server")
    assert time.monotonic() - begin < 1.5


@pytest.mark.slow
def test_a_suspended_follower_stands_for_no_election(start):
    cluster = start(3)
    server = cluster.servers[follower := cluster.followers()[0]]
    cluster.break_down(follower, "suspend")
    server.expect("Sleeping for 2 seconds")
    before = server.out
    assert cluster.getval(follower, "k") is None
    wait_until(lambda: cluster.getval(follower, "k"), "an answer again")
    assert "The leader is dead" not in server.out.removeprefix(before)


@contextlib.contextmanager
def at_once(*calls):
    """Make calls in threads of their own; yields a list that takes the results."""
    results = []
    threads = [threading.Thread(target=lambda c=call: results.append(c())) for call in calls]
    for thread in threads:
        thread.start()
    try:
        yield results
    finally:
        for thread in threads:
            thread.join()


def stop_the_followers(cluster) -> tuple[int, list[int]]:
    """Return a leader and its followers, which are stopped; try again after an election."""

    def attempt():
        leader, followers = cluster.roles()
        for follower in followers:
            cluster.servers[follower].pause()
        pass_time(0.1)  # a request for votes may be under way
        if cluster.states()[leader][0] == "leader":
            return leader, followers
        for follower in followers:
            cluster.servers[follower].resume()
        return None

    return wait_until(attempt, "a leader whose followers are stopped")


def test_commands_of_a_leader_without_followers_are_committed_when_a_majority_returns(start):
    cluster = start(3)
    leader, followers = stop_the_followers(cluster)
    with at_once(*(lambda k=key: cluster.setval(leader, k, "1") for key in "abcd")) as results:
        wait_until(lambda: results == [False] * 4, "the clients' answers")
    for follower in followers:
        cluster.servers[follower].resume()
    wait_until(lambda: all(cluster.value(leader, key) == "1" for key in "abcd"), "the values")
    for n in followers:
        wait_until(lambda n=n: all(cluster.value(n, key) == "1" for key in "abcd"), "the copies")


@pytest.mark.slow
def test_a_follower_that_was_stopped_for_a_moment_starts_no_election(start):
    cluster = start(3)

    def starts_an_election(key: str) -> bool:
        server = cluster.servers[follower := cluster.followers()[0]]
        before = server.out
        server.pause()
        pass_time(0.3)  # the longest election timeout
        server.resume()
        cluster.write(key, "1")  # it must run and hear from a leader before the next stop
        wait_until(lambda: cluster.value(follower, key) == "1", "the value at the follower")
        return "The leader is dead" in server.out.removeprefix(before)

    elections = sum(starts_an_election(str(n)) for n in range(12))
    assert elections <= 6  # 12 if it acts before it reads; none when nothing else runs


def test_a_leader_that_sends_but_receives_nothing_is_replaced(start, relay):
    cluster = start(3, relay=relay)
    cluster.followers()
    old = cluster.leader()
    cluster.deafen(old)
    cluster.leader(other_than=old, timeout=3)  # the pings of other connections would take 4 s


def test_an_idle_connection_for_heartbeats_that_has_died_is_given_up_soon(relay):
    peers, states = load(ROOT / "lab06_raft/peers.py"), []
    ready = rpc.grpc.ChannelConnectivity.READY
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(ThreadPoolExecutor(1))
        server = rpc.grpc.server(pool, options=peers.SERVER_OPTIONS)
        stack.callback(lambda: server.stop(None).wait())
        line = relay(rpc.bind(server, "127.0.0.1", 0))
        server.start()
        options = [*peers.SMALL_OPTIONS.items()]
        channel = rpc.grpc.insecure_channel(f"127.0.0.1:{line.port}", options)
        stack.enter_context(channel).subscribe(states.append, try_to_connect=True)
        wait_until(lambda: ready in states, "the connection")
        line.hold()
        begin = time.monotonic()
        wait_until(lambda: states[-1] is not ready, "its end")
        assert time.monotonic() - begin < 3


@pytest.mark.slow
def test_a_leader_with_a_slow_disk_goes_on_leading(start):
    cluster = start(3, "--data-dir", "data", script=TROUBLED)
    cluster.write("k", "0")

    def scene():
        leader = cluster.leader()
        slow = cluster.folders[leader] / "sync"
        slow.write_text("0.6")  # longer than any election timeout
        try:
            for n in range(8):
                assert cluster.setval(leader, "k", str(n))
        finally:
            slow.unlink()
        assert cluster.states()[leader][0] == "leader"

    cluster.settled(scene)


def test_a_server_that_is_interrupted_with_calls_under_way_ends_at_once_and_silently(start):
    cluster = start(3)
    leader, followers = stop_the_followers(cluster)
    with rpc.open_channel(f"127.0.0.1:{cluster.ports[leader]}") as channel:
        stub = services.RaftStub(channel)
        reports = stub.Watch(messages.WatchRequest(), wait_for_ready=True)
        next(reports)  # it is connected
        write = stub.SetVal.future(messages.SetValRequest(key="a", value="1"))
        wait_until(lambda: any(state.last_index > 1 for state in next(reports).states))
        cluster.servers[leader].interrupt()
        assert cluster.servers[leader].wait(5) == 0
        assert write.exception().code() is rpc.grpc.StatusCode.UNAVAILABLE
    assert cluster.servers[leader].err == ""
    for follower in followers:
        cluster.servers[follower].resume()
