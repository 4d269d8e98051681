"""Faults that come as a server of lab 6c saves: a crash, or a disk that is slow.

A save is an `fsync`, or a transaction of sqlite3. One that follows another in the same step is the
best moment for a crash, since the files then have half of a change.
"""

import sys
from collections import Counter
from typing import NamedTuple

from labtools.simulation.cluster.servers import CRASH
from labtools.simulation.faults.crashes import Crashes
from labtools.simulation.faults.mix import Mix
from labtools.simulation.faults.pauses import UNDER_A_LOCK
from labtools.simulation.world.chance import Faults
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Task

_SLOW_DISK = "slow disk"
_DELAYS = 0.01, 0.06, 0.12, 0.4  # s; the longer ones outlast a heartbeat, or an election timeout


class _Step(NamedTuple):
    """What a thread does between two waits, as of its last save."""

    task: Task
    began: float
    operations: int  # of its disk, before that save
    earlier_saves: int  # in this step, that have changed something


class Saves:
    def __init__(self, faults: Faults, mix: Mix, crashes: Crashes) -> None:
        self._faults = faults
        self._mix = mix
        self._crashes = crashes
        self._steps: dict[Process, _Step] = {}
        self._visits: Counter[str] = Counter()  # by the functions on the stack, and earlier saves

    def crash_perhaps(self, task: Task) -> None:
        """Take a thread that begins a save."""
        server = task.process
        if not (self._mix.torn_save or self._mix.half_save) or not server.disk:
            return
        earlier_saves = self._count_earlier_saves(task, server.disk.operations)
        # Before the first leader there is little to lose, and a crash would only use the run up.
        if not (self._crashes.is_allowed and self._crashes.has_had_leader):
            return
        stack = server.program.stack(sys._getframe())
        site = " ".join([*(place.function for place in stack), str(earlier_saves)])
        self._visits[site] += 1
        visit = self._visits[site]
        probability = self._mix.half_save if earlier_saves else self._mix.torn_save
        # A rare way to save, such as the repair of a log, must get its crash too.
        probability /= visit
        if fault := self._faults.draw(probability, CRASH, site, visit, place=f"save in {site}"):
            when = "between two saves of one step" if earlier_saves else "as it saves"
            self._crashes.cut_power(fault, server.name, f"{when}{_where(task)}")

    def _count_earlier_saves(self, task: Task, operations: int) -> int:
        step = self._steps.get(task.process)
        count = 0
        if step and step.task is task and step.began == task.since:
            count = step.earlier_saves + (operations > step.operations)
        self._steps[task.process] = _Step(task, task.since, operations, count)
        return count

    def draw_delay(self, task: Task) -> float | None:
        """Return the seconds by which a save is slow, if it is. The other threads go on."""
        if not self._mix.slow_save or not self._crashes.has_begun:
            return None
        lane = task.process.name
        occasion, _ = self._faults.occasion(f"{lane} saves")
        probability = self._mix.slow_save * (UNDER_A_LOCK if task.locks else 1)
        if not (fault := self._faults.draw(probability, _SLOW_DISK, occasion, place="save")):
            return None
        seconds = self._faults.stretched(fault.chance.pick(_DELAYS, "delay"))
        fault.text = f"{lane} waits {seconds * 1000:.0f} ms for its disk{_where(task)}"
        return seconds


def _where(task: Task) -> str:
    """Return the line of the running thread, as the end of a sentence."""
    program = task.process.program
    stack = program.stack(sys._getframe())
    if not stack:
        return ""
    return f", in {stack[-1].function} at {stack[-1]} `{program.text(stack[-1])}`"
