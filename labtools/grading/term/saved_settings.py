"""OUT/settings.json: the options by which each download was graded, and those of all of OUT.

The file has the fields of the classes below, except those with their default value. Its paths are
relative to OUT, so that a course's folder can be moved as a whole.
"""

import json
import os
from dataclasses import dataclass, field, is_dataclass
from pathlib import Path
from types import NoneType
from typing import Any, get_args, get_origin, get_type_hints

from labtools.catalog import LabId, label
from labtools.grading.common.editions import parse_edition
from labtools.grading.submissions import Unusable, tables
from labtools.grading.term.migrations import settings as migration
from labtools.grading.term.record import FORMAT

FILE = "settings.json"
LAB_OPTIONS = "rubric", "map", "seed", "packages", "task_edition", "simulate"


@dataclass(frozen=True)
class SavedFile:
    """A teacher's file, and the copy that OUT has of it. For a pipe, both are the copy."""

    path: Path
    copy: Path
    date: int | None = field(default=None, compare=False)  # only in `SavedSettings.rubrics`


@dataclass
class LabOptions:
    """The options by which one lab of a download is graded."""

    rubric: SavedFile | None = None
    map: SavedFile | None = None
    seed: int | None = None
    packages: list[str] = field(default_factory=list)
    task_edition: str = ""
    simulate: bool = False
    typed: list[str] = field(default_factory=list, compare=False)  # or reset, for this download
    lost: list[str] = field(default_factory=list)  # the record shows a file that OUT has not saved

    def __post_init__(self) -> None:
        self.task_edition = self.task_edition and parse_edition(self.task_edition)


@dataclass
class Download:
    path: Path | None = None  # where it was last; results of formats 1 and 2 do not tell
    labs: list[LabId] = field(default_factory=list)  # if --labs has named them
    roster: SavedFile | None = None  # that its last run had
    overrides: SavedFile | None = None  # that were given for it
    options: dict[LabId, LabOptions] = field(default_factory=dict)


@dataclass
class SavedSettings:
    format: int = FORMAT  # in which they were read
    class_list: SavedFile | None = None  # never the roster of an LMS
    columns: dict[LabId, str] = field(default_factory=dict)
    overrides: SavedFile | None = None  # unless that is OUT/overrides.csv
    no_sandbox: bool = False
    lab_folders: dict[LabId, Path] = field(default_factory=dict)  # of a teacher's own labs
    # By the digest of the content that each had at first; the earliest download comes first.
    downloads: dict[str, Download] = field(default_factory=dict)
    rubrics: list[SavedFile] = field(default_factory=list)  # each version that has been used

    def lab_options(self) -> list[LabOptions]:
        return [one for download in self.downloads.values() for one in download.options.values()]

    def named_labs(self) -> dict[str, list[LabId]]:
        return {key: download.labs for key, download in self.downloads.items()}

    def as_text(self, out: Path) -> str:
        """Return the content of the file."""
        fields = _as_json(self, out) | {"format": FORMAT}
        return json.dumps(fields, indent=2, ensure_ascii=False) + "\n"


def read(out: Path) -> SavedSettings | None:
    """Return the settings, or None if OUT has none; raise Unusable if they cannot be read."""
    path = out / FILE
    if not path.exists():
        return None
    try:
        fields = json.loads(tables.read_text(path))
        if _checked(fields["format"], int) > FORMAT:
            raise Unusable(f"{path} is from a newer grader: update, or give another folder")
        migration.upgrade(fields)
        saved: SavedSettings = _parse(fields, SavedSettings, out)
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise Unusable(
            f"{path} is damaged ({error}): correct it, or move it away and give all your options "
            "again"
        ) from None
    return saved


def from_out(path: Path, out: Path) -> str:
    """Return an absolute path as OUT stores it."""
    try:
        return Path(os.path.relpath(path, out.resolve())).as_posix()
    except ValueError:  # On Windows, it is on another drive.
        return str(path)


def _as_json(value: Any, out: Path) -> Any:
    if isinstance(value, Path):
        return from_out(value, out)
    if isinstance(value, list):  # The only numbers in a list or among keys are labs.
        return [label(item) if isinstance(item, int) else _as_json(item, out) for item in value]
    if isinstance(value, dict):
        return {label(key): _as_json(item, out) for key, item in value.items()}
    if is_dataclass(value):
        fields = vars(value).items()
        return {name: _as_json(item, out) for name, item in fields if item or type(item) is int}
    return value


def _parse(value: Any, kind: Any, out: Path) -> Any:
    """Return JSON as a value of a type. A teacher may have edited it, so each part is checked."""
    parts = get_args(kind)
    if NoneType in parts:
        return None if value is None else _parse(value, parts[0], out)
    if kind is Path:
        return Path(os.path.normpath(out.resolve() / _checked(value, str)))
    if kind == LabId:
        with tables.located(str(out / FILE)):
            return tables.parse_lab(_checked(value, str))
    if get_origin(kind) is list:
        return [_parse(item, parts[0], out) for item in _checked(value, list)]
    if get_origin(kind) is dict:
        items = _parse_fields(value, dict.fromkeys(_checked(value, dict), parts[1]), out)
        return {_parse(key, parts[0], out): item for key, item in items.items()}
    if isinstance(kind, type) and is_dataclass(kind):
        return kind(**_parse_fields(value, get_type_hints(kind), out))
    return _checked(value, kind)


def _parse_fields(value: object, kinds: dict[str, Any], out: Path) -> dict[str, Any]:
    """Parse a JSON object. An error names the field that has it."""
    fields = {}
    for name, item in _checked(value, dict).items():
        if name not in kinds:
            raise ValueError(f"unknown: {name}")
        try:
            fields[name] = _parse(item, kinds[name], out)
        except (ValueError, TypeError) as error:
            raise ValueError(f"{name}: {error}") from None
    return fields


def _checked[T](value: object, kind: type[T]) -> T:
    if not isinstance(value, kind):
        raise TypeError(f"expected {kind.__name__}, not {json.dumps(value)}")
    return value
