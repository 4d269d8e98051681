"""Take out the imports that an editor has added by mistake, and that work only on some machines.

Code completion turns `width` into `from turtle import width`. The program runs at home, and would
not start here.
"""

import ast
import re
import sys
from collections.abc import Iterable
from pathlib import Path

from labtools.common.parsing import tree_of
from labtools.sandbox.python import OFFERED

# Modules that come with some Pythons: by system, by build, or up to some version.
UNPORTABLE = re.compile(
    r"\b(?:asyncio\.(?:windows|unix)_\w+|msilib|msvcrt|nt|winreg|winsound|_winapi"
    r"|curses|fcntl|grp|posix|pty|pwd|resource|syslog|termios|tty"
    r"|idlelib|pip|setuptools|test|tkinter|turtle|turtledemo"
    r"|aifc|asynchat|asyncore|audioop|binhex|cgi|cgitb|chunk|crypt|distutils|formatter|imghdr|imp"
    r"|lib2to3|mailcap|nis|nntplib|ossaudiodev|parser|pipes|smtpd|sndhdr|spwd|sunau|symbol"
    r"|telnetlib|uu|xdrlib)\b"
)
NULL = "from asyncio.windows_events import NULL"  # what completion makes of C's NULL; it is 0


def remove(sources: Iterable[Path]) -> list[str]:
    """Rewrite these files without their stray imports; return a remark for each."""
    paths = list(sources)
    own = {name for path in paths for name in (path.stem, *path.parent.parts[-2:])}
    remarks = []
    for path in paths:
        code = path.read_bytes()
        if b"import" not in code:  # This runs for each check, so it spares the tables of data.
            continue
        tree = tree_of(code)
        for node in reversed(tree.body):  # so that the places of the others stay
            if not _may_fail(node, own):
                continue
            if substitute := _substitute(node, tree):
                _replace(path, node, substitute.encode())
                statement = ast.unparse(node)
                remarks.append(f"`{statement}` in {path.name} fails on some machines: remove it.")
    return remarks


def _may_fail(node: ast.stmt, own: set[str]) -> bool:
    """Tell whether a statement imports what only some machines have.

    A plain `import numpy` was typed on purpose; the teacher decides whether to allow the package.
    """
    if isinstance(node, ast.Import):
        modules = [alias.name for alias in node.names]
        return all(UNPORTABLE.match(module) and _top(module) not in own for module in modules)
    if not isinstance(node, ast.ImportFrom) or not node.module or node.level:
        return False
    top = _top(node.module)
    is_known = top in sys.stdlib_module_names or top in map(_top, OFFERED) or "_pb2" in top
    return top not in own and (not is_known or bool(UNPORTABLE.match(node.module)))


def _top(module: str) -> str:
    return module.partition(".")[0]


def _substitute(node: ast.stmt, tree: ast.Module) -> str:
    """Return a statement to take the place of an import; nothing if the file needs the import."""
    if ast.unparse(node) == NULL:
        return "NULL = 0"
    aliases = (part for part in ast.walk(node) if isinstance(part, ast.alias))
    imported = {alias.asname or _top(alias.name) for alias in aliases}
    nodes = list(ast.walk(tree))
    hints = {getattr(part, field, None) for part in nodes for field in ("annotation", "returns")}
    names = [part for part in nodes if isinstance(part, ast.Name)]
    read = {name.id for name in names if isinstance(name.ctx, ast.Load) and name not in hints}
    bound = {name.id for name in names if isinstance(name.ctx, ast.Store)}
    bound |= {part.arg for part in nodes if isinstance(part, ast.arg)}
    bound |= {part.name for part in nodes if isinstance(part, ast.FunctionDef)}
    if "*" in imported or imported & (read - bound):
        return ""
    hinted = imported & {name.id for name in names if name in hints}
    return " = ".join([*sorted(hinted), "None"]) if hinted else "pass"


def _replace(path: Path, node: ast.stmt, statement: bytes) -> None:
    """Replace a statement, and keep the numbers of all lines."""
    lines = path.read_bytes().removeprefix(b"\xef\xbb\xbf").splitlines(keepends=True)
    first = node.lineno - 1
    last = (node.end_lineno or node.lineno) - 1
    head = lines[first][: node.col_offset]
    tail = lines[last][node.end_col_offset :]
    blank_lines = [b"\n"] * (last - first)
    lines[first : last + 1] = [head + statement + tail, *blank_lines]
    path.write_bytes(b"".join(lines))
