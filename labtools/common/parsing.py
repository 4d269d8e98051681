"""Parse a student's Python file, which may be a broken draft or a large table of data."""

import ast
import contextlib

# A tree takes about 100 times the memory of its source.
MAX_PARSED = 200_000  # bytes
# What Python raises for a file that it cannot read. The last two mean code that is too deep.
UNPARSABLE = SyntaxError, ValueError, LookupError, RecursionError, MemoryError


def tree_of(code: bytes | str) -> ast.Module:
    """Return the tree of a source; an empty one if the source is too large or cannot be parsed."""
    if len(code) <= MAX_PARSED:
        with contextlib.suppress(*UNPARSABLE):
            return ast.parse(code)
    return ast.Module([], [])
