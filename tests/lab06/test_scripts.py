"""Lab 6 as the assignment has it: servers and client, by command line and printed lines."""

import time

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab06.cluster import CLIENT


def test_a_cluster_elects_one_leader_that_all_others_follow(three):
    three.roles()  # waits for it


def test_a_server_prints_each_step_to_its_leadership(one):
    assert one.servers[0].lines[:7] == [
        f"The server starts at 127.0.0.1:{one.ports[0]}",
        "I am a follower. Term: 0",
        "The leader is dead",
        "I am a candidate. Term: 1",
        "Voted for node 0",
        "Votes received",
        "I am a leader. Term: 1",
    ]


def test_a_server_that_picks_its_port_names_it_to_clients(spawn, tmp_path):
    (tmp_path / "config.conf").write_text("0 127.0.0.1 0\n")
    server = spawn("lab06_raft/server.py", 0, cwd=tmp_path)
    port = server.port()
    server.expect("I am a leader")
    client = spawn(CLIENT, "-c", f"connect 127.0.0.1 {port}", "-c", "getleader")
    client.expect(f"^0 127.0.0.1:{port}$")


def test_a_follower_prints_its_vote_and_its_new_term(three):

    def check():
        leader, (follower, *_) = three.roles()
        term = three.states()[leader][1]
        assert f"I am a follower. Term: {term}" in three.servers[follower].lines
        vote = f"Voted for node {leader}"
        assert sum(vote in server.out for server in three.servers) >= 2

    three.settled(check)


def test_every_server_names_the_same_leader_to_a_client(three):

    def check():
        leader = three.leader()
        answer = f"{leader} 127.0.0.1:{three.ports[leader]}"
        others = [(f"connect 127.0.0.1 {port}", "getleader") for port in three.ports[1:]]
        assert three.ask(0, "getleader", *others[0], *others[1]) == [answer] * 3
        for server in three.servers:
            server.expect(f"^Command from client: getleader\n{answer}$")

    three.settled(check)


def test_a_leader_that_hangs_is_replaced_and_then_follows_the_new_one(start):
    cluster = start(3)
    cluster.followers()
    old = cluster.leader()
    cluster.servers[old].pause()
    cluster.leader(other_than=old)
    cluster.servers[old].resume()
    cluster.followers()
    cluster.servers[old].expect(r"I am a leader[^$]*I am a follower. Term: [2-9]")


def test_a_suspended_leader_is_silent_until_its_time_is_over(start):
    cluster = start(3)
    cluster.followers()
    old = cluster.leader()
    unavailable = f"The server 127.0.0.1:{cluster.ports[old]} is unavailable"
    assert cluster.ask(old, "suspend 3", "getleader") == [unavailable]
    cluster.servers[old].expect("^Command from client: suspend 3\nSleeping for 3 seconds$")
    before = cluster.servers[old].out
    cluster.leader(other_than=old)
    assert cluster.servers[old].out == before
    cluster.roles()  # all three take part again


def test_two_of_five_may_be_lost_and_not_three(start):
    cluster = start(5)
    cluster.followers()
    for _ in range(2):
        leader = cluster.leader()
        cluster.servers[leader].kill()
        cluster.leader(other_than=leader)
    leader = cluster.leader()
    cluster.servers[leader].kill()
    left = [server for server in cluster.servers if server.running]
    for server in left:
        server.out_stream.cursor = len(server.out)
    for server in left:
        server.expect("I am a candidate[^$]*I am a candidate")
        assert "leader. Term" not in server.out[server.out.rindex("The leader is dead") :]


@pytest.mark.slow
def test_every_server_in_turn_can_be_killed_and_started_again(start):
    cluster = start(3)
    for n in range(3):
        cluster.followers()
        cluster.servers[n].kill()
        cluster.leader(other_than=n)
        cluster.start(n)
    cluster.followers()


def test_a_server_alone_of_three_never_leads(start):
    cluster = start(3)
    for server in cluster.servers[1:]:
        server.kill()
    lonely = cluster.servers[0]
    lonely.out_stream.cursor = len(lonely.out)
    if cluster.states()[0][0] != "leader":  # it may have been elected before
        lonely.expect("I am a candidate[^$]*I am a follower[^$]*I am a candidate")
        assert "I am a leader" not in lonely.out


@pytest.mark.slow
def test_an_idle_cluster_keeps_its_leader_and_its_term(start):
    cluster = start(3)
    cluster.followers()
    quiet = [time.monotonic(), cluster.states()]

    def has_been_quiet():  # a busy machine may hold a leader up longer than a timer runs
        if cluster.states() != quiet[1]:
            quiet[:] = time.monotonic(), cluster.states()
        return time.monotonic() - quiet[0] > 6

    wait_until(has_been_quiet, "6 s with one leader and one term", timeout=60)


def test_the_client_says_when_a_server_is_not_there(spawn):
    port = free_port()
    client = spawn(CLIENT)
    client.expect("^The client starts$")
    client.send(f"connect 127.0.0.1 {port}")
    client.send("getleader")
    client.expect(f"The server 127.0.0.1:{port} is unavailable$")
    client.send("quit")
    client.expect("The client ends$")
    assert client.wait() == 0


def test_the_client_repeats_an_attempt_to_connect_that_gets_no_answer(spawn, one, relay):
    line = relay(one.ports[0])
    line.hold()
    client = spawn(CLIENT)
    client.send(f"connect 127.0.0.1 {line.port}")
    client.send("setval a 1")
    wait_until(lambda: line.connections == 2)  # one attempt has failed
    line.release()
    assert client.expect("^True$|unavailable")[0] == "True"


def test_the_client_ends_with_its_input(spawn):
    client = spawn(CLIENT)
    client.close_stdin()
    assert client.wait() == 0


@pytest.mark.parametrize("suspended", [False, True])
def test_ctrl_c_stops_a_server_at_once(suspended, start):
    cluster = start(1)
    cluster.leader()
    if suspended:
        cluster.ask(0, "suspend 60")
        cluster.servers[0].expect("Sleeping for 60 seconds")
    begin = time.monotonic()
    cluster.servers[0].interrupt()
    assert cluster.servers[0].wait() == 0
    assert time.monotonic() - begin < 3
    assert cluster.servers[0].err == ""
