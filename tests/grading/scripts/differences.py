"""The table of all differences that a script may see between a release and this tree.

Most rows excuse nothing. They say what to type for the release so that it gives today's result, and
then the results must be equal. The two folders thus stay alike, and later commands are compared in
full. Only the rows on several files of overrides excuse a mark, of one student in one lab.
"""

import functools
from collections.abc import Callable
from dataclasses import dataclass, field

from labtools.grading.submissions import DEFAULT_RUBRIC, read_rubric
from tests.grading.scripts.decided import Decided
from tests.grading.scripts.graders import RELEASES, V1_10, V1_11
from tests.grading.scripts.memory import OF_A_LAB, Memory, Plan, Value, Values, hides
from tests.grading.scripts.results import Result
from tests.grading.scripts.steps import COLUMNS, LABS, Grade
from tests.grading.term.works import CHECKS


@dataclass
class Turn:
    """A command that this tree has run, and what the rows make of it for the release."""

    command: Grade
    memory: Memory  # as it was before the command
    before: Result
    today: Result
    release_stops: bool = False
    plan: Plan = field(default_factory=dict)  # the options to type
    overrides: list[Value] = field(default_factory=list)  # further files to read
    columns: list[str] = field(default_factory=list)  # to name again afterwards
    needs_new_marks: bool = False

    def in_force(self, lab: int) -> Values:
        """Return the options by which this tree must have graded a lab."""
        values: Values = dict.fromkeys([*OF_A_LAB, "labs", "roster"])
        inherited = self.memory.inherited(lab)
        values |= {name: value for name, value in inherited.items() if self.inherits(name)}
        values |= self.memory.own(self.command, lab)
        # A download that was graded before may lack only what its last run has dropped too.
        download = self.memory.downloads.get(self.command.download)
        dropped = self.dropped & download.dropped if download else self.dropped
        values |= dict.fromkeys(dropped & values.keys())
        return values | self.memory.given(self.command)

    @property
    def dropped(self) -> set[str]:
        return self.today.dropped(self.command.download)

    def inherits(self, option: str) -> bool:
        """Tell whether an option comes from earlier runs. A guess leaves a new download none."""
        is_only_the_list = self.dropped == {"roster"} and self.memory.lacks_most(self.command)
        if is_only_the_list or self.memory.known(self.command):
            return option not in self.dropped
        return not self.dropped


def _type_inherited(turn: Turn) -> None:
    for lab, typed in turn.plan.items():
        own = turn.memory.own(turn.command, lab)
        typed |= {name: value for name, value in turn.in_force(lab).items() if name not in own}


def _type_own(turn: Turn) -> None:
    for lab, typed in turn.plan.items():
        own = turn.memory.own(turn.command, lab)
        typed |= {name: value for name, value in turn.in_force(lab).items() if name in own}


def _answer_the_stop(turn: Turn) -> None:
    if turn.release_stops:
        _type_inherited(turn)


def _drop_the_class_list(turn: Turn) -> None:
    if "roster" in turn.dropped and turn.memory.lacks_most(turn.command):
        for typed in turn.plan.values():
            typed["roster"] = None


def _hide_checks(turn: Turn) -> None:
    if "rubric" in turn.command.options:
        return
    hidden_labs = {lab for lab in turn.plan if _is_still_hidden(turn, lab)}
    rubrics = {lab: turn.in_force(lab)["rubric"] or _built_in_rubric() for lab in turn.plan}
    if not all(hides(rubrics[lab], lab) for lab in hidden_labs):
        for lab, rubric in rubrics.items():
            turn.plan[lab]["rubric"] = _hiding(rubric, hidden_labs)


def _is_still_hidden(turn: Turn, lab: int) -> bool:
    was_hidden = any(turn.before.hides(lab).values()) or turn.memory.may_hide(lab)
    students = [work.student for work in turn.memory.works[turn.command.download]]
    # A repair or a resit may have replaced the work of the others in a week's download.
    student = "cy" if "cy" in students else students[0]
    return was_hidden and turn.today.hides(lab).get(student, False)


def _read_overrides(turn: Turn) -> None:
    if turn.inherits("overrides"):
        turn.overrides = turn.memory.overrides(turn.command)


def _rename_the_field(turn: Turn) -> None:
    for lab, typed in turn.plan.items():
        rubric = typed.get("rubric", turn.in_force(lab)["rubric"])
        if rubric and "points,hidden" in rubric.text:
            text = rubric.text.replace("points,hidden", "points,notes")
            typed["rubric"] = Value(rubric.word, text)


def _name_other_columns(turn: Turn) -> None:
    if turn.command.options.get("column", "") is None:
        for lab in set(LABS) - turn.plan.keys():
            if any(turn.before.of("ann", lab, f"gradebook.csv: {COLUMNS[lab]}")):
                turn.columns.append(f"{lab}={COLUMNS[lab]}")


def _ask_for_new_marks(turn: Turn) -> None:
    # The checks are the same in all trees, so only a change to the built-in rubric moves a mark.
    for work in turn.memory.works[turn.command.download]:
        has_built_in = work.lab in turn.plan and not turn.in_force(work.lab)["rubric"]
        if has_built_in and set(turn.today.of(work.student, work.lab, "grader")) & set(RELEASES):
            turn.needs_new_marks = True


@dataclass(frozen=True)
class Difference:
    title: str
    releases: tuple[str, ...]
    reason: str
    rewrite: Callable[[Turn], None] = lambda turn: None
    excuses: Callable[[Decided, Result], bool] = lambda decided, today: False
    needs_action: bool = False  # Only these are in docs/upgrading.md.


DIFFERENCES = (
    Difference(
        "Left-out options are remembered",
        (V1_10,),
        "A forgotten option must not change marks or show hidden checks.",
        rewrite=_type_inherited,
        needs_action=True,
    ),
    Difference(
        "A download keeps its own options",
        RELEASES,
        "The options of one student's resit must not pass to the class.",
        rewrite=_type_own,
    ),
    Difference(
        "A script goes on at a guess",
        (V1_11,),
        "A script that 1.10.0 carried out cannot answer a question.",
        rewrite=_answer_the_stop,
        needs_action=True,
    ),
    Difference(
        "A list of other students is not used",
        (V1_11,),
        "The class list of a resit must not drop the class from the gradebook.",
        rewrite=_drop_the_class_list,
    ),
    Difference(
        "A hidden check stays hidden",
        RELEASES,
        "--undo cannot take back what students have seen.",
        rewrite=_hide_checks,
    ),
    Difference(
        "Earlier overrides are read again",
        RELEASES,
        "An edit, or a row for late work, must count without the option.",
        rewrite=_read_overrides,
    ),
    Difference(
        "An unknown field hides no check",
        (V1_11,),
        "1.10.0 graded by such a rubric, so it gets a warning and no stop.",
        rewrite=_rename_the_field,
        needs_action=True,
    ),
    Difference(
        "Other labs keep their columns",
        (V1_11,),
        "--reset holds for the labs of its run, as with the other options.",
        rewrite=_name_other_columns,
    ),
    Difference(
        "Rows of two files add up",
        (V1_10,),
        "A comment in this week's file must not remove last week's penalty.",
        excuses=Decided.adds_up,
        needs_action=True,
    ),
    Difference(
        "A replaced row stays replaced",
        (V1_10,),
        "Grading an earlier week again must not change a recorded mark.",
        excuses=Decided.stays_replaced,
    ),
    Difference(
        "An upgrade keeps recorded marks",
        RELEASES,
        "Unchanged work gets another mark only with --new-marks.",
        rewrite=_ask_for_new_marks,
    ),
)


@functools.cache
def _built_in_rubric() -> Value:
    rows = ["lab,test,points,part,cap,visibility\n"]
    for test in read_rubric(DEFAULT_RUBRIC):
        if test.lab in LABS:
            cap = "" if test.cap is None else test.cap
            rows.append(f"{test.lab},{test.test},{test.points},{test.part},{cap},\n")
    return Value("built-in.csv", "".join(rows))


def _hiding(rubric: Value, labs: set[int]) -> Value:
    """Return a rubric that hides the second check of these labs, and no other."""
    header, *rows = (line.rpartition(",")[0] for line in rubric.text.splitlines())
    hidden = tuple(f"{lab},{CHECKS[lab][1]}," for lab in labs)
    lines = [f"{row},{'hidden' if row.startswith(hidden) else ''}\n" for row in rows]
    return Value(rubric.word, "".join([f"{header},visibility\n", *lines]))
