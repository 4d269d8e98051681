"""One running copy of a program: its threads, its output, and the hooks in its code."""

import os
import sys
import zlib
from collections import Counter
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any, NoReturn

from labtools.common.words import cut
from labtools.simulation.world.disk import Descriptors, Disk
from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.network import Network, Rpc
from labtools.simulation.world.program import Place, Program
from labtools.simulation.world.replacing import replaced
from labtools.simulation.world.scheduler import (
    FREE_ROUNDS,
    Activity,
    Killed,
    Scheduler,
    Task,
    running,
    running_or_none,
)
from labtools.simulation.world.streams import NAMES, Terminal

_ROUNDS_AT_ONCE = 5  # of a loop that has used up its free ones
_LONGEST_TURN = 0.005  # s for those rounds; it is also how often Python switches threads
_MOST_THREADS = 1000  # at once, and also new ones for each second
_MAX_ERROR = 1000  # characters of an exception's text; a run keeps it for each failed call


class Observer:
    """Is told what the processes do. This one ignores it all."""

    def statement(self, task: Task, statement: Statement) -> None:
        """A thread is about to run a statement that its process watches."""

    def saves(self, task: Task) -> None:
        """A thread is about to sync a file, or to begin a write to a database."""

    def started(self, activity: Activity) -> None:
        """A thread, or a task of asyncio, has been created."""

    def called(self, rpc: Rpc) -> None:
        """The running thread or task makes a call. With asyncio, that sets out only later."""

    def printed(self, process: Process, line: str, is_error: bool) -> None:
        """A process has printed a line, to stdout or to stderr."""

    def warned(self, process: Process, place: Place, text: str) -> None:
        """Python has warned, as of a coroutine that was never awaited."""

    def raised(self, task: Activity, error: BaseException, is_fatal: bool, ago: float = 0) -> None:
        """Nothing has caught an exception that was raised so many seconds ago.

        If it is not fatal, gRPC, a Future or an event loop has taken it.
        """

    def exited(self, process: Process, place: Place | None) -> None:
        """A process has ended by itself."""


@dataclass
class Surroundings:
    """What the processes of a run share."""

    program: Program  # of the processes that start from now on
    folder: Path  # a copy of the program's folder, which they may change
    scheduler: Scheduler
    network: Network
    observer: Observer
    refusal: str = ""  # why the run cannot be simulated
    is_guarded: bool = True
    directory: str = ""  # the current one of the real process
    descriptors: Descriptors = field(default_factory=Descriptors)
    lockers: dict[int, Process] = field(default_factory=dict)  # by descriptor: who last locked it

    def unguarded(self) -> AbstractContextManager[None]:
        """A context in which a simulated thread may do real things, and prints for real."""
        return replaced(self, "is_guarded", False)


class Process:
    """The seed decides the order of its threads, and its random numbers."""

    def __init__(
        self, around: Surroundings, name: str, seed: str, arguments: list[str], disk: Disk | None
    ) -> None:
        self.around = around
        self.program = around.program
        self.name = name
        self.disk = disk
        self.argv = [Path(self.program.script).name, *arguments]
        self.addresses: dict[int, str] = {}  # on which it has asked to listen, by port
        self.targets: dict[int, str] = {}  # of its channels, by port
        self.is_dead = False
        self.turns = 0  # how often one of its threads has gone on; only then can it change
        self.syncs = 0  # threads that wait for the disk
        self.on_death: dict[object, Callable[[], None]] = {}  # by resource: how it is given back
        self.order = Random(f"{seed} order")
        self.entropy = Random(f"{seed} entropy")  # in place of the operating system's
        self.tasks: dict[Task, None] = {}  # a set that keeps its order
        self.async_tasks: list[Activity] = []  # those of asyncio, among them some that have ended
        self.made_errors: list[object] = []  # that it has put into a Future without raising them
        self._watchers = [0] * len(self.program.statements)  # of each statement
        self.own_modules: dict[str, ModuleType] = {}
        self.directory = str((around.folder / self.program.script).parent)  # its current one
        self.clock_lead = 0.0  # s by which its clock is ahead of the run's
        self.last_reading = 0.0  # of its clock
        self.terminals = [  # by descriptor
            Terminal(descriptor, partial(around.observer.printed, self, is_error=name == "stderr"))
            for descriptor, name in enumerate(NAMES)
        ]
        self.import_module: Callable[[str], Any]  # as the program would; see modules/importer.py
        self.main: Task | None = None
        self.last_statement: Statement | None = None  # if an observer keeps track of it
        self._counts: Counter[str] = Counter()
        self._identities: dict[int, tuple[int, object]] = {}
        self._seed = seed

    def hooks(self) -> dict[str, object]:
        """Return the builtins that hooks.py has put into the program's code."""
        return {
            "__watched__": self._watchers,
            "__statement__": self._before_statement,
            "__loop__": self.count_round,
            "__printing__": _Printing(),
        }

    def defines(self, kind: type) -> bool:
        """Tell whether a class is from one of the program's modules, and not generated."""
        return kind.__module__ in self.own_modules and "_pb2" not in kind.__module__

    # Its clock

    @property
    def now(self) -> float:
        return self.around.scheduler.now + self.clock_lead

    def put_clock_forward(self, seconds: float) -> None:
        self.clock_lead += seconds
        for task in self.tasks:
            task.since -= seconds

    # Threads

    def check_for_flood(self) -> None:
        """The running thread is about to start another, or to give a job to a pool."""
        allowed = _MOST_THREADS * (2 + self.now)
        if len(self.tasks) >= _MOST_THREADS:
            self.end_run(f"starts a flood of threads: {_MOST_THREADS} are alive at once")
        elif self.next_number("start") > allowed:
            self.end_run(f"starts a flood of threads: more than {_MOST_THREADS} in a second")

    def spawn(self, name: str, function: Callable[[], object]) -> Task:
        task = Task(self.around.scheduler, self, name, function)
        self.tasks[task] = None
        self.around.observer.started(task)
        return task

    def activities(self) -> list[Activity]:
        """Return its threads, and its tasks of asyncio."""
        self.async_tasks = [task for task in self.async_tasks if not task.is_done]
        return [*self.tasks] if self.is_dead else [*self.tasks, *self.async_tasks]

    def enter(self) -> None:
        # argparse, pickle and dataclasses look there.
        sys.argv = self.argv
        sys.modules.update(self.own_modules)
        if self.around.directory != self.directory:
            self.around.directory = self.directory
            os.chdir(self.directory)

    def change_directory(self, path: Any) -> None:
        """Take note of an `os.chdir` that it is about to make."""
        if isinstance(path, int):
            self.refuse("uses os.fchdir")
        if os.path.isdir(path):
            self.directory = os.path.abspath(os.fsdecode(path))
            self.around.directory = self.directory

    def begin_save(self, task: Task, seconds: float = 0.0) -> None:
        """Let the running thread wait for the disk. A fault may make that longer, or end it all."""
        self.syncs += 1
        if not self.is_dead and not task.printing:
            self.around.observer.saves(task)
        if self.is_dead:
            raise Killed
        if seconds:
            task.hold(seconds)
        self.syncs -= 1

    def ended(self, task: Task, error: BaseException | None) -> None:
        del self.tasks[task]
        if self.is_dead:
            return
        if error and not isinstance(error, SystemExit):
            self.around.observer.raised(task, error, is_fatal=True)
        elif isinstance(error, SystemExit) and isinstance(error.code, str) and task is self.main:
            self.around.observer.printed(self, error.code, is_error=True)
        if not task.is_daemon and all(other.is_daemon for other in self.tasks):
            self.exit(self.program.trace(error.__traceback__) if error else [])

    def exit(self, stack: list[Place]) -> None:
        self.kill()
        self.around.observer.exited(self, stack[-1] if stack else None)

    def kill(self) -> None:
        """End it at once. Its threads unwind later, and the hooks let them run no statement."""
        if self.is_dead:
            return
        self.is_dead = True
        self.watch_all()
        self.around.network.disconnect(self)
        for action in self.on_death.values():
            action()
        for task in self.tasks:
            task.wake()

    def refuse(self, action: str) -> NoReturn:
        """End the run, because the running thread does what is not supported."""
        self.end_run(
            f"{action}. The simulation stops at the first such line, so there may be more."
            " Leave that out, or do it in plain Python."
        )

    def end_run(self, action: str) -> NoReturn:
        """End the run without a verdict, and name the line at which the running thread is."""
        stack = self.program.stack(sys._getframe())
        where = stack[-1] if stack else self.program.script
        if not self.is_dead and not self.around.scheduler.is_stopped:
            self.around.refusal = f"{where} {action}"
            self.around.scheduler.stop()
        self.kill()
        raise Killed

    # Numbers that a real process takes from the machine

    def next_number(self, kind: str) -> int:
        self._counts[kind] += 1
        return self._counts[kind]

    def identity(self, thing: object) -> int:
        """Return a number in place of an object's address, which would differ from run to run."""
        if id(thing) not in self._identities:  # Keeping the object keeps its address taken.
            # Each class counts for itself, so that a new logger changes no other object's number.
            kind = type(thing).__name__
            count = self.next_number(f"id of {kind}")
            scattered = zlib.crc32(f"{self._seed} {kind} {count}".encode())
            self._identities[id(thing)] = count << 32 | scattered, thing
        return self._identities[id(thing)][0]

    # Hooks

    def watch(self, statement: Statement) -> None:
        """Tell the observer of this statement, until each `watch` has had its `unwatch`."""
        self._watchers[statement.number] += 1

    def unwatch(self, statement: Statement) -> None:
        self._watchers[statement.number] -= 1

    def watch_all(self) -> None:
        self._watchers[:] = [count + 1 for count in self._watchers]

    def _before_statement(self, number: int) -> None:
        task = running_or_none()  # See `text_of`.
        if task and not self.is_dead and not task.printing:
            self.around.observer.statement(task, self.program.statements[number])
        if self.is_dead:
            raise Killed

    def count_round(self, weight: float) -> None:
        """The running thread is about to go round a loop."""
        if self.is_dead:
            raise Killed
        if not (task := running_or_none()):
            return
        before = task.busy
        task.busy += weight
        is_due = task.busy // _ROUNDS_AT_ONCE > before // _ROUNDS_AT_ONCE
        if is_due and task.busy > FREE_ROUNDS:
            # The longer it has gone on, the likelier it only waits, and the coarser it may be.
            spent = self.around.scheduler.now - task.since
            task.hold(min(spent / 2, _LONGEST_TURN))


def text_of(error: BaseException) -> str:
    """Return the text of an exception, or an empty one if it has none.

    That may run the program's own `__str__` or `__repr__`. No fault hits such code, and it can also
    run outside of any thread, unless it needs one, as for a lock or a clock.
    """
    task = running_or_none()
    unpaused = replaced(task, "printing", task.printing + 1) if task else nullcontext()
    with unpaused, suppress(Exception):
        return cut(str(error), _MAX_ERROR)
    return ""


class _Printing:
    """The context of a statement that only prints."""

    def __enter__(self) -> None:
        task = running()
        if task.process.is_dead:
            raise Killed
        task.printing += 1

    def __exit__(self, *exception: object) -> None:
        running().printing -= 1
