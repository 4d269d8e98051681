"""Read in the calls how a neighbour has learned that a node leaves (R14)."""

import itertools
import re
from collections.abc import Collection
from dataclasses import dataclass

from labtools.author import Call
from labtools.checks.lab05.answers import has_key, is_about
from labtools.checks.lab05.cluster import DEREGISTER
from labtools.checks.lab05.steps import Answer

_SILENCE = 0.35  # s; a leave begins just after a poll, and this must end before the next
_READ_TIME = 0.1  # s that a busy node may take to act on a reply
_POLL_GAP = 0.9  # s; a poll that follows another one sooner does not come from the timer of R7


@dataclass(frozen=True)
class Departure:
    """The lanes of a node that leaves and of one neighbour, and the time of the Ctrl-C.

    `keys` are those that clients have used. A probe is a save at the neighbour, of a key whose id
    the leaver has owned.
    """

    leaver: str
    neighbour: str
    began: float
    keys: Collection[str] = ()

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
        notices = self._notices(self._without_requests(calls))
        later = [call for call in notices if call.began > probe.called]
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

    def has_reached_neighbour(self, calls: list[Call], probes: list[Answer]) -> bool:
        """Tell whether the neighbour has got a message that can have told it of the leave.

        The news may come by way of another node or the registry, or as the reply to an open call.
        """
        for call in self._without_requests(calls):
            is_current = call.began > self.began or call.answered > self.began or not call.done
            if not is_current or any(self._is_hop(call, probe) for probe in probes):
                continue
            if call.receiver == self.neighbour:
                return True
            is_own = call.sender == self.neighbour
            if is_own and (call.receiver == self.leaver or self._awaits_news(call, calls)):
                return True
        return False

    def has_polled_first(self, calls: list[Call], probes: list[Answer]) -> bool:
        """Tell whether the neighbour's timer was faster than the probes, which then prove nothing.

        A leaver that waits for that poll before its last notice has chosen this order itself.
        """
        poll = self._timer_poll(calls)
        if not poll:
            return False
        first = probes[0]
        # A probe that has come to the leaver was in time, however long it has waited there.
        was_in_time = any(
            call.receiver == self.leaver and self._is_hop(call, first) for call in calls
        )
        if poll.began < first.returned and not was_in_time:
            return True
        notices = self._notices(self._without_requests(calls))
        last_notice = max((call.began for call in notices), default=self.began)
        return first.called < last_notice < poll.began < probes[-1].returned

    def has_stale_poll(self, calls: list[Call], lane: str) -> bool:
        """Tell whether a node may have read a reply with the old ring after it got a notice.

        That reply undoes the notice until the next poll. Only the optional R16 rules this out.
        """
        deregistration = self._deregistration(calls)
        notices = [call for call in self._notices(calls) if call.receiver == lane]
        if not deregistration or not notices:
            return False
        polls = (call for call in calls if (call.sender, call.receiver) == (lane, "registry"))
        return any(
            poll.began < deregistration.answered and poll.returned > notices[0].began - _READ_TIME
            for poll in polls
        )

    def _timer_poll(self, calls: list[Call]) -> Call | None:
        """Return the first poll that can show the leave to the neighbour, unless it was early."""
        deregistration = self._deregistration(calls)
        if not deregistration:
            return None
        for call in calls:
            is_poll = (call.sender, call.receiver) == (self.neighbour, "registry")
            if is_poll and call.answered > deregistration.began:
                previous = _previous(call, calls)
                is_due = previous and call.began - previous.began >= _POLL_GAP
                return call if is_due else None
        return None

    def _is_hop(self, call: Call, probe: Answer) -> bool:
        """Tell whether a call only serves a probe. An iterative lookup need not name the key."""
        if not probe.called < call.began < probe.returned:
            return False
        has_the_key = call.request is not None and is_about(call.request, probe.key)
        return has_the_key or call.sender == self.neighbour

    def _awaits_news(self, call: Call, calls: list[Call]) -> bool:
        """Tell whether a call was kept open for news. A poll may span the leave by chance."""
        deregistration = self._deregistration(calls)
        left_at = deregistration.began if deregistration else self.began
        previous = _previous(call, calls)
        is_kept_open = not previous or call.began - previous.answered < _SILENCE
        return is_kept_open and call.began < left_at < call.answered

    def _without_requests(self, calls: list[Call]) -> list[Call]:
        """Leave out the clients' calls, and those that look the same, such as a handoff by save."""
        of_clients = {call for call in calls if call.sender.startswith("client")}
        shapes = {_shape(call) for call in of_clients}

        def is_request(call: Call) -> bool:
            return _shape(call) in shapes and any(has_key(call, key) for key in self.keys)

        return [call for call in calls if call not in of_clients and not is_request(call)]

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


def _shape(call: Call) -> tuple[str, ...]:
    """Return the name of a call's RPC, and those of the fields that its request sets."""
    fields = call.request.ListFields() if call.request else []
    return call.method.name, *(field.name for field, _ in fields)


def _previous(call: Call, calls: list[Call]) -> Call | None:
    """Return the sender's call of the same RPC before this one."""
    for other in reversed(calls):
        if other.began < call.began and other.sender == call.sender and other.method is call.method:
            return other
    return None
