"""Parse a student's Python file, which may be a broken draft or a large table of data."""

import ast
import contextlib
import warnings

# A tree takes about 100 times the memory of its source.
MAX_PARSED = 200_000  # bytes
# What Python raises for a file that it cannot read. The last two mean code that is too deep.
UNPARSABLE = SyntaxError, ValueError, LookupError, RecursionError, MemoryError
_NAME = "<submission>"

# What Python warns of in a student's source, such as "\d", is no message of ours.
warnings.filterwarnings("ignore", category=SyntaxWarning, module=_NAME)


def parse(code: bytes | str) -> ast.Module:
    """Return the tree of a source of any size, or raise one of UNPARSABLE."""
    return ast.parse(code, _NAME)


def tree_of(code: bytes | str) -> ast.Module:
    """Return the tree of a source; an empty one if the source is too large or cannot be parsed."""
    if len(code) <= MAX_PARSED:
        with contextlib.suppress(*UNPARSABLE):
            return parse(code)
    return ast.Module([], [])
