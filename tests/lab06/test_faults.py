"""Lab 6, a real cluster whose servers are lost, cut off, stopped or deaf."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest

from labtools.catalog import ROOT
from labtools.common.waiting import wait_until
from tests.lab06.cluster import ASSIGNED, messages, rpc, services
from tests.support.harness import load
from tests.support.relays import turn_away

link = load(ROOT / "lab06_raft/network/link.py")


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
    cluster = start(3, relay=relay, timeouts=ASSIGNED)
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


def test_a_line_that_comes_back_with_its_old_connections_dead_is_used_again(start, relay):
    cluster = start(3, relay=relay)
    leader, (follower, other) = cluster.roles()
    cluster.isolate(follower)
    cluster.write("k", "1", through=[leader, other])
    cluster.heal(old_connections=False)  # as after a power cut: no side is told
    wait_until(lambda: cluster.value(follower, "k") == "1", "the value at the follower")


def test_a_restarted_server_is_found_without_a_growing_back_off(start):
    cluster = start(2)  # with a third one, a new leader might make new connections
    cluster.write("k", "1")
    (follower,) = cluster.followers()
    cluster.servers[follower].kill()
    turn_away(cluster.ports[follower], attempts=20)  # gRPC's own back-off would reach two minutes.
    cluster.start(follower).expect("I am a follower. Term: 0")
    wait_until(lambda: cluster.value(follower, "k") == "1", "the value at the restarted server")


def test_a_leader_that_sends_but_receives_nothing_is_replaced(start, relay):
    cluster = start(3, relay=relay, timeouts=ASSIGNED)
    cluster.followers()
    old = cluster.leader()
    cluster.deafen(old)
    cluster.leader(other_than=old)


def test_the_options_give_up_a_dead_connection_for_heartbeats_within_two_seconds():
    """gRPC's timers cannot run in virtual time. The tests beside this show that they work."""
    with mock.patch.object(rpc.grpc.aio, "insecure_channel") as open_channel:
        link.Link("127.0.0.1:1")
    ms = dict(reversed(open_channel.call_args_list[0].kwargs["options"]))  # The first counts.
    for timeout in "grpc.keepalive_timeout_ms", "grpc.http2.ping_timeout_ms":
        assert ms["grpc.keepalive_time_ms"] + ms[timeout] <= 2000


@pytest.mark.slow
def test_an_idle_connection_for_heartbeats_that_has_died_is_given_up(relay):
    states = []
    ready = rpc.grpc.ChannelConnectivity.READY
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(ThreadPoolExecutor(1))
        server = rpc.grpc.server(pool, options=link.SERVER_OPTIONS)
        stack.callback(lambda: server.stop(None).wait())
        line = relay(rpc.bind(server, "127.0.0.1", 0))
        server.start()
        channel = rpc.grpc.insecure_channel(f"127.0.0.1:{line.port}", link.SMALL_OPTIONS)
        stack.enter_context(channel).subscribe(states.append, try_to_connect=True)
        wait_until(lambda: ready in states, "the connection")
        line.hold()
        wait_until(lambda: states[-1] is not ready, "its end")


def test_a_server_that_is_interrupted_with_calls_under_way_ends_at_once_and_silently(start):
    cluster = start(3)
    leader, followers = cluster.roles()
    for follower in followers:
        cluster.servers[follower].pause()
    with rpc.open_channel(f"127.0.0.1:{cluster.ports[leader]}") as channel:
        stub = services.RaftStub(channel)
        reports = stub.Watch(messages.WatchRequest(), wait_for_ready=True)
        next(reports)  # it is connected
        write = stub.SetVal.future(messages.SetValRequest(key="a", value="1"))
        wait_until(lambda: any(state.last_index > 1 for state in next(reports).states))
        cluster.servers[leader].interrupt()
        assert cluster.servers[leader].wait() == 0
        assert write.exception().code() is rpc.grpc.StatusCode.UNAVAILABLE
    assert cluster.servers[leader].err == ""
    for follower in followers:
        cluster.servers[follower].resume()
