"""An example (a doctest) of a student's file that has failed, as plain data."""

from dataclasses import dataclass, field

__all__ = ["FailedExample"]


@dataclass
class FailedExample:
    """The first example of a docstring that has failed."""

    file: str
    line: int
    name: str  # of the function whose docstring has it; empty for a module or a class
    text: list[str]  # its paragraph of the docstring, up to the example itself
    expected: str
    seen: str
    # The function without its docstring: the number and the text of each line, and whether it ran.
    code: list[tuple[int, str, bool]] = field(default_factory=list)
