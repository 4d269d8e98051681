"""What nodes and the registry of lab 5 tell the live page."""

import asyncio
from types import SimpleNamespace
from unittest import mock

import pytest

from labtools.catalog import ROOT
from labtools.common.ports import listens
from labtools.common.waiting import wait_until
from tests.lab05.parts import chord, membership, messages
from tests.lab05.ring import Ring
from tests.support.harness import load

POLLING = ROOT / "lab05_chord/page/polling.py"


class Rounds:
    """A watcher in virtual time: a test gives it the answers of the registry and of the nodes."""

    def __init__(self, monkeypatch):
        self.polling = load(POLLING)
        self.protobuf = self.polling.protobuf
        self.now, self.silent, self.requests = 100.0, set(), []
        clock = SimpleNamespace(monotonic=lambda: self.now, time=lambda: 0.0, time_ns=lambda: 0)
        monkeypatch.setattr(self.polling, "time", clock)
        monkeypatch.setattr(self.polling, "open_channel", mock.MagicMock())
        monkeypatch.setattr(self.polling.Poll, "poll", lambda *polled: self.answer(*polled))
        self.watcher = self.polling.Watcher("host:0")

    def answer(self, poll, request):
        self.requests.append(request)
        if poll not in self.silent:
            poll.heard = self.watcher.clock.now

    def run(self, seconds):
        """Let time pass, with ten rounds a second."""
        for _ in range(round(10 * seconds)):
            self.now += 0.1
            self.watcher.look()

    def registry_says(self, epoch, *ids, **others):
        lists = {
            name: [self.protobuf.Node(id=id, address=f"host:{id}") for id in group]
            for name, group in {"nodes": ids, **others}.items()
        }
        answer = self.protobuf.Nodes(epoch=epoch, m=5, **lists)
        self.watcher.poll.take(answer, None, 0.0)

    def node(self, id):
        return self.watcher.nodes[id, f"host:{id}"]

    def node_says(self, id, took=0.0, **fields):
        state = self.protobuf.NodeState(id=id, in_sync=True, lease=2.0, **fields)
        self.node(id).poll.take(state, self.protobuf.Inspection(with_counts=True), took)

    def news(self):
        """Return the kind and the text of each event since the last call."""
        events = [(event["kind"], event["text"]) for event in self.watcher.events]
        self.watcher.events.clear()
        return events


@pytest.fixture
def rounds(monkeypatch):
    return Rounds(monkeypatch)


def test_a_ring_that_joins_is_told_once(rounds):
    rounds.run(1)
    assert (rounds.watcher.registry_state(), rounds.news()) == ("unknown", [])
    rounds.registry_says(1, 16)
    rounds.node_says(16, epoch=1)
    rounds.run(1)
    assert rounds.news() == [
        ("", "the ring has 1 node, in epoch 1"),
        ("good", "all nodes are in sync in epoch 1"),
    ]
    rounds.registry_says(2, 16, 2)
    rounds.node_says(16, epoch=2)
    rounds.node_says(2, epoch=2)
    rounds.run(1)
    assert rounds.news() == [
        ("good", "node 2 at host:2 joined: epoch 2"),
        ("good", "all nodes are in sync in epoch 2"),
    ]


def test_the_first_event_counts_the_nodes(rounds):
    rounds.registry_says(7, 2, 16, 25)
    assert rounds.news() == [("", "the ring has 3 nodes, in epoch 7")]


def test_a_node_that_ends_names_the_next_one_on_the_circle(rounds):
    rounds.registry_says(7, 2, 16, 25)
    rounds.news()
    rounds.node(16).poll.refused = True  # it has ended before the registry was heard again
    rounds.registry_says(8, 2, 25, left=[16])
    rounds.registry_says(9, 2, left=[16, 25])
    rounds.registry_says(10, left=[16, 25])
    assert rounds.news() == [
        ("", "node 16 has left: its ids are node 25's now"),
        ("", "node 25 has left: its ids are node 2's now"),
        ("bad", "node 2 was silent, so the registry has dropped it: the ring is empty"),
    ]


def test_a_newcomer_that_gives_up_is_no_longer_shown(rounds):
    for joining, shown in [([2], ["in sync", "joining"]), ([], ["in sync"])]:
        rounds.registry_says(7, 16, joining=joining)
        rounds.node_says(16)
        assert sorted(node["state"] for node in rounds.watcher.picture()["nodes"]) == shown


@pytest.mark.parametrize("name", ["the registry at host:0", "node 16"])
def test_a_silence_is_told_once_when_it_has_lasted_a_second(rounds, name):
    rounds.registry_says(7, 16)
    rounds.node_says(16)
    rounds.run(1)
    rounds.news()
    silent = rounds.watcher if name != "node 16" else rounds.node(16)
    rounds.silent.add(silent.poll)
    rounds.run(0.9)
    assert silent.poll.trouble() == "silent" and rounds.news() == []
    rounds.run(1)
    assert rounds.news() == [("bad", f"{name} does not answer")]
    rounds.silent.clear()
    rounds.run(1)
    assert rounds.news() == [("good", f"{name.partition(' at')[0]} answers again")]


def test_a_registry_that_was_started_again_is_told_until_it_knows_its_ring(rounds):
    rounds.registry_says(7, 16)
    rounds.run(1)
    rounds.news()
    rounds.watcher.poll.take(rounds.protobuf.Nodes(m=5, listening=True), None, 0.0)
    rounds.run(1)
    again = "the registry was started again: it asks the nodes for their ring"
    assert rounds.news() == [("", again)] and rounds.watcher.ring.epoch == 7
    rounds.registry_says(7, 16)
    rounds.run(1)
    assert rounds.news() == [("good", "the registry answers again")]


def test_keys_are_counted_after_a_change_only_and_for_a_fiftieth_of_the_time(rounds):
    def counts(seconds):
        rounds.requests.clear()
        rounds.run(seconds)
        return [request.with_counts for request in rounds.requests[1::2]]

    rounds.registry_says(7, 16)
    rounds.node_says(16, took=0.021, changes=1)
    assert not any(counts(2))
    rounds.node_says(16, took=0.021, changes=1)
    rounds.node(16).last.changes = 2
    assert counts(1.5) == [False] * 10 + [True] * 5


def test_the_page_gets_times_in_tenths_of_a_second(rounds):
    rounds.registry_says(7, 16)
    rounds.node_says(16)
    rounds.watcher.clock.now += 0.123
    node = rounds.node(16).picture()
    assert (node["silent"], node["lease"]) == (0.1, 1.9)


def test_time_for_which_the_watcher_itself_was_stopped_makes_no_node_silent(monkeypatch):
    watching = load(POLLING)
    times = iter([0.0, 0.1, 5.0])
    monkeypatch.setattr(watching, "time", SimpleNamespace(monotonic=lambda: next(times)))
    clock = watching.Clock()
    clock.tick()
    assert clock.now == 0.1
    clock.tick()
    assert clock.now - 0.1 < watching.QUIET_TIMEOUT


def test_a_node_that_is_asked_for_no_numbers_counts_no_keys(spawn, rpc):
    ring = Ring(spawn, 1)
    node = rpc.node(ring.nodes[0])
    before = node.inspect(rpc.Inspection(with_counts=True), timeout=5)
    assert node.save(rpc.SaveRequest(key="a", text="b"), timeout=5).success
    after = node.inspect(rpc.Inspection(with_counts=True), timeout=5)
    brief = node.inspect(rpc.Inspection(), timeout=5)
    assert (before.own_keys, after.own_keys, brief.own_keys) == (0, 1, 0)
    assert before.changes != after.changes == brief.changes


def test_a_node_that_waits_for_its_registry_says_that_it_is_not_in_the_ring(spawn, rpc):
    ring = Ring(spawn, 0)
    ring.registry.pause()
    node = ring.start_node()
    wait_until(lambda: listens(node.port))
    with pytest.raises(rpc.error, match="not in the ring yet") as refused:
        rpc.node(node).inspect(rpc.Inspection(), timeout=5)
    assert refused.value.code().name == "FAILED_PRECONDITION"


def test_the_registry_lists_a_newcomer_as_long_as_its_id_is_kept(registry):
    registry.open = True
    request = messages.Registration("host", 1, prepare=True)
    id = asyncio.run(registry.register(request)).id
    assert registry.joining() == [chord.Node(id, "host:1")]
    assert asyncio.run(registry.register(request._replace(wish=id, prepare=False))).id == id
    assert registry.joining() == []
    asyncio.run(registry.register(request._replace(port=2)))
    registry.host.time += membership.RESERVATION_TIMEOUT
    assert registry.joining() == []


def test_a_walk_names_the_node_that_has_answered_in_the_end():
    watch = load(ROOT / "lab05_chord/watch.py")
    members = tuple(watch.Node(id, f"host:{id}") for id in (2, 16, 25))
    walk = watch.Walk(watch.View(7, 5, members), "Kazan")
    walk.steps = [{"node": 16, "next": None, "lost": False, "text": "its successor is dropped"}]
    walk.correct([16, 25], remembered=False)
    way = [(step["node"], step["next"]) for step in walk.steps[1:]]
    assert way == [(16, None), (16, 25), (25, None)]
    assert walk.steps[-1]["text"] == "node 25 owns id 22 now"


def test_a_walk_goes_on_however_many_of_its_ways_are_dead(monkeypatch):
    """All eight ids have a node: from 0 to 7, while 2, 4 and 5 do not answer."""
    watch = load(ROOT / "lab05_chord/watch.py")
    ring = [watch.Node(id, str(id)) for id in range(8)]

    def inspect(address):
        id = int(address)
        fingers = [{"id": (id + step) % 8, "address": str((id + step) % 8)} for step in (1, 2, 4)]
        state = {"id": id, "predecessor": {"id": (id - 1) % 8}, "finger_table": fingers}
        return None if id in (2, 4, 5) else watch.protobuf.NodeState(**state)

    monkeypatch.setattr(watch, "inspect", inspect)
    walk = watch.Walk(watch.View(1, 3, tuple(ring)), "")
    walk.k = 7
    walk.go(ring[0])
    way = [(step["node"], step["next"]) for step in walk.steps]
    assert way == [(0, 4), (0, 2), (0, 1), (1, 5), (1, 3), (3, 7), (7, None)]
    for step in walk.steps:
        assert step["lost"] == ("does not answer" in step["text"]) == (step["next"] in (2, 4, 5))
