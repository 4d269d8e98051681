"""No right program is accused, and a run does not depend on the runs before it."""

import pytest

from labtools.catalog import OPTIONAL, label
from labtools.simulation.world.chance import Seed
from tests.checks.zoo import specimens
from tests.simulation.planted import edited, planted, read_cases, searching, with_asyncio

pytestmark = pytest.mark.slow
ALL_HABITS = specimens.read("habits", [6, *OPTIONAL])
# `labs check` accepts a vote that compares the index first, but it can lose committed entries.
INDEX_FIRST = [row for row in ALL_HABITS if row.get("remark") == "last index first"]
# This one breaks R1 of lab 6b. It is in the zoo because it must cost no other check.
[GIVES_UP] = [row for row in ALL_HABITS if row["habit"].startswith("a leader gives a peer up")]
HABITS = [row for row in ALL_HABITS if row not in (*INDEX_FIRST, GIVES_UP)]
RIGHT_CASES = read_cases("right_cases.json")
STATE_FILE = '        self.file = folder / "state.json"\n'
MISMATCH = "request.prev_log_term:\n"
START = "    server.start()\n"
DESIGNS = {
    "it tries whether its port is free": (
        "6",
        (
            "server.py",
            START,
            "    import socket\n"
            "    with socket.socket() as probe:\n"
            "        assert probe.connect_ex(('127.0.0.1', int(rows[raft.id][2])))\n"
            f"{START}",
        ),
    ),
    "it works in its data directory": (
        "6c",
        ("server.py", STATE_FILE, "        os.chdir(folder)\n        self.file = Path('state')\n"),
    ),
    "it has saved the path of its file": (
        "6c",
        (
            "server.py",
            STATE_FILE,
            "        if not (folder / 'manifest').exists():\n"
            "            replace_file(folder / 'manifest', bytes(folder / 'state.json'))\n"
            "        self.file = Path((folder / 'manifest').read_text())\n",
        ),
    ),
    "a follower deletes a previous entry that differs": (
        "6b",
        ("server.py", MISMATCH, f"{MISMATCH}            del self.log[previous:]\n"),
    ),
    "each AppendEntries has a time stamp": (
        "6b",
        ("raft.proto", "message Entry", "message Stamp { double time = 1; }\nmessage Entry"),
        ("raft.proto", "leader_commit = 6;", "leader_commit = 6; Stamp sent = 7;"),
        (
            "server.py",
            "= self.commit_index\n",
            "= self.commit_index\n        request.sent.time = 1\n",
        ),
    ),
}


def play(search, seeds):
    return [search.play(search.plan(Seed(seed))) for seed in seeds]


def accusations(results):
    return {str(result.plan.seed): result.rule for result in results if result.rule}


@pytest.mark.parametrize(
    "copy, lab",
    [
        (edited, "6"),
        (edited, "6b"),
        (edited, "6c"),
        (with_asyncio, "6"),
        (with_asyncio, "6b"),
        (with_asyncio, "6c"),
    ],
)
def test_a_solution_survives_and_each_run_is_the_same_in_any_order_or_traced(tmp_path, copy, lab):
    def courses(results):
        return [(result.seconds, result.steps) for result in results]

    folder = copy(tmp_path, lab)
    with searching(folder, tmp_path / "first") as search:
        results = play(search, range(1, 31))
    assert not accusations(results)
    last_in_reverse = list(reversed(results[-6:]))
    with searching(folder, tmp_path / "second") as search:
        traced = [search.show(result.plan, is_verbose=True) for result in last_in_reverse]
    assert courses(traced) == courses(last_in_reverse)


@pytest.mark.parametrize("row", HABITS, ids=lambda row: f"{label(row['lab'])}: {row['habit']}")
def test_a_habit_of_the_zoo_survives(tmp_path, row):
    with searching(specimens.plant(row, tmp_path), tmp_path / "spare") as search:
        assert not accusations(play(search, range(1, 101)))


@pytest.mark.parametrize("design", DESIGNS)
def test_another_design_survives(tmp_path, design):
    with searching(edited(tmp_path, *DESIGNS[design]), tmp_path / "spare") as search:
        assert not accusations(play(search, range(1, 101)))


@pytest.mark.parametrize("name", RIGHT_CASES)
def test_a_variation_survives(tmp_path, name):
    with searching(planted(tmp_path, RIGHT_CASES[name]), tmp_path / "spare") as search:
        assert not accusations(play(search, range(1, 49)))


@pytest.mark.parametrize("row", INDEX_FIRST, ids=lambda row: row["habit"])
def test_a_vote_that_compares_the_index_first_is_a_finding_that_costs_no_points(tmp_path, row):
    with searching(specimens.plant(row, tmp_path), tmp_path / "spare") as search:
        found = search.find(1, lambda: search.tally.runs < 400)
        rows = search.show(found.plan).rows
    assert found.rule == "A vote compares the last term first (R10 of lab 6b)"
    assert "costs no points in `labs check`" in " ".join(" ".join(rows).split())


def test_leaders_that_give_their_peers_up_stop_a_cluster_with_a_silent_server(tmp_path):
    with searching(specimens.plant(GIVES_UP, tmp_path), tmp_path / "spare") as search:
        found = search.find(1, lambda: search.tally.runs < 400)
    assert found.is_standstill and found.plan.mix.silence


def test_a_store_for_a_task_without_deletes_gets_a_remark_and_no_finding(tmp_path):
    no_deletes = "server.py", "if entry.deletes:", "if False:"
    with searching(edited(tmp_path, "6c", no_deletes), tmp_path / "spare") as search:
        results = play(search, range(1, 25))
    assert not accusations(results)
    assert "CompareAndSet deletes no key" in " ".join(results[0].remarks)
