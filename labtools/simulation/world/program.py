"""The Python files of a folder, compiled once for all runs."""

import ast
import contextlib
import importlib.util
import re
import traceback
import warnings
from collections import deque
from collections.abc import Iterable
from pathlib import Path
from types import CodeType, FrameType, ModuleType, TracebackType
from typing import NamedTuple

from labtools.common.parsing import MAX_PARSED, UNPARSABLE
from labtools.simulation.world.hooks import Statement, add_hooks

_GENERATED = re.compile(r".+_pb2(_grpc)?\.py")
_COMPREHENSIONS = {"<listcomp>", "<setcomp>", "<dictcomp>", "<genexpr>"}  # Some have frames.


class Place(NamedTuple):
    """A line of a program."""

    file: str
    line: int
    function: str

    def __str__(self) -> str:
        return f"{self.file}:{self.line}"


class Program:
    """Files are named by their paths within the folder, with forward slashes.

    Args:
        folder: has the sources, which `paths` lists. script: the one that is started.
        home: where their author edits them. Stack traces and debuggers get these paths.
    """

    def __init__(self, folder: Path, paths: Iterable[Path], script: str, home: Path) -> None:
        self.script = script
        self.home = home
        self.statements: list[Statement] = []
        self.messages: dict[str, ModuleType] = {}  # by file: protobuf can load each only once
        self._data = {path.relative_to(folder).as_posix(): path.read_bytes() for path in paths}
        self._code: dict[str, CodeType] = {}
        self._lines: dict[str, list[str]] = {}
        self._own: dict[str, str] = {}  # the files that were not generated, by their paths at home
        for file in self._data:
            if not _GENERATED.fullmatch(file):
                with contextlib.suppress(*UNPARSABLE):  # It matters only if the file is imported.
                    self._add_own(file)
        self.folders = {parent.as_posix() for file in self._data for parent in Path(file).parents}

    def edited(self, folder: Path) -> Program:
        """Return the version in a folder with the same .proto files; this one if it is equal."""
        later = Program(folder, sorted(folder.rglob("*.py")), self.script, self.home)
        later.messages = self.messages
        is_equal = later._lines == self._lines and later._data.keys() == self._data.keys()
        return self if is_equal else later

    def _add_own(self, file: str) -> None:
        """Note the lines of a file, and compile it with hooks unless it is a large module."""
        data = self._data[file]
        at_home = str(self.home / file)
        self._lines[file] = importlib.util.decode_source(data).split("\n")
        self._own[at_home] = file
        if len(data) > MAX_PARSED and file != self.script:
            return
        statements = self.statements.copy()  # A file that fails must add none.
        with warnings.catch_warnings(action="ignore"):  # Each worker would repeat them.
            tree = ast.parse(data, at_home)
            add_hooks(tree, self._lines[file], file, statements)
            self._code[file] = compile(tree, at_home, "exec", dont_inherit=True)
        self.statements = statements

    def has(self, file: str) -> bool:
        return file in self._data

    def code(self, file: str) -> CodeType:
        """Return a file's code. One that has got no hooks is compiled now, as Python would."""
        if file not in self._code:
            at_home = str(self.home / file)
            with warnings.catch_warnings(action="ignore"):
                self._code[file] = compile(self._data[file], at_home, "exec", dont_inherit=True)
        return self._code[file]

    def text(self, place: Place | Statement) -> str:
        """Return a line of the source, without its indentation and its comment."""
        return self._lines[place.file][place.line - 1].partition("  # ")[0].strip()

    def sources(self) -> list[str]:
        """Return the text of each file that was not generated."""
        return ["\n".join(lines) for lines in self._lines.values()]

    def is_own(self, path: str) -> bool:
        """Tell whether its author has written the file that a code object names."""
        return path in self._own

    def owns(self, frame: FrameType) -> bool:
        return self.is_own(frame.f_code.co_filename)

    def stack(self, frame: FrameType | None) -> list[Place]:
        """Return the program's own lines on a stack, the innermost last."""
        return self.own_places(traceback.walk_stack(frame))[::-1] if frame else []

    def trace(self, unwound: TracebackType | None) -> list[Place]:
        """Return the program's own lines in the stack trace of an exception, the innermost last."""
        return self.own_places(traceback.walk_tb(unwound))

    def raises_itself(self, error: BaseException) -> bool:
        """Tell whether an exception comes from a `raise` that the program's author has written."""
        innermost = self.own_places(deque(traceback.walk_tb(error.__traceback__), maxlen=1))
        lines = {(place.file, place.line) for place in innermost}
        raises = (statement for statement in self.statements if statement.source.kind is ast.Raise)
        return any((statement.file, statement.line) in lines for statement in raises)

    def own_places(self, frames: Iterable[tuple[FrameType, int]]) -> list[Place]:
        """Return the program's own lines among these frames, each with its line number."""
        return [
            Place(self._own[frame.f_code.co_filename], line, frame.f_code.co_name)
            for frame, line in frames
            if self.owns(frame) and line and frame.f_code.co_name not in _COMPREHENSIONS
        ]
