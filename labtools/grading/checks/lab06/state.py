"""Lab 6: all that a walk knows of a server."""

from dataclasses import dataclass
from typing import Any

from labtools.author import Case, Rule, Wrong
from labtools.grading.checks.lab06.spec import ME
from labtools.grading.checks.lab06.steps import Peers


@dataclass
class State:
    """The model changes only its own copy of one, and all values in it are immutable."""

    possible: tuple[Any, ...]  # states of the specification, the likeliest first
    ignored: frozenset[Case | Rule] = frozenset()  # found broken already, or not built yet
    # What the wire has shown
    term: int = 0  # the highest
    stood: frozenset[int] = frozenset()  # terms in which it has asked for votes
    led: frozenset[int] = frozenset()  # terms that it has won, or may have
    answered: frozenset[int] = frozenset()  # peers, in its latest election
    extra_beats: Peers = ()  # that have got a heartbeat of a term that it has not won
    # The latest step
    shown: tuple[Case, ...] = ()  # the cases for which it is evidence
    lines: tuple[str, ...] = ()  # that it must have printed
    doubt: Wrong | None = None  # an answer that is right only if an election shows soon
    doubted: Any = None  # its state without that election
    # Its timer
    reset_at: float = 0.0  # the latest time at which it may have been reset
    reset_by: Case | None = None  # the step that had to reset it then
    timeout: float = 0.0  # as measured since its latest draw, or longer
    # Earlier steps, which get the blame for what shows only later
    votes: Case | None = None  # the latest answers to its RequestVote
    turned: Case | None = None  # what has ended its election, leadership or sleep
    was_leader: bool = False  # before that
    suspects: tuple[Case, ...] = ()  # steps that may have changed what they must not

    @property
    def server(self) -> Any:
        """The state that it most likely has."""
        return self.possible[0]

    @property
    def size(self) -> int:
        return int(self.server.size)

    @property
    def peers(self) -> Peers:
        return tuple(i for i in range(self.size) if i != ME)

    def judges(self, case: Case | None) -> bool:
        return case is not None and case not in self.ignored and case.rule not in self.ignored
