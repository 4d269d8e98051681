"""Aim faults at the moments at which Raft is easiest to get wrong, and scatter some more.

To lose a write as in Figure 8 of the paper, three leaders in a row must each be cut off at the
right moment. Faults at random times hardly ever do that.
"""

import math
from collections import Counter
from dataclasses import dataclass
from functools import partial

from labtools.rules.messages import agrees
from labtools.rules.raft_entries import Append
from labtools.rules.task import VOTE
from labtools.simulation.chance import Fault, Faults, Seed
from labtools.simulation.program import Program
from labtools.simulation.raft.calls import Call
from labtools.simulation.raft.clients import REQUEST, SUSPENSION, Clients
from labtools.simulation.raft.cluster import CRASH, Cluster
from labtools.simulation.raft.links import NETWORK, Cut, Links
from labtools.simulation.raft.mix import ACKNOWLEDGED, ANY_TIME, APPENDED, COMMITTED, ELECTED, Mix
from labtools.simulation.scheduler import Scheduler, Task
from labtools.simulation.statements import Statement

_FILE_WORDS = {"dump", "flush", "fsync", "open", "rename", "replace", "truncate", "write"}
_NEAR_FILES = 10  # times as many statements are crash points in a function with one of these words
_CRASH_INTERVAL = 0.6  # s between such crashes; restarts are slow, and a cluster must make progress
_LONGEST_CUT = 1.5  # s for which a leader is cut off if no other comes


@dataclass
class _Leadership:
    """A leader's term."""

    leader: str
    term: int
    moment: str  # at which it is attacked
    is_attacked: bool = False


def _crash_points(program: Program, seed: Seed, share: float) -> set[Statement]:
    """Return the statements before which a server may crash."""
    statements = program.statements if share else []
    savers = {statement.function for statement in statements if statement.reads & _FILE_WORDS}
    return {
        statement
        for statement in statements
        if seed.chooses(share * (_NEAR_FILES if statement.function in savers else 1), statement.key)
    }


class Attacks:
    """Is told what happens in a run, and answers with faults."""

    def __init__(
        self,
        scheduler: Scheduler,
        program: Program,
        faults: Faults,
        mix: Mix,
        lab: str,
        cluster: Cluster,
        links: Links,
        clients: Clients,
    ) -> None:
        self.crash_points = _crash_points(program, faults.seed, mix.deadly)
        self._scheduler = scheduler
        self._program = program
        self._faults = faults
        self._mix = mix
        self._lab = lab
        self._cluster = cluster
        self._links = links
        self._clients = clients
        self._leadership = _Leadership("", -1, ANY_TIME, is_attacked=True)
        self._deposed = ""  # the leader before this one
        self._until_next_leader: list[Cut] = []
        self._commit = 0  # the highest index that a leader has called committed
        self._next_crash = math.inf  # the earliest time for a crash at a crash point
        self._visits: Counter[tuple[str, Statement]] = Counter()
        self._with_entries: set[object] = set()  # AppendEntries with entries

    def begin(self) -> None:
        """Scatter outages and requests over the time of faults."""
        self._next_crash = 0.0
        scattered = (self._mix.outages, self._outage), (self._mix.requests, self._request)
        for rate, action in scattered:
            count = math.ceil(rate * self._mix.seconds)
            for number in range(count):
                delay = self._faults.chance.between(0, self._mix.seconds, action.__name__, number)
                self._scheduler.after(delay, partial(action, number))

    def _outage(self, number: int) -> None:
        lane = self._faults.chance.pick(self._cluster.lanes, "victim", number)
        if cut := self._disturb(lane, 1, "", ("outage", number)):
            duration = cut.fault.chance.between(0.1, 0.8, "duration")
            self._scheduler.after(duration, partial(self._links.heal, cut))

    def _request(self, number: int) -> None:
        if not (fault := self._faults.draw(1, REQUEST, number)):
            return
        lane = fault.chance.pick([self._clients.leader, *self._cluster.lanes], "lane")
        if self._lab == "6" or fault.chance.number("asks") < 0.05:
            self._clients.ask_for_leader(fault, lane)
        elif fault.chance.number("reads") < 0.4:
            self._clients.read(fault, lane)
        else:
            self._clients.write(fault, fault.chance.pick((lane, self._clients.leader), "writes"))

    def _disturb(self, lane: str, probability: float, when: str, key: object) -> Cut | None:
        """Perhaps cut a server off, suspend it, or crash it; return the cut, if it is one."""
        kinds = [NETWORK] * 5
        if self._clients.can_suspend:
            kinds.append(SUSPENSION)
        if self._lab == "6c":
            kinds += [CRASH] * 2
        kind = self._faults.chance.pick(kinds, "weapon", key)
        if not (fault := self._faults.draw(probability, kind, key)):
            return None
        if kind == SUSPENSION:
            self._clients.suspend(fault, lane, when)
        elif kind == CRASH:
            self._crash(fault, lane, when)
        else:
            other = fault.chance.pick(self._cluster.lanes, "companion")
            is_pair = len(self._cluster.lanes) > 3 and other != lane
            return self._links.cut(fault, [lane, other] if is_pair else [lane], when)
        return None

    # Leaders

    def see_heartbeat(self, leader: str, term: int) -> None:
        """Take an AppendEntries that is about to set out."""
        if term <= self._leadership.term:
            return
        chance = self._faults.chance
        self._deposed = self._leadership.leader
        self._leadership = _Leadership(leader, term, chance.pick(self._mix.moments, "moment", term))
        self._clients.leader = leader
        for cut in self._until_next_leader:
            delay = cut.fault.chance.pick(self._mix.healing, "healing")
            self._scheduler.after(delay, partial(self._links.heal, cut))
        self._until_next_leader.clear()
        self._call_new_leader(leader, term)
        # A leader that never comes to its moment is attacked all the same.
        timeout = chance.between(0.02, 0.3, term) if self._leadership.moment == ANY_TIME else 0.4
        self._scheduler.after(timeout, partial(self._attack, self._leadership, ANY_TIME))
        self._reach(leader, ELECTED)

    def _call_new_leader(self, leader: str, term: int) -> None:
        """Let clients be the first to call a new leader."""
        if self._lab == "6" or not self._mix.attack:
            return
        has_sessions = self._lab == "6c"
        probability = 0.8 if has_sessions else 0.6
        if fault := self._faults.draw(probability, REQUEST, "first write", term):
            self._clients.write(fault, leader, retries=has_sessions)
        if not has_sessions:
            return
        if fault := self._faults.draw(0.5, REQUEST, "first read", term):
            self._clients.read(fault, leader)

    def see_append(self, lane: str, append: Append) -> None:
        """Take what the rules have read in an AppendEntries, before it sets out."""
        if lane != append.call.sender:
            return
        self.see_heartbeat(lane, append.term)
        if append.entries:
            self._with_entries.add(append.call)
        if any(entry.first is append.call and entry.text for entry in append.entries):
            self._reach(lane, APPENDED)
        if append.commit > self._commit:
            self._commit = append.commit
            self._reach(lane, COMMITTED)

    def see_write(self, key: str) -> None:
        """Take a write whose client has learned of its success."""
        occasion, _ = self._faults.occasion("written")
        if not self._deposed or self._lab != "6c":
            return
        if fault := self._faults.draw(0.7, REQUEST, occasion):
            self._clients.read(fault, self._deposed, key)

    def _reach(self, lane: str, moment: str) -> None:
        if (lane, moment) == (self._leadership.leader, self._leadership.moment):
            self._attack(self._leadership, moment)

    def _attack(self, leadership: _Leadership, moment: str) -> None:
        if leadership.is_attacked or leadership is not self._leadership:
            return
        leadership.is_attacked = True
        key = "reign", leadership.term  # This is hashed: another text would change the runs.
        if cut := self._disturb(leadership.leader, self._mix.attack, moment, key):
            self._until_next_leader.append(cut)
            longest = max(_LONGEST_CUT, *self._mix.healing)
            self._scheduler.after(longest, partial(self._links.heal, cut))

    # Crashes

    def see_reply(self, call: Call) -> None:
        """Take a reply that has set out. What it promises must be on the disk by now."""
        is_write = call.name in ("SetVal", "CompareAndSet")
        is_promise = is_write or call.name == VOTE or call in self._with_entries
        if not is_promise or not agrees(call.reply):
            return
        if is_write:
            self._reach(call.receiver, ACKNOWLEDGED)
        occasion, _ = self._faults.occasion(f"{call.receiver} replies")
        if fault := self._faults.draw(self._mix.crash, CRASH, occasion):
            self._crash(fault, call.receiver, f"just after its reply to {call.method.name}")

    def see_statement(self, task: Task, statement: Statement) -> None:
        if statement not in self.crash_points or self._scheduler.now < self._next_crash:
            return
        lane = task.process.name
        self._visits[lane, statement] += 1
        visit = self._visits[lane, statement]
        # Without the divisor, most crashes would come in loops that only poll.
        if fault := self._faults.draw(0.3 / visit, CRASH, lane, statement.key, visit):
            self._next_crash = self._scheduler.now + _CRASH_INTERVAL
            where = f"{statement.file}:{statement.line} `{self._program.text(statement)}`"
            self._cluster.crash(fault, lane, f"in {statement.function}, before {where}")

    def _crash(self, fault: Fault, lane: str, when: str) -> None:
        server = self._cluster.servers[lane]
        if last := server.last_statement:
            where = f"{last.file}:{last.line} `{self._program.text(last)}`"
            when = f"{when}, after {where}" if when else f"after {where}"
        if not server.is_dead:
            self._cluster.crash(fault, lane, when)
