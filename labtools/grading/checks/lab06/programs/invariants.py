"""Labs 6 and 6b: the safety of elections in a cluster, as a function of its recorded calls."""

from collections.abc import Iterator

from labtools.author import History, NothingToJudge, Unsafe
from labtools.grading.checks.lab06.programs.runs import Announced, Elections, Sent, runs

TWO_LEADERS = "an election that can give a term two leaders"
OLD_TERM = "a server that obeys a request of a stale term"
_EXPECTED = "one leader in a term at the most"


def one_leader(history: History) -> Unsafe | NothingToJudge | None:
    """No two servers lead in one term."""
    led = [run for run in runs(history) if run.reigns or run.announced]
    if not led:
        return NothingToJudge()
    violations = (violation for run in led for violation in second_leaders(run))
    return next(violations, None)


def second_leaders(run: Elections) -> Iterator[Unsafe]:
    """Yield a violation for each leader of a term that has had another."""
    first_beats: dict[int, Sent] = {}  # by term
    for (term, leader), beat in run.reigns.items():
        first = first_beats.setdefault(term, beat)
        if first is beat:
            continue
        seen = f"two leaders in term {term}: the servers {first.sender} and {leader}"
        evidence = [first, beat]
        for heartbeat in (first, beat):
            votes = _votes_before(run, heartbeat)
            voters = sorted({vote.receiver for vote in votes}) or "none"
            seen += f"\npeers that voted for server {heartbeat.sender}: {voters}"
            evidence += votes
        calls = [request.call for request in evidence]
        yield Unsafe(_EXPECTED, seen, beat.call.sender, evidence=calls)
    announced: dict[int, Announced] = {}
    for line in run.announced:
        other = announced.setdefault(line.term, line)
        if other.sender != line.sender:
            seen = f"two leaders in term {line.term}: {other.sender} and {line.sender}"
            yield Unsafe(_EXPECTED, seen, evidence=[other, line])


def _votes_before(run: Elections, beat: Sent) -> list[Sent]:
    """Return the votes of its term that a leader had received when it sent a heartbeat."""
    asked = [request for request in run.asked(beat.sender) if request.term == beat.term]
    return [vote for vote in asked if vote.result and vote.call.returned < beat.call.began]
