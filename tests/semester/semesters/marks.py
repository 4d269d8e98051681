"""The mark that follows from a student's submissions and the teacher's rows, by the manual."""

from dataclasses import dataclass, field

from tests.semester.works import SIGNS

CHECKS = "start_is_acked", "file_is_saved", "client_sends_start"
CRASH = "gate"  # among the failures: the programs do not start
LACK = "lack"  # among the failures: the student has forgotten utils.py
HELD = "held"


@dataclass
class Work:
    """A submission. One without `failures` has no lab."""

    failures: frozenset[str] | None
    number: int = 0  # It makes the sources differ from all others.
    download: str = ""
    is_resit: bool = False
    has_run: set[str] = field(default_factory=set)  # the checks whose results OUT has
    further_files: dict[str, str] = field(default_factory=dict)

    def files(self):
        if self.failures is None:
            return {"notes.txt": "See my email."}
        lines = [f"# {SIGNS[1]}", *(f"# {name}: no" for name in sorted(self.failures))]
        if LACK in self.failures:
            lines.insert(1, f"# {CRASH}: ModuleNotFoundError: No module named 'utils'")
        programs = {"server.py": "\n".join(lines), "client.py": f"# {self.number}"}
        return programs | self.further_files

    def points(self, rubric):
        if self.failures & {CRASH, LACK}:
            return 0
        return sum(points for name, points in rubric.items() if name not in self.failures)


@dataclass
class Row:
    """A row of the overrides. Submissions are counted from 1."""

    value: int
    submission: int  # that it was written for
    work: int | None = None  # what the teacher has filled in
    is_unsettled: bool = False


@dataclass
class Student:
    name: str
    id: int
    works: list[Work] = field(default_factory=list)
    rows: dict[str, Row] = field(default_factory=dict)  # by "points", "adjust" or "comment"

    @property
    def has_lab(self):
        return bool(self.works) and self.works[-1].failures is not None

    def hand_in(self, work):
        had_lab = self.has_lab
        has_points = self.in_force("points")
        for kind, row in self.rows.items():
            waits = kind == "adjust" or not self.works
            if waits and not (had_lab or has_points or row.work):
                row.submission = len(self.works) + 1  # It has waited for the late work.
            elif kind != "comment" and row.submission == len(self.works) and row.work != 1:
                row.is_unsettled = True
        self.works.append(work)

    def in_force(self, kind):
        row = self.rows.get(kind)
        return row if row and row.submission == len(self.works) else None

    def mark(self, of_class, of_resits):
        """Return the points, or HELD, or None if there is no mark."""
        if any(row.is_unsettled for row in self.rows.values()):
            return HELD
        if row := self.in_force("points"):
            points = row.value
        elif not self.has_lab:
            return None
        else:
            work = self.works[-1]
            rubric = of_resits if work.is_resit else of_class
            has_started = not work.failures & {CRASH, LACK}
            if has_started and not work.has_run >= rubric.keys():
                return HELD
            if LACK in work.failures and not self.in_force("comment"):
                return HELD
            points = work.points(rubric)
        penalty = self.in_force("adjust")
        return max(0, points + penalty.value) if penalty else points

    def lines(self):
        """Yield the rows as the file has them."""
        for kind, row in self.rows.items():
            cells = {"points": "", "adjust": "", "comment": f"Remark {row.value}"}
            if kind != "comment":
                cells |= {kind: row.value, "comment": "Late" if kind == "adjust" else ""}
            yield ",".join(map(str, [self.name, 1, *cells.values(), row.work or ""]))
