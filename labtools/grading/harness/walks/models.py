"""What a lab brings to a walk: its rules, a model of its task, a world and a driver.

model    pure: the state, and for each step the answers that the task allows
world    seeded plays, which yield the steps that correct peers could take next
driver   takes a step with the real program, and returns what it has seen
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol

from labtools.grading.harness.pictures import Picture


@dataclass(frozen=True)
class Rule:
    """A sentence of the task, which a `Walk` judges. Its check is "not judged" if no step tries it.

    Args:
        vital: nothing works without this rule. If it is broken, the checks of untried rules fail,
            so a server that sends only empty replies gets 0 points and does not wait for a review.
        needs: another rule. Unless steps have tried both, this one is "not judged". For example, a
            server that never leads has not shown that it waits for a majority.
    """

    sentence: str
    vital: bool = False
    needs: Rule | None = None


class Case(NamedTuple):
    """A rule in one situation, such as "Add returns the new total" for an amount of zero.

    A right answer counts for all cases of its step, and a crash counts against them. So give every
    step a case, and name a rule only where the answer could break it. A restart tests only "The
    server starts again"; the rule "A total survives a crash" belongs to the Add after it.
    """

    rule: Rule
    situation: str = ""


@dataclass(eq=False)
class Wrong(Exception):
    """What a model raises for an answer that the task does not allow.

    Args:
        case: that gets the blame. With None, as for no answer at all, that is the step's last case,
            or its first if that has never gone right.
        certain: False if a busy machine could be the cause. It then counts only if it comes again.
        harm: what it shows, such as a lost write. It caps the lab, if the check has an `outcome`.
        then: the state after this answer, if the rest of the play may yet show its harm.
        symptom: the case in which it showed, if the blame goes to an earlier step.
        fault: a name for its cause, if that can break several rules. It then costs once. A step
            without a case gets its name from the program's exception, unless this is None.
    """

    case: Case | None
    expected: str
    seen: str
    certain: bool = True
    harm: str = ""
    then: Any = None
    symptom: Case | None = None
    fault: str | None = ""


class Model(Protocol):
    """The task as pure functions of immutable states.

    A right step is evidence for its cases. If only the answer tells whether a rule could have been
    broken, a method `evidence(state)` returns those cases of the step that has led to a state.
    """

    def cases(self, state: Any, step: Any) -> Sequence[Case]:
        """Return what a step tries, the most general case first."""

    def after(self, state: Any, step: Any, seen: Any) -> Any:
        """Return the next state; raise Wrong, or Unobservable if the state is no longer known."""


class Wording:
    """How a report shows states and steps. A lab may derive its own."""

    def describe(self, state: Any) -> str:
        """Return a state in words. States that read alike count as equal in shrinking."""
        return str(state)

    def line(self, step: Any, seen: Any) -> str:
        """Return a step and its answer."""
        return f"{step} -> {seen}"

    def picture(self, state: Any, history: list[tuple[Any, Any]]) -> Picture | None:
        """Return a picture of the state in which the last step went wrong, if one helps."""
        return None


class Driver(Protocol):
    """The program under test.

    The walk stops all programs before each start. A driver with `keeps_programs = True` decides
    that itself, so that its runs can share programs that are slow to start.
    """

    def start(self, state: Any) -> None:
        """Start it for this first state, in place of the one that runs."""

    def take(self, step: Any) -> Any:
        """Take a step; return what was seen. To raise Failed makes it a step without an answer."""


class World(Protocol):
    """What the plays know. The walk keeps `state` up to date.

    After a long history, the walk tries the play that failed by itself. A world whose plays
    never take the same steps twice prevents that with `repeats_scenarios = False`.

    A method `shortcut(state)` may return plain steps that lead a new program to a state. If a wrong
    step is wrong after those too, no earlier step gets its blame.
    """

    state: Any
