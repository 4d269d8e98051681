"""The text on a student's failed examples: the first of them, with the lines of its function."""

from collections.abc import Iterator, Sequence
from textwrap import dedent, indent

from labtools.common.words import cut, plain
from labtools.datatypes.examples import FailedExample
from labtools.grading.reports import words

__all__ = ["heading", "longest_first", "mention", "with_fewer_lines"]

_MAX_TEXT = 7  # lines of the docstring
_MIN_TEXT = 3
_MAX_RESULT = 3  # lines
_WIDTH = 200  # characters of a line of code
_MIN_CODE = 4  # lines of a function that is cut


def heading(example: FailedExample) -> str:
    which = f"An example of {example.name}()" if example.name else "An example"
    return plain(f"{which} fails, at {example.file}:{example.line}")


def mention(examples: Sequence[FailedExample]) -> str:
    """Return one line on examples that have failed in work that may well be right."""
    first, *others = map(_place, examples)
    if others:
        places = f"{first} and {len(others)} more"
        return f"Examples of {places} expect something else. To see them, add -v."
    return f"An example of {first} expects something else. To see it, add -v."


def _place(example: FailedExample) -> str:
    return f"{example.name}()" if example.name else example.file


def longest_first(examples: Sequence[FailedExample]) -> Iterator[str]:
    """Yield ever shorter texts. Each has all lines of the function that have run."""
    if not examples:
        yield ""
        return
    code = examples[0].code
    whole = {number: line for number, line, _ in code if line.strip()[:1] not in ("", "#")}
    listing = _numbered("The function:", whole)
    yield _text(examples, _MAX_TEXT, listing)
    yield _text(examples, _MIN_TEXT, listing)
    yield _text(examples, _MIN_TEXT, _lines_run(examples[0]))


def with_fewer_lines(examples: Sequence[FailedExample]) -> Iterator[str]:
    """Yield still shorter texts, which lack ever more lines in the middle of the function."""
    if not examples:
        return
    listing = _lines_run(examples[0])
    for count in range(len(listing) - 3, _MIN_CODE - 1, -1):
        head = listing[: 1 + count // 2]  # It begins with the title.
        tail = listing[count // 2 - count :]
        yield _text(examples, _MIN_TEXT, [*head, "  ...", *tail])


def _lines_run(example: FailedExample) -> list[str]:
    ran = {number: line for number, line, has_run in example.code if has_run}
    return _numbered("Of its lines, these have run:", ran)


def _numbered(title: str, code: dict[int, str]) -> list[str]:
    if not code:
        return []
    lines = [cut(line, _WIDTH) for line in dedent("\n".join(code.values())).split("\n")]
    return [title, *(f"{number:5}  {line}" for number, line in zip(code, lines, strict=True))]


def _text(examples: Sequence[FailedExample], text_rows: int, listing: list[str]) -> str:
    first, *others = examples
    rows = [f"  {line}" for line in first.text[-text_rows:]]
    rows.append(f"   Expected: {_result(first.expected)}")
    rows.append(f"   Seen:     {_result(first.seen)}")
    rows += listing
    if others:
        rows.append(f"Examples also fail in {', '.join(map(_place, others))}.")
    rows.append("Fix the function, or the example if your design differs.")
    body = indent("\n".join(rows), " " * 2)
    return plain(f"{heading(first)}:\n{body}")


def _result(text: str) -> str:
    lines = [words.shorten(line) for line in text.split("\n")[-_MAX_RESULT:]]
    return f"\n{' ' * 13}".join(lines) or "nothing"
