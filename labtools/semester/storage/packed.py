"""Recorded results that keep their evidence compressed in memory until it is asked for.

Steps, output and traces are most of a record, and a run looks at few of them. As Python objects,
those of a large class would take several hundred megabytes.
"""

import dataclasses
import functools
import pickle
import zlib
from typing import Any

from labtools.datatypes.results import Result

_EVIDENCE = "tried", "trace", "picture", "failure", "scenarios", "lost_cases"


class PackedResult(Result):
    """A result whose evidence must not be changed in place: use `dataclasses.replace`."""

    _packed: bytes

    def __getattr__(self, name: str) -> Any:
        if name not in _EVIDENCE:
            raise AttributeError(name)
        return _unpacked(self._packed)[name]

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Result):
            return NotImplemented
        names = (field.name for field in dataclasses.fields(Result))
        return all(getattr(self, name) == getattr(other, name) for name in names)


def pack(result: Result) -> Result:
    """Return an equal result that takes less memory."""
    packed = object.__new__(PackedResult)
    evidence = {}
    for name, value in vars(result).items():
        if name in _EVIDENCE:
            evidence[name] = value
        else:
            setattr(packed, name, value)
    packed._packed = zlib.compress(pickle.dumps(evidence), level=1)
    return packed


@functools.lru_cache(maxsize=256)  # about the checks of one student
def _unpacked(packed: bytes) -> dict[str, Any]:
    return pickle.loads(zlib.decompress(packed))  # Only `pack` makes these bytes, never a file.
