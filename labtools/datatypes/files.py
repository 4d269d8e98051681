"""Which files of a submission are the student's own, and how their names and texts are read."""

import hashlib
import os
import re
import unicodedata
import zlib
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePath

LIBRARIES = "node_modules"  # programs may need these files, but no student has written them
IGNORED = {  # folders that have no files of a student
    ".git",
    ".idea",
    ".venv",
    "venv",
    "site-packages",
    LIBRARIES,
    "__pycache__",
    "__MACOSX",
}
LITTER = {"Thumbs.db", "desktop.ini", "__MACOSX"}  # what file managers leave
_PLAIN = re.compile("plain(6[bc])?")
MAX_NAME = 240  # bytes; file systems allow 255, and the grader adds endings such as "-unpacked"
MAX_FOLDERS = 40  # inside one another; Python walks, copies and removes folders by recursion


class Unusable(Exception):
    """A path that cannot be graded; the message says why."""


def is_litter(name: str) -> bool:
    """Tell whether a file or folder is hidden, or was made by a file manager."""
    return name.startswith(".") or name in LITTER


def entries(folder: Path) -> list[Path]:
    """Return the files and folders that a teacher sees in a folder."""
    return [path for path in sorted(folder.iterdir()) if not is_litter(path.name)]


def is_library(name: PurePath | str) -> bool:
    """Tell whether a path, relative to a submission or a lab, is in an installed package."""
    return LIBRARIES in PurePath(name).parts


def work_paths(top: Path, libraries: bool = False) -> Iterator[Path]:
    """Yield each folder of a submission and then its files, without links that lead out of it.

    A folder that lies deeper than MAX_FOLDERS is yielded without its content. So a hash or a copy
    can be made of any submission, and `check_depth` refuses the copy like the original.

    Args:
        libraries: also yield the installed packages, as a copy that is to run needs them.
    """
    real_top = top.resolve()
    for parent, folders, names in os.walk(top):
        yield Path(parent)
        if len(Path(parent).relative_to(top).parts) > MAX_FOLDERS:
            folders.clear()
            continue
        folders[:] = sorted(
            name
            for name in folders
            if _has_work(Path(parent, name)) or (libraries and name == LIBRARIES)
        )
        for name in sorted(names):
            path = Path(parent, name)
            if os.path.isfile(path) and path.resolve().is_relative_to(real_top):
                yield path


def check_depth(folders: Sequence[str]) -> None:
    """Raise Unusable if a path in a submission leads through too many folders."""
    if len(folders) > MAX_FOLDERS:
        start = "/".join(folders[:3])
        raise Unusable(f"it has more than {MAX_FOLDERS} folders inside one another, in {start}")


def work_files(top: Path, libraries: bool = False) -> list[Path]:
    """Return the files of a submission in a fixed order."""
    return [path for path in work_paths(top, libraries) if path.is_file()]


def lost_links(top: Path) -> list[str]:
    """Return the symbolic links among the installed packages that a copy leaves out."""
    paths = set(work_paths(top, libraries=True))
    folders = (path for path in paths if is_library(path.relative_to(top)) and path.is_dir())
    links = (path for folder in folders for path in folder.iterdir() if path.is_symlink())
    return sorted(link.relative_to(top).as_posix() for link in links if link not in paths)


def _has_work(folder: Path) -> bool:
    is_the_grader = folder.name == "labtools" and (folder / "grading").is_dir()  # a kit's copy
    # The folder of a full solution, which has our cli/, also holds the plain ones.
    is_plain = _PLAIN.fullmatch(folder.name) and (folder.parent / "cli" / "startup.py").is_file()
    return folder.name not in IGNORED and not is_the_grader and not is_plain


def digest(path: Path) -> str:
    """Return a hash of a submission's content, which is the same wherever it is stored."""
    hashed = hashlib.sha256()
    for file in work_files(path) if path.is_dir() else [path]:
        try:
            name_and_size = file.relative_to(path).parts, file.stat().st_size
            hashed.update(ascii(name_and_size).encode())
            with file.open("rb") as stream:
                while block := stream.read(1 << 20):
                    hashed.update(block)
        except OSError:  # grading reports it, for this submission alone
            hashed.update(b"unreadable")
    return hashed.hexdigest()


def decode_name(name: bytes) -> str:
    """Return a file name of unknown encoding: UTF-8, or the Russian or Western DOS code page."""
    try:
        return name.decode("utf-8")
    except UnicodeDecodeError:
        # Accented letters stand among ASCII letters; Cyrillic letters make whole words.
        mixed = re.search(rb"[A-Za-z][\x80-\xff]|[\x80-\xff][A-Za-z]", name)
        is_western = mixed and not re.search(rb"[\x80-\xff]{3}", name)
        return name.decode("cp850" if is_western else "cp866")


def readable(name: str) -> str:
    """Return a name from the file system as a teacher would type it."""
    return unicodedata.normalize("NFC", decode_name(name.encode("utf-8", "surrogateescape")))


def portable(name: str) -> str:
    """Return a file name that every system accepts, and that stays in its folder."""
    name = re.sub(r'[\x00-\x1f<>:"/\\|?*]|[. ]$', "_", name)
    data = name.encode("utf-8", "replace")
    if len(data) > MAX_NAME:
        # The beginning names the student and the end the program; the hash keeps two names apart.
        cut = data[: MAX_NAME - 50] + b"~%08x~" % zlib.crc32(data) + data[-40:]
        name = cut.decode("utf-8", "ignore")
    is_reserved_on_windows = re.match(r"(?i)(con|prn|aux|nul|com\d|lpt\d)$", name)
    return f"_{name}" if is_reserved_on_windows else name


def sources(folder: Path) -> Iterator[Path]:
    """Yield the Python files that a student has written; a link could lead anywhere."""
    for path in sorted(work_files(folder)):
        if path.suffix == ".py" and "_pb2" not in path.name and not path.is_symlink():
            yield path


def verbatim(path: Path) -> str:
    """Return any file as text, which "surrogateescape" encodes to the very same bytes."""
    return path.read_bytes().decode("utf-8", "surrogateescape")
