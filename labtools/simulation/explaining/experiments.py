"""Replays that tell a race from a mere delay.

A pause does two things: it makes a thread late, and it lets other threads run meanwhile. Each
replay keeps the first and prevents the second. A race is proven if the finding is gone in both.

But a replay also moves later events, and prevents later races. So there is a control, which begins
only after the race. In that one, the finding must stay. Last, no server may break the same rule
when all take turns from the start: that would be a bug which no lock mends.
"""

import math
from collections import defaultdict
from typing import Any, NamedTuple

from labtools.simulation.explaining.races import Race
from labtools.simulation.explaining.steps import Trace
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.network import Network, Packet
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Activity, Task, running_or_none

_RETRY = 0.0005  # s after which a thread that is held tries again


class Suspicion(NamedTuple):
    """Where to find a race again in another run of its plan."""

    lane: str  # empty for all servers
    noun: str  # of what has raced: "thread" or "task"
    began: float  # the earlier of the two turns
    ended: float  # the later one
    has_pause: bool

    @classmethod
    def of(cls, race: Race) -> Suspicion:
        activity = race.turn.activity
        began = min(race.turn.began, race.other.began)
        ended = max(race.turn.steps[-1].time, race.other.steps[-1].time)
        # The pause of an event loop lets no other task run.
        has_pause = activity.noun == "thread" and any(step.pause for step in race.turn.steps)
        return cls(activity.process.name, activity.noun, began, ended, has_pause)

    @property
    def afterwards(self) -> Suspicion:
        """That of the control, which leaves the race as it is."""
        return self._replace(began=math.nextafter(self.ended, math.inf))

    @property
    def everywhere(self) -> Suspicion:
        return self._replace(lane="", began=0.0)

    @property
    def experiments(self) -> list[type[Experiment]]:
        return [OneAtATime, PauseAfterTurn] if self.has_pause else [OneAtATime]


class Experiment(TracedRun):
    """It differs from a `Run` of its plan only in the suspected server, from its race on."""

    def __init__(self, *arguments: Any, suspicion: Suspicion) -> None:
        super().__init__(*arguments, trace=Trace(follows_data=False))
        self._suspicion = suspicion

    def _applies_to(self, activity: Activity) -> bool:
        has_begun = self.scheduler.now >= self._suspicion.began
        lanes = [self._suspicion.lane] if self._suspicion.lane else self.cluster.lanes
        return has_begun and activity.process.name in lanes


class OneAtATime(Experiment):
    """While a thread or a task is in its turn, the server's others are held, as by one lock."""

    def __init__(self, *arguments: Any, suspicion: Suspicion) -> None:
        super().__init__(*arguments, suspicion=suspicion)
        self._owners: dict[Process, Activity] = {}
        self._queues: dict[Process, list[Task]] = defaultdict(list)  # the threads that come next
        self._loops: set[object] = set()

    def started(self, activity: Activity) -> None:
        """A thread that the program starts goes on with its starter's work, so it comes first."""
        super().started(activity)
        if isinstance(activity, Task) and running_or_none() and self._is_suspect(activity):
            self._queues[activity.process].insert(0, activity)

    def statement(self, task: Task, statement: Statement) -> None:
        if task.loop and task.loop not in self._loops:
            self._loops.add(task.loop)
            task.loop.hold_tasks(self._must_task_wait)
        activity = task.activity
        if self._is_suspect(activity) and self._owner_of(task.process) is not activity:
            if activity is task and not task.locks:  # The owner may need a lock that it has.
                self._wait_in_queue(task)
            self._owners[task.process] = self._owner_of(task.process) or activity
        super().statement(task, statement)

    def _is_suspect(self, activity: Activity) -> bool:
        return self._applies_to(activity) and activity.noun == self._suspicion.noun

    def _owner_of(self, process: Process) -> Activity | None:
        owner = self._owners.get(process)
        if owner and not self.trace.is_in_turn(owner):
            del self._owners[process]
        return self._owners.get(process)

    def _wait_in_queue(self, task: Task) -> None:
        queue = self._queues[task.process]
        if task not in queue:
            queue.append(task)
        while True:
            # A new thread may wait before its first statement, as a Timer does.
            queue[:] = [other for other in queue if not (other.is_waiting or other.is_done)]
            if queue[0] is task and not self._owner_of(task.process):
                break
            self._hold(task, _RETRY)
        del queue[0]

    def _must_task_wait(self, activity: Activity) -> bool:
        owner = self._owner_of(activity.process)
        if not owner or owner is activity or not self._is_suspect(activity):
            return False
        return not owner.obstacle  # It may need a lock that this task has.


class PauseAfterTurn(Experiment):
    """A pause is put off until its thread sends a message, or has ended its turn.

    Some findings need a server that goes on while one of its messages is late. Those are gone
    in `OneAtATime` too, though no lock would mend them.
    """

    def __init__(self, *arguments: Any, suspicion: Suspicion) -> None:
        super().__init__(*arguments, suspicion=suspicion)
        self._put_off: dict[Task, float] = {}  # s
        self._inherited: dict[Task, float] = {}  # the time before which each sends nothing

    def started(self, activity: Activity) -> None:
        """A thread that a late one starts would have been late too."""
        super().started(activity)
        starter = running_or_none()
        if isinstance(activity, Task) and starter and starter in self._put_off:
            self._inherited[activity] = self.scheduler.now + self._put_off[starter]

    def _pause(self, task: Task, seconds: float) -> None:
        if self._applies_to(task):
            self._put_off[task] = self._put_off.get(task, 0) + seconds
        else:
            super()._pause(task, seconds)

    def statement(self, task: Task, statement: Statement) -> None:
        if task in self._put_off and not self.trace.is_in_turn(task.activity):
            self._hold(task, self._put_off.pop(task))
        super().statement(task, statement)

    def route(self, network: Network, packet: Packet) -> None:
        task = running_or_none()
        if task and not task.process.is_dead:
            inherited = max(self._inherited.pop(task, 0) - self.scheduler.now, 0)
            if seconds := inherited + self._put_off.pop(task, 0):
                self._hold(task, seconds)
        super().route(network, packet)
