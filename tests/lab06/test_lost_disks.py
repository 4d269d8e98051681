"""Lab 6's servers in virtual time, with disks that are replaced by empty ones."""

import itertools

import pytest

from labtools.catalog import ROOT
from tests.lab06.core import Entry, answer, append, leader, match_index, protocol, raft, server
from tests.lab06.sim_core.properties import Properties, Violation
from tests.lab06.sim_servers import network
from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.sim_servers.faults import violation
from tests.support.harness import load
from tests.support.seeds import seeds

disk_guard = load(ROOT / "lab06_raft/core/disk_guard.py")
Guard = disk_guard.DiskGuard


def admits(guard, request):
    guard.reconcile_request(request, protocol.Headers(), 0.0)
    return guard.admits_request(request, protocol.Headers())


class Three(Cluster):
    """Three servers, which a test starts by itself."""

    def __init__(self, seed):
        super().__init__(seed, size=3)

    def run_only(self, *members):
        for member in self.addresses:
            if member in members:
                self.start(member)
            else:
                self.kill(member)
        self.advance(3.0)

    def leading(self):
        return [member for member, process in self.processes.items() if process.leads]

    def write(self, *keys):
        """Tell whether all of these writes are acknowledged."""
        client = self.clients[0]
        for key in keys:
            stub = client.stubs[self.leading()[0]]
            task = self.world.outside.create_task(client.write(key, 1.0, stub))
            self.wait(task.done, 10.0)
            if not task.result():
                return False
        self.advance(0.3)
        return True

    def all_have(self, keys):
        self.end_faults()
        self.wait(self.agreed, 10.0, "no agreement")
        return set(keys) <= set(self.processes[0].raft.values)

    def stored(self, member):
        saved = self.disks[member].load()
        return saved.snapshot, saved.log


@pytest.fixture(params=seeds(8))
def cluster(request):
    cluster = Three(request.param)
    with cluster.simulated():
        cluster.begin(clients=2, until=0.0)
        yield cluster


@pytest.mark.parametrize("is_migrated", [False, True])
def test_an_emptied_server_elects_no_leader_that_lacks_its_writes(cluster, is_migrated):
    cluster.run_only(0, 1, 2)
    cluster.run_only(0, 1)
    assert cluster.write(*"abc")
    cluster.run_only()
    cluster.lose_disk(1)
    if is_migrated:
        cluster.disks[2]._saved.record = protocol.Record({})
    cluster.run_only(1, 2)
    assert not cluster.leading() and "has lost its data" in cluster.complaints[0]
    assert cluster.all_have("abc")
    cluster.run_only(1, 2)  # Now it votes again.
    assert cluster.write("d")


def test_a_server_that_restarts_before_it_has_caught_up_still_does_not_vote(cluster):
    cluster.limits = cluster.limits._replace(batch_entries=1, snapshot_after=100)
    cluster.run_only(0, 1, 2)
    assert cluster.write(*"abcdefgh")
    cluster.lose_disk(1)
    cluster.start(1)
    cluster.wait(lambda: cluster.stored(1)[1], 5.0, "no entry")
    cluster.run_only()
    cluster.run_only(1, 2)
    assert not cluster.leading() and cluster.all_have("abcdefgh")


def test_an_emptied_server_does_not_help_a_leader_that_it_has_deposed(cluster):
    cluster.run_only(0, 1, 2)
    (old,) = cluster.leading()
    lines = itertools.permutations(cluster.addresses.values(), 2)
    cluster.network.cut = {line for line in lines if cluster.addresses[old] in line}
    cluster.processes[old].loop.pause()
    cluster.advance(3.0)
    assert cluster.write("a")
    emptied, stopped = cluster.addresses.keys() - {old}
    cluster.kill(stopped)
    cluster.lose_disk(emptied)
    cluster.advance(1.0)
    cluster.network.cut.clear()
    cluster.processes[old].loop.go_on()
    cluster.run_only(old, emptied)
    assert cluster.leading() == [old] and not cluster.write("b")
    assert cluster.all_have("a")


def test_servers_that_all_wait_for_their_data_say_how_to_start_over(cluster):
    cluster.run_only(0, 1, 2)
    cluster.run_only()
    for emptied in (1, 2), (0,), (0, 1, 2):
        for member in emptied:
            cluster.lose_disk(member)
        cluster.properties = Properties()
        cluster.leaders = {}
        cluster.run_only(0, 1)  # Two empty servers that start together may elect a leader at once.
        cluster.run_only(0, 1, 2)
        assert bool(cluster.leading()) == (len(emptied) == 3)
    assert "start over: stop all servers" in cluster.complaints[-1] and cluster.write("a")


def test_a_server_that_starts_late_for_the_first_time_votes_at_once(cluster):
    cluster.run_only(0)
    cluster.run_only(0, 1)
    assert cluster.write("a")
    cluster.run_only(1, 2)
    assert cluster.write("b") and cluster.all_have("ab") and not cluster.complaints


@pytest.mark.parametrize("later", ["x", "x" * 30])
@pytest.mark.parametrize("first, emptied", [((0, 1, 2), (1, 2)), ((0, 1), (1,)), ((0, 2), (1,))])
def test_after_an_unnoticed_loss_the_last_copy_is_kept(cluster, first, emptied, later):
    cluster.limits = cluster.limits._replace(snapshot_after=cluster.pick(10, 100))
    cluster.run_only(*first)
    cluster.run_only(0, 1)
    assert cluster.write("a")
    cluster.run_only()
    before = cluster.stored(0)
    cluster.properties = Properties()
    cluster.leaders = {}
    cluster.properties.check = lambda *ignored: None  # Figure 3 does not hold for two histories.
    del cluster.clients[0]
    for member in emptied:
        cluster.lose_disk(member)
    cluster.run_only(1, 2)
    assert cluster.write(*later)
    with pytest.raises(Violation, match="exits: .* lacks entries that count as committed"):
        cluster.run_only(0, 1, 2)
    snapshot, log = cluster.stored(0)
    assert snapshot == before[0] and log[: len(before[1])] == before[1]


def test_a_snapshot_does_not_pass_for_the_entries_of_another_leader_of_its_term():
    core = raft.Raft(0, range(3), lambda: 0.2, 0.0, raft.Saved(1, None, protocol.Snapshot(50, 1)))
    guard = Guard(core, protocol.Record({}), 7, print)
    admitted = [admits(guard, append(1, (2, 1), commit=index)) for index in (2, 50)]
    assert admitted == [False, True]


def test_the_leader_of_another_cluster_ends_no_server_of_a_working_one(cluster):
    cluster.run_only(0, 1, 2)
    stray = network.messages.AppendEntriesRequest(term=99, leader_id=1, directories="1:5 2:6")
    for _ in range(2):
        cluster.world.outside.create_task(cluster.clients[0].ask(0, "AppendEntries", stray))
    cluster.advance(1.0)
    assert cluster.agreed() and max(cluster.leaders) < 99 and len(cluster.complaints) == 1


def test_the_leader_of_another_cluster_ends_no_server_that_has_just_started(cluster):
    cluster.run_only(0, 1, 2)
    cluster.run_only()
    cluster.start(0)
    cluster.advance(0.01)
    stray = network.messages.AppendEntriesRequest(term=99, leader_id=1, directories="1:5 2:6")
    cluster.world.outside.create_task(cluster.clients[0].ask(0, "AppendEntries", stray))
    cluster.run_only(0, 1, 2)
    assert cluster.agreed() and max(cluster.leaders) < 99


def test_a_leader_no_longer_counts_the_entries_that_a_follower_has_lost():
    core, (call, *_) = leader(members=5)
    answer(core, call)
    answer(core, call, success=False, conflict=1)
    assert match_index(core, call.peer) == 0


@pytest.mark.parametrize("entry", [Entry(2), Entry(1, "a", "other")])
def test_a_file_of_an_earlier_format_keeps_its_first_write_but_not_its_last(entry):
    core = server(log=[Entry(1), Entry(1, "a", "1"), Entry(1, "b", "2")], term=1)
    guard = Guard(core, protocol.Record({}), 7, print)
    assert admits(guard, append(2, (2, 1), [Entry(2)]))
    with pytest.raises(disk_guard.OtherHistory):
        admits(guard, append(2, (1, 1), [entry]))


def test_the_first_write_of_an_earlier_format_is_not_applied_on_that_assumption():
    core = server(log=[Entry(1), Entry(1, "a", "1")], term=1)
    record = protocol.Record({})
    for _ in range(2):  # The second start finds the assumption on the disk.
        guard = Guard(core, record, 7, print)
        guard.start()
        record = guard.add_record(core.take_unsaved()).record
        assert (record.committed, core.values) == (2, {})


def test_a_snapshot_may_lack_a_session_that_has_made_room():
    core = server(log=[Entry(1, "a", "1", 7, 1)], term=1)
    sessions = tuple((client, 1) for client in range(100, 10_100))
    piece = raft.InstallSnapshotRequest(1, 1, 20_000, 1, 0, (), sessions, True)
    assert admits(Guard(core, protocol.Record({0: 7}, committed=1), 7, print), piece)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:coroutine .* never awaited")  # A failed run stops midway.
def test_the_seeds_notice_servers_that_ignore_a_lost_disk(monkeypatch):
    ignored = property(lambda guard: False, lambda guard, value: None)
    monkeypatch.setattr(Guard, "is_recovering", ignored, raising=False)
    assert any(map(violation, range(500)))


def test_a_leader_learns_from_its_follower_the_version_of_a_server_that_it_never_met(cluster):
    cluster.run_only(0, 1, 2)
    cluster.run_only()
    cluster.disks[1]._saved.versions = {}
    cluster.start(0)
    cluster.start(1)
    cluster.advance(0.01)
    cluster.processes[1].raft.timer.ends_at = cluster.world.now
    cluster.advance(1.0)
    assert cluster.leading() == [1]
    known = [cluster.disks[member].load().versions for member in (0, 1)]
    assert known == [{1: 1, 2: 1}, {0: 1, 2: 1}]
