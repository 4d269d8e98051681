"""Lab 6: what the assignment asks for, in its order, on the real scripts.

A busy machine delays any message, so an upper limit of time must hold in one of several attempts.
test_core.py has the exact times, and shows when a server draws a new timeout.
"""

import contextlib
import re
import time

import pytest

from labtools.common.waiting import pass_time, wait_until
from tests.lab06.cluster import ASSIGNED, Cluster
from tests.lab06.fake_peers import Surrounded


@pytest.fixture(scope="module")
def running_three(shared_spawn, tmp_path_factory):
    """In this file, `three` is the unmodified server.py with the assignment's timeouts."""
    cluster = Cluster(shared_spawn, tmp_path_factory.mktemp("three"), 3, timeouts=ASSIGNED)
    cluster.roles()
    return cluster


@pytest.fixture(scope="module")
def surrounded(shared_spawn, tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield Surrounded(shared_spawn, tmp_path_factory.mktemp("surrounded"), stack)


@pytest.fixture
def server(surrounded):
    """A real server between two fake peers, which refuse their votes when a test begins."""
    yield surrounded
    for peer in surrounded.peers:
        peer.votes = False


# --- Terms, the configuration file and the start ---


def test_the_term_begins_at_0_and_grows_by_1_with_each_election(server):
    assert server.script.lines[1] == "I am a follower. Term: 0"
    assert re.findall(r"I am a candidate. Term: (\d+)", server.script.out)[:3] == ["1", "2", "3"]


def test_a_cluster_elects_one_leader_that_all_others_follow(three):
    three.roles()  # waits for it


def test_the_timer_runs_for_150_to_300_ms(server):
    def is_in_time():
        seconds = server.time_to_election()
        assert seconds >= 0.15
        return seconds < 0.4

    wait_until(is_in_time, "an election soon after the last heartbeat")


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


@pytest.mark.parametrize("send", [Surrounded.request_vote, Surrounded.heartbeat])
def test_a_higher_term_in_any_request_becomes_the_servers_term(server, send):
    term = server.later_term()
    assert send(server, term).term >= term
    server.script.expect(f"^I am a follower. Term: {term}$")


# --- A follower ---


def test_each_heartbeat_resets_a_followers_timer(server):
    def keeps_its_term():
        term = server.follow()
        for _ in range(20):  # These take twice as long as the longest timer.
            pass_time(0.03)
            if server.heartbeat(term).term != term:
                return False
        return True

    wait_until(keeps_its_term, "0.6 s without an election")


def test_a_follower_whose_timer_expires_is_a_candidate_of_the_next_term(server):
    term = server.follow()
    assert int(server.script.expect(r"^I am a candidate. Term: (\d+)$")[1]) == term + 1


def test_a_follower_votes_only_for_the_first_candidate_of_a_term(server):
    term = server.later_term()
    assert [server.request_vote(term, candidate).result for candidate in (1, 2)] == [True, False]
    server.script.expect("^Voted for node 1$")


def test_a_follower_prints_its_vote_and_its_new_term(three):

    def check():
        leader, (follower, *_) = three.roles()
        term = three.states()[leader][1]
        assert f"I am a follower. Term: {term}" in three.servers[follower].lines
        vote = f"Voted for node {leader}"
        assert sum(vote in server.out for server in three.servers) >= 2

    three.settled(check)


# --- A candidate ---


def test_a_candidate_votes_for_itself_and_asks_all_other_servers(server):
    def asks_both():
        term = server.follow() + 1
        server.script.expect(f"^I am a candidate. Term: {term}\nVoted for node 0$")
        server.script.expect("^I am a follower")
        return [peer.asked.get(term, (0, None))[1] for peer in server.peers] == [0, 0]

    wait_until(asks_both, "a request for the vote at both peers")


def test_a_candidate_with_a_majority_of_the_votes_leads(server):
    assert server.lead() in server.peers[0].asked


def test_a_candidate_without_a_majority_is_a_follower_again(server):
    term = server.follow() + 1
    server.script.expect(f"^I am a candidate. Term: {term}$")
    assert server.script.expect("^I am a .*$")[0] == f"I am a follower. Term: {term}"


def test_a_candidate_that_gets_a_reply_with_a_higher_term_follows_in_that_term(server):
    server.follow()
    term = server.later_term()
    server.peers[1].term = term
    server.script.expect(f"^I am a follower. Term: {term}$")


# --- A leader ---


def test_a_leader_sends_each_server_a_heartbeat_every_50_ms(server):
    term = server.lead()

    def is_regular(peer):
        times = [arrival for arrival, sent_term in peer.heartbeats if sent_term == term][-11:]
        return len(times) == 11 and 0.45 < times[-1] - times[0] < 0.75

    wait_until(lambda: all(map(is_regular, server.peers)), "ten heartbeats in half a second")


def test_a_leader_follows_the_sender_of_a_heartbeat_with_a_higher_term(server):
    term = server.lead() + 1
    assert server.heartbeat(term).success
    assert server.script.expect("^I am a .*$")[0] == f"I am a follower. Term: {term}"


def test_a_leader_that_hangs_is_replaced_and_then_follows_the_new_one(three):
    old, _ = three.roles()
    three.servers[old].pause()
    term = three.states()[old][1]
    printed = len(three.servers[old].out)
    three.leader(other_than=old)
    three.servers[old].resume()
    three.roles()
    followed = re.findall(r"I am a follower. Term: (\d+)", three.servers[old].out[printed:])
    assert int(followed[-1]) > term


# --- GetLeader and Suspend ---


def test_every_server_names_the_same_leader_to_a_client(three):

    def check():
        leader = three.leader()
        answer = f"{leader} 127.0.0.1:{three.ports[leader]}"
        others = [(f"connect 127.0.0.1 {port}", "getleader") for port in three.ports[1:]]
        assert three.ask(0, "getleader", *others[0], *others[1]) == [answer] * 3
        for server in three.servers:
            server.expect(f"^Command from client: getleader\n{answer}$")

    three.settled(check)


def test_a_suspended_leader_is_silent_and_is_replaced(start):
    cluster = start(3, timeouts=ASSIGNED)
    old, _ = cluster.roles()
    unavailable = f"The server 127.0.0.1:{cluster.ports[old]} is unavailable"
    assert cluster.ask(old, "suspend 600", "getleader") == [unavailable]
    cluster.servers[old].expect("^Command from client: suspend 600\nSleeping for 600 seconds$")
    before = cluster.servers[old].out
    cluster.leader(other_than=old)
    assert cluster.servers[old].out == before


def test_a_suspended_leader_takes_part_again_when_its_time_is_over(three):
    old, _ = three.roles()
    begun = time.monotonic()
    recover = three.break_down(old, "suspend")
    recover()
    assert time.monotonic() - begun >= 2
    three.roles()
