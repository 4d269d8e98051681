"""A search says nothing untrue of a server with old files, two ports or unused fields."""

import pytest

from labtools.catalog import ROOT
from labtools.simulation.judging import old_state
from labtools.simulation.search import fixed_search
from labtools.testing import Cluster
from tests.simulation.planted import edited, searching, simulate

pytestmark = pytest.mark.slow
EMPTY_LOG = "self.commit_index = 0"
# With this, a leader also sends the first entry, which the rules then took for a new one.
STEPS_BACK_AT_EACH_REFUSAL = [
    ("server.py", "self.peers, len(self.log))", "self.peers, len(self.log) + 1)"),
    (
        "server.py",
        "0 < request.prev_log_index < self.next_index[peer]",
        "self.next_index[peer] > 1",
    ),
    ("server.py", "self.next_index[peer] = request.prev_log_index", "self.next_index[peer] -= 1"),
    ("server.py", "                self.append_entries(peer)\n", ""),
]
ANY_VOTE = "election.py", "self.voted_for in (None, request.candidate_id)", "True"
EARLY_TRUE = "server.py", "self.committed.wait_for(lambda", "return True\n        (lambda"
START = "    server.start()\n"
SECOND_SERVER = """\
    second = grpc.server(ThreadPoolExecutor(1))
    {service}
    second.add_insecure_port(f"[::]:{{9000 + raft.id}}")
    second.start()
"""


def at_the_start(*lines):
    return "server.py", EMPTY_LOG, "\n        ".join([*lines, EMPTY_LOG])


def with_old_entry(parent, *edits, term=1):
    loading = at_the_start(
        "self.current_term = int(open('state.txt').read())",
        "self.log.append(pb.Entry(term=self.current_term))",
    )
    folder = edited(parent, "6b", loading, *edits)
    (folder / "state.txt").write_text(str(term))
    (folder / "notes.txt").write_text(str(term))
    return folder


def words_of(text):
    return " ".join(text.split())


@pytest.mark.parametrize("term", [1, 7])
def test_the_files_with_old_entries_are_named_and_no_commit_is_accused(tmp_path, term):
    folder = with_old_entry(tmp_path, *STEPS_BACK_AT_EACH_REFUSAL, term=term)
    done = simulate(folder, "--runs", 10)
    assert done.returncode == 0, done.stdout
    assert "the servers read state.txt. So no log" in words_of(done.stderr)
    assert " 0 commits" in done.stdout and "the logs do not begin empty" in done.stdout
    assert "state.txt" in simulate(folder, "--seed", 1).stdout


def test_a_bug_of_elections_is_found_in_spite_of_old_entries(tmp_path):
    with searching(with_old_entry(tmp_path, ANY_VOTE), tmp_path / "spare") as search:
        assert "votes once" in fixed_search.find(search, 1, 50).rule


def test_a_scenario_is_warned_that_old_entries_keep_its_log_from_being_judged(tmp_path):
    with pytest.warns(match="state.txt"), Cluster(with_old_entry(tmp_path)) as cluster:
        cluster.run(1)


def test_a_server_that_reads_a_file_but_begins_empty_is_judged_in_full(tmp_path):
    folder = edited(tmp_path, "6b", at_the_start("open('timeouts.json').read()"), EARLY_TRUE)
    (folder / "timeouts.json").write_text("[150, 300]")
    with searching(folder, tmp_path / "spare") as search:
        assert not old_state.remark(search.habits)
        assert "R2 of lab 6b" in fixed_search.find(search, 1, 20).rule


def test_an_old_term_names_the_database_that_is_read_and_not_the_log_that_is_written(tmp_path):
    loading = at_the_start(
        "import sqlite3",
        "sqlite3.connect('raft.db')",
        "open('server.log', 'a').close()",
        "open('new.txt', 'a+').close()",
        "self.current_term = 40",
    )
    folder = edited(tmp_path, "6b", loading)
    (folder / "raft.db").touch()
    (folder / "server.log").touch()
    with searching(folder, tmp_path / "spare") as search:
        assert "term 41, and the servers read raft.db. If" in old_state.remark(search.habits)
        assert not search.habits.has_old_entries


@pytest.mark.parametrize(
    "service", ["", "rpc.add_RaftServicer_to_server(rpc.RaftServicer(), second)"]
)
def test_a_client_calls_the_port_that_serves_its_rpc(tmp_path, service):
    second_server = "election.py", START, START + SECOND_SERVER.format(service=service)
    folder = edited(tmp_path, "6b", second_server, EARLY_TRUE)
    with searching(folder, tmp_path / "spare") as search:
        assert search.habits.lab == "6b"
        assert "R2 of lab 6b" in fixed_search.find(search, 1, 20).rule


def test_a_lab_6_with_a_field_for_entries_is_asked_for_no_log(tmp_path):
    with_entries = "raft.proto", "leader_id = 2;", "leader_id = 2; repeated string entries = 3;"
    folder = edited(tmp_path, 6, with_entries)
    done = simulate(folder, "--runs", 6)
    assert done.returncode == 0
    assert "SetVal" not in done.stdout and "6b" not in done.stdout


def test_a_search_that_is_told_to_take_lab_6_asks_for_no_write(tmp_path):
    other_rpc = "rpc Do(SuspendRequest) returns (SuspendReply);"
    folder = edited(tmp_path, 6, ("raft.proto", "rpc Suspend", f"{other_rpc} rpc Suspend"))
    assert "If your server has a log" in words_of(simulate(folder, "--runs", 6).stdout)
    assert "SetVal" not in simulate(folder, "--runs", 6, "--lab", 6).stdout


def test_the_full_solution_is_refused_with_the_folders_of_the_plain_ones():
    done = simulate(ROOT / "lab06_raft")
    assert done.returncode == 2
    assert "plain6b" in done.stderr and "proto_stubs" not in done.stderr
