"""What grading yields: a result for each row of the rubric, and their form in results.json."""

from dataclasses import dataclass, field
from typing import Any

import msgspec

from labtools import __version__
from labtools.catalog import LabId
from labtools.datatypes.failures import Failure
from labtools.datatypes.simulations import Simulation
from labtools.records.trace import Event

VERSION = 16  # the format of OUT
Points = int | float  # As a float, a stored 7 would come back as 7.0, which has another hash.
PASSED = "passed", "unsteady", "excused", "remarked"  # statuses that bring all points
LOST = "failed", "unsafe"
BUSY = "The machine was busy, which may have cost points: check again when it is idle."
UNOBSERVED = "cannot be observed"  # begins the reason of an unjudged check that had no error
NO_BUILD = "The build fails:"
NOT_FOUND = "not found"  # begins `LabResult.found` of a lab that is absent
IN_CHECK = " (in the check: {})"  # ends `Result.seen` of a violation that another check has seen


@dataclass
class Test:
    """A row of the rubric: a sentence of the assignment and what it is worth."""

    lab: LabId
    test: str
    points: Points
    name: str
    sentence: str
    part: str = ""  # when a check sees safety violated, all checks of its part fail
    visibility: str = "visible"  # as Gradescope has it
    requirement: str = ""  # its id in the task, such as "R3"
    milestone: int = 0  # of the task; 0 for none
    reference: bool = False  # it runs this project's solutions
    outcome: str = ""  # the harm that a violation of safety in this check does
    cap: Points | None = None  # % of the lab's points that it then keeps at most
    # See editions.py. Records identify a rubric by the repr of its rows, which must stay as it is.
    task_edition: str = field(default="", repr=False, compare=False)


@dataclass
class Result:
    """The outcome of a check. Its status is one of:

    passed
    unsteady  passed, but not at the first try (flaky)
    excused   failed, but the check `excused_by` has paid for the fault. Without that name, a part
              could not be tried because of a fault that other checks pay for; a remark says which.
    remarked  failed, but is worth no points
    failed
    unsafe    safety was violated: here, in the check `witness`, or in another check of its part
    blocked   not tried, because the gate failed
    missing   the lab was not found
    unjudged  the grader could not tell; `seen` says why
    teacher   not tried, because it needs solutions that only the teacher has
    """

    test: Test
    score: Points
    status: str
    expected: str = ""
    seen: str = ""
    tried: list[str] = field(default_factory=list)
    seconds: float = 0.0
    remarks: list[str] = field(default_factory=list)  # they cost no points
    trace: list[Event] = field(default_factory=list)  # of a check that did not pass
    tries: int = 0  # how often it ran
    excused_by: str = ""
    witness: str = ""
    picture: dict[str, Any] = field(default_factory=dict)  # see harness/pictures.py
    failure: Failure = field(default_factory=Failure)
    counts: dict[str, int] = field(default_factory=dict)  # how often each of its rules was tried
    scenarios: dict[str, int] = field(default_factory=dict)  # how many: all, passed and failed
    # The status of each test case that has failed after its set-up, by the name of its function.
    lost_cases: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        if self.status in LOST and not self.failure.kind:  # The reports sort failures by kind.
            self.failure = self.failure.with_gaps(self.seen)


@dataclass
class LabResult:
    """The results of one lab of a submission."""

    lab: LabId
    found: str  # which folder was taken for this lab and why, or that there is none
    fault: str = ""  # why only the gate was tried
    results: list[Result] = field(default_factory=list)
    seed: int | None = None  # of the checks' ports, numbers and keys
    remarks: list[str] = field(default_factory=list)  # about the lab as a whole
    trace: list[Event] = field(default_factory=list)  # of a gate that did not pass
    notes: list[str] = field(default_factory=list)  # reasons for the teacher to have a look
    version: int = VERSION
    python: str = ""  # the version that ran the programs, such as "3.12.1"
    release: str = __version__  # of the grader that gave these results
    finding: Result | None = None  # of its walk, which gives and takes no points
    gate: Result | None = None  # if that has failed; `fault` tells all that it has tried
    simulation: Simulation | None = None  # if the teacher has asked for one
    # See semester/recorded_marks/safety_violations.py.
    unrepeated: list[Result] = field(default_factory=list)
    # By check: the others on whose points its test cases depend. None if that is not known.
    relied_on: dict[str, list[str]] | None = None

    @property
    def has_run(self) -> bool:
        """Whether the lab was found, and the grader has tried to start its programs."""
        return self.seed is not None or not self.fault  # Format 1 has no seed.

    @property
    def score(self) -> float:
        """The points of all checks, or the cap."""
        points = self.uncapped
        cause = self.capped_by
        if cause and cause.test.cap is not None:
            points = min(points, self.most * cause.test.cap / 100)
        return _rounded(points)

    @property
    def uncapped(self) -> float:
        """The points of all checks."""
        return _rounded(sum(result.score for result in self.results))

    @property
    def violations(self) -> list[Result]:
        """The results that cap it."""
        return capping(self.results)

    @property
    def capped_by(self) -> Result | None:
        """The violation that decides the cap."""
        return next(iter(self.violations), None)

    @property
    def most(self) -> float:
        """The points that could be had in this run."""
        points = sum(result.test.points for result in self.results if result.status != "teacher")
        return _rounded(points)

    @property
    def judged(self) -> bool:
        return all(result.status != "unjudged" for result in self.results)


def capping(results: list[Result]) -> list[Result]:
    """Return the violations with a cap, the lowest first; none that the teacher gave points."""
    unsafe = [result for result in results if result.status == "unsafe"]
    with_cap = [result for result in unsafe if not result.score and result.test.cap is not None]
    # With equal caps, prefer the one without `tried`: it names its own steps, and the other is a
    # late effect.
    return sorted(with_cap, key=lambda result: (result.test.cap or 0, bool(result.tried)))


def _rounded(points: float) -> float:
    """Return a sum without the error of binary fractions, as that of 0.7 and 0.1."""
    return int(points) if points == int(points) else round(points, 6)


def as_json(results: list[LabResult]) -> dict[str, Any]:
    """Return the results of a submission as plain data."""
    return {"labs": msgspec.to_builtins(results)}


def from_json(data: dict[str, Any]) -> list[LabResult]:
    """Return the results that `as_json` has turned into plain data."""
    return msgspec.convert(data["labs"], list[LabResult], strict=False)
