"""The signal that an option was left out, and that its earlier value may not suit this run."""

import contextlib
from collections.abc import Iterator

from labtools.grading.submissions import Unusable


class WouldGuess(Exception):
    """Raised before anything is written. commands/guessing.py decides how the run goes on.

    Args:
        reason: a sentence. OUT saves it, so only `details` may name a student.
        choices: values of the option that leave no doubt; None stands for its default.
        drops_all: in a script, a new download then inherits no other option either.
    """

    def __init__(
        self, option: str, reason: str, *choices: object, details: str = "", drops_all: bool = True
    ) -> None:
        super().__init__(f"{reason} {details}".strip())
        self.option = option
        self.reason = reason
        self.choices = choices
        self.drops_all = drops_all


@contextlib.contextmanager
def reading(option: str, is_remembered: bool) -> Iterator[None]:
    """Turn a mistake in a remembered file into WouldGuess, since this run has not asked for it."""
    try:
        yield
    except Unusable as error:
        if not is_remembered:
            raise
        reason = f"The --{option} of an earlier run cannot be used."
        raise WouldGuess(option, reason, "FILE", None, details=f"({error})") from error
