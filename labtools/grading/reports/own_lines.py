"""The student's own lines behind a failure, as runner/leads.py has found them."""

from collections.abc import Iterator
from typing import Any

from labtools.grading.common.results import STACKS

_LINES, _FRAMES = 20, 12  # of a brief text; with stacks, it has fewer lines
_WIDTH = 200  # characters of a statement
ORIGINS = "Earlier lines that may have led to it"


def title(lines: dict[str, Any]) -> str:
    step = f" in step {lines['step']}" if lines["step"] else ""
    ran = f"ran for {lines['rpc']}" if lines["rpc"] else "ran"
    return f"Your lines that {ran}{step}"


def as_text(stacks: list[str], lines: dict[str, Any], brief: bool) -> Iterator[str]:
    """Yield the stacks, then the lines function by function; if `brief`, only the weightiest."""
    frames = stacks[: _FRAMES if brief else None]
    if frames != stacks and not frames[-1].startswith(" "):  # Only the name of a program would fit.
        frames.pop()
    if frames:
        yield STACKS
        yield from (f"  {line}" for line in frames)
    every = [*lines["origins"], *lines["ran"]] if lines else []
    most = _LINES - len(frames) if brief else len(every)
    kept = sorted(every, key=lambda line: line["weight"])[-most:]
    for kind in ("ran", "origins") if lines else ():
        if shown := [line for line in lines[kind] if line in kept]:
            yield f"{title(lines) if kind == 'ran' else ORIGINS}:"
            yield from _by_function(shown)
    if left := len(stacks) - len(frames) + len(every) - len(kept):
        yield f"({left} more; --verbose lists them)"


def _by_function(lines: list[dict[str, Any]]) -> Iterator[str]:
    groups: dict[tuple[str, str], list[dict[str, Any]]] = {}
    for line in lines:
        groups.setdefault((line["file"], line["function"]), []).append(line)
    for (file, function), own in groups.items():
        own.sort(key=lambda line: line["number"])
        steps = sorted({line["step"] for line in own if line.get("step")})
        step = "".join(f", step {number}" for number in steps)
        yield f"  {file}:{own[0]['number']} in {function}{step}"
        columns = [line.get("column", 0) for line in own]  # Older results have none.
        for line, column in zip(own, columns, strict=True):
            margin = "  " * sorted(set(columns)).index(column)
            yield f"  {line['number']:5}  {margin}{line['text'][:_WIDTH]}"


def marked(lines: dict[str, Any], function: dict[str, Any]) -> Iterator[tuple[int, str, str]]:
    """Yield the number and the text of each line of a function, with "ran", "origins" or ""."""
    kinds = {(it["file"], it["number"]): kind for kind in ("origins", "ran") for it in lines[kind]}
    for number, text in enumerate(function["text"], function["first"]):
        yield number, text, kinds.get((function["file"], number), "")
