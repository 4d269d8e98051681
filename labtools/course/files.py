"""Write files for a user, without ever replacing one of theirs."""

import zipfile
from collections.abc import Iterable
from pathlib import Path

from labtools.datatypes.files import LIBRARIES

Files = dict[str, str]  # texts by relative path, with / between folders


def write_missing(files: Files, folder: Path) -> list[str]:
    """Write the files that the folder does not have; return their names."""
    written = []
    for name, text in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            with path.open("x", encoding="utf-8", errors="surrogateescape", newline="\n") as file:
                file.write(text)
        except FileExistsError:
            continue
        if text.startswith("#!"):
            path.chmod(path.stat().st_mode | 0o100)
        written.append(name)
    return written


def abridged(names: Iterable[str]) -> list[str]:
    """Return names of files to show, with one name for all that is in a folder of packages."""
    shortened = []
    for name in names:
        before, libraries, _ = name.partition(f"{LIBRARIES}/")
        shortened.append(before + libraries)
    return list(dict.fromkeys(shortened))


def write_zip(files: Files, path: Path) -> None:
    """Write a new zip file, in which the scripts are executable."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "x") as archive:
        for name, text in files.items():
            entry = zipfile.ZipInfo(name)
            entry.create_system = 3  # Unix, also when written on Windows: else the mode is ignored
            mode = 0o100755 if text.startswith("#!") else 0o100644
            entry.external_attr = mode << 16
            archive.writestr(entry, text.encode("utf-8", "surrogateescape"), zipfile.ZIP_DEFLATED)
