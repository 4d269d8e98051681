"""When a test case is tried again, and what its tries add up to.

These rules are behind what docs/teachers/grading.md says of retries and of the cap. They apply to
each scenario of a check, or to the check if it has no others.

  1. A failure is retried, up to TRIES tries in all, unless another try would tell nothing new.
  2. One pass is enough, unless the last try ends in a failure that is certain.
  3. A pass after a failure that no delay explains is flaky, and is listed for the teacher.
  4. A doubtful try is repeated: a pass that a busy machine may have caused, or a try that has not
     reached its situation. Two failures overrule it, unless load may have caused all failures.
  5. If a busy machine may have decided the first two tries, any further try runs alone.
  6. A failure that a busy machine can have caused is retried, and then marked as such, unless the
     programs have caused the load themselves. `labs grade` leaves it unjudged: see load.py.
  7. A safety violation counts, even if the test case passes later.
  8. A doubtful pass keeps its points, but is listed for the teacher unless a clear pass follows. It
     is flaky if a later try fails, or if an earlier one has failed and no clear pass follows.
  9. Without any pass, a try that has not reached its situation leaves the test case unjudged.

`Outcome.delayed` says that timing may have caused the result of a try: it is a failure that a
measured delay can explain, or a doubtful try. `Outcome.under_load` says only that processes outside
the grader were busy meanwhile. retries.py runs the tries.
"""

import sys
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from labtools.datatypes.failures import Kind
from labtools.datatypes.jobs import Job, Outcome, outline
from labtools.datatypes.results import LOST, Test
from labtools.grading.engine.load import a_delay_explains

TRIES = 3  # Rule 4 may add one.
_DOUBT = "A pass that is in doubt can hide a bug. Run that check again on an idle machine."


def _is_doubtful(outcome: Outcome) -> bool:
    return outcome.delayed and outcome.status in ("passed", "unjudged")


# Whether to try again


@dataclass
class Tries:
    """The tries of a check, or of one of its scenarios, that has no outcome yet."""

    title: str
    milestone: int
    is_retry_pointless: Callable[[Outcome], bool]  # a further reason not to retry after a try
    on_concluded: Callable[[Outcome], object]  # gets what the tries add up to
    earlier: list[Outcome] = field(default_factory=list)

    def needs_retry(self, name: str, outcome: Outcome) -> bool:
        """Tell whether the check with this name gets another try after this outcome."""
        if outcome.status == "passed" and not outcome.delayed:
            return False  # rule 2; a delayed pass is repeated by rule 4
        if name in outcome.violations:
            return False  # Its own invariant is broken, and by rule 7 no pass would undo that.
        if not self._has_tries_left(outcome):
            return False  # rule 1
        # Rule 6: only a try that runs alone shows whose load it is.
        is_disturbed = outcome.status == "failed" and outcome.under_load
        may_be_load = is_disturbed and not outcome.has_own_load and a_delay_explains([outcome])
        has_ended = is_final(outcome, self.milestone) and not may_be_load
        return not (has_ended or self.is_retry_pointless(outcome))

    def _has_tries_left(self, outcome: Outcome) -> bool:
        count = len(self.earlier) + 1
        if count == TRIES and outcome.status == "failed":
            # Rule 4: if all earlier tries are doubtful, one more may bring the second failure.
            return bool(self.earlier) and all(map(_is_doubtful, self.earlier))
        return count < TRIES

    def next_runs_alone(self) -> bool:
        """Tell whether the next try has to wait until no other check runs (rule 5)."""
        if not self.earlier or len(self.earlier) < TRIES - 1:
            return False
        if any(map(_is_doubtful, self.earlier)):
            return True
        return all(outcome.delayed or outcome.status == "unjudged" for outcome in self.earlier)


def is_final(outcome: Outcome, milestone: int) -> bool:
    """Tell whether another try of a check of this milestone would end the same way (rule 1)."""
    if outcome.status == "failed" and outcome.failure.kind == Kind.GAP:
        # A gap is a TODO of the starter, which fails each time that it is reached.
        # But chance can lead into the gap of a later milestone, as when Raft elects a new leader.
        is_later_gap = 0 < milestone < outcome.failure.gap
        return not is_later_gap
    return outcome.certain


class PersistentFailures:
    """The failures that some check has had in all its tries, in the last one without a delay.

    Another check that fails in the same way is not retried (rule 1).
    """

    def __init__(self) -> None:
        self._signatures: set[tuple[object, ...]] = set()

    def note(self, job: Job, tries: list[Outcome]) -> None:
        """Take all tries that a check has had so far."""
        failures = _with_status("failed", tries)
        if len(failures) != TRIES or tries[-1].delayed:
            return
        signatures = {_signature(job, failure) for failure in failures}
        if len(signatures) == 1:
            self._signatures |= signatures

    def has(self, job: Job, outcome: Outcome) -> bool:
        return _signature(job, outcome) in self._signatures


def _signature(job: Job, outcome: Outcome) -> tuple[object, ...]:
    """Return what two tries share if one RPC hangs in both, or if they fail by the same steps."""
    common = job.lab, job.seed, outcome.status
    if outcome.failure.hung:
        return *common, outcome.failure.hung
    first_line = outcome.seen.partition("\n")[0]
    steps = outcome.tried or outcome.failure.steps
    texts = outcome.expected, first_line, *steps
    return *common, tuple(outline(text) for text in texts)


# What the tries add up to


def concluded(last: Outcome, earlier: list[Outcome]) -> Outcome:
    """Return the outcome of a check from that of each try."""
    tries = [*earlier, last]
    deciding = _deciding_try(last, earlier)
    outcome = replace(deciding, tries=len(tries), violations=all_violations(tries))
    outcome.is_in_doubt = _is_doubtful(deciding)
    failures = _with_status("failed", tries)
    if outcome.status == "passed" and _is_flaky(deciding, tries):
        outcome.status = "unsteady"  # as results.json calls a flaky pass
        outcome.expected = failures[0].expected
    elif outcome.status == "failed":
        _mark_if_machine_was_busy(outcome, failures)
    elif outcome.status == "unjudged" and failures:
        first = failures[0]
        outcome.seen += f"\nA try had failed. Expected: {first.expected}\n{first.seen}"
    if outcome.error:
        print(outcome.error, file=sys.stderr)  # for the teacher, not for the student
    return outcome


def _deciding_try(last: Outcome, earlier: list[Outcome]) -> Outcome:
    """Return the try whose result counts."""
    if last.status in LOST and last.certain:
        return last  # rule 2: neither chance nor a delay explains it
    if last.status == "passed" and not last.delayed:
        return last  # rule 2
    tries = [*earlier, last]
    doubtful = [outcome for outcome in tries if _is_doubtful(outcome)]
    failures = _with_status("failed", tries)
    if doubtful and _overrule_a_doubtful_try(failures):
        return failures[-1]  # rule 4
    if passes := _with_status("passed", tries):
        return passes[-1]  # rules 2 and 8
    # A failure that has ended the tries early needs no second one: it is known, or it is excused.
    if doubtful and len(tries) >= TRIES:
        return doubtful[-1]  # rule 9
    return last


def _overrule_a_doubtful_try(failures: list[Outcome]) -> bool:
    """Tell whether there are two failures, and a busy machine cannot have caused them all."""
    may_all_be_load = all(failure.delayed or failure.under_load for failure in failures)
    return len(failures) >= 2 and not may_all_be_load


def all_violations(outcomes: list[Outcome]) -> dict[str, Outcome]:
    """Return the violations of all tries or scenarios (rule 7); of each invariant, the first."""
    violations: dict[str, Outcome] = {}
    for outcome in reversed(outcomes):
        violations.update(outcome.violations)
    return violations


def _is_flaky(passed: Outcome, tries: list[Outcome]) -> bool:
    """Rules 3 and 8: tell whether the program may have a rare bug. The pass keeps its points."""
    has_passed = False
    for outcome in tries:
        if outcome.status == "failed" and (has_passed or passed.delayed or not outcome.delayed):
            return True
        has_passed |= outcome.status == "passed"
    return False


def with_notice_of_doubt(test: Test, outcome: Outcome) -> Outcome:
    """Rule 8: return a check's outcome, with a note and a remark if a doubt is left."""
    affects_the_mark = test.points or test.cap is not None
    is_reported = outcome.status == "unjudged" or test.test in outcome.violations
    if not outcome.is_in_doubt or is_reported or not affects_the_mark:
        return outcome
    note = f'"{test.name}" is in doubt: timing has disturbed every try of a test case'
    return replace(outcome, notes=[*outcome.notes, note], remarks=[*outcome.remarks, _DOUBT])


def _mark_if_machine_was_busy(failed: Outcome, failures: list[Outcome]) -> None:
    """Rule 6."""
    if failed.has_own_load or not a_delay_explains(failures):
        return
    # So each failure was delayed. But the grader's own checks delay each other too, and that is no
    # busy machine. It takes outside load, or a delay even in the third try, which then ran alone.
    if failed.under_load or len(failures) == TRIES:
        failed.failure.was_busy = True
        for other in failed.others:
            other.failure.was_busy = other.failure.kind == Kind.TIMEOUT


def _with_status(status: str, tries: list[Outcome]) -> list[Outcome]:
    return [outcome for outcome in tries if outcome.status == status]
