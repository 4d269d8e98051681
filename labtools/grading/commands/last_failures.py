"""Which checks of a folder failed when `labs check` last ran them. It is only a cache."""

import contextlib
import hashlib
import os
from pathlib import Path

from labtools.catalog import LabId
from labtools.grading.common.results import LOST, PASSED, LabResult


def failed(folder: Path, lab: LabId) -> list[str]:
    """Return the names of the checks that failed last time."""
    try:
        return cache_path(folder, lab).read_text("utf-8").split()
    except (OSError, ValueError, RuntimeError):
        return []


def remember(folder: Path, lab: LabResult) -> None:
    """Note the failures of a run, and keep those of checks that it has not judged."""
    passed = {result.test.test for result in lab.results if result.status in PASSED}
    names: list[str] = []
    for result in lab.results:
        if result.status in LOST:
            names += filter(None, [result.test.test, result.witness])
    names += [name for name in failed(folder, lab.lab) if name not in passed]
    with contextlib.suppress(OSError, RuntimeError):  # such as a user without a home folder
        path = cache_path(folder, lab.lab)
        if names:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("\n".join(dict.fromkeys(names)), "utf-8")
        else:
            path.unlink(missing_ok=True)


def cache_path(folder: Path, lab: LabId, kind: str = "failed") -> Path:
    """Return a place in the user's cache for this lab folder."""
    identity = ascii((str(folder), lab))
    key = hashlib.sha256(identity.encode()).hexdigest()[:16]
    return cache_folder() / f"{kind}-{key}"


def cache_folder() -> Path:
    """Return the grader's folder in the user's cache."""
    cache = os.environ.get("XDG_CACHE_HOME") or os.environ.get("LOCALAPPDATA")
    return Path(cache or Path.home() / ".cache", "labs")
