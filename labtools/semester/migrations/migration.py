"""The parts of a migration that need more than the file that they change."""

from collections.abc import Callable

from labtools.catalog import slug
from labtools.grading import reports
from labtools.semester.migrations import (
    code_pages,
    exports,
    results_files,
    saved_options,
    set_aside,
)
from labtools.semester.storage import saved_settings
from labtools.semester.storage.exported import Exported
from labtools.semester.storage.record import FORMAT, Semester
from labtools.semester.storage.saved_settings import SavedSettings


class Migration:
    """Make it as soon as the semester is open, and `complete` that before a run reads it."""

    def __init__(self, semester: Semester) -> None:
        self._semester = semester
        self._stored = saved_settings.read(semester.out)
        self._unrecorded: dict[str, int] = {}  # the folders of formats 1 and 2
        self._exported = Exported(semester)
        self.notices: list[str] = []
        self.has_settings = bool(self._stored)
        self.has_older_rows = False  # Only the record tells which rows of the overrides count.
        self.lacks_class_list = not self._stored and saved_options.had_class_list(semester)
        if not self._stored or self._stored.format < FORMAT:
            code_pages.convert_copies(semester)

    def complete(self, built_in: saved_options.BuiltIn) -> SavedSettings:
        """Enter the marks that OUT has outside of its record; return the options of all marks."""
        self.notices += set_aside.take_back(self._semester)
        self._unrecorded = results_files.adopt(self._semester)
        exports.carry_over(self._semester, self._exported)
        if self._stored:
            self.has_older_rows = self._stored.format <= 15
        else:
            works = (work for account in self._semester for work in account.works)
            self.has_older_rows = any(work.older_rows for work in works)
        return saved_options.completed(self._stored, self._semester, built_in)

    def keep_reports(self, say: Callable[[str], None]) -> None:
        """Copy the reports of formats 1 and 2 before the run replaces them, and say where to."""
        if self._unrecorded:
            place = results_files.keep_older(self._semester.out, self._unrecorded)
            count = reports.submissions(len(self._unrecorded))
            say(f"an older grader's results of {count} are kept in {place}")

    def finish(self) -> None:
        """Call it once the run has saved the settings, and before it saves the record."""
        if self._semester.has_older_records:
            self._exported.save()
            self._remove_unused_files()
        exports.carry_over_undone(self._semester)

    def _remove_unused_files(self) -> None:
        out = self._semester.out
        self._semester.journal.remove(out / saved_options.COLUMNS)
        for lab in self._semester.labs:  # These have unscaled marks, which Canvas must not get.
            self._semester.journal.remove(out / "gradebooks" / f"{slug(lab)}.csv")
