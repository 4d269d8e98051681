"""Find the gaps of a starter that a student has not filled yet."""

import re

__all__ = ["OPEN_TODO"]

# Many students keep the comment of a gap that they have filled, so the next line decides.
OPEN_TODO = re.compile(
    r"# TODO milestone (?P<milestone>\d).*\n"
    r"\s*(?P<statement>raise NotImplementedError|pass\b|return( False)?\n)"
)
