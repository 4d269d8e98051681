"""Reports for other programs: Gradescope's JSON, JUnit XML, and CSV for spreadsheets."""

import csv
import io
import re
from collections.abc import Iterator
from typing import Any
from xml.etree import ElementTree as xml

from labtools.catalog import label, slug
from labtools.grading.common.results import PASSED, LabResult, Result, as_json
from labtools.grading.reports import words
from labtools.grading.reports.marks import Mark, Sheet, labs_of, rounded
from labtools.grading.reports.packages import missing_files
from labtools.grading.reports.words import number, plain

Table = Iterator[list[str]]
FORMULA = re.compile(r"\s*[-+=@]")  # a cell that a spreadsheet would compute
JUNIT_TAGS = {"unjudged": "error", "teacher": "skipped", "excused": "skipped"}
_BY_TIME = "visible", "after_due_date", "after_published", "hidden"  # at which Gradescope shows it


def gradescope(sheet: Sheet, fingerprint: str) -> dict[str, Any]:
    """Return the content of results.json. Its extra_data has the results without overrides.

    `score` is the real mark. By its manual, Gradescope hides that while any test is hidden.
    """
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
    shown = mark.while_withheld()
    lab, is_whole = shown.lab, not _withheld(mark)
    lines = [f"Lab {label(lab.lab)}: {lab.found}", *lab.notes]
    lines += [f"Missing file: {name}" for name in missing_files(lab).values()]
    if cap := words.capped(lab, is_whole):
        lines += [cap, words.headline(lab, mark.score, mark.judged)] if is_whole else [cap]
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
    lab, title = mark.lab, f"Lab {label(mark.lab.lab)}"
    shown, withheld = mark.while_withheld().lab, _withheld(mark)
    last = max((r.test.visibility for r in withheld), key=_BY_TIME.index, default="visible")
    if lab.fault:
        score = shown.uncapped if withheld else mark.score
        yield _entry(title, score, shown.most, False, plain(f"{lab.found}\n{lab.fault}"))
        if withheld:
            rest = rounded(mark.score - score), rounded(lab.most - shown.most)
            yield _entry(f"{title}: withheld checks", *rest, False, "", last)
        return
    by_name = {result.test.test: result for result in shown.results}
    results = [by_name.get(result.test.test, result) for result in lab.results]
    for result in results:
        test, passed = result.test, result.status in PASSED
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
    lab, before = mark.lab, {result.test.test: result.score for result in shown.results}
    changed = (r for r in lab.results if before.get(r.test.test, r.score) != r.score)
    lines = [words.headline(lab, mark.score, mark.judged), words.capped(lab), *lab.notes]
    lines += [f"{result.test.name}: {words.status(result)}" for result in changed]
    return plain("\n".join(filter(None, lines)))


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
