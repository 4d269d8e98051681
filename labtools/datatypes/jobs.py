"""What the grader asks of a judge, and what it gets back. Both travel as one line of JSON."""

import json
import re
from dataclasses import dataclass, field
from typing import Any

import msgspec

from labtools.catalog import LabId
from labtools.datatypes.editions import Task
from labtools.datatypes.examples import FailedExample
from labtools.datatypes.failures import Failure
from labtools.datatypes.results import LOST
from labtools.datatypes.simulations import Simulation
from labtools.records.trace import Event

GATE = "gate"
BUILD = "the build"  # in place of a check, before the gate; no function can have this name
WALK = "the walk"  # in place of a check: see Lab.walk
SIMULATION = "the simulation"  # in place of a check: see runner/simulating.py
EXAMPLES = "the examples"  # in place of a check: see runner/examples.py
NEEDS = "the needs of programs"  # in place of a check: see runner/lacks.py
TEST_TIME = 240.0  # s for a try
EARLY = b"+"  # begins a line with a failure, or the outcome of one check, while the job goes on
PROBE = ""  # in place of a check: only see whether Python and its packages work in the sandbox


@dataclass
class Findings:
    """What a lab's gate has found out; each of its checks gets them."""

    learned: dict[str, Any] = field(default_factory=dict)  # Scene.learned
    fixed_port: bool = False  # a program listens on a port that it was not given
    protos: dict[str, Any] = field(default_factory=dict)  # the compiled .proto files
    stubs: dict[str, str] = field(default_factory=dict)  # the generated sources, by path
    known: str = ""  # the records of Scene.known, pickled
    broken: list[str] = field(default_factory=list)  # roles that work with no command line
    built: dict[str, tuple[int, str]] = field(default_factory=dict)  # by path: mode, packed bytes
    time_limit: float = TEST_TIME  # Scene.time_limit


@dataclass
class Job:
    """One try of one check."""

    lab: LabId
    test: str
    folder: str  # of the lab in the submission
    scripts: dict[str, str] = field(default_factory=dict)  # by role
    arguments: dict[str, list[str]] = field(default_factory=dict)  # by role: the teacher's form
    seed: int = 0
    site: str = ""  # a folder with more packages
    rubric: list[str] = field(default_factory=list)  # the lab's checks, also those that do not run
    findings: Findings = field(default_factory=Findings)
    # The machine that runs the job fills in the rest.
    isolation: str = ""
    home: str = ""  # an empty folder
    jail: str = ""
    source: str = field(default="", kw_only=True)  # the folder of a teacher's own lab
    batch: list[str] = field(default_factory=list, kw_only=True)  # its checks, if `test` is one
    dropped: list[str] = field(default_factory=list, kw_only=True)  # checks that give no points
    scenario: int = field(default=0, kw_only=True)  # see Check.steps
    milestone: int = field(default=0, kw_only=True)  # Scene.milestone
    expects_failure: bool = field(default=False, kw_only=True)  # Scene.expects_failure
    tools: list[str] = field(default_factory=list, kw_only=True)  # that commands start, such as cc
    ports: list[int] = field(default_factory=list, kw_only=True)  # that the lab has fixed
    task: Task = field(default_factory=Task, kw_only=True)
    is_traced: bool = field(default=False, kw_only=True)  # see engine/second_run.py
    # Of a traced run: the `outline` of `expected` in the failure that it is to reproduce.
    sought: str = field(default="", kw_only=True)
    is_hasty: bool = field(default=False, kw_only=True)  # see engine/second_run.py
    runs: int = field(default=0, kw_only=True)  # of the SIMULATION
    ignored: list[str] = field(default_factory=list, kw_only=True)  # rules of the SIMULATION
    rows: list[str] = field(default_factory=list, kw_only=True)  # RowPaths.chosen


@dataclass
class Outcome:
    """How one try has ended."""

    status: str  # as in a Result
    expected: str = ""
    seen: str = ""
    tried: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    trace: list[Event] = field(default_factory=list)
    seconds: float = 0.0
    certain: bool = False  # another try would end the same way
    delayed: bool = False  # timing may have caused this result; see engine/tries.py
    # Of all tries together: a test case has had a doubtful try, and no clear result.
    is_in_doubt: bool = field(default=False, kw_only=True)
    is_excused: bool = field(default=False, kw_only=True)  # See `Scene._is_excused`.
    starved: bool = field(default=False, kw_only=True)  # so long that an answer could time out
    under_load: bool = field(default=False, kw_only=True)  # of processes outside the grader
    has_own_load: bool = field(default=False, kw_only=True)  # see delays.is_load_ours
    error: str = ""  # the traceback of a fault of the grader
    findings: Findings = field(default_factory=Findings)
    tries: int = 1
    excusable: bool = True  # the failure of another check may be its cause
    picture: dict[str, Any] = field(default_factory=dict)
    witness: str = ""  # of a violation: the check in which it was seen
    notes: list[str] = field(default_factory=list)  # for the teacher
    # The invariants that its history breaks, by the name of the check that states each.
    violations: dict[str, Outcome] = field(default_factory=dict)
    failure: Failure = field(default_factory=Failure)
    # The failures of its other rows and scenarios. It is excused only if they all are.
    others: list[Outcome] = field(default_factory=list)
    # How often each rule or invariant had something to judge, by the check that states it.
    counts: dict[str, dict[str, int]] = field(default_factory=dict)
    decided: list[str] = field(default_factory=list)  # invariants that have given a verdict
    batch: dict[str, Outcome] = field(default_factory=dict)  # of a batch: that of each check
    scenarios: dict[str, int] = field(default_factory=dict)  # as in a Result
    # If it has passed without testing anything: the dropped checks on which it relies.
    left_out_for: list[str] = field(default_factory=list, kw_only=True)
    relied_on: list[str] = field(default_factory=list, kw_only=True)  # see Scene._is_dropped
    servers: int = 0  # its programs without clients; one that replaces another does not count
    lacked_port: bool = False  # of a failure: a fixed port of the lab had no listener
    simulation: Simulation | None = None  # the result of the job SIMULATION
    failed_rows: list[str] = field(default_factory=list, kw_only=True)  # RowPaths.failed
    case: str = field(default="", kw_only=True)  # of a failure: the function of its test case
    examples: list[FailedExample] = field(default_factory=list, kw_only=True)  # of the job EXAMPLES

    def __post_init__(self) -> None:
        if self.status in LOST and not self.failure.kind:  # It does not come from a judge.
            self.failure = self.failure.with_gaps(self.seen)


def outline(text: str) -> str:
    """Return a text without its numbers, such as ports, which differ from try to try."""
    return re.sub(r"\d+", "", text)


def encode(message: Job | Outcome) -> bytes:
    # msgspec's own JSON refuses the surrogates that stand for bytes which are no UTF-8.
    return json.dumps(msgspec.to_builtins(message)).encode() + b"\n"


def decode[Message: (Job, Outcome)](line: bytes, kind: type[Message]) -> Message:
    return msgspec.convert(json.loads(line), kind, strict=False)
