"""The virtual clock, and threads that run one at a time.

Each simulated thread is a greenlet. It runs until it has to wait, and running takes no virtual
time. The clock then jumps to the next event.
"""

import heapq
import itertools
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from greenlet import getcurrent, greenlet

from labtools.simulation.world.program import Place

# A loop that never waits would stop the clock. After so many rounds it takes virtual time.
FREE_ROUNDS = 100
LATENCY = 0.0001  # s that a thread needs at most to wake up; this decides the order of threads
_SHORTEST_WAIT = 0.001  # s; a real timer may be late too, and polling in microseconds is costly
_INSTANT = 1e-9  # s; too short to show, but it gives events an order

# [time, number, action, owner], since the heap compares lists fastest. The owner is the process on
# whose clock the alarm is set, or None.
Alarm = list[Any]


class Killed(BaseException):
    """Unwinds a thread whose process is gone."""


class Obstacle(Protocol):
    """Something that only certain threads can end a wait for, such as a lock."""

    is_certain: bool  # False if some other thread might end the wait after all

    @property
    def wanted(self) -> str:
        """What a thread waits for, in words."""

    @property
    def taken(self) -> float:
        """The time since which the same thread has been in the way; infinite if it is not known."""

    def holders(self) -> Sequence[Activity]:
        """Return those of which one must go on first; none if that is not known."""


class Activity(Protocol):
    """What runs a program's code, and what a finding names: a thread, or a task of asyncio."""

    noun: str  # "thread" or "task"
    process: Any  # a Process
    name: str
    serves: Any  # the Rpc that it is the handler of
    last_call: Any  # the last Rpc that it has made, or whose reply it has asked for
    obstacle: Obstacle | None  # of a wait without a timeout

    @property
    def is_done(self) -> bool: ...

    @property
    def is_looping(self) -> bool:
        """Whether it has gone round a loop many times without waiting."""

    @property
    def since(self) -> float:
        """The time at which it has last begun or ceased to wait."""

    def stack(self) -> list[Place]:
        """Return the program's lines at which it waits, the innermost last."""


class Scheduler:
    """Runs actions in the order of their virtual times."""

    def __init__(self) -> None:
        self.now = 0.0  # s
        self.steps = 0  # the actions so far, as a measure of work that no machine changes
        self.is_stopped = False
        self._alarms: list[Alarm] = []
        self._numbers = itertools.count()
        self._home = getcurrent()
        self._entered: object = None  # the process that has run last
        self._idle: list[_Carrier] = []

    def after(self, delay: float, action: Callable[[], object], owner: object = None) -> Alarm:
        alarm = [self.now + delay, next(self._numbers), action, owner]
        heapq.heappush(self._alarms, alarm)
        return alarm

    @staticmethod
    def cancel(alarm: Alarm) -> None:
        alarm[2] = None

    def run(self, until: float) -> None:
        """Run all that is due up to this time, unless `stop` is called first."""
        alarms = self._alarms
        while alarms and alarms[0][0] <= until and not self.is_stopped:
            when, _, action, _ = heapq.heappop(alarms)
            if action:
                self.now = when
                self.steps += 1
                action()
        if not self.is_stopped:
            self.now = until

    def upcoming(self) -> Alarm | None:
        """Return the alarm that is due next."""
        while self._alarms and not self._alarms[0][2]:
            heapq.heappop(self._alarms)
        return self._alarms[0] if self._alarms else None

    def step(self) -> None:
        """Run only the upcoming action."""
        self.upcoming()
        when, _, action, _ = heapq.heappop(self._alarms)
        self.now = max(self.now, when)
        self.steps += 1
        action()

    def tick(self) -> None:
        """Move the clock by an instant too short to show, so that the next event comes later."""
        self.now += _INSTANT

    def fast_forward(self, process: Any, most: float) -> bool:
        """Run the next action of one process now, by putting only its own clock forward.

        Return False, and do nothing, if that would take more than `most` seconds.
        """
        own_alarms = [alarm for alarm in self._alarms if alarm[3] is process and alarm[2]]
        if not own_alarms:
            return False
        first = min(own_alarms)
        seconds = max(first[0] - self.now, 0)
        if seconds > most:
            return False
        for alarm in own_alarms:
            alarm[0] -= seconds
        heapq.heapify(self._alarms)
        process.put_clock_forward(seconds)
        action = first[2]
        self.cancel(first)
        self.tick()
        self.steps += 1
        action()
        return True

    def stop(self) -> None:
        self.is_stopped = True

    def close(self) -> None:
        """End the idle greenlets, which the garbage collector would keep."""
        self._alarms.clear()
        while self._idle:
            self._idle.pop().throw()


class _Carrier(greenlet):
    """Runs one thread after another, because a new greenlet costs more than a short thread."""

    task: Task

    def run(self) -> None:
        while True:
            scheduler = self.task.scheduler
            self.task.main()
            scheduler._idle.append(self)
            scheduler._home.switch()


class Task:
    """A simulated thread. It begins in a moment. See also `Activity`."""

    noun = "thread"

    def __init__(
        self, scheduler: Scheduler, process: Any, name: str, function: Callable[[], object]
    ) -> None:
        self.scheduler = scheduler
        self.process = process
        self.name = name
        self.is_done = False
        self.is_daemon = True
        self.joiners = Waiters()
        self.thread: Any = None  # its threading.Thread, once the program has asked for one
        self.loop: Any = None  # the event loop of asyncio that it runs
        self.serves: Any = None
        self.last_call: Any = None
        self.locks: list[int] = []  # the numbers of those that it holds
        self.has_locked = False  # It has taken a lock since it last waited.
        self.printing = 0  # the statements that only print, and that it is inside of
        self.locals: dict[int, tuple[object, dict[str, Any]]] = {}  # by id: each threading.local
        self.busy = 0.0  # rounds of loops since it last waited
        self.since = scheduler.now
        self.is_waiting = False
        self.obstacle: Obstacle | None = None
        self._function = function
        # Its latencies are its own, so that waking another thread, as a logger may, changes none.
        self._latency = LATENCY * process.order.random()
        self._stride = LATENCY * process.order.random()
        self._carrier: _Carrier | None = None
        self._is_woken = False
        self._alarm: Alarm | None = None
        self.wake()

    @property
    def activity(self) -> Activity:
        """The task of asyncio that it is running, or else the thread itself."""
        return (self.loop and self.loop.activity()) or self

    @property
    def is_looping(self) -> bool:
        return self.busy > FREE_ROUNDS and not self.is_waiting and not self.is_done

    @property
    def wait_ends(self) -> float | None:
        """The time at which its wait times out, if it is in such a wait."""
        is_timed = self.is_waiting and not self._is_woken
        return self._alarm[0] if self._alarm and is_timed else None

    def stack(self) -> list[Place]:
        return self.process.program.stack(self._carrier.gr_frame if self._carrier else None)

    def serve(self, rpc: Any) -> None:
        """Become the handler of a call."""
        self.serves = rpc
        self.since = self.scheduler.now
        self.busy = 0.0
        self.has_locked = False

    def main(self) -> None:
        error = None
        try:
            if not self.process.is_dead:
                self._function()
        except BaseException as raised:
            error = raised
        self.is_done = True
        self._carrier = None
        self.locals = {}
        self.joiners.wake_all()
        self.process.ended(self, error)

    def resume(self) -> None:
        """Let it run until it waits again. Only the scheduler's own greenlet may call this."""
        if self.is_done:
            return
        scheduler = self.scheduler
        self.process.turns += 1
        if scheduler._entered is not self.process:
            scheduler._entered = self.process
            self.process.enter()
        if self.loop:
            self.loop.enter()
        if self._carrier is None:
            idle = scheduler._idle
            self._carrier = idle.pop() if idle else _Carrier(parent=scheduler._home)
            self._carrier.task = self
            self._carrier.gr_context = None  # A new thread has no context variables.
        self._carrier.switch()

    def wake(self) -> None:
        if self._alarm:
            self.scheduler.cancel(self._alarm)
        self._is_woken = True
        self.obstacle = None
        self._latency = (self._latency + self._stride) % LATENCY
        self._alarm = self.scheduler.after(self._latency, self.resume, self.process)

    def wait(self, timeout: float | None, obstacle: Obstacle | None = None) -> bool:
        """Wait for `wake`; return False if the timeout has come first."""
        self.since = self.scheduler.now
        self.is_waiting = True
        self._is_woken = False
        if timeout is None:
            self.obstacle = obstacle
            self.hold(None)
        else:
            self.hold(timeout if timeout > _SHORTEST_WAIT else _SHORTEST_WAIT)
        self.since = self.scheduler.now
        self.is_waiting = False
        self.busy = 0.0
        self.has_locked = False
        return self._is_woken

    def hold(self, seconds: float | None) -> None:
        """Let time pass, as when the operating system runs something else."""
        process = self.process
        scheduler = self.scheduler
        if seconds is None:
            self._alarm = None
        else:
            self._latency = (self._latency + self._stride) % LATENCY
            # This is `scheduler.after`, written out: polling programs come here all the time.
            when = scheduler.now + (seconds + self._latency)
            self._alarm = [when, next(scheduler._numbers), self.resume, process]
            heapq.heappush(scheduler._alarms, self._alarm)
        if not process.is_dead:
            scheduler._home.switch()
        if process.is_dead:
            raise Killed


class Waiters:
    """The threads that wait for one thing, in the order in which they came."""

    def __init__(self) -> None:
        self._tasks: list[Task] = []

    def wait(self, timeout: float | None = None, obstacle: Obstacle | None = None) -> bool:
        """Let the running thread wait until it is woken; return False if it has timed out."""
        if timeout is not None:
            timeout = float(+timeout)  # What is no number must fail before the thread is listed.
        task = running()
        self._tasks.append(task)
        is_woken = task.wait(timeout, obstacle)
        if not is_woken:
            self._tasks.remove(task)
        return is_woken

    def wake_one(self) -> Task | None:
        if not self._tasks:
            return None
        task = self._tasks.pop(0)
        task.wake()
        return task

    def wake_all(self) -> None:
        while self._tasks:
            self._tasks.pop(0).wake()


def running() -> Task:
    """Return the simulated thread that calls this."""
    return getcurrent().task  # type: ignore[attr-defined]


def running_or_none() -> Task | None:
    """Return the simulated thread that calls this; None if the caller is not simulated."""
    return getattr(getcurrent(), "task", None)
