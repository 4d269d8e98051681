"""What the teacher should see before the marks are released."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from labtools.catalog import LabId, label, order
from labtools.common.words import counted, number
from labtools.datatypes import seen_rules
from labtools.datatypes.results import LOST, PASSED, LabResult, Result, Test
from labtools.grading.marks import WHOLE_LAB, Mark, Sheet
from labtools.grading.reports import words
from labtools.grading.submissions.finding import NO_PROGRAM
from labtools.grading.submissions.own_modules import NO_MODULE
from labtools.grading.submissions.packages import installable, missing_files
from labtools.semester.storage.history import Entry

MANY = 5  # checks with one cause, which may be a valid convention that the checks do not know
ANY_COMMENT = "To settle this, give the lab points, adjust 0, or a comment in a row without adjust."
NEW_COMMENT = "To settle this, give the lab points, or a new comment in a row without adjust."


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
    hint: str = ""  # what takes it off the list, unless the text says so
    link: str = ""  # to a page in OUT that shows more
    steps: str = ""  # indented lines with rows to paste, or commands to run
    is_hold: bool = False


@dataclass
class Overview:
    """What the teacher's page says of a semester, beside the marks."""

    facts: list[str] = field(default_factory=list)
    notices: list[str] = field(default_factory=list)  # for review, about no one student
    reasons: dict[str, list[Reason]] = field(default_factory=dict)  # for review, by student
    # By student: those that the terminal shows too, on held marks and on cells with other grades.
    urgent: dict[str, list[Reason]] = field(default_factory=lambda: defaultdict(list))
    withheld: set[str] = field(default_factory=set)  # whose reports stay out of the feedback
    history: dict[str, list[Entry]] = field(default_factory=dict)  # by student
    files: list[str] = field(default_factory=list)  # to upload, beside the gradebook
    gradebook: str = ""  # the text of gradebook.csv
    holds: list[str] = field(default_factory=list)  # commands that release many marks
    is_complete: bool = True  # the gradebook has a place for each mark
    settings: list[str] = field(default_factory=list)  # that are in force

    def to_review(self, sheets: list[Sheet]) -> list[tuple[Sheet, list[Reason]]]:
        """Return each student who needs a look, with the semester's reasons and the results'."""
        of_results = {sheet.submission.name: reasons for sheet, reasons in needs_review(sheets)}
        listed = []
        for sheet in sheets:
            name = sheet.submission.name
            sources = self.urgent, self.reasons, of_results
            reasons = [reason for source in sources for reason in source.get(name, [])]
            if reasons:
                listed.append((sheet, reasons))
        return listed

    def changes(self) -> list[tuple[str, Entry]]:
        """Return each mark that differs from the one before, with its student; the newest first."""
        changes = []
        for name, entries in self.history.items():
            changes += [(name, entry) for entry in entries if entry.is_change]
        return sorted(changes, key=lambda change: -change[1].date)


def needs_review(sheets: list[Sheet]) -> Iterator[tuple[Sheet, list[Reason]]]:
    """Yield each submission that needs a look, with the reasons."""
    due = set[LabId]()
    for sheet in sheets:
        due |= {lab for lab, mark in sheet.marks.items() if mark.state != "absent"}
    for sheet in sheets:
        labs: dict[Reason, list[str]] = defaultdict(list)  # by reason, so that each is given once
        for lab, mark in sheet.marks.items():
            if lab in due or mark.lab.notes:
                for reason in _reasons(mark):
                    labs[reason].append(label(lab))
        reasons = [
            Reason(f"Lab {', '.join(labels)}: {reason.text}", reason.hint)
            for reason, labels in labs.items()
        ]
        if reasons:
            yield sheet, reasons


def _reasons(mark: Mark) -> list[Reason]:
    lab = mark.lab
    if not mark.judged:
        return list(map(Reason, lab.notes))  # The hold itself is among the urgent reasons.
    reasons = [] if mark.is_reviewed else [Reason(text, ANY_COMMENT) for text in _doubts(mark)]
    if mark.score > lab.most:
        excess = f"your adjustment gives {words.points(mark.score, lab.most)}"
        reasons.append(Reason(excess, "Only a smaller adjust settles this."))
    return reasons


def _doubts(mark: Mark) -> list[str]:
    lab = mark.lab
    files = missing_files(lab)
    modules = {module for result in lab.results for module in NO_MODULE.findall(result.seen)}
    modules -= files.keys()
    doubts = [*_large_losses(mark, files, modules), *_doubts_about_points(mark), *_races(lab)]
    if modules:
        doubts.append(f"a program cannot import {', '.join(sorted(modules))}")
    if NO_PROGRAM in lab.found:
        doubts.append(lab.found)
    return [*doubts, *_doubts_about_verdicts(lab), *lab.notes]


def _large_losses(mark: Mark, files: dict[str, str], modules: set[str]) -> Iterator[str]:
    """Yield what has cost a lab all or many points, given the files and modules that it lacks."""
    lab = mark.lab
    if not mark.is_found:
        yield "not found; if it is there, name its folder with --map"
    elif lab.fault:
        fault = words.gist(lab.gate) if lab.gate else words.cause(lab.fault)
        yield f"the programs do not start or answer: {fault}"
    has_nothing = not lab.fault and lab.score == 0 and lab.most > 0
    if has_nothing:
        losses = (words.gist(result) for result in lab.results if result.status in LOST)
        first_loss = next(losses, "")
        yield f"no points; first seen: {first_loss}"
    shared = _shared_cause(lab)
    if shared and not (has_nothing or modules or files):
        yield shared
    if files:
        yield f"missing file: {', '.join(dict.fromkeys(files.values()))}"


def _doubts_about_points(mark: Mark) -> Iterator[str]:
    """Yield why a lab may have fewer or more points than the teacher wants."""
    lab = mark.lab
    if cap := remaining_cap(mark):
        yield cap
    if lab.finding:
        yield f"not charged. {words.finding(lab)}"
    rule = lab.simulation.rule if lab.simulation else ""
    if rule and not seen_rules.is_seen(lab, rule):
        shown = words.shorten(rule)
        yield f"the simulation has seen this rule broken, and no check has: {shown}"
    for result in lab.results:
        excused = words.excused_points(lab, result)
        if excused > result.test.points:
            worth = counted(result.test.points, "point")
            yield (
                f'the failed check "{result.test.name}" is worth {worth} but excuses checks worth'
                f" {counted(excused, 'point')}, so it may hide other bugs"
            )


def _races(lab: LabResult) -> Iterator[str]:
    """Yield the safety violations that an appeal may not show again."""
    if words.is_cap_intermittent(lab):
        yield (
            "capped by a violation that shows only in some runs, so a repeat may pass; its recorded"
            f" events are the proof: {_names(lab.violations)}"
        )
    if lab.unrepeated and not lab.violations:
        yield (
            "no longer capped, but see whether the bug is mended, since a race may pass a repeat;"
            f" the student's row has the earlier evidence: {_names(lab.unrepeated)}"
        )


def _doubts_about_verdicts(lab: LabResult) -> Iterator[str]:
    """Yield the checks that were flaky, had nothing to judge, or failed on a busy machine."""
    flaky = _names(result for result in lab.results if result.status == "unsteady")
    if flaky:
        yield f"flaky, passed only on a retry: {flaky}"
    untested_rules = []
    for result in lab.results:
        if result.status in ("passed", "unsteady"):
            untested_rules += [rule for rule, count in result.counts.items() if not count]
    if untested := "; ".join(untested_rules):
        yield f"passed, but no run had a record for this invariant: {untested}"
    if busy := _names(words.lost_under_load(lab)):
        yield f"failed on a busy machine; delete its folder in OUT to grade again: {busy}"


def _names(results: Iterable[Result]) -> str:
    return "; ".join(result.test.name for result in results)


def remaining_cap(mark: Mark) -> str:
    """Return a line on the checks that still cap a lab in which the teacher has changed a check."""
    lab = mark.lab
    given = mark.override.points
    if not given or WHOLE_LAB in given or lab.score == lab.uncapped:
        return ""
    holders = []
    for result in lab.results:
        violation = replace(lab, results=[result]).capped_by
        if violation and (violation.test.cap or 0) * lab.most < 100 * lab.uncapped:
            holders.append(violation.test)
    return (
        f"your override gives {number(lab.uncapped)} points, but a cap of "
        f"{number(lab.score)} is held by {', '.join(test.test for test in holders)}: "
        "to lift it, give points there too, or for the whole lab"
    )


def _shared_cause(lab: LabResult) -> str:
    """Return a line on the checks that fail in one way, if they cost a large part of the points."""
    alike = defaultdict(list)
    for result in lab.results:
        if result.status == "failed":
            without_numbers = re.sub(r"\d+", "", words.gist(result))
            alike[without_numbers].append(result)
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
    undecided = {}
    for sheet in sheets:
        marks = sheet.marks.values()
        undecided[sheet.submission.name] = [mark.lab for mark in marks if not mark.judged]
    return missing_packages(undecided)


def failure_rates(sheets: list[Sheet]) -> dict[LabId, list[Rate]]:
    """Return the checks of each lab, the most failed first. Only checks that ran are counted."""
    rates: dict[tuple[LabId, str], Rate] = {}
    marks = (mark for sheet in sheets for mark in sheet.marks.values())
    results = (result for mark in marks for result in mark.lab.results)
    for result in results:
        if result.status in (*PASSED, *LOST):
            rate = rates.setdefault((result.test.lab, result.test.test), Rate(result.test))
            rate.ran += 1
            if result.status in (*LOST, "remarked"):
                rate.failed += 1
    by_lab = defaultdict(list)
    for rate in sorted(rates.values(), key=lambda rate: (order(rate.test.lab), -rate.percent)):
        by_lab[rate.test.lab].append(rate)
    return by_lab
