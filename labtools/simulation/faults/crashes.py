"""When the servers of lab 6c crash: just after a promise, or in the middle of a save."""

import math
from collections import Counter
from operator import attrgetter

from labtools.records import calls as records
from labtools.rules.messages import agrees
from labtools.rules.raft_entries import Append, Entry
from labtools.rules.task import VOTE, WRITES
from labtools.simulation.cluster.calls import Call
from labtools.simulation.cluster.servers import CRASH, Cluster
from labtools.simulation.faults.mix import COMMITTED, Mix
from labtools.simulation.world.chance import Fault, Faults
from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.process import Process
from labtools.simulation.world.program import Program
from labtools.simulation.world.scheduler import Scheduler, Task

_INTERVAL = 0.25  # s between such crashes; restarts are slow, and a cluster must make progress
_ORDINARY = 0.3  # times as many crashes follow other promises as a vote, or the repair of a log
# A promise is likeliest to be broken while the disk is busy, after a restart with a torn file,
# or if it has replaced entries.
_RISKY = 0.7  # the probability of a crash after it


class Crashes:
    """`points` are the statements before which a server may crash."""

    def __init__(
        self, scheduler: Scheduler, program: Program, faults: Faults, mix: Mix, cluster: Cluster
    ) -> None:
        statements = program.statements
        savers = {statement.function for statement in statements if statement.may_change_files}
        self.has_had_leader = False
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
        self._follows_promises = bool(mix.crash or mix.torn_save or mix.half_save or mix.slow_save)
        self._cluster = cluster
        self._next_crash = math.inf  # the earliest time for a crash at a crash point
        self._visits: Counter[tuple[str, Statement]] = Counter()
        self._followed: dict[str, int] = {}  # by follower: the last term that has given it entries
        self._last_entries: dict[str, Entry] = {}  # the newest that each has sent or accepted
        self._replacing: set[object] = set()  # the AppendEntries that have replaced entries
        self._commit = 0  # the highest index that a leader has called committed
        self._weights: dict[object, float] = {}  # of a crash after the reply to an AppendEntries

    def begin(self) -> None:
        self._next_crash = 0.0

    @property
    def has_begun(self) -> bool:
        return self._next_crash < math.inf

    @property
    def is_allowed(self) -> bool:
        """Whether a crash at a crash point or in a save may come now."""
        return self._scheduler.now >= self._next_crash

    def crash(self, fault: Fault, lane: str, when: str) -> None:
        server = self._cluster.servers[lane]
        if last := server.last_statement:
            where = self._quoted(last)
            when = f"{when}, after {where}" if when else f"after {where}"
        if not server.is_dead:
            self._cluster.crash(fault, lane, when, needs_power_cut=server.syncs > 0)

    def cut_power(self, fault: Fault, lane: str, where: str) -> None:
        """Crash a server in the middle of a save."""
        self._next_crash = self._scheduler.now + self._faults.stretched(_INTERVAL)
        self._cluster.crash(fault, lane, where, needs_power_cut=True)

    def see_claim(self, lane: str, append: Append) -> None:
        """Take an AppendEntries that this server is about to send, or has accepted."""
        self.has_had_leader = True
        if append.entries and lane == append.call.receiver:
            may_repair = self._followed.get(lane) != append.term
            self._followed[lane] = append.term
            self._weights[append.call] = 1 if may_repair else _ORDINARY
        if append.entries:
            self._note_entries(lane, append)
        if append.commit > self._commit and lane == append.call.sender:
            self._commit = append.commit
            if fault := self._draw_after_promise(lane, 0, append.call):
                self.crash(fault, lane, COMMITTED)

    def _note_entries(self, lane: str, append: Append) -> None:
        old = self._last_entries.get(lane, append.entries[-1])
        if any(entry.index <= old.index and entry.term > old.term for entry in append.entries):
            self._replacing.add(append.call)
        self._last_entries[lane] = max(old, append.entries[-1], key=attrgetter("term", "index"))

    def see_reply(self, call: Call) -> None:
        """Take a reply that has set out. What it promises must be on the disk by now."""
        if not self._follows_promises or not agrees(call.reply):
            return
        weight = self._weights.pop(call, 0)
        if call.name == VOTE:
            weight = 1
        elif call.name in WRITES:
            weight = _ORDINARY
        if not weight:
            return
        if fault := self._draw_after_promise(call.receiver, weight, call):
            self.crash(fault, call.receiver, f"just after its reply to {call.method.name}")

    def _draw_after_promise(self, lane: str, weight: float, promise: records.Call) -> Fault | None:
        is_saving = self._cluster.servers[lane].syncs > 0
        is_risky = is_saving or lane in self._cluster.torn or promise in self._replacing
        probability = _RISKY if is_risky and self._follows_promises else weight * self._mix.crash
        if not probability:
            return None
        occasion, _ = self._faults.occasion(f"{lane} replies")
        return self._faults.draw(probability, CRASH, occasion, place=promise.method.name)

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
        if not self.is_allowed:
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
            self._next_crash = self._scheduler.now + self._faults.stretched(_INTERVAL)
            where = self._quoted(statement)
            self._cluster.crash(fault, lane, f"in {statement.function}, before {where}")

    def _quoted(self, statement: Statement) -> str:
        return f"{statement.file}:{statement.line} `{self._program.text(statement)}`"
