"""The marks of a class for other programs: JUnit XML, and CSV for spreadsheets."""

import csv
import io
from collections.abc import Iterator
from xml.etree import ElementTree as xml

from labtools.catalog import label, slug
from labtools.common.words import number, plain
from labtools.datatypes.results import PASSED, Result
from labtools.grading.marks import Mark, Sheet
from labtools.grading.reports import words
from labtools.grading.submissions.tables import escape_formulas
from labtools.semester.recorded_marks.sheets import labs_of
from labtools.semester.reports import class_simulations

Table = Iterator[list[str]]
JUNIT_TAGS = {"unjudged": "error", "teacher": "skipped", "excused": "skipped"}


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
    searched = class_simulations.of_class(sheets)
    heads += [f"{slug(lab)} simulation" for lab in searched]
    yield heads
    for sheet in sheets:
        submission = sheet.submission
        marks = sheet.marks
        points = [_points(marks[lab]) if lab in marks else "" for lab in labs]
        unjudged = " ".join(slug(lab) for lab in marks if not marks[lab].judged)
        row = [submission.name, *points, _points(sheet), number(sheet.most), unjudged]
        if from_lms:
            row += [submission.title, submission.ids]
        if has_late:
            row.append(_late(sheet))
        row += [class_simulations.cell(sheet, lab) for lab in searched]
        yield row


def _points(marks: Mark | Sheet) -> str:
    return number(marks.score) if marks.judged else "held"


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
