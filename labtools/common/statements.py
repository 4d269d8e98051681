"""What a program's source tells of each statement: its function, and the state that it uses.

State is known only by its name: `self.log`, a global `log` and `state["log"]` are all "log".
So a write through an alias is missed, as in `entries = self.log; entries.append(entry)`.
"""

import ast
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass

_Function = ast.FunctionDef | ast.AsyncFunctionDef
_Operator = ast.Compare | ast.BinOp | ast.BoolOp | ast.UnaryOp | ast.IfExp | ast.Slice
_Decides = _Operator | ast.JoinedStr | ast.Break | ast.Continue
_Node = ast.stmt | ast.ExceptHandler
_COMMENT = re.compile(r"""\s#[^"']*$""")  # One with a quote could be the end of a string.
_OWNERS = {"self", "cls"}  # arguments whose attributes are state
# The methods that change a collection, a message, an event, a lock or a socket.
_CHANGES = {"append", "extend", "insert", "add", "update", "setdefault", "sort", "CopyFrom"}
_CHANGES |= {"pop", "popitem", "remove", "discard", "clear", "put", "set", "acquire", "release"}
_CHANGES |= {"appendleft", "popleft"}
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
    calls: set[str]  # of those, the functions and methods that it calls
    reads: set[str]  # state
    aliased_reads: set[str]  # of those, what it reads only through a local: `request.term`
    writes: set[str]
    item_writes: set[str]  # of those, the collections of which it sets one item: `index[peer] = 1`
    local_writes: set[str]  # the local variables that it assigns, or whose values it changes
    aliased_writes: set[str]  # what it changes through them, as in `peer.next_index = 1`
    loop: "Statement | None"  # the innermost `while` around it
    weight: int  # 0 to 2: how much in it can be wrong

    @property
    def is_start(self) -> bool:
        """Whether it only sets a program or an object up."""
        return self.function.name in ("<module>", "main", "__init__") and not self.loop


def describe(tree: ast.Module, lines: list[str], file: str) -> dict[ast.AST, Statement]:
    """Return the statements of a file by their nodes, apart from the heads of definitions.

    A compound statement comes before those in it.
    """
    found: dict[ast.AST, Statement] = {}
    functions = [node for node in ast.walk(tree) if isinstance(node, _Function)]
    top_level = [node for node in tree.body if node not in functions]
    module = Function(file, "<module>", 1, tuple(lines))
    # An inner function comes after the outer one, and takes its own statements over.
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
            found[node] = _statement(node, function, lines, local, loops.get(node.lineno))
            if isinstance(node, ast.While):
                block = range(node.lineno, (node.end_lineno or 0) + 1)
                loops |= dict.fromkeys(block, found[node])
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
    reads = {_state(part, local) for part in read} - {""}
    aliases = local - _OWNERS
    read_directly = [part for part in read if _first_name(part) not in aliases]
    through_locals = [target for target in changed if _first_name(target) in aliases]
    aliased = [target for target in through_locals if not _is_assigned_name(target)]
    return Statement(
        function,
        numbers,
        text,
        names={_state(part, ()) for part in parts} - {""},
        calls={_state(part.func, ()) for part in parts if isinstance(part, ast.Call)} - {""},
        reads=reads,
        aliased_reads=reads - {_state(part, local) for part in read_directly},
        writes={_state(target, local) for target in changed} - {""},
        item_writes={_state(target, local) for target in changed if _is_item(target)} - {""},
        local_writes=set(map(_first_name, through_locals)),
        aliased_writes={_state(target, ()) for target in aliased} - {""},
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


def _is_item(target: ast.expr) -> bool:
    return isinstance(target, ast.Subscript) and isinstance(target.slice, ast.Name | ast.Attribute)


def _is_assigned_name(target: ast.expr) -> bool:
    return isinstance(target, ast.Name) and not isinstance(target.ctx, ast.Load)


def _first_name(node: ast.expr) -> str:
    while isinstance(node, ast.Attribute | ast.Subscript):
        node = node.value
    return node.id if isinstance(node, ast.Name) else ""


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
