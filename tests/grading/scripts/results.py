"""Read what a command has left: its exit status, the marks, and what the students see."""

import csv
import io
import re
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from tests.grading.scripts.steps import COLUMNS, LABS, STUDENTS

_LAB_OF_TITLE = {title: lab for lab in LABS for title in (f"lab{lab}", f"Lab {lab}", COLUMNS[lab])}
_TIME = re.compile(r"[\d-]+ [\d:]+ UTC")  # of the run, in Moodle's worksheet
_IN_A_REPORT = {
    "points": r"\A(.*)",
    "folder": r"^- Taken for this lab: (.*)",
    "seed": r"^- Seed: (.*)",
    "grader": r"^- Grader: (.*)",
    "checks": r"^\| (\d.*) \|",
    "hidden": r"(?s)^- Seed: .*^- (The points include hidden checks)",
    "failures": r"^ +Seen: +(.*)",
    "comments": r"^- From the teacher: (.*)",
}


class Place(NamedTuple):
    student: str
    lab: int  # 0 for what is not about one lab, such as a total
    what: str

    def __str__(self) -> str:
        lab = f", lab {self.lab}" if self.lab else ""
        return f"{self.student}{lab}, {self.what}"


@dataclass(frozen=True)
class Result:
    status: int
    said: str
    facts: dict[Place, list[str]]
    review: str  # the section "Needs review"

    @property
    def has_graded(self) -> bool:
        return bool(re.search(r"(?m): out.index\.html$", self.said))

    def dropped(self, download: str) -> set[str]:
        """Return the options that were in doubt, if both the run and "Needs review" say so."""
        pattern = rf"{download} was graded without (--[^.]*)\."
        notices = re.findall(pattern, self.said)
        if not notices or notices[-1] not in self.review:
            return set()
        return set(re.findall(r"--([\w-]+)", notices[-1]))

    def hides(self, lab: int) -> dict[str, bool]:
        """Tell for each student with a report on a lab whether it hides a check."""
        graded = (student for student in STUDENTS if self.of(student, lab, "seed"))
        return {student: bool(self.of(student, lab, "hidden")) for student in graded}

    def of(self, student: str, lab: int, what: str) -> list[str]:
        return self.facts.get(Place(student, lab, what), [])


def read(out: Path, status: int, said: str) -> Result:
    facts = _cells(out / "summary.csv") | _cells(out / "gradebook.csv")
    for report in out.glob("*/report.md"):
        facts |= _shown(report)
    _, _, rest = _text(out / "index.html").partition("<h2>Needs review")
    review, _, _ = rest.partition("<h2")
    return Result(status, said, facts, review)


def _cells(path: Path) -> dict[Place, list[str]]:
    cells: dict[Place, list[str]] = {}
    for row in csv.DictReader(io.StringIO(_text(path))):
        student = _student_in(" ".join(row.values()))
        for title, cell in row.items():
            place = Place(student, _LAB_OF_TITLE.get(title, 0), f"{path.name}: {title}")
            cells.setdefault(place, []).append(_TIME.sub("TIME", cell))
    return cells


def _shown(report: Path) -> dict[Place, list[str]]:
    student = _student_in(report.parent.name)
    shown = {}
    for section in _text(report).split("\n## Lab ")[1:]:
        lab, _, text = section.partition(": ")
        for what, pattern in _IN_A_REPORT.items():
            shown[Place(student, int(lab), what)] = re.findall(pattern, text, re.MULTILINE)
    return shown


def _student_in(text: str) -> str:
    return next(word for word in re.findall("[a-z]+", text) if word in STUDENTS)


def _text(path: Path) -> str:
    return path.read_text("utf-8-sig") if path.exists() else ""
