"""The values in the order of their keys, so that a listing finds those of its prefix at once.

In a single sorted list, each new key would move half of all others. So the list is cut into short
runs, like the leaves of a B-tree.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Mapping

_RUN = 256  # keys in a new run; one of twice as many is split


class Ordered:
    """Keys and their values, sorted."""

    def __init__(self, values: Mapping[str, str]):
        keys = sorted(values)
        self._runs: list[tuple[list[str], list[str]]] = []  # the keys of each, and their values
        for start in range(0, max(len(keys), 1), _RUN):  # Without keys there is one empty run.
            run = keys[start : start + _RUN]
            self._runs.append((run, [values[key] for key in run]))
        self._borders = keys[_RUN::_RUN]  # the lowest key that each run but the first may have

    def set(self, key: str, value: str) -> None:
        run = bisect_right(self._borders, key)
        keys, values = self._runs[run]
        at = bisect_left(keys, key)
        if at < len(keys) and keys[at] == key:
            values[at] = value
            return
        keys.insert(at, key)
        values.insert(at, value)
        if len(keys) == 2 * _RUN:
            self._borders.insert(run, keys[_RUN])
            lower = keys[:_RUN], values[:_RUN]
            upper = keys[_RUN:], values[_RUN:]
            self._runs[run : run + 1] = [lower, upper]

    def delete(self, key: str) -> None:
        """Remove a key, which must be there."""
        run = bisect_right(self._borders, key)
        keys, values = self._runs[run]
        at = bisect_left(keys, key)
        del keys[at]
        del values[at]
        if run and not keys:
            del self._runs[run]
            del self._borders[run - 1]

    def copy(self, prefix: str) -> tuple[list[str], list[str]]:
        """Return the keys that begin with a prefix, and their values."""

        def find(keys: list[str]) -> slice:
            end = bisect_right(keys, prefix, key=lambda key: key[: len(prefix)])
            return slice(bisect_left(keys, prefix), end)

        found_keys = []
        found_values = []
        borders = find(self._borders)
        for keys, values in self._runs[borders.start : borders.stop + 1]:
            found = find(keys)
            found_keys += keys[found]
            found_values += values[found]
        return found_keys, found_values
