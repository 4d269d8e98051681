"""When a check is tried again, and what its tries add up to."""

import sys
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from labtools.grading.common.failures import Kind
from labtools.grading.common.jobs import Job, Outcome, outline
from labtools.grading.common.results import LOST
from labtools.grading.engine.load import a_delay_explains

TRIES = 3  # a check fails only if it fails each time


@dataclass
class Tries:
    """The tries of a check that has no outcome yet."""

    title: str
    milestone: int
    is_moot: Callable[[Outcome], bool]
    conclude: Callable[[Outcome], object]  # takes the outcome
    earlier: list[Outcome] = field(default_factory=list)

    def is_in_doubt(self) -> bool:
        doubts = [each.delayed or each.status == "unjudged" for each in self.earlier]
        return bool(doubts) and (all(doubts) or any(it.status == "passed" for it in self.earlier))

    def is_first_failure(self, outcome: Outcome) -> bool:
        """Tell whether it follows only passes in doubt. It takes a second one to overrule them."""
        return outcome.status == "failed" and {it.status for it in self.earlier} == {"passed"}

    def is_pointless_after(self, outcome: Outcome) -> bool:
        return is_final(outcome, self.milestone) or self.is_moot(outcome)


class DeadEnds:
    """The ways in which a check has failed all its tries. No other check repeats such a failure."""

    def __init__(self) -> None:
        self._ways: set[tuple[object, ...]] = set()

    def note(self, job: Job, tries: list[Outcome]) -> None:
        ways = [_way(job, it) for it in tries if it.status == "failed"]
        if len(ways) == TRIES and len(set(ways)) == 1 and not tries[-1].delayed:
            self._ways.add(ways[0])

    def has(self, job: Job, outcome: Outcome) -> bool:
        return _way(job, outcome) in self._ways


def _way(job: Job, outcome: Outcome) -> tuple[object, ...]:
    """Return what two tries share if one RPC hangs in both, or if they fail by the same steps."""
    steps = outcome.tried or outcome.failure.steps
    texts = outcome.expected, outcome.seen.partition("\n")[0], *steps
    return job.lab, job.seed, outcome.status, outcome.failure.hung or tuple(map(outline, texts))


def is_final(outcome: Outcome, milestone: int) -> bool:
    """Tell whether another try of a check of this milestone would end the same way."""
    if outcome.status == "failed" and outcome.failure.kind == Kind.GAP:
        # Chance can lead into the gap of a later milestone, as when Raft elects a new leader.
        return not 0 < milestone < outcome.failure.gap
    return outcome.certain


def concluded(last: Outcome, earlier: list[Outcome]) -> Outcome:
    """Return the outcome of a check from that of each try."""
    failures = [outcome for outcome in earlier if outcome.status == "failed"]
    passed = [outcome for outcome in earlier if outcome.status == "passed"]
    lost = [*failures, last] if last.status == "failed" else failures
    is_calm = any(not (each.delayed or each.under_load) for each in lost)
    is_disproved = last.status in LOST and last.certain
    if passed and last.status != "passed" and not is_disproved:
        last = replace(passed[0], violations=last.violations)
    if last.status == "passed" and last.delayed and len(lost) > 1 and is_calm:
        # Load may have caused this pass, and it does not explain both failures.
        last = replace(lost[-1], violations=last.violations)
    last.tries = len(earlier) + 1
    for outcome in reversed(earlier):  # a violation is proof, whatever a later try shows
        last.violations = last.violations | outcome.violations
    if last.status == "passed" and not all(failure.delayed for failure in failures):
        last.status, last.expected = "unsteady", failures[0].expected
    # The other checks cause delays too, but not in a last try, which runs alone.
    was_busy = last.under_load or len(lost) == TRIES
    if last.status == "failed" and was_busy and a_delay_explains(lost):
        last.failure.was_busy = True
        for other_row in last.others:
            other_row.failure.was_busy = other_row.failure.kind == Kind.TIMEOUT
    if last.status == "unjudged" and failures:
        last.seen += f"\nA try had failed. Expected: {failures[0].expected}\n{failures[0].seen}"
    if last.error:
        print(last.error, file=sys.stderr)  # for the teacher, not for the student
    return last
