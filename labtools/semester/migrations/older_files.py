"""Read the files of overrides that an OUT of a format up to 15 knows of."""

import filecmp
import json
from collections.abc import Iterator
from pathlib import Path

from labtools.grading.submissions import Unusable, tables
from labtools.semester.overrides import files, matching
from labtools.semester.overrides.files import Row
from labtools.semester.overrides.naming import Names
from labtools.semester.storage import saved_settings
from labtools.semester.storage.copies import as_typed
from labtools.semester.storage.formats.steps import Stored
from labtools.semester.storage.record import Semester


class OlderFiles:
    """It raises Unusable for a mistake in a file that the older grader would have read too.

    Args:
        given: as --overrides in this run, which grades `subs`.
    """

    def __init__(self, semester: Semester, names: Names, subs: Path, given: list[Path]) -> None:
        self._semester = semester
        self._names = names
        path = semester.out / saved_settings.FILE
        self._settings: Stored = json.loads(tables.read_text(path)) if path.exists() else {}
        self.own = self.path_of("")
        self.rows: dict[Path, list[Row]] = {}  # that fit the class
        self.unfit_rows: list[Row] = []
        self.unusable: set[Path] = set()  # No later run can read these files.

        last = self._settings.get("overrides")
        remembered = [self.path_of(last["path"])] if last else []
        usual = [self.own, *self._edited_file_of(subs), *remembered]
        # The older grader would have read these in this run.
        self.read_again = [path.resolve() for path in given or usual if path.exists()]
        known = [self.own, *self._recorded(), *remembered, *self.read_again]
        # If that file is gone, only its copy has the rows for late work.
        self.stand_in = None
        if last and not remembered[0].exists():
            self.stand_in = self.path_of(last["copy"])
            known.append(self.stand_in)
            self.unusable.add(self.stand_in)
        for path in filter(Path.is_file, dict.fromkeys(known)):
            self._read(path)

    def path_of(self, file: str) -> Path:
        """Return the file that a record or the settings name."""
        return (self._semester.out / (file or saved_settings.OVERRIDES)).resolve()

    def _recorded(self) -> list[Path]:
        recorded = (work.older_rows for account in self._semester for work in account.works)
        names = {file for rows in filter(None, recorded) for file, _ in rows.in_force}
        return sorted(self.path_of(name) for name in names if name is not None)

    def _edited_file_of(self, subs: Path) -> Iterator[Path]:
        """Yield the file that a download was last given, if that has changed since."""
        for download in self._settings.get("downloads", {}).values():
            file = download.get("overrides")
            if file and self.path_of(download.get("path") or "") == subs.resolve():
                path = self.path_of(file["path"])
                copy = self.path_of(file["copy"])
                if path.exists() and copy.exists() and not filecmp.cmp(path, copy, shallow=False):
                    yield path

    def _read(self, path: Path) -> None:
        """Read what is of use in a file. One of an earlier week may no longer fit the class."""
        self.rows[path] = []
        try:
            rows = list(files.read(as_typed(path)))
        except Unusable as error:
            self._give_up(path, error)
            return
        for row in rows:
            try:
                matching.match(self._semester, [row], self._names)
                self.rows[path].append(row)
            except Unusable as error:
                self._give_up(path, error)
                self.unfit_rows.append(row)

    def _give_up(self, path: Path, error: Unusable) -> None:
        if path in self.read_again:
            raise error
        self.unusable.add(path)
