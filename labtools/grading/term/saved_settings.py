"""OUT/settings.json: the options of earlier runs, which hold until a run gives others.

Its paths are relative to OUT, so that a course's folder can be moved as a whole.
"""

import json
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar

from labtools.catalog import LabId, label
from labtools.grading.common.editions import parse_edition
from labtools.grading.reports.marks import labs_in_order
from labtools.grading.submissions import Unusable, tables
from labtools.grading.term.record import FORMAT

FILE = "settings.json"
_T = TypeVar("_T")


@dataclass(frozen=True)
class SavedFile:
    """A teacher's file, and the copy that OUT has of it. For a pipe, both are the copy."""

    path: Path
    copy: Path


@dataclass(frozen=True)
class LabOptions:
    """The options that each lab keeps for itself, so that a later week cannot move its marks."""

    rubric: SavedFile | None = None
    map: SavedFile | None = None
    seed: int | None = None
    packages: tuple[str, ...] = ()
    task_edition: str = ""
    simulate: bool = False


@dataclass(frozen=True)
class Download:
    """How a download was last graded."""

    path: Path
    labs: tuple[LabId, ...]  # empty if --labs did not name them
    roster: Path | None
    map: SavedFile | None
    packages: tuple[str, ...]


@dataclass
class SavedSettings:
    """All that OUT remembers of the command lines."""

    of_new_labs: LabOptions = LabOptions()  # the value that was last given for each option
    of_labs: dict[LabId, LabOptions] = field(default_factory=dict)
    roster: SavedFile | None = None
    roster_lms: str = ""
    columns: dict[LabId, str] = field(default_factory=dict)
    overrides: SavedFile | None = None  # unless that is OUT/overrides.csv
    needs_labs: bool = False  # A run has named its labs, so a new download needs --labs too.
    lab_folders: dict[LabId, Path] = field(default_factory=dict)  # of a teacher's own labs
    downloads: dict[str, Download] = field(default_factory=dict)  # by the digest of their content
    rubric_of_last_new_lab: SavedFile | None = None

    def as_text(self, out: Path) -> str:
        """Return the content of the file."""

        def as_plain_data(value: object) -> object:
            return from_out(value, out) if isinstance(value, Path) else vars(value)

        fields = {"format": FORMAT, **vars(self)}
        for name in "of_labs", "columns", "lab_folders":
            by_lab = getattr(self, name)
            fields[name] = {label(lab): by_lab[lab] for lab in labs_in_order(by_lab)}
        fields["downloads"] = {
            digest: vars(download) | {"labs": list(map(label, download.labs))}
            for digest, download in self.downloads.items()
        }
        return json.dumps(fields, default=as_plain_data, indent=2, ensure_ascii=False) + "\n"

    def describe(self, out: Path) -> list[str]:
        """Return a line for the labs that share their options, and one for each other setting."""
        labs_by_options: dict[str, list[str]] = {}
        for lab in labs_in_order(self.of_labs):
            labs_by_options.setdefault(_describe(self.of_labs[lab], out), []).append(label(lab))
        lines = [f"Lab {', '.join(labs)}: {text}" for text, labs in labs_by_options.items()]
        lines.append(f"A new lab: {_describe(self.of_new_labs, out)}")
        lines.append(f"Roster: {from_out(self.roster.path, out) if self.roster else 'none'}")
        lines += [f"Column of lab {label(lab)}: {title}" for lab, title in self.columns.items()]
        if self.overrides:
            lines.append(f"Overrides: {from_out(self.overrides.path, out)}")
        return lines


def read(out: Path) -> SavedSettings | None:
    """Return the settings, or None if OUT has none; raise Unusable if they cannot be read."""
    path = out / FILE
    if not path.exists():
        return None
    try:
        fields = json.loads(tables.read_text(path))
        if _checked(fields.pop("format"), int) > FORMAT:
            raise Unusable(f"{path} is from a newer grader: update, or give another folder")
        return _Parser(out).settings(fields)
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise Unusable(
            f"{path} is damaged ({error}): move it away, and give all your options again"
        ) from None


@dataclass
class _Parser:
    """Checks each value, since a teacher may have edited the file."""

    out: Path

    def settings(self, fields: dict[str, Any]) -> SavedSettings:
        _require_fields(fields, SavedSettings())
        return SavedSettings(
            self._options(fields["of_new_labs"]),
            {self._lab(lab): self._options(own) for lab, own in fields["of_labs"].items()},
            self._file(fields["roster"]),
            _checked(fields["roster_lms"], str),
            {self._lab(lab): _checked(title, str) for lab, title in fields["columns"].items()},
            self._file(fields["overrides"]),
            _checked(fields["needs_labs"], bool),
            {self._lab(lab): self._path(path) for lab, path in fields["lab_folders"].items()},
            {digest: self._download(own) for digest, own in fields["downloads"].items()},
            self._file(fields["rubric_of_last_new_lab"]),
        )

    def _options(self, fields: dict[str, Any]) -> LabOptions:
        _require_fields(fields, LabOptions())
        return LabOptions(
            self._file(fields["rubric"]),
            self._file(fields["map"]),
            None if fields["seed"] is None else _checked(fields["seed"], int),
            _words(fields["packages"]),
            parse_edition(fields["task_edition"]) if fields["task_edition"] else "",
            _checked(fields["simulate"], bool),
        )

    def _download(self, fields: dict[str, Any]) -> Download:
        roster = self._path(fields["roster"]) if fields["roster"] else None
        return Download(
            self._path(fields["path"]),
            tuple(map(self._lab, fields["labs"])),
            roster,
            self._file(fields["map"]),
            _words(fields["packages"]),
        )

    def _file(self, fields: dict[str, str] | None) -> SavedFile | None:
        if fields is None:
            return None
        return SavedFile(self._path(fields["path"]), self._path(fields["copy"]))

    def _path(self, text: str) -> Path:
        return Path(os.path.normpath(self.out.resolve() / text))

    def _lab(self, name: str) -> LabId:
        with tables.located(str(self.out / FILE)):
            return tables.parse_lab(name)


def _require_fields(fields: dict[str, Any], example: object) -> None:
    if wrong := fields.keys() ^ vars(example).keys():
        raise ValueError(f"missing or unknown: {', '.join(sorted(wrong))}")


def _checked(value: object, kind: type[_T]) -> _T:
    if not isinstance(value, kind):
        raise TypeError(f"expected {kind.__name__}, not {json.dumps(value)}")
    return value


def _words(value: object) -> tuple[str, ...]:
    return tuple(_checked(word, str) for word in _checked(value, list))


def _describe(options: LabOptions, out: Path) -> str:
    rubric = options.rubric
    parts = [f"--rubric {from_out(rubric.path, out)}" if rubric else "the built-in rubric"]
    if options.map:
        parts.append(f"--map {from_out(options.map.path, out)}")
    if options.seed is not None:
        parts.append(f"--seed {options.seed}")
    if options.packages:
        parts.append(f"--with {' '.join(options.packages)}")
    if options.task_edition:
        parts.append(f"--task-edition {options.task_edition}")
    if options.simulate:
        parts.append("--simulate")
    return ", ".join(parts)


def from_out(path: Path, out: Path) -> str:
    """Return an absolute path as OUT stores it."""
    try:
        return Path(os.path.relpath(path, out.resolve())).as_posix()
    except ValueError:  # On Windows, it is on another drive.
        return str(path)
