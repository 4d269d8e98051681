"""Put the new names into the text of a file."""

import ast
import io
import re
from itertools import accumulate

from tests.support.renaming.files import SourceFile
from tests.support.renaming.syntax import NamedNode, Use

__all__ = ["renamed_text"]


def renamed_text(file: SourceFile, uses: list[Use], new_names: dict[str, str]) -> str:
    """Return the text with a new name at each of the uses that are in this file.

    Raises:
        ValueError: if a name is not where its node is. Before Python 3.12, that happens inside
            an f-string of several lines.
    """
    locator = _Locator(file)
    nodes = set(file.nodes)
    characters = list(file.text)
    for use in uses:
        if use.node in nodes and use.name in new_names:
            start = locator.start_of(use)
            characters[start : start + len(use.name)] = new_names[use.name]
    return "".join(characters)


class _Locator:
    """Turns the positions in a syntax tree into offsets in the text."""

    def __init__(self, file: SourceFile) -> None:
        self._file = file
        self._lines = io.StringIO(file.text, newline="").readlines()
        self._line_starts = list(accumulate(map(len, self._lines), initial=0))

    def start_of(self, use: Use) -> int:
        """Return where the name begins: it is the first or the last of its spelling in the node."""
        start, end = self._span(use.node)
        if isinstance(use.node, ast.ExceptHandler) and use.node.type:
            _, start = self._span(use.node.type)
        matches = list(re.finditer(rf"\b{use.name}\b", self._file.text[start:end]))
        if not matches:
            raise ValueError(f"{self._file.path}:{use.node.lineno}: cannot locate `{use.name}`")
        found = matches[-1] if isinstance(use.node, ast.Attribute) else matches[0]
        return start + found.start()

    def _span(self, node: NamedNode) -> tuple[int, int]:
        assert node.end_lineno is not None and node.end_col_offset is not None
        start = self._offset(node.lineno, node.col_offset)
        end = self._offset(node.end_lineno, node.end_col_offset)
        return start, end

    def _offset(self, line_number: int, byte_column: int) -> int:
        line = self._lines[line_number - 1]
        before = line.encode()[:byte_column].decode()
        return self._line_starts[line_number - 1] + len(before)
