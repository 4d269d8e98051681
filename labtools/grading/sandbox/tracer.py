"""Runs inside a program, in the second run of a failed check: it logs the student's lines.

Each row of the log has the time, the RPC that the line serves (if any), the time at which its
handler began, the file and the line's number. runner/lines.py reads them.
"""

import contextvars
import functools
import os
import sys
import threading
import time
from types import FrameType
from typing import Any

_PAUSE = 0.02  # s before a line of a loop is logged again
# Each thread and each task of asyncio has a value of its own.
_handler = contextvars.ContextVar("handler", default=("", 0.0, None))


def install(log: str, rpcs: list[str]) -> None:
    """Trace all threads. The copies of the submission are the folders beside the log."""
    descriptor, home = os.open(log, os.O_WRONLY | os.O_APPEND), os.path.dirname(log) + os.sep
    logged: dict[tuple[float, str, int], float] = {}

    @functools.cache
    def own_name(path: str) -> str:
        is_own = path.startswith(home) and not path.endswith(("_pb2.py", "_pb2_grpc.py"))
        return "/".join(os.path.relpath(path, home).split(os.sep)[1:]) if is_own else ""

    def on_call(frame: FrameType, event: str, argument: object) -> Any:
        code = frame.f_code
        if not own_name(code.co_filename):
            return None
        if code.co_name in rpcs:
            # The context tells a new call from `super()`, or from a coroutine that goes on.
            for value in frame.f_locals.values():
                if hasattr(type(value), "invocation_metadata") and value is not _handler.get()[2]:
                    _handler.set((code.co_name, time.perf_counter(), value))
        return on_line

    def on_line(frame: FrameType, event: str, argument: object) -> Any:
        (rpc, began, _), now = _handler.get(), time.perf_counter()
        key = began, own_name(frame.f_code.co_filename), frame.f_lineno
        if event == "line" and now > logged.get(key, 0) + _PAUSE:
            logged[key] = now
            # It is written at once, since a handler may never return.
            os.write(descriptor, "\t".join(map(str, (now, rpc, *key))).encode() + b"\n")
        return on_line

    threading.settrace(on_call)
    sys.settrace(on_call)
