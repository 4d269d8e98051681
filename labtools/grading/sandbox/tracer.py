"""Runs inside a program, in the second run of a failed check: it logs the student's statements.

Each row of the log has the time, the line's number, the file, the program's lane, the names of the
line's frame and of the own frame that has called it, and two parts in JSON: in a frame's first row
its code and its arguments, and the statement's usage unless that is as in its last row.
runner/line_log.py reads them.
"""

import ast
import builtins
import functools
import importlib
import itertools
import json
import os
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from types import CodeType, FrameType, ModuleType
from typing import Any

_LIBRARIES = {"grpc", "google", "zmq", *sys.stdlib_module_names}
_PERIOD = 0.02  # s
_MAX_ROWS = 30  # A busy loop logs each of its lines only so often in a period.


def install(log: str, home: str, lane: str) -> None:
    """Trace all threads. The copies of the submission are the folders in `home`."""
    tracer = _Tracer(log, home, lane)
    builtins.__import__ = functools.partial(_import, builtins.__import__)
    threading.settrace(tracer.on_call)
    sys.settrace(tracer.on_call)


class _Tracer:
    def __init__(self, log: str, home: str, lane: str) -> None:
        self._descriptor = os.open(log, os.O_WRONLY | os.O_APPEND)
        self._home = home
        self._lane = lane
        self._usage = importlib.import_module("_labs_usage")  # a copy of slicing/usage.py
        self._numbers = self._usage.Numbers()
        self._serials = itertools.count()
        self._own_name = functools.cache(self._name_of)
        self._logged: dict[ast.stmt, tuple[float, int]] = {}  # since when, and how often
        self._usages: dict[ast.stmt, object] = {}  # the last one of each
        self._begin_process()
        if sys.platform != "win32":
            os.register_at_fork(after_in_child=self._begin_process)

    def _begin_process(self) -> None:
        """All processes write into one log, whose reader keeps the usages of each apart."""
        self._numbers.go_on_from(os.getpid() << 32)
        self._usages.clear()

    def _name_of(self, path: str) -> str:
        """Return the name of one of the student's files, and an empty one for any other file."""
        is_own = path.startswith(self._home + os.sep)
        is_own &= not path.endswith(("_pb2.py", "_pb2_grpc.py"))
        is_own &= os.path.dirname(path) != os.path.dirname(__file__)
        return "/".join(os.path.relpath(path, self._home).split(os.sep)[1:]) if is_own else ""

    def on_call(self, frame: FrameType, event: str, argument: object) -> Any:
        if not self._own_name(frame.f_code.co_filename) or _is_expression(frame.f_code):
            return None
        if frame.f_trace:  # A generator or a coroutine goes on.
            return frame.f_trace
        return _Call(self, f"{os.getpid()}.{next(self._serials)}", _caller(frame))

    def log(self, call: _Call, frame: FrameType, statements: list[ast.stmt]) -> None:
        now = time.perf_counter()
        since, count = self._logged.get(statements[0], (0, 0))
        if now >= since + _PERIOD:
            since = now
            count = 0
        if count == _MAX_ROWS:
            return
        self._logged[statements[0]] = since, count + 1
        start = "" if call.is_logged else json.dumps(self._start_of(frame))
        call.is_logged = True
        reader = self._usage.Reader(frame, self._numbers, self._own_name)
        self._numbers.release_dropped()
        for statement in statements:
            reader.read(statement)
        is_new = reader.usage != self._usages.get(statements[0])
        usage = json.dumps(reader.usage) if is_new else ""
        file = self._own_name(frame.f_code.co_filename)
        fields = now, frame.f_lineno, file, self._lane, call.name, call.caller, start, usage
        # It is written at once, since the line may never end.
        os.write(self._descriptor, ("\t".join(map(str, fields)) + "\n").encode())
        self._usages[statements[0]] = reader.usage

    def _start_of(self, frame: FrameType) -> tuple[int, list[int]]:
        reader = self._usage.Reader(frame, self._numbers, self._own_name)
        return self._numbers.of(frame.f_code), reader.arguments()


class _Call:
    """The trace function of one frame."""

    def __init__(self, tracer: _Tracer, name: str, caller: str) -> None:
        self.name = name
        self.caller = caller
        self.is_logged = False
        self._tracer = tracer
        self._last: list[ast.stmt] | None = None

    def __call__(self, frame: FrameType, event: str, argument: object) -> _Call:
        if event != "line":
            return self
        try:
            statements = _statements_in(frame.f_code.co_filename).get(frame.f_lineno)
            if statements and statements != self._last:  # A statement may have many lines.
                self._last = statements
                self._tracer.log(self, frame, statements)
        except Exception:  # It would be raised in the student's code.
            pass
        return self


@functools.cache
def _statements_in(path: str) -> dict[int, list[ast.stmt]]:
    """Return the statements on each line of a file; of a compound one, only the head counts."""
    with open(path, "rb") as file:
        tree = ast.parse(file.read())
    found = defaultdict(list)
    for node in ast.walk(tree):
        if isinstance(node, ast.stmt) and not hasattr(node, "decorator_list"):
            body = getattr(node, "body", None)
            last = max(body[0].lineno - 1, node.lineno) if body else node.end_lineno or 0
            if isinstance(node, ast.Match):
                last = node.lineno
            for number in range(node.lineno, last + 1):
                found[number].append(node)
    return found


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
        if isinstance(outer.f_trace, _Call):
            return outer.f_trace.name
        outer = outer.f_back
    return ""
