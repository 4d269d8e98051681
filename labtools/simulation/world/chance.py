"""The choices of a run, and the names of its faults.

Each choice is a hash of the seed and of what it is about, and not the next number of a stream. So
when one fault is taken away, the others stay where they were.
"""

import base64
import hashlib
import math
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from functools import partial

from labtools.simulation.world.scheduler import Scheduler

_WINDOW = 0.1  # s; counting begins anew in each, so that one call more shifts no later choice
NAME_LENGTH = 4


class Chance:
    """A key is any values whose texts are the same in every run."""

    def __init__(self, seed: object) -> None:
        self._seed = str(seed)

    def digest(self, *key: object) -> bytes:
        text = " ".join(map(str, key))
        return hashlib.blake2s(f"{self._seed} {text}".encode()).digest()

    def number(self, *key: object) -> float:
        """Return a number from 0 up to 1."""
        return int.from_bytes(self.digest(*key)[:6], "big") / 2**48

    def between(self, low: float, high: float, *key: object) -> float:
        return low + (high - low) * self.number(*key)

    def pick[Option](self, options: Sequence[Option], *key: object) -> Option:
        return options[int(self.number(*key) * len(options))]


class Seed:
    """A number such as 14, or a variant such as 14.3.

    A variant has the kinds of faults and the slow statements of its family, and makes all other
    choices anew. So it is likely to meet the same bug, and may do so in a simpler way.

    A seed such as 14.3x12 is *fitted* to a program that differs from the task. It makes the same
    choices as 14.3, but all durations of its faults are 12 times as long.
    """

    def __init__(self, text: object) -> None:
        self._text = str(text)
        self._choices, _, stretch = self._text.partition("x")
        self.is_fitted = bool(stretch)
        self.stretch = int(stretch or 1)
        self.chance = Chance(self._choices)
        family, _, variant = self._choices.partition(".")
        self.number = int(family)
        self.family = Chance(family)
        self.is_variant = bool(variant)

    def __str__(self) -> str:
        return self._text

    def variant(self, number: int) -> Seed:
        suffix = self._text.removeprefix(self._choices)
        return Seed(f"{self.number}.{number}{suffix}")

    def unstretched(self) -> Seed:
        return Seed(f"{self._choices}x1")

    def chooses(self, share: float, what: str) -> bool:
        """Tell whether something is among a share of its kind that this family singles out."""
        return bool(share) and self.family.number(what) < share


@dataclass(eq=False)
class Fault:
    """Anything that disturbs a run, and that shrinking may take away."""

    name: str
    kind: str
    site: str  # its kind and its place, such as a pause at one statement, but not its time
    time: float
    chance: Chance  # for its details
    text: str = ""  # what it has done; empty if it has had no effect


class Faults:
    """Decides which faults happen, and lists them.

    Args:
        allowed: if given, the names of the only ones that may, or the `mask` of an earlier run.
        sites: if given, the only ones at which they may.
    """

    def __init__(
        self,
        seed: Seed,
        scheduler: Scheduler,
        allowed: Collection[str] | int | None,
        sites: Collection[str] | None = None,
    ) -> None:
        self.seed = seed
        self.chance = seed.chance
        self.happened: list[Fault] = []
        self.mask = 0  # a bit for each drawn fault, in their order: whether it has happened
        self.are_over = False
        self.are_suspended = False  # None happens for now.
        self._scheduler = scheduler
        self._allowed = frozenset(allowed) if isinstance(allowed, Collection) else allowed
        self._drawn = 0
        self._sites = sites
        self._counts: dict[str, int] = {}
        self._taken = 0

    def take_new(self) -> list[Fault]:
        """Return those that have happened since the last call."""
        new = self.happened[self._taken :]
        self._taken = len(self.happened)
        return new

    def stretched(self, seconds: float) -> float:
        return seconds * self.seed.stretch

    def after(self, seconds: float, action: Callable[[], object]) -> None:
        """Run an action after a delay, which the seed stretches."""
        self._scheduler.after(self.stretched(seconds), action)

    def occasion(self, what: str) -> tuple[str, int]:
        """Return a key for this time that something happens, and how often it lately has."""
        lately = f"{what} {int(self._scheduler.now / self.stretched(_WINDOW))}"
        count = self._counts.get(lately, 0) + 1
        self._counts[lately] = count
        return f"{lately} {count}", count

    def scatter(
        self, what: str, rate: float, seconds: float, action: Callable[[int], None]
    ) -> None:
        """Run an action at random times in the next seconds. It gets the number of each time."""
        for number in range(math.ceil(rate * seconds)):
            delay = self.chance.between(0, seconds, what, number)
            self.after(delay, partial(action, number))

    def draw(self, probability: float, kind: str, *key: object, place: str) -> Fault | None:
        """Return a fault if it is to happen now."""
        if self.are_over or self.are_suspended or not probability:
            return None
        if self.chance.number(kind, *key) >= probability:
            return None
        bit = 1 << self._drawn
        self._drawn += 1
        site = f"{kind}: {place}"
        if self._sites is not None and site not in self._sites:
            return None
        digest = self.chance.digest("name", kind, *key)
        name = base64.b32encode(digest[:5]).decode().lower()[:NAME_LENGTH]
        if not self._allows(name, bit):
            return None
        self.mask |= bit
        fault = Fault(name, kind, site, self._scheduler.now, Chance(name))
        self.happened.append(fault)
        return fault

    def _allows(self, name: str, bit: int) -> bool:
        if isinstance(self._allowed, int):
            return bool(self._allowed & bit)
        return self._allowed is None or name in self._allowed
