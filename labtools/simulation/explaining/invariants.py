"""Watch the servers' own variables during the replay of a failing run; see breaches.py.

A variable is judged only when its server sends a message, and not between two statements. A right
server often changes its state in several steps, and what it has in between tells nothing.
"""

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from labtools.rules.messages import agrees, numbers, stated_term
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.raft_entries import Append
from labtools.rules.task import APPEND, VOTE
from labtools.rules.violations import Requirement
from labtools.simulation.cluster.calls import Call
from labtools.simulation.explaining.acknowledged import Acknowledged
from labtools.simulation.explaining.breaches import Breach, Invariant, Sighting
from labtools.simulation.explaining.peer_indexes import InferredIndexes
from labtools.simulation.explaining.raft_variables import LEADER, RaftVariables
from labtools.simulation.explaining.steps import Trace
from labtools.simulation.explaining.wins import Wins
from labtools.simulation.judging.findings import Finding, Health, Part
from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.process import Process
from labtools.simulation.world.variables import Variable
from labtools.slicing.usage import Place

# The rules that a commit index can break by falling, and a match index by being too high.
_OF_APPLYING = Requirement.APPLY_COMMITTED, Requirement.READ_WRITTEN, Requirement.LINEARIZABLE
_OF_COUNTING = Requirement.COMMIT_BY_MAJORITY, Requirement.COMMIT_BEFORE_TRUE
# The rules that a right server can seem to break when another leads without a majority.
_OF_RIVALS = Requirement.ONE_LEADER, Requirement.KEEP_COMMITTED


@dataclass
class _Life:
    """What has been seen of one process."""

    process: Process
    acknowledged: Acknowledged  # by its server, also in earlier processes
    is_new: bool  # It has been restarted, and what it has loaded is not yet judged.
    commit: int | None = None
    role: str = ""
    role_set_at: float | None = None  # the time of its last statement, if that may set the role
    led: set[int] = field(default_factory=set)  # the terms in which it has become the leader


class Invariants:
    """Is told what happens in a run. It sees only the variables that are `known`."""

    def __init__(self, known: RaftVariables, trace: Trace, lanes: list[str], lab: str) -> None:
        self.wins = Wins(len(lanes))
        self._known = known
        self._trace = trace
        self._lanes = lanes
        self._has_disks = lab == "6c"
        self._lives: dict[str, _Life] = {}  # the latest of each lane
        self._indexes = InferredIndexes()
        # By leader, term and peer: the highest index that a True has named, as some replies do.
        self._reported: Counter[tuple[str, int, str]] = Counter()
        self._breaches: list[Breach] = []  # in their order
        names = (known.names.get(part, "") for part in (Part.ROLE, Part.TERM))
        self._role_key, self._term_key = (name.rpartition(".")[2] for name in names)

    # What happens

    def see_start(self, process: Process) -> None:
        last = self._lives.get(process.name)
        if last and self._has_disks:
            last.acknowledged.restart(process)
            self._lives[process.name] = _Life(process, last.acknowledged, is_new=True)
        else:
            acknowledged = Acknowledged(process, self._known, self._trace)
            self._lives[process.name] = _Life(process, acknowledged, is_new=False)

    def see_statement(self, process: Process, statement: Statement) -> None:
        """Take a statement that is about to run. A server may lead without sending a message."""
        if not self._role_key:
            return
        life = self._lives[process.name]
        writes = statement.source.writes | statement.source.aliased_writes
        if life.role_set_at or self._role_key in writes or self._term_key in writes:
            self._note_role(life, self._parts_of(life))
        life.role_set_at = process.around.scheduler.now if self._role_key in writes else None

    def see_sent(self, call: Call, is_reply: bool) -> None:
        sender, _ = call.ends(is_reply)
        life = self._lives.get(sender)
        is_own = bool(call.reply) if is_reply else not call.is_copy
        if not life or life.process.is_dead or not is_own:
            return
        self._judge_restart(life)
        parts = self._parts_of(life)
        self._note_role(life, parts)
        self._judge_commit(life, parts)
        if call.name in (VOTE, APPEND) and not is_pre_vote(call):
            term = (stated_term(call.reply) or 0) if is_reply else call.term
            has_voted = call.name == VOTE and (not is_reply or agrees(call.reply))
            life.acknowledged.see_term(term, has_voted, parts)

    def see_claim(self, lane: str, append: Append) -> None:
        """Take an AppendEntries that a server has sent or accepted."""
        is_sender = lane == append.call.sender
        if is_sender:
            self._indexes.see_request(append)
        if not self._has_disks or not append.last:
            return
        life = self._lives[lane]
        parts = self._parts_of(life)
        if Part.TERM not in parts or parts[Part.TERM].value != append.term:
            return  # Its log may be another by now.
        life.acknowledged.see_entries(append.entries, parts)
        if not is_sender:
            life.acknowledged.promise(append.last, append.term)
        elif self._needs_own_copy(append):
            committed = (entry for entry in append.last.back_to(0) if entry.index <= append.commit)
            if last := next(committed, None):
                life.acknowledged.promise(last, append.term)

    def see_arrival(self, call: Call, is_reply: bool) -> None:
        if is_reply:
            self._indexes.see_reply(call)
            self.wins.see_reply(call)
            if call.name == APPEND and call.reply and agrees(call.reply):
                link = call.sender, call.term, call.receiver
                indexes = numbers(call.reply)[1:]  # The first number is the term.
                self._reported[link] = max([self._reported[link], *indexes])
        elif life := self._lives.get(call.receiver):
            self._judge_restart(life)
            if call.name == APPEND and not life.process.is_dead:
                life.acknowledged.see_leader(call.term)

    def look(self) -> None:
        """Call this more often than a server can time out."""
        for life in self._lives.values():
            self._judge_restart(life)

    def _parts_of(self, life: _Life) -> dict[Part, Variable]:
        return self._known.of(self._trace.variables[life.process])

    def _note_role(self, life: _Life, parts: dict[Part, Variable]) -> None:
        if Part.ROLE not in parts or Part.TERM not in parts:
            return
        role = self._known.roles.get(self._text_of(parts[Part.ROLE], life), "")
        term = parts[Part.TERM].value
        if role == LEADER != life.role and type(term) is int:
            life.led.add(term)
            now = life.process.around.scheduler.now
            role_variable = self._sighting(parts[Part.ROLE], life)
            term_variable = self._sighting(parts[Part.TERM], life)
            self.wins.see_win(
                term, life.role_set_at or now, life.role, role_variable, term_variable
            )
        life.role = role

    def _needs_own_copy(self, append: Append) -> bool:
        """Tell whether a leader's commit index has a majority only with the leader itself."""
        peers = self._indexes.of(append.call.sender, append.term).values()
        copies = sum(peer.match_index >= append.commit for peer in peers)
        return copies == len(self._lanes) // 2

    # While the run goes on, since a variable may be right again when the finding comes

    def _judge_commit(self, life: _Life, parts: dict[Part, Variable]) -> None:
        commit = parts.get(Part.COMMIT)
        if not commit or type(commit.value) is not int:
            return
        if life.commit is not None and commit.value < life.commit:
            sentence = f"{life.process.name} has lowered {commit.name} from {life.commit} to"
            sentence += f" {commit.value}, but a commit index should never fall"
            sighting = self._sighting(commit, life)
            self._breaches.append(Breach(Invariant.COMMIT_NEVER_FALLS, sentence, sighting))
        elif life.commit is not None and commit.value > life.commit and life.role == LEADER:
            counted = commit.value - self._known.offsets[Part.COMMIT]
            self._breaches += self._unconfirmed_matches(life, parts, self._lanes, counted)
        life.commit = commit.value

    def _judge_restart(self, life: _Life) -> None:
        """Judge a server that has started, before any call or timer changes its state."""
        process = life.process
        if not life.is_new or process.is_dead or process not in self._trace.listening:
            return
        if breach := life.acknowledged.first_loss(self._parts_of(life)):
            self._breaches.append(breach)
        life.is_new = False

    # At a finding

    def first_breach(self, finding: Finding, now: float) -> Breach | None:
        """Return the first that can have led to a finding, which is being made now."""
        life = self._lives.get(finding.lane)
        if not life or life.process.is_dead:
            life = None
        parts = self._parts_of(life) if life else {}
        if life:
            self._note_role(life, parts)
            self._judge_commit(life, parts)
        breaches = [breach for breach in self._breaches if _bears_on(breach, finding)]
        # All servers may have lost their state at once, but the events tell of the guilty one.
        breaches.sort(key=lambda breach: breach.lane != finding.lane)
        breaches += self.wins.breaches_behind(_suspect_requests(finding))
        if life:
            breaches += self._senders_that_have_not_led(finding, life, parts)
            breaches += self._matches_in_use(finding, life, parts)
            breaches += self._idle_followers(finding, life, parts, now)
        return next(iter(breaches), None)

    def _senders_that_have_not_led(
        self, finding: Finding, life: _Life, parts: dict[Part, Variable]
    ) -> Iterator[Breach]:
        call = finding.call
        if not call or call.name != APPEND or call.sender != finding.lane or call.is_copy:
            return
        if not life.role or call.term in life.led:
            return
        role = parts[Part.ROLE]
        sentence = f"{finding.lane} sends {call.method.name} in term {call.term}, but has never"
        sentence += f" become the leader of that term: {role.name} is"
        related = []
        if life.role == LEADER and parts[Part.TERM].value == call.term:
            sentence += " still"
            related.append(self._sighting(parts[Part.TERM], life))
        sentence += f" {self._text_of(role, life)}"
        yield Breach(Invariant.SENDER_HAS_LED, sentence, self._sighting(role, life), related)

    def _matches_in_use(
        self, finding: Finding, life: _Life, parts: dict[Part, Variable]
    ) -> Iterator[Breach]:
        if finding.requirement in _OF_COUNTING:
            yield from self._unconfirmed_matches(life, parts, self._lanes)
        elif finding.rule == Health.COMMITS.text or _is_exception(finding):
            # A new leader may be about to reset those of the peers that it has not yet asked.
            asked = self._indexes.of(finding.lane, max(life.led, default=0))
            yield from self._unconfirmed_matches(life, parts, asked)

    def _unconfirmed_matches(
        self, life: _Life, parts: dict[Part, Variable], peers: Collection[str], lowest: int = 1
    ) -> Iterator[Breach]:
        """Judge a server's match indexes for these peers, if they are at least so high."""
        match_index = self._known.match_index
        if not match_index or not life.led or Part.ROLE not in parts:
            return
        lane = life.process.name
        term = max(life.led)
        slots = match_index.slots(lane, self._lanes, self._trace.variables[life.process])
        for peer, slot in slots.items():
            index = slot.value - match_index.offset
            confirmed = self._indexes.confirmed(lane, term, peer)
            is_backed = index <= confirmed or 0 < slot.value <= self._reported[lane, term, peer]
            if peer not in peers or index < lowest or is_backed:
                continue
            what = f"only up to index {confirmed + match_index.offset}" if confirmed else "no entry"
            sentence = f"{lane} has {slot.name} = {slot.value}, but {peer} has confirmed {what}"
            sentence += f" in term {term}"
            places = [Place(self._trace.numbers.of(owner), key) for owner, key in slot.path]
            sighting = Sighting(slot.name, life.process, places, len(self._trace.steps))
            role = self._sighting(parts[Part.ROLE], life)
            yield Breach(Invariant.MATCH_IS_CONFIRMED, sentence, sighting, [role])

    def _idle_followers(
        self, finding: Finding, life: _Life, parts: dict[Part, Variable], now: float
    ) -> Iterator[Breach]:
        if finding.idle_since is None or life.role in ("", LEADER):
            return
        sentence = f"{finding.lane} is a {life.role} without a leader, but has not stood for"
        sentence += f" election in the last {now - finding.idle_since:.0f} s"
        variables = self._trace.variables[life.process].all()
        timers = (variable for variable in variables if variable.name in (self._known.timer or ()))
        related = [self._sighting(timer, life) for timer in timers]
        yield Breach(
            Invariant.FOLLOWER_STANDS, sentence, self._sighting(parts[Part.ROLE], life), related
        )

    def _sighting(self, variable: Variable, life: _Life) -> Sighting:
        return Sighting.of(variable, life.process, self._trace)

    def _text_of(self, variable: Variable, life: _Life) -> str:
        return self._trace.variables[life.process].symbol(variable.value)


def _bears_on(breach: Breach, finding: Finding) -> bool:
    """Some right servers have a wrong index for a while, which explains no other bug of theirs."""
    if breach.invariant is Invariant.RESTART_KEEPS_STATE:
        return True
    is_commit = breach.invariant is Invariant.COMMIT_NEVER_FALLS
    rules = _OF_APPLYING if is_commit else _OF_COUNTING
    return breach.lane == finding.lane and finding.requirement in rules


def _suspect_requests(finding: Finding) -> list[Call]:
    """Return the calls that explain a finding if their senders should not have led."""
    if finding.requirement in _OF_RIVALS or _is_exception(finding):
        return finding.calls
    return [finding.call] if finding.call and finding.call.sender == finding.lane else []


def _is_exception(finding: Finding) -> bool:
    return finding.rule.startswith(Health.NO_EXCEPTION.text)
