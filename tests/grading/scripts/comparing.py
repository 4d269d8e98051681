"""Play a script in two course folders, and compare them after each command.

The release grades in one folder. This tree grades in the other, from the script's upgrade on.
"""

import tempfile
from collections.abc import Iterator
from pathlib import Path

from tests.grading.scripts import rewritten
from tests.grading.scripts.course import Course
from tests.grading.scripts.decided import Decided
from tests.grading.scripts.differences import DIFFERENCES, Difference, Turn
from tests.grading.scripts.graders import V1_10, V1_11, Grader
from tests.grading.scripts.memory import Memory, Value, hides
from tests.grading.scripts.results import Place, Result
from tests.grading.scripts.steps import LABS, STUDENTS, Grade, HandIn, Script, Upgrade, Write

_MOST_LINES = 8
_NOT_BY_OVERRIDES = "folder", "seed", "checks", "hidden", "failures"


def upgraded_first(script: Script) -> Script:
    """Return the script so that this tree runs all its commands."""
    return [Upgrade(), *(step for step in script if step != Upgrade())]


def violation(script: Script, release: Grader, today: Grader, allowed=DIFFERENCES) -> str:
    """Return the script up to its first difference that is not allowed, and that difference."""
    rows = [row for row in allowed if release.name in row.releases]
    with tempfile.TemporaryDirectory() as folder:
        comparison = _Comparison(Path(folder), release, today, rows)
        for count, step in enumerate(script, 1):
            if faults := comparison.play(step):
                return "\n".join([f"# with {release.name}", *map(str, script[:count]), "", *faults])
    return ""


def _broken_promises(turn: Turn) -> Iterator[str]:
    """Yield what is wrong even if the release does the same."""
    offers_undo = "grade --undo" in turn.today.said and "grade --undo" in turn.today.review
    if turn.dropped and not turn.memory.known(turn.command) and not offers_undo:
        yield "the run went on at a guess, and does not offer --undo"
    if "erased" in turn.today.said or "were missing" in turn.today.said:
        yield "the run takes a student for removed"
    if "rubric" in turn.command.options:
        return
    for lab in LABS:
        before = turn.before.hides(lab)
        rubric = turn.memory.inherited(lab)["rubric"]
        of_class = all(before.values()) if before else hides(rubric, lab)
        for student, is_hidden in turn.today.hides(lab).items():
            if before.get(student, of_class) and not is_hidden:
                yield f"{student}, lab {lab}: the report shows a check that was hidden"


class _Comparison:
    def __init__(self, folder: Path, release: Grader, today: Grader, rows: list[Difference]):
        self._release = release
        self._today = today
        self._rows = rows
        self._ours = Course(folder / "ours")
        self._theirs = Course(folder / "theirs")
        self._memory = Memory()
        self._decided = [Decided(student, lab) for student in STUDENTS for lab in LABS]
        self._last = Result(0, "", {}, "")
        self._is_upgraded = False

    def play(self, step) -> list[str]:
        """Take a step in both folders; return lines on what is wrong."""
        if isinstance(step, Upgrade):
            self._is_upgraded = True
            self._memory.guess_what_follows()
        elif not isinstance(step, Grade):
            self._edit(step)
        elif self._is_upgraded:
            return self._compare(step)
        else:
            self._run_before_upgrade(step)
        return []

    def _edit(self, step) -> None:
        self._ours.edit(step)
        self._theirs.edit(step)
        if isinstance(step, Write):
            self._memory.files[step.name] = step.text
        elif isinstance(step, HandIn):
            self._memory.works[step.download] += step.works
        else:
            self._memory.files.pop(step.name, None)

    def _run_before_upgrade(self, command: Grade) -> None:
        self._release.run(command, self._theirs.folder)
        self._last = self._release.run(command, self._ours.folder)
        if not self._last.has_graded:
            return
        memory = self._memory
        if self._release.name == V1_10:
            self._note_overrides(memory.files_read(command), replaces=True)
            memory.note_run_of_1_10(command, self._last)
        else:
            self._note_overrides(memory.files_read(command) + memory.overrides(command)[-1:])
            memory.note_run_of_1_11(command)

    def _compare(self, command: Grade) -> list[str]:
        today = self._today.run(command, self._ours.folder)
        turn = Turn(command, self._memory, self._last, today)
        faults = list(self._new_failure(command, today))
        if today.has_graded:
            faults += _broken_promises(turn)
            if self._release.name == V1_11 and turn.dropped:
                turn.release_stops = not self._trial(command).has_graded
            expected = self._expected(turn)
            self._note(turn)
        else:
            expected = self._release.run(command, self._theirs.folder)
        if turn.needs_new_marks:
            today = self._today.run(command.having({"new-marks": ""}), self._ours.folder)
        faults += self._differences(expected, today)
        faults += self._missing_reviews(today)
        self._last = today
        if not faults:
            return []
        return [
            *faults[:_MOST_LINES],
            "\nThe release:",
            expected.said,
            "This tree:",
            turn.today.said,
        ]

    def _new_failure(self, command: Grade, today: Result) -> Iterator[str]:
        """No row allows a command to fail that succeeds, as it stands, in the release."""
        if today.status == 1:
            yield "this tree has crashed"
        elif today.status and today.has_graded and not self._trial(command).status:
            yield f"exit status of the same command: 0 became {today.status}"

    def _trial(self, command: Grade) -> Result:
        with self._theirs.on_trial():
            return self._release.run(command, self._theirs.folder)

    def _expected(self, turn: Turn) -> Result:
        """Run the release with what the rows type out."""
        turn.plan = {lab: {} for lab in self._memory.labs(turn.command)}
        for row in self._rows:
            row.rewrite(turn)
        result = rewritten.run(turn, self._release, self._theirs)
        if result.has_graded or turn.release_stops:
            return result
        turn.release_stops = True
        return self._expected(turn)

    def _note(self, turn: Turn) -> None:
        self._note_overrides(self._memory.files_read(turn.command) + turn.overrides)
        plan = {lab: turn.in_force(lab) for lab in turn.plan}
        self._memory.note(turn.command, plan, turn.dropped)

    def _note_overrides(self, files: list[Value], replaces: bool = False) -> None:
        for file in files:
            self._memory.last_read[file.word] = file.text
        for decided in self._decided:
            decided.may_lapse = self._memory.may_have_resubmitted(decided.student, decided.lab)
            for file in files:
                decided.read(file, replaces)

    def _differences(self, expected: Result, today: Result) -> Iterator[str]:
        if expected.status != today.status:
            yield f"exit status: {expected.status} became {today.status}"
        for place in sorted(expected.facts.keys() | today.facts.keys()):
            theirs = expected.of(*place)
            ours = today.of(*place)
            if theirs != ours and place.what != "grader" and not self._is_excused(place, today):
                lost = [line for line in theirs if line not in ours]
                new = [line for line in ours if line not in theirs]
                yield f"{place}: {lost[:3]} became {new[:3]}"

    def _is_excused(self, place: Place, today: Result) -> bool:
        if place.what in _NOT_BY_OVERRIDES:
            return False
        of_student = [decided for decided in self._decided if decided.student == place.student]
        causes = [decided for decided in of_student if place.lab in (0, decided.lab)]
        return any(row.excuses(decided, today) for row in self._rows for decided in causes)

    def _missing_reviews(self, today: Result) -> Iterator[str]:
        for decided in self._decided:
            for name in decided.files_to_review(today):
                if today.has_graded and Path(name).name not in today.review:
                    yield f'{decided.student}, lab {decided.lab}: "Needs review" lacks {name}'
