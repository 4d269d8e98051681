"""Put a hook before each statement of a program, where a thread can be paused or killed.

    self.votes.add(voter)     becomes     if __watched__[17]: __statement__(17)
                                          self.votes.add(voter)

A statement that only prints gets no hook, and neither does anything that it calls. So a run stays
the same when its author adds prints to understand it.
"""

import ast
import re
from collections import Counter
from dataclasses import dataclass

_PRINTS = re.compile(
    r"print|breakpoint|(pprint\.)?pp(rint)?|\w+\.set_trace|traceback\.print_\w+"
    r"|sys\.std(out|err)\.\w+|([\w.]*log\w*)\.(debug|info|warn(ing)?|error|critical|exception)",
    re.IGNORECASE,
)
_CHANGES = {
    *("add", "append", "appendleft", "clear", "discard", "extend", "insert", "pop", "popitem"),
    *("popleft", "remove", "setdefault", "update"),
}
_DECLARATIONS = ast.Import, ast.ImportFrom, ast.Global, ast.Nonlocal, ast.Pass
_DEFINITIONS = ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef
_BLOCKS = "body", "orelse", "finalbody", "handlers", "cases"
# What a round of a loop counts as. A `while` is likely to be a busy wait, and a `for` to be work.
_ROUNDS = {ast.While: 1.0, ast.For: 0.01}


@dataclass(frozen=True, eq=False)
class Statement:
    """A statement of a program; of a compound one, only the first line."""

    number: int  # its index among those of the program
    key: str  # names it without its line number, which a new print would change
    file: str
    line: int
    function: str
    reads: frozenset[str]  # the variables, by their last names: `self.log` is "log"
    writes: frozenset[str]
    aliased_writes: frozenset[str]  # through a local variable: `peer.next_index = 1`
    is_raise: bool


def add_hooks(tree: ast.Module, file: str, statements: list[Statement]) -> None:
    """Change the tree, and append its statements to the list."""
    tree.body = _Hooks(file, statements).block(tree.body, [], local_names=set())
    ast.fix_missing_locations(tree)


class _Hooks:
    def __init__(self, file: str, statements: list[Statement]) -> None:
        self._file = file
        self._statements = statements
        self._counts: Counter[str] = Counter()

    def block(
        self, nodes: list[ast.stmt], scope: list[str], local_names: set[str]
    ) -> list[ast.stmt]:
        """Return these statements with their hooks.

        Args:
            scope: the names of the classes and functions around them.
            local_names: the local variables of these functions.
        """
        hooked: list[ast.stmt] = []
        for node in nodes:
            if isinstance(node, _DEFINITIONS):
                inner_names = local_names | _locals_of(node)
                node.body = self.block(node.body, [*scope, node.name], inner_names)
                hooked.append(node)
            elif _is_print(node):
                printing = ast.withitem(ast.Name("__printing__", ast.Load()))
                hooked.append(ast.copy_location(ast.With([printing], [node]), node))
            else:
                is_silent = _is_silent(node)
                if not is_silent:
                    hooked.append(self._hook(node, scope, local_names))
                self._descend(node, scope, local_names)
                if isinstance(node, ast.While) or (isinstance(node, ast.For) and not is_silent):
                    node.body.insert(0, _at(node, f"__loop__({_ROUNDS[type(node)]})"))
                hooked.append(node)
        return hooked

    def _descend(self, node: ast.AST, scope: list[str], local_names: set[str]) -> None:
        for name in _BLOCKS:
            inner = getattr(node, name, [])
            if name in ("handlers", "cases"):
                for clause in inner:
                    self._descend(clause, scope, local_names)
            elif inner:
                setattr(node, name, self.block(inner, scope, local_names))

    def _hook(self, node: ast.stmt, scope: list[str], local_names: set[str]) -> ast.stmt:
        first_line = ast.unparse(node).partition("\n")[0]
        key = f"{self._file} {'.'.join(scope)} {first_line}"
        self._counts[key] += 1
        reads, changed = _variables(node)
        shared = [target for target in changed if _first_name(target) not in local_names]
        aliased = [target for target in changed if target not in shared and _has_effect(target)]
        number = len(self._statements)
        statement = Statement(
            number=number,
            key=f"{key} {self._counts[key]}",
            file=self._file,
            line=node.lineno,
            function=scope[-1] if scope else "the module",
            reads=_names_of(reads),
            writes=_names_of(shared) - {"self"},
            aliased_writes=_names_of(aliased),
            is_raise=isinstance(node, ast.Raise),
        )
        self._statements.append(statement)
        return _at(node, f"if __watched__[{number}]: __statement__({number})")


def _at(node: ast.stmt, source: str) -> ast.stmt:
    """Return a new statement on the first line of another, so that a debugger sees no new line."""
    new = ast.parse(source).body[0]
    for part in ast.walk(new):
        if isinstance(part, ast.stmt | ast.expr):
            part.lineno = node.lineno
            part.end_lineno = node.lineno
            part.col_offset = node.col_offset
            part.end_col_offset = node.col_offset
    return new


def _is_print(node: ast.stmt) -> bool:
    if not isinstance(node, ast.Expr) or not isinstance(node.value, ast.Call):
        return False
    if any(isinstance(part, ast.Await) for part in ast.walk(node)):  # Other tasks run meanwhile.
        return False
    return bool(_PRINTS.fullmatch(ast.unparse(node.value.func)))


def _is_silent(node: ast.stmt) -> bool:
    """Tell whether a statement does nothing that a pause before it could matter to."""
    if isinstance(node, ast.If | ast.For):
        return all(map(_is_silent, [*node.body, *node.orelse]))
    is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
    return is_docstring or isinstance(node, _DECLARATIONS) or _is_print(node)


def _locals_of(definition: ast.AST) -> set[str]:
    if isinstance(definition, ast.ClassDef):
        return set()
    nodes = list(ast.walk(definition))
    names = {node.arg for node in nodes if isinstance(node, ast.arg)} - {"self", "cls"}
    names |= {node.id for node in nodes if isinstance(node, ast.Name) and _is_stored(node)}
    declarations = (node for node in nodes if isinstance(node, ast.Global))
    return names.difference(*(node.names for node in declarations))


def _is_stored(node: ast.Name | ast.Attribute | ast.Subscript) -> bool:
    return not isinstance(node.ctx, ast.Load)


def _variables(node: ast.stmt) -> tuple[list[ast.expr], list[ast.expr]]:
    """Return what the first line of a statement reads, and what it changes."""
    reads: list[ast.expr] = []
    changed: list[ast.expr] = []
    inner = [part for name in _BLOCKS for part in getattr(node, name, [])]
    first_line = (child for child in ast.iter_child_nodes(node) if child not in inner)
    parts = (part for child in first_line for part in ast.walk(child))
    for part in parts:
        if isinstance(part, ast.Attribute) and part.attr in _CHANGES:
            changed.append(part.value)
        elif isinstance(part, ast.Name | ast.Attribute | ast.Subscript) and _is_stored(part):
            changed.append(part)
        elif isinstance(part, ast.expr):
            reads.append(part)
    return reads, changed


def _has_effect(target: ast.expr) -> bool:
    """Tell whether a change can outlast the function: `log.append(entry)`, but not `log = []`."""
    return not (isinstance(target, ast.Name) and _is_stored(target))


def _names_of(nodes: list[ast.expr]) -> frozenset[str]:
    return frozenset(map(_last_name, nodes)) - {""}


def _first_name(node: ast.expr) -> str:
    while isinstance(node, ast.Attribute | ast.Subscript):
        node = node.value
    return _last_name(node)


def _last_name(node: ast.expr) -> str:
    """Return "term" for `term`, `self.term`, `state["term"]` and `self.term[peer]`."""
    match node:
        case ast.Name(name) | ast.Attribute(attr=name):
            return name
        case ast.Subscript(slice=ast.Constant(str(name))):
            return name
        case ast.Subscript(container):
            return _last_name(container)
    return ""
