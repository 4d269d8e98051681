"""Refresh the files that several labs share: `make copies`.

Each lab's folder runs alone, so it has its own copy of them. The first line of each file names
the source to edit, and .gitattributes marks the copies as generated.
"""

import shutil
from pathlib import Path

from labtools.catalog import LABS, ROOT

FOLDERS = dict(enumerate(LABS, 1))
# The source of each file, and the places of its copies. A lab's number means the same path in that
# lab, with its own client library.
SHARED: dict[str, tuple[int | str, ...]] = {
    "lab05_chord/cli/__init__.py": (1, 2, 3, 4, 6),
    "lab05_chord/cli/arguments.py": (1, 2, 3, 4, 6),
    "lab05_chord/cli/output.py": (1, 2, 3, 4, 6),
    "lab05_chord/cli/startup.py": (1, 2, 3, 4, 6),
    "lab05_chord/cli/shell.py": (3, 4, 6),
    "lab05_chord/cli/editing.py": (3, 4, 6),
    "lab05_chord/cli/pipeline.py": (6,),
    "lab05_chord/cli/tasks.py": (6,),
    "lab05_chord/network/rpc.py": (4, 6),
    "lab05_chord/network/proto_stubs.py": (4, 6),
    "lab05_chord/network/contact.py": (6,),
    "lab05_chord/network/resolver.py": (6,),
    "lab05_chord/chord_client/batches.py": (6,),
    "lab05_chord/chord_client/calls.py": (6,),
    "lab05_chord/chord_client/runner.py": (6,),
    "lab05_chord/chord_client/thread.py": (6,),
    "lab05_chord/page/web.py": (6,),
    "lab05_chord/page/web_server.py": (6, "labtools/watching"),  # A kit has no labs.
    "lab05_chord/page/static/connection.js": (6,),
    "lab05_chord/page/static/elements.js": (6,),
    "lab06_raft/core/contract.py": ("lab06_raft/raft_client",),  # It imports no other folder.
    "lab04_grpc/primes.py": (2, 3),
}
COMMENTS = {".py": "#", ".js": "//"}
SHARED_NOTE = "Shared, so that each lab runs alone:"
LINE_LENGTH = 100  # as ruff has it
GENERATED = " linguist-generated"  # GitHub folds such files in a diff


def copy_of(source: str, place: int | str) -> str:
    """Return the path of a copy, from the root."""
    if isinstance(place, str):
        return f"{place}/{Path(source).name}"
    in_lab = source.partition("/")[2].replace("chord_client", "raft_client")
    return f"{FOLDERS[place]}/{in_lab}"


def pairs(root: Path = ROOT) -> list[tuple[Path, Path]]:
    """Return (source, copy) for each shared file; the copy may be missing."""
    return [
        (root / source, root / copy_of(source, place))
        for source, places in SHARED.items()
        for place in places
    ]


def content(file: Path) -> bytes | None:
    return file.read_bytes() if file.exists() else None


def stale(root: Path = ROOT) -> list[tuple[Path, Path]]:
    """Return (source, copy) for each copy that differs from its source."""
    return [(source, copy) for source, copy in pairs(root) if content(source) != content(copy)]


def with_header(source: Path, root: Path = ROOT) -> str:
    """Return the text of a source with a first line that names it, in place of an earlier one."""
    begin = f"{COMMENTS[source.suffix]} {SHARED_NOTE}"
    text = source.read_text("utf-8")
    if text.startswith(begin):
        text = text.partition("\n")[2]
    header = f"{begin} edit {source.relative_to(root).as_posix()}, then run `make copies`."
    if len(header) > LINE_LENGTH:
        header = header.replace(" then", "")
    return f"{header}\n{text}"


def attributes(root: Path = ROOT) -> str:
    """Return the text of .gitattributes with a line for each copy; its other lines stay."""
    lines = (content(root / ".gitattributes") or b"").decode().splitlines()
    kept = [line for line in lines if not line.endswith(GENERATED)]
    marked = [f"/{copy.relative_to(root).as_posix()}{GENERATED}" for _, copy in pairs(root)]
    return "\n".join([*kept, *sorted(marked), ""])


def refresh(root: Path = ROOT) -> None:
    (root / ".gitattributes").write_bytes(attributes(root).encode())
    for source in SHARED:
        text = with_header(root / source, root)
        if text != (root / source).read_text("utf-8"):
            (root / source).write_bytes(text.encode())
    for source, copy in stale(root):
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, copy)
        print(f"{source.relative_to(root)} -> {copy.relative_to(root)}")


if __name__ == "__main__":
    refresh()
