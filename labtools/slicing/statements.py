"""What a program's source tells of each statement: its function, and the state that it uses.

Here state is known only by its name: `self.log`, a global `log` and `state["log"]` are all "log".
That is enough to tell what a statement may do before it runs. What it has done is in usage.py.
"""

import ast
import functools
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass

from labtools.slicing.usage import CHANGING_METHODS

Position = tuple[int, int]  # a line and a column
_Function = ast.FunctionDef | ast.AsyncFunctionDef
_Operator = ast.Compare | ast.BinOp | ast.BoolOp | ast.UnaryOp | ast.IfExp | ast.Slice
_Computation = _Operator | ast.JoinedStr | ast.AugAssign | ast.comprehension | ast.If | ast.Match
_Condition = ast.If | ast.While | ast.For | ast.AsyncFor | ast.Match
_Exit = ast.Return | ast.Raise | ast.Break | ast.Continue
_Node = ast.stmt | ast.ExceptHandler
_COMMENT = re.compile(r"""\s#[^"']*$""")  # One with a quote could be the end of a string.
_OWNERS = {"self", "cls"}  # arguments whose attributes are state


@dataclass(frozen=True, eq=False)
class Function:
    """A function, or all that a file has outside of its functions."""

    file: str
    name: str
    first: int  # the number of its first line
    text: tuple[str, ...]
    local_names: frozenset[str] = frozenset()
    outer: Function | None = None  # in which it is defined

    def __str__(self) -> str:
        return "the script" if self.name == "<module>" else f"{self.name}()"


@dataclass(eq=False)
class Statement:
    """A simple statement, or the head of a compound one."""

    node: _Node
    function: Function
    numbers: range  # of its lines
    text: str  # in one line
    names: set[str]  # of all its variables, attributes and functions
    calls: set[str]  # of those, the functions and methods that it calls
    reads: set[str]  # state
    aliased_reads: set[str]  # of those, what it reads only through a local: `request.term`
    writes: set[str]
    aliased_writes: set[str]  # what it changes through a local, as in `peer.next_index = 1`
    loop: Statement | None  # the innermost one around it

    @property
    def kind(self) -> type[_Node]:
        return type(self.node)

    @property
    def start(self) -> Position:
        return self.node.lineno, self.node.col_offset

    @functools.cached_property
    def is_start(self) -> bool:
        """Whether it only sets a program or an object up."""
        return self.function.name in ("<module>", "main", "__init__") and not self.while_loop

    @property
    def while_loop(self) -> Statement | None:
        """The innermost `while` around it."""
        if not self.loop or self.loop.kind is ast.While:
            return self.loop
        return self.loop.while_loop

    @property
    def is_condition(self) -> bool:
        """Whether it decides if, or how often, a block runs."""
        return isinstance(self.node, _Condition)

    @property
    def is_block(self) -> bool:
        """Whether it only opens a block, as `try` and `while True` do."""
        if isinstance(self.node, ast.While):
            return isinstance(self.node.test, ast.Constant)
        return isinstance(self.node, ast.With | ast.AsyncWith | ast.Try)

    @property
    def is_bare_call(self) -> bool:
        """Whether it only calls a function, and passes nothing to it."""
        call = self.node.value if isinstance(self.node, ast.Expr) else None
        return isinstance(call, ast.Call) and not call.args and not call.keywords

    @functools.cached_property
    def computes(self) -> bool:
        """Whether it has an operator or a condition."""
        if isinstance(self.node, ast.While | ast.Break | ast.Continue):
            return not self.is_block
        return any(isinstance(part, _Computation) for part in (self.node, *_parts(self.node)))

    @functools.cached_property
    def picks_values(self) -> bool:
        """Whether it has a constant, a named argument or a part of an object, beside names."""
        if isinstance(self.node, ast.Expr) and isinstance(self.node.value, ast.Constant):
            return False  # It is a docstring.
        parts = list(_parts(self.node))
        callees = [part.func for part in parts if isinstance(part, ast.Call)]
        of_callees = {part for callee in callees for part in ast.walk(callee)}
        kinds = ast.Constant | ast.keyword | ast.Attribute | ast.Subscript
        picked = (part for part in parts if isinstance(part, kinds) and part not in of_callees)
        return any(not isinstance(getattr(part, "ctx", None), ast.Store) for part in picked)

    @functools.cached_property
    def gives_result(self) -> bool:
        yields = any(isinstance(part, ast.Yield) for part in _parts(self.node))
        return yields or (isinstance(self.node, ast.Return) and self.node.value is not None)

    @functools.cached_property
    def block_writes(self) -> set[str]:
        """Of a condition: the variables that its blocks may change, apart from those of aliases."""
        if not self.is_condition:
            return set()
        targets = filter(None, map(_changed, ast.walk(self.node)))
        aliases = self.function.local_names - _OWNERS
        return {
            _first_name(target) if _first_name(target) in aliases else _state(target, ())
            for target in targets
        }

    @functools.cached_property
    def _can_exit(self) -> bool:
        """Whether it can keep what follows from running, as by a `return` or by waiting."""
        if self.kind is ast.While and self.names.isdisjoint(self.block_writes):
            return True
        return any(isinstance(part, _Exit) for part in ast.walk(self.node))

    def contains(self, other: Statement) -> bool:
        return self.start < other.start < _end_of(self.node)

    def leads_to(self, other: Statement) -> bool:
        """Tell whether this is an `if`, and another statement is in its first block."""
        is_if = isinstance(self.node, ast.If)
        return is_if and self.start < other.start < _end_of(self.node.body[-1])  # type: ignore[union-attr]

    def decides(self, later: Statement) -> bool:
        """Tell whether this is a condition on which it depends that a later statement runs."""
        return self.is_condition and (self.contains(later) or self._can_exit)


def describe(tree: ast.Module, lines: list[str], file: str) -> dict[ast.AST, Statement]:
    """Return the statements of a file by their nodes, apart from the heads of definitions.

    A compound statement comes before those in it.
    """
    found: dict[ast.AST, Statement] = {}

    def visit(node: ast.AST, function: Function, loop: Statement | None) -> None:
        if isinstance(node, _Function):
            text = tuple(lines[node.lineno - 1 : node.end_lineno])
            outer = None if function is module else function
            function = Function(file, node.name, node.lineno, text, _locals(node), outer)
            loop = None
        elif isinstance(node, _Node) and not isinstance(node, ast.ClassDef):
            found[node] = _statement(node, function, lines, loop)
            if isinstance(node, ast.While | ast.For | ast.AsyncFor):
                loop = found[node]
        for child in ast.iter_child_nodes(node):
            if not isinstance(child, ast.expr):
                visit(child, function, loop)

    module = Function(file, "<module>", 1, tuple(lines))
    visit(tree, module, None)
    return found


def _statement(
    node: _Node, function: Function, lines: list[str], loop: Statement | None
) -> Statement:
    """Describe a node, given the lines of its file."""
    parts = [part for part in _parts(node) if isinstance(part, ast.expr)]
    is_compound = hasattr(node, "body") or isinstance(node, ast.Match)
    if is_compound:
        last = max((part.end_lineno or 0 for part in parts), default=node.lineno)
    else:
        last = node.end_lineno or 0
    numbers = range(node.lineno, last + 1)
    text = _in_one_line(lines[numbers[0] - 1 : last])
    local = function.local_names
    changed = [target for target in map(_changed, parts) if target]
    reads_its_target = isinstance(node, ast.AugAssign)
    read = [part for part in parts if reads_its_target or _changed(part) is not part]
    reads = {_state(part, local) for part in read} - {""}
    aliases = local - _OWNERS
    read_directly = [part for part in read if _first_name(part) not in aliases]
    through_locals = [target for target in changed if _first_name(target) in aliases]
    aliased = [target for target in through_locals if not _is_assigned_name(target)]
    return Statement(
        node,
        function,
        numbers,
        text,
        names={_state(part, ()) for part in parts} - {""},
        calls={_state(part.func, ()) for part in parts if isinstance(part, ast.Call)} - {""},
        reads=reads,
        aliased_reads=reads - {_state(part, local) for part in read_directly},
        writes={_state(target, local) for target in changed} - {""},
        aliased_writes={_state(target, ()) for target in aliased} - {""},
        loop=loop,
    )


def without_comment(line: str) -> str:
    return _COMMENT.sub("", line).rstrip()


def _in_one_line(lines: list[str]) -> str:
    text = ""
    for line in lines:
        code = without_comment(line).strip()
        is_at_bracket = text.endswith(("(", "[", "{")) or code.startswith((")", "]", "}"))
        text += code if is_at_bracket or not text else f" {code}"
    return text


def _end_of(node: _Node) -> Position:
    return node.end_lineno or 0, node.end_col_offset or 0


def _locals(function: _Function) -> frozenset[str]:
    names = set[str]()
    shared = set[str]()
    nodes = list(ast.iter_child_nodes(function))
    for node in nodes:  # The list grows.
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            names.add(node.id)
        elif isinstance(node, ast.arg):
            names.add(node.arg)
        elif isinstance(node, ast.Global | ast.Nonlocal):
            shared.update(node.names)
        if not isinstance(node, _Function):
            nodes += ast.iter_child_nodes(node)
    return frozenset(names - shared)


def _parts(node: ast.AST) -> Iterator[ast.AST]:
    """Yield all that a statement consists of, apart from its blocks."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr | ast.withitem):
            yield from ast.walk(child)


def _changed(node: ast.AST) -> ast.expr | None:
    match node:
        case ast.Call(func=ast.Attribute(value=owner, attr=method)) if method in CHANGING_METHODS:
            return owner
        case ast.Name() | ast.Attribute() | ast.Subscript() if not isinstance(node.ctx, ast.Load):
            return node
    return None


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
