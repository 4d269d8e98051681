"""Runs inside a program, in the second run of a failed check: it logs the student's statements.

The log has these rows, with tabs between their fields. runner/line_log.py reads them.

    step      before a statement: the time, the line's number, the file, the program's lane, the
              names of the line's frame and of the own frame that has called it, and two parts in
              JSON: in a frame's first row its code and its arguments, and the statement's usage
              unless that is as in its last row
    end       after an `if` or a write: the frame's name, the next line's number, and in JSON the
              value of each place that it has written
    returned  the frame's name, and its result
    skipped   the frame's name: the log lacks some rounds of its loop
"""

import ast
import builtins
import dis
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
_RETURN = dis.opmap["RETURN_VALUE"]
_OWNERS = "self", "cls"
_LOCALS = object()  # stands for the owner of a frame's local variables
_Written = list[tuple[object, Any]]  # places, each as its owner and its key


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
        self._values = importlib.import_module("_labs_values")  # a copy of slicing/values.py
        self._summary = self._values.Summarizer(self._own_attributes).summary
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

    def _own_attributes(self, value: object) -> dict[str, Any] | None:
        module = sys.modules.get(type(value).__module__)
        path = self._usage.attributes_of(module).get("__file__")
        return self._usage.attributes_of(value) if path and self._own_name(path) else None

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
            call.has_skipped = True
            return
        self._logged[statements[0]] = since, count + 1
        start = "" if call.is_logged else json.dumps(self._start_of(call, frame))
        if call.has_skipped and call.is_logged:
            self._write("skipped", call.name)
        call.is_logged = True
        call.has_skipped = False
        reader = self._usage.Reader(frame, self._numbers, self._own_name)
        self._numbers.release_dropped()
        for statement in statements:
            reader.read(statement)
        is_new = reader.usage != self._usages.get(statements[0])
        usage = json.dumps(reader.usage) if is_new else ""
        file = self._own_name(frame.f_code.co_filename)
        fields = now, frame.f_lineno, file, self._lane, call.name, call.caller, start, usage
        self._write("step", *fields)  # at once, since the line may never end
        self._usages[statements[0]] = reader.usage
        call.written = self._written_by(statements, reader)

    def _written_by(self, statements: list[ast.stmt], reader: Any) -> _Written | None:
        """Return the places that a line will write; None if its end tells nothing."""
        first, *others = statements
        is_condition = isinstance(first, ast.If)
        if isinstance(first, ast.Delete) or (is_condition and others):  # as in `if a: b`
            return None
        written = []
        for access in reader.usage.writes:
            owner = reader.written.get(access.place)
            written.append((_LOCALS if owner is reader.locals else owner, access.place.key))
        return written if written or is_condition else None

    def log_end(self, call: _Call, frame: FrameType, next_line: int) -> None:
        """Log what a frame's last statement has stored, unless that is done."""
        written = call.written
        call.written = None
        if written is not None:
            texts = [self._stored(frame, owner, key) for owner, key in written]
            self._write("end", call.name, next_line, json.dumps(texts))

    def _stored(self, frame: FrameType, owner: object, key: Any) -> str:
        if owner is None:  # The place is the disk.
            return ""
        if owner is _LOCALS:
            return self._summary(frame.f_locals.get(key, ...))
        if self._values.is_message(owner) and key != self._usage.WHOLE:
            return self._summary(getattr(owner, key))
        return self._summary(self._usage.stored_in(owner, key))

    def log_result(self, call: _Call, result: object) -> None:
        if call.is_logged:
            self._write("returned", call.name, json.dumps(self._summary(result)))

    def _write(self, *fields: object) -> None:
        os.write(self._descriptor, ("\t".join(map(str, fields)) + "\n").encode())

    def _start_of(self, call: _Call, frame: FrameType) -> tuple[int, list[int], str]:
        """Return a frame's code, the objects that it has got, and its arguments as text."""
        code = frame.f_code
        reader = self._usage.Reader(frame, self._numbers, self._own_name)
        names = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
        shown = []
        for name in () if call.has_skipped else names:  # A skipped line may have changed them.
            if name not in _OWNERS and (text := self._summary(reader.locals[name])):
                shown.append(f"{name}={text}")
        return self._numbers.of(code), reader.arguments(), ", ".join(shown)


class _Call:
    """The trace function of one frame."""

    def __init__(self, tracer: _Tracer, name: str, caller: str) -> None:
        self.name = name
        self.caller = caller
        self.is_logged = False
        self.has_skipped = False  # a statement, since its last row
        self.written: _Written | None = None  # by the statement that runs
        self._tracer = tracer
        self._last: list[ast.stmt] | None = None

    def __call__(self, frame: FrameType, event: str, argument: Any) -> _Call:
        try:
            if event == "line":
                self._reach_line(frame)
            elif event == "return":
                self._leave(frame, argument)
            elif event == "exception":
                self._see_exception(argument[0])
        except Exception:  # It would be raised in the student's code.
            pass
        return self

    def _reach_line(self, frame: FrameType) -> None:
        statements = _statements_in(frame.f_code.co_filename).get(frame.f_lineno)
        if statements and statements != self._last:  # A statement may have many lines.
            self._last = statements
            self._tracer.log_end(self, frame, frame.f_lineno)
            self._tracer.log(self, frame, statements)

    def _leave(self, frame: FrameType, result: object) -> None:
        """A frame is also left at an `await`, a `yield` or an exception."""
        if frame.f_code.co_code[frame.f_lasti] == _RETURN:
            self._tracer.log_end(self, frame, next_line=0)
            self._tracer.log_result(self, result)

    def _see_exception(self, kind: type[BaseException]) -> None:
        """The statement has stored nothing. But Python also reports the end of an `await` so."""
        ends_an_await = kind is StopIteration and any(map(_awaits, self._last or ()))
        if not ends_an_await:
            self.written = None


@functools.cache
def _awaits(statement: ast.stmt) -> bool:
    return any(isinstance(part, ast.Await | ast.YieldFrom) for part in ast.walk(statement))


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
