"""Collect what a program defines: its classes, functions, attributes and variables."""

import ast
from collections import defaultdict
from typing import NamedTuple

from tests.support.renaming.files import SourceFile
from tests.support.renaming.scopes import Role, Scope, scopes_in
from tests.support.renaming.syntax import Function, Use, last_name, parameters, strings

__all__ = ["Program", "Signature"]


class Signature(NamedTuple):
    """What a function takes, or the constructor of a record: a dataclass or a named tuple."""

    names: list[str]  # without `self`
    function: Function | None = None

    @property
    def role(self) -> Role:
        return Role.PARAMETER if self.function else Role.ATTRIBUTE


class Program:
    """The definitions in all files. Classes or functions of the same name count as one."""

    def __init__(self, files: list[SourceFile]) -> None:
        self.modules = {file.path.stem for file in files}
        self.classes: dict[str, set[str]] = {}  # with their bases
        self.functions: dict[str, list[Signature]] = defaultdict(list)  # methods too
        self.attributes: set[str] = set()  # of objects, classes and modules; they hold data
        self.definitions: set[str] = set()  # functions and classes in classes and modules
        self.fields_in_strings: list[Use] = []  # of `namedtuple`
        self._constructors: dict[str, list[Signature]] = defaultdict(list)

        self.scope_of: dict[ast.AST, Scope] = {}
        for file in files:
            self.scope_of |= scopes_in(file.tree)
        self.nodes = list(self.scope_of)
        for node in self.nodes:
            self._note_definition(node)
        for node in self.nodes:
            self._note_binding(node)

    def roles(self, name: str, node: ast.AST) -> set[Role]:
        """Return what a variable stands for, as seen from a node."""
        home = self.scope_of[node].home_of(name)
        return home.bindings.get(name, {Role.LIBRARY})

    def signatures(self, name: str) -> list[Signature]:
        """Return those of the functions, methods and classes that have this name."""
        signatures = list(self.functions.get(name, []))
        for class_name in self._lineage(name):
            signatures += self._constructors.get(class_name, [])
        return signatures

    def _lineage(self, name: str) -> list[str]:
        """Return a class and all its bases."""
        names = [name]
        for known in names:
            bases = self.classes.get(known, set())
            names += sorted(bases.difference(names))
        return names

    def _note_definition(self, node: ast.AST) -> None:
        match node:
            case ast.FunctionDef() | ast.AsyncFunctionDef():
                self._note_function(node.name, node)
            case ast.Lambda():
                self._note_function("<lambda>", node)
            case ast.ClassDef():
                self._note_class(node)
            case ast.Assign(targets=[target], value=ast.Call(func=callee, args=[_, fields])):
                if last_name(callee) == "namedtuple":
                    self._note_named_tuple(last_name(target), fields)

    def _note_function(self, name: str, function: Function) -> None:
        all_names = [parameter.arg for parameter in parameters(function)]
        names = [name for name in all_names if name not in ("self", "cls")]
        signature = Signature(names, function)
        self.functions[name].append(signature)
        parent = self.scope_of[function].node
        if name == "__init__" and isinstance(parent, ast.ClassDef):
            self._constructors[parent.name].append(signature)

    def _note_class(self, node: ast.ClassDef) -> None:
        bases = {last_name(base) for base in node.bases}
        decorators = {last_name(decorator) for decorator in node.decorator_list}
        self.classes.setdefault(node.name, set()).update(bases)
        if "NamedTuple" in bases or "dataclass" in decorators:
            fields = [last_name(it.target) for it in node.body if isinstance(it, ast.AnnAssign)]
            self._constructors[node.name].append(Signature(fields))

    def _note_named_tuple(self, name: str, declaration: ast.expr) -> None:
        fields = " ".join(strings(declaration)).replace(",", " ").split()
        self.classes[name] = set()
        self.attributes.update(fields)
        self.fields_in_strings += [Use(declaration, field) for field in fields]
        self._constructors[name].append(Signature(fields))

    def _note_binding(self, node: ast.AST) -> None:
        match node:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                self._bind(node.name, node, Role.DEFINITION)
            case ast.arg():
                self._bind(node.arg, node, Role.PARAMETER)
            case ast.Import() | ast.ImportFrom():
                for alias in node.names:
                    name = alias.asname or alias.name.partition(".")[0]
                    self._add_role(name, node, self._imported_role(node, alias.name))
            case ast.Attribute(value=ast.Name(id="self" | "cls"), ctx=ast.Store()):
                self.attributes.add(node.attr)
            case ast.Name(id=name, ctx=ast.Store()) | ast.ExceptHandler(name=str(name)):
                role = Role.DEFINITION if name in self.classes else Role.LOCAL
                self._bind(name, node, role)

    def _imported_role(self, statement: ast.Import | ast.ImportFrom, name: str) -> Role:
        if isinstance(statement, ast.Import):
            return Role.DEFINITION if name in self.modules else Role.LIBRARY
        if statement.module not in self.modules:
            return Role.LIBRARY
        if name in self.classes or name in self.functions:
            return Role.DEFINITION
        return Role.ATTRIBUTE

    def _bind(self, name: str, node: ast.AST, role: Role) -> None:
        is_member = isinstance(self.scope_of[node].node, ast.Module | ast.ClassDef)
        if is_member and role is Role.DEFINITION:
            self.definitions.add(name)
        elif is_member:
            role = Role.ATTRIBUTE
            self.attributes.add(name)
        self._add_role(name, node, role)

    def _add_role(self, name: str, node: ast.AST, role: Role) -> None:
        bindings = self.scope_of[node].bindings
        bindings.setdefault(name, set()).add(role)
