"""Judge the elections of servers that forget all at a restart, as in labs 6 and 6b.

A life is the time from one start of a server to the next. A server is held to all that it has done
in one life, and to nothing of an earlier one. So a restart excuses no other server, and it excuses
two leaders only in a term in which the restarted server has voted both before and after it.
"""

import bisect
from collections import defaultdict
from collections.abc import Callable
from typing import NamedTuple

from labtools.rules import elections
from labtools.rules.requests import Elections, Sent
from labtools.rules.violations import Violations

Rule = Callable[[Elections], Violations]


class _Life(NamedTuple):
    lane: str
    restarts: int  # before it


class Lives:
    """It needs the exact times of calls, to tell which process has made or answered each."""

    def __init__(self) -> None:
        # By term: the server whose restart has allowed it to have two leaders.
        self.excused: dict[int, str] = {}
        self._restarts: dict[str, list[float]] = {}  # by server: their times

    @property
    def has_restarts(self) -> bool:
        return bool(self._restarts)

    def restart(self, lane: str, when: float) -> None:
        self._restarts.setdefault(lane, []).append(when)

    def of_sender(self, request: Sent) -> _Life:
        return self._life_at(request.call.sender, request.call.began)

    def of_receiver(self, request: Sent) -> _Life:
        return self._life_at(request.call.receiver, request.call.answered)

    def _life_at(self, lane: str, when: float) -> _Life:
        return _Life(lane, bisect.bisect_right(self._restarts.get(lane, ()), when))

    def judge(self, rule: Rule, seen: Elections) -> Violations:
        """Yield the violations of a rule that no restart excuses."""
        if not self.has_restarts:
            return rule(seen)
        if rule is elections.second_leaders:
            return self._second_leaders(seen)
        return self._in_each_life(rule, seen)

    def _in_each_life(self, rule: Rule, seen: Elections) -> Violations:
        """Such a rule needs only the calls that the guilty server has made or answered."""
        by_life: dict[_Life, list[Sent]] = defaultdict(list)
        for request in seen.requests:
            lives = []
            if not request.call.is_copy:  # The network may repeat a request of an earlier life.
                lives.append(self.of_sender(request))
            if request.call.answered:
                lives.append(self.of_receiver(request))
            for life in dict.fromkeys(lives):
                by_life[life].append(request)
        for life, requests in by_life.items():
            for violation in rule(seen.with_only(requests)):
                if violation.server == life.lane:
                    yield violation

    def _second_leaders(self, seen: Elections) -> Violations:
        terms = {beat.call: beat.term for beat in seen.beats}
        for violation in elections.second_leaders(seen):
            term = terms[violation.call]
            if voter := self._voter_in_two_lives(seen, term):
                self.excused[term] = voter
            else:
                yield violation

    def _voter_in_two_lives(self, seen: Elections, term: int) -> str:
        """Return a server that may have voted in a term before and after a restart, if any."""
        voters = set()
        for vote in seen.votes:
            if vote.term == term and vote.result is not False:
                voters.add(self.of_receiver(vote))
        for beat in seen.beats:
            if beat.term == term and not beat.call.is_copy:  # A leader has voted for itself.
                voters.add(self.of_sender(beat))
        lanes = sorted(life.lane for life in voters)
        return next((lane for lane in lanes if lanes.count(lane) > 1), "")
