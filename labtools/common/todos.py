"""Find the gaps of a starter that a student has not filled yet."""

import re
from collections.abc import Iterator
from typing import NamedTuple

__all__ = ["OPEN_TODO", "OpenGap", "open_gaps"]

# Many students keep the comment of a gap that they have filled, so the next line decides.
# A gap that begins with "if you like" may stay as it is.
OPEN_TODO = re.compile(
    r"# TODO milestone (?P<milestone>\d)(?!: if you like).*\n"
    r"\s*(?P<statement>raise NotImplementedError|pass\b|return( False)?\n)"
)


class OpenGap(NamedTuple):
    milestone: int
    comment_line: int
    statement_line: int  # of the statement that stands for the missing code


def open_gaps(source: str) -> Iterator[OpenGap]:
    for gap in OPEN_TODO.finditer(source):
        comment_line = source.count("\n", 0, gap.start()) + 1
        statement_line = source.count("\n", 0, gap.start("statement")) + 1
        yield OpenGap(int(gap["milestone"]), comment_line, statement_line)
