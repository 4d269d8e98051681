"""Read and write the files of a program."""

import ast
from pathlib import Path

__all__ = ["SourceFile", "read_program", "read_protos"]


class SourceFile:
    """A source file and its syntax tree."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.text = path.read_bytes().decode()
        self.tree = ast.parse(self.text, path.name)
        self.nodes = list(ast.walk(self.tree))

    def imports(self) -> set[str]:
        """Return the top-level modules that the file imports."""
        modules: set[str] = set()
        for node in self.nodes:
            if isinstance(node, ast.Import):
                modules.update(alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom) and node.module:
                modules.add(node.module)
        return {module.partition(".")[0] for module in modules}

    def write(self, text: str) -> None:
        if self.path.is_symlink():  # Its target is not part of the copy.
            self.path.unlink()
        self.path.write_bytes(text.encode())


def read_program(folder: Path) -> list[SourceFile]:
    """Return the hand-written files, without a client that shares no code with the server."""
    paths = sorted(folder.glob("*.py"))
    files = {path.stem: SourceFile(path) for path in paths if "_pb2" not in path.name}
    if "client" in files:
        is_imported = any("client" in file.imports() for file in files.values())
        if not is_imported and files["client"].imports().isdisjoint(files):
            del files["client"]
    return list(files.values())


def read_protos(folder: Path) -> str:
    return " ".join(path.read_text("utf-8") for path in folder.glob("*.proto"))
