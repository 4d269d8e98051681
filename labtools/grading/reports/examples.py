"""The text on a student's failed examples: the first of them, with the lines of its function."""

from collections.abc import Iterator, Sequence
from textwrap import dedent, indent

from labtools.common.words import plain
from labtools.grading.common.examples import FailedExample
from labtools.grading.reports import words

__all__ = ["heading", "longest_first"]

_MAX_TEXT = 7  # lines of the docstring
_MAX_RESULT = 3  # lines
_MIN_CODE = 4  # lines of a function that is cut


def heading(example: FailedExample) -> str:
    which = f"An example of {example.name}()" if example.name else "An example"
    return plain(f"{which} fails, at {example.file}:{example.line}")


def longest_first(examples: Sequence[FailedExample]) -> Iterator[str]:
    """Yield the text with the whole function, with the lines that ran, and then with ever fewer."""
    if not examples:
        yield ""
        return
    code = [row for row in examples[0].code if row[1].strip()]
    whole = {number: line for number, line, _ in code}
    yield _text(examples, whole)
    ran = [number for number, _, has_run in code if has_run]
    for count in range(len(ran), min(len(ran), _MIN_CODE) - 1, -1):
        yield _text(examples, {number: whole[number] for number in ran[:count]}, is_whole=False)


def _text(examples: Sequence[FailedExample], code: dict[int, str], is_whole: bool = True) -> str:
    first, *others = examples
    rows = [f"  {line}" for line in first.text[-_MAX_TEXT:]]
    rows.append(f"   Expected: {_result(first.expected)}")
    rows.append(f"   Seen:     {_result(first.seen)}")
    if code:
        rows.append("The function:" if is_whole else "Of its lines, it ran:")
        lines = dedent("\n".join(code.values())).split("\n")
        rows += [f"{number:5}  {line}" for number, line in zip(code, lines, strict=True)]
    if others:
        places = (f"{other.name}()" if other.name else other.file for other in others)
        rows.append(f"Examples also fail in {', '.join(places)}.")
    rows.append("An example costs no points. If it does not fit your design, edit or delete it.")
    body = indent("\n".join(rows), " " * 2)
    return plain(f"{heading(first)}:\n{body}")


def _result(text: str) -> str:
    lines = [words.shorten(line) for line in text.split("\n")[-_MAX_RESULT:]]
    return f"\n{' ' * 13}".join(lines) or "nothing"
