"""A step edits stored JSON in place, from one format to the next."""

from collections.abc import Callable
from typing import Any

Stored = dict[str, Any]
Steps = dict[int, Callable[[Stored], None]]  # by the format from which each one starts


def apply(steps: Steps, stored: Stored, format_number: int) -> None:
    """Bring data of this format up to today's."""
    for start in sorted(steps):
        if start >= format_number:
            steps[start](stored)
