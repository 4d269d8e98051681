"""What a student's source tells of each line: its function, and the state that it reads and writes.

State is known only by its name: `self.log`, a global `log` and `state["log"]` are all "log".
So a write through an alias is missed, as in `entries = self.log; entries.append(entry)`.
"""

import ast
import contextlib
import functools
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from importlib.util import decode_source
from pathlib import Path

from labtools.grading.common.files import sources

_Function = ast.FunctionDef | ast.AsyncFunctionDef
_Operator = ast.Compare | ast.BinOp | ast.BoolOp | ast.UnaryOp | ast.IfExp | ast.Slice
_Decides = _Operator | ast.JoinedStr | ast.Break | ast.Continue
_Node = ast.stmt | ast.ExceptHandler
_COMMENT = re.compile(r"""\s#[^"']*$""")  # One with a quote could be the end of a string.
# The methods that change a collection, a message, an event, a lock or a socket.
_CHANGES = {"append", "extend", "insert", "add", "update", "setdefault", "sort", "CopyFrom"}
_CHANGES |= {"pop", "popitem", "remove", "discard", "clear", "put", "set", "acquire", "release"}
_CHANGES |= {"bind", "connect", "settimeout", "setsockopt", "setsockopt_string", "subscribe"}


@dataclass(frozen=True, eq=False)
class Function:
    """A function, or all that a file has outside of its functions."""

    file: str
    name: str
    first: int  # the number of its first line
    text: tuple[str, ...]

    def __str__(self) -> str:
        return "the script" if self.name == "<module>" else f"{self.name}()"


@dataclass(eq=False)
class Statement:
    """A simple statement, or the head of a compound one."""

    function: Function
    numbers: range  # of its lines
    text: str  # in one line
    names: set[str]  # of all its variables, attributes and functions
    reads: set[str]  # state
    writes: set[str]
    loop: "Statement | None"  # the innermost `while` around it
    weight: int  # 0 to 2: how much in it can be wrong

    @property
    def is_start(self) -> bool:
        """Whether it only sets a program or an object up."""
        return self.function.name in ("<module>", "main", "__init__") and not self.loop


class Sources:
    """The student's Python files in a folder. Those in `given` are the teacher's."""

    def __init__(self, folder: Path, given: Collection[str] = ()) -> None:
        # All files are read now, before a program can put a link in the place of one.
        own = (path for path in sources(folder) if not any(map(path.match, given)))
        self.files = {path.relative_to(folder).as_posix(): path.read_bytes() for path in own}
        self._of_file = functools.cache(lambda name: statements(self.files.get(name, b""), name))

    def at(self, file: str, number: int) -> Statement | None:
        return self._of_file(file).get(number)


def _parse(code: bytes) -> tuple[ast.Module, list[str]]:
    with contextlib.suppress(SyntaxError, ValueError, LookupError, RecursionError, MemoryError):
        text = decode_source(code)
        return ast.parse(text), text.split("\n")
    return ast.Module([], []), []


def breakpoints(path: Path) -> list[int]:
    """Return the numbers of the lines that call `breakpoint`."""
    if b"breakpoint" not in (code := path.read_bytes()):
        return []
    called = (node.func for node in ast.walk(_parse(code)[0]) if isinstance(node, ast.Call))
    return sorted(it.lineno for it in called if isinstance(it, ast.Name) and it.id == "breakpoint")


def statements(code: bytes, file: str) -> dict[int, Statement]:
    """Return the statement of each line, apart from the heads of definitions."""
    tree, lines = _parse(code)
    found: dict[int, Statement] = {}
    # An inner function comes after the outer one, and takes its own lines over.
    functions = [it for it in ast.walk(tree) if isinstance(it, _Function)]
    module = Function(file, "<module>", 1, tuple(lines))
    for outer in *(it for it in tree.body if it not in functions), *functions:
        nodes, last = list(ast.walk(outer)), outer.end_lineno or 0
        function, local = module, set[str]()
        if isinstance(outer, _Function):
            text = tuple(lines[outer.lineno - 1 : last])
            function, local = Function(file, outer.name, outer.lineno, text), _locals(nodes)
        loops: dict[int, Statement] = {}
        for node in (it for it in nodes if isinstance(it, _Node)):
            if isinstance(node, _Function | ast.ClassDef):
                continue
            parts, block = list(_expressions(node)), range(node.lineno, (node.end_lineno or 0) + 1)
            is_compound = hasattr(node, "body") or isinstance(node, ast.Match)
            ends = [it.end_lineno or 0 for it in (parts if is_compound else [node])]
            numbers = range(node.lineno, max(ends, default=node.lineno) + 1)
            changed = [it for it in map(_changed, parts) if it]
            read = [it for it in parts if isinstance(node, ast.AugAssign) or _changed(it) is not it]
            statement = Statement(
                function,
                numbers,
                " ".join(_COMMENT.sub("", lines[number - 1]).strip() for number in numbers),
                names={_state(it, ()) for it in parts} - {""},
                reads={_state(it, local) for it in read} - {""},
                writes={_state(it, local) for it in changed} - {""},
                loop=loops.get(node.lineno),
                weight=_weight(node, parts),
            )
            # In `if a: b`, the head stands for the whole line.
            if (head := found.get(node.lineno)) and head.function is function:
                head.writes |= statement.writes
                head.names |= statement.names
            else:
                found |= dict.fromkeys(numbers, statement)
            if isinstance(node, ast.While):
                loops |= dict.fromkeys(block, statement)
    return found


def _weight(node: _Node, parts: list[ast.expr]) -> int:
    is_endless = isinstance(node, ast.While) and isinstance(node.test, ast.Constant)
    if is_endless or isinstance(node, ast.With | ast.AsyncWith | ast.Try | ast.Pass):
        return 0
    return 1 + any(isinstance(it, _Decides) for it in (node, *parts))


def _locals(nodes: list[ast.AST]) -> set[str]:
    names = {it.id for it in nodes if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Store)}
    names |= {it.arg for it in nodes if isinstance(it, ast.arg)}
    shared = (it.names for it in nodes if isinstance(it, ast.Global | ast.Nonlocal))
    return names.difference(*shared) | {"self"}


def _expressions(node: ast.AST) -> Iterator[ast.expr]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr | ast.withitem):
            yield from (it for it in ast.walk(child) if isinstance(it, ast.expr))


def _changed(node: ast.AST) -> ast.expr | None:
    match node:
        case ast.Call(func=ast.Attribute(value=owner, attr=method)) if method in _CHANGES:
            return owner
        case ast.Name() | ast.Attribute() | ast.Subscript() if not isinstance(node.ctx, ast.Load):
            return node
    return None


def _state(node: ast.expr, local: Collection[str]) -> str:
    """Return the name of the state that an expression stands for; nothing for a local value."""
    match node:
        case ast.Name(id=name) if name not in local:
            return name
        case ast.Attribute(_, name) | ast.Subscript(_, ast.Constant(str(name))):
            return name
        case ast.Subscript(owner):
            return _state(owner, local)
    return ""
