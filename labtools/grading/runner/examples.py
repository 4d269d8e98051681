"""Run the examples (doctests) of a student's files, each file by sandbox/examples.py.

They give no points. A failure names one function, which the checks of whole programs cannot do.
"""

import ast
import io
import itertools
import json
import re
import textwrap
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labtools import sandbox
from labtools.common.todos import open_gaps
from labtools.common.used_code import files_in_use
from labtools.datatypes.examples import FailedExample
from labtools.datatypes.jobs import Outcome
from labtools.grading.runner.source import Sources, parse
from labtools.sandbox.plain import Sandbox

__all__ = ["has_examples", "run"]

_PROGRAM = Path(sandbox.__file__).with_name("examples.py")
_EXAMPLE = re.compile(rb"""(?m)^[ \t]*(r?["']{3})?>>> """)  # and not a client's prompt
_MILESTONE = re.compile(r"(?i)milestone (\d)")
_REQUIREMENT = re.compile(r"\bR\d+\b")
_MAX_OUTPUT = 1 << 20  # bytes
_GUARD = 'Start the program only under `if __name__ == "__main__":`, so that it can be imported.'

_Lines = Mapping[str, Collection[int]]  # their numbers, by file
_Function = ast.FunctionDef | ast.AsyncFunctionDef


@dataclass
class _Failure:
    example: FailedExample
    ran: _Lines  # in its docstring, up to the failure

    def has_called(self, other: _Failure) -> bool:
        ran = self.ran.get(other.example.file, ())
        return any(number in ran for number, _, _ in other.example.code)


def has_examples(folder: Path, scripts: Collection[str]) -> bool:
    return bool(_files_with_examples(Sources(folder).files, scripts))


def _files_with_examples(files: Mapping[str, bytes], scripts: Collection[str]) -> list[str]:
    """Return those of a lab's files that have examples, but no old copy that nothing imports."""
    return [file for file in files_in_use(files, scripts) if _EXAMPLE.search(files[file])]


def run(box: Sandbox, scripts: Collection[str], given: Collection[str]) -> Outcome:
    """Do the job EXAMPLES. The outcome has the failures, the one to fix first in front."""
    files = Sources(box.folder, given).files
    program = _PROGRAM.read_text("utf-8")  # The sandbox hides the file.
    box.seal()
    processes = {
        file: box.start(["-c", program, str(box.folder), file], box.home)
        for file in _files_with_examples(files, scripts)
    }
    failures: list[_Failure] = []
    notes: list[str] = []
    for file, process in processes.items():
        assert process.stdin and isinstance(process.stdout, io.RawIOBase)
        process.stdin.close()
        printed = io.BufferedReader(process.stdout).read(_MAX_OUTPUT)
        box.kill(process.pid)
        *whole_lines, _ = printed.split(b"\n")
        for fields in map(json.loads, whole_lines):
            if "obstacle" in fields:
                notes.append(_note(file, fields, files))
            elif not _has_met_a_gap(fields, files):
                failures.append(_Failure(_example(file, fields, files), fields["ran"]))
    for caller, callee in itertools.permutations(failures, 2):
        known = callee.example.milestones
        if known and caller.has_called(callee):  # The checks of the caller's milestones run it too.
            callee.example.milestones = sorted({*known, *caller.example.milestones})

    def urgency(failure: _Failure) -> tuple[int, int]:
        """A wrong function also makes the examples of its callers fail, so it goes before them."""
        called = sum(failure.has_called(other) for other in failures if other is not failure)
        return called, failure.example.line

    examples = [failure.example for failure in sorted(failures, key=urgency)]
    return Outcome("passed", examples=examples, notes=notes)


def _note(file: str, fields: dict[str, Any], files: Mapping[str, bytes]) -> str:
    note = f"The examples in {file} were not run: {fields['obstacle']}"
    if not fields["innermost"]:
        return note
    innermost_file, line = fields["innermost"]
    note = f"{note} (at {innermost_file}:{line})."
    return note if b"__main__" in files[file] else f"{note} {_GUARD}"


def _has_met_a_gap(fields: dict[str, Any], files: Mapping[str, bytes]) -> bool:
    """Tell whether an example has run through a gap of the starter that is still open.

    A function can have gaps of several milestones. If the text above an example names its
    milestone, the gaps of later ones do not count.
    """
    named = _MILESTONE.findall("\n".join(fields["docstring"]))
    for file, ran in fields["ran"].items():
        _, lines = parse(files.get(file, b""))
        for gap in open_gaps("\n".join(lines)):
            is_due = not named or gap.milestone <= int(named[-1])
            if is_due and gap.statement_line in ran:
                return True
    return False


def _example(file: str, fields: dict[str, Any], files: Mapping[str, bytes]) -> FailedExample:
    paragraph = re.split(r"\n\s*\n", "\n".join(fields["docstring"]))[-1]
    text = textwrap.dedent(paragraph).strip("\n").split("\n")
    start = fields["docstring_line"]  # doctest does not know it for some decorated functions.
    line = (start or 1) + fields["offset"]
    example = FailedExample(file, line, "", text, fields["expected"], fields["seen"])
    example.is_stuck = fields["is_stuck"]
    tree, lines = parse(files[file])
    for function in _functions(tree):
        docstring_line = function.body[0].lineno
        if function.name == fields["name"] and start in (None, docstring_line):
            example.line = docstring_line + fields["offset"]
            _add_function(example, function, lines, fields["ran"])
    if fields["innermost"]:
        innermost_file, innermost_line = fields["innermost"]
        _add_place(example, innermost_file, innermost_line, files, fields["ran"])
    return example


def _add_place(
    example: FailedExample, file: str, line: int, files: Mapping[str, bytes], ran: _Lines
) -> None:
    """Add where an example has ended. If it is stuck there, it is a failure of that function."""
    tree, lines = parse(files.get(file, b""))
    statement = "".join(lines[line - 1 : line]).strip()
    example.seen += f"\nat {file}:{line}  {statement}"
    around = (function for function in _functions(tree) if line in _numbers(function))
    function = next(around, None)
    if example.is_stuck and function and (file, function.name) != (example.file, example.name):
        example.seen += f"\nThe example that leads there is at {example.file}:{example.line}."
        example.file = file
        example.line = line
        _add_function(example, function, lines, ran)


def _add_function(
    example: FailedExample, function: _Function, lines: list[str], ran: _Lines
) -> None:
    docstring = _numbers(function.body[0]) if ast.get_docstring(function) else range(0)
    numbers = [number for number in _numbers(function) if number not in docstring]
    ran_here = ran.get(example.file, ())
    source = "\n".join(lines[number - 1] for number in _numbers(function))
    example.name = function.name
    example.code = [(number, lines[number - 1], number in ran_here) for number in numbers]
    example.milestones = [int(digit) for digit in _MILESTONE.findall(source)]
    paragraph = "\n".join(example.text)
    example.requirements = _REQUIREMENT.findall(paragraph) or _REQUIREMENT.findall(source)


def _functions(tree: ast.Module) -> Iterator[_Function]:
    """Yield the functions of a file, each before those that it contains."""
    return (node for node in ast.walk(tree) if isinstance(node, _Function))


def _numbers(node: ast.stmt) -> range:
    return range(node.lineno, (node.end_lineno or node.lineno) + 1)
