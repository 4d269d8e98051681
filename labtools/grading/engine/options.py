"""How to grade one submission: its labs, the rubric, and the teacher's choices."""

from dataclasses import dataclass, field

from labtools.catalog import LabId
from labtools.datatypes.editions import Task
from labtools.datatypes.jobs import GATE
from labtools.datatypes.results import Test

GATE_TITLE = "The programs start and answer"
# By check and scenario: the paths of its failed rows, if it has any. See harness/row_paths.py.
FailedCases = dict[tuple[str, int], list[str]]


@dataclass
class Options:
    """How to grade one submission."""

    labs: list[LabId]
    rubric: list[Test]
    mapped: dict[LabId, str] = field(default_factory=dict)  # folders that the teacher has named
    commands: dict[LabId, dict[str, list[str]]] = field(default_factory=dict)  # by lab and role
    site: str = ""  # a folder with more packages
    seed: int | None = None  # default: a hash of the lab's programs
    hurried: bool = False  # a deadline is near: try every check once before any is repeated
    first: list[str] = field(default_factory=list)  # checks that have failed in the run before
    milestone: int = 0  # the last that the submission is to have built; 0 for all
    tasks: dict[LabId, Task] = field(default_factory=dict)  # that the class had
    hunts: bool = False  # a lab's walk takes its steps from the seed
    foremost: list[str] = field(default_factory=list)  # of `first`, those that run before the rest
    # Of the run before, the most urgent first. Unlike `first`, they take no retry away.
    failed_cases: FailedCases = field(default_factory=dict, kw_only=True)
    # By lab: the rules that its simulation goes past; see datatypes/seen_rules.py.
    ignored: dict[LabId, list[str]] = field(default_factory=dict, kw_only=True)

    def tests(self, lab: LabId) -> list[Test]:
        return [test for test in self.rubric if test.lab == lab]

    def task(self, lab: LabId) -> Task:
        return self.tasks.get(lab, Task())


def gate_of(lab: LabId) -> Test:
    """Return a row for a lab's gate, which no rubric has."""
    return Test(lab, GATE, 1, GATE_TITLE, "")
