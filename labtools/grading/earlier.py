"""The results of earlier runs in OUT: which still hold, and how an older grader's are kept."""

import functools
import hashlib
import json
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.grade import Options
from labtools.grading.results import VERSION, LabResult, from_json
from labtools.grading.submissions import Unusable, digest

SUMMARIES = "index.html", "summary.csv", "junit.xml"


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
    sources = sorted(Path(__file__).with_name("checks").rglob("*.py"))
    text = "".join(path.read_text(encoding="utf-8") for path in sources)
    return f"{VERSION}-{hashlib.sha256(text.encode()).hexdigest()[:8]}"


def fingerprint(path: Path, options: Options, packages: list[str]) -> str:
    """Return a hash of all that a submission's results depend on."""
    tests = [options.tests(lab) for lab in options.labs]
    choices = sorted(options.mapped.items()), options.commands, options.seed, sorted(packages)
    grader = edition(), sys.version_info[:2]  # a program may work on one Python and not on the next
    return hashlib.sha256(ascii((grader, digest(path), tests, choices)).encode()).hexdigest()


def read(out: Path, labs: list[LabId]) -> dict[str, Earlier]:
    """Return the stored results by name; raise Unusable if this run would destroy some."""
    found = {}
    for path in sorted(out.glob("*/results.json")):
        try:
            stored = json.loads(path.read_bytes())["extra_data"]
            if stored["labs"][0].get("version", 1) > VERSION:
                raise Unusable(f"{path} is from a newer grader: update, or give another folder")
            earlier = Earlier(from_json(stored), stored["fingerprint"])
        except (OSError, ValueError, LookupError, TypeError, AttributeError):
            continue  # damaged, so it is graded again
        if (graded := [lab.lab for lab in earlier.results]) != labs:
            there, wanted = (", ".join(map(label, numbers)) for numbers in (graded, labs))
            raise Unusable(
                f"{out} has results of the labs {there}: give another folder for the labs {wanted}"
            )
        found[path.parent.name] = earlier
    return found


def keep_older(out: Path, older: dict[str, Earlier]) -> Path:
    """Copy what an older grader wrote to a folder in OUT, which is returned; replace nothing."""
    kept = out / f"grader-version-{min(earlier.version for earlier in older.values())}"
    files = [out / name for name in SUMMARIES]
    files += [file for name in older for file in (out / name).iterdir()]
    for file in files:
        copy = kept / file.relative_to(out)
        if file.is_file() and not copy.exists():
            copy.parent.mkdir(parents=True, exist_ok=True)
            Path(shutil.copy2(file, kept / ".partial")).replace(copy)
    return kept


def note_changes(results: list[LabResult], earlier: Earlier) -> None:
    """Tell the teacher where an older grader's mark, which may be released, differs."""
    for new, old in zip(results, earlier.results, strict=True):
        if old.version < VERSION and old.judged and new.score != old.score:
            new.notes.append(f"version {old.version} of the grader gave {old.score:g} points")
