"""What the cluster of all Raft labs reads from its servers' calls, on generated histories."""

import random
from types import SimpleNamespace

import pytest

from labtools.raft_cluster import RaftCluster
from labtools.records.calls import Call
from labtools.records.messages import fill
from labtools.rules.task import APPEND, VOTE

PROTO = """syntax = "proto3";
message Request { int32 term = 1; int32 id = 2; bool pre_vote = 3; }
service Raft {
  rpc RequestVote(Request) returns (Request);
  rpc AppendEntries(Request) returns (Request);
}
"""
LANES = "server 0", "server 1", "server 2", "grader"


def random_call(scene, services, rng, began):
    """Record a call, and return what it says."""
    name = rng.choice([VOTE, APPEND])
    method = services.find(name.lower(), name)
    sender, receiver = rng.sample(range(len(LANES)), 2)
    term = rng.randint(1, 9)
    is_pre_vote = name == VOTE and rng.random() < 0.3
    call = Call(method, began=began, is_copy=rng.random() < 0.1)
    call.requests.append(fill(method.input_type, [term, sender, is_pre_vote]))
    call.sender = LANES[sender]
    call.receiver = LANES[receiver]
    scene.history.add(call)
    counts = call.sender != "grader" and not is_pre_vote and not call.is_copy
    return SimpleNamespace(name=name, term=term, sender=sender, began=began, counts=counts)


@pytest.mark.parametrize("seed", range(10))
def test_only_the_own_requests_of_this_cluster_s_servers_count(scene, services, seed, monkeypatch):
    # No server starts, and looking for a free port opens a socket.
    monkeypatch.setattr(scene, "port", lambda number, kind: number)
    rng = random.Random(seed)
    for _ in range(5):
        random_call(scene, services, rng, began=0)  # of an earlier cluster
    cluster = RaftCluster(scene, 3, down=range(3))
    assert cluster.latest_leader() is None
    counted = []
    for now in range(1, 40):
        said = random_call(scene, services, rng, began=now)
        if said.counts:
            counted.append(said)
        votes = {(said.term, said.sender) for said in counted if said.name == VOTE}
        assert cluster.elections() == votes

        among = rng.sample(range(3), 2)
        since = rng.randint(0, now)
        beats = [said for said in counted if said.name == APPEND and said.began >= since]
        reigns = [(said.term, said.sender) for said in beats if said.sender in among]
        assert cluster.latest_leader(among, since) == (max(reigns)[::-1] if reigns else None)
