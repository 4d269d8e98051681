"""Lab 6 in virtual time: what a follower shows when it is behind, or has restarted alone."""

import pytest

from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.sim_servers.network import messages
from tests.lab06.sim_servers.scenes import followers, led
from tests.support.seeds import seeds


def answer_to(cluster: Cluster, member: int, method: str, request):
    """Return a server's reply, or None if it is unavailable."""
    client = cluster.clients[0]
    call = client.call(client.stubs[member], method, request, 5.0)
    task = cluster.world.outside.create_task(call)
    cluster.wait(task.done, 5.0, "no answer")
    return task.result()


def write_through_a_follower_that_is_behind(cluster: Cluster, leader: int):
    """Set "a" to "new" at a follower whose disk hangs for 10 s; return that follower."""
    follower = followers(cluster, leader)[0]
    cluster.disks[follower.member].duration = lambda: 10.0
    # The leader sends it no further entry until it has saved this one.
    request = messages.SetValRequest(key="a", value="old")
    assert answer_to(cluster, leader, "SetVal", request).success
    request = messages.SetValRequest(key="a", value="new")
    assert answer_to(cluster, follower.member, "SetVal", request).success
    assert follower.raft.values.get("a") != "new"
    return follower


@pytest.mark.parametrize("seed", seeds(5))
def test_a_follower_that_is_behind_shows_a_write_that_went_through_it(seed):
    with led(seed) as (cluster, leader):
        follower = write_through_a_follower_that_is_behind(cluster, leader)
        reply = answer_to(cluster, follower.member, "GetVal", messages.GetValRequest(key="a"))
        assert reply == messages.GetValReply(success=True, value="new")
        reply = answer_to(cluster, follower.member, "GetVal", messages.GetValRequest(key="b"))
        assert reply == messages.GetValReply(success=False)


@pytest.mark.parametrize("has_caught_up", [False, True])
@pytest.mark.parametrize("seed", seeds(3))
def test_without_a_leader_a_follower_answers_only_if_it_has_such_a_write(seed, has_caught_up):
    with led(seed) as (cluster, leader):
        follower = write_through_a_follower_that_is_behind(cluster, leader)
        if has_caught_up:
            cluster.wait(cluster.agreed, 30.0, "it does not catch up")
        for member in cluster.addresses.keys() - {follower.member}:
            cluster.kill(member)
        reply = answer_to(cluster, follower.member, "GetVal", messages.GetValRequest(key="a"))
        assert (reply and reply.value) == ("new" if has_caught_up else None)


def test_a_follower_lists_a_write_whose_commit_it_has_missed_only_on_request():
    with led(0, has_disks=False) as (cluster, leader):
        follower = followers(cluster, leader)[0]
        request = messages.SetValRequest(key="a", value="1")
        assert answer_to(cluster, leader, "SetVal", request).success
        cluster.wait(lambda: "a" in follower.keys, 0.01, "no entry")
        for member in cluster.addresses.keys() - {follower.member}:
            cluster.kill(member)
        for uncommitted in False, True, False:
            request = messages.ListRequest(unconfirmed=True, uncommitted=uncommitted)
            pages = answer_to(cluster, follower.member, "List", request)
            assert [pair.key for page in pages for pair in page.values] == ["a"] * uncommitted


@pytest.mark.parametrize("seed", seeds(5))
def test_a_server_that_restarts_alone_shows_what_was_committed_and_no_more(seed):
    with led(seed, snapshot_after=100) as (cluster, leader):
        follower = followers(cluster, leader)[0].member
        request = messages.SetValRequest(key="a", value="committed")
        assert answer_to(cluster, follower, "SetVal", request).success
        cluster.advance(0.11)
        for process in followers(cluster, leader):
            cluster.kill(process.member)
        request = messages.SetValRequest(key="a", value="only in the leader's log")
        assert not answer_to(cluster, leader, "SetVal", request).success
        cluster.kill(leader)
        for member in (leader, follower):
            cluster.start(member)
            cluster.advance(0.5)
            reply = answer_to(cluster, member, "GetVal", messages.GetValRequest(key="a"))
            assert reply.value == "committed"
            cluster.kill(member)
