"""Names for the rows of a scenario's tables, by which a later run finds those that have failed."""

import contextlib
from collections import Counter
from collections.abc import Iterable, Iterator

from labtools.harness.verdicts import Failed


class RowPaths:
    """The path "3." is the third row, and "3.2." the second row of a table within that row.

    A row's values would be no name for it, since they may come from the seed.

    Attributes:
        chosen: the only rows that a preview takes of their table; see engine/failed_first.py.
    """

    def __init__(self) -> None:
        self.chosen: list[str] = []
        self.failed: list[str] = []
        self._current = ""
        self._counts: Counter[str] = Counter()  # of the rows so far, by the row that they are in

    def clear(self) -> None:
        """Forget the rows so far, as a scenario begins."""
        self.failed = []
        self._counts.clear()

    def name[Row](self, rows: Iterable[Row]) -> dict[str, Row]:
        """Return a table's rows by their paths. The numbers go on from the table before."""
        table = {}
        for row in rows:
            self._counts[self._current] += 1
            table[f"{self._current}{self._counts[self._current]}."] = row
        return table

    def choose[Row](self, table: dict[str, Row]) -> dict[str, Row]:
        """Return the rows of a table that are chosen, or have a chosen row within them."""
        return {path: row for path, row in table.items() if _has_any(path, self.chosen)}

    @contextlib.contextmanager
    def taking(self, path: str) -> Iterator[None]:
        """Mark the steps of a row, and note it if they fail."""
        outer = self._current
        self._current = path
        try:
            yield
        except Failed:
            if not _has_any(path, self.failed):
                self.failed.append(path)
            raise
        finally:
            self._current = outer


def _has_any(path: str, others: list[str]) -> bool:
    """Tell whether one of the other paths is this row, or is within it."""
    return any(other.startswith(path) for other in others)
