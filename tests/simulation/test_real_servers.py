"""Before `labs simulate` says that it has found nothing, three real servers must work."""

import re
from types import SimpleNamespace

import pytest

from labtools.simulation.cluster.lab import Habits
from labtools.simulation.real_servers import trial
from labtools.simulation.real_servers.cluster import Failure, Goal
from tests.simulation.planted import edited, simulate

START = "    server.start()\n"
STATE_FILE = '        self.file = folder / "state.json"\n'
OPEN_DATABASE = (
    "server.py",
    STATE_FILE,
    f"{STATE_FILE}        import sqlite3\n        self.db = sqlite3.connect(folder / 'db')\n",
)
SESSION = "        entry.client_id, entry.sequence = "
KEEP_SERVER = "server.py", START, f"{START}    raft.server = server\n"


@pytest.mark.slow
def test_a_program_that_exits_only_in_reality_is_not_cleared(tmp_path):
    # Only the real gRPC refuses a host with a blank.
    edit = "server.py", "port(addresses[raft.id])", "port(' ' + addresses[raft.id])"
    done = simulate(edited(tmp_path, 6, edit), "--seconds", 0.1)
    assert done.returncode == 1
    assert done.stdout.startswith("FAIL  Real servers elect a leader\n")
    assert "server 0, server 1 and server 2 have exited" in done.stdout
    assert "The last line of server 0 is: Cannot listen on" in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "edits", "shown"),
    [
        (
            "6c",
            [OPEN_DATABASE, ("server.py", SESSION, f"        self.db.commit()\n{SESSION}")],
            r"commit a write.*sqlite3.ProgrammingError.*server.py:\d+:  self.db.commit\(\)",
        ),
        (
            6,
            [("server.py", START, f"{START}    del server\n")],
            "elect a leader.*fail with UNAVAILABLE.*A guess: nothing refers to the grpc.server",
        ),
        (
            6,
            [KEEP_SERVER, ("server.py", "raft.run()", "threading.Thread(target=raft.run).start()")],
            "elect a leader.*interpreter shutdown.*A guess: the main thread returns",
        ),
    ],
    ids=["sqlite3", "dropped server", "main thread"],
)
def test_what_only_real_servers_show_is_a_finding(tmp_path, lab, edits, shown):
    done = simulate(edited(tmp_path, lab, *edits), "--seconds", 1)
    assert done.returncode == 1
    assert re.search(f"^FAIL  Real servers {shown}", done.stdout, re.DOTALL), done.stdout
    assert done.stdout.endswith("--seconds 1\n")


@pytest.mark.slow
def test_real_servers_may_start_late_and_have_a_breakpoint(tmp_path):
    edit = "server.py", START, f"    time.sleep(12)\n    breakpoint()\n{START}"
    done = simulate(edited(tmp_path, 6, edit), "--seconds", 1)
    assert done.returncode == 0
    assert re.fullmatch("Lab 6: .*\n", done.stderr)
    assert "Remark" not in done.stdout


SLOW = Failure(Goal.LEADER, 10)
BROKEN = Failure(Goal.LEADER, 10, causes=["server 0 has exited"])


@pytest.mark.parametrize(
    ("attempts", "is_busy", "verdict", "remark"),
    [
        ([None], True, None, ""),
        ([BROKEN], True, BROKEN, ""),
        ([SLOW, None], False, None, ""),
        ([SLOW, SLOW], False, SLOW, ""),
        (
            [SLOW, SLOW],
            True,
            None,
            "Real servers did not elect a leader, but this machine is busy.",
        ),
    ],
)
def test_a_failure_without_a_cause_counts_only_twice_and_on_an_idle_machine(
    monkeypatch, attempts, is_busy, verdict, remark
):
    results = iter(attempts)
    monkeypatch.setattr(trial, "RealCluster", lambda *_: SimpleNamespace(run=results.__next__))
    monkeypatch.setattr(trial, "_is_busy", lambda: is_busy)
    with trial.Trial(None, Habits("6", "{id}", reads_config=True), None, 0) as tried:
        assert (tried.failure(), tried.remark) == (verdict, remark)


def test_servers_with_ports_of_their_own_are_not_started():
    with trial.Trial(None, Habits("6", "{id}", reads_config=False), None, 0) as tried:
        assert tried.failure() is None
        assert "ignore config.conf" in tried.remark
