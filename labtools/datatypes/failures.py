"""A failure as plain data. The engine decides by these fields, so its words are free to change."""

import itertools
import re
from dataclasses import dataclass, field, replace
from enum import StrEnum

GAP = re.compile(r"NotImplementedError: milestone (\d)")  # a starter prints it; see loader/gaps.py
NO_STEP = -1  # as `Failure.wrong_step`: none of the steps is known to be the wrong one
_OUTPUT = re.compile(r"(?m)^(?=.*:\n\s)")  # where a text begins to quote a program
_LAST_LINES = 4  # of a program's output, in a short account; a SyntaxError has so many


class Kind(StrEnum):
    """How a check has failed. The kinds that are simplest to fix come first."""

    GAP = "gap"  # a program has reached a TODO of the starter
    PROTO = "proto"  # a .proto does not compile
    CRASH = "crash"  # an exception or a fatal signal
    WRONG = "wrong"  # a program has sent, printed or saved the wrong thing
    TIMEOUT = "timeout"


@dataclass
class Excerpt:
    """A function of the student, with the numbers of the lines that bear on a failure."""

    file: str
    first: int  # the number of its first line
    text: list[str]
    why: str = ""  # the reason to show it; empty if it has handled the step that went wrong
    step: int = 0  # in which it ran; 0 if that is not among the failure's steps
    lines: list[int] = field(default_factory=list)
    few: list[int] = field(default_factory=list)  # those that fit on one screen
    ranks: dict[int, int] = field(default_factory=dict)  # of `few`; a small screen keeps the lowest
    arguments: str = ""  # of the call whose lines these are
    values: dict[int, str] = field(default_factory=dict)  # by line: Step.outcome, as in "now 5"


@dataclass
class Failure:
    """What is known of a failure, beside what was expected and seen."""

    kind: str = ""  # a Kind; empty if nothing has failed
    gap: int = 0  # the earliest milestone of which a TODO was reached
    harm: str = ""  # the harm that a violation does, if that is not the check's `outcome`
    was_busy: bool = False  # a busy machine can have caused it; see engine/load.py
    steps: list[str] = field(default_factory=list)
    wrong_step: int = 0  # its number, if it is not the last step; or NO_STEP
    printed: list[list[str]] = field(default_factory=list)  # in each of the steps
    error: str = ""  # of a crash: the exception
    stacks: list[str] = field(default_factory=list)  # of a crash or a timeout; see runner/stacks.py
    code: list[Excerpt] = field(default_factory=list)  # from a traced run; see runner/lines.py
    # The wrong step of that run, if it reads otherwise. The values in `code` belong to that one.
    traced_step: str = ""
    untraced: str = ""  # why it lacks the code: "no time", or "not repeated" by the traced run
    # These tell the engine that several checks have failed by one bug.
    set_up_by: list[str] | None = None  # the checks about the failed set-up, or that it relies on
    causes: list[str] = field(default_factory=list)  # if any: only these checks may excuse it
    hung: str = ""  # the first RPC that has gone unanswered for long
    # Another run of the same test case has not shown it, as is usual for a race.
    is_intermittent: bool = False

    def with_gaps(self, output: str) -> Failure:
        """Return it with the gaps that a program's output names, and with a kind."""
        kind = Kind.GAP if GAP.search(output) else self.kind or Kind.WRONG
        return replace(self, kind=kind, gap=min(gaps_due(output, 0), default=0))


def gaps_due(seen: str, milestone: int) -> list[int]:
    """Return the gaps named in a text that must be filled by this milestone; with 0, all."""
    return [gap for gap in map(int, GAP.findall(seen)) if not milestone or gap <= milestone]


def split_off_output(seen: str) -> tuple[str, str]:
    """Return what was seen in a check's own words, and the output of programs that follows."""
    own, *output = _OUTPUT.split(seen, maxsplit=1)
    return own.rstrip("\n"), "".join(output)


def summary_of(seen: str, failure: Failure) -> str:
    """Return a check's own words; without any, the exception or the first program's last lines."""
    own, output = split_off_output(seen)
    if own or not output:
        return own
    title, *rest = output.split("\n")
    indented = list(itertools.takewhile(lambda line: line[:1].isspace(), rest))
    return failure.error or "\n".join([title, *indented[-_LAST_LINES:]])
