"""Refresh the files that several labs share: `make copies`.

Each lab's folder runs alone, so it has its own copy of them. Edit the one in the first lab named.
The first line of each file names that source, and .gitattributes marks the copies as generated.
"""

import shutil
from pathlib import Path

from labtools.catalog import LABS, ROOT

FOLDERS = dict(enumerate(LABS, 1)) | {"watching": "labtools/watching"}  # A kit has no labs.
FOLDERS["library"] = "lab06_raft/raft_client"  # It imports nothing from outside its package.
SHARED = {
    "cli/*.py": (5, 1, 2, 3, 4, 6),
    "shell.py": (5, 3, 4, 6),
    "editing.py": (5, 3, 4, 6),
    "rpc.py": (5, 4, 6),
    "proto_stubs.py": (5, 4, 6),
    "{topic}_client/_batches.py": (5, 6),
    "{topic}_client/_bridge.py": (5, 6),
    "{topic}_client/_calls.py": (5, 6),
    "{topic}_client/_inbox.py": (5, 6),
    "{topic}_client/_loops.py": (5, 6),
    "{topic}_client/_process.py": (5, 6),
    "_contract.py": (6, "library"),
    "_names.py": (5, 6),
    "pipeline.py": (5, 6),
    "web.py": (5, 6),
    "web_server.py": (5, 6, "watching"),
    "page/connection.js": (5, 6),
    "page/elements.js": (5, 6),
    "primes.py": (4, 2, 3),
}
COMMENTS = {".py": "#", ".js": "//"}
SHARED_NOTE = "Shared, so that each lab runs alone:"
LINE_LENGTH = 100  # as ruff has it
GENERATED = " linguist-generated"  # GitHub folds such files in a diff


def in_lab(pattern: str, lab: int | str) -> str:
    """Return a pattern's path from the root; {topic} is the end of the folder's name: "chord"."""
    folder = FOLDERS[lab]
    return f"{folder}/{pattern.format(topic=folder.partition('_')[2])}"


def pairs(root: Path = ROOT) -> list[tuple[Path, Path]]:
    """Return (source, copy) for each shared file; one of the two may be missing."""
    found = []
    for pattern, labs in SHARED.items():
        paths = [root / in_lab(pattern, lab) for lab in labs]
        source, *others = [path.parent for path in paths]
        names = {file.name for path in paths for file in path.parent.glob(path.name)}
        found += [(source / name, other / name) for name in sorted(names) for other in others]
    return found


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
    marked = [
        f"/{in_lab(pattern, lab)}{GENERATED}"
        for pattern, (_, *others) in SHARED.items()
        for lab in others
    ]
    return "\n".join([*kept, *sorted(marked), ""])


def refresh(root: Path = ROOT) -> None:
    (root / ".gitattributes").write_bytes(attributes(root).encode())
    sources = {source for source, _ in pairs(root) if source.exists()}
    for source in sources:
        text = with_header(source, root)
        if text != source.read_text("utf-8"):
            source.write_bytes(text.encode())
    for source, copy in stale(root):
        if source.exists():
            copy.parent.mkdir(exist_ok=True)
            shutil.copyfile(source, copy)
            print(f"{source.relative_to(root)} -> {copy.relative_to(root)}")
        else:
            print(
                f"{copy.relative_to(root)} has no source: move it to {source.parent}, or delete it"
            )


if __name__ == "__main__":
    refresh()
