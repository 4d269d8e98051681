"""The program that runs the doctests of one file in a sandbox: python -c SOURCE FOLDER FILE

It prints a line of JSON for each docstring that fails, or one on why it could not run them.
"""

import doctest
import json
import os
import sys
import threading
import time
import traceback
from collections import defaultdict
from collections.abc import Iterable
from importlib import import_module
from pathlib import Path
from types import FrameType
from typing import Any, NoReturn

IMPORT_TIME = 5.0  # s to import the file, and for an example to reach the student's code
CALL_TIME = 1.0  # s for an example from then on
_POLL = 0.05  # s
_MAX_TEXT = 2000  # characters of a result


class Checker(doctest.OutputChecker):
    """Ignores the lines that a function has printed before its result."""

    def check_output(self, want: str, got: str, optionflags: int) -> bool:
        lines = got.splitlines(keepends=True)
        result = "".join(lines[len(lines) - want.count("\n") :])
        is_right = super().check_output
        return is_right(want, got, optionflags) or is_right(want, result, optionflags)


class Runner(doctest.DocTestRunner):
    """Runs each docstring up to its first failure, and notes which lines of `folder` have run."""

    def __init__(self, folder: Path) -> None:
        super().__init__(Checker(), verbose=False, optionflags=doctest.FAIL_FAST)
        self._prefix = f"{folder}{os.sep}"
        # The student's code may print too, so the results get the real stdout for themselves.
        self._results = open(os.dup(1), "w", encoding="ascii")  # noqa: SIM115
        nowhere = os.open(os.devnull, os.O_WRONLY)
        os.dup2(nowhere, 1)
        os.dup2(nowhere, 2)
        self._ran = defaultdict[str, set[int]](set)  # by file, for the docstring so far
        self._running: tuple[doctest.DocTest, doctest.Example] | None = None
        self._deadline = time.monotonic() + IMPORT_TIME
        threading.Thread(target=self._end_at_deadline, daemon=True).start()

    def run_file(self, path: Path) -> NoReturn:
        top = path.parent  # A module of a package needs its dotted name, for relative imports.
        while (top / "__init__.py").is_file() and str(top).startswith(self._prefix):
            top = top.parent
        module = ".".join(path.relative_to(top).with_suffix("").parts)
        sys.path[0:1] = [str(top), str(path.parent)]
        sys.argv = [str(path)]
        try:
            tests = doctest.DocTestFinder().find(import_module(module))
        except BaseException as error:  # A script without a main guard may even call sys.exit.
            self._end(obstacle=_last_line(error))
        for test in tests:
            self._ran.clear()
            self.run(test)
        self._end()

    def report_start(self, out: object, test: doctest.DocTest, example: doctest.Example) -> None:
        self._running = test, example
        self._deadline = time.monotonic() + IMPORT_TIME
        sys.settrace(self._trace)  # doctest turns it off after each example.

    def report_failure(
        self, out: object, test: doctest.DocTest, example: doctest.Example, got: str
    ) -> None:
        self._tell_failure(got)

    def report_unexpected_exception(
        self, out: object, test: doctest.DocTest, example: doctest.Example, exc_info: Any
    ) -> None:
        _, error, stack = exc_info
        if not isinstance(error, NotImplementedError):  # That is an open gap of the starter.
            self._tell_failure(_last_line(error), traceback.extract_tb(stack))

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
        while time.monotonic() < self._deadline:
            time.sleep(_POLL)
        if not self._running:
            self._end(obstacle=f"the import of the file takes more than {IMPORT_TIME:g} s")
        frame = sys._current_frames()[threading.main_thread().ident or 0]
        self._tell_failure(f"no result within {CALL_TIME:g} s", traceback.extract_stack(frame))
        self._end()

    def _tell_failure(self, seen: str, stack: Iterable[traceback.FrameSummary] = ()) -> None:
        assert self._running
        test, example = self._running
        seen = seen.rstrip("\n")[-_MAX_TEXT:]
        own_frames = [frame for frame in stack if frame.filename.startswith(self._prefix)]
        if own_frames:
            frame = own_frames[-1]
            seen += f"\nat {self._relative(frame.filename)}:{frame.lineno}  {frame.line}"
        above = (test.docstring or "").split("\n")[: example.lineno + example.source.count("\n")]
        self._tell(
            name=test.name.rpartition(".")[2],
            docstring_line=None if test.lineno is None else test.lineno + 1,
            offset=example.lineno,
            docstring=above,
            expected=example.want.rstrip("\n"),
            seen=seen,
            ran={self._relative(file): sorted(lines) for file, lines in self._ran.copy().items()},
        )

    def _relative(self, file: str) -> str:
        return Path(file.removeprefix(self._prefix)).as_posix()

    def _tell(self, **fields: object) -> None:
        print(json.dumps(fields), file=self._results, flush=True)

    def _end(self, obstacle: str = "") -> NoReturn:
        if obstacle:
            self._tell(obstacle=obstacle)
        os._exit(0)  # Threads of the student's code must not keep the process alive.


def _last_line(error: BaseException) -> str:
    return traceback.format_exception_only(error)[-1].strip()


if __name__ == "__main__":
    folder, file = map(Path, sys.argv[1:])
    Runner(folder).run_file(folder / file)
