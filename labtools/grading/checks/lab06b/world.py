"""Lab 6b: all that correct peers and clients could do next.

Each term's leader has a log. A new leader takes an earlier log that has all committed entries, cut
anywhere after them. Every request is a slice of such a log.
"""

import itertools
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from labtools.author import Case
from labtools.grading.checks.lab06 import rules as elections
from labtools.grading.checks.lab06.explorer import Move
from labtools.grading.checks.lab06.spec import CANDIDATE, FOLLOWER, LEADER
from labtools.grading.checks.lab06.steps import (
    AppendEntries,
    GetLeader,
    Pause,
    Peers,
    Repeat,
    Request,
    RequestVote,
    Suspend,
    Timeout,
    Votes,
)
from labtools.grading.checks.lab06.world import Moves, Steps, World
from labtools.grading.checks.lab06b import rules
from labtools.grading.checks.lab06b.spec import Entry
from labtools.grading.checks.lab06b.state import Log, State, shared
from labtools.grading.checks.lab06b.steps import (
    Deliver,
    GetVal,
    Release,
    Restart,
    Settle,
    SetVal,
    Take,
)

UNKNOWN_KEY = "x000"
_FIRST_VALUE = 5000  # Each write has the next value, so no two are the same.
OUTAGE = 2.6  # s; most servers let a write wait for less


def _last_number(log: Log) -> int:
    return max((int(it.value) - _FIRST_VALUE for it in log if it.value), default=0)


class LogWorld(World):
    """The peers and clients of one server.

    Args:
        most: entries in one request.
    """

    state: State

    def __init__(self, *world: Any, most: int = 3) -> None:
        super().__init__(*world)
        self._most, self._writes = most, 0
        self._latest: dict[int, AppendEntries] = {}  # by term: a request with its leader's state
        self._sent: list[AppendEntries] = []
        self._committed: Log = ()

    # The logs

    def note(self, step: Any) -> None:
        super().note(step)
        if isinstance(step, AppendEntries) and step not in self._sent:
            self._latest[step.term] = step
            self._sent.append(step)
            self._writes = max(self._writes, _last_number(step.log))
            self._committed = max(self._committed, step.log[: step.commit], key=len)

    @property
    def committed(self) -> Log:
        """What the peers have committed, or the server as their leader."""
        self._committed = max(self._committed, self.state.log[: self.state.commit], key=len)
        return self._committed

    def _can_win(self, log: Log) -> bool:
        return log[: len(self.committed)] == self.committed

    def write(self, key: str = "") -> SetVal:
        self._writes += 1
        return SetVal(key or f"x{self._writes:03}", str(_FIRST_VALUE + self._writes))

    def _lead(self, term: int, log: Log | None = None) -> AppendEntries | None:
        """Return an empty request with the log of a term's leader, which may be elected for it."""
        if term in self._latest or term <= max([0, *self._latest, *self.won, *self.state.led]):
            return self._latest.get(term)
        if log is None:
            log = self.state.log if self._can_win(self.state.log) else self.committed
        return AppendEntries(term, self.some(1)[0], commit=len(self.committed), log=log)

    def _grown(self, leader: AppendEntries, keys: Iterable[str], commit: bool) -> AppendEntries:
        """Let a leader append writes, and let a majority have its log if it still can."""
        log = leader.log
        for number, key in enumerate(keys, max(self._writes, _last_number(log)) + 1):
            log += (Entry(leader.term, key or f"x{number:03}", str(_FIRST_VALUE + number)),)
        is_latest = leader.term >= max([0, *self._latest, *self.won, *self.state.led])
        commits = commit and is_latest and log and log[-1].term == leader.term
        return replace(leader, log=log, commit=len(log) if commits else leader.commit)

    def _slice(self, leader: AppendEntries, previous: int, count: int = 0) -> AppendEntries:
        log, previous = leader.log, max(0, min(previous, len(leader.log)))
        entries, before = log[previous:][: min(count, self._most)], log[previous - 1 :][:1]
        term = before[0].term if previous else 0
        return replace(leader, previous=previous, previous_term=term, entries=entries)

    def _replicate(self, leader: AppendEntries) -> Steps:
        """Send the server what it lacks of a leader's log."""
        for _ in range(0, len(leader.log) + 1, self._most):
            same = shared(self.state.log, leader.log)
            yield self._slice(leader, same, self._most)
            if shared(self.state.log, leader.log) in (same, len(leader.log)):
                return

    def _new_leader(self, keys: Iterable[str], commit: bool, log: Log | None = None) -> Any:
        leader = self._lead(self.next_term(), log)
        assert leader
        return self._grown(leader, keys, commit)

    def copies(self, state: Any, term: int) -> list[AppendEntries]:
        it, end = state.server, len(state.log)
        leader = AppendEntries(term, it.leader or 0, commit=it.commit, log=it.log)
        return [self._slice(leader, at, end) for at in (*range(0, end, self._most), end)]

    # What a peer can say

    def ballot(self, term: int, candidate: int) -> RequestVote:
        log = [entry for entry in self.state.log if entry.term < term]
        return RequestVote(term, candidate, len(log), log[-1].term if log else 0)

    def heartbeat(self, term: int) -> AppendEntries | None:
        leader = self._lead(term)
        return leader and self._slice(leader, shared(self.state.log, leader.log))

    def requests(self, term: int) -> list[Request]:
        if term < self.state.term:
            return [*self._sent[-20:][:: self.rng.randint(3, 5)], *super().requests(term)[:1]][-3:]
        found: list[Request] = [self.ballot(term, self.some(1)[0])] * (term > 0)
        return [*found, *self._other_logs(term), *self._slices(term)]

    def stale_requests(self) -> list[Request]:
        return [it for it in super().stale_requests() if it.term < self.state.term]

    def _other_logs(self, term: int) -> Iterable[RequestVote]:
        """Yield candidates whose logs end a little before or after the server's."""
        own = self.ballot(term, self.some(1)[0])
        for more, later in itertools.product((-1, 0, 1), repeat=2):
            index, last = own.last_index + more, own.last_term + later
            has_committed = later < 1 or index > self.state.commit
            if (
                term > self.state.term
                and (index == last == 0 or index > 0 < last < term)
                and has_committed
            ):
                yield replace(own, last_index=index, last_term=last)

    def _slices(self, term: int) -> Iterable[AppendEntries]:
        """Yield slices of a leader's log around the end of the server's, and earlier ones again."""
        rng, log, start = self.rng, self.state.log, None
        if self.state.judges(Case(rules.CONFLICTS)) and rng.random() < 0.7:
            logs = [*(it.log for it in self._sent[-6:]), log, self.committed]
            start = rng.choice(list(filter(self._can_win, logs)))
            start = start[: rng.randint(len(self.committed), len(start))]
        if not (leader := self._lead(term, start)):
            return
        if len(leader.log) < len(log) + 3:
            again = [it.key for it in leader.log[-1:]]
            keys = [rng.choice(["", "", *again]) for _ in range(rng.randint(0, 3))]
            leader = self._grown(
                self._grown(leader, [], rng.random() < 0.4), keys, rng.random() < 0.3
            )
        same = shared(log, leader.log)
        for previous in {same, same - 1, same - 2, same + 1, len(log), len(log) + 1}:
            yield from (self._slice(leader, previous, count) for count in (0, rng.randint(1, 3)))
        yield from [it for it in self._sent[-6:] if it.term == term][:2]

    def probes(self, step: Any) -> Steps:
        if not isinstance(step, AppendEntries) or not (leader := self._latest.get(self.state.term)):
            return
        if step.term > self.state.term or self.role != FOLLOWER:
            return
        same = shared(self.state.log, leader.log)
        yield self._slice(leader, same) if step.previous <= same else GetLeader()
        yield from self._reads(same + 1, self.state.server.commit + self.rng.randint(0, 1))
        if self.state.suspects and self.rng.random() < 0.3:
            yield from self._replicate(self._grown(leader, [""], commit=True))
            yield from self._audit()

    def _reads(self, *indexes: int) -> Steps:
        keys = [it.key for i, it in enumerate(self.state.log, 1) if i in indexes and it.key]
        yield from map(GetVal, dict.fromkeys(keys))

    def _audit(self, peers: Peers = ()) -> Steps:
        """Wait for the last entry that is due, if its key is new; then read those before it."""
        due = self.state.log[: self.state.server.commit]
        keys = [entry.key for entry in due]
        if keys and keys[-1] and keys.count(keys[-1]) == 1:
            yield GetVal(keys[-1], due[-1].value, peers)
        yield from (GetVal(key, peers=peers) for key in dict.fromkeys(keys[-4:-1]) if key)

    # Moves

    def follower(self) -> Moves:
        if self._can_win(self.state.log):
            yield from super().follower()
        else:
            way = itertools.chain(self._catches_up(), [Timeout()])
            yield Move([Case(rules.TAKES)], way, CANDIDATE, is_plain=True)
        yield self.move(FOLLOWER, GetVal(UNKNOWN_KEY))
        yield self.script(Case(rules.APPLIES, "together"), self._commit_together())
        if len(self.state.server.writes) < 2:
            yield self.script(SetVal("", ""), self._misses_the_leader())
        for request in (
            self._slices(self.state.term) if self.state.server.leader is not None else ()
        ):
            if request.previous > shared(self.state.log, request.log):
                yield self.move(FOLLOWER, Repeat(request, 1.5 * self.longest))
        for rule in (rules.CONFLICTS, rules.CONFIRMED_ONLY):
            steps = self._dead_leaders_entries(commit=rule == rules.CONFIRMED_ONLY)
            yield self.script(Case(rule, "from both sides"), steps)
        yield self.script(Case(rules.PREVIOUS_TERM, "only"), self._dead_leaders_entries(False, 3))
        for count in (0, 1):
            yield self.script(Case(rules.KEEPS, f"{count} come late"), self._is_overtaken(count))
        for lacks in (0, 1):
            yield self.script(Case(rules.OWN_TERM, f"peers lack {lacks}"), self._inherits(lacks))
        yield self.script(Case(rules.REPAIRS, "at its election"), self._peers_lag())
        for entry in self.state.log[: self.state.server.applied][-1:]:
            asleep = Suspend(1, (GetVal(entry.key),))
            yield self.move(FOLLOWER, asleep, aim=Case(elections.SLEEPS, "with a value"))

    def wins(self) -> Moves:
        if self._can_win(self.state.log):
            yield from super().wins()

    def lengths(self) -> tuple[int, ...]:
        return (len(self.state.log),) * self.state.size

    def leader(self) -> Moves:
        """Yield the fates of a write: which peers get it, and when their replies come."""
        if self.state.is_cut_off or len(self.state.server.writes) > 1:
            return
        every, need = self.state.peers, self.state.server.majority - 1
        few, bare = self.some(need - 1), self.some(need)
        back = (*self.others(bare), *bare)[:need]
        moves = {
            Case(rules.SENDS, "one write"): self._set(every),
            Case(rules.APPLIES, "at a leader"): self._set(every, first=2),
            Case(rules.NEEDS_MAJORITY, f"of {self.state.size}"): self._set(every, Deliver(few)),
            Case(rules.ENTRIES_WAIT, "slow replies"): self._set(every, Take(every), Release()),
            Case(rules.ENTRIES_WAIT, "an outage"): self._set(every, Deliver((), OUTAGE)),
            Case(rules.OWN_REQUEST, "overtaken"): self._overtakes(),
            Case(rules.BARE_MAJORITY, "down"): self._set(bare),
            Case(rules.BARE_MAJORITY, "silent"): self._set(bare, is_silent=True),
            Case(rules.BARE_MAJORITY, "back"): self._set(back, Deliver(bare)),
            Case(rules.REPAIRS, "a restart"): self._restarts(bare[0]),
        }
        for aim, steps in moves.items():
            if aim.rule == rules.SENDS or self.explorer.has_held(rules.SENDS):
                yield Move([aim], steps, LEADER)
        if self.state.judges(Case(rules.CONFLICTS)):
            yield self.script(Case(rules.CONFLICTS, "its own entry"), self._is_replaced(few))
            if few:
                yield self.script(Case(rules.OWN_TERM, "an earlier reply"), self._leads_again(few))

    def _set(self, peers: Peers, *between: Any, first: int = 0, is_silent: bool = False) -> Steps:
        """Write a value after so many of one key, take some steps, and let peers commit it."""
        key = self.write().key
        yield from (self.write(key) for _ in range(first))
        yield from [GetVal(UNKNOWN_KEY, peers=peers)] * bool(first)
        yield (write := self.write())
        yield from between
        if between and self.state.commit < len(self.state.log):
            yield GetVal(write.key)
        yield Settle(peers, write, is_silent)
        yield from self._audit(peers)
        if len(peers) < len(self.state.peers):
            yield Deliver(self.state.peers)

    # Scripts, for states that need several steps in the right order

    def plain_writes(self) -> Steps:
        """Let it take one entry as a follower, and commit one as the leader."""
        yield from self.take(itertools.chain(self._catches_up(), self._audit()))
        yield from self.explorer.reach(self, LEADER)
        if self.role == LEADER:
            yield from self._set(self.state.peers)

    def _catches_up(self, keys: Iterable[str] = ("",), commit: bool = True) -> Steps:
        yield from self._replicate(self._new_leader(keys, commit))

    def _misses_the_leader(self) -> Steps:
        yield self.write()
        yield Pause(0.05)

    def _commit_together(self) -> Steps:
        key = self.write().key
        yield from self._replicate(leader := self._new_leader([key, key, key, ""], commit=False))
        yield GetVal(key)
        yield from self._replicate(self._grown(leader, [], commit=True))
        yield from self._audit()

    def _is_overtaken(self, count: int) -> Steps:
        """Deliver a request after those with later entries, and see that all stay as they are."""
        leader = self._new_leader([""] * 3, commit=False)
        yield from self._replicate(leader)
        yield self._slice(leader, len(leader.log) - 3, count)
        yield self._slice(leader, shared(self.state.log, leader.log))
        yield from self._replicate(self._grown(leader, [""], commit=True))
        yield from self._audit()

    def _dead_leaders_entries(self, commit: bool, most: int = 6) -> Steps:
        """Let the next leader have others in their place, and come to them from both sides."""
        yield from self._catches_up(["", ""], commit=False)
        same, leader = len(self.committed), self._new_leader([""] * 3, commit, self.committed)
        for ahead, count in ((3, 0), (1, 0), (1, 1), (0, 0), (0, 1), (1, 0))[:most]:
            yield self._slice(leader, same + ahead, count)
            yield from self._reads(same + 1)
        if (
            most > 3
        ):  # Its next RequestVote tells whether all of the dead leader's entries are gone.
            yield Timeout()

    def _elect(self, lacks: Iterable[int]) -> Steps:
        """Make it the leader of peers that lack so many of its entries."""
        yield from self.explorer.reach(self, CANDIDATE)
        ways = [it for it in self.wins() if it.is_plain and all(map(self.state.judges, it.cases))]
        if self.role == CANDIDATE and ways:
            votes: Votes = next(iter(ways[0].steps))
            yield replace(votes, lengths=tuple(max(0, len(self.state.log) - n) for n in lacks))

    def _peers_lag(self) -> Steps:
        yield from self._catches_up(["", "", ""])
        yield from self._elect([6, *(self.rng.randint(1, 3) for _ in self.state.peers)])
        if self.role == LEADER:
            yield from self._set(self.state.peers)

    def _inherits(self, lacks: int) -> Steps:
        """Figure 8: a majority confirms entries of an earlier term, and none of the leader's."""
        yield from self._catches_up(["", ""], commit=False)
        end = len(self.state.log)
        yield from self._elect([lacks] * self.state.size)
        if self.role == LEADER:
            yield Deliver(self.some(self.state.server.majority - 1), up_to=end)
            yield from self._reads(end)

    def _overtakes(self) -> Steps:
        """Answer requests for one entry, each twice, when the leader has appended the next."""
        yield self.write()
        yield Take(self.state.peers)
        yield from self._set(self.state.peers, Release(), Deliver(()))

    def _restarts(self, peer: int) -> Steps:
        yield from self._set(self.state.peers)
        yield from self._set(self.state.peers, Restart(peer))

    def _is_replaced(self, few: Peers) -> Steps:
        yield self.write()
        yield Deliver(few)
        yield from self._replicate(self._new_leader([""] * 3, True, self.committed))
        yield Pause(0.05)
        yield from self._audit()

    def _leads_again(self, few: Peers) -> Steps:
        """Let a peer's replies of one term cover the index of a new entry in the next."""
        yield from (self.write() for _ in range(3))
        yield Deliver(few)
        yield Take(few)
        yield from self._replicate(self._new_leader([""], True, self.committed))
        yield from self._elect([0] * self.state.size)
        if self.role == LEADER:
            yield self.write()
            other = self.others(few)[: len(few)]
            yield from self._set(self.state.peers, Release(), Deliver(other))
