"""`Cluster` judges all that a restart cannot excuse, and warns of what it has not judged."""

import contextlib
import warnings

import pytest

from labtools.catalog import plain_folder
from labtools.scenarios.lab6b import must_elect, replicate
from labtools.testing import Cluster
from tests.simulation.bugs import OWN_VOTE_IS_ENOUGH, SECOND_VOTE, with_bugs
from tests.simulation.planted import CASES, edited, planted

pytestmark = pytest.mark.filterwarnings("error")
RACE = {"seed": "11.81", "faults": "jb4l"}  # of "l6-no-lock"


@contextlib.contextmanager
def cautioned(text):
    """Expect one warning that names this file, and that `-W error` does not raise."""
    with warnings.catch_warnings(record=True) as shown:
        yield
    [warning] = shown
    assert text in str(warning.message)
    assert warning.filename == __file__


def restart(cluster, *servers):
    for server in servers:
        cluster.kill(server)
        cluster.restart(server)


def ask(cluster, candidate, *voters):
    for voter in voters:
        cluster.deliver("RequestVote", candidate, voter)
        cluster.deliver("RequestVote reply", voter, candidate)


def send_a_heartbeat(cluster, leader, follower):
    cluster.time_out(leader)
    cluster.deliver("AppendEntries", leader, follower)


@pytest.mark.slow
@pytest.mark.parametrize("restarted", [4, 3, 0])
def test_a_restart_does_not_excuse_the_second_vote_of_another_server(tmp_path, restarted):
    with Cluster(with_bugs(tmp_path, 6, SECOND_VOTE), servers=5) as cluster:
        cluster.time_out(0)
        cluster.time_out(1)
        ask(cluster, 0, 2, 3)
        restart(cluster, restarted)
        with pytest.raises(
            AssertionError, match="server 2 has voted for server 0 and for server 1"
        ):
            ask(cluster, 1, 2)


@pytest.mark.slow
def test_a_restarted_server_is_held_to_its_votes_since_the_restart(tmp_path):
    with Cluster(with_bugs(tmp_path, 6, SECOND_VOTE), servers=5) as cluster:
        for candidate in 0, 1, 2:
            cluster.time_out(candidate)
        ask(cluster, 0, 4)
        restart(cluster, 4)
        ask(cluster, 1, 4)
        with pytest.raises(AssertionError, match="voted for server 1 and for server 2"):
            ask(cluster, 2, 4)


@pytest.mark.slow
def test_the_votes_before_a_restart_do_not_make_a_leader_after_it(tmp_path):
    with Cluster(with_bugs(tmp_path, 6, OWN_VOTE_IS_ENOUGH)) as cluster:
        cluster.time_out(0)
        ask(cluster, 0, 1)
        send_a_heartbeat(cluster, 0, 1)
        restart(cluster, 0)
        cluster.time_out(0)
        with pytest.raises(AssertionError, match="leads term 1 with 1 of 3 votes"):
            cluster.time_out(0)
            cluster.deliver("AppendEntries", 0, 1, index=-1)


@pytest.mark.slow
@pytest.mark.parametrize("restarted", [2, 0])
def test_two_leaders_by_a_forgotten_vote_are_a_warning_and_no_finding(restarted):
    warns = pytest.warns(
        UserWarning, match=f"Term 1 has two leaders.*server {restarted} has forgot"
    )
    with warns, Cluster(plain_folder(6)) as cluster:
        cluster.time_out(0)
        cluster.time_out(1)
        ask(cluster, 0, 2)
        send_a_heartbeat(cluster, 0, 2)
        restart(cluster, restarted)
        ask(cluster, 1, restarted)
        send_a_heartbeat(cluster, 1, 2)


@pytest.mark.slow
@pytest.mark.parametrize("lab", ["6", "6b", "6c"])
def test_an_ordinary_restart_is_no_warning(lab):
    with Cluster(plain_folder(lab)) as cluster:
        cluster.run_until(lambda: cluster.leader is not None)
        if lab != "6":
            write = cluster.call(cluster.leader, "SetVal", "x", "1")
            cluster.run_until(lambda: write.succeeded)
        old = cluster.leader
        cluster.kill(old)
        cluster.run_until(lambda: cluster.leader is not None)
        cluster.restart(old)
        cluster.run(seconds=1)


@pytest.mark.slow
def test_a_write_that_restarts_have_lost_is_a_warning():
    warns = pytest.warns(UserWarning, match="Logs and reads are no longer judged")
    with warns, Cluster(plain_folder("6b")) as cluster:
        must_elect(cluster, 0, voters=[1])
        cluster.call(0, "SetVal", "x", "first")
        replicate(cluster, 0, followers=[1], value="first")
        restart(cluster, 0, 1)
        must_elect(cluster, 2, voters=[1])
        cluster.call(2, "SetVal", "x", "second")
        replicate(cluster, 2, followers=[1], value="second")


@pytest.mark.slow
def test_terms_that_begin_again_far_below_the_highest_are_a_warning():
    warns = pytest.warns(UserWarning, match="has voted in term 1. That election is not judged")
    with warns, Cluster(plain_folder(6), servers=2) as cluster:
        for term in range(12):
            cluster.time_out(term % 2)
            cluster.deliver()
        restart(cluster, 0, 1)
        cluster.time_out(0)
        cluster.deliver()


@pytest.mark.slow
def test_a_handler_that_is_not_written_is_a_warning(tmp_path):
    gap = "server.py", 'print("Command from client: getleader")', "raise NotImplementedError"
    warns = pytest.warns(UserWarning, match="GetLeader has raised NotImplementedError")
    with warns, Cluster(edited(tmp_path, 6, gap)) as cluster:
        cluster.call(0, "GetLeader")


@pytest.mark.slow
def test_a_saved_race_warns_once_its_function_has_another_name(tmp_path):
    folder = planted(tmp_path, CASES["l6-no-lock"])
    source = (folder / "server.py").read_text()
    source = source.replace("class Server", "class Node").replace("[Server] = Server", " = Node")
    (folder / "server.py").write_text(source.replace("kind: type =", "kind ="))
    with cautioned("not come up in the test: jb4l."), Cluster(folder, **RACE) as cluster:
        cluster.run(seconds=1)


@pytest.mark.slow
def test_a_test_that_ends_before_its_fault_warns(tmp_path):
    folder = planted(tmp_path, CASES["l6-no-lock"])
    with cautioned("not come up in the test: jb4l."), Cluster(folder, **RACE):
        pass


@pytest.mark.slow
def test_a_set_of_faults_without_names_warns():
    cluster = Cluster(plain_folder(6), seed="1", faults="0AQAA")
    with cautioned("known only by their order"), cluster:
        cluster.run(seconds=1)


@pytest.mark.slow
@pytest.mark.parametrize("faults", [None, "all", "none"])
def test_a_seed_without_a_list_of_faults_is_no_warning(faults):
    with Cluster(plain_folder(6), seed=1, faults=faults) as cluster:
        cluster.run(seconds=1)


@pytest.mark.slow
def test_a_test_that_has_skipped_all_its_messages_warns():
    with cautioned("Every step"), Cluster(plain_folder(6), strict=False) as cluster:
        cluster.time_out(0)
        cluster.deliver("PreVote", 0, 1)


@pytest.mark.parametrize("seed", [1.20, 11.81, 3.0])
def test_a_seed_that_is_a_float_warns(seed):
    with cautioned(f"runs the seed {seed}. Put quotes"):
        Cluster(plain_folder(6), seed=seed)


@pytest.mark.slow
def test_a_value_without_a_name_is_sent_as_it_is_or_with_a_warning():
    with Cluster(plain_folder("6c")) as cluster:
        must_elect(cluster, 0, voters=[1, 2])

        def reply_to(*arguments):
            call = cluster.call(0, *arguments)
            cluster.run_until(lambda: call.is_done)
            return call.reply

        reply_to("CompareAndSet", "x", None, b"bytes", 7, 1.0)
        assert reply_to("GetVal", "x").value == "bytes"
        with cautioned("1.1 is sent as '1.1'"):
            reply_to("SetVal", "x", 1.10)
        assert reply_to("GetVal", "x").value == "1.1"
        reply_to("CompareAndSet", "x", "1.1", None)
        assert not reply_to("GetVal", "x").success


@pytest.mark.slow
@pytest.mark.parametrize("is_right", [True, False])
def test_a_deposed_leader_ends_no_judging_after_a_harmless_restart(tmp_path, is_right):
    true_at_timeout = "server.py", "return self.commit_index >= index and", "return True or"
    folder = edited(tmp_path, "6b", *([] if is_right else [true_at_timeout]))
    failure = pytest.raises(AssertionError, match="A write that has returned True is committed")
    with contextlib.nullcontext() if is_right else failure, Cluster(folder) as cluster:
        must_elect(cluster, 0, voters=[1, 2])
        cluster.heal()
        cluster.run(seconds=0.3)
        restart(cluster, 1)
        cluster.run_until(lambda: cluster.servers[1].commit_index == 1)
        cluster.isolate(0)
        cluster.call(0, "SetVal", "x", "lost")
        cluster.run(seconds=3)
        cluster.heal()
        cluster.run(seconds=1)
