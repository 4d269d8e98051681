"""The simulation accuses no right server of tests/designs, and finds their bugs.

The bugs of the designs that are held out are left to the benchmark: a test would tune on them.
"""

from dataclasses import replace

import pytest

from labtools.simulation.faults.mix import Mix
from labtools.simulation.faults.pauses import Pausing
from labtools.simulation.world.chance import Seed
from tests.designs.catalog import right_programs
from tests.simulation.bugs import design_bugs
from tests.simulation.planted import searching

pytestmark = pytest.mark.slow
RIGHT = {str(program): program for program in right_programs()}
RUNS = 180
MOST_RUNS = 600


def first_finding(folder, spare, runs):
    with searching(folder, spare) as search:
        return search.find(1, lambda: search.tally.runs < runs), search.tally


@pytest.mark.parametrize("name", RIGHT)
def test_a_right_server_survives_and_every_rule_is_judged(tmp_path, name):
    found, tally = first_finding(RIGHT[name].plant(tmp_path), tmp_path / "spare", RUNS)
    assert not found, f"seed {found.plan.seed}: {found.rule}"
    assert not tally.coverage.never_judged(RIGHT[name].lab)


@pytest.mark.parametrize("bug", design_bugs(are_held_out=False), ids=str)
def test_a_bug_is_found(tmp_path, bug):
    found, _ = first_finding(bug.plant(tmp_path), tmp_path / "spare", MOST_RUNS)
    assert found


def test_pauses_that_hit_each_pre_vote_end_so_that_an_election_can_begin(tmp_path):
    with searching(RIGHT["actor6c.prevote"].plant(tmp_path), tmp_path / "spare") as search:
        plan = search.plan_without_faults()
        always = Pausing(share=1, probability=1, longest=0.6)
        result = search.play(replace(plan, mix=replace(plan.mix, pausing=always)))
    assert result.faults and not result.rule


def test_reads_that_go_through_the_log_bring_no_further_reads(tmp_path):
    with searching(RIGHT["aio6c.forward"].plant(tmp_path), tmp_path / "spare") as search:
        plan = search.plan(Seed(1))
        mix = Mix(seconds=1, requests=5, probe=1)
        result = search.play(replace(plan, mix=mix))
    probes = [site for site in result.faults.values() if site.endswith("probe")]
    assert not result.rule and 0 < len(probes) < 100
