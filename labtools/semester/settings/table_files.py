"""Read the roster and the maps: with the teacher's edits, or else from a copy."""

import shutil
from pathlib import Path
from typing import Any

from labtools.catalog import LabId
from labtools.grading import reports
from labtools.semester.inputs.class_lists import ClassList, read_class_list
from labtools.semester.removal import MissingStudents
from labtools.semester.storage.copies import Copies
from labtools.semester.storage.record import Semester
from labtools.semester.storage.saved_settings import Download, LabOptions, SavedFile, SavedSettings


class TableFiles:
    """It enters the files that a run is given into the settings, which that run may then save."""

    def __init__(
        self,
        semester: Semester,
        saved: SavedSettings,
        download: Download,
        copies: Copies,
        missing: MissingStudents,
    ) -> None:
        self._semester = semester
        self._saved = saved
        self._download = download
        self._copies = copies
        self._missing = missing
        self.opened: dict[SavedFile, Path] = {}  # where this run reads each

    def roster(self, given: dict[str, Any]) -> ClassList | None:
        """Return the roster of this run. That of an LMS belongs to its download alone."""
        file = given["roster"] if "roster" in given else self._remembered_roster()
        self._download.roster = file
        roster = read_class_list(self._open(file)) if file else None
        last = self._saved.class_list
        is_last = "roster" in given or (file and last and file.path == last.path)
        if is_last and not (roster and roster.lms):
            self._saved.class_list = file
        return roster

    def maps(self, by_lab: dict[LabId, LabOptions]) -> dict[LabId, Path]:
        """Return where to read the map of each lab that has one."""
        maps = {}
        for lab, options in by_lab.items():
            if options.map:
                options.map = self._copies.newest(options.map)
                maps[lab] = self._open(options.map)
        return maps

    def _open(self, file: SavedFile) -> Path:
        if file not in self.opened:
            self.opened[file] = self._without_missing(self._copies.to_read(file))
        return self.opened[file]

    def _without_missing(self, table: Path) -> Path:
        """Return where to read a table. The teacher cannot take a removed student out of a copy."""
        text = self._missing.left_out_of(table) if self._copies.has(table) else None
        if text is None:
            return table
        shortened = self._copies.spool(table.name, reports.encoded(text))
        shutil.copystat(table, shortened)  # A roster's date is that of its download.
        return shortened

    def _remembered_roster(self) -> SavedFile | None:
        """Return the download's worksheet, or the last class list, or the one that it had."""
        own = self._download.roster
        last = self._saved.class_list
        if own and own != last:
            newest = self._copies.newest(own)
            before = read_class_list(own.copy) if own.copy.exists() else self._read(newest)
            if before.lms:
                # The file may be next week's worksheet now, in which all students have other ids.
                return newest if _ids(before) & _ids(self._read(newest)) else own
            if last and last.path != own.path and self._lacks_a_student(last):
                return newest
        return last and self._copies.newest(last)

    def _lacks_a_student(self, class_list: SavedFile) -> bool:
        """Tell whether a list lacks a student of this download, as that of a resit does."""
        listed = {line.student.name for line in self._read(self._copies.newest(class_list)).lines}
        unlisted = (account for account in self._semester if account.student.name not in listed)
        keys = {work.download for account in unlisted for work in account.current.values()}
        return any(self._saved.downloads.get(key) is self._download for key in keys)

    def _read(self, roster: SavedFile) -> ClassList:
        return read_class_list(self._copies.to_read(roster))


def _ids(roster: ClassList) -> set[str]:
    return {line.student.id for line in roster.lines}
