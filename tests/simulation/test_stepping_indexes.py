"""The next and match indexes on the page of `labs simulate --watch`."""

import re

import pytest

from labtools.catalog import plain_folder
from tests.simulation.planted import edited, planted, read_cases
from tests.simulation.stepped import INDEXES

slow = pytest.mark.slow


def indexes(run):
    """Return the next and the match index of each peer, as in "3 2"."""
    return [" ".join(pair) for pair in re.findall(INDEXES, run.text("logs"))]


@slow
def test_the_indexes_are_those_of_the_newest_leader_that_runs(step):
    run = step(plain_folder("6b"))
    run.elect(0)
    assert indexes(run) == ["1 0", "1 0"]
    run.elect(0)
    run.isolate(0)
    run.elect(2)
    run.elect(2)
    assert "match_index of server 2" in run.text("logs")
    assert indexes(run) == ["2 0", "3 2"]
    run.press("kill", 2)
    assert indexes(run) == ["2 1", "2 1"]
    run.press("kill", 0)
    assert "▲" not in run.text("logs")


@slow
@pytest.mark.parametrize("counts_from", [0, 1])
def test_other_indexes_are_inferred_from_what_the_leader_has_sent_and_got(
    step, tmp_path, counts_from
):
    if counts_from == 0:
        folder = planted(tmp_path, read_cases("right_cases.json")["l6b-indexes-from-zero"])
    else:
        folder = edited(tmp_path, "6b")
        script = folder / "server.py"
        script.write_text(script.read_text().replace("next_index", "cursor"))
    run = step(folder)
    run.elect(0)
    assert not indexes(run)
    run.time_out(0)
    assert "By the calls of server 0" in run.text("logs")
    for request in run.messages():
        run.do("deliver", message=request)
    assert indexes(run) == ["1 0", "1 0"]
    run.isolate(2)
    run.deliver_all()
    assert indexes(run) == ["1 1", "1 0"]
    run.time_out(0)
    assert indexes(run) == ["2 1", "1 0"]
    run.press("kill", 1)
    run.press("restart", 1)
    run.time_out(0)
    assert indexes(run) == ["2 0", "1 0"]
