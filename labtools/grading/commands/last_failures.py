"""What failed in a folder when `labs check` last ran it. It is only a cache."""

import contextlib
import hashlib
import os
import re
from pathlib import Path

from labtools.catalog import LabId
from labtools.datatypes.results import LOST, PASSED, LabResult, Result
from labtools.grading.engine.options import FailedCases
from labtools.grading.engine.order import simplest_first

_CASE = re.compile(r"(\w+):(\d{1,9}):([\d.,]*)")  # a check, its scenario, and the paths of rows


def failed(folder: Path, lab: LabId) -> list[str]:
    """Return the names of the checks that failed last time."""
    return _read(folder, lab, "failed")


def foremost(folder: Path, lab: LabId) -> list[str]:
    """Return the checks that repeat the failure to fix first, if the mark was capped last time.

    Beside the other failed checks, `-x` would stop at whichever is fastest.
    """
    return _read(folder, lab, "foremost")


def failed_cases(folder: Path, lab: LabId) -> FailedCases:
    """Return the test cases that failed last time, the most urgent first."""
    cases: FailedCases = {}
    for line in _read(folder, lab, "cases"):
        if match := _CASE.fullmatch(line):
            name, scenario, rows = match.groups()
            cases[name, int(scenario)] = [row for row in rows.split(",") if row]
    return cases


def remember_cases(folder: Path, lab: LabResult, cases: FailedCases) -> None:
    """Note the failed test cases, except those of checks that have kept their points."""
    lost = [result for result in lab.results if result.status in LOST]
    urgent = _checks_behind(simplest_first(lost))
    others = [name for name, _ in cases if name not in _passed(lab)]
    lines = []
    for check in dict.fromkeys([*urgent, *others]):
        for (name, scenario), rows in cases.items():
            if name == check:
                lines.append(f"{name}:{scenario}:{','.join(rows)}")
    _write(folder, lab.lab, "cases", lines)


def remember(folder: Path, lab: LabResult) -> None:
    """Note the failures of a run, and keep those of checks that it has not judged."""
    passed = _passed(lab)
    lost = [result for result in lab.results if result.status in LOST]
    kept = [name for name in failed(folder, lab.lab) if name not in passed]
    _write(folder, lab.lab, "failed", [*_checks_behind(lost), *kept])
    if lab.capped_by:
        urgent = _checks_behind(simplest_first(lost)[:1])
    else:
        urgent = [name for name in foremost(folder, lab.lab) if name not in passed]
    _write(folder, lab.lab, "foremost", urgent)


def _passed(lab: LabResult) -> set[str]:
    return {result.test.test for result in lab.results if result.status in PASSED}


def _checks_behind(failures: list[Result]) -> list[str]:
    """Return the names of the failed checks, and of those that have seen their violations."""
    return [name for result in failures for name in (result.test.test, result.witness) if name]


def _read(folder: Path, lab: LabId, kind: str) -> list[str]:
    try:
        return cache_path(folder, lab, kind).read_text("utf-8").split()
    except OSError, ValueError, RuntimeError:
        return []


def _write(folder: Path, lab: LabId, kind: str, names: list[str]) -> None:
    with contextlib.suppress(OSError, RuntimeError):  # such as a user without a home folder
        path = cache_path(folder, lab, kind)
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
