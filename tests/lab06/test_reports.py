"""What a watcher of a lab 6 server is told."""

import asyncio
from itertools import pairwise
from types import SimpleNamespace

import pytest

from labtools.catalog import ROOT
from tests.lab06.driven import Driven, protocol, until
from tests.lab06.sim_servers.loop import Loop, World
from tests.support.harness import load

reports = load(ROOT / "lab06_raft/serving/reports.py")


def test_a_watcher_is_told_each_state_and_message_between_two_reports(play):
    async def scene(node):
        watcher = reports.Watcher(node)
        node.watchers = (watcher,)
        watcher.report()
        node.lead()
        node.suspend(9)
        report = watcher.report()
        roles = [(state.role, state.suspended) for state in report.states]
        assert roles == [
            ("candidate", False),
            ("leader", False),
            ("leader", True),
            ("leader", True),  # of now
        ]
        asked = [(record.kind, record.to) for record in report.traffic]
        assert asked[:2] == [("RequestVoteRequest", 1), ("RequestVoteRequest", 2)]
        assert not any(record.received for record in report.traffic)
        again = watcher.report()
        assert len(again.states) == 1 and not again.traffic

    play(scene, leads=False)


def test_a_watcher_is_told_where_the_log_begins(play):
    async def scene(node):
        node.raft.log.restart(3, 1, [])  # after a snapshot up to the entry 3
        assert reports.Watcher(node).report().states[-1].first_index == 4

    play(scene, leads=False)


def test_a_watcher_that_does_not_read_costs_bounded_memory(play):
    async def scene(node):
        watcher = reports.Watcher(node)
        node.watchers = (watcher,)
        request = protocol.AppendEntriesRequest(1, 1, 0, 0, (), 0)
        for _ in range(reports.MAX_RECORDS + 10):
            await node.answer(node.raft.append_entries, request, protocol.Headers())
        assert len(watcher.report().traffic) == reports.MAX_RECORDS

    play(scene, leads=False)


def test_a_watcher_is_told_what_a_server_receives_and_what_it_answers():
    async def scene():
        async def vote(request, headers):
            return protocol.RequestVoteReply(2, True), protocol.Headers()

        node = Driven()
        node.peers[2].ask = vote
        node.watchers = (watcher := reports.Watcher(node),)
        entries = (protocol.Entry(1, "a", "1"),)
        request = protocol.AppendEntriesRequest(1, 1, 0, 0, entries, 0)
        await node.answer(node.raft.append_entries, request, protocol.Headers())
        await node.answer(
            node.raft.request_vote, protocol.RequestVoteRequest(1, 2, 1, 1), protocol.Headers()
        )
        node.step(node.raft.tick, node.raft.deadline)
        await until(lambda: node.raft.leadership)
        return watcher.report().traffic

    names = ("kind", "received", "from", "to", "term", "entries", "success")
    told = [tuple(getattr(record, name) for name in names) for record in asyncio.run(scene())]
    assert told[:7] == [
        ("AppendEntriesRequest", True, 1, 0, 1, 1, False),
        ("AppendEntriesReply", False, 0, 1, 1, 1, True),
        ("RequestVoteRequest", True, 2, 0, 1, 0, False),
        ("RequestVoteReply", False, 0, 2, 1, 0, True),
        ("RequestVoteRequest", False, 0, 1, 2, 0, False),
        ("RequestVoteRequest", False, 0, 2, 2, 0, False),
        ("RequestVoteReply", True, 2, 0, 2, 0, True),
    ]


@pytest.mark.parametrize(
    ("offset", "installed", "success"), [(0, False, False), (1, False, True), (0, True, True)]
)
def test_a_piece_of_a_snapshot_counts_as_taken_if_the_follower_has_any(offset, installed, success):
    assert reports.is_success(protocol.InstallSnapshotReply(1, offset, installed)) == success


def test_a_report_comes_after_each_change_and_else_every_100_ms():
    async def write(report):
        written.append((world.now, report.states[-1].suspended))

    async def scene():
        nodes.append(Driven())
        await reports.watch(nodes[0], SimpleNamespace(write=write))

    world, written, nodes = World(0), [], []
    loop = Loop(world)
    loop.call_soon(lambda: loop.create_task(scene()))
    loop.call_at(0.46, lambda: nodes[0].suspend(0.23))
    world.run(1.0)
    idle = [time for time, _ in written if time < 0.46]
    assert all(0.099 < later - time < 0.126 for time, later in pairwise(idle))
    changes = [time for (_, old), (time, new) in pairwise(written) if new != old]
    assert len(idle) > 3 and changes == pytest.approx([0.4725, 0.7025], abs=0.013)
    for task in list(loop.tasks):
        loop.call_soon(task.cancel)
    world.run(1.1)
    assert nodes[0].watchers == ()
