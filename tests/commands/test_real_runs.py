"""One real run of each `labs` command, for every commit. Further cases are in other folders."""

import json
import re
import urllib.request

import pytest

from labtools.__main__ import COMMANDS
from labtools.catalog import plain_folder
from labtools.common.ports import free_port, listens
from tests.grading.scripted import scores
from tests.support.edits import copy_to_edit
from tests.tools.commands import labs, python, score
from tests.tools.watched import VOTES_TWICE, plain

# A short check over UDP, ZeroMQ and gRPC. All checks of every solution run in `make zoo`.
CHECKS = {"1": "client_sends_start", "3": "isprime_is_answered", "6c": "term_is_saved"}


@pytest.mark.parametrize("command", COMMANDS)
def test_each_command_has_a_run_in_this_file(command):
    assert any(name.startswith(f"test_labs_{command}_") for name in globals())


@pytest.mark.slow
def test_labs_new_writes_a_task_and_a_starter_that_fails_its_check(tmp_path):
    done = labs("new", 1, tmp_path / "lab1")
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "lab1/TASK.md").exists()
    checked = labs("check", 1, tmp_path / "lab1", "--only", CHECKS["1"])
    assert checked.returncode == 1, checked.stdout + checked.stderr
    assert "TODO" in checked.stdout


@pytest.mark.slow
@pytest.mark.parametrize("lab", CHECKS)
def test_labs_check_passes_a_plain_solution(lab):
    done = labs("check", lab, plain_folder(lab), "--only", CHECKS[lab])
    assert done.returncode == 0, done.stdout + done.stderr
    points, most = score(done)
    assert points == most > 0


def test_labs_ring_starts_a_registry_and_a_node(start):
    port = free_port(count=2)
    ring = start("ring", "-n", 1, "--port", port)
    ring.expect(rf"node {port + 1} \| assigned node_id=")
    ring.interrupt()
    assert ring.wait() == 0, ring.transcript()
    assert not listens(port)


def test_labs_cluster_shows_a_server_s_output_and_a_client_s_call_on_its_page(watch, tmp_path):
    run = watch("cluster", plain(tmp_path, "lab6"), count=1)
    run.shows("rows", f"The server starts at 127.0.0.1:{run.port}")
    run.client(0).send("getleader")
    run.shows("rows", "client calls server 0")


@pytest.mark.slow
def test_labs_simulate_finds_a_server_that_votes_twice(tmp_path):
    done = labs("simulate", plain(tmp_path, "lab6", VOTES_TWICE), "--runs", 50)
    assert done.returncode == 1, done.stdout + done.stderr
    assert done.stdout.startswith("FAIL  A server votes once in a term")


@pytest.mark.slow
def test_labs_scenarios_runs_the_scenarios_of_its_lab_and_passes_options_on():
    done = labs("scenarios", plain_folder("6b"), "-k", "split")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "1 passed, 4 deselected" in done.stdout


@pytest.mark.slow
def test_labs_demo_shows_a_lab_at_work():
    done = labs("demo", 4)
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.splitlines()[-1].startswith("lab 4: ok")


def test_labs_run_gives_a_script_its_arguments_and_ctrl_c(start):
    server = start("run", 4, "server", 0)
    client = start("run", 4, "Client.py", f"127.0.0.1:{server.port()}", "-c", "reverse abc")
    assert client.wait() == 0 and '"cba"' in client.out
    server.interrupt()
    assert server.wait() == 0


def test_labs_watch_serves_a_page_of_the_ring_and_one_of_the_cluster(start):
    both = start("watch", "-n", 1, "--port", free_port(count=7))
    for lab in "ring", "raft":
        address = both.expect(rf"^ *{lab} page \| Open (http://\S+)$", timeout=60)[1]
        with urllib.request.urlopen(address, timeout=10) as answer:
            assert b"<svg" in answer.read()
    both.interrupt()
    assert both.wait() == 0, both.transcript()


@pytest.mark.slow
def test_labs_kit_writes_a_folder_with_its_own_labs_command(tmp_path):
    done = labs("kit", tmp_path / "kit")
    assert done.returncode == 0, done.stderr
    listed = python("-m", "labtools", "--help", cwd=tmp_path / "kit").stdout
    commands = re.findall(r"(?m)^  (\w+) ", listed)
    assert commands == ["check", "ring", "cluster", "simulate", "scenarios", "grade"]


@pytest.mark.slow
def test_labs_rubric_writes_100_points_for_a_lab(tmp_path):
    done = labs("rubric", tmp_path / "rubric.json", "--labs", 1)
    assert done.returncode == 0, done.stderr
    rubric = json.loads((tmp_path / "rubric.json").read_text("utf-8"))
    assert sum(row["points"] for row in rubric) == 100


@pytest.mark.slow
def test_labs_grade_marks_a_class_of_one_by_a_rubric_of_one_check(tmp_path):
    copy_to_edit(plain_folder(1), tmp_path / "subs/ann/lab1")
    rubric = tmp_path / "rubric.csv"
    rubric.write_text(f"lab,test,points\n1,{CHECKS['1']},7\n")
    options = "--labs", 1, "--rubric", rubric, "--no-sandbox"  # macOS and Windows have none.
    done = labs("grade", tmp_path / "subs", tmp_path / "out", *options)
    assert done.returncode == 0, done.stderr
    assert scores(tmp_path / "out") == {"ann": 7}


@pytest.mark.slow
def test_labs_author_writes_a_lab_that_gives_out_a_starter(tmp_path):
    done = labs("author", "new", tmp_path / "mine")
    assert done.returncode == 0, done.stderr
    given = labs("new", tmp_path / "mine", tmp_path / "student")
    assert given.returncode == 0, given.stderr
    assert "TODO" in (tmp_path / "student/server.py").read_text("utf-8")
