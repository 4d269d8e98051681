"""Marks: the grader's results, with the teacher's points and penalties applied."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace

from labtools.catalog import LabId
from labtools.common.words import number
from labtools.datatypes.results import IN_CHECK, LabResult, Points, Result, Test, capping
from labtools.grading.engine.scoring import without_unsafe_parts
from labtools.grading.submissions import Submission
from labtools.grading.submissions.packages import lacking
from labtools.grading.submissions.submission import Receipt

WHOLE_LAB = ""  # in the place of a check's name
NOT_HANDED_IN = "Nothing was handed in."  # `LabResult.fault` of such a lab, also in stored records
HIDDEN_SUM = "hidden_checks"  # the row that stands for all hidden checks of a lab


def rounded(points: float) -> float:
    """Return a sum of points without the error of binary fractions, as in 0.7 + 0.1."""
    return round(points, 9)


def possible_points(tests: list[Test], subject: str = WHOLE_LAB) -> float:
    """Return what a lab, or one of its checks, is worth in a rubric."""
    return rounded(sum(test.points for test in tests if subject in (WHOLE_LAB, test.test)))


@dataclass
class Override:
    """The decisions about one lab of one submission."""

    points: dict[str, Points] = field(default_factory=dict)  # by check, or for WHOLE_LAB
    adjust: Points = 0  # added to the lab's points
    commands: dict[str, list[str]] = field(default_factory=dict)  # by role
    comments: list[tuple[str, str]] = field(default_factory=list)  # (check or WHOLE_LAB, text)
    about_adjust: list[str] = field(default_factory=list)  # the comments beside an adjustment
    accepts: bool = field(default=False, repr=False)  # An adjustment of 0 accepts the mark.
    shares: list[str] = field(default_factory=list, repr=False)  # the `points` that are in percent
    adjust_share: Points = field(default=0, repr=False)  # in percent of the lab's possible points

    @property
    def findings(self) -> set[str]:
        """The comments on the whole lab, but for those like "A day late" that explain `adjust`."""
        return {text for test, text in self.comments if test == WHOLE_LAB} - {*self.about_adjust}

    def in_points(self, tests: list[Test]) -> Override:
        """Return the same decisions, with each share as the points that it is in this rubric."""
        points = dict(self.points)
        for subject in self.shares:
            points[subject] = share_of(points[subject], possible_points(tests, subject))
        adjust = rounded(self.adjust + share_of(self.adjust_share, possible_points(tests)))
        return replace(self, points=points, adjust=adjust, shares=[], adjust_share=0)


def share_of(percent: float, most: float) -> float:
    return most if percent == 100 else round(percent * most / 100, 2)


@dataclass
class Overrides:
    """The decisions about a class, by submission and lab."""

    labs: dict[tuple[str, LabId], Override] = field(default_factory=dict)
    held: set[tuple[str, LabId]] = field(default_factory=set)

    def of(self, name: str, lab: LabId) -> Override:
        return self.labs.get((name, lab), Override())


class Mark:
    """One lab of one submission. The results that it is given stay as they are."""

    def __init__(self, graded: LabResult, override: Override, is_held: bool = False) -> None:
        self.graded = graded
        self.is_held = is_held  # It waits for the teacher, so no report shows its points.
        if override.shares or override.adjust_share:
            override = override.in_points([result.test for result in graded.results])
        self.override = override
        points = override.points
        results = []
        for result in graded.results:
            name = result.test.test
            results.append(replace(result, score=points[name]) if name in points else result)
        self.lab = replace(graded, results=results)
        unadjusted = points.get(WHOLE_LAB, self.lab.score)
        self.score = rounded(max(0, unadjusted + override.adjust))
        self.lacking = lacking(graded, override.commands)

    @property
    def is_reviewed(self) -> bool:
        """Whether the teacher has accepted it, or given the whole lab points or a comment."""
        return self.override.accepts or self.is_reviewed_since(())

    def is_reviewed_since(self, earlier_comments: Iterable[str]) -> bool:
        has_new_comment = bool(self.override.findings.difference(earlier_comments))
        return WHOLE_LAB in self.override.points or has_new_comment

    @property
    def is_found(self) -> bool:
        return all(result.status != "missing" for result in self.lab.results)

    @property
    def is_given(self) -> bool:
        """Whether it may go into a gradebook, where it replaces what is there."""
        return self.judged and self.state != "absent"

    @property
    def judged(self) -> bool:
        """Whether the grader or the teacher has decided on every check, and on missing packages."""
        if self.is_held:
            return False
        if WHOLE_LAB in self.override.points:
            return True
        if self.lacking and not self.override.accepts:
            return False
        undecided = {result.test.test for result in self.lab.results if result.status == "unjudged"}
        return undecided <= self.override.points.keys()

    @property
    def state(self) -> str:
        """One of held, overridden, absent, blocked and graded."""
        if not self.judged:
            return "held"
        if self.override.points or self.override.adjust > 0:
            return "overridden"
        if not self.is_found:
            return "absent"
        if self.lab.fault:
            return "blocked"
        return "overridden" if self.override.adjust else "graded"

    def for_student(self) -> LabResult:
        """Return the lab without its hidden checks, and without what other checks quote of them."""
        visible = [result for result in self.lab.results if result.test.visibility == "visible"]
        hidden = [result.test for result in self.lab.results if result.test.visibility != "visible"]

        def redacted(result: Result) -> Result:
            quotes = (test.name in result.seen or test.test == result.witness for test in hidden)
            if result.status == "unsafe" and any(quotes):
                expected = "no violation of safety in any check"
                seen = "a violation"
                return Result(result.test, result.score, result.status, expected, seen)
            if any(test.test == result.excused_by for test in hidden):
                return replace(result, excused_by="a hidden check")
            return result

        shown = [redacted(result) for result in visible]
        titles = tuple(f'"{test.name}"' for test in hidden)
        notes = [note for note in self.lab.notes if not note.startswith(titles)]
        # The walk may have tried the rule of a hidden check.
        finding = None if hidden else self.lab.finding
        return replace(self.lab, results=shown, notes=notes, finding=finding)

    def without_secrets(self) -> Mark:
        """Return the same mark, with one nameless row in the place of all hidden checks."""
        hidden = [result for result in self.lab.results if result.test.visibility != "visible"]
        if not hidden:
            return self
        shown = Mark(self.graded, Override()).for_student()
        most = rounded(sum(result.test.points for result in hidden))
        score = rounded(sum(result.score for result in hidden))
        undecided = [result for result in hidden if result.test.test not in self.override.points]
        states = {result.status for result in undecided} & {"unjudged", "missing", "blocked"}
        status = max(states, default="passed" if score == most else "failed")
        test = Test(shown.lab, HIDDEN_SUM, most, "Hidden checks", "", visibility="hidden")
        rows = [Result(test, score, status)]
        for violation in capping(hidden)[:1]:  # The student's report names this harm too.
            harm = violation.failure.harm or violation.test.outcome
            cap = replace(test, test="hidden_cap", points=0, outcome=harm, cap=violation.test.cap)
            rows.append(Result(cap, 0, "unsafe"))
        visible = {WHOLE_LAB, *(result.test.test for result in shown.results)}
        unrepeated = [result for result in shown.unrepeated if result.test.test in visible]
        lab = replace(shown, results=shown.results + rows, unrepeated=unrepeated, relied_on=None)
        points = {name: given for name, given in self.override.points.items() if name in visible}
        return Mark(lab, replace(self.override, points=points), self.is_held)

    def while_withheld(self) -> Mark:
        """Return the mark of the visible checks, as if no hidden one had excused or failed them."""
        tests = (result.test for result in self.graded.results)
        hidden = [test for test in tests if test.visibility != "visible"]
        if not hidden:
            return self
        quotes = tuple(IN_CHECK.format(test.name) for test in hidden)

        def without_hidden_effects(result: Result) -> Result:
            if result.test in hidden:
                return result
            if result.seen.endswith(quotes) and not result.witness:  # It has failed with its part.
                return replace(result, score=result.test.points, status="passed")
            if any(test.test == result.excused_by for test in hidden):
                return replace(result, score=0, status="failed", excused_by="")
            return result

        results = [without_hidden_effects(result) for result in self.graded.results]
        lab = Mark(replace(self.graded, results=results), Override()).for_student()
        notes = lab.notes if lab.fault else []  # A note does not tell which check has made it.
        results = without_unsafe_parts(lab.results)
        return Mark(replace(lab, results=results, notes=notes), self.override, self.is_held)

    def decisions(self, shown: LabResult) -> list[str]:
        """Return what the teacher has decided on the lab and on the checks that are shown."""
        override = self.override
        about = {WHOLE_LAB: ""}
        about |= {result.test.test: f"{result.test.name}: " for result in shown.results}
        lines = []
        for test, points in override.points.items():
            lines.append((test, f"Points set to {number(points)}."))
        if override.adjust:
            lines.append((WHOLE_LAB, f"Points changed by {override.adjust:+g}."))
        for role, command in override.commands.items():
            lines.append((WHOLE_LAB, f"The {role} was started as: {' '.join(command)}"))
        lines += override.comments
        return [about[test] + text for test, text in lines if test in about]


@dataclass
class Sheet:
    """All marks of one submission, by lab."""

    submission: Submission
    marks: dict[LabId, Mark]
    skipped: dict[LabId, float] = field(default_factory=dict)  # the points of classmates' labs

    @classmethod
    def of(
        cls,
        submission: Submission,
        results: list[LabResult],
        overrides: Overrides | None = None,
        of_class: Mapping[LabId, float] = {},
    ) -> Sheet:
        decided = overrides or Overrides()
        marks = {}
        for result in results:
            key = submission.name, result.lab
            marks[result.lab] = Mark(result, decided.of(*key), key in decided.held)
        skipped = {lab: most for lab, most in of_class.items() if lab not in marks}
        return cls(submission, marks, skipped)

    def only(self, labs: Collection[LabId]) -> Sheet:
        """Return the part of it that is about some labs."""
        marks = {lab: mark for lab, mark in self.marks.items() if lab in labs}
        return Sheet(self.submission, marks)

    @property
    def score(self) -> float:
        """The sum of its marks. No report shows that while one of them is held."""
        return rounded(sum(mark.score for mark in self.marks.values()))

    @property
    def is_held(self) -> bool:
        return any(mark.is_held for mark in self.marks.values())

    @property
    def most(self) -> float:
        own = sum(mark.lab.most for mark in self.marks.values())
        return rounded(own + sum(self.skipped.values()))

    @property
    def judged(self) -> bool:
        return all(mark.judged for mark in self.marks.values())

    @property
    def authors(self) -> frozenset[str]:
        """The names under which its labs came in: the student's own, or those of groups."""
        names = set()
        for lab, mark in self.marks.items():
            if mark.lab.fault == NOT_HANDED_IN:
                continue
            group = self.submission.receipts.get(lab, Receipt()).group
            names.add(group[0] if group else self.submission.name)
        return frozenset(names)
