"""A round of a benchmark that has failed never counts for a figure that the docs publish."""

import contextlib

import pytest

from tests.benchmarks import overview, report
from tests.benchmarks.measure import Goal, Missing, Peer, Row, measure

GOAL = Goal("peer", 2.0)
TIMEOUT = TimeoutError("no reply")


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


def fake(outcomes):
    """Return a contestant that returns or raises the next of these in each round."""
    remaining = iter(outcomes)

    def contestant():
        outcome = next(remaining)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    return contestant


def row_of(stack, our_outcomes, peer_outcomes):
    peer = fake(peer_outcomes)
    contestants = {"ours": fake(our_outcomes), "peer": Peer(stack, lambda servers: peer)}
    return Row(5, "saves", "1/s", "higher", contestants, [GOAL], rounds=len(our_outcomes))


def table_of(result):
    return "\n".join(report.table(result))


def test_a_round_in_which_the_peer_fails_gives_no_figure_of_either_side(stack):
    result = measure(row_of(stack, [30, 900, 50], [10, TIMEOUT, 10]), 3)
    assert result.figures == {"ours": [30, 50], "peer": [10, 10]}
    assert result.ratio("peer") == 4
    assert result.met(GOAL)
    assert "1 of 3 rounds left out:\n        round 2: peer failed: no reply" in table_of(result)
    assert report.summary([result]) == "1 goals met, 0 missed; rounds left out: 1"


@pytest.mark.parametrize(
    "peer_outcomes", [[TIMEOUT], [10, TIMEOUT], [TIMEOUT, 10, TIMEOUT], [TIMEOUT] * 3]
)
def test_a_row_has_no_ratio_unless_most_rounds_are_good(stack, peer_outcomes):
    result = measure(row_of(stack, [70] * len(peer_outcomes), peer_outcomes), 3)
    assert result.ratio("peer") is None
    assert result.met(GOAL) is None
    assert "so there is no ratio" in table_of(result)
    assert "7.00" not in table_of(result)
    assert report.summary([result]).startswith("0 goals met, 0 missed, 1 unknown")
    assert "|  | peer |  | >= 2, unknown |" in overview.table([(result, GOAL)])


def test_one_failure_of_ours_fails_the_goal_although_the_other_rounds_meet_it(stack, capsys):
    result = measure(row_of(stack, [30, AssertionError("a key is lost"), 30], [10] * 3), 3)
    assert result.figures == {"ours": [30, 30], "peer": [10, 10]}
    assert result.met(GOAL) is False
    assert "round 2: ours FAILED: a key is lost" in table_of(result)
    assert "FAILED: lab 5: saves" in report.summary([result])
    assert "Traceback" in capsys.readouterr().err


def test_a_missing_peer_costs_no_round(stack):
    result = measure(row_of(stack, [30, 40], [Missing("not installed")]), 2)
    assert result.figures == {"ours": [30, 40]}
    assert result.met(GOAL) is None
    assert not result.failures
