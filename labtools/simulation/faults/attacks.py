"""Aim faults at the moments at which Raft is easiest to get wrong, and scatter some more.

To lose a write as in Figure 8 of the paper, three leaders in a row must each be cut off at the
right moment. Faults at random times hardly ever do that. Nor do they often let a server lead again
just after another leader has cut its log, when all that it remembers of its followers is wrong.

So a deposed leader is made to lead again, and may then get the replies of its earlier term. Or a
candidate is cut off, and comes back with a high term and an old log.
"""

from dataclasses import dataclass
from functools import partial

from labtools.rules.messages import agrees
from labtools.rules.raft_entries import Append
from labtools.rules.task import WRITES
from labtools.simulation.cluster.calls import Call
from labtools.simulation.cluster.clients import SUSPENSION, Clients
from labtools.simulation.cluster.servers import CRASH
from labtools.simulation.faults.crashes import Crashes
from labtools.simulation.faults.links import NETWORK, Cut, Links
from labtools.simulation.faults.mix import ACKNOWLEDGED, ANY_TIME, APPENDED, COMMITTED, ELECTED, Mix
from labtools.simulation.faults.workload import Workload
from labtools.simulation.world.chance import Faults

_LONGEST_CUT = 1.5  # s for which a leader is cut off if no other comes
_REPAIRED = "as it has repaired the log of the leader before it"  # a moment for an attack


@dataclass
class _Leadership:
    """A leader's term."""

    leader: str
    term: int
    moment: str  # at which it is attacked
    is_attacked: bool = False
    successor: str = ""  # the leader before it, if that is to come back


class Attacks:
    """Is told what happens in a run, and answers with faults."""

    def __init__(
        self,
        faults: Faults,
        mix: Mix,
        lab: str,
        lanes: list[str],
        links: Links,
        clients: Clients,
        workload: Workload,
        crashes: Crashes,
    ) -> None:
        self._faults = faults
        self._mix = mix
        self._lab = lab
        self._lanes = lanes
        self._links = links
        self._clients = clients
        self._workload = workload
        self._crashes = crashes
        self._leadership = _Leadership("", -1, ANY_TIME, is_attacked=True)
        self._until_next_leader: list[Cut] = []
        self._suspended: set[str] = set()  # at any time
        self._commit = 0  # the highest index that a leader has called committed

    def begin(self) -> None:
        """Scatter outages over the time of faults."""
        self._faults.scatter("outage", self._mix.outages, self._mix.seconds, self._outage)

    def end(self) -> None:
        """End all faults. One server may fall silent, if the others are a majority."""
        probability = self._mix.silence if len(self._lanes) > 2 else 0
        if fault := self._faults.draw(probability, NETWORK, "silence", place="silence"):
            victims = self._clients.leader, fault.chance.pick(self._lanes, "other")
            victim = fault.chance.pick(victims, "victim")
            # `labs check` accepts a leader that stays quiet after a suspension until it is called.
            if set(self._lanes) - self._suspended - {victim}:
                self._links.silence(fault, victim)
        self._faults.are_over = True
        self._links.heal_all()

    def _outage(self, number: int) -> None:
        lane = self._faults.chance.pick(self._lanes, "victim", number)
        leader = self._leadership.leader
        if leader not in ("", lane) and self._faults.chance.number("only a link", number) < 0.5:
            cut = self._cut_link(leader, lane, 1, ("outage", number))
        else:
            cut = self._disturb(lane, 1, "", ("outage", number))
        if cut:
            duration = cut.fault.chance.between(0.1, 0.8, "duration")
            self._faults.after(duration, partial(self._links.heal, cut))

    def _cut_link(self, leader: str, follower: str, probability: float, key: object) -> Cut | None:
        """Perhaps let one follower miss the heartbeats, so that it stands for election."""
        fault = self._faults.draw(probability, NETWORK, key, place="link")
        return self._links.cut_link(fault, leader, follower) if fault else None

    def _disturb(
        self, lane: str, probability: float, when: str, key: tuple[str, int]
    ) -> Cut | None:
        """Perhaps cut a server off, suspend it, or crash it; return the cut, if it is one."""
        kinds = [NETWORK] * 5
        if self._clients.can_suspend:
            kinds.append(SUSPENSION)
        if self._lab == "6c":
            kinds += [CRASH] * 2
        kind = self._faults.chance.pick(kinds, "weapon", key)
        if not (fault := self._faults.draw(probability, kind, key, place=key[0])):
            return None
        if kind == SUSPENSION:
            self._suspended.add(lane)
            self._clients.suspend(fault, lane, when)
        elif kind == CRASH:
            self._crashes.crash(fault, lane, when)
        else:
            other = fault.chance.pick(self._lanes, "companion")
            is_pair = len(self._lanes) > 3 and other != lane
            return self._links.cut(fault, [lane, other] if is_pair else [lane], when)
        return None

    # Leaders

    def see_heartbeat(self, leader: str, term: int) -> None:
        """Take an AppendEntries that is about to set out."""
        if term <= self._leadership.term:
            return
        chance = self._faults.chance
        deposed = self._leadership
        self._leadership = _Leadership(leader, term, chance.pick(self._mix.moments, "moment", term))
        for cut in self._until_next_leader:
            delay = cut.fault.chance.pick(self._mix.healing, "healing")
            self._faults.after(delay, partial(self._links.heal, cut))
        self._until_next_leader.clear()
        may_come_back = deposed.leader not in ("", leader) and not deposed.successor
        if may_come_back and chance.number("comeback", term) < self._mix.comeback:
            self._leadership.successor = deposed.leader
            self._leadership.moment = _REPAIRED
        # One write cuts the log of its successor, and leaves that log shorter than it was.
        most_writes = 1 if self._leadership.successor else self._mix.burst
        self._workload.see_leader(leader, deposed.leader, term, most_writes)
        # A leader that never comes to its moment is attacked all the same.
        timeout = chance.between(0.02, 0.3, term) if self._leadership.moment == ANY_TIME else 0.4
        self._faults.after(timeout, partial(self._attack, self._leadership, ANY_TIME))
        self._reach(leader, ELECTED)

    def see_candidate(self, lane: str, term: int) -> None:
        """Take a RequestVote that is about to set out. The leader may get its followers back."""
        if not self._until_next_leader or term <= self._leadership.term:
            return
        if lane == self._leadership.leader:
            return
        if fault := self._faults.draw(self._mix.lone_candidate, NETWORK, term, place="candidate"):
            for cut in self._until_next_leader:
                self._links.heal(cut)
            self._until_next_leader.clear()
            self._links.cut(fault, [lane], "as it asks for votes")

    def see_append(self, lane: str, append: Append) -> None:
        """Take an AppendEntries that this server is about to send, or has accepted."""
        if lane != append.call.sender:
            self._see_accepted(lane, append)
            return
        self.see_heartbeat(lane, append.term)
        if any(entry.first is append.call and entry.text for entry in append.entries):
            self._reach(lane, APPENDED)
        if append.commit > self._commit:
            self._commit = append.commit
            self._reach(lane, COMMITTED)

    def _see_accepted(self, follower: str, append: Append) -> None:
        leadership = self._leadership
        is_successor = follower == leadership.successor and append.term == leadership.term
        if is_successor and append.ends_in_its_term:
            self._reach(append.call.sender, _REPAIRED)

    def see_reply(self, call: Call) -> None:
        if call.name in WRITES and agrees(call.reply):
            self._reach(call.receiver, ACKNOWLEDGED)

    def _reach(self, lane: str, moment: str) -> None:
        if (lane, moment) == (self._leadership.leader, self._leadership.moment):
            self._attack(self._leadership, moment)

    def _attack(self, leadership: _Leadership, moment: str) -> None:
        if leadership.is_attacked or leadership is not self._leadership:
            return
        leadership.is_attacked = True
        key = "reign", leadership.term  # This is hashed: another text would change the runs.
        if moment == _REPAIRED:
            cut = self._cut_link(leadership.leader, leadership.successor, self._mix.attack, key)
        else:
            cut = self._disturb(leadership.leader, self._mix.attack, moment, key)
        if cut:
            self._until_next_leader.append(cut)
            longest = max(_LONGEST_CUT, *self._mix.healing)
            self._faults.after(longest, partial(self._links.heal, cut))
