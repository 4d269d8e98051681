"""Hold each server whose role becomes the leader's to the votes that it has got in that term.

A follower that has such a majority is not blamed. No other server can win its term, so its win
explains no finding.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator

from labtools.common.words import counted
from labtools.rules.messages import stated_result
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call
from labtools.simulation.explaining.breaches import Breach, Invariant, Sighting


class Wins:
    """The keys of its dictionaries are a lane and a term."""

    def __init__(self, size: int) -> None:
        self.times: dict[tuple[str, int], float] = {}
        self.breaches: dict[tuple[str, int], Breach] = {}
        self._voters: dict[tuple[str, int], Counter[str]] = defaultdict(Counter)
        self._needed = size // 2  # votes of peers; a candidate's own vote is taken for granted

    def see_reply(self, call: Call) -> None:
        """Take a reply that has reached its caller."""
        if call.name != VOTE or is_pre_vote(call) or call.is_copy or call.sender == call.receiver:
            return
        if call.reply and stated_result(call.reply) is not False:
            self._voters[call.sender, call.term][call.receiver] += 1

    def see_win(
        self, term: int, time: float, old_role: str, role: Sighting, term_variable: Sighting
    ) -> None:
        lane = role.process.name
        self.times[lane, term] = time
        voters = self._voters[lane, term]
        votes = len(voters)
        if votes >= self._needed:
            return
        change = f"gone from {old_role} to" if old_role else "become the"
        sentence = f"{lane} has {change} leader of term {term} with {counted(votes, 'vote')} of"
        sentence += f" peers in that term, but needs {self._needed}"
        if voters.total() >= self._needed:
            [(voter, replies)] = voters.most_common(1)
            sentence += f"; {voter} has sent its vote {replies} times"
        breach = Breach(Invariant.LEADER_HAS_WON, sentence, role, [term_variable])
        self.breaches.setdefault((lane, term), breach)

    def breaches_behind(self, calls: list[Call]) -> Iterator[Breach]:
        """Yield the wrong wins that have let servers send the AppendEntries among these calls."""
        for call in calls:
            if call.name != APPEND:
                continue
            # A deposed candidate may send the term that it stood in, and not the one that it has.
            terms = (
                term
                for (lane, term), time in self.times.items()
                if lane == call.sender and term > call.term and time <= call.began
            )
            has_led = (call.sender, call.term) in self.times
            led_term = call.term if has_led else min(terms, default=call.term)
            if breach := self.breaches.get((call.sender, led_term)):
                yield breach
