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

from labtools.slicing import statements as sources
from labtools.slicing.usage import FILE_CHANGES

_PRINTS = re.compile(
    r"print|breakpoint|(pprint\.)?pp(rint)?|\w+\.set_trace|traceback\.print_\w+"
    r"|sys\.std(out|err)\.\w+|[\w.]+\.(debug|info|warn(ing)?|error|critical|exception)"
)
_DECLARATIONS = ast.Import, ast.ImportFrom, ast.Global, ast.Nonlocal, ast.Pass
_DEFINITIONS = ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef
_BLOCKS = "body", "orelse", "finalbody", "handlers", "cases"
# What a round of a loop counts as. A `while` is likely to be a busy wait, and a `for` to be work.
_ROUNDS = {ast.While: 1.0, ast.For: 0.01}


@dataclass(eq=False)
class Statement:
    """A statement that has a hook; of a compound one, only the head."""

    number: int  # its index among those of the program
    key: str  # It stays the same when prints are added, and when variables are renamed.
    source: sources.Statement
    is_first: bool  # Each call of its function begins with it.
    has_silent_block: bool  # It is an `if` whose first block has no hook.

    @property
    def file(self) -> str:
        return self.source.function.file

    @property
    def line(self) -> int:
        return self.source.numbers[0]

    @property
    def function(self) -> str:
        name = self.source.function.name
        return "the module" if name == "<module>" else name

    @property
    def direct_writes(self) -> set[str]:
        """The variables that it changes, and that are certainly not local."""
        return self.source.writes - self.source.aliased_writes

    @property
    def may_change_files(self) -> bool:
        return not FILE_CHANGES.isdisjoint(self.source.names)


def add_hooks(tree: ast.Module, lines: list[str], file: str, statements: list[Statement]) -> None:
    """Change the tree of a file with these lines, and append its statements to the list."""
    hooks = _Hooks(sources.describe(tree, lines, file), statements)
    tree.body = hooks.block(tree.body, [])
    ast.fix_missing_locations(tree)


class _Hooks:
    def __init__(
        self, described: dict[ast.AST, sources.Statement], statements: list[Statement]
    ) -> None:
        self._described = described
        self._statements = statements
        self._counts: Counter[str] = Counter()
        self._begun: set[sources.Function] = set()  # that have a hook

    def block(self, nodes: list[ast.stmt], scope: list[str]) -> list[ast.stmt]:
        """Return these statements with their hooks.

        Args:
            scope: the names of the classes and functions around them.
        """
        hooked: list[ast.stmt] = []
        for node in nodes:
            if isinstance(node, _DEFINITIONS):
                node.body = self.block(node.body, [*scope, node.name])
                hooked.append(node)
            elif _is_print(node):
                printing = ast.withitem(ast.Name("__printing__", ast.Load()))
                hooked.append(ast.copy_location(ast.With([printing], [node]), node))
            elif _is_silent(node):
                self._descend(node, scope)
                hooked.append(node)
            else:
                hooked += [self._hook(node, scope), node]
        return hooked

    def _descend(self, node: ast.AST, scope: list[str]) -> None:
        for name in _BLOCKS:
            inner = getattr(node, name, [])
            if name in ("handlers", "cases"):
                for clause in inner:
                    self._descend(clause, scope)
            elif inner:
                setattr(node, name, self.block(inner, scope))

    def _hook(self, node: ast.stmt, scope: list[str]) -> ast.stmt:
        """Return the hook for a statement, and put hooks into its blocks."""
        number = self._add(node, scope).number
        self._descend(node, scope)
        if isinstance(node, ast.While | ast.For):
            node.body.insert(0, _at(node, f"__loop__({_ROUNDS[type(node)]})"))
        return _at(node, f"if __watched__[{number}]: __statement__({number})")

    def _add(self, node: ast.stmt, scope: list[str]) -> Statement:
        source = self._described[node]
        key = f"{source.function.file} {'.'.join(scope)} {_shape(node)}"
        self._counts[key] += 1
        statement = Statement(
            number=len(self._statements),
            key=f"{key} {self._counts[key]}",
            source=source,
            is_first=source.function not in self._begun,
            has_silent_block=isinstance(node, ast.If) and all(map(_is_silent, node.body)),
        )
        self._begun.add(source.function)
        self._statements.append(statement)
        return statement


def _shape(node: ast.stmt) -> str:
    """Describe a statement, without its blocks, by the kinds of its parts and by no name."""
    heads = [child for child in ast.iter_child_nodes(node) if isinstance(child, ast.expr)]
    parts = [node, *(part for head in heads for part in ast.walk(head))]
    return " ".join(type(part).__name__ for part in parts)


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
