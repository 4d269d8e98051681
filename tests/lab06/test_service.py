"""Lab 6, real servers: a value at every server, commands passed on, sessions, snapshots."""

import contextlib
import socket
from functools import partial

from labtools.common.waiting import wait_until
from tests.lab06.cluster import ASSIGNED, CLIENT, SERVER, TROUBLED, Cluster, messages
from tests.support.patches import FEW_DESCRIPTORS


def test_a_client_reads_what_it_wrote_at_any_server(spawn, three):
    leader, (follower, *_) = three.roles()
    client = spawn(CLIENT)
    for n in (leader, follower):
        port = three.ports[n]
        for line in (f"connect 127.0.0.1:{port}", f"setval k{n} ü-{n}", f"getval k{n}"):
            client.send(line)
    client.send("getval nothing")
    client.send("quit")
    assert client.wait() == 0
    answers = ["True", f"ü-{leader}", "True", f"ü-{follower}", "None"]
    assert client.lines == ["The client starts", *answers, "The client ends"]


def test_a_read_that_a_leader_cannot_confirm_is_printed_with_a_warning_and_exit_1(spawn, start):
    cluster = start(2)
    cluster.write("k", "old")

    def read(n):
        client = spawn(CLIENT, "-c", f"connect 127.0.0.1:{cluster.ports[n]}", "-c", "getval k")
        return client.wait(), client.lines[1:-1], client.err

    leader, (follower,) = cluster.roles()
    wait_until(lambda: cluster.value(follower, "k"))
    assert read(leader) == read(follower) == (0, ["old"], "")
    cluster.servers[follower].pause()
    status, lines, warning = read(leader)
    assert (status, lines) == (1, ["old"])
    assert warning.startswith("client.py: the value may be stale: ")


def test_a_value_survives_the_loss_of_the_leader_that_committed_it(start):
    cluster = start(5, timeouts=ASSIGNED)
    follower = cluster.followers()[0]
    cluster.write("a", "1", through=[follower])
    old = cluster.leader()
    cluster.servers[old].kill()
    wait_until(lambda: cluster.value(cluster.leader(other_than=old), "a") == "1", "the value")
    cluster.start(old)
    wait_until(lambda: cluster.value(old, "a") == "1", "the value at the restarted server")


def test_a_follower_that_is_stopped_and_started_alone_shows_a_write_that_went_through_it(start):
    cluster = start(3, "--data-dir", "data")
    follower = cluster.followers()[0]
    cluster.write("a", "1", through=[follower])
    for server in cluster.servers:
        server.interrupt()
    assert [server.wait() for server in cluster.servers] == [0, 0, 0]
    cluster.start(follower).expect("The server starts")
    assert cluster.value(follower, "a") == "1"


def test_a_command_of_a_session_is_done_once_and_never_after_a_later_one(start):
    cluster = start(3, "--data-dir", "data")
    cluster.followers()

    def setval(value, sequence):
        leader = cluster.leader()
        return cluster.setval(leader, "k", value, client_id=7, sequence=sequence)

    wait_until(lambda: setval("1", 1))
    wait_until(lambda: setval("2", 2))
    wait_until(lambda: setval("1", 1) is False)
    for n in range(3):
        cluster.servers[n].kill()
    for n in range(3):
        cluster.start(n)
    cluster.followers()
    wait_until(lambda: setval("2", 2))
    wait_until(lambda: setval("1", 1) is False)
    assert cluster.value(cluster.leader(), "k") == "2"


def test_a_command_that_was_passed_on_is_not_passed_on_again(three):
    request = messages.SetValRequest(key="k", value="1", forwarded=True)
    follower = three.followers()[0]
    reply = wait_until(lambda: three.call(follower, "SetVal", request), "an answer")
    assert not reply.success


def test_a_command_that_is_sent_again_takes_no_second_place_in_the_log(one):
    request = messages.SetValRequest(key="k", value="1", client_id=7, sequence=1)

    def place() -> int | None:
        reply = one.call(0, "SetVal", request)
        return reply and reply.success and reply.index

    assert wait_until(place, "a commit") == wait_until(place, "the same answer")
    assert one.call(0, "Delete", messages.DeleteRequest(key="k", client_id=7, sequence=2)).swapped
    assert one.setval(0, "k", "3", client_id=7, sequence=3)
    assert one.setval(0, "k", "2", client_id=7, sequence=2) is False  # not the delete's result


def test_a_session_loses_no_command_through_small_snapshots_and_restarts(start):
    cluster = start(3, "--data-dir", "data", script=TROUBLED)
    for n in range(3):
        cluster.servers[n].kill()
        (cluster.folders[n] / "snapshot_after").write_text("3")
        cluster.start(n)
    cluster.followers()
    for n in range(1, 31):
        leader = cluster.leader()
        wait_until(lambda n=n, at=leader: cluster.setval(at, f"k{n}", "1", client_id=7, sequence=n))
        if n % 10 == 0:
            cluster.servers[leader].kill()
            cluster.leader(other_than=leader)
            cluster.start(leader)
            cluster.followers()
    for server in range(3):
        wait_until(lambda s=server: all(cluster.value(s, f"k{n}") == "1" for n in range(1, 31)))


def test_a_follower_that_is_behind_the_leaders_log_catches_up_by_snapshot(start):
    cluster = start(3, "--data-dir", "data")
    leader, (follower, *_) = cluster.roles()
    cluster.servers[follower].kill()
    large = "x" * 900_000
    for n in range(40):  # more than the log holds
        cluster.write(f"k{n}", large, through=[leader])
    cluster.start(follower)
    wait_until(lambda: cluster.value(follower, "k39") == large, "the last value")
    for n in range(40):
        wait_until(lambda n=n: cluster.value(follower, f"k{n}") == large, f"k{n}")


def test_a_taken_port_is_one_line_and_exit_1(spawn, one):
    second = spawn(SERVER, 0, cwd=one.folders[0])
    assert second.wait() == 1
    address = f"127.0.0.1:{one.ports[0]}"
    assert second.err.startswith(f"server.py: cannot listen on {address}: Address already in use")


def test_a_hundred_connections_do_not_stop_a_new_client(spawn_after, tmp_path):
    cluster = Cluster(partial(spawn_after, FEW_DESCRIPTORS), tmp_path, 1)
    cluster.leader()
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            stack.enter_context(socket.create_connection(cluster.address(0)))
        assert cluster.call(0, "GetLeader", messages.GetLeaderRequest()).address
