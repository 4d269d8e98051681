"""A student's marks as results.json, in Gradescope's format."""

from collections.abc import Iterator
from typing import Any

from labtools.catalog import label
from labtools.common.words import plain
from labtools.datatypes.results import PASSED, LabResult, Result, as_json
from labtools.datatypes.simulations import Simulation
from labtools.grading.marks import Mark, Sheet, rounded
from labtools.grading.reports import simulations, words
from labtools.grading.submissions.packages import missing_files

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
        "score": None if sheet.is_held else sheet.score,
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
        if is_whole and not mark.is_held:
            lines.append(words.headline(lab, mark.score, mark.judged))
    if mark.is_held:
        lines.append(words.mark_headline(mark))
    elif not shown.judged:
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
    lines = [words.mark_headline(mark), words.capped(lab), *lab.notes]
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
