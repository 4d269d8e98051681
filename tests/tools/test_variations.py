"""A teacher's lab that varies one of ours: what it takes, and how a mistake in it is named."""

import re
from unittest.mock import MagicMock, Mock

import pytest

from labtools.__main__ import main
from labtools.catalog import DURABILITY, plain_folder
from labtools.checks.habits import check_command_lines
from labtools.datatypes.files import Unusable
from labtools.grading.loader import known
from tests.support.edits import change
from tests.tools.commands import labs, score


@pytest.fixture
def vary(tmp_path):
    def write(variation, programs='{"server": "node.py ID"}', more=""):
        (tmp_path / "lab").mkdir()
        source = f'lab = Lab("varied", programs={programs}, varies={variation})\n{more}'
        (tmp_path / "lab/checks.py").write_text(f"from labtools.author import *\n{source}")
        return tmp_path / "lab"

    return write


def test_it_has_the_chosen_checks_with_their_points(vary):
    own = '@check(points=1, excused_by="one_vote_in_a_term")\ndef mine(scene): ...'
    chosen = {"candidate_asks_every_peer": (30, "R7"), "one_vote_in_a_term": 69}
    lab = known.load(vary(f"Variation(6, {chosen})", more=own))
    rows = [(row.test, row.points, row.requirement, row.cap) for row in lab.rubric()]
    assert rows == [
        ("one_vote_in_a_term", 69, "R4", 70),
        ("candidate_asks_every_peer", 30, "R7", None),
        ("mine", 1, "", None),
    ]
    assert known.get(6).checks["candidate_asks_every_peer"].points == 4


def test_without_a_choice_it_has_all_our_checks(vary):
    assert known.load(vary('Variation("6b")')).checks == known.get(7).checks


@pytest.mark.parametrize(
    "variation, complaint",
    [
        ("6", r"varies takes a Variation"),
        ("Variation(9)", "a lab from 1 to 6, 6b or 6c, not '9'"),
        ("Variation(6, ['leader_stays'])", "checks has points by name"),
        ("Variation(6, {'leader_stay': 1})", "no check leader_stay; it has leader_stays"),
        ("Variation(6, {'leader_stays': '1'})", "takes its points"),
        ("Variation(6, {'leader_stays': -1})", "takes its points"),
        ("Variation(6, heartbeats=1)", "no setting heartbeats; it has heartbeat"),
        ("Variation(6, election_timeout=2)", r"election_timeout is \(least, most\) in seconds"),
        ("Variation(6, election_timeout=(150, 300))", "in seconds"),
        ("Variation(6, heartbeat=1)", r"2 \* heartbeat <= least"),
        ("Variation(6, rpcs={'Sleep': 'Pause'})", "our RPCs are RequestVote"),
        ("Variation(6, config_line='id host:port')", "config_line has {port}"),
        ("Variation(6, config_line='{ip}:{port}')", "config_line has {port}"),
        ("Variation(1, heartbeat=1)", "lab 1 has no setting heartbeat"),
        ("Variation(5)", "no role of lab 5: registry, node, client"),
    ],
)
def test_a_mistake_is_named(vary, variation, complaint):
    with pytest.raises(Unusable, match=complaint):
        known.load(vary(variation))


@pytest.mark.slow
def test_our_checks_start_the_teacher_s_file_with_the_teacher_s_command_line(vary, tmp_path):
    lab = vary("Variation(1, {'file_is_saved': 10})", '{"server": "receiver.py --at PORT"}')
    source = (plain_folder(1) / "server.py").read_text().replace("argv[1]", "argv[2]")
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine/receiver.py").write_text(source)
    done = labs("check", lab, tmp_path / "mine")
    assert score(done) == (10, 10), done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("has_client", [False, True])
def test_the_check_of_command_lines_does_not_hold_up_a_lab_about_the_server(vary, has_client):
    programs = {"server": "server.py PORT"}
    if has_client:
        programs["client"] = "client.py HOST:PORT FILE NAME"
    lab = vary("Variation(1, {'command_lines': 5, 'file_is_saved': 10})", repr(programs))
    (lab / "TASK.md").write_text("# Write a server\n")
    (lab / "solution").mkdir()
    source = (plain_folder(1) / "server.py").read_text()
    with_one_milestone = re.sub(r"Milestone \d", "Milestone 2", source)  # that of file_is_saved
    (lab / "solution/server.py").write_text(with_one_milestone)
    (lab / "solution/client.py").write_text("raise NotImplementedError\n")
    done = labs("check", lab, lab / "solution")
    assert score(done) == (15, 15) and ("excused" in done.stdout) == has_client, done.stdout
    done = labs("author", "check", lab)
    assert re.search(r"(?m)^ok +the solution passes every check", done.stdout), done.stdout


@pytest.fixture
def raft(tmp_path):
    """Return the example, with shorter timeouts that are still not those of lab 6."""
    assert main(["author", "new", str(tmp_path / "election"), "--example", "raft"]) == 0
    for name in "checks.py", "solution/node.py":
        path = tmp_path / "election" / name
        change(path, "ELECTION_TIMEOUT = (2, 4)", "ELECTION_TIMEOUT = (0.4, 0.8)")
        change(path, "HEARTBEAT = 0.5", "HEARTBEAT = 0.1")
    return tmp_path / "election"


@pytest.mark.slow
def test_the_varied_raft_gives_its_solution_all_points(raft):
    done = labs("check", raft, raft / "solution")
    assert score(done) == (100, 100), done.stdout


@pytest.mark.slow
def test_the_varied_raft_may_have_another_line_in_its_configuration(raft):
    change(raft / "checks.py", "{id} {host} {port}", "{id}={host}={port}")
    change(raft / "solution/node.py", "[0].split()", '[0].split("=")')
    done = labs("check", raft, raft / "solution", "--only", "one_leader_is_elected")
    assert score(done) == (10, 10), done.stdout


@pytest.mark.slow
def test_the_varied_raft_finds_a_double_vote(raft):
    change(raft / "solution/node.py", "self.term and is_free", "self.term")
    done = labs("check", raft, raft / "solution", "--only", "R2", "--milestone", 1)
    words = " ".join(done.stdout.split())
    assert score(done) == (0, 15) and "False: it has voted for" in words, done.stdout


def test_a_teacher_s_folder_that_is_called_6c_comes_before_our_lab(vary, monkeypatch):
    folder = vary('Variation("6c")')
    monkeypatch.chdir(folder.parent)
    assert known.parse_lab("6c") == DURABILITY
    folder = folder.rename(folder.with_name("6c"))
    assert known.get(known.parse_lab("6c")).folder == folder


@pytest.mark.parametrize("demanded", [["server"], ["server", "client"]])
def test_only_a_broken_program_that_the_lab_demands_is_excused(demanded):
    scene = MagicMock(command_lines=demanded, _is_excused=False)
    trials = {}
    for name in "server", "client":
        role = Mock(**{"works.return_value": name == "server"})
        role.name = name
        trials[role] = Mock()
    check_command_lines(scene, trials)
    assert scene._is_excused == ("client" in demanded)
