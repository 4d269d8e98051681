"""Refuse a program that the renaming could break.

These are not supported either, but they are not detected:

- printing the name of an enum member, or a whole dataclass or named tuple
- a name in a string: f"{term=}", "{0.term}", `getattr` with a computed name
- keywords that reach an own function through `**` or through a library, as with `partial`
- setting an attribute that a base class from a library reads, such as `Thread.daemon`
"""

import ast

from tests.support.renaming.files import SourceFile
from tests.support.renaming.syntax import last_name

__all__ = ["refuse_unsupported"]

_STATEMENTS = ast.Global | ast.Nonlocal | ast.Match
_REFLECTION = {
    *("eval", "exec", "globals", "locals", "vars", "attrgetter", "asdict"),
    *("__dict__", "__slots__", "_asdict", "_fields", "_replace"),
}


def refuse_unsupported(files: list[SourceFile]) -> None:
    """Raise ValueError for the first thing in the files that is not supported."""
    modules = {file.path.stem for file in files}
    for file in files:
        _refuse_packages(file, modules)
        for node in file.nodes:
            if construct := _unsupported_construct(node, modules):
                raise ValueError(f"{file.path} cannot be renamed: it uses `{construct}`")


def _refuse_packages(file: SourceFile, modules: set[str]) -> None:
    for module in sorted(file.imports() - modules):
        subfolder = file.path.parent / module
        if any(subfolder.glob("*.py")):
            raise ValueError(f"{subfolder} is a package: only a flat folder can be renamed")


def _unsupported_construct(node: ast.AST, modules: set[str]) -> str | None:
    if isinstance(node, _STATEMENTS):
        return type(node).__name__.lower()
    if isinstance(node, ast.Name | ast.Attribute) and last_name(node) in _REFLECTION:
        return last_name(node)
    if isinstance(node, ast.ImportFrom) and node.module in modules:
        is_plain = all(alias.name != "*" and not alias.asname for alias in node.names)
        return None if is_plain else ast.unparse(node)
    return None
