"""Turn a plain solution into a starter. Comments in the solution mark what a student writes:

    def reverse(text):
        # Milestone 1: return the text backwards.
        return text[::-1]
        # End.

The starter has a TODO there, and raises NotImplementedError. Where earlier milestones must run
through the gap, its last line names another statement: `# End. Starter: pass`. Gaps may nest.
In other languages the marks begin with //, --, ; or %, or stand between /* and */.
"""

import re
from pathlib import Path

from labtools.grading.loader.languages import C_FAMILY, OPEN_GAP

_MARK = r"#|//|--|;+|%+|/\*(?=.*\*/$)"
BEGIN = re.compile(rf"(?P<indent>\s*)(?P<mark>{_MARK}) Milestone (?P<milestone>\d): (?P<todo>.+)")
END = re.compile(rf"\s*(?:{_MARK}) End\.(?: Starter: (?P<stand_in>.+?))??(?: \*/)?")
_MISSPELLED = re.compile(
    r"(?i)(#|//)\s*(milestone\s*\d+\s*(:|$)|end\.?\s*(starter|$))"
    r"|(/\*+|\(\*|\{-|<!--|^\s*(--|;+|%+))\s*milestone\s*\d+\s*:"
)


def solved(source: str, upto: float = float("inf"), name: str = "") -> str:
    """Return a source without its marks, and with a gap for each milestone after `upto`.

    Args:
        name: of its file, which tells the language (default: Python, or a .proto).
    """
    suffix = Path(name).suffix
    source_lines = source.splitlines()
    lines: list[str] = []
    open_gaps: list[tuple[re.Match[str], int]] = []
    for number, line in enumerate(source_lines, 1):
        if begin := BEGIN.fullmatch(line.rstrip()):
            open_gaps.append((begin, len(lines)))
        elif end := END.fullmatch(line.rstrip()):
            if not open_gaps:
                raise ValueError(f"line {number}: `# End.` has no `# Milestone K: ...` before it")
            begin, first = open_gaps.pop()
            if int(begin["milestone"]) > upto:
                after = source_lines[number:]
                usual = _statement(suffix, begin, lines[first:], after) if name else None
                lines[first:] = gap(begin, end["stand_in"] or usual)
        elif _MISSPELLED.search(line):  # to pass it on would give the solution away
            raise ValueError(f"line {number}: expected `# Milestone K: text` or `# End.` alone")
        else:
            lines.append(line)
    if open_gaps:
        unclosed, _ = open_gaps[-1]
        raise ValueError(f"no `# End.` after: {unclosed.group().strip()}")
    if suffix in C_FAMILY:
        lines = _with_headers(lines)
    return "".join(f"{line}\n" for line in lines)


def gap(begin: re.Match[str], stand_in: str | None) -> list[str]:
    """Return the lines that stand for a part of the solution."""
    indent, mark, milestone, todo = begin.groups()
    if stand_in is None:
        stand_in = OPEN_GAP[".py"].format(milestone) if mark == "#" else ""
    return [f"{indent}{mark} TODO milestone {milestone}: {todo}", (indent + stand_in).rstrip()]


def _statement(suffix: str, begin: re.Match[str], inside: list[str], after: list[str]) -> str:
    """Return a statement that reports an open gap, and that compiles between these lines."""
    statement = OPEN_GAP.get(suffix, "").format(begin["milestone"])
    if suffix in (*C_FAMILY, ".go", ".java", ".rs") and not begin["indent"]:
        return ""  # These languages have no statement outside of a function.
    code = (line for line in map(str.strip, after) if line and not line.startswith("/"))
    ends_method = next(code, "").startswith("}") and re.search(r"\breturn\b", "\n".join(inside))
    # Java refuses code after a plain `throw`, and also a method that could end without a value.
    if suffix == ".java" and not ends_method:
        return f"if (true) {statement}"
    return statement


def _with_headers(lines: list[str]) -> list[str]:
    """Return the lines of a C file with the headers that its gaps' statements need."""
    text = "\n".join(lines)
    if OPEN_GAP[".c"].partition("{")[0] not in text:
        return lines
    headers = [f"#include <{name}>" for name in ("stdio.h", "stdlib.h") if f"<{name}>" not in text]
    # A line such as `#define _GNU_SOURCE` has to stay before all headers.
    includes = (number for number, line in enumerate(lines, 1) if line.startswith("#include"))
    place = next(includes, 0)
    return [*lines[:place], *headers, *lines[place:]]
