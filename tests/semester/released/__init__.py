"""What earlier releases of the grader have stored or handed out; __main__.py writes it.

formatNN-RELEASE.tar.xz   a folder for each course of courses/: the teacher's files, and out/
handouts.tar.xz           a folder for each release: its rubric, tasks and starters

OUT has absolute paths. In the archives, they begin with HOME in place of the course's folder. Two
hashes that OUT takes of such paths stay as they were: that of the cache of reports, and the key by
which a run continues an interrupted one. So the archives can have no interrupted run.
"""

import functools
import os
import tarfile
import zlib
from pathlib import Path
from typing import NamedTuple

from tests.grading.samples import put

FOLDER = Path(__file__).parent
HANDOUTS = FOLDER / "handouts.tar.xz"
HOME = "/home/teacher/course"
# The format of OUT that each grader writes. No release had 4, 5 or 13, so commits stand for them.
FORMATS = {
    "1.0.1": 1,
    "1.1.0": 2,
    "1.2.0": 3,
    "1.3.0": 3,
    "1.4.0": 3,
    "1.5.0": 3,  # with two more fields
    "a9f6c2b": 4,
    "d73d7a6": 5,
    "1.6.0": 6,
    "1.7.0": 7,
    "1.8.0": 7,
    "1.9.0": 8,
    "1.10.0": 9,
    "1.11.0": 10,
    "1.12.0": 11,
    "1.13.0": 12,
    "1.14.0": 12,
    "b6af68f2": 13,
    "1.15.0": 14,
    "1.16.0": 15,
}


class File(NamedTuple):
    content: bytes
    date: float


def graders_since(first: str) -> list[str]:
    graders = list(FORMATS)
    return graders[graders.index(first) :]


def releases_since(first: str) -> list[str]:
    return [grader for grader in graders_since(first) if "." in grader]


def archive_of(grader: str) -> Path:
    return FOLDER / f"format{FORMATS[grader]:02}-{grader}.tar.xz"


@functools.cache
def _read(path: Path) -> dict[str, File]:
    with tarfile.open(path) as archive:
        return {item.name: File(archive.extractfile(item).read(), item.mtime) for item in archive}


def _files_in(archive: Path, folder: str) -> dict[str, File]:
    files = {}
    for name, file in _read(archive).items():
        if name.startswith(f"{folder}/"):
            files[name.removeprefix(f"{folder}/")] = file
    assert files, f"{archive.name} lacks {folder}: delete it, and run python -m {__name__}"
    return files


def _write(files: dict[str, File], folder: Path) -> Path:
    for name, file in files.items():
        put(folder, {name: file.content})
        os.utime(folder / name, (file.date, file.date))
    return folder


def unpack_course(course: str, grader: str, folder: Path) -> Path:
    """Fill a folder as if the grader had written a course's OUT there; return the folder."""
    files = _files_in(archive_of(grader), course)
    return _write(moved(files, HOME, folder.resolve().as_posix()), folder)


def unpack_handout(release: str, part: str, folder: Path) -> Path:
    """Put a part of a release's handouts, such as "kit", into a folder; return the folder."""
    return _write(_files_in(HANDOUTS, f"{release}/{part}"), folder)


def moved(files: dict[str, File], old_home: str, new_home: str) -> dict[str, File]:
    """Return a course's files with other absolute paths, and with seals that fit them."""
    result = {}
    new_checksums = {}
    for name, file in files.items():
        content = file.content.replace(old_home.encode(), new_home.encode())
        result[name] = File(content, file.date)
        new_checksums[_checksum(file.content)] = _checksum(content)
    for name, file in files.items():
        if name.endswith("/seal"):
            checksums = [new_checksums.get(old, old) for old in file.content.split()]
            result[name] = File(b"\n".join(sorted(checksums)), file.date)
    return result


def _checksum(content: bytes) -> bytes:
    """Return what a stored seal has for a file."""
    return b"%x" % zlib.crc32(content.replace(b"\r", b""))
