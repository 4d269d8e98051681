"""A student's marks in the order in which they were given, each with its reasons."""

from dataclasses import dataclass, field

from labtools.catalog import LabId, label
from labtools.common.words import number
from labtools.datatypes.results import Points


@dataclass
class Entry:
    """A mark in a student's history."""

    lab: LabId
    work: int  # 1 for the student's first submission on this lab
    points: Points
    most: Points
    date: float
    basis: dict[str, str]  # a hash for each cause that a mark can have
    before: Points | None = None  # the mark that it replaces
    reasons: list[str] = field(default_factory=list)  # for the difference
    listed: bool = False  # a run has ended since, and has shown it
    comments: list[str] = field(default_factory=list)  # that the teacher had written before it
    release: str = ""  # whose checks gave it
    has_gone_out: bool = False  # with an older format, which has not listed that grade

    @property
    def is_change(self) -> bool:
        return self.before is not None and self.before != self.points

    @property
    def why(self) -> str:
        """The reasons in words. The record stores a new submission as "new work"."""
        reasons = ("new submission" if reason == "new work" else reason for reason in self.reasons)
        return ", ".join(reasons)

    def describe(self) -> str:
        """Return a line on a change."""
        change = f"from {number(self.before or 0)} to {number(self.points)}"
        return f"Lab {label(self.lab)}: changed {change} ({self.why})"
