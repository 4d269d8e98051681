"""Invent meaningless names."""

import builtins
import keyword
import random
import re
from collections.abc import Iterator

__all__ = ["invent_names"]

_CONSONANTS = "bcdfghjklmnpqrstvwxz"
_RARE_LETTERS = "jqxz"
_ATTEMPTS = 1000


def invent_names(old_names: set[str], text: str) -> dict[str, str]:
    """Return for each old name a new one of the same length, which the text does not contain.

    A name is left out only if no new one is free, which can happen with single letters.
    """
    taken = {*re.findall(r"\w+", text), *keyword.kwlist, *dir(builtins)}
    new_names = {}
    for old in sorted(old_names):
        free = (name for name in _proposals(old) if name not in taken)
        if new := next(free, None):
            new_names[old] = new
            taken.add(new)
    return new_names


def _proposals(old: str) -> Iterator[str]:
    # With this seed, a program and its edits get the same names, unless two of them clash.
    chance = random.Random(old)
    length = len(old.lstrip("_"))
    for _ in range(_ATTEMPTS):
        # A rare first letter and no vowel: that is no word, and hardly an abbreviation.
        first = chance.choice(_RARE_LETTERS if length > 1 else _CONSONANTS)
        letters = first + "".join(chance.choices(_CONSONANTS, k=length - 1))
        if old.isupper():
            letters = letters.upper()
        yield letters.rjust(len(old), "_")
