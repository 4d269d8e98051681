"""The vote of each server, as far as the calls show it, and whether the votes are split."""

from collections.abc import Collection

from labtools.author import Call
from labtools.rules.requests import Sent

_TERMS = 10  # the latest, that are kept


class Ballots:
    def __init__(self, size: int) -> None:
        self._size = size
        self._votes: dict[int, dict[str, str]] = {}  # by term and voter: the candidate
        self._requests: dict[int, dict[Call, bool | None]] = {}  # by term: granted or unanswered
        self._last_led_term = 0  # the last term that has had a leader

    def see_leader(self, term: int) -> None:
        self._last_led_term = max(self._last_led_term, term)

    def see_request(self, vote: Sent) -> None:
        """Take a RequestVote that has begun or ended."""
        call = vote.call
        votes = self._votes.setdefault(vote.term, {})
        votes.setdefault(call.sender, call.sender)
        if vote.result:
            votes.setdefault(call.receiver, call.sender)
        requests = self._requests.setdefault(vote.term, {})
        if vote.result or not call.done:
            requests[call] = vote.result
        else:
            requests.pop(call, None)
        if len(self._votes) > _TERMS:
            oldest = min(self._votes)
            del self._votes[oldest]
            del self._requests[oldest]

    def vote_of(self, lane: str, term: int) -> str:
        return self._votes.get(term, {}).get(lane, "")

    def votes_for(self, candidate: str, term: int) -> tuple[str, ...]:
        """Return the servers whose votes have reached a candidate, with its own."""
        requests = self._requests.get(term, {}).items()
        grants = (call for call, result in requests if result and call.sender == candidate)
        voters = {call.receiver for call in grants if call.returned}
        return tuple(sorted({candidate, *voters}))

    def split(self, down: Collection[str]) -> str:
        """Describe the last split vote since there was a leader, if there is one.

        Args:
            down: the servers that cannot vote.
        """
        terms = sorted(self._votes, reverse=True)
        majority = self._size // 2 + 1
        leaderless_terms = [term for term in terms if term > self._last_led_term]
        for term in leaderless_terms:
            votes = self._votes[term]
            chosen = list(votes.values())
            counts = {candidate: chosen.count(candidate) for candidate in sorted(set(chosen))}
            if max(counts.values()) >= majority:  # Its winner is about to lead.
                break
            undecided = self._size - len({*votes, *down})
            if term < terms[0]:  # A later term has begun, so only requests in flight can count.
                undecided = len({call.receiver for call in self._requests[term]} - {*votes, *down})
            if len(counts) > 1 and max(counts.values()) + undecided < majority:
                shares = ", ".join(f"{lane} has {count}" for lane, count in counts.items())
                return (
                    f"Split vote in term {term}: a leader needs {majority} of {self._size} votes,"
                    f" but {shares}. Raft allows this: a timer runs out, and a new term begins."
                )
        return ""
