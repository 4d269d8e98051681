"""Which files of overrides a run reads, and how their rows get into the record.

These are OUT/overrides.csv, and every file that was ever given as --overrides.
"""

from pathlib import Path

from labtools.common.words import listed, some
from labtools.grading import reports
from labtools.grading.marks import WHOLE_LAB, Override, possible_points
from labtools.grading.submissions import Unusable
from labtools.semester.commands.batch import say
from labtools.semester.migrations import override_files
from labtools.semester.migrations.migration import Migration
from labtools.semester.overrides import applying, files, matching, naming
from labtools.semester.overrides.advice import Advice
from labtools.semester.overrides.applying import Rubrics
from labtools.semester.overrides.files import Row
from labtools.semester.settings.resolver import Settings
from labtools.semester.storage.copies import Copies, as_typed
from labtools.semester.storage.record import Run, Semester
from labtools.semester.storage.saved_settings import OVERRIDES, SavedSettings


class Decisions:
    """Make it once the download is entered. Then call `apply`, `save` and `advice`."""

    def __init__(
        self, semester: Semester, settings: Settings, saved: SavedSettings, migration: Migration
    ) -> None:
        self._semester = semester
        self._settings = settings
        self._saved = saved
        self._migration = migration
        self._own_file = semester.out / OVERRIDES
        roster = settings.class_list
        self._names = naming.of_semester(semester, roster.groups if roster else ())
        self._plan: override_files.Plan | None = None
        given = settings.given.get("overrides") or []
        for path in given:
            if not path.is_file():
                raise Unusable(f"{path} is not a file, and each later run must read it again")
        if migration.has_older_rows:
            self._plan = override_files.plan(semester, self._names, settings.subs, given)
            self._remember(self._plan.kept)
            self._rows = self._plan.rows
        else:
            self._remember([*saved.overrides, *given])
            self._forget_missing_files()
            self._rows = self._read()
        for account in semester:
            for work in account.works:
                work.older_rows = None

    def apply(self, rubrics: Rubrics, run: Run) -> None:
        """Give each mark its override; raise Unusable for a mistake."""
        self._require_known_files()
        if self._plan and self._plan.new_content and _changes_points_under_rows(rubrics):
            raise Unusable(
                f"this run would upgrade {self._semester.out}, and also change the possible points "
                "under your overrides. First grade with the rubric that you had, and then again"
            )
        matches = applying.apply(self._semester, self._rows, self._names, rubrics)
        if not (self._plan and self._plan.new_content):
            run.notices += applying.waiting(matches)

    def save(self, copies: Copies, run: Run) -> None:
        """Write OUT/overrides.csv if it is missing, or if an upgrade moves rows into it."""
        plan = self._plan
        if plan and (text := self._carry_out(plan, copies)):
            say(text)  # A run that continues this one could not tell it.
            run.warnings.append(text)
            self._rows = self._read()
        if not self._own_file.exists():  # The journal must not take the teacher's file back.
            reports.write(self._own_file, files.as_text([]), durable=True)

    def advice(self) -> Advice:
        """Return how to paste rows. They go into the file that the teacher has given last."""
        matches = matching.match(self._semester, self._rows, self._names)
        return Advice(matches, self._names, self._paths()[-1])

    def _remember(self, paths: list[Path]) -> None:
        resolved = dict.fromkeys(path.resolve() for path in paths)
        self._saved.overrides = [path for path in resolved if path != self._own_file.resolve()]

    def _paths(self) -> list[Path]:
        return [self._own_file, *map(as_typed, self._saved.overrides)]

    def _read(self) -> list[Row]:
        return [row for path in self._paths() if path.exists() for row in files.read(path)]

    def _forget_missing_files(self) -> None:
        """Raise Unusable if a file is missing, unless the teacher has asked to go without it."""
        expected = self._paths() if self._migration.has_settings else self._paths()[1:]
        missing = [str(path) for path in expected if not path.exists()]
        if missing and not self._settings.resets_overrides:
            raise Unusable(
                f"your overrides in {listed(missing)} are missing. Put them back. Or, to grade "
                "without those rows from now on, add --reset overrides; if a file has moved, also "
                "give it as --overrides"
            )
        self._remember([path for path in self._saved.overrides if path.exists()])

    def _require_known_files(self) -> None:
        """Raise Unusable if the settings are lost, and with them the names of some files."""
        if self._migration.has_settings or self._plan or self._settings.resets_overrides:
            return
        matches = matching.match(self._semester, self._rows, self._names)
        names = []
        for account in self._semester:
            labs = {work.lab for work in account.works if work.override != Override()}
            if any((account, lab) not in matches for lab in labs):
                names.append(account.name)
        if names:
            raise Unusable(
                f"earlier runs had overrides for {some(names)}, but {self._semester.out} has not "
                "saved their files: give --overrides FILE for each, or --reset overrides"
            )

    def _carry_out(self, plan: override_files.Plan, copies: Copies) -> str:
        """Upgrade the files; return what the teacher must know, if anything."""
        sentences = [self._replace_own_file(plan.new_content, copies)] if plan.new_content else []
        if forgotten := [str(as_typed(path)) for path in plan.forgotten]:
            sentences.append(
                f"No run reads {listed(forgotten)} any more, so leave out that --overrides"
            )
        if plan.left_out:
            rows = (files.in_brief(row, row.cells) for row in plan.left_out)
            sentences.append(f"These rows did not count, and are left out: {'; '.join(rows)}")
        return ". ".join(sentences)

    def _replace_own_file(self, content: str, copies: Copies) -> str:
        """Keep a backup, and write the rows in force; return a sentence on that."""
        journal = self._semester.journal
        text = (
            "By today's rules, your files of overrides would not give the recorded marks. So the "
            f"rows that count are now in {self._own_file}"
        )
        # An interrupted run may have written it already.
        is_written = reports.has_content(self._own_file, reports.encoded(content))
        if self._own_file.exists() and not is_written:
            backup = copies.entry(self._own_file)
            copies.save(backup, journal)
            text += f", and that file's earlier content is in {as_typed(backup.copy)}"
        journal.store(self._own_file, content)
        return text


def _changes_points_under_rows(rubrics: Rubrics) -> bool:
    for work, (before, now) in rubrics.changes.items():
        subjects = [*work.override.points, *([WHOLE_LAB] if work.override.adjust else [])]
        if any(possible_points(before, name) != possible_points(now, name) for name in subjects):
            return True
    return False
