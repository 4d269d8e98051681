"""The locks of `fcntl`. They are real, but a wait for one takes virtual time."""

import contextlib
from functools import partial
from types import ModuleType
from typing import Any

from labtools.simulation.world.modules import system
from labtools.simulation.world.modules.overlays import guarded
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import running

_RETRY = 0.005  # s after which a thread asks for a lock again


def fcntl_module(real: ModuleType) -> ModuleType:
    # The locks of `lockf` belong to the one real process, so they never make a thread wait.
    allowed = {"flock": partial(_flock, real), "lockf": real.lockf, "fcntl": partial(_fcntl, real)}
    return guarded(real, allowed)


def _flock(real: ModuleType, file: Any, operation: int) -> None:
    task = running()
    descriptor = file if isinstance(file, int) else file.fileno()
    while True:
        try:
            real.flock(descriptor, operation | real.LOCK_NB)
            break
        except BlockingIOError:
            if operation & real.LOCK_NB:
                raise
        task.wait(_RETRY)
    process = task.process
    process.around.lockers[descriptor] = process
    process.on_death[descriptor] = partial(_unlock, real, process, descriptor)


def _unlock(real: ModuleType, process: Process, descriptor: int) -> None:
    """A real process loses its locks as it dies. The files of ours stay open a while longer."""
    if process.around.lockers[descriptor] is process:  # Otherwise its number has been reused.
        with contextlib.suppress(OSError):
            real.flock(descriptor, real.LOCK_UN)


def _fcntl(real: ModuleType, file: Any, command: int, argument: object = 0) -> int:
    """Only the one use that a careful program needs: on macOS, this is the sync that lasts."""
    if command != getattr(real, "F_FULLFSYNC", None):
        running().process.refuse("uses fcntl.fcntl")
    system.fsync(file)
    return 0
