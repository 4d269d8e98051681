"""Find the scope of each node, by Python's rules."""

import ast
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum, auto

from tests.support.renaming.syntax import Comprehension, Function, parameters

__all__ = ["Role", "Scope", "scopes_in"]


class Role(Enum):
    """What a name stands for. Only the first three are renamed."""

    LOCAL = auto()
    PARAMETER = auto()
    ATTRIBUTE = auto()
    DEFINITION = auto()  # an own function, class or module
    LIBRARY = auto()


@dataclass(eq=False)
class Scope:
    """A module, class, function or comprehension, and the names that it binds."""

    node: ast.AST
    outer: "Scope | None" = None
    bindings: dict[str, set[Role]] = field(default_factory=dict)

    def home_of(self, name: str) -> "Scope":
        """Return the scope that has this variable; for a builtin, that of the module."""
        scope = self
        while scope.outer:
            is_hidden = scope is not self and isinstance(scope.node, ast.ClassDef)
            if name in scope.bindings and not is_hidden:
                break
            scope = scope.outer
        return scope


def scopes_in(tree: ast.Module) -> dict[ast.AST, Scope]:
    """Return the scope of each node, in the order of the source. It has no bindings yet."""
    return dict(_walk(tree, Scope(tree)))


def _walk(node: ast.AST, scope: Scope) -> Iterator[tuple[ast.AST, Scope]]:
    """Yield each node with its scope. A later pair for a node corrects an earlier one."""
    yield node, scope
    inner = scope
    if isinstance(node, Function | ast.ClassDef | Comprehension):
        inner = Scope(node, scope)
    for child in ast.iter_child_nodes(node):
        is_body = isinstance(child, ast.stmt) or child is getattr(node, "body", None)
        is_inside = is_body or isinstance(node, Comprehension)
        yield from _walk(child, inner if is_inside else scope)

    if isinstance(node, Function):
        for parameter in parameters(node):
            yield parameter, inner
    elif isinstance(node, Comprehension):
        yield from _walk(node.generators[0].iter, scope)
    elif isinstance(node, ast.NamedExpr):
        while scope.outer and isinstance(scope.node, Comprehension):
            scope = scope.outer
        yield node.target, scope
