"""How a lab and its checks are declared."""

import inspect
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labtools.datatypes.editions import parse_edition
from labtools.harness import commands
from labtools.harness.scene import Scene
from labtools.harness.verdicts import NothingToJudge, Unsafe
from labtools.records.history import History

CAP = 70  # % of a lab's points that it keeps at most, once it has shown a harmful outcome
Invariant = Callable[[History], Unsafe | NothingToJudge | None]
_Steps = Callable[[Scene], None]


@dataclass(frozen=True)
class Signs:
    """How to tell a lab from others in a submission that is laid out in any way.

    Args:
        roles: its programs, each with possible file names, the assignment's first.
        topic: a pattern for names of folders. signs: patterns that all match its source.
        needed: a folder without these programs is the last choice (default: the first role).
        extends: the name of a lab whose folder may serve for both.
        telling: a pattern for what only this one of the two has in its source.
    """

    roles: dict[str, tuple[str, ...]]
    topic: str
    signs: tuple[str, ...]
    needed: tuple[str, ...] = ()
    extends: str = ""
    telling: str = ""


class Variation:
    """What a teacher's lab takes from one of ours: docs/teachers/authoring.md has an example.

    The checks keep our names and milestones, so your gaps must have those milestones too. If you
    drop a feature such as deletes, drop its checks; the others then leave out the test cases that
    rely on it. They still need the core of the lab: `one_vote_in_a_term` lets the server win an
    election, in order to ask a leader for its vote. A variation does not take our random test.

    Args:
        lab: the number of our lab, such as "6".
        checks: by name, the points of each check that you keep, or a pair of its points and its
            requirement in your task (default: all checks as they are).
        task_edition: the release whose task you have copied, such as "1.6.0". A rule that came
            later costs no points.
        settings: the following keyword arguments, shown with their defaults, for lab 6 only.
        election_timeout=(0.15, 0.3), heartbeat=0.05: in seconds. With timeouts of 2 to 4 s, a run
            takes minutes.
        config="config.conf", config_line="{id} {host} {port}": the name of the file that lists the
            servers, and the format of each of its lines.
        rpcs={}: your names for our RPCs, as in {"Suspend": "Pause"}.
        leader_address=True: set it to False if your GetLeader returns an id without an address. A
            negative or unset id then means that there is no leader.
    """

    def __init__(
        self,
        lab: int | str,
        checks: Mapping[str, float | tuple[float, str]] | None = None,
        *,
        task_edition: str = "",
        **settings: object,
    ) -> None:
        if checks is not None and not isinstance(checks, Mapping):
            raise ValueError(f'checks has points by name, as in {{"a_check": 5}}, not {checks!r}')
        self.lab = str(lab)
        self.checks = checks
        self.settings = settings
        self.task_edition = parse_edition(str(task_edition)) if task_edition else ""


@dataclass(frozen=True)
class Lab:
    """A lab. Its checks are the functions with `@check` in the same module or package.

    Args:
        name: rubrics, overrides and kits know the lab by this name.
        programs: the command line of each role, such as "server.py PORT" or "./server PORT", also
            for a program in given/. The words in capitals are placeholders: see `Scene.run`.
        gate: the start-up check, a function of a scene that runs once before the checks. If it
            fails, the lab gets no points, with that one reason. See also `Scene.known`.
        signs: how to find the lab in a submission (default: by its name and its programs' files).
        build: a shell command, such as "make", that runs once in a submission's folder.
        ports: the ports that the task fixes. If a server's command line has no PORT, the grader
            waits on the first of these. Checks that share a network then run in turn.
        varies: a `Variation` of one of our labs, whose start-up check and checks this lab takes.
        settings: in one of our labs, a dataclass with what a variation may change. Its checks read
            it through `scene.known`.
        exceptions_are_final: if True, a program's traceback counts as a failure at once, even if
            the program keeps running, and the check is not run again.
        walk: the random test, a function of a scene that takes random steps and raises Failed at
            the first wrong one. It is skipped when only some checks run, as with --only. Its
            `scene.random` varies only with `labs check --repeat`. It gives and takes no points.
    """

    name: str
    programs: Mapping[str, str]
    gate: _Steps | None = None
    signs: Signs | None = None
    build: str = ""
    ports: Sequence[int] = ()
    varies: Variation | None = None
    settings: Any = None
    exceptions_are_final: bool = False
    walk: _Steps | None = None

    def __post_init__(self) -> None:
        lines = self.programs.values() if isinstance(self.programs, Mapping) else ()
        if not lines or not all(isinstance(line, str) and line.strip() for line in lines):
            raise ValueError('programs has a command for each role: {"server": "./server PORT"}')
        for line in lines:
            if not _is_script(line) and re.search(r"""[|&;<>"'$*]|^\s*\w+=""", line):
                raise ValueError(f"no shell reads `{line}`: put it into a script, and name that")
        if self.varies is not None and not isinstance(self.varies, Variation):
            raise ValueError(f"varies takes a Variation, as in Variation(6), not {self.varies!r}")
        if not isinstance(self.build, str):
            raise ValueError(f'build is one command line, such as "make", not {self.build!r}')
        is_list = isinstance(self.ports, list | tuple | range)
        if not is_list or not all(type(port) is int and 1023 < port < 65536 for port in self.ports):
            raise ValueError(f"ports is a list of numbers from 1024 to 65535, not {self.ports!r}")

    @property
    def is_python(self) -> bool:
        """Whether it has only Python scripts, and no build."""
        return not self.build and all(map(_is_script, self.programs.values()))


def _is_script(line: str) -> bool:
    return commands.words_of(line)[0].endswith(".py")


class Scenario(NamedTuple):
    """Further steps of a check, which need the work of a milestone."""

    function: _Steps
    milestone: int


@dataclass(frozen=True)
class Check:
    """All that `@check` has said of a function."""

    function: _Steps
    test: str  # the function's name, by which rubrics know it
    name: str
    sentence: str
    points: float
    requirement: str
    milestone: int
    excused_by: tuple[str, ...]
    invariants: tuple[Invariant, ...]
    outcome: str
    batch: str = ""
    scenarios: list[Scenario] = field(default_factory=list, compare=False)
    starts_early: bool = False
    gives_way: bool = False

    def steps(self, scenario: int) -> _Steps:
        """Return the function of a scenario. That of the check itself has the number 0."""
        return self.scenarios[scenario - 1].function if scenario else self.function


def sentence_of(function: Callable[..., object]) -> str:
    """Return what a check or an invariant says: its docstring's first paragraph, or its name."""
    paragraph = re.split(r"\n\s*\n", inspect.getdoc(function) or "")[0]
    return " ".join(paragraph.split()) or getattr(function, "__name__", "").replace("_", " ")


def check[Function: _Steps](
    *bare: object,
    points: float | None = None,
    requirement: str = "",
    milestone: int = 0,
    name: str = "",
    excused_by: _Steps | str | Iterable[_Steps | str] = (),
    invariants: Iterable[Invariant] = (),
    outcome: str = "",
    batch: str = "",
    starts_early: bool = False,
    gives_way: bool = False,
) -> Callable[[Function], Function]:
    """Declare a check: a function that takes a `Scene`, and passes if it returns None.

    Reports show the first paragraph of its docstring. docs/teachers/grading.md explains retries and
    the cap.

    Args:
        points: with 0, a failure is only a remark.
        requirement, milestone: its id in the task, such as "R3", and its milestone, from 1 to 9.
        name: a short title (default: that first paragraph).
        excused_by: checks, or their names. If one of them has lost its points, a failure in any
            step outside `scene.essential()` is excused. `setting_up` does that for chosen steps.
        invariants: functions that judge the `History` of every check of the lab. A violation
            anywhere fails this check, and no other.
        outcome: the harm that a violation does, such as "a corrupt file". It caps the lab's points.
        batch: checks with the same `batch` run one after another in one scene, so they can share
            programs through `Scene.once`.
        starts_early: start it with the first checks, so that its failure shows soon. This suits the
            basic check of a later milestone.
        gives_way: if another check of its milestone fails in the same way, a report does not begin
            with this one. This suits a check of what the others do not demand, such as the order
            of the arguments: a failure that they share has another cause.
    """
    if bare:
        raise TypeError("write its arguments with their names, as in @check(points=10)")
    if not isinstance(points, int | float) or not points >= 0:
        raise ValueError(f"points must be a number from 0 on, not {points!r}")
    if not isinstance(milestone, int) or not 0 <= milestone <= 9:
        raise ValueError(f"milestone must be a whole number from 1 to 9, not {milestone!r}")
    causes = [excused_by] if isinstance(excused_by, str) or callable(excused_by) else excused_by

    def declare(function: Function) -> Function:
        sentence = sentence_of(function)
        vars(function)["declared"] = Check(
            function,
            test=function.__name__,
            name=name or sentence.rstrip("."),
            sentence=sentence,
            points=points,
            requirement=requirement,
            milestone=milestone,
            excused_by=tuple(map(_name_of, causes)),
            invariants=tuple(invariants),
            outcome=outcome,
            batch=batch,
            starts_early=starts_early,
            gives_way=gives_way,
        )
        return function

    return declare


def _name_of(cause: _Steps | str) -> str:
    """Return the name of a check, which is given as a function or by its name."""
    return cause if isinstance(cause, str) else cause.__name__


def scenario_of[Function: _Steps](
    owner: _Steps, milestone: int = 0
) -> Callable[[Function], Function]:
    """Declare a function as a further test case of the check `owner`, which passes only if all do.

    Each test case has a scene of its own, runs beside the others, and is tried again by itself. The
    report of a failed check says how many pass, and shows the most serious failure.

    Args:
        milestone: with 3, for example, --milestone 1 and 2 leave the test case out.
    """
    declared = getattr(owner, "declared", None)
    if not isinstance(declared, Check) or declared.batch:
        raise TypeError("scenario_of takes a function with @check(...), and without a batch")

    def declare(function: Function) -> Function:
        declared.scenarios.append(Scenario(function, milestone))
        return function

    return declare
