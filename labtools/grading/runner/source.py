"""A student's source files, and the statement on each of their lines."""

import ast
import functools
from collections.abc import Collection
from importlib.util import decode_source
from pathlib import Path

from labtools.common.parsing import UNPARSABLE, tree_of
from labtools.datatypes.files import sources
from labtools.slicing.statements import Statement, describe


class Sources:
    """The student's Python files in a folder. Those in `given` are the teacher's."""

    def __init__(self, folder: Path, given: Collection[str] = ()) -> None:
        # All files are read now, before a program can put a link in the place of one.
        self.files: dict[str, bytes] = {}
        for path in sources(folder):
            if not any(map(path.match, given)):
                self.files[path.relative_to(folder).as_posix()] = path.read_bytes()
        self._of_file = functools.cache(self._analyse)

    def _analyse(self, file: str) -> dict[int, Statement]:
        return statements(self.files.get(file, b""), file)

    def at(self, file: str, number: int) -> Statement | None:
        return self._of_file(file).get(number)


def parse(code: bytes) -> tuple[ast.Module, list[str]]:
    """Return the tree of a file, as `tree_of` does, and its lines."""
    try:
        lines = decode_source(code).split("\n")
    except UNPARSABLE:
        lines = []
    return tree_of(code), lines


def breakpoints(path: Path) -> list[int]:
    """Return the numbers of the lines that call `breakpoint`."""
    code = path.read_bytes()
    if b"breakpoint" not in code:
        return []
    callees = (node.func for node in ast.walk(tree_of(code)) if isinstance(node, ast.Call))
    names = (callee for callee in callees if isinstance(callee, ast.Name))
    return sorted(name.lineno for name in names if name.id == "breakpoint")


def statements(code: bytes, file: str) -> dict[int, Statement]:
    """Return the statement of each line, apart from the heads of definitions."""
    tree, lines = parse(code)
    try:
        described = describe(tree, lines, file)
    except RecursionError:  # such as for a chain of a thousand `elif`
        return {}
    found: dict[int, Statement] = {}
    for statement in described.values():
        # In `if a: b`, the head stands for the whole line.
        head = found.get(statement.numbers[0])
        if head and head.function is statement.function:
            head.calls |= statement.calls
            head.names |= statement.names
        else:
            found |= dict.fromkeys(statement.numbers, statement)
    return found
