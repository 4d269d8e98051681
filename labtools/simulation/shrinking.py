"""Take away the faults that a finding does not need: delta debugging (Zeller, 2002)."""

from collections.abc import Callable, Iterator
from typing import NamedTuple


class Attempt(NamedTuple):
    """What a run with only some faults has shown."""

    faults: dict[str, str] | None  # if it has failed: the kinds of those that happened, by name
    steps: int  # the work that it took


def shrink(
    faults: dict[str, str], attempt: Callable[[list[str]], Attempt], budget: int
) -> list[str]:
    """Return the names of few faults with which the run still fails.

    Args:
        faults: the kind of each, by its name, in the order of time.
        attempt: repeats the run with only these faults.
        budget: steps of the scheduler, after which the best result so far is returned. Unlike a
            time limit, it gives the same result on every machine.
    """
    tried: set[frozenset[str]] = set()
    share = 1.0
    while faults and budget > 0:
        for kept in _candidates(faults, share):
            if frozenset(kept) in tried:
                continue
            tried.add(frozenset(kept))
            result = attempt(kept)
            budget -= result.steps
            if result.faults is not None:
                faults = result.faults
                break
            if budget <= 0:
                break
        else:
            if share * len(faults) <= 1:
                break
            share /= 2
    return list(faults)


def _candidates(faults: dict[str, str], share: float) -> Iterator[list[str]]:
    """Yield the faults without each kind, and then without each run of this share of them."""
    names = list(faults)
    for kind in dict.fromkeys(faults.values()):
        yield [name for name in names if faults[name] != kind]
    size = max(1, int(share * len(names)))
    # From the end, since all that follows a missing fault may go another way.
    for end in range(len(names), 0, -size):
        yield names[: max(end - size, 0)] + names[end:]
