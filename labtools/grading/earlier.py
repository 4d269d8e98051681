"""What a result depends on, and the results that earlier runs have left in OUT.

`labs grade` compares each lab's `basis` with the term's record. `Earlier.holds` serves
programs that were written for version 1.1.0.
"""

import functools
import hashlib
import json
import shutil
import sys
from collections.abc import Container
from dataclasses import dataclass
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading import known
from labtools.grading.files import work_files
from labtools.grading.grade import Options
from labtools.grading.results import VERSION, LabResult, from_json
from labtools.grading.submissions import Unusable, digest

SUMMARIES = "index.html", "summary.csv", "gradebook.csv", "junit.xml"
NEW_WORK, RUBRIC, GRADER, OVERRIDE = "new work", "rubric", "grader", "override"
Basis = dict[str, str]  # a hash for each of these causes, by which a mark can change


@dataclass
class Earlier:
    """The stored results of a submission."""

    results: list[LabResult]
    fingerprint: str

    @property
    def version(self) -> int:
        return self.results[0].version

    def holds(self, fingerprint: str) -> bool:
        """Tell whether they are complete, and nothing has changed that they depend on."""
        return self.fingerprint == fingerprint and all(lab.judged for lab in self.results)


@functools.cache
def edition() -> str:
    """Return the grader's version with a hash of its checks, which a course may have edited."""
    folders = (Path(__file__).with_name(name) for name in ("checks", "harness"))
    sources = sorted(path for folder in folders for path in folder.rglob("*.py"))
    text = "".join(path.read_text(encoding="utf-8") for path in sources)
    return f"{VERSION}-{hashlib.sha256(text.encode()).hexdigest()[:8]}"


def basis(lab: LabId, options: Options, packages: list[str]) -> Basis:
    """Return what the result of a lab depends on, beside the work."""
    python = sys.version_info[:2]  # a program may work on one Python and not on the next
    choices = options.mapped.get(lab), options.commands.get(lab) or None
    return {
        RUBRIC: hashed(options.tests(lab)),
        GRADER: hashed(edition(), _own_checks(lab), python, options.seed, sorted(packages)),
        OVERRIDE: hashed(choices) if any(choices) else "",
    }


def _own_checks(lab: LabId) -> list[tuple[str, str]]:
    """Return the digests of a teacher's lab, without the files that no check reads."""
    folder = known.get(lab).folder
    if not folder:
        return []
    return [
        (name, digest(path))
        for path in work_files(folder)
        if not (name := path.relative_to(folder).as_posix()).startswith("solution/")
        if path.suffix != ".md" and "_pb2" not in path.name
    ]


def hashed(*values: object) -> str:
    return hashlib.sha256(ascii(values).encode()).hexdigest()[:16]


def read(
    out: Path, labs: list[LabId] | None = None, skipped: Container[str] = ()
) -> dict[str, Earlier]:
    """Return the results by folder; raise Unusable for a newer grader's, or other `labs`."""
    found = {}
    for path in sorted(out.glob("*/results.json")):
        if path.parent.name in skipped:
            continue
        try:
            stored = json.loads(path.read_bytes())["extra_data"]
            if stored["labs"][0].get("version", 1) > VERSION:
                raise Unusable(f"{path} is from a newer grader: update, or give another folder")
            earlier = Earlier(from_json(stored), stored["fingerprint"])
        except (OSError, ValueError, LookupError, TypeError, AttributeError):
            continue  # damaged, so it is graded again
        if labs and (graded := [lab.lab for lab in earlier.results]) != labs:
            there, wanted = (", ".join(map(label, numbers)) for numbers in (graded, labs))
            raise Unusable(
                f"{out} has results of the labs {there}: give another folder for the labs {wanted}"
            )
        found[path.parent.name] = earlier
    return found


def keep_older(out: Path, older: dict[str, Earlier]) -> Path:
    """Copy what an older grader wrote to a folder in OUT, which is returned; replace nothing."""
    kept = out / f"grader-version-{min(earlier.version for earlier in older.values())}"
    files = [out / name for name in (*SUMMARIES, "overrides.csv")]
    files += [file for name in older for file in (out / name).iterdir()]
    for file in files:
        copy = kept / file.relative_to(out)
        if file.is_file() and not copy.exists():
            copy.parent.mkdir(parents=True, exist_ok=True)
            Path(shutil.copy2(file, kept / ".partial")).replace(copy)
    return kept
