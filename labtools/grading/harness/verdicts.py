"""The ways in which a check ends without passing."""

from collections.abc import Iterable, Sequence

from labtools.grading.common.failures import Failure
from labtools.grading.common.trace import Event
from labtools.grading.harness.history import Record
from labtools.grading.harness.pictures import Picture
from labtools.grading.harness.steps import Span


class Failed(Exception):
    """A failed check: a sentence of the assignment does not hold.

    Args:
        lane: where the diagram marks the failure (default: the grader's lane).
        certain: neither chance nor a busy machine can be the cause, so it is not tried again.
        evidence: the few records that show it; the report has them first.
        steps: the few steps that lead to it, each with its answer; they replace the check's own.
        harm: of an Unsafe, in place of the check's `outcome`.
    """

    _set_up_by: list[str] | None = None  # see setting_up and relying_on; otherwise None
    _relies = False  # on another requirement
    _others: Sequence["Failed"] = ()  # as in an Outcome
    _data: Failure | None = None  # taken while its programs still ran; see runner/leads.py
    _tried: list[str] | None = None  # the scene's steps at that time
    _wrong_step, _hung = 0, ""  # as in a Failure
    _has_a_reply = False  # The check has waited for a better one, so nothing hangs.
    excusable = True  # see Scene.essential
    causes: tuple[str, ...] = ()  # if any: only these checks of `excused_by` explain what was seen
    fault = ""  # names its cause; of the checks that fail by the same one, only one pays
    faults: tuple[str, ...] = ()  # all such names that the check has met, also beside this failure
    has_held = False  # it fails by those alone, and its rules have held in other steps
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


class Unsafe(Failed):
    """A violation of safety, which the record proves: no retry and no excuse takes it back.

    Only if a check raises it with a `harm` can a cause excuse it: one that has capped the lab.
    """


class Spoiled(Failed):
    """Chance has kept a scenario from its state, as when a program's timer runs out too soon.

    The scenario begins again with new programs. Only if that happens each time is it a failure.
    """


class Unobservable(Exception):
    """The check cannot see what it is about, so it is not judged, and the teacher decides."""

    certain = True  # another try would see no more


class LeftOut(Exception):
    """Ends a row or a scenario that relies on a requirement which the task lacks."""


class NothingToJudge:
    """What an invariant returns for a history that does not show its subject. It is false."""

    def __bool__(self) -> bool:
        return False


def require(fact: object, expected: str, seen: object, certain: bool = False) -> None:
    """Raise Failed unless the fact holds."""
    if not fact:
        raise Failed(expected, seen if isinstance(seen, str) else repr(seen), certain=certain)


def expect(seen: object, wanted: object, what: str = "") -> None:
    """Raise Failed unless two values are equal. `what` names the value in the report."""
    if seen != wanted:
        failed = Failed(f"{what}: {wanted!r}" if what else repr(wanted), repr(seen))
        failed.may_be_late = False  # an answer has come, and is wrong
        raise failed
