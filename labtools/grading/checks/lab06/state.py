"""Lab 6: all that its model knows of a server."""

from dataclasses import dataclass

from labtools.author import Case, Rule
from labtools.grading.checks.lab06 import rules
from labtools.grading.checks.lab06.steps import (
    ME,
    Request,
)

FOLLOWER, CANDIDATE, LEADER = "follower", "candidate", "leader"


@dataclass(frozen=True)
class State:
    size: int
    ignored: frozenset[Case | Rule] = frozenset()  # found broken already, or not built yet
    # The server's own state
    role: str = FOLLOWER
    term: int = 0
    voted_for: int | None = None
    leader: int | None = None
    votes: frozenset[int] = frozenset()  # in this term, its own included
    # What it has done
    stood: frozenset[int] = frozenset()  # terms
    led: frozenset[int] = frozenset()
    strays: tuple[int, ...] = ()  # peers that got a heartbeat of a term that it has not won
    lines: tuple[str, ...] = ()  # that the latest step must print
    # Its timer
    reset_at: float = 0.0  # the latest time at which it may have been reset
    reset_by: Case | None = None  # the step that had to reset it then
    timeout: float = 0.0  # as last measured, or longer
    # Earlier steps, which get the blame for what shows only later
    asked: Case | None = None  # the latest answers to its RequestVote
    deposed: Case | None = None  # what has ended its leadership, until it is a candidate
    met_leader: bool = False  # a heartbeat has ended its election, and nothing has come since
    stale: Request | None = None  # the latest request with a stale term, in this role and term

    @property
    def majority(self) -> int:
        return self.size // 2 + 1

    @property
    def peers(self) -> tuple[int, ...]:
        return tuple(i for i in range(self.size) if i != ME)

    @property
    def stale_case(self) -> Case | None:
        return Case(rules.STALE, type(self.stale).__name__) if self.stale else None

    def judges(self, case: Case | None) -> bool:
        return case is not None and not self.ignored & {case, case.rule}
