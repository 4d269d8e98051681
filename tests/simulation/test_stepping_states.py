"""The role, term, log and timer on the page of `labs simulate --watch`, whatever their names."""

import re

import pytest

from labtools.catalog import plain_folder
from tests.designs.catalog import Program
from tests.simulation.planted import (
    CASES,
    edited,
    planted,
)
from tests.simulation.stepped import FIGURE_8, renamed

ROLE_IN_TWO_FLAGS = """    @property
    def state(self):
        return "leader" if self.leads else "candidate" if self.stands else "follower"

    @state.setter
    def state(self, role):
        self.leads = role == "leader"
        self.stands = role == "candidate"

"""


def test_a_program_with_other_names_has_its_state_read_and_its_variables_listed(step, tmp_path):
    run = step(renamed(planted(tmp_path, CASES["l6b-figure-8"])))
    assert run.text("state").startswith("from your variables")
    run.time_out(0)
    assert "server 0 candidate 1 server 0 server 0" in run.text("state")
    assert re.search(r"server 0 epoch 0 → 1 election.py:\d+ self.epoch", run.text("changes"))
    run.perform(FIGURE_8[1:])
    assert "R4 of lab 6b is broken" in run.text("findings")
    assert "journal [(term=0), (term=2 key='x' value='2')]" in run.text("variables")


def test_an_empty_reply_a_long_entry_and_a_delete_are_shown_as_what_they_are(step):
    run = step(plain_folder("6c"))
    assert run.call(0, "GetLeader").endswith("at server 0: (no address: no leader is known)")
    assert "leader_id=0" not in run.text("rows")
    run.elect(0)
    run.write(0, "account_alice", "1000000000")
    assert "CompareAndSet(x, expected=1)" in run.call(0, "CompareAndSet", key="x", expected="1")
    assert run.text("logs").count("delete x if 1") == 1  # No message has had it yet.
    run.time_out(0)
    run.deliver_all()
    assert run.text("logs").count("delete x if 1") == 3
    assert "account_alice 100..." in run.text("logs")
    assert 'title="account_alice 1000000000"' in run.html("logs")


@pytest.mark.parametrize("design", ["paper6b", "aio6c", "actor6c", "polling6b"])
def test_the_timer_of_any_design_runs_out_when_the_page_says(step, tmp_path, design):
    run = step(Program(design).plant(tmp_path))
    first = min(map(float, re.findall(r"--due:([\d.]+)", run.html("circle"))))
    while not run.messages():
        run.do("go", to="next")
    assert run.do("view")["time"] == pytest.approx(first, abs=0.03)


def test_a_role_that_no_single_variable_holds_is_inferred_from_the_calls(step, tmp_path):
    constructor = "    def __init__(self, my_id"
    run = step(edited(tmp_path, 6, ("server.py", constructor, ROLE_IN_TWO_FLAGS + constructor)))
    run.elect(0)
    assert run.text("state").startswith("inferred from the calls")
    assert run.roles() == ["candidate 1", "follower 1", "follower 1"]  # until its first heartbeat
