"""What a run has computed and the next run can reuse. Deleting OUT/record/cache loses nothing.

Each entry names the content that it was made from, so neither a kill nor --undo can make it wrong.
"""

import functools
import hashlib
import json
import shutil
import sys
from pathlib import Path
from typing import Any

from labtools.catalog import PACKAGE
from labtools.grading import reports
from labtools.semester.storage.record import Semester


def load(semester: Semester, name: str) -> dict[str, Any]:
    """Return the entries of a cache; none if it is damaged, or if other code has written it."""
    try:
        stored = json.loads((semester.folder / "cache" / name).read_bytes())
        return dict(stored[_code()])
    except OSError, ValueError, LookupError, TypeError:
        return {}


def save(semester: Semester, name: str, entries: dict[str, Any]) -> None:
    text = json.dumps({_code(): entries}, sort_keys=True)
    reports.write(semester.folder / "cache" / name, text)


def clear(semester: Semester) -> None:
    shutil.rmtree(semester.folder / "cache", ignore_errors=True)


def clear_outdated(semester: Semester) -> None:
    """Delete the caches that other code has written, which no run will read."""
    start = f'{{"{_code()}":'.encode()
    for path in filter(Path.is_file, semester.folder.glob("cache/*")):
        with path.open("rb") as file:
            is_outdated = file.read(len(start)) != start
        if is_outdated:
            path.unlink()


@functools.cache
def _code() -> str:
    """Return a hash of the grader with its templates, which a course may have edited."""
    hashed = hashlib.sha256(sys.version.encode())
    paths = [*PACKAGE.rglob("*.py"), *PACKAGE.glob("**/templates/*")]
    for path in sorted(paths):
        if path.is_file():
            hashed.update(path.read_bytes())
    return hashed.hexdigest()
