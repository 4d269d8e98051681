"""Whether a busy machine can have caused a failure. Such a failure gives a class no mark."""

from dataclasses import replace

from labtools.datatypes.failures import Failure, Kind, split_off_output
from labtools.datatypes.jobs import Outcome
from labtools.datatypes.results import LabResult, Result
from labtools.harness.tracebacks import OF_LOAD

_TOO_BUSY = "the machine was too busy to tell; the next run grades this again"


def unjudged_if_busy(lab: LabResult) -> LabResult:
    """Return a lab in which no check has lost its points through a busy machine."""

    def unjudged(result: Result) -> Result:
        return Result(result.test, 0, "unjudged", seen=_TOO_BUSY, tries=result.tries)

    if lab.gate and lab.gate.failure.was_busy:
        results = list(map(unjudged, lab.results))
        return replace(lab, fault=_TOO_BUSY, results=results, gate=None, trace=[])
    results = []
    for result in lab.results:
        was_busy = result.status == "failed" and result.failure.was_busy
        results.append(unjudged(result) if was_busy else result)
    return replace(lab, results=results)


def a_delay_explains(tries: list[Outcome]) -> bool:
    """Tell whether a delay can be the cause of these failed tries of one test case."""
    if not all(outcome.delayed for outcome in tries):
        return False  # It has also failed without a delay, or by an answer that was plainly wrong.
    if any(_is_a_bug_on_any_machine(outcome.failure) for outcome in tries):
        return False
    last = tries[-1]
    if last.starved and last.failure.kind in (Kind.TIMEOUT, Kind.CRASH):
        return True
    # All tries have the same input. So a wrong answer comes again, whereas delays vary.
    earlier = [_finding(outcome) for outcome in tries[:-1]]
    return bool(earlier) and _finding(last) not in earlier


def is_likely_a_stall(outcome: Outcome) -> bool:
    """Tell whether a try has failed while the machine held it up for longer than a Raft timer."""
    if outcome.failure.kind == Kind.TIMEOUT:
        return False  # It has waited for seconds, and a server that spins looks starved too.
    is_suspect = outcome.status == "failed" and outcome.delayed and not outcome.certain
    return is_suspect and outcome.starved and not outcome.has_own_load


def _finding(outcome: Outcome) -> tuple[str, str]:
    """Return what a try has expected and seen, without the programs' output."""
    seen, _output = split_off_output(outcome.seen)
    return outcome.expected, seen


def _is_a_bug_on_any_machine(failure: Failure) -> bool:
    if failure.kind == Kind.CRASH:
        return not OF_LOAD.search(failure.error)
    return failure.kind in (Kind.GAP, Kind.PROTO)
