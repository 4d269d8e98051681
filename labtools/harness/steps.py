"""The steps of a check, each with its time and with what the programs have printed during it."""

import contextlib
import math
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from difflib import SequenceMatcher

from labtools.harness import tested
from labtools.records.trace import MAX_TEXT

_KEPT = 20  # printed lines of a step: the last ones


@dataclass
class Span:
    """The time of one step, and the lines that were printed in it. Checks do not use its fields.

    To show such lines below the `steps` that you give a failure, take each step inside
    `with scene.steps.unlisted() as span:`. Then set the failure's `spans` to `{1: span, ...}`, by
    step number.
    """

    began: float = field(default_factory=time.perf_counter)
    ended: float = math.inf
    printed: deque[tuple[str, str]] = field(default_factory=lambda: deque(maxlen=_KEPT))
    count: int = 0  # of all printed lines; `printed` has the lane and the text of some
    has_polls: bool = False  # see Steps.polling


class OwnStep(str):
    """A step that asks nothing of a program, such as a fault. No report marks it as wrong."""


def step_at(time: float, spans: dict[int, Span]) -> int:
    """Return the number of the step at a time; 0 if the spans lack that step."""
    numbers = (number for number, span in spans.items() if span.began <= time < span.ended)
    return max(numbers, default=0)


class Steps(list[str]):
    """A list that notes when each step is appended. A check may reword or remove the last ones.

    Args:
        announce: is called with each step before that begins.
        catch_up: reads what the programs have printed so far.
    """

    def __init__(self, announce: Callable[[str], None], catch_up: Callable[[], None]) -> None:
        self._announce = announce
        self._catch_up = catch_up
        self._unlisted: Span | None = None
        self._ended: Span | None = None
        self._is_polling = False
        self._spans: dict[int, Span] = {}
        self._lock = threading.Lock()

    def append(self, step: str) -> None:
        self.begin(step)

    def begin(self, step: str) -> Callable[[str], None]:
        """Append a step; return a function that rewords it, as when its answer has come."""
        tested.add()
        if self._is_polling:
            return lambda words: None
        self._announce(step)
        self._catch_up()
        with self._lock:
            place = len(self)
            previous = self._spans.get(place - 1)
            if previous and previous is not self._ended:
                previous.ended = time.perf_counter()
            span = Span()
            self._spans[place] = span
            super().append(step)

        def reword(words: str) -> None:
            if place < len(self) and self._spans.get(place) is span:  # It may have been removed.
                self[place] = words

        return reword

    @contextlib.contextmanager
    def unlisted(self) -> Iterator[Span]:
        """Yield the span of a step whose text is written only if it is shown, as in a walk."""
        span = Span()
        self._unlisted = span
        try:
            yield span
        finally:
            self._catch_up()
            span.ended = time.perf_counter()
            self._unlisted = None

    @contextlib.contextmanager
    def polling(self, step: str) -> Iterator[None]:
        """Make one step of a wait, in which the check's calls only look at a program's state.

        These calls are not listed, and a failure is not traced to the handlers that answer them.
        """
        self.begin(step)
        self._spans[len(self) - 1].has_polls = True
        self._is_polling = True
        try:
            yield
        finally:
            self._is_polling = False

    def hear(self, lane: str, line: str) -> None:
        """Add a printed line to the latest step."""
        for span in filter(None, [self._spans.get(len(self) - 1), self._unlisted]):
            span.printed.append((lane, line[:MAX_TEXT]))
            span.count += 1

    def end_last(self) -> None:
        """End the last step's span, so that it excludes the time of steps that were removed."""
        if span := self._spans.get(len(self) - 1):
            self._ended = span
            span.ended = min(span.ended, time.perf_counter())

    def duration(self) -> float:
        """Return the seconds since the latest step began."""
        return time.perf_counter() - self._spans.get(len(self) - 1, Span()).began

    def forget_spans(self) -> None:
        """Drop the times and printed lines of the steps so far, and keep their text."""
        self._spans = {}

    def spans(self, shown: list[str]) -> dict[int, Span]:
        """Return the spans of a failure's steps by their numbers, for those that this list has."""
        blocks = SequenceMatcher(None, shown, list(self)).get_matching_blocks()
        spans = {}
        for shown_start, own_start, size in blocks:
            for offset in range(size):
                place = own_start + offset
                if place in self._spans:
                    spans[shown_start + offset + 1] = self._spans[place]
        return spans
