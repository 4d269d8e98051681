"""A vote for an older log is not called wrong if a restart may have lost the voter's entry."""

import pytest

from labtools.rules.violations import Requirement
from tests.tools.judged import Cluster


def with_an_entry_of_term_2():
    cluster = Cluster()
    cluster.elect(0, [1], term=1)
    cluster.elect(1, [2], term=2)
    cluster.append(1, 2, 2, entries=[{"term": 2}])
    return cluster


@pytest.mark.parametrize("restarts", [False, True])
def test_a_vote_for_a_shorter_log_names_both_causes_only_after_a_restart(restarts):
    cluster = with_an_entry_of_term_2()
    if restarts:
        cluster.restart(2)
    cluster.vote(0, 2, term=4, end=(0, 0))
    (violation,) = cluster.violations
    assert (violation.requirement, violation.server) == (Requirement.KEEP_COMMITTED, "server 2")
    assert ("It has lost that entry, or compares the logs wrongly" in violation.seen) == restarts


@pytest.mark.parametrize("restarts", [False, True])
def test_a_vote_for_a_longer_log_shows_a_wrong_comparison_only_without_a_restart(restarts):
    cluster = with_an_entry_of_term_2()
    if restarts:
        cluster.restart(2)
    cluster.vote(0, 2, term=4, end=(2, 1))
    broken = [violation.requirement for violation in cluster.violations]
    assert broken == ([] if restarts else [Requirement.TERM_FIRST])
