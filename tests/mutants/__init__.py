"""Small random changes of a lab that its tests must notice."""

from typing import NamedTuple


class Mutant(NamedTuple):
    """One change: the text of `file`, relative to the repository, is `old` and becomes `new`."""

    name: str
    file: str
    old: str
    new: str
