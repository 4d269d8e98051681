"""OUT/settings.json: the options of earlier runs, which hold until a run gives others.

Its paths are relative to OUT, so that a course's folder can be moved as a whole.
"""

import json
import os
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, TypeVar

from labtools.catalog import LabId, label
from labtools.grading.common.editions import parse_edition
from labtools.grading.reports.marks import labs_in_order
from labtools.grading.submissions import Unusable, tables
from labtools.grading.term.migrations import settings as migration
from labtools.grading.term.record import FORMAT

FILE = "settings.json"
_T = TypeVar("_T")


@dataclass(frozen=True)
class SavedFile:
    """A teacher's file, and the copy that OUT has of it. For a pipe, both are the copy."""

    path: Path
    copy: Path

    @property
    def to_read(self) -> Path:
        """The file, or its copy if it is gone."""
        return self.path if self.path.exists() else self.copy

    @property
    def checksum(self) -> str:
        """That of its content, after which the copy's folder is named."""
        return self.copy.parent.name


@dataclass(frozen=True)
class LabOptions:
    """The options that decide the marks and reports of a lab."""

    rubric: SavedFile | None = None
    map: SavedFile | None = None
    seed: int | None = None
    packages: tuple[str, ...] = ()
    task_edition: str = ""
    simulate: bool = False


@dataclass
class Download:
    """How a download was last graded."""

    path: Path
    labs: tuple[LabId, ...]  # empty if --labs did not name them
    of_labs: dict[LabId, LabOptions]
    roster: SavedFile | None
    overrides: SavedFile | None = None
    guesses: dict[str, str] = field(default_factory=dict)  # the reason, by the option in doubt
    dropped: tuple[str, ...] = ()  # the options that it goes without, until those are given
    # By lab and option, the digest of the download from which it has that; see inheritance.py.
    follows: dict[LabId, dict[str, str]] = field(default_factory=dict)
    includes: tuple[str, ...] = ()  # the digests of the downloads whose submissions it mostly has

    def options_used(self, lab: LabId) -> LabOptions:
        options = vars(self.of_labs[lab])
        return LabOptions(**{name: options[name] for name in options if name not in self.dropped})


@dataclass
class SavedSettings:
    """All that OUT remembers of the command lines."""

    of_new_labs: LabOptions = LabOptions()  # the value that was last given for each option
    of_labs: dict[LabId, LabOptions] = field(default_factory=dict)  # for their new downloads
    roster: SavedFile | None = None
    columns: dict[LabId, str] = field(default_factory=dict)
    overrides: SavedFile | None = None  # unless that is OUT/overrides.csv
    needs_labs: bool = False  # A run has named its labs, so a new download needs --labs too.
    lab_folders: dict[LabId, Path] = field(default_factory=dict)  # of a teacher's own labs
    downloads: dict[str, Download] = field(default_factory=dict)  # by the digest of their content
    rubric_of_last_new_lab: SavedFile | None = None
    rubric_dates: dict[str, int] = field(default_factory=dict)  # of the teacher's file, by checksum
    no_sandbox: bool = False  # The teacher trusts the programs where no sandbox works.
    format: int = FORMAT  # in which they were read

    @property
    def named_labs(self) -> dict[str, tuple[LabId, ...]]:
        """The labs that --labs has named for each download, or for its latest version."""
        named = {}
        for digest, download in self.downloads.items():
            for version in *download.includes, digest:
                named[version] = download.labs
        return named

    def renew(self, table: SavedFile) -> None:
        """Give every entry of a roster, map or overrides file this newer copy."""

        def newest(file: SavedFile | None) -> SavedFile | None:
            return table if file and file.path == table.path else file

        self.of_new_labs = replace(self.of_new_labs, map=newest(self.of_new_labs.map))
        owners: list[SavedSettings | Download] = [self, *self.downloads.values()]
        for owner in owners:
            owner.roster = newest(owner.roster)
            owner.overrides = newest(owner.overrides)
            for lab, options in owner.of_labs.items():
                owner.of_labs[lab] = replace(options, map=newest(options.map))

    def as_text(self, out: Path) -> str:
        """Return the content of the file."""

        def as_plain_data(value: object) -> object:
            if isinstance(value, Download):
                labs = list(map(label, value.labs))
                by_lab = {name: _by_label(getattr(value, name)) for name in ("of_labs", "follows")}
                return vars(value) | {"labs": labs} | by_lab
            return from_out(value, out) if isinstance(value, Path) else vars(value)

        fields = vars(self) | {"format": FORMAT}
        for name in "of_labs", "columns", "lab_folders":
            fields[name] = _by_label(getattr(self, name))
        return json.dumps(fields, default=as_plain_data, indent=2, ensure_ascii=False) + "\n"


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
        return _Parser(out).settings(fields)
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise Unusable(
            f"{path} is damaged ({error}): correct it, or move it away and give all your options "
            "again"
        ) from None


@dataclass
class _Parser:
    """Checks each value, since a teacher may have edited the file."""

    out: Path

    def settings(self, fields: dict[str, Any]) -> SavedSettings:
        values = _object(
            fields,
            of_new_labs=self._options,
            of_labs=self._by_lab(self._options),
            roster=self._file,
            columns=self._by_lab(_text),
            overrides=self._file,
            needs_labs=_flag,
            lab_folders=self._by_lab(self._path),
            downloads=lambda value: _each(value, self._download),
            rubric_of_last_new_lab=self._file,
            rubric_dates=lambda value: _each(value, lambda date: _checked(date, int)),
            no_sandbox=_flag,
            format=int,
        )
        _require_sources(values["downloads"])
        return SavedSettings(**values)

    def _options(self, fields: object) -> LabOptions:
        values = _object(
            fields,
            rubric=self._file,
            map=self._file,
            seed=lambda value: None if value is None else _checked(value, int),
            packages=_words,
            task_edition=lambda value: parse_edition(_text(value)) if value else "",
            simulate=_flag,
        )
        return LabOptions(**values)

    def _download(self, fields: object) -> Download:
        values = _object(
            fields,
            path=self._path,
            labs=lambda value: tuple(map(self._lab, _words(value))),
            of_labs=self._by_lab(self._options),
            roster=self._file,
            overrides=self._file,
            dropped=_option_names,
            guesses=_reasons,
            follows=self._by_lab(_sources),
            includes=_words,
        )
        return Download(**values)

    def _file(self, fields: object) -> SavedFile | None:
        if fields is None:
            return None
        return SavedFile(**_object(fields, path=self._path, copy=self._path))

    def _by_lab(self, parse: Callable[[Any], _T]) -> Callable[[object], dict[LabId, _T]]:
        return lambda fields: {self._lab(lab): own for lab, own in _each(fields, parse).items()}

    def _path(self, value: object) -> Path:
        return Path(os.path.normpath(self.out.resolve() / _text(value)))

    def _lab(self, name: str) -> LabId:
        with tables.located(str(self.out / FILE)):
            return tables.parse_lab(name)


def _object(fields: object, /, **parsers: Callable[[Any], Any]) -> dict[str, Any]:
    """Parse a JSON object with just these fields. An error names the field that has it."""
    if not isinstance(fields, dict):
        raise TypeError(f"expected an object with {', '.join(parsers)}, not {json.dumps(fields)}")
    if wrong := fields.keys() ^ parsers.keys():
        raise ValueError(f"missing or unknown: {', '.join(sorted(wrong))}")
    values = {}
    for name, parse in parsers.items():
        try:
            values[name] = parse(fields[name])
        except (ValueError, TypeError) as error:
            raise ValueError(f"{name}: {error}") from None
    return values


def _each(fields: object, parse: Callable[[Any], _T]) -> dict[str, _T]:
    return _object(fields, **dict.fromkeys(_checked(fields, dict), parse))


def _checked(value: object, kind: type[_T]) -> _T:
    if not isinstance(value, kind):
        raise TypeError(f"expected {kind.__name__}, not {json.dumps(value)}")
    return value


def _text(value: object) -> str:
    return _checked(value, str)


def _flag(value: object) -> bool:
    return _checked(value, bool)


def _words(value: object) -> tuple[str, ...]:
    return tuple(map(_text, _checked(value, list)))


def _option_names(value: object) -> tuple[str, ...]:
    names = _words(value)
    if unknown := set(names) - {"labs", "roster", "overrides", *vars(LabOptions())}:
        raise ValueError(f"unknown: {', '.join(sorted(unknown))}")
    return names


def _reasons(value: object) -> dict[str, str]:
    by_option = _each(value, _text)
    _option_names(list(by_option))
    return by_option


def _sources(value: object) -> dict[str, str]:
    by_option = _each(value, _text)
    if unknown := by_option.keys() - vars(LabOptions()).keys():
        raise ValueError(f"unknown: {', '.join(sorted(unknown))}")
    return by_option


def _require_sources(downloads: dict[str, Download]) -> None:
    """Raise ValueError unless each option that a download follows leads to one that has it."""
    for start, download in downloads.items():
        for lab, sources in download.follows.items():
            for name, digest in sources.items():
                visited = {start}
                while digest:
                    source = downloads.get(digest)
                    if not source or lab not in source.of_labs or digest in visited:
                        raise ValueError(f"downloads: {start}: follows: {digest} has no own {name}")
                    visited.add(digest)
                    digest = source.follows.get(lab, {}).get(name, "")


def _by_label(by_lab: dict[LabId, _T]) -> dict[str, _T]:
    return {label(lab): by_lab[lab] for lab in labs_in_order(by_lab)}


def from_out(path: Path, out: Path) -> str:
    """Return an absolute path as OUT stores it."""
    try:
        return Path(os.path.relpath(path, out.resolve())).as_posix()
    except ValueError:  # On Windows, it is on another drive.
        return str(path)
