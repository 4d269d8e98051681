"""Read in the calls how a neighbour has learned that a node leaves (R14)."""

import itertools
import re
from dataclasses import dataclass

from labtools.author import Call
from labtools.grading.checks.lab05.answers import has_key
from labtools.grading.checks.lab05.cluster import DEREGISTER
from labtools.grading.checks.lab05.steps import Answer

_SILENCE = 0.35  # s; a leave begins just after a poll, and this must end before the next
_POLL_GAP = 0.9  # s; a poll that follows another one sooner does not come from the timer of R7


@dataclass(frozen=True)
class Departure:
    """The lanes of a node that leaves and of one neighbour, and the time of the Ctrl-C."""

    leaver: str
    neighbour: str
    began: float

    def is_silent(self, calls: list[Call], now: float) -> bool:
        """Tell whether the node has deregistered, and seems to have sent its last notice."""
        deregistration = self._deregistration(calls)
        if not deregistration:
            return False
        own = [deregistration, *self._notices(calls)]
        if not all(call.done for call in own):
            return False
        return now > max(call.returned or call.began for call in own) + _SILENCE

    def has_gone_on(self, calls: list[Call], probe: Answer) -> bool:
        """Tell whether a probe came too early: a notice followed it, or a poll out of turn."""
        later = [call for call in self._notices(calls) if call.began > probe.called]
        if any(not has_key(call, probe.key) for call in later):
            return True
        # A poll during the probe is the neighbour's reaction to a call that has failed.
        polls = [
            call
            for call in calls
            if (call.sender, call.receiver) == (self.neighbour, "registry")
            and not probe.called < call.began < probe.returned
        ]
        for first, then in itertools.combinations(polls, 2):
            is_repeated = first.method is then.method and then.began - first.began < _POLL_GAP
            if is_repeated and then.began > probe.returned:
                return True
        return False

    def has_reached_neighbour(self, calls: list[Call]) -> bool:
        """Tell whether the neighbour has got any message but the replies to its polls.

        The news may come by way of another node or the registry, or as the reply to an open call.
        """
        deregistration = self._deregistration(calls)
        left_at = deregistration.began if deregistration else self.began
        for call in calls:
            is_current = call.began > self.began or call.answered > self.began or not call.done
            if not is_current or call.sender.startswith("client"):
                continue
            if call.receiver == self.neighbour:
                return True
            was_waiting = call.began < left_at < call.answered
            if call.sender == self.neighbour and (call.receiver == self.leaver or was_waiting):
                return True
        return False

    def _deregistration(self, calls: list[Call]) -> Call | None:
        for call in calls:
            is_own = (call.sender, call.receiver) == (self.leaver, "registry")
            if is_own and re.search(DEREGISTER, call.method.name, re.I):
                return call
        return None

    def _notices(self, calls: list[Call]) -> list[Call]:
        """Return the calls to nodes that the leaver or the registry has made since the Ctrl-C."""
        senders = self.leaver, "registry"
        recent = (call for call in calls if call.began > self.began)
        return [call for call in recent if call.sender in senders and call.receiver != "registry"]
