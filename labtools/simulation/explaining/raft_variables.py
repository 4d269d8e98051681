"""Find the variables that hold a server's term, vote, role, log, indexes and timer.

Their names are never looked at. They are the variables that agree with the server's messages, in a
run with several leaders and some writes.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import islice
from typing import Any

from google.protobuf.message import Message

from labtools.rules.messages import agrees, numbers, stated_term
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.raft_entries import Append
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call
from labtools.simulation.explaining.peer_indexes import InferredIndexes, PeerVariable, slots_for
from labtools.simulation.explaining.timers import Source, TimerSurvey
from labtools.simulation.faults.mix import Mix
from labtools.simulation.judging.findings import Finding, Part
from labtools.simulation.judging.run import Plan, Run
from labtools.simulation.world.chance import Seed
from labtools.simulation.world.network import Packet
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variable, Variables
from labtools.slicing.usage import attributes_of

FOLLOWER = "follower"
CANDIDATE = "candidate"
LEADER = "leader"
_MIX = Mix(seconds=2, attack=1, healing=(0.1,), requests=6)
_AGREEMENT = 0.8  # the share of the messages; a server with a bug is wrong now and then
_PREVIOUS_INDEX = 2  # its place among the numbers of AppendEntries
_DEPTH = 3  # of the parts within an entry


@dataclass
class RaftVariables:
    """What is known of a program. Each variable is named as `Variables.all` names it."""

    names: dict[Part, str] = field(default_factory=dict)
    roles: dict[str, str] = field(default_factory=dict)  # by the `Variables.symbol` of each value
    # By how much the vote, the log's length and the commit index exceed the numbers of the task.
    offsets: dict[Part, int] = field(default_factory=dict)
    term_in_entry: str | int | None = None  # among the `fields_of` an entry
    timer: Source | None = None
    next_index: PeerVariable | None = None
    match_index: PeerVariable | None = None

    def of(self, variables: Variables) -> dict[Part, Variable]:
        """Return those that a process has now."""
        wanted = set(self.names.values())
        with_name = (variable for variable in variables.all() if variable.name in wanted)
        by_name = {variable.name: variable for variable in islice(with_name, len(wanted))}
        return {part: by_name[name] for part, name in self.names.items() if name in by_name}

    def means_leader(self, symbol: str) -> bool:
        return self.roles.get(symbol) == LEADER

    def completed_by(self, defaults: RaftVariables) -> RaftVariables:
        term_in_entry = defaults.term_in_entry if self.term_in_entry is None else self.term_in_entry
        names = defaults.names | self.names
        offsets = defaults.offsets | self.offsets
        roles = self.roles or defaults.roles
        timer = self.timer or defaults.timer
        return replace(
            self,
            names=names,
            roles=roles,
            offsets=offsets,
            term_in_entry=term_in_entry,
            timer=timer,
        )


def fields_of(entry: Any) -> dict[Any, Any]:
    """Return the parts of an entry of a log, whether it is a message, an object or a collection."""
    if isinstance(entry, Message):
        return {name: getattr(entry, name) for name in entry.DESCRIPTOR.fields_by_name}
    if isinstance(entry, list | tuple):
        return dict(enumerate(entry))
    return dict(entry if isinstance(entry, dict) else attributes_of(entry))


def values_in(entry: Any, depth: int = _DEPTH) -> dict[tuple, object]:
    """Return the numbers, texts and flags that an entry has, each by the keys that lead to it."""
    if isinstance(entry, int | str | bytes):
        return {(): entry}
    if not depth:
        return {}
    if isinstance(entry, Message):  # Only this tells an optional "" from one that is not set.
        parts = {field.name: value for field, value in entry.ListFields()}
    else:
        parts = fields_of(entry)
    return {
        (key, *path): value
        for key, part in parts.items()
        for path, value in values_in(part, depth - 1).items()
    }


def _ends_in_term(log: Any, term: int) -> bool:
    """Tell a log from other lists of its length, such as the offsets of its entries in a file."""
    if type(log) not in (list, deque) or not log or type(log[-1]) is int:
        return False
    is_encoded = isinstance(log[-1], str | bytes)
    return is_encoded or term in values_in(log[-1]).values()


class _Agreement:
    """Tells which of many candidates follows a number, perhaps at a fixed offset."""

    def __init__(self) -> None:
        self._offsets: dict[Any, Counter[int]] = defaultdict(Counter)
        self._numbers: set[int] = set()
        self._occasions: set[Hashable] = set()

    def see(self, occasion: Hashable, number: int, read: Callable[[], dict]) -> None:
        """Heartbeats repeat themselves, so an occasion counts once for each number.

        Args:
            read: returns the values of the candidates by their names, which is slow.
        """
        if (occasion, number) in self._occasions:
            return
        self._occasions.add((occasion, number))
        self._numbers.add(number)
        for name, value in read().items():
            if type(value) is int:
                self._offsets[name][value - number] += 1

    def hits(self, name: Any, offset: int) -> int:
        return self._offsets[name][offset]

    def agreeing(self, offset: int) -> list[Any]:
        """Return all candidates that follow it. A number that never changes proves nothing."""
        if len(self._numbers) < 2:
            return []
        enough = _AGREEMENT * len(self._occasions)
        return [name for name in self._offsets if self.hits(name, offset) >= enough]

    def best(self, offsets: tuple[int, ...]) -> tuple[Any, int] | None:
        """Return a candidate and its offset."""
        pairs = [(name, offset) for offset in offsets for name in self.agreeing(offset)]
        return max(pairs, key=lambda pair: self.hits(*pair), default=None)


class _IndexSurvey:
    """Finds a leader's next and match indexes, by what its requests and their replies say."""

    def __init__(self) -> None:
        self.calls = InferredIndexes()
        self._offset = 0  # of the indexes in the requests; -1 if the program counts from 0
        self._next = _Agreement()
        self._match = _Agreement()  # after a reply, where even a leader with a bug is often right
        self._early_match = _Agreement()  # before the first reply

    def see_request(self, append: Append, read: Callable[[], dict]) -> None:
        call = append.call
        self.calls.see_request(append)
        confirmed = self.calls.confirmed(call.sender, append.term, call.receiver)
        previous = append.last_index - len(append.entries)
        if previous:
            self._offset = numbers(call.requests[0])[_PREVIOUS_INDEX] - previous
        occasion = append.term, call.receiver
        self._next.see(occasion, previous, read)
        if previous == confirmed:  # So the leader has dealt with the latest reply.
            self._match.see(occasion, confirmed, read)
        elif not confirmed:
            self._early_match.see(occasion, confirmed, read)

    def result(self) -> tuple[PeerVariable | None, PeerVariable | None]:
        """Return the next index and the match index."""
        offset = self._offset
        # Some keep the length of what they have sent. That differs only before the first reply.
        early_hits = partial(self._early_match.hits, offset=offset)
        match = max(self._match.agreeing(offset), key=early_hits, default=None)
        following = next(iter(self._next.agreeing(offset + 1)), None)
        next_index = following._replace(offset=offset) if following else None
        match_index = match._replace(offset=offset) if match else None
        return next_index, match_index


def busy_plan(explained: Plan) -> Plan:
    """It is played only once, and needs several leaders, so no cost caps its stretch."""
    habits = explained.habits
    seed = Seed(f"1x{habits.timing.slowness}" if explained.seed.is_fitted else 1)
    return Plan(seed, _MIX, habits)


class BusyRun(Run):
    """A run of `busy_plan`, which reaches most of a program."""

    def _find(self, finding: Finding) -> None:
        """The search reports bugs. This run goes on as long as the servers do."""
        if finding.is_hang:
            self.scheduler.stop()

    def _end_faults(self) -> None:
        self.scheduler.stop()


class Survey(BusyRun):
    """A run that compares the variables of each server with what it sends."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._timers = TimerSurvey(self.plan.seed.stretch)
        self._indexes = _IndexSurvey()
        self._voters: dict[tuple[str, int], set[str]] = defaultdict(set)  # by candidate and term
        self._variables: dict[str, Variables] = {}
        self._agreements: dict[Part, _Agreement] = defaultdict(_Agreement)
        self._last_terms: dict[str, _Agreement] = defaultdict(_Agreement)  # by possible log
        # By role, and by server and term: the symbol of each variable.
        self._symbols: dict[str, dict[Hashable, dict[str, str]]] = defaultdict(dict)

    def result(self) -> RaftVariables:
        found = RaftVariables(timer=self._timers.best())
        found.next_index, found.match_index = self._indexes.result()
        allowed = {Part.TERM: (0,), Part.VOTE: (0,), Part.LOG: (0, 1), Part.COMMIT: (0, -1, 1)}
        for part, offsets in allowed.items():
            if best := self._agreements[part].best(offsets):
                found.names[part], found.offsets[part] = best
        if best := self._last_terms[found.names.get(Part.LOG, "")].best((0,)):
            found.term_in_entry, _ = best
        if possible := next(self._possible_roles(), None):
            found.names[Part.ROLE], found.roles = possible
        return found

    def _possible_roles(self) -> Iterator[tuple[str, dict[str, str]]]:
        """Yield the variables that have a value of their own for each role."""
        for name in next(iter(self._symbols[LEADER].values()), ()):
            roles = {}
            for role, occasions in self._symbols.items():
                counts = Counter(symbols.get(name, "") for symbols in occasions.values())
                symbol, count = counts.most_common()[0]
                if count >= _AGREEMENT * len(occasions):
                    roles[symbol] = role
            if len(roles) == len([FOLLOWER, CANDIDATE, LEADER]):
                yield name, roles

    def record(self, packet: Packet) -> Call | None:
        call = super().record(packet)
        if call and packet.outcome is None and (call.name == VOTE or is_pre_vote(call)):
            self._timers.see_request(call.sender, call.began)
        if not call or call.name not in (VOTE, APPEND) or call.is_copy or is_pre_vote(call):
            return call
        if packet.outcome is None:
            self._see(call.sender, call.term, LEADER if call.name == APPEND else CANDIDATE)
            voter = call.sender
        elif agrees(call.reply) and call.sender != call.receiver:
            self._see(call.receiver, stated_term(call.reply) or call.term, FOLLOWER)
            voter = call.receiver
            if call.name == VOTE:
                self._voters[call.sender, call.term].add(voter)
        else:
            return call
        if call.name == VOTE:
            candidate = self.cluster.lanes.index(call.sender)
            read = partial(self._values, voter)
            self._agreements[Part.VOTE].see((voter, call.term), candidate, read)
        return call

    def _see(self, lane: str, term: int, role: str) -> None:
        self._agreements[Part.TERM].see((lane, role), term, partial(self._values, lane))
        # A bug may let a server send heartbeats although it has not won that term.
        has_role = role != LEADER or len(self._voters[lane, term]) >= len(self.cluster.lanes) // 2
        if has_role and (lane, term) not in self._symbols[role]:
            symbol = self._variables[lane].symbol
            values = self._values(lane).items()
            self._symbols[role][lane, term] = {name: symbol(value) for name, value in values}

    def _see_claim(self, lane: str, append: Append) -> None:
        super()._see_claim(lane, append)
        read = partial(self._values, lane)
        if lane == append.call.sender:
            self._agreements[Part.COMMIT].see(append.term, append.commit, read)
            if lane != append.call.receiver:
                self._indexes.see_request(append, partial(self._numbers_for, append))
        elif append.entries:  # The follower's log now ends with these.
            last_term = append.entries[-1].term
            logs = {name: log for name, log in read().items() if _ends_in_term(log, last_term)}
            lengths = {name: len(log) for name, log in logs.items()}
            self._agreements[Part.LOG].see(lane, append.last_index, lengths.copy)
            for name, log in logs.items():
                read_entry = partial(fields_of, log[-1])
                self._last_terms[name].see(append.last_index, last_term, read_entry)

    def arrives(self, packet: Packet) -> None:
        super().arrives(packet)
        if packet.outcome and packet.rpc in self.calls.of:
            self._indexes.calls.see_reply(self.calls.of[packet.rpc])

    def _numbers_for(self, append: Append) -> dict[PeerVariable, int]:
        """Return the numbers that the sender of a request keeps for its receiver."""
        leader = append.call.sender
        slots = slots_for(append.call.receiver, leader, self.cluster.lanes, self._variables[leader])
        return {variable: slot.value for variable, slot in slots}

    def _values(self, lane: str) -> dict[str, Any]:
        return {variable.name: variable.value for variable in self._variables[lane].all()}

    def _look(self) -> None:
        for lane, process in self.cluster.servers.items():
            self._timers.predict(self._variables[lane], process)
        super()._look()

    def listens(self, process: Process) -> None:
        super().listens(process)
        self._variables[process.name].find_servicers(self._methods)

    def _prepare(self, process: Process, is_restart: bool) -> None:
        super()._prepare(process, is_restart)
        self._variables[process.name] = Variables(process)
