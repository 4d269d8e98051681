"""The report on a terminal: one failure on one screen, or all of them in full."""

import math
import re
import shutil
import sys
import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from textwrap import indent
from typing import Any

from labtools.common.words import counted, number, plain
from labtools.datatypes.examples import FailedExample
from labtools.datatypes.failures import Excerpt, Kind
from labtools.datatypes.jobs import GATE, WALK
from labtools.datatypes.results import BUSY, LOST, LabResult, Result
from labtools.grading.reports import examples as example_texts
from labtools.grading.reports import words

TAGS = {"good": "ok", "bad": "FAIL", "odd": "--"}
_USUAL_SCREEN = 100, 40  # columns and rows, for output that is piped
_COMMAND = re.compile(r"(\S[\w ]*: )?(labs|python -m labtools) (?:check|simulate) ")
# The hanging indent of a wrapped line: its indentation, a label, a step's number.
_MARGIN = re.compile(r"(.{0,13}  (?=\S))?(> ?)?(\d+\. |Expected: |Seen: +|Rule: )?")


def columns() -> int:
    """Return how many characters fit in a line of the terminal."""
    return max(shutil.get_terminal_size().columns, 20)


def wrap(text: str, width: int | None = None) -> str:
    """Break the lines of a text at blanks, so that the terminal breaks none inside a word."""
    return "\n".join(_wrapped(line.expandtabs(), width or columns()) for line in text.split("\n"))


def _wrapped(line: str, width: int) -> str:
    if len(line) <= width:
        return line
    command = _COMMAND.match(line.lstrip())
    if command and command[1]:  # A command is easier to copy from a line of its own.
        label = command[1].rstrip()
        _, _, rest = line.partition(": ")
        return f"{label}\n{_wrapped('  ' + rest, width)}"
    start = _MARGIN.match(line)
    margin = start[0] if start else ""
    hang = len(margin) if margin.strip() else len(margin) + 2
    unbroken = r"--\w+ |'.*?'|\".*?\"" if command else r"--only "
    protected = re.sub(unbroken, lambda match: match[0].replace(" ", "\0"), line)
    lines = textwrap.wrap(
        protected,
        width - len(" \\") if command else width,
        subsequent_indent=" " * hang,
        break_long_words=False,
        break_on_hyphens=False,
    )
    # A long word gives up its indentation before the terminal has to break it.
    lines = [part[-width:] if part[:-width].isspace() else part for part in lines]
    if command and sys.platform == "win32":
        # Its two shells continue a line in different ways, so the terminal breaks it, at blanks.
        return "".join(part.ljust(width) for part in lines).rstrip().replace("\0", " ")
    line_break = " \\\n" if command else "\n"
    return line_break.join(lines).replace("\0", " ")


def line(result: Result) -> str:
    """Return the row of a check in a list of all."""
    score = "-" if result.status in ("teacher", "unjudged") else number(result.score)
    points = f"{score}/{number(result.test.points)}"
    tag = "ok" if result.status == "unsteady" else TAGS[words.tone(result)]
    note = words.progress(result) if result.status in ("passed", "failed") else words.status(result)
    row = f"{tag:<4} {points:>6}  {result.test.name}"
    return plain(f"{row} ({note})" if note else row)


def terminal(
    lab: LabResult,
    most: int | None = None,
    command: str = "",
    *,
    are_listed: bool = False,
    scope: str = "",
    open_gap: str = "",
    reading: str = "",
    examples: Sequence[FailedExample] = (),
    rows_below: int = 0,
) -> str:
    """Return the closing report of one lab. The mark and one command come last.

    Args:
        most: explain only so many failures, and briefly; the others get a row each.
        command: the start of a command that repeats a failure (default: `labs check` and the lab).
        are_listed: the `line` of each check has been printed already.
        scope: words that follow the points, if these are not of the whole lab.
        open_gap: a sentence on a gap of the starter that no check has reported.
        reading: a sentence on where to read more about a failure.
        examples: those that have failed. The last screen begins with the first of them.
        rows_below: how many rows the caller prints after the report.
    """
    brief = bool(most)
    groups = [[lab.gate]] if lab.gate else words.to_explain(lab)
    shown = [alike[0] for alike in groups[:most]]
    others = _others(lab, shown) if brief and not are_listed and not lab.fault else []
    rest = "\n".join([*others, *_notes_and_remarks(lab, shown, brief and bool(shown))])
    closing = _closing(lab, shown if brief else [], command, scope, [open_gap, reading])
    if lab.fault and not (brief and lab.gate):
        code = (words.lines_of(result) for result in shown)
        blocks = [f"No check was run:\n{indent(lab.fault, '    ')}", *code]
    elif brief:
        blocks = [_one_screen(examples, shown, closing, rows_below)]
    else:
        blocks = [words.tried_rules(lab), *(_in_full(lab, alike, command) for alike in groups)]
    is_in_full = not brief or bool(lab.fault and not lab.gate)
    lead = next(example_texts.longest_first(examples)) if is_in_full else ""
    text = _joined(lead, *blocks, rest, closing)
    if _fits(text, rows_below):
        return text
    if not is_in_full:  # The list goes first, or it would push the explanation off the screen.
        return _joined(rest, *blocks, closing)
    # The details have pushed the verdict off the screen, so it comes again.
    verdict = [result for result in shown[:1] if result.status in LOST]
    in_short = _one_screen(examples, verdict, closing, rows_below + 1)
    return _joined(*blocks, rest, in_short and f"In short:\n{in_short}", closing)


def _notes_and_remarks(lab: LabResult, shown: list[Result], are_cut: bool) -> list[str]:
    """Return a row for each note and remark. The walk's finding is one, unless it is `shown`."""
    rows = [f"Note: {note}" for note in lab.notes]
    for remark in words.remarks(lab, with_finding=not _is_among(lab.finding, shown)):
        text = words.shorten(remark) if are_cut else remark
        rows.append(f"Remark (costs no points): {text}")
    return rows


def _is_among(result: Result | None, results: list[Result]) -> bool:
    """Tell whether a list has this very result, and not just an equal one."""
    return any(other is result for other in results)


def height(text: str) -> int:
    """Return how many rows of the terminal a text takes."""
    width = columns()
    # The terminal breaks what `wrap` cannot, such as a long word.
    return sum(max(math.ceil(len(row) / width), 1) for row in wrap(text).splitlines())


def _fits(text: str, rows_below: int) -> bool:
    """Tell whether a text fits on the screen, together with the shell's next prompt."""
    return height(text) + rows_below < shutil.get_terminal_size(_USUAL_SCREEN).lines


def so_far(
    lab: LabResult | None,
    first: Result | None,
    is_final: bool,
    examples: Sequence[FailedExample] = (),
) -> list[str]:
    """Return the rows that show a run, at most a screen: its first failure, and its progress."""
    rows = [_one_screen(examples, [], "", 2), ""] if examples else []
    progress = "Starting your programs ..."
    if first:
        shown = _with(first, untraced="running" if first.failure.untraced else "")
        rows += [_fitted(_beside(examples, shown), is_final, sum(map(height, rows)) + 3), ""]
    if lab:
        judged = [result for result in lab.results if result.status != "unjudged"]
        ended = replace(lab, results=judged)
        rows += _others(ended, [first] if first else [])
        progress = f"{_tally(ended)}, {len(lab.results) - len(judged)} to go ..."
    room = max(shutil.get_terminal_size().lines - 2, 0)
    wrapped = [part for row in rows for part in wrap(row).split("\n")]
    return [*wrapped[:room], progress]


def _fitted(result: Result, is_final: bool, other_rows: int) -> str:
    """Explain a failure briefly, with as much of its code as fits on the screen."""
    for shorter, is_tight in _with_less_code(result):
        text = _explanation(shorter, brief=True, is_final=is_final, is_tight=is_tight)
        if _fits(text, other_rows):
            break
    return text


def _joined(*blocks: str) -> str:
    return plain("\n\n".join(filter(None, blocks)))


def _explanation(result: Result, brief: bool, is_final: bool = True, is_tight: bool = False) -> str:
    """Return all about one failure: its rule, its steps, and the student's code."""
    heading = _heading(result, is_final)
    told = indent(words.explain(result, brief), " " * 2)
    code = indent(words.lines_of(result, brief, is_tight, columns() - 2), " " * 2)
    return _joined(f"{heading}\n{told}", code)


def _one_screen(
    examples: Sequence[FailedExample], shown: list[Result], closing: str, rows_below: int
) -> str:
    """Explain an example and failures briefly, and leave out what does not fit above `closing`."""
    shown = [_beside(examples, result) for result in shown]
    earlier = [_explanation(result, brief=True) for result in shown[:-1]]
    for lead, explanation in _cuts(examples, shown[-1] if shown else None):
        text = _joined(lead, *earlier, explanation)
        if _fits(_joined(text, closing), rows_below):
            break
    return text


def _cuts(examples: Sequence[FailedExample], result: Result | None) -> Iterator[tuple[str, str]]:
    """Yield the texts of an example and a failure, each time with one more thing left out.

    In this order: the failure's picture and its lines; the example's docstring and the lines that
    have not run; the failure's steps; the middle of the function; the stack trace; all but the
    failure's heading.
    """
    lead = next(example_texts.longest_first(examples))
    explanation = ""
    if result:
        for shorter, is_tight in _with_less_code(result):
            explanation = _explanation(shorter, brief=True, is_tight=is_tight)
            yield lead, explanation
        result = shorter
    for lead in example_texts.longest_first(examples):
        yield lead, explanation
    if result:
        result = _without_steps(result)
        explanation = _explanation(result, brief=True)
        yield lead, explanation
    for lead in example_texts.with_fewer_lines(examples):
        yield lead, explanation
    if result:  # These are the last resorts, for a small screen.
        yield lead, _explanation(_with(result, stacks=[]), brief=True)
        if examples:
            yield lead, _heading(result)


def _without_steps(result: Result) -> Result:
    return replace(_with(result, steps=[]), tried=[], picture={})


def _with_less_code(result: Result) -> Iterator[tuple[Result, bool]]:
    """Yield ever shorter forms of a failure, each with whether to print its lines tightly."""
    yield result, False
    yield result, True
    picture = {} if result.failure.code else result.picture
    for code in _ever_less(result.failure.code):
        yield replace(_with(result, code=code), picture=picture), True


def _ever_less(code: list[Excerpt]) -> Iterator[list[Excerpt]]:
    """Drop lines by their ranks, then the last excerpts, and then the first one's upper lines."""
    ranks = {rank for excerpt in code for rank in excerpt.ranks.values()}
    for worst in sorted(ranks, reverse=True):
        code = [_up_to_rank(excerpt, worst) for excerpt in code]
        yield code
    for count in range(len(code), 0, -1):
        yield code[:count]
    for excerpt in code[:1]:
        for count in range(1, len(excerpt.few)):
            yield [replace(excerpt, few=excerpt.few[count:])]
    yield []


def _up_to_rank(excerpt: Excerpt, worst: int) -> Excerpt:
    few = [number for number in excerpt.few if excerpt.ranks.get(number, 0) <= worst]
    return replace(excerpt, few=few)


def _beside(examples: Sequence[FailedExample], result: Result) -> Result:
    """Leave out a failure's code if it leads to the function that the first example shows."""
    if not examples:
        return result
    example = examples[0]
    failure = result.failure
    if failure.error and failure.error not in example.seen:  # The example has not met it.
        return result
    is_traced = any(
        excerpt.file == example.file and 0 <= example.line - excerpt.first < len(excerpt.text)
        for excerpt in failure.code
    )
    is_on_a_stack = any(f" in {example.name} " in row for row in failure.stacks)
    return _with(result, code=[], stacks=[]) if is_traced or is_on_a_stack else result


def _with(result: Result, **fields: Any) -> Result:
    """Return a result whose failure has these fields instead."""
    return replace(result, failure=replace(result.failure, **fields))


def _in_full(lab: LabResult, alike: list[Result], command: str) -> str:
    text = _explanation(alike[0], brief=False) + words.same_gap(alike)
    again = words.to_repeat(lab, alike[0], command)
    return f"{text}\nRepeat it: {again}" if again else text


def _heading(result: Result, is_final: bool = True) -> str:
    test = result.test
    points = "" if test.test in (GATE, WALK) else counted(test.points, "point")
    facts = ", ".join(filter(None, [test.requirement, points]))
    progress = words.progress(result)
    if is_final and progress:  # One try knows only its own test cases.
        facts = f"{facts}; {progress}"
    if result.status not in LOST:
        tag = "--"
    elif is_final:
        tag = "FAIL"
    else:
        tag = "FAIL?"
    heading = f"{tag:<5} {test.name}"
    return f"{heading} ({facts})" if facts else heading


def _others(lab: LabResult, shown: list[Result]) -> list[str]:
    """Return a row for each further failure. Checks that end for one reason share a row."""
    rest = [result for result in words.by_urgency(lab) if not _is_among(result, shown)]
    lost = [result for result in rest if result.status in LOST]
    rows = [_heading(result) for result in lost if result.failure.kind != Kind.GAP]
    if gaps := len(lost) - len(rows):
        rows.append(f"FAIL  {counted(gaps, 'more check')}, at a TODO of the starter")
    reasons = Counter(words.shorten(result.seen) for result in rest if result.status == "unjudged")
    for why, count in reasons.items():
        rows.append(f"--    {counted(count, 'check')} not judged: {why}")
    if excused := sum(bool(result.excused_by) for result in lab.results):
        why = "a failure above is in the way, and costs points only once"
        rows.append(f"--    {counted(excused, 'check')} excused: {why}")
    return rows


def _tally(lab: LabResult) -> str:
    """Return how many checks have each kind of result."""
    count = Counter(result.status for result in lab.results)
    passed = count["passed"] + count["unsteady"]
    failed = count["failed"] + count["unsafe"]
    excused = count["excused"]
    parts = ["1 check passes" if passed == 1 else f"{passed} checks pass"]
    if count["unsteady"]:
        parts.append(f"{count['unsteady']} of them only on a retry")
    if failed:
        parts.append("1 fails" if failed == 1 else f"{failed} fail")
    if excused:
        parts.append("1 is excused" if excused == 1 else f"{excused} are excused")
    return ", ".join(parts)


def _closing(
    lab: LabResult, shown: list[Result], command: str, scope: str, hints: list[str]
) -> str:
    """Return the mark, with the command that tells more of a failure that is `shown` briefly."""
    again = words.to_repeat(lab, shown[0], command) if shown else ""
    lines = []
    if lab.fault or not again:
        taken = re.sub(r" \(by [^()]*\)", "", lab.found)  # the user has named the folder
        seed = "" if lab.seed is None else f"; seed {lab.seed}"
        python = f"; Python {lab.python}" if lab.python else ""
        lines.append(f"Checked: {taken}{seed}{python}")
    later = [result.test.points for result in lab.results if result.status == "teacher"]
    if later:
        tests = counted(len(later), "more check")
        lines.append(f"Run by the teacher: {tests}, for {number(sum(later))} points")
    checks = "no check was run" if lab.fault else _tally(lab)
    lines.append(f"{words.headline(lab, lab.score, lab.judged, scope)}; {checks}.")
    if cap := words.capped(lab, is_in_progress=True):
        lines.append(cap)
    if words.lost_under_load(lab):
        lines.append(BUSY)
    step = words.advice(lab) if again else words.first_step(lab)
    if step:
        lines.append(f"First thing to do: {step}.")
    lines += filter(None, hints)
    if again:
        lines.append(f"All steps and lines: {again}")
    return "\n".join(lines)
