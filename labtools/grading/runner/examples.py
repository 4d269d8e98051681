"""Run the examples (doctests) of a student's files, each file by sandbox/examples.py.

They give no points. A failure names one function, which the checks of whole programs cannot do.
"""

import ast
import io
import json
import re
import textwrap
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labtools.common.todos import open_gaps
from labtools.grading import sandbox
from labtools.grading.common.examples import FailedExample
from labtools.grading.common.jobs import Outcome
from labtools.grading.runner.source import Sources, parse
from labtools.grading.sandbox.plain import Sandbox

__all__ = ["has_examples", "run"]

_PROGRAM = Path(sandbox.__file__).with_name("examples.py")
_EXAMPLE = re.compile(rb"""(?m)^[ \t]*(r?["']{3})?>>> """)  # and not a client's prompt
_MILESTONE = re.compile(r"(?i)milestone (\d)")
_MAX_OUTPUT = 1 << 20  # bytes

_Lines = Mapping[str, Collection[int]]  # their numbers, by file


@dataclass
class _Failure:
    example: FailedExample
    ran: _Lines  # in its docstring, up to the failure

    def has_called(self, other: "_Failure") -> bool:
        ran = self.ran.get(other.example.file, ())
        return any(number in ran for number, _, _ in other.example.code)


def has_examples(folder: Path, scripts: Collection[str]) -> bool:
    return bool(_files_with_examples(Sources(folder).files, scripts))


def _files_with_examples(files: Mapping[str, bytes], scripts: Collection[str]) -> list[str]:
    """Return those of a lab's files that have examples, but no old copy that nothing imports."""
    all_code = b"\n".join(files.values())
    chosen = []
    for file, code in files.items():
        module = re.escape(Path(file).stem)
        an_import = rf"(?m)^[ \t]*(from|import) .*\b{module}\b".encode(errors="replace")
        if _EXAMPLE.search(code) and (file in scripts or re.search(an_import, all_code)):
            chosen.append(file)
    return chosen


def run(box: Sandbox, scripts: Collection[str], given: Collection[str]) -> Outcome:
    """Do the job EXAMPLES. The outcome has the failures, the one to fix first in front."""
    files = Sources(box.folder, given).files
    program = _PROGRAM.read_text("utf-8")  # The sandbox hides the file.
    box.seal()
    processes = {
        file: box.start(["-c", program, str(box.folder), file], box.folder)
        for file in _files_with_examples(files, scripts)
    }
    failures: list[_Failure] = []
    notes: list[str] = []
    for file, process in processes.items():
        assert process.stdin and isinstance(process.stdout, io.RawIOBase)
        process.stdin.close()
        printed = io.BufferedReader(process.stdout).read(_MAX_OUTPUT)
        box.kill(process.pid)
        for fields in map(json.loads, printed.splitlines()):
            if "obstacle" in fields:
                notes.append(f"The examples in {file} were not run: {fields['obstacle']}")
            elif not _has_met_a_gap(fields, files):
                failures.append(_Failure(_example(file, files[file], fields), fields["ran"]))

    def urgency(failure: _Failure) -> tuple[int, int]:
        """A wrong function also makes the examples of its callers fail, so it goes before them."""
        called = sum(failure.has_called(other) for other in failures if other is not failure)
        return called, failure.example.line

    examples = [failure.example for failure in sorted(failures, key=urgency)]
    return Outcome("passed", examples=examples, notes=notes)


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


def _example(file: str, code: bytes, fields: dict[str, Any]) -> FailedExample:
    paragraph = re.split(r"\n\s*\n", "\n".join(fields["docstring"]))[-1]
    text = textwrap.dedent(paragraph).strip("\n").split("\n")
    start = fields["docstring_line"]  # doctest does not know it for some decorated functions.
    line = (start or 1) + fields["offset"]
    example = FailedExample(file, line, "", text, fields["expected"], fields["seen"])
    tree, lines = parse(code)
    for node in ast.walk(tree):
        if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            continue
        docstring = _numbers(node.body[0])
        if node.name == fields["name"] and start in (None, docstring.start):
            ran = fields["ran"].get(file, [])
            numbers = [number for number in _numbers(node) if number not in docstring]
            example.name = node.name
            example.line = docstring.start + fields["offset"]
            example.code = [(number, lines[number - 1], number in ran) for number in numbers]
    return example


def _numbers(node: ast.stmt) -> range:
    return range(node.lineno, (node.end_lineno or node.lineno) + 1)
