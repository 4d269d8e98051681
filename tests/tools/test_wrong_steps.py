"""The rules report a wrong step at its call, before any harm, and spare a right one like it."""

import pytest

from labtools.records.batch import CLIENT
from labtools.rules.violations import Requirement
from tests.tools.judged import Cluster

X = {"term": 1, "key": "x", "value": "1"}
NAMES_AN_INDEX = "message AppendEntriesReply {", "message AppendEntriesReply { uint64 last = 9;"
PRE_VOTE = "message RequestVoteRequest {", "message RequestVoteRequest { bool pre_vote = 9;"
BATCH = "message AppendEntriesRequest {"
WRAPPED = (
    ("repeated Entry entries = 5;", "Batch batch = 5;"),
    (BATCH, f"message Batch {{ repeated Entry entries = 1; }}\n{BATCH}"),
)
SERVICE = "service Raft {"


def led(size=3, *edits, **options):
    """Return a cluster in which server 0 leads term 1, and a client has asked it for x=1."""
    cluster = Cluster(size, *edits, **options)
    cluster.elect(0, range(1, size // 2 + 1), term=1)
    cluster.set_x = cluster.begin("SetVal", CLIENT, 0, key="x", value="1")
    return cluster


def verdict(cluster):
    return cluster.found()[1:] if cluster.violations else None


# Commits


@pytest.mark.parametrize("is_exact", [True, False])
@pytest.mark.parametrize(
    ("size", "copies", "is_right"),
    [(2, 1, True), (3, 1, True), (4, 1, False), (4, 2, True), (5, 1, False), (5, 2, True)],
)
def test_a_commit_that_a_peer_is_told_of_needs_a_majority(size, copies, is_right, is_exact):
    cluster = led(size, is_exact=is_exact)
    for follower in range(1, copies + 1):
        cluster.append(0, follower, 1, entries=[X])
    told = cluster.send(0, 1, 1, after=(1, 1), commit=1)
    wrong = Requirement.COMMIT_BY_MAJORITY, "server 0", told
    assert verdict(cluster) == (None if is_right else wrong)


@pytest.mark.parametrize("fate", ["lost", "failed", "refused", "unanswered"])
def test_only_a_true_confirms_an_entry(fate):
    cluster = led()
    request = cluster.send(0, 1, 1, entries=[X], is_lost=fate == "lost")
    if fate == "failed":
        cluster.end(request)
    elif fate == "refused":
        cluster.answer(request, term=1, success=False)
    cluster.answer(cluster.set_x, success=True)
    assert verdict(cluster) == (Requirement.COMMIT_BEFORE_TRUE, "server 0", cluster.set_x)


def test_a_follower_that_names_its_index_may_confirm_what_it_has_not_answered():
    cluster = led(3, NAMES_AN_INDEX)
    cluster.send(0, 1, 1, entries=[X])
    cluster.answer(cluster.send(0, 1, 1), term=1, success=True, last=1)
    cluster.answer(cluster.set_x, success=True)
    assert not cluster.violations


def test_a_swap_that_returns_success_needs_a_majority_too():
    cluster = led()
    session = {"key": "lock", "client_id": 7, "sequence": 1}
    swap = cluster.begin("CompareAndSet", CLIENT, 0, **session)
    cluster.send(0, 1, 1, entries=[{"term": 1, **session}], is_lost=True)
    cluster.answer(swap, success=True)
    assert verdict(cluster) == (Requirement.COMMIT_BEFORE_TRUE, "server 0", swap)


def test_entries_in_a_message_of_their_own_are_counted_one_by_one():
    cluster = led(3, *WRAPPED)
    entries = [X, {"term": 1}]
    cluster.send(0, 2, 1, batch={"entries": entries[:1]}, is_lost=True)
    cluster.append(0, 1, 1, batch={"entries": entries})
    cluster.send(0, 2, 1, after=(1, 1), batch={"entries": entries[1:]}, commit=2)
    assert not cluster.violations


def leading_again():
    """Return a cluster in which server 0 has led term 1 without a copy of x, and leads term 3."""
    cluster = led()
    cluster.send(0, 1, 1, entries=[X], is_lost=True)
    cluster.elect(0, [1], term=3, end=(1, 1))
    cluster.append(0, 1, 3, entries=[X])
    return cluster


def test_a_majority_in_a_later_term_commits_nothing():
    cluster = leading_again()
    told = cluster.send(0, 1, 3, after=(1, 1), commit=1)
    assert verdict(cluster) == (Requirement.COMMIT_IN_OWN_TERM, "server 0", told)


def test_a_leader_that_shows_such_an_entry_has_counted_its_copies():
    cluster = leading_again()
    read = read_x(cluster, 0)
    assert verdict(cluster) == (Requirement.COMMIT_IN_OWN_TERM, "server 0", read)


@pytest.mark.parametrize("why", ["a later entry", "all servers"])
def test_an_old_entry_is_committed_with_one_of_the_leader_s_term_or_when_all_have_it(why):
    cluster = leading_again()
    if why == "all servers":
        cluster.append(0, 2, 3, entries=[X])
    else:
        cluster.append(0, 1, 3, after=(1, 1), entries=[{"term": 3}])
    cluster.send(0, 1, 3, after=(1, 1), commit=1)
    assert not cluster.violations


def test_a_leader_may_tell_of_a_commit_only_when_it_leads_again():
    cluster = led()
    cluster.append(0, 1, 1, entries=[X])
    cluster.elect(0, [2], term=3, end=(1, 1))
    cluster.send(0, 2, 3, after=(1, 1), commit=1)
    assert not cluster.violations


@pytest.mark.parametrize(("kind", "is_judged"), [("GetLeaderRequest", True), ("Entry", False)])
def test_commits_are_not_judged_once_another_rpc_may_have_carried_entries(kind, is_judged):
    cluster = led(3, (SERVICE, f"{SERVICE} rpc Push({kind}) returns (SuspendReply);"))
    cluster.begin("Push", 0, 1)
    cluster.send(0, 2, 1, entries=[X], is_lost=True)
    cluster.send(0, 2, 1, entries=[X], commit=1)
    assert bool(cluster.violations) == is_judged
    assert cluster.judge.unknown_rpc == ("" if is_judged else "Push")


def test_a_request_that_sets_out_before_the_first_entry_may_confirm_its_own():
    cluster = led()
    second = cluster.send(0, 1, 1, after=(1, 1), entries=[X])
    cluster.append(0, 1, 1, entries=[{"term": 1}])
    cluster.answer(second, term=1, success=True)
    cluster.send(0, 2, 1, after=(2, 1), commit=2)
    assert not cluster.violations
    told = cluster.send(0, 2, 1, after=(2, 1), entries=[{"term": 1}], commit=3)
    assert verdict(cluster) == (Requirement.COMMIT_BY_MAJORITY, "server 0", told)


@pytest.mark.parametrize(
    ("sent", "is_wrong"), [({"term": 1}, True), ({"term": 1, "value": "y=2 z=3"}, False)]
)
def test_a_true_for_a_write_that_no_request_has_carried_is_wrong(sent, is_wrong):
    cluster = led()
    cluster.append(0, 1, 1, entries=[X])
    cluster.begin("SetVal", CLIENT, 0, key="z", value="3")
    write = cluster.begin("SetVal", CLIENT, 0, key="y", value="2")
    cluster.append(0, 1, 1, after=(1, 1), entries=[sent])
    cluster.answer(write, success=True)
    wrong = Requirement.COMMIT_BEFORE_TRUE, "server 0", write
    assert verdict(cluster) == (wrong if is_wrong else None)


@pytest.mark.parametrize("sign", ["a candidacy", "a refusal"])
@pytest.mark.parametrize(("copies", "is_wrong"), [(1, True), (2, False)])
def test_a_leader_that_has_needed_its_own_copy_has_it_after_a_restart(copies, is_wrong, sign):
    cluster = led()
    for follower in range(1, copies + 1):
        cluster.append(0, follower, 1, entries=[X])
    cluster.answer(cluster.set_x, success=True)
    cluster.restart(0)
    if sign == "a candidacy":
        call = cluster.ask_for_vote(0, 2, term=2)
    else:
        cluster.elect(1, [2], term=2, end=(1, 1))
        call = cluster.answer(cluster.send(1, 0, 2, after=(1, 1)), term=2, success=False)
    wrong = Requirement.SAVED_OWN_COPY, "server 0", call
    assert verdict(cluster) == (wrong if is_wrong else None)


def test_a_deposed_leader_that_passes_a_success_on_has_not_counted_its_own_copy():
    cluster = led()
    cluster.append(0, 1, 1, entries=[X])
    cluster.elect(1, [2], term=2, end=(1, 1))
    cluster.append(1, 2, 2, entries=[X, {"term": 2}])
    cluster.answer(cluster.set_x, success=True)
    cluster.restart(0)
    cluster.ask_for_vote(0, 2, term=3)
    assert not cluster.violations


# What a follower applies


def read_x(cluster, server):
    return cluster.answer(cluster.begin("GetVal", CLIENT, server, key="x"), success=True, value="1")


def test_a_follower_applies_no_entry_before_it_is_told_of_its_commit():
    cluster = led()
    cluster.append(0, 1, 1, entries=[X])
    read_x(cluster, 0)
    assert not cluster.violations
    read = read_x(cluster, 1)
    assert verdict(cluster) == (Requirement.APPLY_COMMITTED, "server 1", read)


@pytest.mark.parametrize(
    ("rpc", "when", "is_wrong"),
    [
        ("Ping", "before the commit", True),
        ("Ping", "after it", False),
        ("Ping", "across it", False),
        ("PreVote", "after it", True),
    ],
)
def test_an_added_rpc_tells_only_of_the_commits_before_its_end(rpc, when, is_wrong):
    cluster = led(3, (SERVICE, f"{SERVICE} rpc {rpc}(SuspendRequest) returns (SuspendReply);"))
    if when != "after it":
        added = cluster.begin(rpc, 0, 1)
    if when == "before the commit":
        cluster.answer(added)
    cluster.append(0, 1, 1, entries=[X])
    if when == "after it":
        cluster.answer(cluster.begin(rpc, 0, 1))
    read = read_x(cluster, 1)
    wrong = Requirement.APPLY_COMMITTED, "server 1", read
    assert verdict(cluster) == (wrong if is_wrong else None)


def test_a_follower_applies_nothing_past_what_its_leader_has_confirmed():
    cluster = led()
    for follower in 1, 2:
        cluster.append(0, follower, 1, entries=[X])
    cluster.elect(2, [1], term=2, end=(1, 1))
    cluster.append(2, 1, 2, commit=1)
    read = read_x(cluster, 1)
    assert verdict(cluster) == (Requirement.APPLY_COMMITTED, "server 1", read)


def test_a_follower_may_apply_an_entry_while_its_reply_waits_for_the_disk():
    cluster = led()
    cluster.append(0, 1, 1, entries=[X])
    cluster.send(0, 2, 1, entries=[X], commit=1)
    read_x(cluster, 2)
    assert not cluster.violations


def test_a_follower_never_shows_less_than_before():
    cluster = led()
    cluster.append(0, 1, 1, entries=[X])
    cluster.append(0, 1, 1, after=(1, 1), commit=1)
    read_x(cluster, 1)
    read = cluster.answer(cluster.begin("GetVal", CLIENT, 1, key="x"), success=False)
    assert verdict(cluster) == (Requirement.APPLY_COMMITTED, "server 1", read)


# Confirmed reads


def reading(**options):
    """Return five servers that have committed x=1, an unanswered heartbeat, and a read."""
    cluster = led(5, **options)
    for follower in 1, 2:
        cluster.append(0, follower, 1, entries=[X])
    heartbeat = cluster.send(0, 2, 1)
    return cluster, heartbeat, cluster.begin("GetVal", CLIENT, 0, key="x")


def confirm(cluster, read):
    return cluster.answer(read, success=True, value="1", confirmed=True)


@pytest.mark.parametrize("is_exact", [True, False])
@pytest.mark.parametrize("second", ["none", "the same peer", "sent before", "a higher term"])
def test_a_confirmed_read_needs_new_answers_of_a_majority(second, is_exact):
    cluster, heartbeat, read = reading(is_exact=is_exact)
    cluster.append(0, 1, 1)
    if second == "the same peer":
        cluster.append(0, 1, 1)
    elif second == "sent before":
        cluster.answer(heartbeat, term=1, success=True)
    elif second == "a higher term":
        cluster.answer(cluster.send(0, 3, 1), term=2, success=False)
    confirm(cluster, read)
    assert verdict(cluster) == (Requirement.CONFIRM_BY_MAJORITY, "server 0", read)


def test_a_false_of_the_same_term_confirms_a_read_too():
    cluster, _, read = reading()
    cluster.append(0, 1, 1)
    cluster.answer(cluster.send(0, 3, 1, after=(1, 1)), term=1, success=False)
    confirm(cluster, read)
    assert not cluster.violations


def test_a_confirmed_read_may_be_answered_when_its_server_stands_in_a_later_term():
    cluster, _, read = reading()
    for follower in 1, 2:
        cluster.append(0, follower, 1)
    cluster.elect(0, [1, 2, 3], term=3, end=(1, 1))
    confirm(cluster, read)
    assert not cluster.violations


def test_a_read_may_be_confirmed_by_its_own_entry_which_a_later_leader_has_committed():
    cluster, _, read = reading()
    cluster.append(0, 1, 1, after=(1, 1), entries=[{"term": 1}])
    cluster.elect(1, [2, 3], term=2, end=(2, 1))
    for follower in 2, 0:
        cluster.append(1, follower, 2, after=(1, 1), entries=[{"term": 1}, {"term": 2}])
    confirm(cluster, read)
    assert not cluster.violations


def test_a_read_that_is_passed_on_is_judged_at_the_server_that_answers_it():
    cluster, _, _ = reading()
    read = cluster.begin("GetVal", CLIENT, 3, key="x")
    passed_on = confirm(cluster, cluster.begin("GetVal", 3, 0, key="x"))
    confirm(cluster, read)
    assert [violation.call for violation in cluster.violations] == [passed_on]


def test_a_new_leader_commits_before_it_confirms_a_read():
    cluster = leading_again()
    read = cluster.begin("GetVal", CLIENT, 0, key="y")
    cluster.append(0, 1, 3)
    cluster.answer(read, confirmed=True)
    assert verdict(cluster) == (Requirement.CONFIRM_AFTER_COMMIT, "server 0", read)


# Terms and votes


def test_a_server_answers_with_the_highest_term_that_it_has_seen():
    cluster = led()
    cluster.answer(cluster.ask_for_vote(2, 1, term=5), term=1, result=False)
    assert not cluster.violations  # Some reply with the term that they had before the request.
    heartbeat = cluster.append(0, 1, 1)
    assert verdict(cluster) == (Requirement.HIGHER_TERM, "server 1", heartbeat)


def test_a_request_that_has_arrived_before_the_higher_term_may_be_answered_after_it():
    cluster = led()
    heartbeat = cluster.send(0, 1, 1)
    cluster.vote(2, 1, term=5)
    cluster.answer(heartbeat, term=1, success=True)
    assert not cluster.violations


@pytest.mark.parametrize("has_refused", [True, False])
def test_a_new_candidate_that_has_refused_a_rival_has_cast_its_own_vote(has_refused):
    cluster = Cluster()
    cluster.answer(cluster.ask_for_vote(1, 2, term=1), term=1, result=False)
    if has_refused:
        cluster.answer(cluster.ask_for_vote(0, 1, term=1), term=1, result=False)
    vote = cluster.vote(0, 1, term=1)
    assert verdict(cluster) == ((Requirement.ONE_VOTE, "server 1", vote) if has_refused else None)


def test_a_pre_vote_changes_no_term_and_binds_no_vote():
    cluster = led(3, PRE_VOTE)
    for candidate in 0, 2:
        cluster.answer(cluster.ask_for_vote(candidate, 1, 2, pre_vote=True), term=1, result=True)
    cluster.append(0, 1, 1)
    assert not cluster.violations


@pytest.mark.parametrize(
    ("interval", "excuse", "is_wrong"),
    [(0.05, "", True), (0, "", False), (0.05, "pause", False), (0.05, "inexact times", False)],
)
def test_a_leader_stops_at_a_higher_term_but_may_empty_its_queue(interval, excuse, is_wrong):
    cluster = led(is_exact=excuse != "inexact times")
    if excuse == "pause":
        cluster.judge.excuse_delay("server 0", until=1)
    for _ in range(4):
        assert not cluster.violations
        heartbeat = cluster.answer(cluster.send(0, 1, 1), term=2, success=False)
        cluster.now += interval
    wrong = Requirement.HIGHER_TERM, "server 0", heartbeat
    assert verdict(cluster) == (wrong if is_wrong else None)


@pytest.mark.parametrize(("voter", "candidate"), [(1, 0), (0, 0), (1, 2), (0, 2)])
def test_a_vote_still_stands_after_a_restart(voter, candidate):
    cluster = led()
    request = cluster.ask_for_vote(candidate, voter, term=1)
    cluster.restart(voter)
    request.delivered = cluster.now + 0.0001
    cluster.answer(request, term=1, result=True)
    wrong = Requirement.SAVED_VOTE, f"server {voter}", request
    assert verdict(cluster) == (None if candidate == 0 else wrong)


@pytest.mark.parametrize("term", [4, 5, 6])
def test_a_restarted_server_stands_only_in_a_new_term(term):
    cluster = Cluster()
    cluster.answer(cluster.ask_for_vote(0, 1, term=5), term=5, result=False)
    cluster.restart(1)
    request = cluster.ask_for_vote(1, 2, term)
    wrong = Requirement.SAVED_TERM, "server 1", request
    assert verdict(cluster) == (None if term == 6 else wrong)


def test_a_restarted_server_answers_with_its_saved_term():
    cluster = led()
    cluster.vote(2, 1, term=5)
    cluster.restart(1)
    heartbeat = cluster.append(0, 1, 1)
    assert verdict(cluster) == (Requirement.SAVED_TERM, "server 1", heartbeat)


def test_a_vote_that_compares_the_index_first_is_wrong_and_hides_no_later_step():
    cluster = led()
    cluster.elect(1, [2], term=2)
    cluster.append(1, 2, 2, entries=[{"term": 2}])
    cluster.send(0, 2, 3, is_lost=True)  # It cannot have cut the log.
    cluster.violations.clear()
    vote = cluster.vote(0, 2, term=4, end=(2, 1))
    assert verdict(cluster) == (Requirement.TERM_FIRST, "server 2", vote)
    cluster.send(1, 2, 2, after=(1, 2), commit=1)
    cluster.send(0, 2, 4, entries=[X])
    assert cluster.violations[-1].requirement is Requirement.KEEP_COMMITTED
