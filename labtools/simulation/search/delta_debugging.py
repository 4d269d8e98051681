"""Choose the faults to try a run without: delta debugging (Zeller, 2002)."""

from collections.abc import Iterator


class Shrinker:
    """Offers ever smaller sets of a failing run's faults. Several may be tried at once.

    Args:
        faults: the site of each fault, by its name, in the order of time.
    """

    def __init__(self, faults: dict[str, str]) -> None:
        self._tried: set[frozenset[str]] = set()
        self._needed_sites: set[str] = set()  # The run has been tried without each.
        self._size = len(faults)  # of the parts that are taken away
        self._faults = faults

    def next_try(self) -> list[str] | None:
        """Return the faults to try next; None if the run has been tried without each one."""
        for kept in self._candidates():
            if frozenset(kept) not in self._tried:
                self._tried.add(frozenset(kept))
                return kept
        return None

    def accept(self, faults: dict[str, str]) -> None:
        """Go on from fewer faults, with which the run has still failed."""
        self._faults = faults
        self._size = min(self._size, max(len(faults), 1))

    def _candidates(self) -> Iterator[list[str]]:
        names = list(self._faults)
        sites = list(self._faults.values())
        if not names:
            return
        # Many bugs need no prelude at all.
        yield []
        yield names[-1:]
        for site in sorted(dict.fromkeys(sites), key=sites.count, reverse=True):
            if site not in self._needed_sites and sites.count(site) > 1:
                self._needed_sites.add(site)
                yield [name for name in names if self._faults[name] != site]
        while True:
            # From the end, since all that follows a missing fault may go another way.
            for end in range(len(names), 0, -self._size):
                yield names[: max(end - self._size, 0)] + names[end:]
            if self._size == 1:
                return
            self._size = (self._size + 1) // 2
