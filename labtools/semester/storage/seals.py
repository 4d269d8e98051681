"""A step's seal: the checksums of the files that show whether another run has come after it.

A seal names no file, and so no student. A file that was deleted since does not break it.
"""

import zlib
from pathlib import Path

from labtools.grading import reports

PAGE = "index.html"
_KINDS = "record/*.json", "settings.json", PAGE


def make(seal: Path, out: Path) -> None:
    paths = (path for kind in _KINDS for path in out.glob(kind))
    _write(seal, {checksum(path.read_bytes()) for path in paths})


def is_broken(seal: Path, out: Path) -> bool:
    """Tell whether a run has changed OUT. An edit by hand, or damage, changes one kind of file."""
    sealed = _read(seal)

    def has_changed(kind: str) -> bool:
        return any(checksum(path.read_bytes()) not in sealed for path in out.glob(kind))

    return sum(map(has_changed, _KINDS)) > 1


def extend(seal: Path, old: str, new: str) -> None:
    """Let a seal accept a file's new checksum, if it accepts the old one."""
    sealed = _read(seal)
    if old in sealed:
        _write(seal, sealed | {new})


def checksum(content: bytes) -> str:
    unix_text = content.replace(b"\r", b"")  # Git may convert the line ends of a shared OUT.
    return f"{zlib.crc32(unix_text):x}"


def _read(seal: Path) -> set[str]:
    return set(seal.read_text("ascii", "replace").split())


def _write(seal: Path, checksums: set[str]) -> None:
    reports.write(seal, "\n".join(sorted(checksums)), durable=True)
