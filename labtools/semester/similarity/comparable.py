"""Which parts of a source the similarity report compares."""

import ast
import re
import warnings
from collections.abc import Iterator

from labtools.common.parsing import UNPARSABLE, parse, tree_of

Sources = dict[str, str]  # by the name of the file
_BEFORE_ANNOTATION = re.compile(rb"(?::|->)\s*\Z")


def lines_of(source: str) -> list[str]:
    """Return the lines as Python counts them; `splitlines` would also break at a form feed."""
    return re.split(r"\r\n?|\n", source.rstrip("\r\n"))


def reformatted(source: str) -> str:
    """Return a source as Python itself would write it, or unchanged if it cannot be parsed."""
    try:
        return ast.unparse(parse(source))
    except UNPARSABLE:
        return source


def bare_code(source: str) -> str:
    """Return a source with blanks for its annotations and docstrings, and each line in its place.

    A source that is too large, or that Python cannot parse, keeps them.
    """
    lines = lines_of(source)
    text = "\n".join(lines)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # such as for a student's invalid escape sequences
        tree = tree_of(text)
    code = bytearray(text.encode())  # The columns of `ast` count bytes.
    starts = [0]  # of the lines
    for line in lines:
        starts.append(starts[-1] + len(line.encode()) + 1)
    for node in _without_effect(tree):
        line_start = starts[node.lineno - 1]
        first = line_start + node.col_offset
        end = starts[(node.end_lineno or node.lineno) - 1] + (node.end_col_offset or 0)
        sign = _BEFORE_ANNOTATION.search(code, line_start, first)
        if sign and isinstance(node, ast.expr):
            first = sign.start()
        code[first:end] = re.sub(rb"[^\n]", b" ", code[first:end])
    return code.decode()


def _without_effect(tree: ast.Module) -> Iterator[ast.expr | ast.stmt]:
    """Yield the annotations, and the statements that are only a constant such as a docstring."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            yield node
        elif isinstance(node, ast.AnnAssign):
            yield node.annotation if node.value else node
        elif isinstance(node, ast.arg) and node.annotation:
            yield node.annotation
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.returns:
            yield node.returns
