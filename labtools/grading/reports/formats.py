"""Reports for other programs: Gradescope's JSON, JUnit XML, and CSV for spreadsheets."""

import csv
import io
import re
from collections.abc import Iterator
from typing import Any
from xml.etree import ElementTree as xml

from labtools.catalog import label, slug
from labtools.grading.common.results import PASSED, as_json
from labtools.grading.reports import words
from labtools.grading.reports.marks import Mark, Sheet, labs_of, rounded
from labtools.grading.reports.words import number, plain

Table = Iterator[list[str]]
FORMULA = re.compile(r"\s*[-+=@]")  # a cell that a spreadsheet would compute
JUNIT_TAGS = {"unjudged": "error", "teacher": "skipped", "excused": "skipped"}


def gradescope(sheet: Sheet, fingerprint: str) -> dict[str, Any]:
    """Return the content of results.json. Its extra_data has the results without overrides."""
    marks = sheet.marks.values()
    return {
        "score": sheet.score,
        "output": "\n\n".join(map(_overview, marks)),
        "output_format": "text",
        "test_output_format": "text",
        "tests": [entry for mark in marks for entry in _entries(mark)],
        "visibility": "visible",
        "extra_data": {"fingerprint": fingerprint, **as_json([mark.graded for mark in marks])},
    }


def _overview(mark: Mark) -> str:
    lab = mark.for_student()
    lines = [f"Lab {label(lab.lab)}: {lab.found}", *lab.notes]
    if cap := words.capped(mark.lab):
        lines += [cap, words.headline(mark.lab, mark.score, mark.judged)]
    if not mark.judged:
        lines.append("Not all checks could be judged, and those count as 0: tell your teacher.")
    if lab.seed is not None:
        lines.append(f"Seed: {lab.seed}")
    if lab.python:
        lines.append(f"Python: {lab.python}")
    lines += [f"Remark (costs no points): {remark}" for remark in words.remarks(lab)]
    lines += [f"From the teacher: {decision}" for decision in mark.decisions(lab)]
    return plain("\n".join(lines))


def _entries(mark: Mark) -> Iterator[dict[str, Any]]:
    lab, title = mark.lab, f"Lab {label(mark.lab.lab)}"
    if lab.fault:
        yield _entry(title, mark.score, lab.most, False, plain(f"{lab.found}\n{lab.fault}"))
        return
    shown = {result.test.test: result for result in mark.for_student().results}
    for result in lab.results:
        test, passed = result.test, result.status in PASSED
        output = words.explain(shown.get(test.test, result))
        entry = _entry(f"{title}: {test.name}", result.score, test.points, passed, output)
        yield entry | {"visibility": test.visibility}
    if lab.capped_by and (lost := rounded(lab.score - sum(r.score for r in lab.results))):
        yield _entry(f"{title}: capped", lost, 0, False, "")
    if change := rounded(mark.score - lab.score):
        yield _entry(f"{title}: changed by the teacher", change, 0, change > 0, "")


def _entry(title: str, score: float, most: float, passed: bool, output: str) -> dict[str, Any]:
    return {
        "name": title,
        "score": score,
        "max_score": most,
        "status": "passed" if passed else "failed",
        "output": output,
        "visibility": "visible",
    }


def junit(sheets: list[Sheet]) -> str:
    """Return the results as JUnit XML, which most CI systems can show."""
    suites = xml.Element("testsuites")
    for sheet in sheets:
        name = plain(sheet.submission.name)
        suite = xml.SubElement(suites, "testsuite", name=name)
        for mark in sheet.marks.values():
            lab = mark.lab
            for result in lab.results:
                case = xml.SubElement(suite, "testcase", name=plain(result.test.name))
                case.attrib.update(
                    classname=f"{name}.lab{label(lab.lab)}", time=str(result.seconds)
                )
                if result.status not in PASSED or result.status in JUNIT_TAGS:
                    tag = JUNIT_TAGS.get(result.status, "error" if mark.lacking else "failure")
                    reason = xml.SubElement(case, tag, message=words.status(result))
                    reason.text = plain(lab.fault) or words.explain(result)
        for count, path in {"tests": "*", "failures": "*/failure", "errors": "*/error"}.items():
            suite.set(count, str(len(suite.findall(path))))
    xml.indent(suites)
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{xml.tostring(suites, "unicode")}\n'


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
    yield heads
    for sheet in sheets:
        submission, marks = sheet.submission, sheet.marks
        points = [number(marks[lab].score) if lab in marks else "" for lab in labs]
        unjudged = " ".join(slug(lab) for lab in marks if not marks[lab].judged)
        row = [submission.name, *points, number(sheet.score), number(sheet.most), unjudged]
        if from_lms:
            row += [submission.title, submission.ids]
        if has_late:
            row.append(_late(sheet))
        yield row


def _late(sheet: Sheet) -> str:
    receipts = sheet.submission.receipts
    return " ".join(slug(lab) for lab in receipts if receipts[lab].late)


def as_csv(table: Table, verbatim: bool = False) -> str:
    """Return a table so that Excel shows every cell as it is, or else with its cells `verbatim`."""
    file = io.StringIO()
    writer = csv.writer(file, lineterminator="\n")
    for row in table:
        safe = (plain(f"'{cell}" if FORMULA.match(cell) else cell) for cell in row)
        writer.writerow(row if verbatim else safe)
    text = file.getvalue()
    return text if text.isascii() else f"\ufeff{text}"  # only then does Excel read UTF-8
