"""Read the rubric of each lab, and keep hidden checks hidden in a run that names no rubric."""

import contextlib
import functools
from collections import Counter
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.submissions import DEFAULT_RUBRIC, Unusable, rubrics
from labtools.grading.submissions.rubrics import Rubric
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.settings.rule import Choice
from labtools.semester.storage.copies import Copies, as_typed, reading
from labtools.semester.storage.record import Semester
from labtools.semester.storage.saved_settings import SavedFile, SavedSettings

_ADVICE = "give another --rubric, or --reset rubric for the built-in one"
_OR_LABS = ", or leave that lab out with --labs"


class LabRubrics:
    """A remembered rubric that cannot be used stops only a run whose download has that lab."""

    def __init__(self, copies: Copies, is_given: bool) -> None:
        self._copies = copies
        self._is_given = is_given
        self._load = functools.cache(rubrics.load_rubric)
        self.by_lab: dict[LabId, Rubric] = {}
        self.obstacles: dict[LabId, str] = {}
        self.hidden_again: Counter[LabId] = Counter()  # the checks that a lab's rubric would show
        self._typed: dict[Path, Rubric] = {}  # for this download
        self._edited: dict[LabId, Path] = {}  # the files that have other rows for a lab now

    def add(self, lab: LabId, choice: Choice, is_named: bool) -> None:
        """Read a lab's rubric. Without --labs, a rubric typed for the download may leave it out."""
        is_typed = "rubric" in choice.options.typed
        try:
            with reading("rubric", not self._is_given):
                path = self._version(lab, choice)
                # Another lab's rubric cannot be loaded, if that lab is a teacher's own.
                is_for_lab = self._is_given or path == DEFAULT_RUBRIC or rubrics.rows_of(path, lab)
                rubric = self._load(path) if is_for_lab else None
            if rubric and any(test.lab == lab for test in rubric.tests):
                self.by_lab[lab] = rubric
                if is_typed:
                    self._typed[path] = rubric
            elif is_named or not is_typed:
                lacks = f"the rubric {path} has no check of lab {label(lab)}"
                raise Unusable(f"{lacks}: {_ADVICE if is_named else _ADVICE + _OR_LABS}")
        except Unusable as error:
            if self._is_given:
                raise
            self.obstacles[lab] = str(error)
            self.by_lab[lab] = self._load(DEFAULT_RUBRIC)  # until it is known if the lab is due

    def read(self, version: SavedFile | None) -> Rubric:
        """Return a saved rubric, or the built-in one."""
        return self._load(self._copies.to_read(version) if version else DEFAULT_RUBRIC)

    def keep_hidden(
        self,
        lab: LabId,
        choice: Choice,
        semester: Semester,
        saved: SavedSettings,
        hand_ins: list[HandIn],
    ) -> None:
        """Hide the checks that were hidden elsewhere: nobody can take back what students read."""
        hidden = _hidden_in_reports(semester, hand_ins, lab)
        files = [choice.options.rubric, *(saved.rubrics if choice.is_new_lab else [])]
        for path in sorted({path for file in files if file for path in (file.copy, file.path)}):
            with contextlib.suppress(Unusable):  # It is gone, or half edited.
                hidden |= rubrics.hidden_in(path, lab)
        for test in self.by_lab[lab].tests:
            if test.lab == lab and test.visibility == "visible" and test.test in hidden:
                test.visibility = hidden[test.test]
                self.hidden_again[lab] += 1

    def left_out(self) -> str:
        """Return a line on the labs of the download's own rubric that this run leaves out."""
        lines = (rubrics.labs_left_out(one, list(self.by_lab)) for one in self._typed.values())
        return "; ".join(filter(None, lines))

    def remarks(self, due: list[LabId]) -> list[str]:
        """Return what the teacher should know about the rubrics of these labs."""
        lines = []
        for rubric in {self.by_lab[lab].path: self.by_lab[lab] for lab in due}.values():
            labs = [lab for lab in due if self.by_lab[lab] is rubric]
            tests = [test for test in rubric.tests if test.lab in labs]
            lines += [rubrics.ignored_fields(rubric), rubrics.lost_caps(rubric.path, tests)]
        for lab, path in self._edited.items():
            if lab in due:
                lines.append(
                    f"lab {label(lab)} is graded without your later edits of {path}; to apply "
                    "them, give it as --rubric"
                )
        return list(filter(None, lines))

    def _version(self, lab: LabId, choice: Choice) -> Path:
        """Return where to read a lab's rubric."""
        version = choice.options.rubric
        if not version:
            return DEFAULT_RUBRIC
        newest = self._copies.newest(version)
        if choice.is_new_lab:  # No mark has the version before the teacher's edits.
            version = choice.options.rubric = newest
        if newest != version and not rubrics.have_same_rows(lab, version.copy, newest.path):
            self._edited[lab] = as_typed(newest.path)
        return self._copies.to_read(version)


def _hidden_in_reports(semester: Semester, hand_ins: list[HandIn], lab: LabId) -> dict[str, str]:
    """Return what the reports on these submissions hide; if one is new, all reports on the lab."""
    own = [work for hand_in in hand_ins for _, work in hand_in.works if work.lab == lab]
    recorded = [work for work in own if work.basis or work.download]
    if len(recorded) < len(own):
        recorded += semester.last_graded(lab)
    tests = (test for work in recorded for test in work.tests)
    return {test.test: test.visibility for test in tests if test.visibility != "visible"}
