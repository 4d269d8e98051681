"""The quick suite's real runs of the tools: one check of each lab, a class, and `--watch`."""

import pytest

from labtools.catalog import plain_folder
from labtools.clients import raft_client
from labtools.common.waiting import wait_until
from tests.grading.scripted import scores
from tests.support.edits import copy_to_edit
from tests.support.marks import next_stage
from tests.tools.commands import labs, score
from tests.tools.watched import plain

# These checks are short. One with a long walk would take many seconds.
CHECKS = {
    "1": "client_sends_start",
    "2": "client_prints_all_results",
    "3": "isprime_is_answered",
    "4": "server_reverses",
    "5": "command_lines_are_as_assigned",
    "6": "server_tells_where_it_starts",
    "6b": "values_are_words",
    "6c": "term_is_saved",
}


@pytest.mark.parametrize("lab", CHECKS)
def test_a_plain_solution_passes_the_gate_and_a_check(lab):
    done = labs("check", lab, plain_folder(lab), "--only", CHECKS[lab])
    assert done.returncode == 0, done.stdout + done.stderr
    points, most = score(done)
    assert points == most > 0


def test_the_live_page_shows_a_server_s_output_and_a_client_s_call(watch, tmp_path):
    run = watch("cluster", plain(tmp_path, "lab6"), count=1)
    run.shows("rows", f"The server starts at 127.0.0.1:{run.port}")
    run.client(0).send("getleader")
    run.shows("rows", "client calls server 0")


@next_stage
def test_the_library_works_with_a_watched_cluster(watch):
    run = watch("cluster", None)
    run.shows("state", "follows.*follows")
    addresses = (f"127.0.0.1:{run.port + number}" for number in range(3))
    with raft_client.Client(*addresses, timeout=30) as cluster:
        cluster.set("city", "Kazan")
        steps = ("Kazan", "Perm"), ("Kazan", "Tver"), ("Perm", None), (None, "")
        swapped = [cluster.compare_and_set("city", old, new) for old, new in steps]
        assert swapped == [1, 0, 1, 1]
        assert cluster.list() == {"city": ""}
        assert [cluster.delete("city"), cluster.delete("city")] == [True, False]
        wait_until(lambda: all(server.is_caught_up for server in cluster.status()))
    run.shows("rows", "Delete")
    assert not run.text("findings")


def test_a_class_of_one_is_graded_by_a_rubric_of_one_check(tmp_path):
    copy_to_edit(plain_folder(1), tmp_path / "subs/ann/lab1")
    rubric = tmp_path / "rubric.csv"
    rubric.write_text(f"lab,test,points\n1,{CHECKS['1']},7\n")
    done = labs("grade", tmp_path / "subs", tmp_path / "out", "--labs", 1, "--rubric", rubric)
    assert done.returncode == 0, done.stderr
    assert scores(tmp_path / "out") == {"ann": 7}
