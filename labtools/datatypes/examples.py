"""An example (a doctest) of a student's file that has failed, as plain data."""

from dataclasses import dataclass, field

__all__ = ["FailedExample"]


@dataclass
class FailedExample:
    """The first example of a docstring that has failed."""

    file: str
    line: int
    name: str  # of the function whose docstring has it, or in which it is stuck; may be empty
    text: list[str]  # its paragraph of the docstring, up to the example itself
    expected: str
    seen: str
    # The function without its docstring: the number and the text of each line, and whether it ran.
    code: list[tuple[int, str, bool]] = field(default_factory=list)
    is_stuck: bool = False  # it has given no result in time
    # Its part of the task, as far as the docstring and the comments of its function name it.
    milestones: list[int] = field(default_factory=list)
    requirements: list[str] = field(default_factory=list)
