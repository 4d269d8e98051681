"""The student's own code behind a failure, as runner/leads.py has found it."""

import textwrap
from collections.abc import Iterator

from labtools.common.words import cut
from labtools.datatypes.failures import Excerpt, Failure
from labtools.slicing.statements import without_comment

_FRAMES = 12  # rows of stack traces in a brief text
_FRAMES_BESIDE_CODE = 4  # the same, if the text also shows code
WIDTH = 200  # characters of a line
_SHORTEST_COMMENT = 16  # characters that a comment with values keeps if it is cut
UNTRACED = {
    "no time": "Your lines are not shown: there was no time to trace this failure.",
    "not repeated": "Your lines are not shown: the failure did not come again in a traced run."
    " So it may come from timing, and not from the rule above. Repeat it before you edit anything.",
    "running": "Running it again, to trace your lines ...",
}


def title(excerpt: Excerpt) -> str:
    """Return what a function had to do with the wrong step."""
    if not excerpt.step:
        return excerpt.why or f"What {excerpt.file} ran"
    words = f"{excerpt.why}, in" if excerpt.why else f"What {excerpt.file} ran for"
    return f"{words} step {excerpt.step}"


def arguments(excerpt: Excerpt) -> str:
    """Return the comment on a function's title."""
    return f"with {excerpt.arguments}" if excerpt.arguments else ""


def other_step(failure: Failure) -> str:
    """Return a sentence on the values, if they do not belong to the steps that are listed."""
    has_values = any(excerpt.values or excerpt.arguments for excerpt in failure.code)
    if not (has_values and failure.traced_step):
        return ""
    return f"The values are from a second run, where that step was: {failure.traced_step}"


def stacks(failure: Failure, most: int | None = None) -> list[str]:
    """Return the rows of the stack traces; those of a crash end with its exception."""
    rows = failure.stacks[:most]
    if rows != failure.stacks and not rows[-1].startswith(" "):  # Only a heading would fit.
        rows.pop()
    return [*rows, f"    {failure.error}"] if rows and failure.error else rows


def as_text(failure: Failure, brief: bool, is_tight: bool, width: int) -> Iterator[str]:
    """Yield the stack traces, and then the lines that ran, function by function.

    Args:
        is_tight: neither the mark of a gap nor a value takes a row of its own.
        width: of the screen, which decides where the values stand.
    """
    most = _FRAMES_BESIDE_CODE if failure.code else _FRAMES
    # An exception's stack trace is never cut: it is short, and its last frame matters most.
    yield from stacks(failure, most if brief and not failure.error else None)
    if sentence := other_step(failure):
        yield cut(sentence, width) if is_tight else sentence
    for excerpt in failure.code:
        numbers = excerpt.few if brief else excerpt.lines
        if numbers:
            yield from _commented(f"{title(excerpt)}:", arguments(excerpt), is_tight, width)
            yield from _numbered(excerpt, numbers, is_tight, width)
    if failure.untraced:
        yield UNTRACED[failure.untraced]


def with_lines_between(excerpt: Excerpt, numbers: list[int]) -> list[int]:
    """Add each single line that ran between two of these: it takes no more room than a gap."""
    between = [number for number in excerpt.lines if {number - 1, number + 1} <= set(numbers)]
    return sorted({*numbers, *between})


def _numbered(excerpt: Excerpt, numbers: list[int], is_tight: bool, width: int) -> Iterator[str]:
    """Yield these lines of a function, and a mark wherever lines between them are left out."""
    if not is_tight:
        numbers = with_lines_between(excerpt, numbers)
    code = "\n".join(excerpt.text[number - excerpt.first] for number in numbers)
    for number, line in zip(numbers, textwrap.dedent(code).split("\n"), strict=True):
        follows_a_gap = number > numbers[0] and number - 1 not in numbers
        mark = "..." if follows_a_gap else ""
        if mark and not is_tight:
            yield f"{mark:>5}"
        margin = f"{mark:3}{number:4}" if is_tight else f"{number:5}"
        values = excerpt.values.get(number, "")
        shown = without_comment(line) if values else line
        yield from _commented(f"{margin}  {cut(shown, WIDTH)}", values, is_tight, width)


def _commented(row: str, comment: str, is_tight: bool, width: int) -> list[str]:
    """Put a comment at the end of a row. If it does not fit, put it below, or else cut it."""
    if not comment:
        return [row]
    whole = f"{row}  # {comment}"
    if len(whole) <= width:
        return [whole]
    if not is_tight:
        return [row, cut(f"{' ' * 11}# {comment}", width)]
    has_room = width - len(row) >= _SHORTEST_COMMENT
    return [cut(whole, width) if has_room else row]
