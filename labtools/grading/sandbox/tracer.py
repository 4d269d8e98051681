"""Runs inside a program, in the second run of a failed check: it logs the student's lines.

Each row of the log has the time, the line's number, the file, the program's lane, and the names of
the line's frame and of the own frame that has called it. runner/line_log.py reads them.
"""

import builtins
import functools
import itertools
import os
import sys
import threading
import time
from collections.abc import Callable
from types import CodeType, FrameType, ModuleType
from typing import Any

_LIBRARIES = {"grpc", "google", "zmq", *sys.stdlib_module_names}
_PERIOD = 0.02  # s
_MAX_ROWS = 30  # A busy loop logs each of its lines only so often in a period.


def install(log: str, home: str, lane: str) -> None:
    """Trace all threads. The copies of the submission are the folders in `home`."""
    descriptor = os.open(log, os.O_WRONLY | os.O_APPEND)
    serials = itertools.count()
    logged: dict[tuple[str, int], tuple[float, int]] = {}

    @functools.cache
    def own_name(path: str) -> str:
        is_own = path.startswith(home + os.sep) and not path.endswith(("_pb2.py", "_pb2_grpc.py"))
        is_own &= os.path.dirname(path) != os.path.dirname(__file__)
        return "/".join(os.path.relpath(path, home).split(os.sep)[1:]) if is_own else ""

    def on_call(frame: FrameType, event: str, argument: object) -> Any:
        file = own_name(frame.f_code.co_filename)
        if not file or _is_expression(frame.f_code):
            return None
        if frame.f_trace:  # A generator or a coroutine goes on.
            return frame.f_trace
        name = f"{os.getpid()}.{next(serials)}"
        return functools.partial(on_line, file, name, _caller(frame))

    def on_line(file: str, name: str, caller: str, frame: FrameType, event: str, _: object) -> Any:
        if event == "line":
            now = time.perf_counter()
            number = frame.f_lineno
            since, count = logged.get((file, number), (0, 0))
            if now >= since + _PERIOD:
                since = now
                count = 0
            if count < _MAX_ROWS:
                logged[file, number] = since, count + 1
                # It is written at once, since the line may never end.
                row = f"{now}\t{number}\t{file}\t{lane}\t{name}\t{caller}\n"
                os.write(descriptor, row.encode())
        return frame.f_trace

    builtins.__import__ = functools.partial(_import, builtins.__import__)
    threading.settrace(on_call)
    sys.settrace(on_call)


def _import(load: Callable[..., ModuleType], name: str, *more: Any, **options: Any) -> ModuleType:
    """Import a library untraced, since a traced start takes nearly twice as long."""
    tracer = sys.gettrace()
    if name.partition(".")[0] in _LIBRARIES:
        sys.settrace(None)
    try:
        return load(name, *more, **options)
    finally:
        sys.settrace(tracer)


def _is_expression(code: CodeType) -> bool:
    """Tell whether it is a lambda or a comprehension, which counts as part of its line."""
    return code.co_name.startswith("<") and code.co_name != "<module>"


def _caller(frame: FrameType) -> str:
    """Return the name of the nearest own frame that has called this one, in its thread or task."""
    outer = frame.f_back
    while outer and outer.f_globals.get("__name__") != "asyncio.events":
        if isinstance(outer.f_trace, functools.partial):
            return str(outer.f_trace.args[1])
        outer = outer.f_back
    return ""
