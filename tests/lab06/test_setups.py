"""Lab 6's servers with other sets of ids, or with --data-dir on only some: the newcomer exits."""

import itertools

import pytest

from labtools.common.ports import free_port
from labtools.common.waiting import wait_until
from tests.lab06.cluster import SERVER
from tests.lab06.sim_servers import strangers
from tests.lab06.sim_servers.by_hand import SHORTEST_RESTART
from tests.lab06.sim_servers.cluster import Cluster
from tests.lab06.test_lasting_faults import is_written
from tests.lab06.test_wrong_addresses import Apart
from tests.support.seeds import seeds

# Real servers


@pytest.mark.parametrize(
    "usual, options, size, difference",
    [
        (["--data-dir", "data"], [], 3, "runs with --data-dir, but this server runs without"),
        ([], ["--data-dir", "data"], 3, "runs without --data-dir, but this server runs with it"),
        ([], [], 5, "has the ids 0 1 2 in its config.conf, but this server has 0 1 2 3 4"),
    ],
)
def test_a_server_that_comes_back_differently_says_what_differs_and_exits(
    start, usual, options, size, difference
):
    cluster = start(3, *usual)
    cluster.roles()
    cluster.write("city", "Kazan")
    cluster.servers[2].kill()
    config = cluster.folders[2] / "config.conf"
    lines = config.read_text()
    config.write_text(lines + "".join(f"{n} 127.0.0.1 {free_port()}\n" for n in range(3, size)))
    cluster.options = options
    newcomer = cluster.start(2)
    assert newcomer.wait() == 1
    assert difference in newcomer.err and len(newcomer.err.splitlines()) == 1
    assert ("that would lose the values" in newcomer.err) == (not usual)
    cluster.write("river", "Kama", through=[0, 1])

    config.write_text(lines)
    cluster.options = usual
    cluster.start(2)
    wait_until(lambda: cluster.value(2, "city") == "Kazan" and cluster.value(2, "river"))


def test_a_newcomer_with_other_ids_says_that_its_new_files_name_them(spawn, tmp_path, start):
    cluster = start(1, "--data-dir", "data")
    cluster.write("city", "Kazan")
    (tmp_path / "config.conf").write_text(f"0 127.0.0.1 {cluster.ports[0]}\n1 127.0.0.1 0\n")
    newcomer = spawn(SERVER, 1, "--data-dir", "data", cwd=tmp_path)
    assert newcomer.wait() == 1
    assert "raft-1.* have no entries yet" in newcomer.err
    assert cluster.value(0, "city") == "Kazan"


def test_the_setup_that_has_a_majority_stays_although_the_other_has_started_first(spawn, tmp_path):
    apart = Apart(spawn, tmp_path, [free_port() for _ in range(3)])
    odd = apart.start(0, [*apart.ports, free_port(), free_port()])
    early = apart.start(1)
    odd.expect_err("server 1 has the ids 0 1 2 in .* do not count each other")
    early.expect_err("server 0 has the ids 0 1 2 3 4 in .* do not count each other")
    apart.start(2)
    assert odd.wait() == 1
    apart.write("city", "Kazan", through=[1, 2])


def test_a_server_that_is_left_over_from_a_larger_cluster_gets_a_warning(spawn, tmp_path):
    apart = Apart(spawn, tmp_path, [free_port() for _ in range(5)])
    *earlier, _ = (apart.start(member) for member in range(5))
    apart.write("city", "Kazan", through=[4])
    for server in earlier:
        server.kill()
    for server in [apart.start(member, apart.ports[:3]) for member in range(3)]:
        server.expect_err(
            f"ignoring the calls from 127.0.0.1:{apart.ports[4]}: server 4 has the ids"
        )
    apart.write("river", "Kama", through=[0, 1, 2])


# In virtual time


@pytest.mark.parametrize("has_disks", [False, True])
@pytest.mark.parametrize("stranger", [1, 4])
def test_no_server_exits_for_a_stranger_and_each_names_it_once(stranger, has_disks):
    """Server 1 is down, so nothing proves that a stranger with its id is not that server."""
    cluster = Cluster(0, size=3, has_disks=has_disks)
    with cluster.simulated():
        strangers.leave_one(cluster, stranger)
        cluster.start(0)
        cluster.start(2)
        cluster.add_clients(1)
        cluster.advance(3.0)
        assert is_written(cluster, 0)
    warning = f"ignoring the calls from {strangers.ADDRESS}"
    assert sum(line.startswith(warning) for line in cluster.complaints) == 2


class Mixed(Cluster):
    """Up to five servers, each of which may start with any setup."""

    def __init__(self, seed):
        super().__init__(seed, size=5, has_disks=False)
        self.properties.check = lambda *ignored: None  # Figure 3 holds only within one cluster.
        self.on_step.append(self._check_votes_and_leader)
        self._ran_with = {member: set() for member in self.addresses}  # each server's setups
        self._disks = {}  # by server and setup, since files belong to one set of ids

    def start_with(self, member, setup):
        self.kill(member)
        self.advance(SHORTEST_RESTART)
        self.lose_disk(member)
        self.disks[member] = self._disks.setdefault((member, setup), self.disks[member])
        self.setups[member] = setup
        self._ran_with[member].add(setup)
        self.start(member)

    def exited(self, process, reason):
        if "as the newcomer" not in reason:
            super().exited(process, reason)
        elif process.node.guard.has_caught_up:
            self.world.errors.append(f"server {process.member} exits, although it has served")
        elif int(reason.split()[1]) >= process.setup[0]:
            self.world.errors.append(f"server {process.member} exits for a stranger")

    def _check_votes_and_leader(self, process):
        """No server votes for, follows, or counts a process with another setup."""
        raft = process.raft
        counted = {raft.leader_id, *(raft.votes if process.leads else ())}
        if raft.leadership:
            followers = raft.leadership.followers
            counted |= {peer for peer in followers if followers[peer].answered_round}
        if any(process.setup not in self._ran_with[peer] for peer in counted - {None}):
            self.world.errors.append(f"server {process.member} counts one with another setup")

    def newcomers(self):
        """Return the servers that have not served, and name one with another setup that has."""
        found = set()
        for process, other in itertools.permutations(self.processes.values(), 2):
            is_named = other.member < process.setup[0]
            is_newer = other.node.guard.has_caught_up and not process.node.guard.has_caught_up
            if is_named and is_newer and process.setup != other.setup:
                found.add(process.member)
        return found


@pytest.mark.filterwarnings("ignore:coroutine .* never awaited")  # An exit finds tasks unstarted.
@pytest.mark.parametrize("seed", seeds(100))
def test_whatever_the_order_of_starts_only_newcomers_exit_and_no_other_setup_counts(seed):
    cluster = Mixed(seed)
    setups = cluster.random.sample(list(itertools.product((1, 3, 5), (False, True))), 2)
    with cluster.simulated():
        for _ in range(10):
            setup = cluster.pick(*setups)
            cluster.start_with(cluster.random.randrange(setup[0]), setup)
            if cluster.pick(True, False, False):
                cluster.advance(0.01)
                cluster.wait(lambda: not cluster.newcomers(), 2.0, "a newcomer stays")
            cluster.advance(cluster.pick(0.0, 0.3, 1.0))
