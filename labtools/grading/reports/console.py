"""The report on a terminal: a line for each check as it ends, and then the details."""

import re
import shutil
import sys
import textwrap
from textwrap import indent

from labtools.grading.common.results import LOST, LabResult, Result
from labtools.grading.reports import words
from labtools.grading.reports.words import number, plain

TAGS = {"good": "ok", "bad": "FAIL", "odd": "--"}
_ENOUGH = 20  # lines of details; one more failure would push the first one off the screen
_COMMAND = "labs check ", "python -m labtools check "
# What the rest of a wrapped line stays clear of: indentation, short columns, a step's number.
_MARGIN = re.compile(r"(.{0,13}  (?=\S))?(\d+\. )?")
_FRAME = re.compile(r"(.* (?=\S+\.py:\d+ in \S+  ))(.*?)  (.*)")  # of a stack: label, place, code
_CODE = re.compile(r" {7,}\d+  ")


def columns() -> int:
    """Return how many characters fit in a line of the terminal."""
    return max(shutil.get_terminal_size().columns, 20)


def wrap(text: str, width: int | None = None) -> str:
    """Break the lines of a text at blanks, so that the terminal breaks none inside a word."""
    return "\n".join(_wrapped(line.expandtabs(), width or columns()) for line in text.split("\n"))


def _wrapped(line: str, width: int) -> str:
    if len(line) <= width or _CODE.match(line):  # A line of code is never broken.
        return line
    if frame := _FRAME.match(line):
        return f"{frame[1]}{frame[2]}\n{' ' * (len(frame[1]) + 2)}{frame[3]}"
    is_command = line.lstrip().startswith(_COMMAND)
    margin = match[0] if (match := _MARGIN.match(line)) else ""
    hang = len(margin) + (0 if margin.strip() else 2)
    unbroken = r"--\w+ |'.*?'|\".*?\"" if is_command else r"--only "
    lines = textwrap.wrap(
        re.sub(unbroken, lambda match: match[0].replace(" ", "\0"), line),
        width - len(" \\") if is_command else width,
        subsequent_indent=" " * hang,
        break_long_words=False,
        break_on_hyphens=False,
    )
    # A long word gives up its indentation before the terminal has to break it.
    lines = [part[-width:] if part[:-width].isspace() else part for part in lines]
    if is_command and sys.platform == "win32":
        # Its two shells continue a line in different ways, so the terminal breaks it, at blanks.
        return "".join(part.ljust(width) for part in lines).rstrip().replace("\0", " ")
    return (" \\\n" if is_command else "\n").join(lines).replace("\0", " ")


def line(result: Result) -> str:
    """Return the line of a check, and for a failure the reason in short."""
    score = "-" if result.status in ("teacher", "unjudged") else number(result.score)
    points = f"{score}/{number(result.test.points)}"
    tag = "ok" if result.status == "unsteady" else TAGS[words.tone(result)]
    note = words.progress(result) if result.status in ("passed", "failed") else words.status(result)
    lines = [f"{tag:<4} {points:>6}  {result.test.name}" + (note and f" ({note})")]
    if result.status in LOST:
        lines.append(f"Expected: {words.shorten(result.expected)}")
        lines.append(f"Seen: {words.gist(result)}")
    return plain(f"\n{'':15}".join(lines))


def terminal(
    lab: LabResult, most: int | None = None, command: str = "", above: Result | None = None
) -> str:
    """Return the closing report of one lab. The points and the next step come last.

    Args:
        most: explain at most so many failures, and briefly, the largest cause first.
        command: how the commands that repeat a failure begin, if with more than the lab.
        above: a failure whose `explanation` has been printed already, and is only referred to.
    """
    fault = f"No check was run:\n{indent(lab.fault, '    ')}"
    blocks = [fault] if lab.fault else _details(lab, most, command, above)
    if most is None and (rules := words.tried_rules(lab)):
        blocks.insert(0, rules)
    taken = re.sub(r" \(by [^()]*\)", "", lab.found)  # the user has named the folder
    lines = [f"Taken for this lab: {taken}", *(f"Note: {note}" for note in lab.notes)]
    lines += [f"Remark (costs no points): {remark}" for remark in words.remarks(lab)]
    if later := [result.test.points for result in lab.results if result.status == "teacher"]:
        tests = words.counted(len(later), "more check")
        lines.append(f"Run by the teacher: {tests}, for {number(sum(later))} points")
    python = lab.python and f", Python {lab.python}"
    lines += filter(None, [words.capped(lab)])
    seed = "" if lab.seed is None else f" (seed {lab.seed}{python})"
    lines.append(words.headline(lab, lab.score, lab.judged) + seed)
    if step := words.first_step(lab):
        lines.append(f"First thing to do: {step}.")
    return plain("\n" + "\n\n".join([*blocks, "\n".join(lines)]))


def explanation(lab: LabResult, alike: list[Result], brief: bool, command: str) -> str:
    """Return all about one failure, down to the command that repeats it."""
    test, text = alike[0].test, words.explain_once(alike, brief)
    if again := words.to_repeat(lab, alike[0], command):
        text += f"\nRepeat it:\n  {again}"
    return plain(f"{test.name} ({test.test})\n{indent(text, '    ')}")


def lead_in(result: Result, is_explained: bool) -> str:
    """Return enough of a failure to read its lines by: they come some seconds after its steps."""
    steps = result.steps or result.tried
    lines = [f"{'traced':13}{result.test.name}"]
    lines.append(f"Expected: {words.shorten(result.expected)}")
    if not is_explained:
        lines.append(f"Seen: {words.gist(result)}")
        lines += [f"Step {len(steps)} was: {words.shorten(step)}" for step in steps[-1:]]
    return plain(f"\n{'':15}".join(lines))


def _details(lab: LabResult, most: int | None, command: str, above: Result | None) -> list[str]:
    """Return a block for each failure; checks that end in the same gap of a starter share one."""
    due = groups = words.to_explain(lab)
    if most and sum(map(len, groups)) > most and words.is_unfinished(lab):
        due = [group for group in groups if group[0].test.milestone == groups[0][0].test.milestone]
    blocks: list[str] = []
    shown = []
    for alike in due[:most]:
        if most and "\n".join(blocks).count("\n") > _ENOUGH:
            break
        if above and above in alike:
            blocks.append(f'"{above.test.name}" is explained above.{words.same_gap(alike)}')
        else:
            blocks.append(explanation(lab, alike, bool(most), command))
        if own := words.lines_of(alike[0], bool(most)):
            blocks.append(indent(own, "    "))
        shown.append(alike)
    if left := sum(map(len, groups)) - sum(map(len, shown)):
        blocks.append(f"For the details of {left} more, add --verbose, or --only NAME for one.")
    return blocks
