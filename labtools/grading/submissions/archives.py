"""Unpack zip and tar files from strangers.

Only files and folders are written, under cleaned names, so an archive cannot leave its folder.
Sizes are added up from the headers first: an archive over a limit is refused before it is unpacked.
"""

import contextlib
import errno
import io
import posixpath
import re
import shutil
import tarfile
import zipfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import IO, cast

from labtools.datatypes.files import (
    IGNORED,
    LIBRARIES,
    Unusable,
    check_depth,
    decode_name,
    portable,
    readable,
    work_files,
    work_paths,
)
from labtools.grading.loader import known

MAX_UNPACKED = 1 << 30  # bytes in all archives of a submission
MAX_FILES = 20_000
MAX_DEPTH = 4  # archives, one inside the other
# Canvas and browsers number a second copy as lab.tar-1.gz or lab.tar (1).gz.
ENDING = re.compile(r"\.(zip|tgz|tar|tar[-_ ()\d]*\.(gz|bz2|xz)|rar|7z)$", re.I)
ENCRYPTED = 0x1  # a flag of a zip entry
UTF8_NAME = 0x800  # a flag of a zip entry
DISK_FULL = errno.ENOSPC, errno.EDQUOT


@dataclass
class Budget:
    """What may still be unpacked."""

    size: int
    files: int

    def check(self, size: int, files: int) -> None:
        """Raise Unusable if that many bytes or files are too many."""
        if size > self.size:
            raise Unusable(f"it has more than the {self.size >> 20} MB that are allowed")
        if files > self.files:
            raise Unusable(f"it has more than the {self.files} files that are allowed")

    def spend(self, size: int, files: int) -> None:
        self.check(size, files)
        self.size -= size
        self.files -= files


@dataclass
class Member:
    """A file or folder in an archive. Empty folders matter: a server may save files in one."""

    parts: tuple[str, ...]
    size: int
    open: Callable[[], IO[bytes]] | None  # None for a folder


@dataclass
class Unpacked:
    """A submission as a folder, and a note for each archive in it that was left out."""

    folder: Path
    notes: list[str] = field(default_factory=list)


def is_archive(name: str) -> bool:
    return bool(ENDING.search(name)) and not name.startswith(".")


def unpack(path: Path, target: Path) -> Unpacked:
    """Return a submission with its archives unpacked, if need be in a copy below `target`.

    Raises:
        Unusable: if an archive cannot be unpacked and there is no program beside it.
    """
    folder = target / path.name
    budget = Budget(MAX_UNPACKED, MAX_FILES)
    notes = []
    if not path.is_dir():
        notes = extract(path, folder, budget)
    elif any(is_archive(file.name) for file in work_files(path)):
        copy_work(path, folder)
    else:
        return Unpacked(path)
    notes += _unpack_inner(folder, budget, depth=1 if path.is_dir() else 2)
    if notes and not any(map(known.is_source, work_files(folder))):
        raise Unusable("; ".join(notes))
    return Unpacked(folder, [f"{note}. The rest was graded." for note in notes])


def _unpack_inner(folder: Path, budget: Budget, depth: int) -> Iterator[str]:
    """Unpack each archive of a folder beside itself; yield the reason where that fails."""
    archives = [file for file in work_files(folder) if is_archive(file.name)]
    for archive in archives:
        if depth > MAX_DEPTH:
            yield f"{archive.name} cannot be unpacked: it is inside {MAX_DEPTH} other archives"
            continue
        inner = archive.with_name(f"{archive.name}-unpacked")
        try:
            yield from extract(archive, inner, budget)
        except Unusable as error:
            shutil.rmtree(inner, ignore_errors=True)
            yield str(error)
        else:
            yield from _unpack_inner(inner, budget, depth + 1)


def copy_work(source: Path, target: Path) -> None:
    """Copy the student's files from one folder to another."""
    for path in work_paths(source, known.may_need_libraries()):
        copy = target / path.relative_to(source)
        if path.is_dir():
            copy.mkdir(parents=True, exist_ok=True)
        else:
            shutil.copyfile(path, copy)


def pack(path: Path) -> tuple[str, bytes]:
    """Return a submission as (file name, content of an archive)."""
    if path.is_file():
        return path.name, path.read_bytes()
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w:gz", dereference=True) as archive:
        for part in work_paths(path, known.may_need_libraries()):
            archive.add(part, part.relative_to(path).as_posix(), recursive=False)
    return f"{path.name}.tar.gz", buffer.getvalue()


def extract(
    path: Path, folder: Path, budget: Budget, faults: dict[Path, str] | None = None
) -> list[str]:
    """Unpack one archive into a folder; raise Unusable if it is damaged or over the budget.

    Return a note if a submission keeps within the budget only without its installed packages.

    Args:
        faults: if given, a member that cannot be unpacked is entered there, and the rest goes on.
    """
    notes = []
    with opened(path, budget) as members:
        try:
            budget.spend(sum(member.size for member in members), len(members))
        except Unusable as error:
            if faults is not None:
                raise
            members = [member for member in members if LIBRARIES not in member.parts]
            budget.spend(sum(member.size for member in members), len(members))
            notes.append(f"{LIBRARIES} in {path.name} is left out: {error}")
        folder.mkdir(parents=True, exist_ok=True)
        for member in members:
            target = folder.joinpath(*member.parts)
            try:
                _write(member, target)
            except Exception as error:  # a damaged archive can raise almost anything
                if isinstance(error, OSError) and error.errno in DISK_FULL:
                    raise Unusable(f"{error.strerror}: {folder}") from error
                if faults is None:
                    raise
                faults[target] = f"{target.name} cannot be unpacked: {error}"
                with contextlib.suppress(OSError):  # so that its owner is still in the list
                    parents = member.parts[:-1]
                    folder.joinpath(*parents[:3]).mkdir(parents=True, exist_ok=True)
                    target.touch()
    return notes


def _write(member: Member, target: Path) -> None:
    check_depth(member.parts[:-1] if member.open else member.parts)
    if not member.open:
        target.mkdir(parents=True, exist_ok=True)
        return
    target.parent.mkdir(parents=True, exist_ok=True)
    with member.open() as source, target.open("wb") as copy:
        shutil.copyfileobj(source, copy)


@contextlib.contextmanager
def opened(path: Path, budget: Budget) -> Iterator[list[Member]]:
    """Yield the student's files in an archive; turn any failure into Unusable."""
    try:
        with contextlib.ExitStack() as stack:
            # Tar first: an uncompressed tar that ends with a zip also passes for a zip.
            if tarfile.is_tarfile(path):
                members = _tar_members(stack.enter_context(tarfile.open(path)), budget)
            elif zipfile.is_zipfile(path):
                members = _zip_members(stack.enter_context(zipfile.ZipFile(path)))
            elif path.suffix.lower() in (".rar", ".7z"):
                raise Unusable("the grader reads only zip and tar files")
            else:
                raise Unusable("it is damaged, or neither a zip nor a tar file")
            ignored = IGNORED - {LIBRARIES} if known.may_need_libraries() else IGNORED
            named = (member for member in members if member.parts)
            yield [member for member in named if ignored.isdisjoint(member.parts)]
    except Exception as error:  # a damaged archive can raise almost anything
        why = str(error) or "it is damaged"
        raise Unusable(f"{path.name} cannot be unpacked: {why}") from error


def _zip_members(archive: zipfile.ZipFile) -> Iterator[Member]:
    for item in archive.infolist():
        if item.flag_bits & ENCRYPTED:
            raise Unusable("it needs a password")
        name = item.filename
        if not item.flag_bits & UTF8_NAME:
            with contextlib.suppress(UnicodeEncodeError):  # zipfile found a Unicode name after all
                name = decode_name(name.encode("cp437"))
        read = None if name.endswith(("/", "\\")) else partial(archive.open, item)
        yield Member(_parts(name), item.file_size, read)


def _tar_members(archive: tarfile.TarFile, budget: Budget) -> Iterator[Member]:
    """Yield the files of a tar. A link to one of them counts as a copy; other links are dropped."""
    items = {}
    size = 0
    for count, item in enumerate(archive):
        size += item.size
        # A tar has no index, so listing it means reading it. Leave room for ignored folders.
        budget.check(max(item.size, size // 4), count // 10)
        items[posixpath.normpath(item.name)] = item
    for name, item in items.items():
        base = posixpath.dirname(name) if item.issym() else ""
        target = posixpath.normpath(posixpath.join(base, item.linkname or name))
        file = items.get(target)
        if item.isdir():
            yield Member(_parts(name), 0, None)
        elif file and file.isfile():
            read = cast(Callable[[], IO[bytes]], partial(archive.extractfile, file))
            yield Member(_parts(name), file.size, read)


def _parts(name: str) -> tuple[str, ...]:
    """Return a path in an archive as safe names."""
    parts = re.split(r"[/\\]", readable(name))  # some Windows tools write backslashes
    return tuple(portable(part) for part in parts if part not in ("", ".", ".."))
