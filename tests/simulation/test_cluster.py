"""`labtools.testing.Cluster`: what its actions do, and how a test fails."""

import pytest

from labtools.catalog import plain_folder
from labtools.testing import Cluster
from tests.designs.catalog import Program
from tests.simulation.planted import CASES, edited, planted, read_cases, story

RIGHT_CASES = read_cases("right_cases.json")
POLLING = """        while True:
            time.sleep(0.005)
            with self.lock:
"""
OTHER_TIMERS = {
    "it sleeps until its deadline": """        while True:
            is_leader = self.state == "leader"
            time.sleep(0.005 if is_leader else max(self.deadline - time.monotonic(), 0))
            with self.lock:
""",
    "it spins": """        while True:
            while self.state != "leader" and time.monotonic() < self.deadline:
                pass
            with self.lock:
""",
    "it waits for a condition": """        while True:
            with self.lock:
                threading.Condition(self.lock).wait_for(lambda: False, 0.02)
""",
}


def roles(cluster):
    return [f"{server.role} {server.term}" for server in cluster.servers]


def elect(cluster, server):
    cluster.time_out(server)
    cluster.deliver()


def count_a_late_vote(cluster):
    cluster.time_out(0)
    cluster.deliver("RequestVote", 0, 1)
    cluster.time_out(0)  # It gives up,
    cluster.time_out(0)  # and asks in term 2.
    cluster.deliver("RequestVote reply", 1, 0)


def test_the_members_are_those_that_the_manual_promises():
    promised = (
        "call cut deliver disturb drop heal hold isolate kill leader messages release restart run"
        " run_until servers time_out"
    )
    assert [name for name in dir(Cluster) if not name.startswith("_")] == promised.split()


@pytest.mark.slow
def test_a_write_succeeds_only_at_a_leader_with_a_majority():
    with Cluster(plain_folder("6b"), servers=3) as cluster:
        follower = cluster.servers[1]
        cluster.time_out(0)
        cluster.run_until(lambda: cluster.leader == 0)
        kept = cluster.call(0, "SetVal", key="x", value="1")
        assert (kept.reply, kept.error, kept.is_done, kept.succeeded) == (None, None, False, False)
        cluster.run_until(lambda: follower.commit_index == 2)
        assert kept.succeeded
        assert follower.log == {1: (1, ""), 2: (1, "x 1")}
        assert (follower.role, follower.term, follower.voted_for) == ("follower", 1, 0)
        assert "Voted for node 0" in follower.printed

        cluster.isolate(0)
        lost = cluster.call(0, "SetVal", key="x", value="2")
        cluster.run(seconds=2.5)
        assert lost.is_done and not lost.reply.success
        assert cluster.call(1, "GetVal", "x").reply.value == "1"


@pytest.mark.slow
def test_a_broken_rule_fails_the_test_with_the_screen_of_its_finding(tmp_path):
    with Cluster(planted(tmp_path, CASES["l6-late-vote"])) as cluster:
        count_a_late_vote(cluster)
        with pytest.raises(AssertionError) as failure:
            cluster.run(seconds=1)
        with pytest.raises(RuntimeError, match="has ended at its first broken rule"):
            cluster.heal()
    screen = str(failure.value)
    assert screen.startswith("FAIL  Only a majority of its own term makes a leader (R8 of lab 6)")
    assert "you let the timer of server 0 run out" in story(screen)[0]
    assert "server 0 gets the reply that server 1 sent" in screen
    assert 'if is_granted and self.state == "candidate":' in screen
    assert "labs check" not in screen and len(screen.splitlines()) <= 40


@pytest.mark.slow
def test_a_right_server_does_not_count_a_late_vote():
    with Cluster(plain_folder(6)) as cluster:
        count_a_late_vote(cluster)
        assert roles(cluster)[0] == "candidate 2"


@pytest.mark.slow
def test_the_run_of_a_seed_fails_with_the_table_of_its_race(tmp_path):
    folder = planted(tmp_path, CASES["l6-no-lock"])
    cluster = Cluster(folder, seed="11.81", faults="jb4l")
    with cluster, pytest.raises(AssertionError, match="This is a race"):
        cluster.run(seconds=1)


@pytest.mark.slow
def test_an_exception_in_a_handler_fails_the_test(tmp_path):
    raises = "server.py", 'print("Command from client: getleader")', "print({}['key'])"
    with Cluster(edited(tmp_path, 6, raises)) as cluster:
        elect(cluster, 0)
        with pytest.raises(AssertionError, match=r"(?s)KeyError.*server.py:\d+ in GetLeader"):
            cluster.call(1, "GetLeader")


@pytest.mark.slow
def test_a_wait_that_cannot_end_fails_with_the_state_of_the_cluster():
    with Cluster(plain_folder(6)) as cluster:
        cluster.time_out(0)
        cluster.hold("RequestVote", 0, 1)
        cluster.isolate(0)
        cluster.kill(2)
        with pytest.raises(AssertionError, match="still false after 1 s") as failure:
            cluster.run_until(lambda: cluster.leader == 0, seconds=1)
    rows = [row.strip() for row in str(failure.value).splitlines()]
    assert "server 2: not running" in rows
    assert "Fault: no calls to or from server 0" in rows
    assert "Held: RequestVote from server 0 to server 1 (term=1)" in rows


@pytest.mark.slow
def test_a_message_is_held_until_its_release_and_a_dropped_one_never_arrives():
    with Cluster(plain_folder(6)) as cluster:
        cluster.time_out(0)
        cluster.hold("RequestVote", 0, 1)
        cluster.drop("RequestVote", 0, 2)
        cluster.deliver()
        cluster.run(seconds=0.1)
        assert cluster.messages == [("RequestVote", 0, 1)]
        assert roles(cluster) == ["candidate 1", "follower 0", "follower 0"]
        cluster.release("RequestVote", 0, 1)
        cluster.run(seconds=0.02)
        assert cluster.leader == 0
        with pytest.raises(AssertionError, match="It returns 0"):
            cluster.run_until(lambda: cluster.leader, seconds=0)


@pytest.mark.slow
@pytest.mark.parametrize(("index", "term"), [(0, 1), (1, 2), (-1, 3)])
def test_the_index_chooses_among_messages_with_one_name(index, term):
    with Cluster(plain_folder(6)) as cluster:
        for _ in range(5):
            cluster.time_out(0)
        cluster.deliver("RequestVote", 0, 1, index=index)
        assert cluster.servers[1].term == term


@pytest.mark.slow
def test_a_cut_of_one_way_lets_a_request_through_and_loses_its_reply():
    with Cluster(plain_folder(6), servers=2) as cluster:
        cluster.cut(1, 0, one_way=True)
        elect(cluster, 0)
        assert roles(cluster) == ["candidate 1", "follower 1"]
        elect(cluster, 1)
        assert roles(cluster) == ["candidate 1", "candidate 2"]


@pytest.mark.slow
def test_heal_ends_the_faults_that_name_its_servers():
    with Cluster(plain_folder(6)) as cluster:
        cluster.cut(0, 1)
        cluster.cut(0, 2)
        cluster.disturb(2, delay=0.05)
        cluster.heal(1, 0)
        assert str(cluster).count("Fault") == 2
        with pytest.raises(AssertionError, match="no fault names server 1"):
            cluster.heal(1)
        cluster.heal(2)
        assert "Fault" not in str(cluster)


@pytest.mark.slow
def test_a_restart_of_lab_6c_keeps_term_and_vote_and_a_dead_server_takes_no_call():
    with Cluster(plain_folder("6c")) as cluster:
        elect(cluster, 0)
        cluster.kill(0)
        assert (cluster.leader, cluster.servers[0].is_running) == (None, False)
        assert cluster.call(0, "GetLeader").error == "UNAVAILABLE"
        cluster.restart(0)
        assert (roles(cluster)[0], cluster.servers[0].voted_for) == ("follower 1", 0)


@pytest.mark.slow
def test_a_printed_cluster_words_a_delete_as_the_page_does():
    with Cluster(plain_folder("6c")) as cluster:
        elect(cluster, 0)
        cluster.call(0, "CompareAndSet", key="x", expected="1")
        assert "(1, 'delete x if 1')" in str(cluster)


@pytest.mark.slow
@pytest.mark.parametrize("timer", OTHER_TIMERS)
def test_time_out_works_with_any_timer_and_leaves_the_others_alone(tmp_path, timer):
    with Cluster(edited(tmp_path, 6, ("server.py", POLLING, OTHER_TIMERS[timer]))) as cluster:
        for expected in "candidate 1", "follower 1", "candidate 2", "follower 2", "candidate 3":
            cluster.time_out(0)
            assert roles(cluster) == [expected, "follower 0", "follower 0"]


@pytest.mark.slow
def test_time_out_ends_at_a_pre_vote(tmp_path):
    with Cluster(planted(tmp_path, RIGHT_CASES["l6-prevote-rpc"])) as cluster:
        cluster.time_out(0)
        assert cluster.messages == [("PreVote", 0, 1), ("PreVote", 0, 2)]


@pytest.mark.slow
def test_a_leader_with_the_names_of_the_paper_is_seen_to_step_down(tmp_path):
    with Cluster(Program("paper6b").plant(tmp_path)) as cluster:
        elect(cluster, 0)
        assert roles(cluster)[0] == "leader 1"
        elect(cluster, 1)
        assert roles(cluster) == ["follower 2", "leader 2", "follower 2"]


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
def test_an_impossible_action_fails_a_strict_test_and_is_skipped_in_another(capsys):
    missing = "there is no AppendEntries from server 0 to server 1 to deliver"
    with Cluster(plain_folder(6)) as cluster, pytest.raises(AssertionError, match=missing):
        cluster.deliver("AppendEntries", 0, 1)
    with Cluster(plain_folder(6), strict=False) as cluster:
        cluster.deliver("AppendEntries", 0, 1)
        elect(cluster, 0)
        assert cluster.leader == 0
    assert capsys.readouterr().out == f"A step is skipped: {missing}.\n"


@pytest.mark.slow
def test_a_wrong_argument_is_named_and_changes_nothing():
    with Cluster(plain_folder("6b"), strict=False) as cluster:
        before = str(cluster)
        mistakes = {
            "an id from 0 to 2, not 3": lambda: cluster.time_out(3),
            "no RPC 'Vote', only RequestVote": lambda: cluster.drop("Vote", 0, 1),
            "a kind, a sender and a receiver": lambda: cluster.deliver("RequestVote"),
            "two different programs": lambda: cluster.cut(1, 1),
            "a share from 0.01 to 1": lambda: cluster.disturb(loss=30),
            "has these fields: key, value": lambda: cluster.call(0, "SetVal", name="x"),
            "does not take 1 as its value": lambda: cluster.call(0, "SetVal", value=1),
            "no field that takes '5'": lambda: cluster.call(0, "Suspend", "5"),
            "does not take None as its value": lambda: cluster.call(0, "SetVal", "x", None),
            "does not take 1.5 as its period": lambda: cluster.call(0, "Suspend", 1.5),
            "both '1' and key='x'": lambda: cluster.call(0, "SetVal", "1", key="x"),
            "an index is a whole number": lambda: cluster.drop("RequestVote", 0, 1, index="a"),
            "seconds from 0 on": lambda: cluster.run(-1),
            "needs a function": lambda: cluster.run_until(cluster.leader == 0),
        }
        for message, mistake in mistakes.items():
            with pytest.raises((TypeError, ValueError), match=message):
                mistake()
        assert str(cluster) == before
    with pytest.raises(RuntimeError, match="runs only within `with Cluster"):
        cluster.heal()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"folder": "nowhere"}, "there is no folder nowhere in "),
        ({"folder": plain_folder(1)}, "cannot simulate this program"),
        ({"servers": 6}, "2 to 5 servers, not 6"),
        ({"lab": "7"}, "`lab` is one of"),
        ({"seed": "x"}, "expected a seed"),
        ({"seed": "1", "servers": 3}, "leave `servers` out"),
        ({"faults": "none"}, "needs the `seed`"),
    ],
)
def test_a_cluster_that_cannot_start_says_why(arguments, message):
    with pytest.raises((ValueError, RuntimeError), match=message):
        Cluster(**{"folder": plain_folder(6), **arguments}).__enter__()
