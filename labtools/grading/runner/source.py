"""What a student's source tells of each line: its function, and the state that it reads and writes.

State is known only by its name: `self.log`, a global `log` and `state["log"]` are all "log".
"""

import ast
import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from importlib.util import decode_source
from pathlib import Path

_Function = ast.FunctionDef | ast.AsyncFunctionDef
# The methods that change a list, a set or a dict.
_CHANGES = {"append", "extend", "insert", "add", "update", "setdefault", "sort"}
_CHANGES |= {"pop", "popitem", "remove", "discard", "clear"}


@dataclass(frozen=True)
class Function:
    file: str
    name: str
    first: int  # the number of its first line
    text: tuple[str, ...]
    has_parameters: bool  # beside `self`


@dataclass(eq=False)
class Statement:
    """A simple statement, or the head of a compound one."""

    function: Function
    number: int
    text: str  # in one line
    names: set[str]  # of all its variables, attributes and functions, also local ones
    reads: list[str]
    writes: list[str]
    weight: int  # 0 to 3: how likely it is to decide a reply


def _parse(path: Path) -> tuple[ast.Module, list[str]]:
    with contextlib.suppress(SyntaxError, ValueError, LookupError, RecursionError, MemoryError):
        text = decode_source(path.read_bytes())
        return ast.parse(text), text.split("\n")
    return ast.Module([], []), []


def breakpoints(path: Path) -> list[int]:
    """Return the numbers of the lines that call `breakpoint`."""
    if b"breakpoint" not in path.read_bytes():
        return []
    called = (node.func for node in ast.walk(_parse(path)[0]) if isinstance(node, ast.Call))
    return sorted(it.lineno for it in called if isinstance(it, ast.Name) and it.id == "breakpoint")


def statements(path: Path, name: str) -> dict[int, Statement]:
    """Return the statement of each line that is in a function. Reports call the file `name`."""
    tree, lines = _parse(path)
    found: dict[int, Statement] = {}
    for outer in (node for node in ast.walk(tree) if isinstance(node, _Function)):
        text = tuple(lines[outer.lineno - 1 : outer.end_lineno])
        has_parameters = any(it.arg != "self" for it in outer.args.args)
        function = Function(name, outer.name, outer.lineno, text, has_parameters)
        nodes = list(ast.walk(outer))
        has_result, local = (
            any(isinstance(n, ast.Return) and n.value for n in nodes),
            _locals(nodes),
        )
        for node in (it for it in nodes[1:] if isinstance(it, ast.stmt | ast.ExceptHandler)):
            parts = list(_expressions(node))
            ends = [it.end_lineno or 0 for it in (parts if hasattr(node, "body") else [node])]
            numbers = range(node.lineno, max(ends, default=node.lineno) + 1)
            is_plain = isinstance(node, ast.Expr | ast.With | ast.AsyncWith | ast.Try)
            statement = Statement(
                function,
                node.lineno,
                " ".join(lines[number - 1].strip() for number in numbers),
                names={it.id for it in parts if isinstance(it, ast.Name)}
                | {it.attr for it in parts if isinstance(it, ast.Attribute)},
                reads=[state for it in parts if (state := _state(it, local))],
                writes=[state for it in parts if (state := _state(_changed(it), local))],
                weight=2 * has_result + (not is_plain),
            )
            found |= dict.fromkeys(numbers, statement)
    return found


def _locals(nodes: list[ast.AST]) -> set[str]:
    names = {it.id for it in nodes if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Store)}
    names |= {it.arg for it in nodes if isinstance(it, ast.arg)}
    shared = (it.names for it in nodes if isinstance(it, ast.Global | ast.Nonlocal))
    return names.difference(["self"], *shared)


def _expressions(node: ast.AST) -> Iterator[ast.expr]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr | ast.withitem):
            yield from (it for it in ast.walk(child) if isinstance(it, ast.expr))


def _changed(node: ast.expr) -> ast.expr | None:
    match node:
        case ast.Call(func=ast.Attribute(value=owner, attr=method)) if method in _CHANGES:
            return None if ast.unparse(owner) == "self" else owner
    return node if isinstance(getattr(node, "ctx", None), ast.Store | ast.Del) else None


def _state(node: ast.expr | None, local: set[str]) -> str:
    """Return the name of the state that an expression stands for; nothing for a local value."""
    match node:
        case ast.Name(id=name) if name not in local:
            return name
        case ast.Attribute(owner, name) | ast.Subscript(owner, ast.Constant(str(name))):
            return _state(owner, local) and name
        case ast.Subscript(owner):
            return _state(owner, local)
    return ""
