"""The next and match indexes on the page of `labs simulate --watch`."""

import re

import pytest

from labtools.catalog import plain_folder
from tests.designs.catalog import program_named
from tests.simulation.planted import edited, planted, read_cases
from tests.simulation.stepped import INDEXES


def indexes(run):
    """Return the next and the match index of each peer, as in "3 2"."""
    return [" ".join(pair) for pair in re.findall(INDEXES, run.text("logs"))]


def inferred(run):
    """Return where the last request to each peer began, and what that peer has confirmed."""
    pairs = re.findall(r"▲ from (\d+) ● confirmed (\d+)", run.text("logs"))
    return [" ".join(pair) for pair in pairs]


def test_the_indexes_are_those_of_the_newest_leader_that_runs(step):
    run = step(plain_folder("6b"))
    run.elect(0)
    assert indexes(run) == ["1 0", "1 0"]
    run.elect(0)
    run.isolate(0)
    run.elect(2)
    run.elect(2)
    assert "match index of server 2" in run.text("logs")
    assert indexes(run) == ["2 0", "3 2"]
    run.press("kill", 2)
    assert indexes(run) == ["2 1", "2 1"]
    run.press("kill", 0)
    assert "▲" not in run.text("logs")


@pytest.mark.parametrize("form", ["other names", "from zero"])
def test_the_indexes_are_read_in_any_form_and_counted_from_1(step, tmp_path, form):
    if form == "from zero":
        folder = planted(tmp_path, read_cases("right_cases.json")["l6b-indexes-from-zero"])
    else:
        folder = edited(tmp_path, "6b")
        script = folder / "server.py"
        script.write_text(script.read_text().replace("next_index", "cursor"))
    run = step(folder)
    run.elect(0)
    assert "of server 0, from its variables" in run.text("logs")
    assert indexes(run) == ["1 0", "1 0"]
    run.isolate(2)
    run.elect(0)
    assert indexes(run) == ["2 1", "1 0"]


def test_a_match_index_that_no_reply_backs_is_shown_as_the_server_has_it(step, tmp_path):
    run = step(program_named("timer6b.missing-global").plant(tmp_path))
    run.elect(0)
    run.write(0, "x", "1")
    run.elect(0)
    assert indexes(run) == ["2 1", "2 1"]
    run.elect(1)
    run.isolate(2)
    run.elect(0)
    assert "of server 0, from its variables" in run.text("logs")
    assert indexes(run)[1] == "2 1"  # Server 2 has confirmed nothing in this term.


def test_indexes_that_are_not_found_are_inferred_and_not_called_the_leader_s(step, tmp_path):
    folder = edited(tmp_path, "6b")
    script = folder / "server.py"
    hidden = "dict.fromkeys(self.peers, 0)", "__import__('collections').Counter()"
    script.write_text(script.read_text().replace(*hidden))
    run = step(folder)
    run.elect(0)
    assert not inferred(run)
    run.time_out(0)
    assert "By the calls of server 0" in run.text("logs")
    assert not indexes(run)
    for request in run.messages():
        run.do("deliver", message=request)
    assert inferred(run) == ["1 0", "1 0"]
    run.isolate(2)
    run.deliver_all()
    assert inferred(run) == ["1 1", "1 0"]
    run.time_out(0)
    assert inferred(run) == ["2 1", "1 0"]
    run.press("kill", 1)
    run.press("restart", 1)
    run.time_out(0)
    assert inferred(run) == ["2 0", "1 0"]
