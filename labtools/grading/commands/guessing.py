"""What `labs grade` does where a remembered option would be a guess.

A person may have forgotten the option, and is asked. A script has left it out on purpose, so its
run goes on, and ends with a warning.
"""

import sys
from collections.abc import Callable, Iterable

from labtools.catalog import LabId
from labtools.common.words import plain, typed, with_commands
from labtools.grading.commands import asking
from labtools.grading.commands.due_labs import in_words
from labtools.grading.commands.request import REMEMBERED, Request, as_typed
from labtools.grading.submissions import Unusable
from labtools.grading.term.guesses import WouldGuess
from labtools.grading.term.saved_settings import Download


def repeat_without_guesses(request: Request, attempt: Callable[[list[WouldGuess]], int]) -> int:
    """Begin a run again after each guess, which it must then avoid; return its exit status."""
    guesses: list[WouldGuess] = []
    while True:
        try:
            return attempt(guesses)
        except WouldGuess as guess:
            assert all(guess.option != earlier.option for earlier in guesses)
            guesses.append(guess)
        except _Declined:
            raise
        except Unusable as error:
            if not guesses:
                raise
            text = f"{error}\n{_reasons(guesses)} Perhaps you meant:"
            raise Unusable(with_commands(text, _choices(request, guesses))) from error


class _Declined(Unusable):
    """The teacher does not want the run to go on."""


def confirm(
    request: Request,
    guesses: list[WouldGuess],
    dropped: list[str],
    due: list[LabId],
    marked: set[LabId],
) -> None:
    """At a terminal, ask whether to go on without some options; raise Unusable if not.

    Args:
        due: the labs that the run would grade.
        marked: the labs that have marks.
    """
    if not guesses or not asking.is_at_terminal():
        return
    asking.explain(f"{_reasons(guesses)} To choose, answer no, and run a command such as:")
    for command in _choices(request, guesses):
        print(f"    {plain(command)}", file=sys.stderr)
    again = [lab for lab in due if lab in marked]
    if again and "labs" in dropped:
        asking.explain(
            f"If you go on, changed work on {in_words(again)} counts as a resubmission, unless it "
            "comes with a new lab. It replaces the student's mark, along with your overrides for "
            "the earlier submission."
        )
    without = f" without {_flags(dropped)}" if dropped else ""
    if not asking.agrees(f"Go on{without}, and grade {in_words(due)}?"):
        raise _Declined("nothing was changed")


def warning(request: Request, guesses: list[WouldGuess], download: Download, can_undo: bool) -> str:
    """Return why this run, or the last on its download, went on in doubt; "" if neither did."""
    if not guesses and not download.dropped:
        return ""
    text = _reasons(guesses) or _saved_reasons(download)
    if download.dropped:
        text += f" {_what_was_dropped(download)}."
    commands = _choices(request, guesses)
    if can_undo:
        then = ", and choose" if commands else ""
        undo = typed(["grade", "--undo", request.out])
        text += f" If the result is wrong, take the run back{then}:"
        return with_commands(text, [undo, *commands])
    return with_commands(f"{text} To choose, run:", commands) if commands else text.rstrip(".")


def reminder(download: Download) -> str:
    """Return a notice on another download, whose marks come from a run that went on in doubt."""
    return f"{_saved_reasons(download)} {_what_was_dropped(download)}"


def _what_was_dropped(download: Download) -> str:
    return (
        f"{as_typed(download.path)} was graded without {_flags(download.dropped)}. This notice "
        f"stays until a run on that download gives or resets {_flags(download.guesses)}"
    )


def _reasons(guesses: list[WouldGuess]) -> str:
    return " ".join(map(str, guesses))


def _saved_reasons(download: Download) -> str:
    return " ".join(download.guesses.values())


def _choices(request: Request, guesses: list[WouldGuess]) -> list[str]:
    """Return a command for each choice. It has the first choice for the other options in doubt."""
    first = {guess.option: guess.choices[0] for guess in guesses}
    changes = (first | {guess.option: choice} for guess in guesses for choice in guess.choices)
    return list(dict.fromkeys(request.command(**change) for change in changes))


def _flags(options: Iterable[str]) -> str:
    return ", ".join(f"--{REMEMBERED[option]}" for option in options)
