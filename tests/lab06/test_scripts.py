"""Lab 6, the real scripts: lost servers, the client's connection, start and end."""

import time

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab06.cluster import ASSIGNED, CLIENT


def test_a_server_that_picks_its_port_names_it_to_clients(spawn, tmp_path):
    (tmp_path / "config.conf").write_text("0 127.0.0.1 0\n")
    server = spawn("lab06_raft/server.py", 0, cwd=tmp_path)
    port = server.port()
    server.expect("I am a leader")
    client = spawn(CLIENT, "-c", f"connect 127.0.0.1 {port}", "-c", "getleader")
    client.expect(f"^0 127.0.0.1:{port}$")


def test_two_of_five_may_be_lost_and_not_three(start):
    cluster = start(5, timeouts=ASSIGNED)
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


def test_every_server_in_turn_can_be_killed_and_started_again(start):
    cluster = start(3, timeouts=ASSIGNED)
    for n in range(3):
        cluster.followers()
        cluster.servers[n].kill()
        cluster.leader(other_than=n)
        cluster.start(n)
    cluster.followers()


def test_an_idle_cluster_keeps_its_leader_and_its_term(start):
    cluster = start(3, timeouts=ASSIGNED)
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


@pytest.mark.parametrize("suspended", [False, True])
def test_ctrl_c_stops_a_server_also_during_a_suspension(suspended, start):
    cluster = start(1)
    cluster.leader()
    if suspended:
        cluster.ask(0, "suspend 60")
        cluster.servers[0].expect("Sleeping for 60 seconds")
    cluster.servers[0].interrupt()
    assert cluster.servers[0].wait() == 0
    assert cluster.servers[0].err == ""
