"""What the teacher should see before the marks are released."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from labtools.catalog import LabId, label, order
from labtools.grading.common.results import LOST, PASSED, LabResult, Test
from labtools.grading.reports import words
from labtools.grading.reports.marks import Entry, Mark, Sheet
from labtools.grading.reports.packages import installable, missing_files
from labtools.grading.submissions.finding import NO_PROGRAM
from labtools.grading.submissions.overrides import WHOLE_LAB
from labtools.grading.submissions.own_modules import NO_MODULE

MANY = 5  # checks with one cause, which may be a habit that the checks do not know


@dataclass
class Rate:
    """How a check went in the class."""

    test: Test
    failed: int = 0
    ran: int = 0

    @property
    def percent(self) -> int:
        return round(100 * self.failed / self.ran)


class Reason(NamedTuple):
    text: str
    link: str = ""  # to a page in OUT that shows more


@dataclass
class Overview:
    """What the teacher's page says of a semester, beside the marks."""

    facts: list[str] = field(default_factory=list)
    notices: list[str] = field(default_factory=list)  # for review, about no one student
    reasons: dict[str, list[Reason]] = field(default_factory=dict)  # for review, by student
    history: dict[str, list[Entry]] = field(default_factory=dict)  # by student
    files: list[str] = field(default_factory=list)  # to upload, beside the gradebook
    gradebook: str = ""  # the text of gradebook.csv
    is_complete: bool = True  # the gradebook has a place for each mark

    def to_review(self, sheets: list[Sheet]) -> list[tuple[Sheet, list[Reason]]]:
        """Return each student who needs a look, with the semester's reasons and the results'."""
        of_results = {sheet.submission.name: texts for sheet, texts in needs_review(sheets)}
        listed = []
        for sheet in sheets:
            name = sheet.submission.name
            if reasons := [*self.reasons.get(name, []), *map(Reason, of_results.get(name, []))]:
                listed.append((sheet, reasons))
        return listed

    def changes(self) -> list[tuple[str, Entry]]:
        """Return each mark that differs from the one before, with its student; the newest first."""
        marks = [(name, entry) for name in self.history for entry in self.history[name]]
        return sorted((mark for mark in marks if mark[1].is_change), key=lambda m: -m[1].date)


def some(names: list[str]) -> str:
    """Return the first names of a list, and how many more it has."""
    first = ", ".join(names[:10])
    return f"{first} and {len(names) - 10} more" if len(names) > 10 else first


def needs_review(sheets: list[Sheet]) -> Iterator[tuple[Sheet, list[str]]]:
    """Yield each submission that needs a look, with the reasons."""
    due = {lab for sheet in sheets for lab, mark in sheet.marks.items() if mark.state != "absent"}
    for sheet in sheets:
        labs: dict[str, list[str]] = defaultdict(list)  # by reason, so that each is given once
        for lab, mark in sheet.marks.items():
            for reason in _reasons(mark) if lab in due or mark.lab.notes else ():
                labs[reason].append(label(lab))
        reasons = [f"Lab {', '.join(labels)}: {reason}" for reason, labels in labs.items()]
        if reasons:
            yield sheet, reasons


def _reasons(mark: Mark) -> list[str]:
    lab = mark.lab
    files = missing_files(lab)
    no_file = f"missing file: {', '.join(files.values())}"
    if not mark.judged:
        why = [words.cause(r.seen or lab.fault) for r in lab.results if r.status == "unjudged"]
        ways = f"give points, or write a comment to accept the {words.number(mark.score)} points"
        if files and mark.lacking:
            why.append(f"{no_file}; add it to the submission, {ways}")
        if packages := ", ".join(installable(lab)):
            allow = "allow it with --with unless it is the student's own file"
            why.append(f"a program cannot import {packages}; {allow}, {ways}")
        return [*dict.fromkeys(f"not judged: {text}" for text in why), *lab.notes]
    too_high = f"your adjustment gives {words.points(mark.score, lab.most)}"
    excess = [too_high] if mark.score > lab.most else []
    if mark.is_reviewed:
        return excess
    unsteady = "; ".join(result.test.name for result in lab.results if result.status == "unsteady")
    busy = "; ".join(result.test.name for result in words.lost_under_load(lab))
    modules = {m for r in lab.results for m in NO_MODULE.findall(r.seen)} - files.keys()
    has_nothing = mark.state == "graded" and lab.score == 0 and lab.most > 0
    first_loss = next((words.gist(r) for r in lab.results if r.status in LOST), "")
    shared = _shared_cause(lab)
    lenient = (r for r in lab.results if words.excused_points(lab, r) > r.test.points)
    cheap = "; ".join(result.test.name for result in lenient)
    passed = [result for result in lab.results if result.status in ("passed", "unsteady")]
    blind = "; ".join(rule for r in passed for rule, count in r.counts.items() if not count)
    fault = words.gist(lab.gate) if lab.gate else words.cause(lab.fault)
    reasons = {
        "not found; if it is there, name its folder with --map": mark.state == "absent",
        f"the programs do not start or answer: {fault}": mark.state == "blocked",
        f"no points; first seen: {first_loss}": has_nothing,
        shared: bool(shared) and not (has_nothing or modules or files),
        no_file: bool(files),
        (cap := remaining_cap(mark)): bool(cap),
        f"not charged. {words.finding(lab)}": bool(lab.finding),
        f"excuses more points than it costs, so it may hide other bugs: {cheap}": bool(cheap),
        f"a program cannot import {', '.join(sorted(modules))}": bool(modules),
        lab.found: NO_PROGRAM in lab.found,
        f"flaky, passed only on a retry: {unsteady}": bool(unsteady),
        f"passed, but no run had a record for this invariant: {blind}": bool(blind),
        f"failed on a busy machine; delete its folder in OUT to grade again: {busy}": bool(busy),
    }
    return [reason for reason, holds in reasons.items() if holds] + excess + lab.notes


def remaining_cap(mark: Mark) -> str:
    """Return a line on the checks that still cap a lab in which the teacher has changed a check."""
    lab, given = mark.lab, mark.override.points
    if not given or WHOLE_LAB in given or lab.score == lab.uncapped:
        return ""
    alone = (replace(lab, results=[result]).capped_by for result in lab.results)
    holders = [it.test for it in alone if it and (it.test.cap or 0) * lab.most < 100 * lab.uncapped]
    return (
        f"your override gives {words.number(lab.uncapped)} points, but a cap of "
        f"{words.number(lab.score)} is held by {', '.join(test.test for test in holders)}: "
        "to lift it, give points there too, or for the whole lab"
    )


def _shared_cause(lab: LabResult) -> str:
    """Return a line on the checks that fail in one way, if they cost a large part of the points."""
    alike = defaultdict(list)
    for result in (result for result in lab.results if result.status == "failed"):
        alike[re.sub(r"\d+", "", words.gist(result))].append(result)
    most = max(alike.values(), key=len, default=[])
    if len(most) < MANY or sum(result.test.points for result in most) < lab.most / 4:
        return ""
    return f"{len(most)} checks fail in the same way: {words.gist(most[0])}"


def missing_packages(graded: dict[str, list[LabResult]]) -> dict[str, int]:
    """Return the packages that programs could not import, with the number of submissions."""
    counts: Counter[str] = Counter()
    for labs in graded.values():
        counts.update({package for lab in labs for package in installable(lab)})
    return dict(sorted(counts.items()))


def undecided_packages(sheets: list[Sheet]) -> dict[str, int]:
    """Return the missing packages of the labs on which the teacher has not decided."""
    marks = {sheet.submission.name: sheet.marks.values() for sheet in sheets}
    return missing_packages({name: [m.lab for m in marks[name] if not m.judged] for name in marks})


def failure_rates(sheets: list[Sheet]) -> dict[LabId, list[Rate]]:
    """Return the checks of each lab, the most failed first. Only checks that ran are counted."""
    rates: dict[tuple[LabId, str], Rate] = {}
    for result in (r for sheet in sheets for m in sheet.marks.values() for r in m.lab.results):
        if result.status in (*PASSED, *LOST):
            rate = rates.setdefault((result.test.lab, result.test.test), Rate(result.test))
            rate.ran += 1
            if result.status in LOST:
                rate.failed += 1
    by_lab = defaultdict(list)
    for rate in sorted(rates.values(), key=lambda rate: (order(rate.test.lab), -rate.percent)):
        by_lab[rate.test.lab].append(rate)
    return by_lab
