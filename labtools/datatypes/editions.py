"""The editions of our tasks, which are named after releases, and the rules that older ones lack."""

import re
from dataclasses import dataclass, field

from labtools import __version__
from labtools.catalog import REPLICATION, LabId

_ELECTION_RULES = (
    "a vote that it refuses does not",
    "also while other peers do not answer, and after a call has failed",
)
# By lab: the words by which a check asks `Scene.waives` about a rule, and its first edition.
LATER_RULES: dict[LabId, dict[str, str]] = {
    1: {"A duplicate ends a silence too": "1.4.0", "wait only for the rest of the 0.5 s": "1.6.0"},
    3: {"A late answer must not wait for the next line": "1.10.0"},
    6: dict.fromkeys(_ELECTION_RULES, "1.4.0"),
    REPLICATION: dict.fromkeys(_ELECTION_RULES, "1.5.0"),
}


@dataclass(frozen=True)
class Task:
    """What the grader knows of the task that a student had. By default it is today's."""

    later_rules: dict[str, str] = field(default_factory=dict)  # of its lab
    edition: str = ""  # as the teacher has set it
    text: str = ""  # Without an edition, a rule is charged only if its words are here.
    source: str = ""  # of that text, such as "the rubric"
    graded_by: str = ""  # the newest release that the task can be from, as far as that is known

    def is_settled(self, rule: str) -> bool:
        """Tell whether the teacher's edition decides if a rule applies, and not the task's text."""
        return bool(self.edition) and rule in self.later_rules

    def lacks(self, rule: str) -> bool:
        if self.is_settled(rule):
            return self._came_after(rule, self.edition)
        if text := " ".join(self.text.casefold().split()):
            return rule.casefold() not in text
        return bool(self.graded_by) and self._came_after(rule, self.graded_by)

    def _came_after(self, rule: str, release: str) -> bool:
        return release_order(release) < release_order(self.later_rules.get(rule, ""))

    @property
    def lacking(self) -> list[str]:
        return list(filter(self.lacks, self.later_rules))


def parse_edition(text: str) -> str:
    """Return an edition such as 1.4 in the form 1.4.0; raise ValueError if it does not exist."""
    match = re.fullmatch(r"v?([1-9]\d*)[.,](\d+)(?:\.(\d\d?))?", text.strip())
    edition = ".".join(match.groups("0")) if match else ""
    if not edition or release_order(edition) > release_order(__version__):
        raise ValueError(
            f"a task's edition is the release that it came from, 1.0.0 to {__version__}, "
            f"not {text!r}"
        )
    return edition


def release_order(release: str) -> list[int]:
    """Return what orders releases and editions; as text, 1.10.0 would come before 1.9.0."""
    return [int(number) for number in re.findall(r"\d+", release)]
