"""How a command follows the grading while it goes on, for example to show its progress."""

from labtools.datatypes.jobs import Outcome
from labtools.datatypes.results import LabResult, Result


class Listener:
    """Hears of results as they come, from several threads."""

    is_live = False  # It shows a failed try at once, so that a preview is worth its time.

    def repeating(self, name: str, failure: Outcome) -> None:
        """A check, or the gate, has failed for the first time."""

    def tried(self, result: Result, scenario: int) -> None:
        """One try of a scenario has this result. A later try or another check may overrule it."""

    def failed_again(self) -> None:
        """A check of `Options.first` is sure to lose its points, but has scenarios left."""

    def judged(self, result: Result) -> None:
        """A check has its final result."""

    def changed(self, lab: LabResult) -> None:
        """A lab has a new result; its checks that have not ended are unjudged."""
