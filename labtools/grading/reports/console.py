"""The report on a terminal: a line for each test as it ends, and then the details."""

import re
from textwrap import indent

from labtools.grading.reports import words
from labtools.grading.reports.words import number, plain
from labtools.grading.results import LOST, LabResult, Result

TAGS = {"good": "ok", "bad": "FAIL", "odd": "--"}


def line(result: Result) -> str:
    """Return the line of a test, and for a failure the reason in short."""
    score = "-" if result.status in ("teacher", "unjudged") else number(result.score)
    points = f"{score}/{number(result.test.points)}"
    tag = "ok" if result.status == "unsteady" else TAGS[words.tone(result)]
    note = "" if result.status in ("passed", "failed") else f" ({words.status(result)})"
    lines = [f"{tag:<4} {points:>6}  {result.test.name}{note}"]
    if result.status in LOST:
        lines.append(f"Expected: {words.shorten(result.expected)}")
        lines.append(f"Seen: {words.cause(words.seen(result))}")
    return plain(f"\n{'':15}".join(lines))


def terminal(lab: LabResult, most: int | None = None) -> str:
    """Return the closing report of one lab. The points and the next step come last.

    Args:
        most: explain only so many failures, all of the earliest milestone that has one.
    """
    blocks = (
        [f"No test was run:\n{indent(lab.fault, '    ')}"] if lab.fault else _details(lab, most)
    )
    taken = re.sub(r" \(by [^()]*\)", "", lab.found)  # the user has named the folder
    lines = [f"Taken for this lab: {taken}", *(f"Note: {note}" for note in lab.notes)]
    lines += [f"Remark (costs no points): {remark}" for remark in words.remarks(lab)]
    if later := [result.test.points for result in lab.results if result.status == "teacher"]:
        tests = words.counted(len(later), "more test")
        lines.append(f"Run by the teacher: {tests}, for {number(sum(later))} points")
    python = lab.python and f", Python {lab.python}"
    lines += filter(None, [words.capped(lab)])
    seed = "" if lab.seed is None else f" (seed {lab.seed}{python})"
    lines.append(words.headline(lab, lab.score) + seed)
    if step := words.first_step(lab):
        lines.append(f"First thing to do: {step}.")
    return plain("\n" + "\n\n".join([*blocks, "\n".join(lines)]))


def _details(lab: LabResult, most: int | None) -> list[str]:
    """Return a block for each failure; tests that end in the same gap of a starter share one."""
    shown = groups = words.to_explain(lab)
    if most and sum(map(len, groups)) > most:
        earliest = min(group[0].test.milestone for group in groups)
        shown = [group for group in groups if group[0].test.milestone == earliest][:most]
    blocks = []
    for alike in shown:
        test, text = alike[0].test, words.explain_once(alike)
        blocks.append(f"{test.name} (--only {test.test})\n{indent(text, '    ')}")
    if left := sum(map(len, groups)) - sum(map(len, shown)):
        blocks.append(f"For the details of {left} more, add --verbose, or --only NAME for one.")
    return blocks
