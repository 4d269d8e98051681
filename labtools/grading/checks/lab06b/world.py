"""Lab 6b: the logs of correct peers, and the plays that they and the clients can make of them.

Each term's leader has a log. A new leader takes an earlier log that has all committed entries, cut
anywhere after them. Every request is a slice of such a log.
"""

import itertools
import random
from typing import Any

from labtools.author import Case
from labtools.grading.checks.lab06.state import FOLLOWER, LEADER
from labtools.grading.checks.lab06.steps import (
    AppendEntries,
    Entry,
    GetLeader,
    Log,
    Pause,
    RequestVote,
    Suspend,
    Timeout,
)
from labtools.grading.checks.lab06.world import Steps, World
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.state import State, shared
from labtools.grading.checks.lab06b.steps import Deliver, GetVal, Release, Settle, SetVal, Take

UNKNOWN_KEY = "x000"
_OUTAGE = 2.6  # s; most servers let a write wait for less


class LogWorld(World):
    """The peers and clients of one server.

    Args:
        most: entries that fit into one request.
    """

    state: State

    def __init__(self, state: State, dice: random.Random, most: int = 3) -> None:
        super().__init__(state, dice)
        self.logs: dict[int, Log] = {}  # by the term of their leader
        self.commit_indexes: dict[int, int] = {}  # that each leader knows
        self.sent: list[AppendEntries] = []
        self._committed: Log = ()
        self._most, self._numbers = most, itertools.count(1)

    # The logs

    @property
    def committed(self) -> Log:
        """What the peers have committed, or the server as their leader."""
        self._committed = max(self._committed, self.state.log[: self.state.commit], key=len)
        return self._committed

    @property
    def term(self) -> int:
        """That of the latest leader among the peers."""
        return max(self.logs, default=0)

    def write(self, key: str = "") -> SetVal:
        number = next(self._numbers)
        return SetVal(key or f"x{number:03}", str(5000 + number))

    def new_leader(self, term: int, log: Log | None = None) -> None:
        """Let a peer win a term; by default with the server's log, if that can win."""
        if log is None:
            log = self.state.log if self._can_win(self.state.log) else self.committed
        self.leaders[term], self.logs[term] = self.peer(), log
        self.commit_indexes[term] = len(self.committed)

    def _can_win(self, log: Log) -> bool:
        return log[: len(self.committed)] == self.committed

    def _any_winner(self) -> Log:
        """Return any log with which a peer could win now."""
        logs = [*list(self.logs.values())[-3:], self.state.log, self.committed]
        log = self.dice.choice(list(filter(self._can_win, logs)))
        return log[: self.dice.choice((len(log), self.dice.randint(len(self.committed), len(log))))]

    def grow(self, count: int = 1, key: str = "") -> None:
        """Let the latest leader append writes."""
        for write in (self.write(key) for _ in range(count)):
            self.logs[self.term] += (Entry(self.term, write.key, write.value),)

    def commit(self, uncommitted: int = 0) -> None:
        """Let a majority have the latest leader's log, but for so many entries."""
        log = self.logs[self.term][: len(self.logs[self.term]) - uncommitted]
        is_latest = self.term >= max(self.won, default=0)
        if is_latest and len(log) > len(self.committed) and log[-1].term == self.term:
            self._committed, self.commit_indexes[self.term] = log, len(log)

    # Single requests

    def request(self, previous: int, count: int = 0, term: int = 0) -> AppendEntries:
        """Return a slice of a leader's log; by default of the latest."""
        term = term or self.term
        log = self.logs[term]
        previous = max(0, min(previous, len(log)))
        entries = log[previous : previous + min(count, self._most)]
        before = log[previous - 1].term if previous else 0
        sender, commit = self.leaders[term], self.commit_indexes[term]
        self.sent.append(AppendEntries(term, sender, previous, before, entries, commit, log))
        return self.sent[-1]

    def heartbeat(self, term: int) -> AppendEntries | None:
        if term not in self.logs and term > max([self.term, *self.won]):
            self.new_leader(term)
        if term not in self.logs:
            return None
        return self.request(shared(self.state.log, self.logs[term]), term=term)

    def ballot(self, term: int, candidate: int, log: Log | None = None) -> RequestVote:
        log = self.state.log if log is None else log
        log = tuple(entry for entry in log if entry.term < term)
        return RequestVote(term, candidate, len(log), log[-1].term if log else 0)

    # Parts of plays

    def replicate(self) -> Steps:
        """Send the server what it lacks of the latest leader's log."""
        for _ in range(0, len(self.logs[self.term]) + 1, self._most):
            same = shared(self.state.log, self.logs[self.term])
            yield self.request(same, self._most)
            if shared(self.state.log, self.logs[self.term]) in (same, len(self.logs[self.term])):
                return

    def follow(self) -> Steps:
        yield from super().follow()
        if not self._can_win(self.state.log):
            yield from self.replicate()

    def vote_for_it(self, voters: tuple[int, ...], lengths: tuple[int, ...] = ()) -> Steps:
        if self._can_win(self.state.log):
            lengths = lengths or (len(self.state.log),) * self.state.size
            yield from super().vote_for_it(voters, lengths)

    def read_near(self, index: int) -> Steps:
        """Read the key of an entry of the server's log."""
        entries = self.state.log[max(index - 1, 0) : max(index, 0)]
        yield from (GetVal(entry.key) for entry in entries if entry.key)

    def audit(self, peers: tuple[int, ...] = ()) -> Steps:
        """Wait for the last entry that is due, if its key is new; then read those before it."""
        keys = [entry.key for entry in self.state.log[: self.state.due]]
        if keys and keys[-1] and keys.count(keys[-1]) == 1:
            yield GetVal(keys[-1], self.state.log[self.state.due - 1].value, peers)
        yield from (GetVal(key, peers=peers) for key in dict.fromkeys(keys[-4:-1]) if key)

    # Plays of a follower

    def entries_commit_together(self) -> Steps:
        yield GetVal(UNKNOWN_KEY)
        yield from self.follow()
        self.grow()
        yield from self.replicate()
        yield from self.read_near(len(self.state.log))
        self.grow(2, self.logs[self.term][-1].key)
        self.grow()
        yield from self.replicate()
        self.commit()
        yield from self.replicate()
        yield from self.audit()

    def traffic(self) -> Steps:
        """Send slices of the leaders' logs around the end of the server's, with probes between."""
        dice = self.dice
        for _ in range(10):
            if (
                self.term < max(self.state.term, 1)
                or self.state.role != FOLLOWER
                or dice.random() < 0.1
            ):
                diverges = self.state.judges(Case(rules.CONFLICTS, "entries"))
                is_free = self.state.term > max([self.term, *self.won]) and dice.random() < 0.5
                term = self.state.term if is_free else self.next_term()
                self.new_leader(term, self._any_winner() if diverges else None)
            log = self.logs[self.term]
            if len(log) < len(self.state.log) + 3 and dice.random() < 0.6:
                self.grow(
                    dice.choice((1, 1, 2)), dice.choice(["", "", *(it.key for it in log[-1:])])
                )
            if dice.random() < 0.3:
                self.commit(dice.choice((0, 1, 1, 2)))
            same, end = shared(self.state.log, log), len(self.state.log)
            previous = dice.choice((same, same, same, same - 1, same - 2, same + 1, end, end + 1))
            again = [it for it in self.sent[-8:] if it.term == self.term]
            is_again = again and dice.random() < 0.15
            yield dice.choice(again) if is_again else self.request(previous, dice.randint(0, 3))
            yield from self._probes()

    def _probes(self) -> Steps:
        """Bring out what the latest request has done to the log and to the store."""
        dice, state = self.dice, self.state
        if state.term == self.term and state.leader is not None:
            yield self.request(state.confirmed)
        yield from self.read_near(state.commit + dice.choice((-1, 0, 1, 1, 2)))
        if dice.random() < 0.2:
            yield GetLeader()
        if dice.random() < 0.25:
            log = dice.choice([state.log, *list(self.logs.values())[-3:]])
            end = dice.choice((len(state.log), len(state.log), state.commit)) + dice.randint(-1, 1)
            yield self.ballot(self.next_term(), self.peer(), log[: max(end, 0)])

    def catches_up(self) -> Steps:
        if self.term < self.state.term or not self.term:
            self.new_leader(self.next_term())
        self.grow()
        self.commit()
        yield from self.replicate()
        yield from self.audit()

    def old_requests_come(self) -> Steps:
        """Deliver requests of earlier leaders once more."""
        old = [it for it in self.sent[-60:] if it.term < self.term and it.entries]
        for request in self.dice.sample(old, min(3, len(old))):
            yield request
            yield from self._probes()

    def candidates_compare(self) -> Steps:
        """Ask for votes with logs of earlier, equal and later terms, shorter and longer."""
        yield from self.catches_up()
        self.grow(4)  # Only this leader has these, and the next one does without them.
        self.new_leader(self.next_term())
        self.grow(2)
        yield from self.replicate()
        self.grow()
        end = len(self.state.log)
        self.new_leader(self.next_term(), self.state.log[:-2] if end > 1 else None)
        self.grow(3)
        for log, more in itertools.product(list(self.logs.values())[-3:], (-1, 0, 1)):
            yield self.ballot(self.next_term(), self.peer(), log[: max(end + more, 0)])
        yield Timeout()

    def a_dead_leader_left_entries(self) -> Steps:
        """Let the next leader commit others in their place, and come to them from both sides."""
        yield from self.catches_up()
        self.grow(2)
        yield from self.replicate()
        same = len(self.committed)
        self.new_leader(self.next_term(), self.committed)
        self.grow(3)
        self.commit()
        for previous, count in ((same + 3, 0), (same + 1, 0), (same + 1, 1), (same, 0), (same, 1)):
            yield self.request(previous, count)
            yield GetLeader()
            yield from self.read_near(same + 1)
        yield from self._probes()
        yield Timeout()

    def refused_heartbeats_come(self) -> Steps:
        def too_far() -> AppendEntries:
            self.grow(max(0, len(self.state.log) + 1 - len(self.logs[self.term])))
            return self.request(len(self.state.log) + 1)

        yield from self.keep_resetting(too_far)

    def sleeps_with_a_value(self) -> Steps:
        yield from self.catches_up()
        yield Suspend(1, tuple(GetVal(entry.key) for entry in self.state.log[-1:]))
        yield Timeout()

    def clients_miss_the_leader(self) -> Steps:
        """Write at a follower, whose leader returns False, and at a server that knows none."""
        yield from self.follow()
        yield self.write()
        yield self.ballot(self.next_term(), self.peer())
        yield self.write()
        yield Timeout()

    # Plays of a leader. Each begins with a term in which every peer has been reached.

    def _reign(self, *parts: Any) -> Steps:
        if self.state.role != LEADER or self.state.waited:
            yield from self.elect()
        for part in parts:
            if self.state.role == LEADER:
                yield from part()

    def _set(self, peers: tuple[int, ...], *between: Any) -> Steps:
        """Write a value, take the steps between, and let these peers commit it."""
        yield (write := self.write())
        yield from between
        yield Settle(peers, write)
        yield from self.audit(peers)

    def commits(self) -> Steps:
        def together() -> Steps:
            yield (first := self.write())
            yield self.write(first.key)
            yield GetVal(UNKNOWN_KEY, peers=self.state.peers)
            yield from self._set(self.state.peers)

        yield from self._reign(lambda: self._set(self.state.peers), together)

    def a_majority_commits(self) -> Steps:
        yield from self._reign(lambda: self._set(self.some(self.state.majority - 1)))
        yield from self.follow()

    def too_few_confirm(self) -> Steps:
        def play() -> Steps:
            yield (write := self.write())
            yield Deliver(few := self.some(self.state.majority - 2))
            yield GetVal(write.key, peers=few)
            yield Settle(self.state.peers, write)

        yield from self._reign(play)

    def replies_are_slow(self) -> Steps:
        """Answer requests for one entry, each twice, when the leader has appended the next."""
        every = self.state.peers

        def with_a_second() -> Steps:
            yield self.write()
            yield Take(every)
            yield from self._set(every, Release(), Deliver(()))

        yield from self._reign(lambda: self._set(every, Take(every), Release()), with_a_second)

    def peers_are_away(self) -> Steps:
        yield from self._reign(lambda: self._set(self.state.peers, Deliver((), _OUTAGE)))

    def peers_lag(self) -> Steps:
        """Let peers refuse, some for the last entries and one for all that it was sent before."""
        yield from self.catches_up()
        yield from self.stand()
        end = len(self.state.log)
        lengths = [max(0, end - self.dice.randint(1, 3)) for _ in range(self.state.size)]
        lengths[0] = max(0, end - 12)
        yield from self.vote_for_it(self.state.peers, tuple(lengths))
        if self.state.role == LEADER:
            yield from self._set(self.state.peers)

    def inherits_entries(self) -> Steps:
        """Figure 8: a majority confirms entries of an earlier term, and none of the leader's."""
        yield from self.follow()
        self.grow(2)
        yield from self.replicate()
        yield from self.elect()
        if self.state.role == LEADER:
            yield Deliver(self.some(self.state.majority - 1))
            yield from self._set(self.state.peers)

    def _overwrite(self, count: int) -> Steps:
        """Let a peer lead that lacks the server's uncommitted entries."""
        self.new_leader(self.next_term(), self.committed)
        self.grow(count)
        self.commit()
        yield from self.replicate()

    def is_replaced(self) -> Steps:
        def play() -> Steps:
            yield self.write()
            yield Deliver(self.some(self.state.majority - 2))
            yield from self._overwrite(3)
            yield Pause(0.05)
            yield from self.audit()

        yield from self._reign(play)

    def leads_again(self) -> Steps:
        """Let a peer's replies of one term cover the index of a new entry in the next."""
        count, peers = self.state.majority - 2, self.state.peers

        def play() -> Steps:
            yield from (self.write() for _ in range(3))
            yield Deliver(peers[:count])
            yield Take(peers[:count])
            yield from self._overwrite(1)
            yield from self.elect()
            if self.state.role == LEADER:
                yield self.write()
                yield from self._set(peers, Release(), Deliver(peers[-count:]))

        yield from self._reign(*([play] if count else []))
