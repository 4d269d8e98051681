"""When the servers of lab 6c crash: just after a promise, or in the middle of a save."""

import math
from collections import Counter

from labtools.rules.messages import agrees
from labtools.rules.raft_entries import Append
from labtools.rules.task import VOTE, WRITES
from labtools.simulation.chance import Fault, Faults
from labtools.simulation.process import Process
from labtools.simulation.program import Program
from labtools.simulation.raft.calls import Call
from labtools.simulation.raft.cluster import CRASH, Cluster
from labtools.simulation.raft.mix import Mix
from labtools.simulation.scheduler import Scheduler, Task
from labtools.simulation.statements import Statement

_INTERVAL = 0.25  # s between such crashes; restarts are slow, and a cluster must make progress
_ORDINARY = 0.3  # times as many crashes follow other promises as a vote, or the repair of a log


class Crashes:
    """`points` are the statements before which a server may crash."""

    def __init__(
        self, scheduler: Scheduler, program: Program, faults: Faults, mix: Mix, cluster: Cluster
    ) -> None:
        statements = program.statements
        savers = {statement.function for statement in statements if statement.may_change_files}
        self._deadly = {
            statement for statement in statements if faults.seed.chooses(mix.deadly, statement.key)
        }
        self.points = set(self._deadly)
        if mix.broken_save:
            self.points |= {statement for statement in statements if statement.function in savers}
        self._operations: Counter[Process] = Counter()  # of its disk, at its last crash point
        self._scheduler = scheduler
        self._program = program
        self._faults = faults
        self._mix = mix
        self._cluster = cluster
        self._next_crash = math.inf  # the earliest time for a crash at a crash point
        self._visits: Counter[tuple[str, Statement]] = Counter()
        self._followed: dict[str, int] = {}  # by follower: the last term that has given it entries
        self._weights: dict[object, float] = {}  # of a crash after the reply to an AppendEntries

    def begin(self) -> None:
        self._next_crash = 0.0

    def crash(self, fault: Fault, lane: str, when: str) -> None:
        server = self._cluster.servers[lane]
        if last := server.last_statement:
            where = self._quoted(last)
            when = f"{when}, after {where}" if when else f"after {where}"
        if not server.is_dead:
            self._cluster.crash(fault, lane, when)

    def see_claim(self, lane: str, append: Append) -> None:
        """Take an AppendEntries that this server is about to send, or has accepted."""
        if append.entries and lane == append.call.receiver:
            may_repair = self._followed.get(lane) != append.term
            self._followed[lane] = append.term
            self._weights[append.call] = 1 if may_repair else _ORDINARY

    def see_reply(self, call: Call) -> None:
        """Take a reply that has set out. What it promises must be on the disk by now."""
        if not self._mix.crash or not agrees(call.reply):
            return
        weight = self._weights.pop(call, 0)
        if call.name == VOTE:
            weight = 1
        elif call.name in WRITES:
            weight = _ORDINARY
        if not weight:
            return
        occasion, _ = self._faults.occasion(f"{call.receiver} replies")
        if fault := self._faults.draw(weight * self._mix.crash, CRASH, occasion, place=call.name):
            self.crash(fault, call.receiver, f"just after its reply to {call.method.name}")

    def see_restart(self, lane: str) -> None:
        """Take a server that listens again. Its start must not have harmed its files."""
        occasion, _ = self._faults.occasion(f"{lane} is back")
        if fault := self._faults.draw(
            _ORDINARY * self._mix.crash, CRASH, occasion, place="restart"
        ):
            self.crash(fault, lane, "just after its restart")

    def see_statement(self, task: Task, statement: Statement) -> None:
        server = task.process
        if statement not in self.points or not server.disk:
            return
        has_used_disk = server.disk.operations > self._operations[server]
        self._operations[server] = server.disk.operations
        if self._scheduler.now < self._next_crash:
            return
        lane = server.name
        self._visits[lane, statement] += 1
        visit = self._visits[lane, statement]
        probability = self._mix.broken_save if has_used_disk else 0
        if statement in self._deadly:
            probability += 0.3 / visit  # Otherwise most crashes would come in loops that only poll.
        if fault := self._faults.draw(
            probability, CRASH, lane, statement.key, visit, place=statement.key
        ):
            self._next_crash = self._scheduler.now + _INTERVAL
            where = self._quoted(statement)
            self._cluster.crash(fault, lane, f"in {statement.function}, before {where}")

    def _quoted(self, statement: Statement) -> str:
        return f"{statement.file}:{statement.line} `{self._program.text(statement)}`"
