"""How much the rules have judged. A rule that has had no occasion says nothing of a program."""

from dataclasses import dataclass, field

from labtools.rules.violations import Requirement


@dataclass
class Coverage:
    """What was judged in one cluster, or in several."""

    elections: int = 0  # that a server has won
    commits: int = 0  # entries that a leader has called committed
    reads: int = 0
    restarts: int = 0  # after which the server has shown its term
    requirements: set[Requirement] = field(default_factory=set)

    def note(self, *requirements: Requirement) -> None:
        """Note a call in which a server could have broken these, and would have been caught."""
        self.requirements.update(requirements)

    def add(self, other: Coverage) -> None:
        self.elections += other.elections
        self.commits += other.commits
        self.reads += other.reads
        self.restarts += other.restarts
        self.requirements |= other.requirements

    def never_judged(self, lab: str) -> dict[str, list[str]]:
        """Return the numbers of the requirements without an occasion, for each lab up to this one.

        Some rules share a number. That number counts as judged if any of them was.
        """
        judged = {requirement.citation for requirement in self.requirements}
        numbers: dict[str, list[str]] = {}
        for requirement in Requirement:
            if requirement.lab > lab or requirement.citation in judged:
                continue
            of_its_lab = numbers.setdefault(requirement.lab, [])
            if requirement.number not in of_its_lab:
                of_its_lab.append(requirement.number)
        return numbers
