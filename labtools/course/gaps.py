"""Turn a plain solution into a starter. Comments in the solution mark what a student writes:

    def reverse(text):
        # Milestone 1: return the text backwards.
        return text[::-1]
        # End.

The starter has a TODO there, and raises NotImplementedError. Where earlier milestones must run
through the gap, its last line names another statement: `# End. Starter: pass`. Gaps may nest. In a
.proto file the marks begin with //.
"""

import re

BEGIN = re.compile(r"(?P<indent>\s*)(?P<mark>#|//) Milestone (?P<milestone>\d): (?P<todo>.+)")
END = re.compile(r"\s*(?:#|//) End\.(?: Starter: (?P<stand_in>.+))?")
_MISSPELLED = re.compile(r"(?i)(#|//)\s*(milestone\s*\d+\s*(:|$)|end\.?\s*(starter|$))")


def solved(source: str, upto: float = float("inf")) -> str:
    """Return a source without its marks, and with a gap for each milestone after `upto`."""
    lines: list[str] = []
    open_gaps: list[tuple[re.Match[str], int]] = []
    for number, line in enumerate(source.splitlines(), 1):
        if begin := BEGIN.fullmatch(line.rstrip()):
            open_gaps.append((begin, len(lines)))
        elif end := END.fullmatch(line.rstrip()):
            if not open_gaps:
                raise ValueError(f"line {number}: `# End.` has no `# Milestone K: ...` before it")
            begin, first = open_gaps.pop()
            if int(begin["milestone"]) > upto:
                lines[first:] = gap(begin, end["stand_in"])
        elif _MISSPELLED.search(line):  # to pass it on would give the solution away
            raise ValueError(f"line {number}: expected `# Milestone K: text` or `# End.` alone")
        else:
            lines.append(line)
    if open_gaps:
        raise ValueError(f"no `# End.` after: {open_gaps[-1][0][0].strip()}")
    return "".join(f"{line}\n" for line in lines)


def gap(begin: re.Match[str], stand_in: str | None) -> list[str]:
    """Return the lines that stand for a part of the solution."""
    indent, mark, milestone, todo = begin.groups()
    statement = stand_in or f'raise NotImplementedError("milestone {milestone}")' * (mark == "#")
    return [f"{indent}{mark} TODO milestone {milestone}: {todo}", (indent + statement).rstrip()]
