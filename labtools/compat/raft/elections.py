"""The rules of elections as invariants of a history, under the names that earlier releases had."""

import functools
from collections.abc import Callable, Iterator

from labtools.author import History, Unsafe
from labtools.grading.checks.lab06.programs.invariants import as_unsafe, one_leader
from labtools.grading.checks.lab06.programs.runs import Run, runs
from labtools.rules import elections
from labtools.rules.violations import Violations


def invariant(rule: Callable[[Run], Iterator[Unsafe]]) -> Callable[[History], Unsafe | None]:
    """Turn a function that yields the violations of a run into an invariant of a history."""

    @functools.wraps(rule)
    def first_violation(history: History) -> Unsafe | None:
        return next((violation for run in runs(history) for violation in rule(run)), None)

    return first_violation


def _named(name: str, rule: Callable[[Run], Violations]) -> Callable[[History], Unsafe | None]:
    """A lab's rubric knows an invariant by the name of its function."""

    @functools.wraps(rule)
    def verdicts(run: Run) -> Iterator[Unsafe]:
        return map(as_unsafe, rule(run))

    function = invariant(verdicts)
    function.__name__ = function.__qualname__ = name
    return function


one_vote = _named("one_vote", elections.second_votes)
own_vote_counts = _named("own_vote_counts", elections.votes_of_candidates)
elected_by_a_majority = _named("elected_by_a_majority", elections.leaders_without_majority)
no_late_vote = _named("no_late_vote", elections.late_votes)
no_way_back = _named("no_way_back", elections.stale_grants)
ELECTIONS = one_vote, no_late_vote, elected_by_a_majority, one_leader, no_way_back
