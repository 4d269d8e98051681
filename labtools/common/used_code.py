"""Follow a program's imports without running it: which files and which names does it use?

A name does not count in a file that is not imported, in a function or class that no used code
names, or in a type annotation. Where the source leaves it open, code counts as used.
"""

import ast
import functools
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from pathlib import PurePosixPath

from labtools.common.parsing import UNPARSABLE, parse, tree_of

_Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef
_Parser = Callable[[bytes], ast.Module]
_LOADERS = "import_module", "__import__", "run_module"  # They take a module's name as a string.
_MOST_REEXPORTS = 5  # of one name; modules may import each other


def files_in_use(files: Mapping[str, bytes], scripts: Collection[str]) -> list[str]:
    """Return the Python files among the scripts, and those that they import, also indirectly.

    An import counts also in a function that nothing calls, since the program may be unfinished.
    A file's name in a string does not, since an old copy may have the same name.
    """
    reader = _Reader(files, tree_of, follows_file_names=False)
    reader.begin(scripts)
    while reader.waiting:
        reader.read_waiting_code({name for name, _, _ in reader.waiting})
    return [module.file for module in reader.loaded]


def names_in_use(files: Mapping[str, bytes], script: str) -> set[str]:
    """Return the full names that a script uses, such as threading.Thread.

    Points depend on these, so files of any size are read.
    """
    reader = _Reader(files, _whole_tree, follows_file_names=True)
    reader.begin([script] if script in files else files)  # A teacher's command may start any.
    while reader.read_waiting_code({word for name in reader.names for word in name.split(".")}):
        pass
    return reader.names


def _whole_tree(code: bytes) -> ast.Module:
    try:
        return parse(code)
    except UNPARSABLE:
        return ast.Module([], [])


class _Module:
    """A file of the student. It is parsed only if the program uses it."""

    def __init__(self, file: str, code: bytes, parser: _Parser) -> None:
        self.file = file
        self.path = PurePosixPath(file)
        place = self.path.parent if self.path.stem == "__init__" else self.path.with_suffix("")
        self.parts = place.parts
        self._code = code
        self._parser = parser

    @functools.cached_property
    def tree(self) -> ast.Module:
        return self._parser(self._code)

    @functools.cached_property
    def _imported(self) -> dict[str, list[str]]:
        """The full names of its imports, by the names that it has for them; "*" is one of those."""
        imported: dict[str, list[str]] = {}
        for node in ast.walk(self.tree):
            if isinstance(node, ast.Import | ast.ImportFrom):
                for alias, full_name in zip(node.names, _imports(node), strict=True):
                    imported.setdefault(alias.asname or alias.name, []).append(full_name)
        return imported

    def meanings(self, name: str) -> list[str]:
        """Return the full names for which a dotted name may stand in this module."""
        first, dot, rest = name.partition(".")
        if first in self._imported:
            return [self._imported[first][-1] + dot + rest]
        starred = self._imported.get("*", [])
        return [name, *(full_name.removesuffix("*") + name for full_name in starred)]


class _Reader:
    """Follows a program from its script into the modules and definitions that it names."""

    def __init__(
        self, files: Mapping[str, bytes], parser: _Parser, follows_file_names: bool
    ) -> None:
        self._follows_file_names = follows_file_names  # as in runpy.run_path("real.py")
        self._modules = [_Module(file, code, parser) for file, code in files.items()]
        self._script_folder = PurePosixPath()
        self.loaded: dict[_Module, None] = {}  # in the order in which they were found
        self.names: set[str] = set()
        # Code that counts only once its name is used, with that name and its module.
        self.waiting: list[tuple[str, Iterable[ast.AST], _Module]] = []
        self._scripts: set[_Module] = set()

    def begin(self, scripts: Collection[str]) -> None:
        by_file = {module.file: module for module in self._modules}
        found = [by_file[script] for script in scripts if script in by_file]
        if found:
            self._script_folder = min((module.path.parent for module in found), key=_depth)
        self._run(found)

    def read_waiting_code(self, words: Collection[str]) -> bool:
        """Read the waiting code that has one of these names; tell whether there was any."""
        named = [entry for entry in self.waiting if entry[0] in words]
        self.waiting = [entry for entry in self.waiting if entry[0] not in words]
        for _, nodes, module in named:
            for node in nodes:
                self._visit(node, module)
        return bool(named)

    def _run(self, scripts: list[_Module]) -> None:
        for module in scripts:
            if module not in self._scripts:
                self._scripts.add(module)
                self.loaded.pop(module, None)
                self._load(module)

    def _load(self, module: _Module) -> None:
        if module in self.loaded:
            return
        self.loaded[module] = None
        for node in module.tree.body:
            if isinstance(node, _Definition) and not node.decorator_list:
                self.waiting.append((node.name, [node], module))
            elif module in self._scripts or not _is_main_block(node):
                self._visit(node, module)

    def _visit(self, top: ast.AST, module: _Module) -> None:
        unread = [top]  # A long sum is too deep for a recursion.
        while unread:
            unread += self._read_node(unread.pop(), module)

    def _read_node(self, node: ast.AST, module: _Module) -> Iterable[ast.AST]:
        """Note what a node imports or names; return those of its parts that count already."""
        match node:
            case ast.Import() | ast.ImportFrom():
                for name in _imports(node):
                    self._import(name, module)
            case ast.Call(ast.Name(loader) | ast.Attribute(_, loader), [ast.Constant(str(name))]):
                if loader in _LOADERS:
                    self._import(name, module)
            case ast.Constant(str(text)) if self._follows_file_names and text.endswith(".py"):
                name = PurePosixPath(text).name
                self._run([own for own in self._modules if own.path.name == name])
            case ast.Expr(ast.Constant()):  # a docstring
                return []
            case ast.Name(ctx=ast.Load()) | ast.Attribute(ctx=ast.Load()):
                self._use(_dotted(node), module)
        if variable := _queue_variable(node):
            self.waiting.append((variable, list(_children(node)), module))
            return []
        return _children(node)

    def _import(self, name: str, importer: _Module) -> None:
        for module, _ in self._own_modules(name, importer):
            self._load(module)

    def _use(self, name: str, module: _Module, depth: int = 0) -> None:
        for full_name in module.meanings(name):
            self.names.add(full_name)
            for own, member in self._own_modules(full_name, module):
                if member and depth < _MOST_REEXPORTS:
                    self._use(member, own, depth + 1)

    def _own_modules(self, name: str, importer: _Module) -> Iterator[tuple[_Module, str]]:
        """Yield each own module on the way to a dotted name, with the rest of that name."""
        parts = tuple(name.split("."))
        longest = max(len(module.parts) for module in self._modules)
        for length in range(1, min(len(parts), longest) + 1):
            prefix = parts[:length]
            found = [module for module in self._modules if module.parts[-length:] == prefix]
            places = importer.path.parent.parts + prefix, self._script_folder.parts + prefix
            near = [module for module in found if module.parts in places]
            for module in near or found:  # It may have added another folder to sys.path.
                yield module, ".".join(parts[length:])


def _depth(folder: PurePosixPath) -> int:
    return len(folder.parts)


def _imports(node: ast.Import | ast.ImportFrom) -> list[str]:
    """Return the full name of each thing that a statement imports."""
    if isinstance(node, ast.ImportFrom) and node.module:
        return [f"{node.module}.{alias.name}" for alias in node.names]
    return [alias.name for alias in node.names]


def _dotted(node: ast.AST) -> str:
    """Return a name with its attributes; "?" stands for any other expression."""
    attributes = []
    while isinstance(node, ast.Attribute):
        attributes.append(node.attr)
        node = node.value
    first = node.id if isinstance(node, ast.Name) else "?"
    return ".".join([first, *reversed(attributes)])


def _children(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the parts of a node, without its type annotation."""
    annotation = getattr(node, "annotation", None) or getattr(node, "returns", None)
    return (child for child in ast.iter_child_nodes(node) if child is not annotation)


def _is_main_block(node: ast.stmt) -> bool:
    match node:
        case ast.If(ast.Compare(ast.Name("__name__"), [ast.Eq()], [ast.Constant("__main__")])):
            return not node.orelse
    return False


def _queue_variable(node: ast.AST) -> str:
    """Return the variable that a statement sets to a new queue or to its class, if any."""
    match node:
        case ast.Assign([target], value) | ast.AnnAssign(target, _, ast.expr() as value):
            is_variable = isinstance(target, ast.Name | ast.Attribute)
            made = _dotted(value.func if isinstance(value, ast.Call) else value)
            if is_variable and made.endswith("Queue"):
                return _dotted(target).rpartition(".")[2]
    return ""
