"""The ways in which a check ends without passing."""

import time
from collections.abc import Iterable
from dataclasses import dataclass, field

from labtools.datatypes.failures import Failure
from labtools.harness import tested
from labtools.harness.pictures import Picture
from labtools.harness.steps import Span
from labtools.records.history import Record
from labtools.records.trace import Event


@dataclass
class Notes:
    """What the grader itself notes about a Failed."""

    time: float  # of `time.perf_counter`, at which the check has found the failure
    set_up_by: list[str] | None = None  # see setting_up and relying_on; otherwise None
    relies: bool = False  # it was raised inside `relying_on`
    others: list[Failed] = field(default_factory=list)  # as in an Outcome
    examined: Failure | None = None  # taken while its programs still ran; see runner/leads.py
    tried: list[str] | None = None  # the scene's steps at that time
    wrong_step: int = 0  # as in a Failure
    hung: str = ""  # as in a Failure
    case: str = ""  # as in an Outcome, if a table has that function as a row
    has_a_reply: bool = False  # A reply came, and the check waited for a better one: no hang.
    culprit: str = ""  # the lane of the only program that can be the cause, if that is known
    methods: frozenset[str] = frozenset()  # of a library, whose calls in that program are the cause
    has_connected: bool = False  # The program uses all its ports, so its command line is right.


class Failed(Exception):
    """Raise it to fail a check. The report shows what was `expected`, and what was `seen`.

    Args:
        lane: where the diagram marks the failure (default: the grader's lane).
        certain: neither chance nor a busy machine can be the cause, so it is not tried again.
        evidence: the few records of the history that show it. The report marks them.
        picture: a `RingPicture` or `RowsPicture` for the report to draw.
        steps: the few steps that lead to it, each with its answer; they replace the check's own.
            `Span` tells how to show printed lines below them.
        harm: of an Unsafe, in place of the check's `outcome`.

    If you set its `causes` to names of checks, only those of the check's `excused_by` excuse it.
    """

    excusable = True  # see Scene.essential
    causes: tuple[str, ...] = ()  # if any: only these checks of `excused_by` explain what was seen
    may_be_late = True  # a busy machine could be the cause
    trace: list[Event] | None = None  # of the run that showed it, if the scene has gone on since
    spans: dict[int, Span] | None = None  # of its steps by their numbers, if the check has them

    def __init__(
        self,
        expected: str,
        seen: str,
        lane: str = "",
        certain: bool = False,
        *,
        evidence: Iterable[Record] = (),
        picture: Picture | None = None,
        steps: Iterable[str] = (),
        harm: str = "",
    ) -> None:
        super().__init__(expected)
        self.expected = expected
        self.seen = seen
        self.lane = lane
        self.certain = certain
        self.evidence = list(evidence)
        self.picture = picture
        self.steps = list(steps)
        self.harm = harm
        self.notes = Notes(time=time.perf_counter())


class Unsafe(Failed):
    """A proven violation of safety, which no retry takes back. It has the arguments of `Failed`.

    It is excused only if a check raises it with a `harm`, and by a check that has capped the lab.
    """


class Spoiled(Failed):
    """Raise it if a set-up has failed by chance, as when a timer runs out between two steps.

    The test case begins again with new programs, and fails only if that happens five times.
    """


class Unobservable(Exception):
    """Raise it with a reason if the check cannot see what it tests. The teacher then decides."""

    certain = True  # another try would see no more


class NotReached(Unobservable):
    """Raise it with a reason if the situation to test has not come about, as on a busy machine.

    Such a test case has not passed. It is tried again, and is not judged if no try gets further.
    """

    certain = False


class LeftOut(Exception):
    """Ends a row or a scenario that relies on a requirement which the task lacks."""


class NothingToJudge:
    """An invariant returns `NothingToJudge()` if a history has nothing for it to judge."""

    def __bool__(self) -> bool:
        return False


def require(fact: object, expected: str, seen: object, certain: bool = False) -> None:
    """Raise Failed unless the fact holds."""
    tested.add()
    if not fact:
        raise Failed(expected, seen if isinstance(seen, str) else repr(seen), certain=certain)


def expect(seen: object, wanted: object, what: str = "") -> None:
    """Raise Failed unless two values are equal. `what` names the value in the report."""
    tested.add()
    if seen != wanted:
        failed = Failed(f"{what}: {wanted!r}" if what else repr(wanted), repr(seen))
        failed.may_be_late = False  # an answer has come, and is wrong
        raise failed
