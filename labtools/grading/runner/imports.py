"""Find the files that a student's programs import, without running them."""

import ast
from collections.abc import Collection, Iterator, Mapping
from pathlib import PurePosixPath

from labtools.common.parsing import tree_of

__all__ = ["files_in_use"]


def files_in_use(files: Mapping[str, bytes], scripts: Collection[str]) -> list[str]:
    """Return the Python files among the scripts, and those that they import, also indirectly."""
    in_use = [script for script in dict.fromkeys(scripts) if script in files]
    for importer in in_use:  # It grows meanwhile.
        folder = PurePosixPath(importer).parent
        for module in _modules(tree_of(files[importer])):
            file = _file_of(module, folder, files)
            if file and file not in in_use:
                in_use.append(file)
    return in_use


def _modules(tree: ast.Module) -> Iterator[str]:
    """Yield what a file may import, as paths: `from a.b import c` gives a, a/b and a/b/c."""
    for node in ast.walk(tree):
        if not isinstance(node, ast.Import | ast.ImportFrom):
            continue
        package = getattr(node, "module", None)
        for alias in node.names:
            parts = (f"{package}.{alias.name}" if package else alias.name).split(".")
            for count in range(1, len(parts) + 1):
                yield "/".join(parts[:count])


def _file_of(module: str, folder: PurePosixPath, files: Collection[str]) -> str | None:
    """Return a module's file: the one in the importer's folder, or else the one nearest the top.

    A program may add any folder to sys.path, so it can be in any.
    """
    names = f"{module}.py", f"{module}/__init__.py"
    for name in names:
        if (beside := str(folder / name)) in files:
            return beside
    endings = tuple(f"/{name}" for name in names)
    elsewhere = (file for file in files if f"/{file}".endswith(endings))
    return min(elsewhere, key=lambda file: file.count("/"), default=None)
