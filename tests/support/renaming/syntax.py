"""Answer small questions about the nodes of a syntax tree."""

import ast
from typing import NamedTuple

__all__ = [
    "Comprehension",
    "Function",
    "NamedNode",
    "Use",
    "last_name",
    "parameters",
    "strings",
    "variable_in",
]

Function = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda
Comprehension = ast.ListComp | ast.SetComp | ast.GeneratorExp | ast.DictComp
NamedNode = ast.expr | ast.arg | ast.keyword | ast.alias | ast.ExceptHandler


class Use(NamedTuple):
    """One occurrence of a name."""

    node: NamedNode
    name: str


def variable_in(node: ast.AST) -> Use | None:
    """Return the variable that this very node reads or binds."""
    match node:
        case ast.Name(id=name) | ast.arg(arg=name) | ast.ExceptHandler(name=str(name)):
            return Use(node, name)
    return None


def parameters(function: Function) -> list[ast.arg]:
    taken = function.args
    candidates = [*taken.posonlyargs, *taken.args, taken.vararg, *taken.kwonlyargs, taken.kwarg]
    return [parameter for parameter in candidates if parameter]


def last_name(node: ast.AST) -> str:
    """Return "c" for `c`, `a.b.c`, `c()` and `c[0]`."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
        case ast.Call(func=inner) | ast.Subscript(value=inner):
            return last_name(inner)
    return ""


def strings(node: ast.AST) -> list[str]:
    """Return all string literals in a node."""
    values = [part.value for part in ast.walk(node) if isinstance(part, ast.Constant)]
    return [value for value in values if isinstance(value, str)]
