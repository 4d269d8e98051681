"""Reports for other programs: Gradescope's JSON, JUnit XML, and CSV for spreadsheets."""

import csv
import io
from collections.abc import Iterator
from typing import Any
from xml.etree import ElementTree as xml

from labtools.catalog import label, slug
from labtools.common.words import plain
from labtools.datatypes.results import PASSED, LabResult, Result, as_json
from labtools.datatypes.simulations import Simulation
from labtools.grading.reports import simulations, words
from labtools.grading.reports.marks import Mark, Sheet, labs_of, rounded
from labtools.grading.reports.packages import missing_files
from labtools.grading.reports.words import number
from labtools.grading.submissions.tables import escape_formulas

Table = Iterator[list[str]]
JUNIT_TAGS = {"unjudged": "error", "teacher": "skipped", "excused": "skipped"}
_BY_TIME = "visible", "after_due_date", "after_published", "hidden"  # at which Gradescope shows it


def gradescope(sheet: Sheet) -> dict[str, Any]:
    """Return the content of results.json. Its extra_data has the results without overrides.

    `score` is the real mark. By its manual, Gradescope hides that while any test is hidden.
    """
    marks = sheet.marks.values()
    tests: list[dict[str, Any]] = []
    for mark in marks:
        tests += _entries(mark)
        if mark.lab.simulation:
            tests.append(_simulation_entry(mark.lab, mark.lab.simulation))
    return {
        "score": sheet.score,
        "output": "\n\n".join(map(_overview, marks)),
        "output_format": "text",
        "test_output_format": "text",
        "tests": tests,
        "visibility": "visible",
        "extra_data": as_json([mark.graded for mark in marks]),
    }


def _overview(mark: Mark) -> str:
    shown = mark.while_withheld()
    lab = shown.lab
    is_whole = not _withheld(mark)
    lines = [f"Lab {label(lab.lab)}: {lab.found}", *lab.notes]
    lines += [f"Missing file: {name}" for name in missing_files(lab).values()]
    if cap := words.capped(lab, is_whole):
        lines.append(cap)
        if is_whole:
            lines.append(words.headline(lab, mark.score, mark.judged))
    if not shown.judged:
        lines.append("Not all checks could be judged, and those count as 0: tell your teacher.")
    if lab.seed is not None:
        lines.append(f"Seed: {lab.seed}")
    lines.append(f"Grader: {lab.release}")
    if lab.python:
        lines.append(f"Python: {lab.python}")
    lines += [f"Remark (costs no points): {remark}" for remark in words.remarks(lab)]
    lines += [f"From the teacher: {decision}" for decision in mark.decisions(lab)]
    return plain("\n".join(lines))


def _withheld(mark: Mark) -> list[Result]:
    return [result for result in mark.lab.results if result.test.visibility != "visible"]


def _entries(mark: Mark) -> Iterator[dict[str, Any]]:
    """Yield a lab's tests, whose scores add up to its mark.

    Whatever depends on a withheld row is shown only when all of them are.
    """
    lab = mark.lab
    title = f"Lab {label(mark.lab.lab)}"
    shown = mark.while_withheld().lab
    withheld = _withheld(mark)
    visibilities = (result.test.visibility for result in withheld)
    last = max(visibilities, key=_BY_TIME.index, default="visible")
    if lab.fault:
        score = shown.uncapped if withheld else mark.score
        yield _entry(title, score, shown.most, False, plain(f"{lab.found}\n{lab.fault}"))
        if withheld:
            rest_score = rounded(mark.score - score)
            rest_most = rounded(lab.most - shown.most)
            yield _entry(f"{title}: withheld checks", rest_score, rest_most, False, "", last)
        return
    by_name = {result.test.test: result for result in shown.results}
    results = [by_name.get(result.test.test, result) for result in lab.results]
    for result in results:
        test = result.test
        passed = result.status in PASSED
        output = f"{words.explain(result)}\n{words.lines_of(result)}".rstrip("\n")
        name = f"{title}: {test.name}"
        yield _entry(name, result.score, test.points, passed, output, test.visibility)
    effect = rounded(lab.score - sum(result.score for result in results))
    if withheld:
        yield _entry(f"{title}: in all", effect, 0, effect >= 0, _in_all(mark, shown), last)
    elif lab.capped_by and effect:
        yield _entry(f"{title}: capped", effect, 0, False, "")
    if change := rounded(mark.score - lab.score):
        yield _entry(f"{title}: changed by the teacher", change, 0, change > 0, "", last)


def _in_all(mark: Mark, shown: LabResult) -> str:
    """Return a lab's total, and what the withheld checks have changed in it."""
    lab = mark.lab
    before = {result.test.test: result.score for result in shown.results}
    lines = [words.headline(lab, mark.score, mark.judged), words.capped(lab), *lab.notes]
    for result in lab.results:
        if before.get(result.test.test, result.score) != result.score:
            lines.append(f"{result.test.name}: {words.status(result)}")
    return plain("\n".join(filter(None, lines)))


def _simulation_entry(lab: LabResult, simulation: Simulation) -> dict[str, Any]:
    title = f"Lab {label(lab.lab)}: {simulations.TITLE}"
    output = simulations.screen(simulation)
    if command := simulations.to_repeat(lab, simulation):
        output += f"\n\nRepeat it {simulations.where_to_repeat(simulation)}:\n{command}"
    is_clean = not (simulation.rule or simulation.obstacle)
    return _entry(title, 0, 0, is_clean, plain(output))


def _entry(
    title: str, score: float, most: float, passed: bool, output: str, visibility: str = "visible"
) -> dict[str, Any]:
    return {
        "name": title,
        "score": score,
        "max_score": most,
        "status": "passed" if passed else "failed",
        "output": output,
        "visibility": visibility,
    }


def junit(sheets: list[Sheet]) -> str:
    """Return the results as JUnit XML, which most CI systems can show."""
    lines = ['<?xml version="1.0" encoding="UTF-8"?>', "<testsuites>"]
    lines += map(_junit_suite, sheets)  # One tree for a large class would take much memory.
    return "\n".join([*lines, "</testsuites>\n"])


def _junit_suite(sheet: Sheet) -> str:
    name = plain(sheet.submission.name)
    suite = xml.Element("testsuite", name=name)
    for mark in sheet.marks.values():
        for result in mark.lab.results:
            suite.append(_junit_case(name, mark, result))
    for count, path in {"tests": "*", "failures": "*/failure", "errors": "*/error"}.items():
        suite.set(count, str(len(suite.findall(path))))
    xml.indent(suite, level=1)
    return "  " + xml.tostring(suite, "unicode")


def _junit_case(suite_name: str, mark: Mark, result: Result) -> xml.Element:
    """Return the element for one check, with the reason if it has not simply passed."""
    lab = mark.lab
    case = xml.Element("testcase", name=plain(result.test.name))
    case.set("classname", f"{suite_name}.lab{label(lab.lab)}")
    case.set("time", str(result.seconds))
    if result.status not in PASSED or result.status in JUNIT_TAGS:
        usual_tag = "error" if mark.lacking else "failure"
        tag = JUNIT_TAGS.get(result.status, usual_tag)
        reason = xml.SubElement(case, tag, message=words.status(result))
        reason.text = plain(lab.fault) or words.explain(result)
    return case


def summary(sheets: list[Sheet]) -> Table:
    """Yield a row for each student; with name, id and late labs if an LMS gave them."""
    labs = labs_of(sheets)
    from_lms = any(sheet.submission.students for sheet in sheets)
    has_late = any(map(_late, sheets))
    heads = ["submission", *(slug(lab) for lab in labs), "points", "most", "unjudged"]
    if from_lms:
        heads += ["name", "id"]
    if has_late:
        heads.append("late")
    searched = simulations.of_class(sheets)
    heads += [f"{slug(lab)} simulation" for lab in searched]
    yield heads
    for sheet in sheets:
        submission = sheet.submission
        marks = sheet.marks
        scores = {lab: mark.score for lab, mark in marks.items() if not mark.is_held}
        points = [number(scores[lab]) if lab in scores else "" for lab in labs]
        unjudged = " ".join(slug(lab) for lab in marks if not marks[lab].judged)
        row = [submission.name, *points, number(sheet.score), number(sheet.most), unjudged]
        if from_lms:
            row += [submission.title, submission.ids]
        if has_late:
            row.append(_late(sheet))
        row += [simulations.cell(sheet, lab) for lab in searched]
        yield row


def _late(sheet: Sheet) -> str:
    receipts = sheet.submission.receipts
    return " ".join(slug(lab) for lab in receipts if receipts[lab].late)


def as_csv(table: Table, verbatim: bool = False) -> str:
    """Return a table in which a spreadsheet computes nothing, or else with its cells `verbatim`."""
    file = io.StringIO()
    writer = csv.writer(file, lineterminator="\n")
    for row in table:
        writer.writerow(row if verbatim else escape_formulas([plain(cell) for cell in row]))
    text = file.getvalue()
    return text if text.isascii() else f"\ufeff{text}"  # only then does Excel read UTF-8
