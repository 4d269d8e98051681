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
        self.files: dict[str, bytes] = {}
        for path in sources(folder):
            if not any(map(path.match, given)):
                self.files[path.relative_to(folder).as_posix()] = path.read_bytes()
        self._of_file = functools.cache(self._analyse)

    def _analyse(self, file: str) -> dict[int, Statement]:
        return statements(self.files.get(file, b""), file)

    def at(self, file: str, number: int) -> Statement | None:
        return self._of_file(file).get(number)


def _parse(code: bytes) -> tuple[ast.Module, list[str]]:
    with contextlib.suppress(SyntaxError, ValueError, LookupError, RecursionError, MemoryError):
        text = decode_source(code)
        return ast.parse(text), text.split("\n")
    return ast.Module([], []), []


def breakpoints(path: Path) -> list[int]:
    """Return the numbers of the lines that call `breakpoint`."""
    code = path.read_bytes()
    if b"breakpoint" not in code:
        return []
    tree, _ = _parse(code)
    callees = (node.func for node in ast.walk(tree) if isinstance(node, ast.Call))
    names = (callee for callee in callees if isinstance(callee, ast.Name))
    return sorted(name.lineno for name in names if name.id == "breakpoint")


def statements(code: bytes, file: str) -> dict[int, Statement]:
    """Return the statement of each line, apart from the heads of definitions."""
    tree, lines = _parse(code)
    found: dict[int, Statement] = {}
    functions = [node for node in ast.walk(tree) if isinstance(node, _Function)]
    top_level = [node for node in tree.body if node not in functions]
    module = Function(file, "<module>", 1, tuple(lines))
    # An inner function comes after the outer one, and takes its own lines over.
    for outer in *top_level, *functions:
        nodes = list(ast.walk(outer))
        function = module
        local = set[str]()
        if isinstance(outer, _Function):
            last = outer.end_lineno or 0
            text = tuple(lines[outer.lineno - 1 : last])
            function = Function(file, outer.name, outer.lineno, text)
            local = _locals(nodes)
        loops: dict[int, Statement] = {}
        for node in nodes:
            if not isinstance(node, _Node) or isinstance(node, _Function | ast.ClassDef):
                continue
            statement = _statement(node, function, lines, local, loops.get(node.lineno))
            # In `if a: b`, the head stands for the whole line.
            head = found.get(node.lineno)
            if head and head.function is function:
                head.writes |= statement.writes
                head.names |= statement.names
            else:
                found |= dict.fromkeys(statement.numbers, statement)
            if isinstance(node, ast.While):
                block = range(node.lineno, (node.end_lineno or 0) + 1)
                loops |= dict.fromkeys(block, statement)
    return found


def _statement(
    node: _Node, function: Function, lines: list[str], local: set[str], loop: Statement | None
) -> Statement:
    """Describe a node, given the lines of its file and the local names of its function."""
    parts = list(_expressions(node))
    is_compound = hasattr(node, "body") or isinstance(node, ast.Match)
    if is_compound:
        last = max((part.end_lineno or 0 for part in parts), default=node.lineno)
    else:
        last = node.end_lineno or 0
    numbers = range(node.lineno, last + 1)
    text = " ".join(_COMMENT.sub("", lines[number - 1]).strip() for number in numbers)
    changed = [target for target in map(_changed, parts) if target]
    reads_its_target = isinstance(node, ast.AugAssign)
    read = [part for part in parts if reads_its_target or _changed(part) is not part]
    return Statement(
        function,
        numbers,
        text,
        names={_state(part, ()) for part in parts} - {""},
        reads={_state(part, local) for part in read} - {""},
        writes={_state(target, local) for target in changed} - {""},
        loop=loop,
        weight=_weight(node, parts),
    )


def _weight(node: _Node, parts: list[ast.expr]) -> int:
    is_endless = isinstance(node, ast.While) and isinstance(node.test, ast.Constant)
    if is_endless or isinstance(node, ast.With | ast.AsyncWith | ast.Try | ast.Pass):
        return 0
    decides = any(isinstance(part, _Decides) for part in (node, *parts))
    return 2 if decides else 1


def _locals(nodes: list[ast.AST]) -> set[str]:
    names = set[str]()
    shared = set[str]()
    for node in nodes:
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            names.add(node.id)
        elif isinstance(node, ast.arg):
            names.add(node.arg)
        elif isinstance(node, ast.Global | ast.Nonlocal):
            shared.update(node.names)
    return (names - shared) | {"self"}


def _expressions(node: ast.AST) -> Iterator[ast.expr]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr | ast.withitem):
            yield from (part for part in ast.walk(child) if isinstance(part, ast.expr))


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
