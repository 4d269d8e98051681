"""The student's own lines behind a failure, as runner/lines.py has found them."""

from collections.abc import Iterator
from typing import Any

_DOZEN = 12
_WIDTH = 200  # characters of a statement
ORIGINS = "What they depend on was last changed here"


def title(lines: dict[str, Any]) -> str:
    step = f" in step {lines['step']}" if lines["step"] else ""
    ran = f"ran for {lines['rpc']}" if lines["rpc"] else "first ran"
    return f"Your lines that {ran}{step}"


def as_text(lines: dict[str, Any], brief: bool) -> Iterator[str]:
    """Yield the lines function by function; if `brief`, only the weightiest."""
    shown = ran = lines["ran"]
    if brief:  # The last line stays, since a handler may hang or raise there.
        kept = [*sorted(ran[:-1], key=lambda line: line["weight"]), ran[-1]][-_DOZEN:]
        shown = [line for line in ran if line in kept]
    yield f"{title(lines)}:"
    yield from _by_function(shown)
    if left := [line["function"] for line in ran if line not in shown]:
        yield f"  ({len(left)} more in {', '.join(dict.fromkeys(left))}; --verbose lists them)"
    if lines["origins"]:
        yield f"{ORIGINS}:"
        yield from _by_function(lines["origins"])


def _by_function(lines: list[dict[str, Any]]) -> Iterator[str]:
    groups: dict[tuple[str, str], list[dict[str, Any]]] = {}
    for line in lines:
        groups.setdefault((line["file"], line["function"]), []).append(line)
    for (file, function), own in groups.items():
        own.sort(key=lambda line: line["number"])
        step = f", step {own[0]['step']}" if own[0].get("step") else ""
        yield f"  {file}:{own[0]['number']} in {function}{step}"
        yield from (f"  {line['number']:5}  {line['text'][:_WIDTH]}" for line in own)


def marked(lines: dict[str, Any], function: dict[str, Any]) -> Iterator[tuple[int, str, str]]:
    """Yield the number and the text of each line of a function, with "ran", "origins" or ""."""
    kinds = {(it["file"], it["number"]): kind for kind in ("origins", "ran") for it in lines[kind]}
    for number, text in enumerate(function["text"], function["first"]):
        yield number, text, kinds.get((function["file"], number), "")
