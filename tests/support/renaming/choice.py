"""Choose the uses of names that can be renamed."""

import ast
import builtins
import re
from collections import defaultdict

from tests.support.renaming.owners import Owners
from tests.support.renaming.places import LIBRARY, OWN
from tests.support.renaming.program import Program, Signature
from tests.support.renaming.scopes import Role
from tests.support.renaming.syntax import Use, last_name, variable_in

__all__ = ["uses_to_rename"]

_RESERVED = re.compile(r"self|cls|_+|__\w+__")


def uses_to_rename(program: Program, owners: Owners) -> list[Use]:
    """Return the uses of the program's own names, except in a role where one use is in doubt."""
    choice = _Choice(program, owners)
    for node in program.nodes:
        choice.note(node)
    chosen = []
    for role, uses in choice.uses.items():
        chosen += [use for use in uses if use.name not in choice.kept[role]]
    return [use for use in chosen if not _RESERVED.fullmatch(use.name)]


class _Choice:
    """The uses found so far, and the names that must stay, both by role."""

    def __init__(self, program: Program, owners: Owners) -> None:
        self._program = program
        self._owners = owners
        self._callbacks = _find_callbacks(program)
        self.uses: dict[Role, list[Use]] = defaultdict(list)
        self.kept: dict[Role, set[str]] = defaultdict(set)
        self.uses[Role.ATTRIBUTE] += program.fields_in_strings
        self.kept[Role.ATTRIBUTE] |= program.definitions

    def note(self, node: ast.AST) -> None:
        if use := variable_in(node):
            self._note_variable(use)
        match node:
            case ast.Attribute() if node.attr in self._program.attributes:
                self._note_attribute(node)
            case ast.ImportFrom() if node.module in self._program.modules:
                for alias in node.names:
                    self._note_import(alias)
            case ast.Call(
                func=ast.Name(id="getattr" | "hasattr" | "setattr"),
                args=[receiver, ast.Constant(value=str(name)), *_],
            ):
                if self._owners.of(receiver) != LIBRARY:
                    self.kept[Role.ATTRIBUTE].add(name)
            case ast.Call():
                for argument in node.keywords:
                    self._note_keyword(node, argument)

    def _note_variable(self, use: Use) -> None:
        roles = self._program.roles(use.name, use.node)
        if Role.DEFINITION in roles or Role.LIBRARY in roles:
            return
        if Role.ATTRIBUTE in roles:
            self.uses[Role.ATTRIBUTE].append(use)
            if _may_read_builtin(use):
                self.kept[Role.ATTRIBUTE].add(use.name)
        elif Role.PARAMETER in roles:
            self.uses[Role.PARAMETER].append(use)
        else:
            self.uses[Role.LOCAL].append(use)

    def _note_attribute(self, node: ast.Attribute) -> None:
        owner = self._owners.of(node.value)
        if owner == OWN:
            self.uses[Role.ATTRIBUTE].append(Use(node, node.attr))
        elif owner is None:
            self.kept[Role.ATTRIBUTE].add(node.attr)

    def _note_import(self, alias: ast.alias) -> None:
        if alias.name in self._program.attributes:
            self.uses[Role.ATTRIBUTE].append(Use(alias, alias.name))
        else:  # It is a definition, or the other module has only imported it.
            self.kept[Role.ATTRIBUTE].add(alias.name)

    def _note_keyword(self, call: ast.Call, argument: ast.keyword) -> None:
        name = argument.arg
        if name is None or self._calls_library(call):
            return
        is_sure = self._calls_definition(call)
        signatures = self._program.signatures(last_name(call))
        if not is_sure:
            signatures += self._callbacks
        roles = {signature.role for signature in signatures if name in signature.names}
        for role in roles:
            if is_sure and len(roles) == 1:
                self.uses[role].append(Use(argument, name))
            else:
                self.kept[role].add(name)

    def _calls_library(self, call: ast.Call) -> bool:
        if isinstance(call.func, ast.Attribute) and self._owners.of(call.func.value) == LIBRARY:
            return True
        return self._owners.of(call.func) == LIBRARY

    def _calls_definition(self, call: ast.Call) -> bool:
        match call.func:
            case ast.Name(id=name):
                return self._program.roles(name, call.func) == {Role.DEFINITION}
            case ast.Attribute(value=receiver, attr=name):
                return self._owners.of(receiver) == OWN and name not in self._program.attributes
        return False


def _find_callbacks(program: Program) -> list[Signature]:
    """Return what a call of a variable may reach: classes, and functions used as values."""
    called = {node.func for node in program.nodes if isinstance(node, ast.Call)}
    names = {"<lambda>", *program.classes}
    for node in program.nodes:
        if isinstance(node, ast.Name | ast.Attribute) and node not in called:
            names.add(last_name(node))
    return [signature for name in names for signature in program.signatures(name)]


def _may_read_builtin(use: Use) -> bool:
    """Tell whether a module may read a builtin before it binds it: `print = partial(print)`."""
    is_read = isinstance(use.node, ast.Name) and isinstance(use.node.ctx, ast.Load)
    return is_read and hasattr(builtins, use.name)
