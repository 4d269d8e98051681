"""Find the variables that hold a server's term, vote, role, log, commit index and timer.

Their names are never looked at. They are the variables that agree with the server's messages, in a
run with several leaders and some writes.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import Any

from google.protobuf.message import Message

from labtools.rules.messages import agrees, stated_term
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.raft_entries import Append
from labtools.rules.task import APPEND, VOTE
from labtools.simulation.cluster.calls import Call
from labtools.simulation.explaining.timers import Source, TimerSurvey
from labtools.simulation.faults.mix import Mix
from labtools.simulation.judging.findings import Finding, Part
from labtools.simulation.judging.run import Run
from labtools.simulation.world.chance import Seed
from labtools.simulation.world.network import Packet
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variable, Variables
from labtools.slicing.usage import attributes_of

FOLLOWER = "follower"
CANDIDATE = "candidate"
LEADER = "leader"
SEED = Seed(1)
MIX = Mix(seconds=2, attack=1, healing=(0.1,), requests=6)
_AGREEMENT = 0.8  # the share of the messages; a server with a bug is wrong now and then


@dataclass
class RaftVariables:
    """What is known of a program. Each variable is named as `Variables.all` names it."""

    names: dict[Part, str] = field(default_factory=dict)
    roles: dict[str, str] = field(default_factory=dict)  # by the `Variables.symbol` of each value
    # By how much the vote, the log's length and the commit index exceed the numbers of the task.
    offsets: dict[Part, int] = field(default_factory=dict)
    term_in_entry: str | int | None = None  # among the `fields_of` an entry
    timer: Source | None = None

    def of(self, variables: Variables) -> dict[Part, Variable]:
        """Return those that a process has now."""
        wanted = set(self.names.values())
        with_name = (variable for variable in variables.all() if variable.name in wanted)
        by_name = {variable.name: variable for variable in islice(with_name, len(wanted))}
        return {part: by_name[name] for part, name in self.names.items() if name in by_name}

    def completed_by(self, defaults: "RaftVariables") -> "RaftVariables":
        term_in_entry = defaults.term_in_entry if self.term_in_entry is None else self.term_in_entry
        names = defaults.names | self.names
        offsets = defaults.offsets | self.offsets
        roles = self.roles or defaults.roles
        return RaftVariables(names, roles, offsets, term_in_entry, self.timer or defaults.timer)


def fields_of(entry: Any) -> dict[Any, Any]:
    """Return the parts of an entry of a log, whether it is a message, an object or a collection."""
    if isinstance(entry, Message):
        return {name: getattr(entry, name) for name in entry.DESCRIPTOR.fields_by_name}
    if isinstance(entry, list | tuple):
        return dict(enumerate(entry))
    return dict(entry if isinstance(entry, dict) else attributes_of(entry))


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

    def best(self, offsets: tuple[int, ...]) -> tuple[Any, int] | None:
        """Return a candidate and its offset. A number that never changes proves nothing."""
        pairs = [(name, offset) for offset in offsets for name in self._offsets]

        def hits(pair: tuple[Any, int]) -> int:
            name, offset = pair
            return self._offsets[name][offset]

        best = max(pairs, key=hits, default=None)
        if not best or len(self._numbers) < 2 or hits(best) < _AGREEMENT * len(self._occasions):
            return None
        return best


class BusyRun(Run):
    """A run of `SEED` and `MIX`, which reaches most of a program."""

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
        self._timers = TimerSurvey()
        self._variables: dict[str, Variables] = {}
        self._agreements: dict[Part, _Agreement] = defaultdict(_Agreement)
        self._last_terms: dict[str, _Agreement] = defaultdict(_Agreement)  # by possible log
        # By role, and by server and term: the symbol of each variable.
        self._symbols: dict[str, dict[Hashable, dict[str, str]]] = defaultdict(dict)

    def result(self) -> RaftVariables:
        found = RaftVariables(timer=self._timers.best())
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
        else:
            return call
        if call.name == VOTE:
            candidate = self.cluster.lanes.index(call.sender)
            read = partial(self._values, voter)
            self._agreements[Part.VOTE].see((voter, call.term), candidate, read)
        return call

    def _see(self, lane: str, term: int, role: str) -> None:
        self._agreements[Part.TERM].see((lane, role), term, partial(self._values, lane))
        if (lane, term) not in self._symbols[role]:
            symbol = self._variables[lane].symbol
            values = self._values(lane).items()
            self._symbols[role][lane, term] = {name: symbol(value) for name, value in values}

    def _see_claim(self, lane: str, append: Append) -> None:
        super()._see_claim(lane, append)
        read = partial(self._values, lane)
        if lane == append.call.sender:
            self._agreements[Part.COMMIT].see(append.term, append.commit, read)
        elif append.entries:  # The follower's log now ends with these.
            logs = {name: log for name, log in read().items() if type(log) in (list, deque)}
            lengths = {name: len(log) for name, log in logs.items()}
            self._agreements[Part.LOG].see(lane, append.last_index, lengths.copy)
            last_term = append.entries[-1].term
            for name, log in logs.items():
                if log:
                    read_entry = partial(fields_of, log[-1])
                    self._last_terms[name].see(append.last_index, last_term, read_entry)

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
