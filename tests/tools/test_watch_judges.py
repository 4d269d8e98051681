"""The rules of `--watch` and `labs simulate`, on calls in an order that no real run would keep."""

import itertools
import shutil

import pytest
from google.protobuf import message_factory

from labtools.author import Call
from labtools.catalog import plain_folder
from labtools.checks.lab05.steps import Ask, Key
from labtools.harness.protos import Services
from labtools.launcher.live.chord_keys import Keys
from labtools.records.batch import Batch
from labtools.rules.coverage import Coverage
from labtools.rules.raft_commits import Commits
from labtools.rules.raft_entries import Entries, _term_in
from labtools.rules.raft_logs import Logs
from labtools.rules.raft_order import Order
from labtools.rules.raft_sessions import Sessions
from labtools.rules.raft_store import Store
from labtools.rules.requests import sent
from labtools.watching.ballots import Ballots


@pytest.fixture(scope="module")
def call(tmp_path_factory):
    """Return a function that makes a call, which begins after the last one has ended."""
    folder = tmp_path_factory.mktemp("protos")
    shutil.copy(plain_folder(5) / "chord.proto", folder)
    shutil.copy(plain_folder("6c") / "raft.proto", folder)
    methods = {method.name: method for method in Services(folder).methods}
    clock = itertools.count(1)

    def call(name, request, sender="client", receiver="server 0", **reply):
        method = methods[name]
        record = Call(method, done=True)
        record.requests = [message_factory.GetMessageClass(method.input_type)(**request)]
        record.replies = [message_factory.GetMessageClass(method.output_type)(**reply)]
        record.sender = sender
        record.receiver = receiver
        record.began = next(clock)
        record.delivered = next(clock)
        record.answered = next(clock)
        record.returned = next(clock)
        return record

    return call


def told(violations):
    return [f"{violation.requirement.number}: {violation.seen}" for violation in violations]


class Cluster:
    """Three servers, of which each answers True to all entries."""

    def __init__(self, call):
        self.call = call
        self.entries = Entries()
        self.logs = Logs(3, Coverage())
        self.commits = Commits(3, Coverage())
        self.store = Store(self.entries, self.logs, self.commits, Sessions(), Coverage())

    def _sent(self, name, sender, receiver, request, **reply):
        lanes = f"server {sender}", f"server {receiver}"
        return sent(sender, receiver, self.call(name, request, *lanes, **reply))

    def append(self, leader, follower, term, *entries, after=(0, 0), commit=0):
        request = {"term": term, "entries": entries, "leader_commit": commit}
        request["prev_log_index"], request["prev_log_term"] = after
        accepted = self._sent("AppendEntries", leader, follower, request, success=True)
        append = self.entries.read(accepted)
        found = told([*self.logs.sent(append), *self.commits.sent(append)])
        self.commits.ended(append)
        found += told(self.logs.answered(append))
        self.logs.claim(append.call.receiver, append)
        return found

    def stand(self, candidate, term, end):
        request = {"term": term, "last_log_index": end[0], "last_log_term": end[1]}
        return told(self.logs.asked(self._sent("RequestVote", candidate, 2, request)))

    def read(self, key, value):
        call = self.call("GetVal", {"key": key}, success=True, value=value)
        return told(self.store.judge_read(call))


@pytest.fixture
def cluster(call):
    """Server 0 leads term 1, and has committed a=x with server 1."""
    cluster = Cluster(call)
    write = {"key": "a", "value": "x"}
    cluster.store.asked("SetVal", call("SetVal", write))
    assert not cluster.stand(0, 1, end=(0, 0))
    assert not cluster.append(0, 1, 1, {"term": 1, **write})
    assert not cluster.append(0, 1, 1, after=(1, 1), commit=1)
    return cluster


def test_a_leader_without_a_committed_entry_breaks_r10(cluster):
    assert not cluster.append(1, 0, 2, {"term": 2}, after=(1, 1))
    assert cluster.append(2, 1, 3, {"term": 3}) == [
        "R10: entry 1 of term 1 (a=x) is committed, but server 2 leads with entry 1 of term 3"
    ]


def test_a_commit_by_counting_breaks_r4_and_the_loss_that_follows_r10(cluster):
    old = {"term": 2, "key": "b", "value": "y"}
    cluster.store.asked("SetVal", cluster.call("SetVal", {"key": "b", "value": "y"}))
    assert not cluster.append(0, 1, 4, old, after=(1, 1), commit=1)
    assert cluster.append(0, 1, 4, after=(2, 2), commit=2) == [
        "R4: server 0 has committed entry 2 of term 2 (b=y), which 2 of 3 servers have, though no"
        " entry of its own term 4 has a majority"
    ]
    [found] = cluster.append(2, 1, 5, {"term": 3}, after=(1, 1), commit=1)
    assert found.startswith("R10: entry 2 of term 2 (b=y) is committed, but server 2 leads with")


def test_the_loss_of_an_old_entry_below_one_of_the_leader_s_term_breaks_r10(cluster):
    assert not cluster.append(0, 1, 4, {"term": 2}, {"term": 4}, after=(1, 1), commit=1)
    assert not cluster.append(0, 1, 4, after=(3, 4), commit=3)
    [found] = cluster.append(2, 1, 5, {"term": 3}, after=(1, 1), commit=1)
    assert found.startswith("R10: entry 2 of term 2 is committed, but server 2 leads with")


def test_an_old_entry_on_a_majority_may_be_replaced_while_no_leader_has_committed_it(cluster):
    assert not cluster.append(0, 1, 4, {"term": 2}, after=(1, 1), commit=1)
    assert not cluster.append(2, 1, 5, {"term": 3}, after=(1, 1), commit=1)


@pytest.mark.parametrize(
    ("requests", "down", "is_split"),
    [
        ([(0, 1, 1, False), (1, 2, 1, False), (2, 0, 1, False)], [], True),
        ([(0, 1, 1, False), (1, 0, 1, False)], [], False),  # Server 2 can still decide it.
        ([(0, 1, 1, False), (1, 0, 1, False)], ["server 2"], True),
        ([(0, 1, 1, False), (1, 0, 1, False), (0, 1, 2, False)], [], True),  # The term is over.
        ([(0, 2, 1, True), (1, 0, 1, False), (1, 0, 2, False)], [], False),
        ([(0, 1, 1, False), (0, 1, 2, False)], ["server 1", "server 2"], False),  # It is alone.
    ],
)
def test_a_vote_is_split_when_none_of_several_candidates_can_win(cluster, requests, down, is_split):
    ballots = Ballots(3)
    for candidate, voter, term, result in requests:
        vote = cluster._sent("RequestVote", candidate, voter, {"term": term}, result=result)
        ballots.see_request(vote)
    assert ballots.split(down).startswith("Split vote in term 1") == is_split
    ballots.see_leader(2)
    assert not ballots.split(down)


def test_a_vote_is_not_split_while_a_request_that_can_decide_it_is_in_flight(cluster):
    ballots = Ballots(3)
    late = cluster._sent("RequestVote", 0, 2, {"term": 1})
    late.call.done = False
    ballots.see_request(late)
    for term in 1, 2:
        ballots.see_request(cluster._sent("RequestVote", 1, 0, {"term": term}))
    assert not ballots.split([])


def test_true_from_a_follower_without_the_previous_entry_breaks_r7(cluster):
    assert cluster.append(0, 2, 1, after=(1, 1)) == [
        "R7: server 2 has returned True, though it never got entry 1 of term 1"
    ]


@pytest.mark.parametrize("end", [(0, 1), (1, 0)])
def test_a_candidate_that_names_less_than_it_has_had_breaks_r10(cluster, end):
    assert not cluster.stand(1, 2, end=(1, 1))
    [found] = cluster.stand(1, 3, end)
    assert found.startswith("R10: server 1 has had entry 1 of term 1, but asks for votes")


@pytest.mark.parametrize(
    ("text", "term"),
    [
        ("entries { term: 2 key: 4 }", 2),
        ('entries: "2 x v1"', 2),  # Its leader was deposed before it could send it.
        ('entries: "3 2 x v1"', 2),
        ('entries: "3 3 x v1"', 3),
        ('entries: "2 3 x v1"', 3),
        ('entries: "3 x 2"', 3),
        ('entries: "x 2"', 4),
    ],
)
def test_the_term_of_entry_3_that_is_first_sent_in_term_4(text, term):
    assert _term_in(text, ("x", "2") if "x 2" in text else None, 3, range(1, 5)) == term


def test_a_heartbeat_of_a_later_term_may_cut_a_log(cluster):
    assert not cluster.append(0, 1, 1, {"term": 1}, after=(1, 1))
    heartbeat = {"term": 2, "prev_log_index": 2, "prev_log_term": 2}
    refused = cluster.entries.read(cluster._sent("AppendEntries", 2, 1, heartbeat, term=2))
    assert not told(cluster.logs.sent(refused))
    assert not cluster.stand(1, 3, end=(1, 1))


def test_a_value_that_no_client_has_written_breaks_r6(cluster):
    assert not cluster.read("a", "x")
    assert cluster.read("a", "y") == [
        "R6: server 0 has answered y for a, which no client has written"
    ]


@pytest.mark.parametrize("texts", [{"value": "a", "expected": "x"}, {"value": "a x"}])
def test_the_texts_of_a_swap_are_not_taken_for_keys(cluster, call, texts):
    swap = {"key": "lock", **texts}
    cluster.store.asked("", call("CompareAndSet", swap))
    cluster.append(0, 1, 1, {"term": 1, **swap}, after=(1, 1))
    assert [entry.index for entry in cluster.entries.by_write["a", "x"]] == [1]
    assert cluster.read("a", "y")


def write(call, key, sequence, success=True, client=7):
    request = {"key": key, "value": "x", "client_id": client, "sequence": sequence}
    return call("SetVal", request, success=success)


def allowed(call, *writes):
    """Return the values that a confirmed read of the key a may have after these writes."""

    def fits(value):
        read = call("GetVal", {"key": "a"}, success=bool(value), value=value, confirmed=True)
        sessions = Sessions()
        calls = [*writes, read]
        for client_call in calls:
            sessions.add(client_call)
        return not told(Order(sessions, Coverage()).read(Batch([], calls, calls)))

    return set(filter(fits, [None, "x", "y"]))


@pytest.mark.parametrize(
    ("writes", "values"),
    [
        ([("a", 1), ("b", 2)], {"x"}),
        ([("a", 1, False), ("a", 1)], {"x"}),
        ([("b", 2), ("a", 1, True, 8)], {"x"}),
        ([("b", 2, True, 0), ("a", 1, True, 0)], {"x"}),
        ([("b", 2), ("a", 1)], {None}),
        ([("b", 1), ("a", 1)], {None}),
        ([("b", 9), *(("a", sequence) for sequence in range(1, 9))], {None}),
        ([("b", 2, False), ("a", 1)], {None, "x"}),
        ([("", 2), ("a", 1)], {None, "x"}),
        ([("a", 1, False), ("b", 2), ("a", 1)], {None, "x"}),
        ([("a", 0)], {None, "x", "y"}),
    ],
)
def test_a_client_s_sequence_counts_across_its_keys(call, writes, values):
    calls = [write(call, *arguments) for arguments in writes]
    assert allowed(call, *calls) == values


def test_a_write_in_flight_may_be_overtaken_by_its_client_s_next(call):
    first = write(call, "a", 1)
    second = write(call, "b", 2)
    first.answered = second.returned
    assert allowed(call, first, second) == {None, "x"}


def begin(keys, call):
    keys.begin(call, Ask(call.method.name, Key(2, 0), 24), call.request.key, doubt="")


def answer(keys, call):
    begin(keys, call)
    return [failure.seen for failure in keys.end(call, "", call.returned)]


def test_a_node_may_call_a_key_stored_only_if_it_is(call):
    keys = Keys()
    assert not answer(keys, call("save", {"key": "a"}, success=True))
    assert not answer(keys, call("save", {"key": "a"}, message="a already exists"))
    assert not answer(keys, call("save", {"key": "b"}, message="the disk is full"))
    assert answer(keys, call("save", {"key": "b"}, message="b already exists")) == [
        "node 24 has refused to save b, which is not stored"
    ]


@pytest.mark.parametrize("key", ['"a"', "'a", "“a”", " a", "a\t"])
def test_a_node_may_take_quotes_off_a_key_and_other_keys_are_still_judged(call, key):
    keys = Keys()
    begin(keys, call("save", {"key": key}, success=True))
    assert not answer(keys, call("find", {"key": "a"}, success=True))
    assert answer(keys, call("find", {"key": "b"}, success=True))
    assert "around its key, these keys are no longer judged: a." in next(keys.notes())
