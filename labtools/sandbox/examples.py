"""The program that runs the doctests of one file in a sandbox: python -c SOURCE FOLDER FILE

It prints a line of JSON for each docstring that fails, or one on why it could not run them. Start
it outside FOLDER, or a student's code.py would replace the standard module that doctest imports.

The starters' examples are written for plain functions. If a student has made one `async`, as for
grpc.aio, a call in an example waits for its result.
"""

import ast
import contextlib
import doctest
import functools
import inspect
import json
import os
import pkgutil
import re
import sys
import threading
import time
import traceback
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from importlib import import_module
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any, NoReturn
lazy import asyncio

IMPORT_TIME = 5.0  # s to import the file, and for an example to reach the student's code
CALL_TIME = 1.0  # s for an example from then on
_POLL = 0.05  # s
_MAX_TEXT = 500  # characters of an error, or of a line of a result
_MAX_LINES = 3  # of a result
_NOT_ASYNC = re.compile(r"can't be awaited|requires an object with __aiter__")

_Place = tuple[str, int]  # a student's file, and a line of it


class BlockingCalls(ast.NodeTransformer):
    """Rewrites each `f(x)` of an example as `blocking(f)(x)`."""

    NAME = "_labs_blocking"

    def visit_Call(self, call: ast.Call) -> ast.Call:
        self.generic_visit(call)
        call.func = ast.Call(ast.Name(self.NAME), [call.func])
        return call

    def apply(self, test: doctest.DocTest) -> None:
        sources = [example.source for example in test.examples]
        if any("asyncio" in source for source in sources):  # It runs its coroutines itself.
            return
        test.globs[self.NAME] = blocking
        for example in test.examples:
            with contextlib.suppress(SyntaxError):  # doctest reports it.
                statements = self.visit(ast.parse(example.source)).body
                example.source = "; ".join(map(ast.unparse, statements)) + "\n"


def blocking(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a plain function for an async one, and a generator for an async generator."""
    is_generator = inspect.isasyncgenfunction(function)
    if not is_generator and not inspect.iscoroutinefunction(function):
        return function

    def call(*arguments: object, **named: object) -> object:
        passed = [_stream(value) if isinstance(value, Iterator) else value for value in arguments]
        result = function(*passed, **named)
        return _items_of(result) if is_generator else _loop().run_until_complete(result)

    return call


@functools.cache
def _loop() -> asyncio.AbstractEventLoop:
    return asyncio.new_event_loop()


async def _stream(items: Iterator[object]) -> AsyncIterator[object]:
    for item in items:
        yield item


def _items_of(stream: AsyncIterator[object]) -> Iterator[object]:
    with contextlib.suppress(StopAsyncIteration):
        while True:
            yield _loop().run_until_complete(anext(stream))


class Checker(doctest.OutputChecker):
    """Ignores what a function prints beside its result."""

    def __init__(self) -> None:
        self.values = ""  # the part of an example's output that its expressions have given

    def display(self, value: object) -> None:
        if value is not None:
            self.values += f"{value!r}\n"
        sys.__displayhook__(value)

    def check_output(self, want: str, got: str, optionflags: int) -> bool:
        lines = got.splitlines(keepends=True)
        last_lines = "".join(lines[len(lines) - want.count("\n") :])  # for `>>> print(f())`
        is_right = super().check_output
        return any(is_right(want, part, optionflags) for part in (got, self.values, last_lines))


class Runner(doctest.DocTestRunner):
    """Runs each docstring up to its first failure, and notes which lines of `folder` have run."""

    def __init__(self, folder: Path) -> None:
        self._output = Checker()
        super().__init__(self._output, verbose=False, optionflags=doctest.FAIL_FAST)
        self._folder = folder
        self._prefix = f"{folder}{os.sep}"
        # The student's code may print too, so the results get the real stdout for themselves.
        self._results = open(os.dup(1), "w", encoding="ascii")  # noqa: SIM115
        if sys.platform != "win32":  # The grader reads until no process has this pipe open.
            os.register_at_fork(after_in_child=self._results.close)
        nowhere = os.open(os.devnull, os.O_WRONLY)
        os.dup2(nowhere, 1)
        os.dup2(nowhere, 2)
        self._ran = defaultdict[str, set[int]](set)  # by file, for the docstring so far
        self._ends: dict[int, int] = {}  # of each example in its docstring, by its first line
        self._running: tuple[doctest.DocTest, doctest.Example] | None = None
        self._deadline = time.monotonic() + IMPORT_TIME
        threading.Thread(target=self._end_at_deadline, daemon=True).start()

    def run_file(self, path: Path) -> NoReturn:
        os.chdir(self._folder)
        sys.argv = [str(path)]
        try:
            module = self._import(path)
        except BaseException as error:  # A script without a main guard may even call sys.exit.
            self._give_up(_describe(error), self._own(traceback.walk_tb(error.__traceback__)))
        try:
            tests = doctest.DocTestFinder().find(module)
        except ValueError as error:  # An example is malformed.
            self._give_up(_describe(error), [])
        for test in tests:
            self._ran.clear()
            self._ends = {example.lineno: _end_of(example) for example in test.examples}
            BlockingCalls().apply(test)
            self.run(test)
        self._end()

    def _import(self, path: Path) -> ModuleType:
        """Import a file. Only during that does a student's code.py hide the standard one."""
        top = path.parent  # A module of a package needs its dotted name, for relative imports.
        while (top / "__init__.py").is_file() and str(top).startswith(self._prefix):
            top = top.parent
        name = ".".join(path.relative_to(top).with_suffix("").parts)
        own_folders = [str(top), str(path.parent), str(self._folder)]
        standard_folders = sys.path[1:]
        own_modules = {module.name for module in pkgutil.iter_modules(own_folders)} - {"__main__"}
        for loaded in list(sys.modules):  # doctest may have loaded a package of such a name.
            if loaded.partition(".")[0] in own_modules:
                del sys.modules[loaded]
        sys.path[:] = [*own_folders, *standard_folders]
        module = import_module(name)
        sys.path.sort(key=lambda folder: folder in own_folders)
        return module

    def report_start(self, out: object, test: doctest.DocTest, example: doctest.Example) -> None:
        self._running = test, example
        self._deadline = time.monotonic() + IMPORT_TIME
        self._output.values = ""
        sys.displayhook = self._output.display
        sys.settrace(self._trace)  # doctest turns it off after each example.

    def report_failure(
        self, out: object, test: doctest.DocTest, example: doctest.Example, got: str
    ) -> None:
        lines = (self._output.values or got).splitlines()[-_MAX_LINES:]
        self._tell_failure("\n".join(line[:_MAX_TEXT] for line in lines))

    def report_unexpected_exception(
        self, out: object, test: doctest.DocTest, example: doctest.Example, exc_info: Any
    ) -> None:
        _, error, stack = exc_info
        is_open_gap = isinstance(error, NotImplementedError)
        # An example's stand-ins for a stub or a context are made for plain calls.
        has_mocks = "unittest.mock" in sys.modules
        awaits_a_mock = has_mocks and _NOT_ASYNC.search(_describe(error))
        if not is_open_gap and not awaits_a_mock:
            self._tell_failure(_describe(error), self._own(traceback.walk_tb(stack)))

    def _trace(self, frame: FrameType, event: str, argument: object) -> Any:
        file = frame.f_code.co_filename
        if not file.startswith(self._prefix):
            return None
        if event == "call":
            self._deadline = min(self._deadline, time.monotonic() + CALL_TIME)
        elif event == "line":
            self._ran[file].add(frame.f_lineno)
        return self._trace

    def _end_at_deadline(self) -> None:
        earlier_frames: set[FrameType] = set()
        while (left := self._deadline - time.monotonic()) > 0:
            if left > CALL_TIME / 2:
                earlier_frames = {frame for frame, _ in _main_stack()}
            time.sleep(_POLL)
        # An endless loop may call other functions, which are not to blame: they return.
        stuck = self._own(place for place in _main_stack() if place[0] in earlier_frames)
        if not self._running:
            self._give_up(f"the import of the file takes more than {IMPORT_TIME:g} s", stuck)
        self._tell_failure(f"no result within {CALL_TIME:g} s", stuck, is_stuck=True)
        self._end()

    def _own(self, stack: Iterable[tuple[FrameType, int]]) -> list[_Place]:
        """Return the places of a stack that are in the student's files."""
        places = ((frame.f_code.co_filename, line) for frame, line in stack)
        own_places = ((file, line) for file, line in places if file.startswith(self._prefix))
        return [(self._relative(file), line) for file, line in own_places]

    def _tell_failure(
        self, seen: str, stack: Sequence[_Place] = (), is_stuck: bool = False
    ) -> None:
        assert self._running
        test, example = self._running
        above = (test.docstring or "").split("\n")[: self._ends[example.lineno]]
        self._tell(
            name=test.name.rpartition(".")[2],
            docstring_line=None if test.lineno is None else test.lineno + 1,
            offset=example.lineno,
            docstring=above,
            expected=example.want.rstrip("\n"),
            seen=seen,
            innermost=stack[-1] if stack else None,
            is_stuck=is_stuck,
            ran={self._relative(file): sorted(lines) for file, lines in self._ran.copy().items()},
        )

    def _give_up(self, obstacle: str, stack: Sequence[_Place]) -> NoReturn:
        self._tell(obstacle=obstacle, innermost=stack[-1] if stack else None)
        self._end()

    def _relative(self, file: str) -> str:
        return Path(file.removeprefix(self._prefix)).as_posix()

    def _tell(self, **fields: object) -> None:
        print(json.dumps(fields), file=self._results, flush=True)

    def _end(self) -> NoReturn:
        os._exit(0)  # Threads of the student's code must not keep the process alive.


def _end_of(example: doctest.Example) -> int:
    return example.lineno + example.source.count("\n")


def _main_stack() -> list[tuple[FrameType, int]]:
    """Return the frames of the main thread with their lines, the innermost last."""
    frame = sys._current_frames()[threading.main_thread().ident or 0]
    return list(traceback.walk_stack(frame))[::-1]


def _describe(error: BaseException) -> str:
    """Return the type of an error and the start of its text, on one line."""
    text = traceback.format_exception_only(error)[-1]
    return " ".join(text[:_MAX_TEXT].split())


if __name__ == "__main__":
    folder, file = map(Path, sys.argv[1:])
    Runner(folder).run_file(folder / file)
