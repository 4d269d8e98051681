"""What the teacher should see before the marks are released."""

import re
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from labtools.catalog import LabId, label
from labtools.grading.reports import words
from labtools.grading.reports.marks import Mark, Sheet
from labtools.grading.results import BUSY, LOST, PASSED, VERSION, LabResult, Test
from labtools.grading.submissions.finding import NO_PROGRAM
from labtools.grading.submissions.overrides import WHOLE_LAB

MANY = 5  # tests with one cause, which may be a habit that the checks do not know
NO_MODULE = re.compile(r"No module named '([A-Za-z]\w*)'", re.ASCII)
PACKAGE_OF = {  # modules that pip knows under another name
    "Crypto": "pycryptodome",
    "PIL": "pillow",
    "bs4": "beautifulsoup4",
    "cv2": "opencv-python",
    "dateutil": "python-dateutil",
    "dotenv": "python-dotenv",
    "grpc_reflection": "grpcio-reflection",
    "sklearn": "scikit-learn",
    "yaml": "pyyaml",
}
# Usual names of a student's own files. If one is missing, a stranger's package is no help.
OWN_MODULE = re.compile(
    r".*_pb2.*|(lab|week).*|client|common|config|const(ants)?|helpers?|protos?|server|src|utils?"
)


@dataclass
class Rate:
    """How a test went in the class."""

    test: Test
    failed: int = 0
    ran: int = 0

    @property
    def percent(self) -> int:
        return round(100 * self.failed / self.ran)


def needs_review(sheets: list[Sheet]) -> Iterator[tuple[Sheet, list[str]]]:
    """Yield each submission that needs a look, with the reasons."""
    due = {lab for sheet in sheets for lab, mark in sheet.marks.items() if mark.state != "absent"}
    handed_in = Counter(student for sheet in sheets for student in sheet.submission.students)
    for sheet in sheets:
        labs: dict[str, list[str]] = defaultdict(list)  # by reason, so that each is given once
        for lab, mark in sheet.marks.items():
            for reason in _reasons(mark) if lab in due or mark.lab.notes else ():
                labs[reason].append(label(lab))
        reasons = [f"Lab {', '.join(labels)}: {reason}" for reason, labels in labs.items()]
        twice = [student for student in sheet.submission.students if handed_in[student] > 1]
        reasons += [f"{student.name} has more than one submission" for student in twice]
        if reasons:
            yield sheet, reasons


def _reasons(mark: Mark) -> list[str]:
    lab, override = mark.lab, mark.override
    if not mark.judged:
        why = (result.seen or lab.fault for result in lab.results if result.status == "unjudged")
        return [*dict.fromkeys(f"not judged: {words.cause(text)}" for text in why), *lab.notes]
    if WHOLE_LAB in override.points or WHOLE_LAB in dict(override.comments):
        return []  # the teacher has had a look
    unsteady = "; ".join(result.test.name for result in lab.results if result.status == "unsteady")
    busy = "; ".join(result.test.name for result in lab.results if BUSY in result.seen)
    modules = ", ".join(sorted({m for r in lab.results for m in NO_MODULE.findall(r.seen)}))
    has_nothing = mark.state == "graded" and lab.most > lab.score == 0
    first_loss = next((words.seen(r) for r in lab.results if r.status in LOST), "")
    shared = _shared_cause(lab)
    reasons = {
        "not found; if it is there, name its folder with --map": mark.state == "absent",
        f"the programs do not start or answer: {words.cause(lab.fault)}": mark.state == "blocked",
        f"no points; first seen: {words.cause(first_loss)}": has_nothing,
        shared: bool(shared) and not (has_nothing or modules),
        f"a program cannot import {modules}": bool(modules),
        lab.found: NO_PROGRAM in lab.found,
        f"passed only when repeated: {unsteady}": bool(unsteady),
        f"failed on a busy machine; delete its folder in OUT to grade again: {busy}": bool(busy),
        "graded by an older version of the grader": lab.version < VERSION,
    }
    return [reason for reason, holds in reasons.items() if holds] + lab.notes


def _shared_cause(lab: LabResult) -> str:
    """Return a line on the tests that fail in one way, if they cost a large part of the points."""
    alike = defaultdict(list)
    for result in (result for result in lab.results if result.status == "failed"):
        alike[re.sub(r"\d+", "", words.cause(words.seen(result)))].append(result)
    most = max(alike.values(), key=len, default=[])
    if len(most) < MANY or sum(result.test.points for result in most) < lab.most / 4:
        return ""
    return f"{len(most)} tests fail in the same way: {words.cause(words.seen(most[0]))}"


def missing_packages(graded: dict[str, list[LabResult]]) -> dict[str, int]:
    """Return the packages that programs could not import, with the number of submissions."""
    counts: Counter[str] = Counter()
    for labs in graded.values():
        texts = [lab.fault for lab in labs] + [r.seen for lab in labs for r in lab.results]
        modules = set(NO_MODULE.findall("\n".join(texts))) - sys.stdlib_module_names
        counts.update(PACKAGE_OF.get(m, m) for m in modules if not OWN_MODULE.fullmatch(m.lower()))
    return dict(sorted(counts.items()))


def failure_rates(sheets: list[Sheet]) -> dict[LabId, list[Rate]]:
    """Return the tests of each lab, the most failed first. Only tests that ran are counted."""
    rates: dict[tuple[LabId, str], Rate] = {}
    for result in (r for sheet in sheets for m in sheet.marks.values() for r in m.lab.results):
        if result.status in (*PASSED, *LOST):
            rate = rates.setdefault((result.test.lab, result.test.test), Rate(result.test))
            rate.ran += 1
            rate.failed += result.status in LOST
    by_lab = defaultdict(list)
    for rate in sorted(rates.values(), key=lambda rate: (rate.test.lab, -rate.percent)):
        by_lab[rate.test.lab].append(rate)
    return by_lab
