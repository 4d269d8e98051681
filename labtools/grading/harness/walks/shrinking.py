"""Shorten the history of a failure.

A replay starts a program, so there is time for few. Each candidate is therefore first tried on
paper: the model judges the recorded answers without the steps that are left out.
"""

import time
from collections.abc import Callable, Iterator


def shrink[T](
    history: list[T],
    on_paper: Callable[[list[T]], str | None],
    for_real: Callable[[list[T]], list[T] | None],
    deadline: float,
) -> list[T] | None:
    """Return the shortest history that a replay has shown to fail. One replay is always made.

    Args:
        on_paper: returns the model's state at the failure; None if it finds no such failure.
        for_real: replays the steps, and returns their history up to the failure; or None.
    """
    best = None
    for candidate in _candidates(history, on_paper, deadline):
        if (best := for_real(candidate)) or time.monotonic() > deadline:
            break
    size = len(best) // 2 if best else 0
    while best and size and time.monotonic() < deadline:
        due = (it for it in _without_a_run(best, size) if time.monotonic() < deadline)
        if shorter := next(filter(None, map(for_real, filter(on_paper, due))), None):
            best, size = shorter, min(size, len(shorter) // 2)
        else:
            size //= 2
    return best


def _candidates[T](
    history: list[T], on_paper: Callable[[list[T]], str | None], deadline: float
) -> Iterator[list[T]]:
    """Yield the boldest cut first, and the whole history last.

    The model does not know what a wrong program has stored, so later candidates keep its state as
    it was, and then more and more of the last steps.
    """
    state, tried = on_paper(history), []
    for kept in (0, 1, 3, 9, len(history)):

        def still_fails(candidate: list[T], kept: int = kept) -> bool:
            found = on_paper(candidate) if time.monotonic() < deadline else None
            return found is not None and (not kept or found == state)

        if (candidate := _reduced(history, still_fails, max(kept, 1))) not in tried:
            tried.append(candidate)
            yield candidate


def _reduced[T](history: list[T], still_fails: Callable[[list[T]], bool], kept: int) -> list[T]:
    """Leave out runs of steps, long ones first, as delta debugging does; keep the last ones."""
    size = len(history)
    while size:
        begin = 0
        while begin < len(history) - kept:
            candidate = history[:begin] + history[min(begin + size, len(history) - kept) :]
            if still_fails(candidate):
                history = candidate
            else:
                begin += size
        size //= 2
    return history


def _without_a_run[T](history: list[T], size: int) -> Iterator[list[T]]:
    end = len(history) - 1
    return (history[:at] + history[min(at + size, end) :] for at in range(0, end, size))
