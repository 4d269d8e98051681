"""OUT/settings.json: the options by which each download was graded, and those of all of OUT.

The file has the fields of the classes below, except those with their default value. Its paths are
relative to OUT, so that a course's folder can be moved as a whole.
"""

import json
import os
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from labtools.catalog import LabId
from labtools.datatypes.editions import parse_edition
from labtools.datatypes.results import Points
from labtools.grading.submissions import Unusable, tables
from labtools.semester.storage.formats import settings as migration
from labtools.semester.storage.record import FORMAT

FILE = "settings.json"
OVERRIDES = "overrides.csv"
LAB_OPTIONS = "rubric", "map", "seed", "packages", "task_edition", "simulate"


@dataclass(frozen=True)
class SavedFile:
    """A teacher's file, and the copy that OUT has of it. For a pipe, both are the copy."""

    path: Path
    copy: Path
    # Only `SavedSettings.rubrics` has dates.
    date: int | msgspec.UnsetType = field(default=msgspec.UNSET, compare=False)


class _Part(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True):
    """A part of the file. A teacher may have edited it, so a mistyped field is an error."""


class LabOptions(_Part):
    """The options by which one lab of a download is graded."""

    rubric: SavedFile | None = None
    map: SavedFile | None = None
    seed: int | None = None
    packages: list[str] = []
    task_edition: str = ""
    simulate: bool = False
    typed: list[str] = []  # or reset, for this download
    lost: list[str] = []  # the record shows a file that OUT has not saved
    points: Points = 0  # that its rubric gives the lab

    def __post_init__(self) -> None:
        self.task_edition = self.task_edition and parse_edition(self.task_edition)

    def has_values_of(self, other: LabOptions) -> bool:
        return all(getattr(self, name) == getattr(other, name) for name in (*LAB_OPTIONS, "lost"))


class Download(_Part):
    path: Path | None = None  # where it was last; results of formats 1 and 2 do not tell
    labs: list[LabId] = []  # if --labs has named them
    roster: SavedFile | None = None  # that its last run had
    options: dict[LabId, LabOptions] = {}

    def __post_init__(self) -> None:
        self.options = _by_lab(self.options)


class SavedSettings(_Part):
    format: int = FORMAT  # in which they were read
    class_list: SavedFile | None = None  # never the roster of an LMS
    columns: dict[LabId, str] = {}
    overrides: list[Path] = []  # the files that each run reads beside OUT/overrides.csv
    corrected_rubric: SavedFile | None = None  # of a class, since the newest lab was first graded
    no_sandbox: bool = False
    lab_folders: dict[LabId, Path] = {}  # of a teacher's own labs
    # By the digest of the content that each had at first; the earliest download comes first.
    downloads: dict[str, Download] = {}
    rubrics: list[SavedFile] = []  # each version that has been used

    def __post_init__(self) -> None:
        self.columns = _by_lab(self.columns)

    def lab_options(self) -> list[LabOptions]:
        return [one for download in self.downloads.values() for one in download.options.values()]

    def named_labs(self) -> dict[str, list[LabId]]:
        return {key: download.labs for key, download in self.downloads.items()}

    def as_text(self, out: Path) -> str:
        """Return the content of the file."""
        fields = msgspec.to_builtins(self, enc_hook=lambda path: from_out(path, out))
        return json.dumps(fields | {"format": FORMAT}, indent=2, ensure_ascii=False) + "\n"


def read(out: Path) -> SavedSettings | None:
    """Return the settings, or None if OUT has none; raise Unusable if they cannot be read."""
    path = out / FILE
    if not path.exists():
        return None

    def absolute(kind: type[Path], stored: str) -> Path:
        return kind(os.path.normpath(out.resolve() / stored))

    try:
        fields = json.loads(tables.read_text(path))
        if fields["format"] > FORMAT:
            raise Unusable(f"{path} is from a newer grader: update, or give another folder")
        migration.upgrade(fields)
        return msgspec.convert(fields, SavedSettings, dec_hook=absolute)
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise Unusable(
            f"{path} is damaged ({error}): correct it, or move it away and give all your options "
            "again"
        ) from None


def from_out(path: Path, out: Path) -> str:
    """Return an absolute path as OUT stores it."""
    try:
        return Path(os.path.relpath(path, out.resolve())).as_posix()
    except ValueError:  # On Windows, it is on another drive.
        return str(path)


def _by_lab[Value](stored: dict[LabId, Value]) -> dict[LabId, Value]:
    """Give our labs their numbers back, since the keys of JSON are strings."""
    return {int(lab) if str(lab).isdecimal() else lab: value for lab, value in stored.items()}
