"""Runs inside a program that may hang: it logs the stacks of its threads and its tasks.

A row of the log has the program's lane, "thread" or "task", and each frame as FILE:LINE from the
innermost on. An empty row ends the answer of a process. runner/stacks.py reads them.

`faulthandler` would see no tasks, and only the newest 100 threads. A Raft server that hangs soon
has more, and the one that holds the lock is the oldest.
"""

import gc
import os
import sys
from collections.abc import Iterator
from types import FrameType

# gRPC awaits its handlers through these, and they have no attribute for what they wrap.
_WRAPPERS = "coroutine_wrapper", "async_generator_asend"


def write(log: str, lane: str) -> None:
    threads = [list(_callers(frame)) for frame in sys._current_frames().values()]
    stacks = [("thread", frames) for frames in threads]
    for frames in threads:
        for frame in frames:
            if frame.f_code.co_name == "_run_once" and "asyncio" in frame.f_code.co_filename:
                tasks = sys.modules["asyncio"].all_tasks(frame.f_locals["self"])
                stacks += [("task", list(_awaiting(task.get_coro()))) for task in tasks]
    rows = []
    for kind, frames in stacks:
        places = [f"{frame.f_code.co_filename}:{frame.f_lineno}" for frame in frames]
        rows.append("\t".join([lane, kind, *places]))
    descriptor = os.open(log, os.O_WRONLY | os.O_APPEND)
    os.write(descriptor, "\n".join([*rows, "\n"]).encode())
    os.close(descriptor)


def _callers(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


def _awaiting(coroutine: object) -> Iterator[FrameType]:
    """Yield the frames of a coroutine that waits. Those of one that runs are in its thread."""
    if type(coroutine).__name__ in _WRAPPERS:
        coroutine = gc.get_referents(coroutine)[0]
    for kind in "cr", "ag":  # An asynchronous generator has its own names for the same.
        if awaited := getattr(coroutine, f"{kind}_await", None):
            yield from _awaiting(awaited)
            if frame := getattr(coroutine, f"{kind}_frame", None):
                yield frame
