"""Give the variables of a lab meaningless names, and change nothing else.

A new name is as long as the old one, so lines and columns stay. A name has one of three roles:

    local       Python's scopes tell where it is meant.
    parameter   Keyword arguments mean it too, so the callee must be known.
    attribute   It belongs to an object, a class or a module, so the receiver must be known.

`self.term` is the program's own, and `request.term` is protobuf's. A receiver is judged by what is
assigned to it, and by the other attributes that it is used with. Without such evidence it is taken
for what it is assigned to, and last for the variables of the same name. If one use of a name is
still in doubt, the name stays wherever it has that role. This is evidence and no proof: compare
some runs of a new program with those of its renamed copy.
"""

import ast
import builtins
import io
import keyword
import logging
import queue
import random
import re
import socket
import sqlite3
import struct
import threading
import tokenize
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

__all__ = ["rename_variables"]

_LOCAL = "local"
_PARAMETER = "parameter"
_ATTRIBUTE = "attribute"
# What else a name can be bound to
_DEFINITION = "function or class"
_MODULE = "module"
# What a value can be, besides one of the program's classes
_LIBRARY = "<library>"
_OWN = "<own>"
_UNKNOWN = "<unknown>"  # what a call returns, if the program does not tell

_LIBRARY_TYPES = (
    *(bytes, dict, list, set, str, OSError, deque, io.TextIOWrapper, Path, struct.Struct),
    *(Future, ThreadPoolExecutor, queue.Queue, threading.Event, threading.Thread),
    *(threading.Condition, logging.Logger, socket.socket, sqlite3.Connection, sqlite3.Cursor),
)
_LIBRARY_ATTRIBUTES = {
    *(name for library_type in _LIBRARY_TYPES for name in dir(library_type)),
    *("abort", "code", "details", "future", "peer", "stop"),  # gRPC
    *("acquire", "function", "interval", "locked", "maxsize", "queue", "release", "time", "value"),
}
_SHOWING_CALLS = {
    *("format", "pprint", "print", "repr", "str"),
    *("critical", "debug", "error", "exception", "info", "warning"),
}
_CONSONANTS = "bcdfghjklmnpqrstvwxz"

_Function = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda
_Comprehension = ast.ListComp | ast.SetComp | ast.GeneratorExp | ast.DictComp


def rename_variables(folder: Path) -> dict[str, str]:
    """Rewrite the hand-written .py files of a folder, and return the new name of each old one.

    A name in the result may have stayed in another role: as a protobuf field, or as a method.

    Raises:
        ValueError: if the program imports a package from a subfolder. No file has changed then.
    """
    files = _read_program(folder)
    protos = " ".join(path.read_text("utf-8", "replace") for path in folder.glob("*.proto"))
    program = _Program(files, message_fields=set(re.findall(r"(\w+)\s*=\s*\d", protos)))
    uses = _Choice(program, _Values(program)).uses_to_rename()
    words = _words(" ".join([protos, *(file.text for file in files)]))
    new_names = _invent_names({use.name for use in uses}, taken=words)
    uses = [use for use in uses if use.name in new_names]
    texts = [_renamed_text(file, uses, new_names) for file in files]
    for file, text in zip(files, texts, strict=True):
        if file.path.is_symlink():  # Its target is not part of the copy.
            file.path.unlink()
        file.path.write_bytes(text.encode(file.encoding))
    return new_names


# The program and its scopes


class _File:
    """A source file and its syntax tree."""

    def __init__(self, path: Path) -> None:
        content = path.read_bytes()
        self.path = path
        self.encoding, _ = tokenize.detect_encoding(io.BytesIO(content).readline)
        self.text = content.decode(self.encoding)
        self.tree = ast.parse(self.text, path.name)
        self._lines = io.StringIO(self.text, newline="").readlines()

    def imports(self) -> set[str]:
        modules = set()
        for node in ast.walk(self.tree):
            if isinstance(node, ast.Import):
                modules.update(alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                modules.add(node.module or "")
        return {module.partition(".")[0] for module in modules}

    def span(self, node: ast.AST) -> tuple[int, int]:
        """Return where a node begins and ends in the text."""
        start = self._offset(node.lineno, node.col_offset)
        end = self._offset(node.end_lineno, node.end_col_offset)
        return start, end

    def _offset(self, line: int, byte_column: int) -> int:
        before = self._lines[line - 1].encode()[:byte_column].decode()
        return sum(map(len, self._lines[: line - 1])) + len(before)


def _read_program(folder: Path) -> list[_File]:
    paths = sorted(folder.glob("*.py"))
    files = {path.stem: _File(path) for path in paths if "_pb2" not in path.name}
    imported = {module for file in files.values() for module in file.imports()}
    for module in sorted(imported - {"", *files}):
        if any((folder / module).glob("*.py")):
            raise ValueError(f"{folder / module} is a package: only a flat folder can be renamed")
    if "client" in files.keys() - imported and files["client"].imports().isdisjoint(files):
        del files["client"]
    return list(files.values())


class _Use(NamedTuple):
    """A name in one field of a node."""

    node: ast.AST
    field: str
    name: str


@dataclass(eq=False)
class _Scope:
    node: ast.AST
    outer: "_Scope | None" = None
    bindings: dict[str, set[str]] = field(default_factory=dict)  # by name: its roles, or the like

    def outwards(self) -> Iterator["_Scope"]:
        scope = self
        while scope:
            yield scope
            scope = scope.outer

    def class_name(self) -> str:
        nodes = (scope.node for scope in self.outwards())
        return next((node.name for node in nodes if isinstance(node, ast.ClassDef)), _OWN)

    def home_of(self, name: str) -> "_Scope":
        """Return the scope that has this variable; for a builtin, that of the module."""
        *inner, module = self.outwards()
        for scope in inner:
            bound_as = scope.bindings.get(name, set())
            is_hidden = scope is not self and isinstance(scope.node, ast.ClassDef)
            if is_hidden or not bound_as or "Nonlocal" in bound_as:
                continue
            return module if "Global" in bound_as else scope
        return module


class _Signature(NamedTuple):
    """What a function takes, or the constructor of a dataclass or a named tuple."""

    names: list[str]  # without `self`
    role: str
    function: _Function | None = None


class _Program:
    """What the files define, and in which scope each node is."""

    def __init__(self, files: list[_File], message_fields: set[str]) -> None:
        self.modules = {file.path.stem for file in files}
        self.message_fields = message_fields
        self.scope_of: dict[ast.AST, _Scope] = {}
        self.inner_scope: dict[ast.AST, _Scope] = {}  # by function, class or comprehension
        self.functions: dict[str, list[_Signature]] = defaultdict(list)
        self.bases: dict[str, set[str]] = {}  # by class; classes of the same name count as one
        self.class_variables: dict[str, list[str]] = defaultdict(list)
        self.records: set[str] = set()  # dataclasses and named tuples
        self.declared_in_strings: list[_Use] = []
        self.imported_as: dict[str, str] = {}  # by alias: the name in one of the modules
        self.attributes: set[str] = set()  # that hold data
        self.definitions: set[str] = set()  # functions, methods and classes
        for file in files:
            self._enter(file.tree, _Scope(file.tree))
        self.nodes = list(self.scope_of)
        for node in self.nodes:
            self._note_definition(node)
        self.enums = {name for name in self.bases if self._is_enum(name)}
        # The declarations come first, since they move the other bindings.
        for node in self.of_type(ast.Global | ast.Nonlocal):
            for name in node.names:
                self.scope_of[node].bindings[name] = {type(node).__name__}
        for node in self.nodes:
            self._note_binding(node)

    def of_type(self, node_type: type) -> list[ast.AST]:
        return [node for node in self.nodes if isinstance(node, node_type)]

    def bound_as(self, name: str, node: ast.AST) -> set[str]:
        """Return what a name is bound to, as seen from a node."""
        home = self.scope_of[node].home_of(name)
        if name in home.bindings:
            return home.bindings[name]
        for module in {scope for scope in self.scope_of.values() if not scope.outer}:
            # `import *` may have brought it.
            bound_as = module.bindings.get(name, set())
            if bound_as and not hasattr(builtins, name):
                return bound_as
        return {_LIBRARY}

    def lineage(self, name: str) -> list[str]:
        """Return a class and all its bases, of which some may be a library's."""
        names = [name]
        for known in names:
            names += sorted(self.bases.get(known, set()).difference(names))
        return names

    def signatures(self, name: str) -> list[_Signature]:
        """Return those of the functions, methods and classes that have this name."""
        signatures = list(self.functions.get(name, []))
        for class_name in self.lineage(name):
            signatures += self.functions.get(f"{class_name}.__init__", [])
            if class_name in self.records:
                signatures.append(_Signature(self.class_variables[class_name], _ATTRIBUTE))
        return signatures

    def _is_enum(self, name: str) -> bool:
        return any(base.endswith(("Enum", "Flag")) for base in self.lineage(name)[1:])

    def _enter(self, node: ast.AST, scope: _Scope) -> None:
        self.scope_of[node] = scope
        if not isinstance(node, _Function | ast.ClassDef | _Comprehension):
            for child in ast.iter_child_nodes(node):
                self._enter(child, scope)
            return
        inner = _Scope(node, scope)
        self.inner_scope[node] = inner
        for child in ast.iter_child_nodes(node):
            is_body = isinstance(child, ast.stmt) or child is getattr(node, "body", None)
            self._enter(child, inner if is_body or isinstance(node, _Comprehension) else scope)
        if isinstance(node, _Comprehension):
            self._enter(node.generators[0].iter, scope)
        elif isinstance(node, _Function):
            for parameter in _parameters(node):
                self.scope_of[parameter] = inner

    def _note_definition(self, node: ast.AST) -> None:
        if isinstance(node, _Function):
            name = getattr(node, "name", "<lambda>")
            names = [it.arg for it in _parameters(node) if it.arg not in ("self", "cls")]
            signature = _Signature(names, _PARAMETER, node)
            self.functions[name].append(signature)
            if name == "__init__":
                self.functions[f"{self.scope_of[node].class_name()}.__init__"].append(signature)
        elif isinstance(node, ast.ClassDef):
            bases = set(map(_last_name, node.bases))
            self.bases.setdefault(node.name, set()).update(bases)
            if "NamedTuple" in bases or "dataclass" in map(_last_name, node.decorator_list):
                self.records.add(node.name)
        elif isinstance(node, ast.Assign):
            self._note_fields_in_strings(_last_name(node.targets[0]), node.value)

    def _note_fields_in_strings(self, target: str, value: ast.expr) -> None:
        is_call = isinstance(value, ast.Call) and len(value.args) == 2
        if is_call and _last_name(value) in ("namedtuple", "NamedTuple"):
            uses = _names_in_strings(value.args[1])
            self.bases[target] = set()
            self.records.add(target)
            self.class_variables[target] = [use.name for use in uses]
        elif target in ("__slots__", "__match_args__"):
            uses = _names_in_strings(value)
        else:
            return
        self.declared_in_strings += uses
        self.attributes.update(use.name for use in uses)

    def _note_binding(self, node: ast.AST) -> None:
        scope = self.scope_of[node]
        match node:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                self._bind(node.name, scope, _DEFINITION)
            case ast.arg():
                self._bind(node.arg, scope, _PARAMETER)
            case ast.Import() | ast.ImportFrom():
                self._note_import(node, scope)
            case ast.Attribute(value=ast.Name(id="self" | "cls"), ctx=ast.Store()):
                self.attributes.add(node.attr)
            case ast.NamedExpr():
                while isinstance(scope.node, _Comprehension):
                    scope = scope.outer
                self.scope_of[node.target] = scope
            case ast.Name(ctx=ast.Load()) | ast.Global() | ast.Nonlocal():
                pass
            case _:
                for use in _variables_in(node):
                    self._bind(use.name, scope, _DEFINITION if use.name in self.bases else _LOCAL)

    def _note_import(self, node: ast.Import | ast.ImportFrom, scope: _Scope) -> None:
        for alias in node.names:
            name = alias.asname or alias.name.partition(".")[0]
            if isinstance(node, ast.Import):
                bound_as = _MODULE if alias.name in self.modules else _LIBRARY
            elif node.module not in self.modules:
                bound_as = _LIBRARY
            else:
                self.imported_as[name] = alias.name
                is_definition = alias.name in self.bases or alias.name in self.functions
                bound_as = _DEFINITION if is_definition else _ATTRIBUTE
            self._bind(name, scope, bound_as)

    def _bind(self, name: str, scope: _Scope, bound_as: str) -> None:
        declared = scope.bindings.get(name, set())
        if "Nonlocal" in declared:  # An outer function binds it too.
            return
        if "Global" in declared:
            scope = scope.home_of(name)
        is_member = isinstance(scope.node, ast.Module | ast.ClassDef)
        if is_member and bound_as == _DEFINITION:
            self.definitions.add(name)
        elif is_member and bound_as == _LOCAL:
            bound_as = _ATTRIBUTE
            self.attributes.add(name)
            if isinstance(scope.node, ast.ClassDef):
                self.class_variables[scope.node.name].append(name)
        scope.bindings.setdefault(name, set()).add(bound_as)


def _parameters(function: _Function) -> list[ast.arg]:
    taken = function.args
    parameters = [*taken.posonlyargs, *taken.args, taken.vararg, *taken.kwonlyargs, taken.kwarg]
    return [parameter for parameter in parameters if parameter]


def _variables_in(node: ast.AST) -> list[_Use]:
    """Return the names of this very node that are looked up in its scope."""
    match node:
        case ast.Name():
            return [_Use(node, "id", node.id)]
        case ast.arg():
            return [_Use(node, "arg", node.arg)]
        case ast.Global() | ast.Nonlocal():
            return [_Use(node, "names", name) for name in node.names]
        case ast.ExceptHandler() | ast.MatchAs() | ast.MatchStar() if node.name:
            return [_Use(node, "name", node.name)]
        case ast.MatchMapping() if node.rest:
            return [_Use(node, "rest", node.rest)]
    return []


def _last_name(node: ast.AST | None) -> str:
    """Return "c" for `c`, `a.b.c`, `c()` and `c[0]`."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
        case ast.Call(func=inner) | ast.Subscript(value=inner):
            return _last_name(inner)
    return ""


def _words(text: str) -> set[str]:
    return set(re.findall(r"\w+", text))


def _strings(node: ast.AST) -> list[ast.Constant]:
    constants = (part for part in ast.walk(node) if isinstance(part, ast.Constant))
    return [constant for constant in constants if isinstance(constant.value, str)]


def _names_in_strings(node: ast.AST) -> list[_Use]:
    uses = []
    for string in _strings(node):
        uses += [_Use(string, "value", name) for name in re.findall(r"\w+", string.value)]
    return uses


# Whose object a receiver is


class _Values:
    """What each place may hold: a library's object, an own one, or one of a certain own class.

    A place is a variable ("entry@123", with the id of its scope), all attributes of a name
    (".log"), the results of all functions of a name ("entry_at()"), or the items of a place
    (".log[]"). A value is also a place, which holds only itself.
    """

    def __init__(self, program: _Program) -> None:
        self._program = program
        self._held: dict[str, set[str]] = defaultdict(set)
        self._flows: set[tuple[str, str]] = set()  # from a place to another
        self._members = program.attributes | program.definitions
        self._shared = _LIBRARY_ATTRIBUTES | program.message_fields | self._options()
        for node in program.of_type(ast.Attribute):
            if _LIBRARY in self._places(node.value):
                self._shared.add(node.attr)
        for value in _LIBRARY, _OWN, *program.bases:
            self._held[value].add(value)
        for enum in program.enums:
            for place in f"{enum}[]", *(f".{name}" for name in program.class_variables[enum]):
                self._held[place].add(enum)
        for node in program.nodes:
            self._note_use(node)
            self._note_flow(node)
        self._spread()
        while self._guess_from_targets() or self._guess_from_namesakes():
            self._spread()
        self._doubtful = self._reached_by_unknown()

    def of(self, node: ast.expr) -> set[str]:
        return {value for place in self._places(node) for value in self._held[place]}

    def of_items(self, node: ast.expr) -> set[str]:
        return {value for place in self._items(node) for value in self._held[place]}

    def owner(self, node: ast.expr) -> str | None:
        """Return _OWN or _LIBRARY; or None if there is no evidence, or evidence for both."""
        values = self.of(node)
        if _LIBRARY in values:
            return _LIBRARY if len(values) == 1 else None
        return _OWN if values and self._doubtful.isdisjoint(self._places(node)) else None

    def _options(self) -> set[str]:
        """Return the attributes that argparse may give to its result."""
        calls = [it for it in self._program.of_type(ast.Call) if _last_name(it) == "add_argument"]
        texts = [string.value for call in calls for string in _strings(call)]
        return {text.lstrip("-").replace("-", "_") for text in texts}

    def _variable(self, name: str, node: ast.AST) -> str:
        scope = self._program.scope_of[node]
        bound_as = self._program.bound_as(name, node)
        original = self._program.imported_as.get(name, name)
        if name in ("self", "cls"):
            return scope.class_name()
        if _LIBRARY in bound_as:
            return _LIBRARY
        if bound_as & {_DEFINITION, _MODULE}:
            return original if original in self._program.bases else _OWN
        if _ATTRIBUTE in bound_as:
            return f".{original}"
        return f"{name}@{id(scope.home_of(name))}"

    def _places(self, node: ast.expr | None) -> set[str]:
        """Return where the value of an expression comes from."""
        match node:
            case ast.Name():
                return {self._variable(node.id, node)}
            case ast.Attribute() if _LIBRARY in self._places(node.value):
                return {_LIBRARY}
            case ast.Attribute():
                return {node.attr if node.attr in self._program.bases else f".{node.attr}"}
            case ast.Subscript() if not isinstance(node.slice, ast.Slice):
                return self._items(node.value)
            case ast.Call():
                return self._results(node)
            case ast.Await(value=inner) | ast.NamedExpr(value=inner):
                return self._places(inner)
            case ast.IfExp() | ast.BoolOp():
                return {place for branch in _branches(node) for place in self._places(branch)}
            case ast.Dict() | ast.List() | ast.Set() | ast.Tuple() | ast.JoinedStr():
                return {_LIBRARY}
        return {_LIBRARY} if isinstance(node, _Comprehension) else set()

    def _results(self, call: ast.Call) -> set[str]:
        name = _last_name(call)
        callee = self._places(call.func)
        if classes := callee & self._program.bases.keys():
            return classes
        if name == "super":
            return {_OWN}
        if original := _copied_record(call):
            return self._places(original)
        is_constructor = name[:1].isupper() or name in ("dict", "list", "set", "defaultdict")
        if name == "parse_args" and name not in self._program.functions:
            return {_LIBRARY}
        if _LIBRARY in callee:  # A function such as `max` may return an own object.
            return {_LIBRARY} if is_constructor else {_UNKNOWN}
        places = {f"{name}()"} if name in self._program.functions else set()
        if isinstance(call.func, ast.Attribute) and name in ("get", "pop", "popleft", "setdefault"):
            places |= self._items(call.func.value)
        return places or {_UNKNOWN}

    def _items(self, node: ast.expr) -> set[str]:
        """Return where the items of a collection come from; of a dictionary, its values."""
        match node:
            case ast.List(elts=items) | ast.Set(elts=items) | ast.Tuple(elts=items):
                return {place for item in items for place in self._places(item)}
            case ast.Dict():
                return {place for item in node.values for place in self._places(item)}
            case ast.DictComp(value=item) | ast.ListComp(elt=item) | ast.GeneratorExp(elt=item):
                return self._places(item)
            case (
                ast.Subscript(value=whole, slice=ast.Slice())
                | ast.Call(func=ast.Attribute(value=whole, attr="values" | "copy"))
                | ast.Call(func=ast.Name(id="list" | "reversed" | "sorted"), args=[whole])
            ):
                return self._items(whole)
        return {f"{place}[]" for place in self._places(node) - {_LIBRARY, _OWN, _UNKNOWN}}

    def _note_use(self, node: ast.AST) -> None:
        """Take the evidence of an attribute that only one side has, or of an annotation."""
        match node:
            case ast.Attribute() if node.attr not in self._members and node.attr[0] != "_":
                self._flow({_LIBRARY}, self._places(node.value))
            case ast.Attribute() if node.attr in self._members and node.attr not in self._shared:
                self._flow({_OWN}, self._places(node.value))
            case ast.arg():
                self._flow(self._annotated(node.annotation), {self._variable(node.arg, node)})
            case ast.AnnAssign():
                self._flow(self._annotated(node.annotation), self._places(node.target))

    def _annotated(self, node: ast.expr | None) -> set[str]:
        match node:
            case ast.BinOp():
                return self._annotated(node.left) | self._annotated(node.right)
            case ast.Constant(value=name) | ast.Name(id=name) if name in self._program.bases:
                return {name}
            case ast.Attribute() if node.attr != "Any":
                return self._places(node)
        return set()

    def _note_flow(self, node: ast.AST) -> None:
        match node:
            case ast.Assign():
                for target in node.targets:
                    self._assign(target, node.value)
            case ast.AnnAssign() | ast.NamedExpr() if node.value:
                self._assign(node.target, node.value)
            case ast.For() | ast.comprehension():
                self._iterate(node.target, node.iter)
            case ast.Return() if node.value:
                self._put(node.value, {f"{self._program.scope_of[node].node.name}()"})
            case ast.Call():
                self._pass_arguments(node)

    def _assign(self, target: ast.expr, value: ast.expr) -> None:
        match target, value:
            case ast.Tuple(elts=targets), ast.Tuple(elts=parts) if len(targets) == len(parts):
                for one_target, part in zip(targets, parts, strict=True):
                    self._assign(one_target, part)
            case ast.Subscript(slice=ast.Slice()), _:
                self._flow(self._items(value), self._items(target))
            case _:
                self._put(value, self._places(target))

    def _iterate(self, target: ast.expr, collection: ast.expr) -> None:
        match target, collection:
            case ast.Tuple(elts=[_, item]), (
                ast.Call(func=ast.Name(id="enumerate"), args=[whole, *_])
                | ast.Call(func=ast.Attribute(value=whole, attr="items"))
            ):
                self._flow(self._items(whole), self._places(item))
            case _:
                self._flow(self._items(collection), self._places(target))

    def _pass_arguments(self, call: ast.Call) -> None:
        name = _last_name(call)
        match call:
            case ast.Call(func=ast.Attribute(value=whole, attr="append" | "add"), args=[item]):
                self._flow(self._places(item), self._items(whole))
        if isinstance(call.func, ast.Attribute):
            receiver = self._places(call.func.value)
            if name in self._shared and receiver.isdisjoint({_OWN, *self._program.bases}):
                return  # `waiting.append` is not the program's own `append`.
        elif _LIBRARY in self._places(call.func):
            return
        for signature in self._program.signatures(name):
            self._pass_to(signature, call)

    def _pass_to(self, signature: _Signature, call: ast.Call) -> None:
        places = {name: f".{name}" for name in signature.names}
        if function := signature.function:
            nodes = _parameters(function)
            places = {it.arg: self._variable(it.arg, it) for it in nodes if it.arg in places}
            if rest := function.args.vararg:
                for value in call.args[signature.names.index(rest.arg) :]:
                    self._put(value, {f"{places[rest.arg]}[]"})
        passed = dict(zip(signature.names, call.args, strict=False))
        passed |= {it.arg: it.value for it in call.keywords if it.arg in places}
        for name, value in passed.items():
            self._put(value, {places[name]})

    def _put(self, value: ast.expr, targets: set[str]) -> None:
        self._flow(self._places(value), targets)
        self._flow(self._items(value), {f"{target}[]" for target in targets - {_LIBRARY}})

    def _flow(self, sources: set[str], targets: set[str]) -> None:
        variable_targets = targets - {_LIBRARY, _OWN, _UNKNOWN, *self._program.bases}
        self._flows.update((source, target) for source in sources for target in variable_targets)

    def _spread(self) -> None:
        is_changing = True
        while is_changing:
            is_changing = False
            for source, target in self._flows:
                if not self._held[source] <= self._held[target]:
                    self._held[target] |= self._held[source]
                    is_changing = True

    def _reached_by_unknown(self) -> set[str]:
        """Return the places that may hold a reply, even if own objects are assigned to them too."""
        proven = {target for source, target in self._flows if source == _OWN}
        reached = {_UNKNOWN}
        while True:
            targets = {target for source, target in self._flows if source in reached} - proven
            if targets <= reached:
                return reached
            reached |= targets

    def _guess_from_targets(self) -> bool:
        return self._guess((source, self._held[target]) for source, target in self._flows)

    def _guess_from_namesakes(self) -> bool:
        receivers = [node.value for node in self._program.of_type(ast.Attribute)]
        places = {place for receiver in receivers for place in self._places(receiver)}
        names = {place: re.sub(r"@\d+", "", place) for place in places}
        by_name = defaultdict(set)
        for place, name in names.items():
            by_name[name] |= self._held[place]
        return self._guess((place, by_name[name]) for place, name in names.items())

    def _guess(self, hints: Iterable[tuple[str, set[str]]]) -> bool:
        """Fill the places without evidence all at once, so that the order does not matter."""
        news = [(place, set(values)) for place, values in hints if values and not self._held[place]]
        news = [(place, values) for place, values in news if place != _UNKNOWN]
        for place, values in news:
            self._held[place] |= values
        return bool(news)


def _copied_record(call: ast.Call) -> ast.expr | None:
    """Return the record that `dataclasses.replace` or a named tuple's `_replace` copies."""
    match call:
        case ast.Call(func=ast.Attribute(value=record, attr="_replace")):
            return record
        case ast.Call(args=[record], keywords=[_, *_]) if _last_name(call) == "replace":
            return record
    return None


def _branches(node: ast.IfExp | ast.BoolOp) -> list[ast.expr]:
    return node.values if isinstance(node, ast.BoolOp) else [node.body, node.orelse]


# Which uses can be renamed


class _Choice:
    """The uses of the program's own names, by role, and the names that must stay."""

    def __init__(self, program: _Program, values: _Values) -> None:
        self._program = program
        self._values = values
        self._uses: dict[str, list[_Use]] = defaultdict(list)
        self._kept: dict[str, set[str]] = defaultdict(set)
        self._uses[_ATTRIBUTE] += program.declared_in_strings
        self._kept[_ATTRIBUTE] |= program.definitions
        self._strings = {string.value for string in program.of_type(ast.Constant)}
        self._callbacks = self._find_callbacks()
        for name in program.bases:
            self._keep_inherited(name)
        for node in program.nodes:
            self._note(node)
            self._keep_shown(node)
            self._keep_looked_up(node)

    def uses_to_rename(self) -> list[_Use]:
        chosen = []
        for role, uses in self._uses.items():
            kept = {"self", "cls", *self._kept[role]}
            chosen += [use for use in uses if use.name not in kept]
        return [use for use in chosen if not re.fullmatch(r"_+|__\w+__", use.name)]

    def _find_callbacks(self) -> list[_Signature]:
        """Return what a call of a variable may reach: classes, and functions used as values."""
        called = {call.func for call in self._program.of_type(ast.Call)}
        mentions = set(self._program.of_type(ast.Name | ast.Attribute)) - called
        names = {"<lambda>", *self._program.bases, *map(_last_name, mentions)}
        return [signature for name in names for signature in self._program.signatures(name)]

    def _note(self, node: ast.AST) -> None:
        for use in _variables_in(node):
            self._note_variable(use)
        match node:
            case ast.Attribute() if node.attr in self._program.attributes:
                owner = self._values.owner(node.value)
                if owner == _OWN:
                    self._uses[_ATTRIBUTE].append(_Use(node, "attr", node.attr))
                elif owner is None:
                    self._kept[_ATTRIBUTE].add(node.attr)
            case ast.ImportFrom() if node.module in self._program.modules:
                for alias in node.names:
                    self._note_import(alias)
            case ast.Call() if node.keywords:
                self._note_keywords(node)

    def _note_import(self, alias: ast.alias) -> None:
        if alias.name in self._program.attributes:
            self._uses[_ATTRIBUTE].append(_Use(alias, "name", alias.name))
        else:  # The other module has only imported it.
            self._kept[_ATTRIBUTE].add(alias.name)
        if alias.asname:
            self._note_variable(_Use(alias, "asname", alias.asname))

    def _note_variable(self, use: _Use) -> None:
        bound_as = self._program.bound_as(use.name, use.node)
        if bound_as & {_DEFINITION, _MODULE, _LIBRARY}:
            for role in bound_as & {_ATTRIBUTE, _PARAMETER}:
                self._kept[role].add(use.name)
            return
        role = next(role for role in (_ATTRIBUTE, _PARAMETER, _LOCAL) if role in bound_as)
        self._uses[role].append(use)
        if role == _ATTRIBUTE and self._may_mean_outer_name(use):
            self._kept[role].add(use.name)

    def _may_mean_outer_name(self, use: _Use) -> bool:
        """A module or a class may read a name before it binds it: `print = partial(print)`."""
        if not isinstance(getattr(use.node, "ctx", None), ast.Load):
            return False
        _, *outer = self._program.scope_of[use.node].home_of(use.name).outwards()
        is_bound = any(scope.bindings.get(use.name, set()) - {_ATTRIBUTE} for scope in outer)
        return is_bound or hasattr(builtins, use.name)

    def _note_keywords(self, call: ast.Call) -> None:
        signatures, is_sure = self._callees(call)
        for argument in call.keywords:
            if argument.arg in (None, "kwargs"):  # Strings name what is passed.
                for signature in signatures:
                    self._kept[signature.role].update(signature.names)
                continue
            roles = {it.role for it in signatures if argument.arg in it.names}
            others = [it.function for it in signatures if argument.arg not in it.names]
            may_be_collected = any(function and function.args.kwarg for function in others)
            if is_sure and len(roles) == 1 and not may_be_collected:
                self._uses[roles.pop()].append(_Use(argument, "arg", argument.arg))
                continue
            for role in roles:
                self._kept[role].add(argument.arg)

    def _callees(self, call: ast.Call) -> tuple[list[_Signature], bool]:
        """Return the own signatures that may get the keywords, and whether one surely does."""
        name = _last_name(call)
        is_library = self._values.owner(call.func) == _LIBRARY
        if name == "partial" and is_library and call.args:
            return self._callees(ast.Call(call.args[0], call.args[1:], call.keywords))
        if _copied_record(call) and (is_library or name == "_replace"):
            fields = [self._program.class_variables[it] for it in self._program.records]
            return [_Signature(names, _ATTRIBUTE) for names in fields], True
        owner = None
        if isinstance(call.func, ast.Attribute):
            owner = self._values.owner(call.func.value)
            # A base class may be a library's.
            is_sure = owner == _OWN and _last_name(call.func.value) != "super"
            is_sure = is_sure and name not in self._program.attributes
        else:
            is_sure = self._program.bound_as(name, call.func) == {_DEFINITION}
            is_sure = is_sure and isinstance(call.func, ast.Name)
            name = self._program.imported_as.get(name, name)
        if is_library or owner == _LIBRARY:  # It may pass them on, as `executor.submit` does.
            arguments = [*call.args, *(argument.value for argument in call.keywords)]
            names = [_last_name(it) for it in arguments if not isinstance(it, ast.Call)]
            return [it for name in names for it in self._program.signatures(name)], False
        return self._program.signatures(name) + ([] if is_sure else self._callbacks), is_sure

    def _keep_inherited(self, name: str) -> None:
        """Keep what a base class from a library defines, or may look for."""
        kept = self._kept[_ATTRIBUTE]
        for base in set(self._program.lineage(name)) - self._program.bases.keys():
            if name in self._program.enums:
                kept.update(["name", "value"])
                if base == "StrEnum":  # `auto()` makes the values from the names.
                    kept.update(self._program.class_variables[name])
            elif base.endswith(("Exception", "Error")):
                kept.update(dir(OSError))
            elif not base.endswith(("ABC", "Generic", "NamedTuple", "object", "Servicer")):
                kept.update(_LIBRARY_ATTRIBUTES, self._program.class_variables[name])

    def _keep_shown(self, node: ast.AST) -> None:
        """Keep the members of an enum and the fields of a record if their names may be printed."""
        match node:
            case ast.FormattedValue(value=value) | ast.BinOp(op=ast.Mod(), right=value):
                shown = [value]
            case ast.Call() if _last_name(node) in _SHOWING_CALLS:
                shown = [*node.args, *(argument.value for argument in node.keywords)]
            case ast.Attribute(attr="name" | "_name_" | "__members__") | ast.Subscript():
                self._keep_variables_of(self._values.of(node.value) & self._program.enums)
                return
            case _:
                return
        for value in shown:
            whole = value.value if isinstance(value, ast.Starred) else value
            classes = self._values.of(whole) | self._values.of_items(whole)
            self._keep_variables_of(classes & (self._program.enums | self._program.records))

    def _keep_variables_of(self, classes: set[str]) -> None:
        for name in classes:
            for base in self._program.lineage(name):
                self._kept[_ATTRIBUTE].update(self._program.class_variables[base])

    def _keep_looked_up(self, node: ast.AST) -> None:
        """Keep the names that strings reach."""
        match node:
            case ast.Call(func=ast.Name(id="getattr" | "setattr" | "hasattr" | "delattr")):
                self._keep_attribute(*node.args[:2])
            case ast.Attribute(value=whole, attr="__dict__" | "_asdict" | "_fields"):
                self._keep_all_attributes(whole)
            case ast.Call(args=[whole, *_]) if _last_name(node) in ("asdict", "vars"):
                self._keep_all_attributes(whole)
            case ast.Call(func=ast.Name(id="eval" | "exec" | "globals" | "locals" | "vars")):
                self._keep_in_each_role(_words(" ".join(map(str, self._strings))))
            case ast.Call() if _last_name(node) == "attrgetter":
                self._kept[_ATTRIBUTE].update(use.name for use in _names_in_strings(node))
            case ast.Assign(targets=[ast.Name(id="__all__")]):
                self._kept[_ATTRIBUTE].update(use.name for use in _names_in_strings(node))
            case ast.MatchClass():
                self._kept[_ATTRIBUTE].update(node.kwd_attrs)
            case ast.Constant() | ast.JoinedStr():
                self._keep_in_each_role(_names_in_template(node))

    def _keep_attribute(self, receiver: ast.expr, name: ast.expr | None = None) -> None:
        owner = self._values.owner(receiver)
        if owner == _LIBRARY:
            return
        if isinstance(name, ast.Constant):
            self._kept[_ATTRIBUTE].add(name.value)
        elif owner == _OWN:
            self._keep_all_attributes(receiver)
        else:
            self._kept[_ATTRIBUTE] |= self._strings

    def _keep_all_attributes(self, receiver: ast.expr) -> None:
        if self._values.owner(receiver) != _LIBRARY:
            self._kept[_ATTRIBUTE] |= self._program.attributes

    def _keep_in_each_role(self, names: set[str]) -> None:
        for role in _LOCAL, _PARAMETER, _ATTRIBUTE:
            self._kept[role] |= names


def _names_in_template(node: ast.Constant | ast.JoinedStr) -> set[str]:
    """Return the names that "{0.term}" looks up, or that f"{term=}" prints."""
    if isinstance(node, ast.Constant):
        return _words(" ".join(re.findall(r"\{\w*\.([\w.]+)", str(node.value))))
    names = set()
    for before, part in zip(node.values, node.values[1:], strict=False):
        if isinstance(before, ast.Constant) and isinstance(part, ast.FormattedValue):
            # The tree has no trace of the "=", but the code is repeated in the text before it.
            code = re.sub(r"\W", "", ast.unparse(part.value))
            is_label = before.value.rstrip().endswith("=")
            if is_label and re.sub(r"\W", "", before.value).endswith(code):
                names |= _words(ast.unparse(part.value))
    return names


# The new names and the new text


def _invent_names(old_names: set[str], taken: set[str]) -> dict[str, str]:
    """Leave a name out only if no new one is free, which can happen with single letters."""
    taken = {*taken, *keyword.kwlist, *dir(builtins)}
    new_names = {}
    for old in sorted(old_names):
        free = (name for name in _proposals(old) if name not in taken)
        if new := next(free, None):
            new_names[old] = new
            taken.add(new)
    return new_names


def _proposals(old: str) -> Iterator[str]:
    # With this seed, a program and its edits get the same names, unless two of them clash.
    chance = random.Random(old)
    length = len(old.lstrip("_"))
    for _ in range(1000):
        # A rare first letter and no vowel: that is no word, and hardly an abbreviation.
        first = chance.choice("jqxz" if length > 1 else _CONSONANTS)
        letters = first + "".join(chance.choices(_CONSONANTS, k=length - 1))
        yield (letters.upper() if old.isupper() else letters).rjust(len(old), "_")


def _renamed_text(file: _File, uses: list[_Use], new_names: dict[str, str]) -> str:
    """Rename in the file's tree, and return a text that has this tree."""
    nodes = list(ast.walk(file.tree))
    f_strings = [node for node in nodes if isinstance(node, ast.JoinedStr)]
    in_f_strings = {part for node in f_strings for part in ast.walk(node) if part is not node}
    in_file = set(nodes)
    edits = []
    for use in uses:
        if use.node in in_file:
            _rename_in_tree(use, new_names[use.name])
            if use.node not in in_f_strings:
                edits.append((_position(file, use), new_names[use.name]))
    for f_string in set(f_strings) - in_f_strings:
        edits += _f_string_edits(file, f_string, new_names)
    characters = list(file.text)
    for position, name in edits:
        characters[position : position + len(name)] = name
    text = "".join(characters)
    assert ast.dump(ast.parse(text)) == ast.dump(file.tree), f"a name in {file.path} was missed"
    return text


def _rename_in_tree(use: _Use, new: str) -> None:
    old = getattr(use.node, use.field)
    if isinstance(old, list):
        setattr(use.node, use.field, [new if name == use.name else name for name in old])
    else:
        setattr(use.node, use.field, re.sub(rf"\b{use.name}\b", new, old))


def _position(file: _File, use: _Use) -> int:
    """Return where the name begins: it is the first or the last of its spelling in the node."""
    start, end = file.span(use.node)
    if isinstance(use.node, ast.ExceptHandler):
        _, start = file.span(use.node.type)
    matches = list(re.finditer(rf"\b{use.name}\b", file.text[start:end]))
    is_last = isinstance(use.node, ast.Attribute | ast.pattern) or use.field == "asname"
    return start + matches[-1 if is_last else 0].start()


def _f_string_edits(
    file: _File, renamed: ast.JoinedStr, new_names: dict[str, str]
) -> Iterator[tuple[int, str]]:
    """Yield each edit of a word that brings the f-string closer to its renamed tree.

    Before Python 3.12, the positions of the nodes inside an f-string are often wrong.
    """
    start, end = file.span(renamed)
    source = file.text[start:end]
    differences = _differences(source, renamed)
    for word in re.finditer(r"\w+", source):
        if new := new_names.get(word[0]):
            trial = source[: word.start()] + new + source[word.end() :]
            try:
                is_closer = _differences(trial, renamed) < differences
            except SyntaxError:  # It was the prefix `f`, or the `r` of `!r`.
                continue
            if is_closer:
                yield start + word.start(), new


def _differences(source: str, wanted: ast.expr) -> float:
    words = re.findall(r"\w+", ast.dump(ast.parse(f"({source})", mode="eval").body))
    wanted_words = re.findall(r"\w+", ast.dump(wanted))
    if len(words) != len(wanted_words):
        return float("inf")
    return sum(word != other for word, other in zip(words, wanted_words, strict=True))
