"""What a dictionary would answer: the judge of a ring's answers."""

import math

from labtools.records.linearizability import IMPOSSIBLE
from tests.lab05.sim import messages

WRITES = (messages.Kind.SAVE, messages.Kind.REMOVE)


class Operation:
    """One operation as its client saw it."""

    def __init__(self, kind, key, text, called):
        self.kind = kind
        self.key = key
        self.text = text
        self.called = called
        self.returned = math.inf
        self.success = None
        self.got = None

    def answer(self, outcome, now):
        self.returned = now
        self.success = outcome.success
        self.got = outcome.text

    def __str__(self):
        result = "no answer" if self.success is None else f"{self.success} {self.got}"
        return f"{self.called:8.3f} {self.returned:8.3f} {self.kind.name} {self.text}: {result}"

    def apply(self, state):
        """Return the state of the key afterwards, if a dictionary would have answered so."""
        kind = self.kind
        present = state is not None
        success = not present if kind is messages.Kind.SAVE else present
        if self.success is not None and self.success != success:
            return IMPOSSIBLE
        if kind is messages.Kind.GET and success and self.got != state:
            return IMPOSSIBLE
        if not success or kind not in WRITES:
            return state
        return self.text if kind is messages.Kind.SAVE else None
