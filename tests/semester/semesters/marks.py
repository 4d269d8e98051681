"""Rules 1 to 5: the mark that follows from a student's submissions, the rubric and today's rows."""

from dataclasses import dataclass, field, replace
from typing import NamedTuple

from tests.semester.works import SIGNS

FIRST, SECOND, THIRD = "start_is_acked", "file_is_saved", "client_sends_start"
CRASH = "gate"  # among the failures: the programs do not start
LACK = "lack"  # among the failures: the student has forgotten utils.py
GROUP = "Owls"
COLUMNS = "submission", "test", "points", "adjust", "comment", "work"

# Why a mark is held, in the words that the run must have.
EARLIER = "is for an earlier submission"
NEEDS_RUN = "the stored results do not tell"
MISSING_FILE = "missing file: utils"


@dataclass
class Work:
    """A submission. One without `failures` has no lab, and one without `download` is empty."""

    rubric: dict[str, int]  # by which its stored results are scored
    failures: frozenset[str] | None = None
    download: str = ""
    number: int = 0  # It makes the sources differ from all others.
    is_of_group: bool = False

    @property
    def is_resit(self):
        return self.download.startswith("resit")

    @property
    def starts(self):
        return self.failures is not None and not self.failures & {CRASH, LACK}

    def files(self):
        if self.failures is None:
            return {"notes.txt": "See my email."}
        lines = [f"# {SIGNS[1]}", *(f"# {name}: no" for name in sorted(self.failures))]
        if LACK in self.failures:
            lines.insert(1, f"# {CRASH}: ModuleNotFoundError: No module named 'utils'")
        return {"server.py": "\n".join(lines), "client.py": f"# {self.number}"}

    def can_be_scored_by(self, rubric):
        return not self.starts or self.rubric.keys() >= rubric.keys()


@dataclass(frozen=True)
class Row:
    """A row of the overrides, with its cells as text."""

    file: str
    submission: str
    test: str = ""
    points: str = ""
    adjust: str = ""
    comment: str = ""
    work: str = ""

    @classmethod
    def of(cls, file, cells):
        return cls(file, *(cells.get(column, "") for column in COLUMNS))

    @property
    def number(self):
        return int(self.work or 1)

    @property
    def is_decision(self):
        return bool(self.points or self.adjust)

    def as_shares(self, before, now):
        """Return the row with shares for those bare numbers whose meaning would change."""
        cells = {}
        for column, test in ("points", self.test), ("adjust", ""):
            text = getattr(self, column)
            is_bare = text and not text.endswith("%") and float(text) != 0
            if is_bare and possible(before, test) != possible(now, test):
                cells[column] = f"{100 * float(text) / possible(before, test)}%"
        return replace(self, **cells)


class Mark(NamedTuple):
    points: float | None = None  # once nothing holds it; None if there is no mark
    is_as_given: bool = False  # It equals the teacher's `points` for the whole lab.
    hold: str = ""


def possible(rubric, test=""):
    return rubric[test] if test else sum(rubric.values())


def amount(text, most):
    return round(float(text[:-1]) * most / 100, 2) if text.endswith("%") else float(text)


def score(work, rubric, rows):
    """Return the mark that some rows give a submission, if nothing holds it."""
    given = {row.test: amount(row.points, possible(rubric, row.test)) for row in rows if row.points}
    adjusts = [row.adjust for row in rows if row.adjust]
    share = sum(float(text[:-1]) for text in adjusts if text.endswith("%"))
    adjust = sum(float(text) for text in adjusts if not text.endswith("%"))
    adjust += amount(f"{share}%", possible(rubric))
    if work.failures is None and not given and adjust <= 0:
        return Mark()
    passed = rubric.keys() - work.failures if work.starts else ()
    of_checks = sum(given.get(test, rubric[test] if test in passed else 0) for test in rubric)
    points = round(max(0, given.get("", of_checks) + adjust), 6)
    return Mark(points, points == given.get(""))


@dataclass
class Student:
    name: str
    id: int
    group: str = ""
    works: list[Work] = field(default_factory=list)

    def own(self, rows):
        return [row for row in rows if row.submission in (self.name, self.group)]

    def counted_by(self, row):
        """Return the submissions that a row's `work` counts."""
        return [work for work in self.works if work.is_of_group or row.submission == self.name]

    def work_of(self, row):
        works = self.counted_by(row)
        return works[row.number - 1] if works else None

    def rows_for(self, work, rows):
        return [row for row in self.own(rows) if self.work_of(row) is work]

    def rubric(self, of_class):
        return self.works[-1].rubric if self.works and self.works[-1].is_resit else of_class

    def lacks_results(self, of_class):
        return bool(self.works) and self.works[-1].rubric != self.rubric(of_class)

    def update_empty_submission(self, rows, of_class):
        has_points = any(row.points for row in self.own(rows))
        if not any(work.download for work in self.works):
            self.works = [Work(of_class)] if has_points else []

    def unsettled(self, rows):
        """Return the decisions that hold the mark by rule 3."""
        decisions = [row for row in self.own(rows) if row.is_decision]
        earlier = [row for row in decisions if self.work_of(row) is not self.works[-1]]
        return [row for row in earlier if not row.work or earlier == decisions]

    def mark(self, rows, of_class):
        if not self.works:
            return Mark()
        work = self.works[-1]
        rubric = self.rubric(of_class)
        own = self.rows_for(work, rows)
        has_points = any(row.points and not row.test for row in own)
        is_accepted = has_points or any(row.adjust in ("0", "0%") for row in own)
        has_same_total = possible(work.rubric) == possible(rubric)
        causes = {
            EARLIER: self.unsettled(rows),
            NEEDS_RUN: self.lacks_results(of_class) and not (has_points and has_same_total),
            MISSING_FILE: LACK in (work.failures or ()) and not is_accepted,
        }
        return score(work, rubric, own)._replace(hold=next(filter(causes.get, causes), ""))

    def why_it_stops(self, rows, of_class, corrected):
        """Return the words with which this student's rows stop a run, if they do."""
        own = self.own(rows)
        if any(0 < len(self.counted_by(row)) < row.number for row in own):
            return "'work' is"
        if len({row.file for row in own}) > 1:
            return "two files have rows"
        latest = self.works[-1] if self.works else None
        before = latest.rubric if latest else of_class
        now = self.rubric(corrected)
        if any(row.as_shares(before, now) != row for row in self.rows_for(latest, rows)):
            return "write them as shares"
        return ""
