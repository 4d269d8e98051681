"""Count what the checks have tested: each step, wait, comparison and passed row.

The count shows whether `relying_on` has left out a whole test case, or only its last steps. It is
global, because `require` has no scene, and a judge runs only one test case at a time.
"""

import contextlib
from collections.abc import Iterator

_count = 0


def count() -> int:
    return _count


def add() -> None:
    global _count
    _count += 1


@contextlib.contextmanager
def uncounted() -> Iterator[None]:
    """Leave out what a `with` block tests, since that only prepares a test case."""
    global _count
    before = _count
    try:
        yield
    finally:
        _count = before
