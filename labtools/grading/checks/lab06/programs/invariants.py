"""Labs 6 and 6b: the safety of elections in a cluster, as a function of its recorded calls."""

from collections.abc import Iterator

from labtools.author import History, NothingToJudge, Unsafe
from labtools.grading.checks.lab06.programs.runs import Announced, Elections, runs

TWO_LEADERS = "an election that can give a term two leaders"
OLD_TERM = "a server that obeys a request of a stale term"
_EXPECTED = "one leader in a term at the most"


def one_leader(history: History) -> Unsafe | NothingToJudge | None:
    """No two servers lead in one term."""
    led = [run for run in runs(history) if run.reigns or run.announced]
    if not led:
        return NothingToJudge()
    return next((violation for run in led for violation in second_leaders(run)), None)


def second_leaders(run: Elections) -> Iterator[Unsafe]:
    """Yield a violation for each leader of a term that has had another."""
    for (term, leader), beat in run.reigns.items():
        first = next(it for (other, _), it in run.reigns.items() if other == term)
        if first is beat:
            continue
        seen = f"two leaders in term {term}: the servers {first.sender} and {leader}"
        evidence = [first, beat]
        for each in (first, beat):
            asked = [it for it in run.asked(each.sender) if it.term == term]
            votes = [it for it in asked if it.result and it.call.returned < each.call.began]
            voters = sorted({it.receiver for it in votes}) or "none"
            seen += f"\npeers that voted for server {each.sender}: {voters}"
            evidence += votes
        yield Unsafe(_EXPECTED, seen, beat.call.sender, evidence=[it.call for it in evidence])
    announced: dict[int, Announced] = {}
    for it in run.announced:
        other = announced.setdefault(it.term, it)
        if other.sender != it.sender:
            seen = f"two leaders in term {it.term}: {other.sender} and {it.sender}"
            yield Unsafe(_EXPECTED, seen, evidence=[other, it])
