"""What the rules report: which requirement a server has broken, and at which call."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum

from labtools.records.calls import Call


class Requirement(Enum):
    """A requirement that the rules judge: its lab, its number in that task, and a title."""

    STALE_TERM = "6", "R3", "A stale term changes nothing"
    HIGHER_TERM = "6", "R3", "A server takes a higher term"
    STEP_DOWN = "6", "R3", "A higher term makes a leader a follower"
    ONE_VOTE = "6", "R4", "A server votes once in a term"
    MAJORITY = "6", "R8", "Only a majority of its own term makes a leader"
    ONE_LEADER = "6", "R10", "A term has one leader"
    COMMIT_BEFORE_TRUE = "6b", "R2", "A write that has returned True is committed"
    SEND_ENTRIES = "6b", "R3", "A request carries only entries that leaders have appended"
    PREVIOUS_INDEX = "6b", "R3", "A request says where its entries belong"
    COMMIT_BY_MAJORITY = "6b", "R4", "A commit needs a majority"
    COMMIT_IN_OWN_TERM = "6b", "R4", "A leader counts copies only in its own term"
    APPLY_COMMITTED = "6b", "R5", "Servers apply the committed entries"
    READ_WRITTEN = "6b", "R6", "Reads return what was written"
    PREVIOUS_ENTRY = "6b", "R7", "A follower checks the previous entry"
    KEEP_CONFIRMED = "6b", "R9", "A follower keeps the entries that it has confirmed"
    KEEP_COMMITTED = "6b", "R10", "No committed entry is lost"
    TERM_FIRST = "6b", "R10", "A vote compares the last term first"
    SAVED_TERM = "6c", "R2", "A server keeps its term across a restart"
    SAVED_VOTE = "6c", "R2", "A server keeps its vote across a restart"
    SAVED_LOG = "6c", "R3", "A follower keeps its log across a restart"
    SAVED_OWN_COPY = "6c", "R4", "A leader saves an entry before it counts it"
    CONFIRM_BY_MAJORITY = "6c", "R11", "A confirmed read needs a majority"
    CONFIRM_AFTER_COMMIT = "6c", "R12", "A new leader commits before it confirms a read"
    LINEARIZABLE = "6c", "R6 to R12", "The store is linearizable"

    def __init__(self, lab: str, number: str, title: str) -> None:
        self.lab = lab
        self.number = number
        self.title = title

    @property
    def citation(self) -> str:
        """Where the tasks state it, such as "R4 of lab 6"."""
        return f"{self.number} of lab {self.lab}"

    @property
    def text(self) -> str:
        """Its title and where the tasks state it."""
        return f"{self.title} ({self.citation})"

    @property
    def as_broken(self) -> str:
        """What is known to be broken. A wrong order does not tell which of its requirements is."""
        return f"One of {self.citation}" if self is Requirement.LINEARIZABLE else self.citation


@dataclass(frozen=True)
class Violation:
    """A proof that a requirement is broken. `expected` and `seen` are only for people to read."""

    requirement: Requirement
    server: str  # the lane of the server that has gone wrong
    call: Call  # in which it has sent the wrong request or reply
    expected: str
    seen: str
    evidence: list[Call]  # the few calls that show it, `call` among them

    @property
    def lab(self) -> str:
        """The lab whose task has the requirement. The program may be of a later one."""
        return self.requirement.lab


Violations = Iterator[Violation]
