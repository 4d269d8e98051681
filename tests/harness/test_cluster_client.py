"""A cluster's client retries, and names the answers that no order explains."""

from types import SimpleNamespace

import pytest

from labtools.author import FOREVER, IMPOSSIBLE, ClusterClient, Failed, GrpcPeer, Unsafe, fill
from labtools.records.linearizability import conflicting

PROTO = """
syntax = "proto3";
service Counter { rpc Add(Number) returns (Number); }
message Number { int32 n = 1; }
"""


class FakeCluster(list):
    """Nodes that give these totals in turn. None fails the call, and 0 stands for a refusal."""

    def __init__(self, scene, *totals):
        self.alive = [0, 1]
        self.lanes = ["node 0", "node 1"]
        self.operations = []
        self.ports = [scene.new_port(), scene.new_port()]
        answers = iter(totals)

        def answer(call):
            total = next(answers, 0)
            return None if total is None else fill(call.method.output_type, [total])

        for port, lane in zip(self.ports, self.lanes, strict=True):
            GrpcPeer(scene, port, answer)
            self.append(SimpleNamespace(lane=lane, running=True, crashed=False, err="", tail=str))


@pytest.fixture
def scene(scene, services):
    scene.services = services
    return scene


def add(operation, total):
    total = (total or 0) + operation.request.n
    return total if operation.reply is None or operation.reply.n == total else IMPOSSIBLE


@pytest.mark.slow
def test_all_tries_of_a_call_are_one_step(scene):
    client = ClusterClient(scene, FakeCluster(scene, None, 0, 0, 2), lambda reply: reply.n)
    assert client.call("Add", n=2).n == 2
    assert scene.tried == ["client calls Add(n=2) at node 1 (try 4) -> n=2"]


@pytest.mark.slow
def test_a_call_fails_at_its_timeout_with_the_last_answer(scene):
    client = ClusterClient(scene, FakeCluster(scene), lambda reply: reply.n, timeout=0.1)
    with pytest.raises(Failed) as failed:
        client.call("Add", [1], n=2)
    assert failed.value.seen == "the call at node 1 ends with n=0"


@pytest.mark.slow
def test_an_attempt_without_an_answer_may_count_once_but_not_twice(scene):
    nodes = FakeCluster(scene, None, 11, 22)
    client = ClusterClient(scene, nodes)
    other = ClusterClient(scene, nodes, lane="other")
    assert client.attempt("Add", 0, n=10) is None
    other.call("Add", n=1)
    client.require_order(add, "totals add up")
    other.call("Add", n=1)
    scene.note_step("a later step")
    with pytest.raises(Unsafe) as unsafe:
        client.require_order(add, "totals add up")
    assert unsafe.value.seen.endswith(
        "explains: other calls Add(n=1) at node 0 -> n=22\n"
        "The right answer comes from the state 11, left by: other calls Add(n=1) at node 0 -> n=11"
    )
    assert [call.reply.n for call in unsafe.value.evidence] == [22]
    assert unsafe.value.notes.wrong_step == 3


@pytest.mark.parametrize(
    "history, named",
    [
        ([(0, 3, 2), (1, 2, 1)], []),
        ([(0, 1, 1), (2, 4, 2), (3, 5, 2), (6, 7, 4)], [2, 3]),
        ([(0, 1, 2), (2, 3, 3)], [0]),
        ([(0, FOREVER, None), (1, 2, 2), (3, 4, 2)], [1, 3]),
    ],
)
def test_only_the_first_answers_that_conflict_are_named(history, named):
    request = SimpleNamespace(n=1)
    operations = []
    for begin, end, total in history:
        reply = None if total is None else SimpleNamespace(n=total)
        operations.append(SimpleNamespace(called=begin, returned=end, request=request, reply=reply))
    assert [operation.called for operation in conflicting(operations, add)] == named
