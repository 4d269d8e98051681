"""Labs 6 and 6b: the safety of elections in a cluster, as a function of its recorded calls."""

from collections.abc import Iterator

from labtools.author import History, NothingToJudge, Unsafe
from labtools.checks.lab06.programs.runs import Announced, Run, runs
from labtools.rules import elections
from labtools.rules.violations import Violation

TWO_LEADERS = "an election that can give a term two leaders"
OLD_TERM = "a server that obeys a request of a stale term"


def as_unsafe(violation: Violation) -> Unsafe:
    """Return a violation of labtools.rules as the grader's verdict."""
    return Unsafe(violation.expected, violation.seen, violation.server, evidence=violation.evidence)


def one_leader(history: History) -> Unsafe | NothingToJudge | None:
    """No two servers lead in one term."""
    led = [run for run in runs(history) if run.reigns or run.announced]
    if not led:
        return NothingToJudge()
    violations = (violation for run in led for violation in _second_leaders(run))
    return next(violations, None)


def _second_leaders(run: Run) -> Iterator[Unsafe]:
    """Yield each leader of a term that has had another, by its calls or by its printed lines."""
    yield from map(as_unsafe, elections.second_leaders(run))
    announced: dict[int, Announced] = {}
    for line in run.announced:
        other = announced.setdefault(line.term, line)
        if other.sender != line.sender:
            seen = f"two leaders in term {line.term}: {other.sender} and {line.sender}"
            yield Unsafe(elections.ONE_LEADER_EXPECTED, seen, evidence=[other, line])
