"""A test case whose situation may not have come about never ends as a plain pass."""

from dataclasses import replace
from unittest import mock

import pytest

from labtools.author import Failed, NotReached, each_row
from labtools.datatypes.jobs import Outcome
from labtools.grading import reports
from labtools.grading.engine.scenarios import Scenarios
from labtools.grading.engine.tries import concluded
from labtools.grading.runner.judge import verdict
from tests.checks.memory_raft import failure_of
from tests.checks.zoo.__main__ import notices
from tests.grading.scripted import ScriptedMachine
from tests.grading.test_tries import CERTAIN, CUT_OFF, DELAYED, DELAYED_PASS, UNDELAYED, graded, row

PASS = Outcome("passed")
NOT_REACHED = verdict(None, mock.Mock(side_effect=NotReached("too late")))


@pytest.mark.parametrize(
    "tries, status, notice",
    [
        ([DELAYED_PASS, DELAYED_PASS, PASS], "passed", ""),
        ([DELAYED, DELAYED_PASS, PASS], "passed", ""),
        ([NOT_REACHED, NOT_REACHED, PASS], "passed", ""),
        ([DELAYED_PASS] * 3, "passed", "in doubt"),
        ([DELAYED_PASS, CUT_OFF], "passed", "in doubt"),
        ([DELAYED_PASS, NOT_REACHED, NOT_REACHED], "passed", "in doubt"),
        ([DELAYED_PASS, DELAYED, PASS], "unsteady", "flaky"),
        ([DELAYED_PASS, NOT_REACHED, UNDELAYED, NOT_REACHED], "unsteady", "flaky"),
        ([DELAYED, DELAYED, DELAYED_PASS], "unsteady", "flaky"),
        ([NOT_REACHED] * 3, "unjudged", "too late"),
        ([NOT_REACHED, DELAYED, DELAYED], "unjudged", "too late"),
        ([NOT_REACHED, CERTAIN], "failed", ""),
        ([UNDELAYED, UNDELAYED, NOT_REACHED], "failed", ""),
        ([NOT_REACHED, NOT_REACHED, UNDELAYED, UNDELAYED], "failed", ""),
    ],
)
def test_what_doubtful_tries_add_up_to(tries, status, notice):
    lab = graded(ScriptedMachine(a=list(tries)), row("a"), row("b"))
    result = lab.results[0]
    assert (result.status, result.tries) == (status, len(tries))
    listed = " ".join(notices(lab))
    assert notice in listed if notice else not listed
    assert bool(result.remarks) == ("in doubt" in listed)


@pytest.mark.parametrize("first, status", [(DELAYED_PASS, "unsteady"), (NOT_REACHED, "failed")])
def test_a_failure_that_cuts_the_retries_short_is_not_forgotten(first, status):
    assert concluded(UNDELAYED, [first]).status == status


@pytest.mark.parametrize("other, is_in_doubt", [(PASS, True), (CERTAIN, False)])
def test_the_doubt_of_any_scenario_counts_unless_the_check_has_failed(other, is_in_doubt):
    scenarios = Scenarios(None, 0)
    scenarios.numbers = [0, 1]
    scenarios.add(0, other)
    scenarios.add(1, concluded(DELAYED_PASS, []))
    assert scenarios.joined().is_in_doubt == is_in_doubt


def failure_of_rows(*endings):
    take = mock.Mock(side_effect=endings)
    return failure_of(lambda scene: each_row(scene, endings, take), None)


def test_a_row_that_is_not_reached_hides_no_failure_of_another():
    failed = Failed("an ack", "none")
    assert failure_of_rows(NotReached("late"), failed, NotReached("late")) is failed


def test_a_row_that_is_not_reached_keeps_its_table_from_passing():
    with pytest.raises(NotReached):
        failure_of_rows(NotReached("late"), None)


@pytest.mark.parametrize("visibility", ["visible", "hidden"])
def test_only_the_teacher_learns_of_a_doubt_about_a_hidden_check(visibility):
    doubted = replace(row("a"), visibility=visibility)
    lab = graded(ScriptedMachine(a=[DELAYED_PASS] * 3), doubted, row("b"))
    assert "in doubt" in " ".join(notices(lab))
    assert ("in doubt" in reports.markdown("ann", [lab])) == (visibility == "visible")
