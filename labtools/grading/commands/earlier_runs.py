"""Which options earlier runs have left for a download, and what this run leaves for later ones.

A download that was graded before has its own options. A new one gets those of its labs, and a new
lab those that were given last.
"""

from dataclasses import replace
from pathlib import Path
from typing import Any

from labtools.catalog import PACKAGE, LabId
from labtools.grading.commands import older_out
from labtools.grading.commands.request import as_typed
from labtools.grading.commands.survey import Survey
from labtools.grading.loader import known
from labtools.grading.submissions import Unusable, rubrics
from labtools.grading.term import saved_settings
from labtools.grading.term.class_lists import read_class_list
from labtools.grading.term.copies import Copies, have_same_content
from labtools.grading.term.record import Term, Work
from labtools.grading.term.saved_settings import Download, LabOptions, SavedFile


class EarlierRuns:
    """The saved settings, as one download sees them."""

    def __init__(self, term: Term, survey: Survey, copies: Copies) -> None:
        self.term = term
        self._survey = survey
        self._copies = copies
        stored = saved_settings.read(term.out)
        self.has_saved_settings = bool(stored)
        self.saved = stored or older_out.first_settings(term)
        if self.saved.format == saved_settings.FIRST_FORMAT:
            older_out.complete_downloads(self.saved, term)
        self.download = self.saved.downloads.get(survey.digest)  # if it was graded before
        self.is_repeat = bool(self.download)  # with the very same files

    def labs_held(self, wanted: list[LabId]) -> list[LabId]:
        """Return the labs whose options matter: those of `wanted` that the download has."""
        if len(wanted) == 1 or not self.term.labs:
            return wanted
        return self._survey.labs_among(wanted) or wanted

    def recognise(self, labs: list[LabId]) -> None:
        """Know a download for these labs also after a late student has been added to it."""
        downloads = self.saved.downloads
        fitting = [digest for digest in downloads if downloads[digest].of_labs.keys() >= set(labs)]
        if fitting and not self.download:
            origins = self._survey.origins(self.term, labs)
            candidates = [downloads[digest] for digest in origins if digest in fitting]
            if not candidates:
                return
            # With whole repositories, a later week has taken over the labs that are unchanged.
            path = self._survey.subs.resolve()
            here = [downloads[digest] for digest in fitting if downloads[digest].path == path]
            known_here = [download for download in candidates if download in here]
            self.download = (known_here or here[-1:] or candidates)[0]

    def has_own_options(self, lab: LabId) -> bool:
        return self.download is not None and lab in self.download.of_labs

    def value(self, name: str, lab: LabId) -> Any:
        """Return one of the LabOptions that the download gets for a lab."""
        own = self.download.of_labs if self.download else {}
        options = own.get(lab) or self.saved.of_labs.get(lab)
        options = options or older_out.options_of(self.term, lab, self.saved.of_new_labs)
        rubric = options.rubric
        if name == "rubric" and rubric and rubrics.have_same_rows(lab, rubric.copy, rubric.path):
            return self._today(rubric)  # An edit for another lab makes no other rubric.
        return getattr(options, name)

    def roster(self) -> SavedFile | None:
        """Return the download's own roster, unless a later class list has its students."""
        last = self.saved.roster
        if self.download and not (last and self._lists_all(last, self.download)):
            return self.download.roster
        return last

    def overrides(self) -> list[SavedFile]:
        """Return the download's own file if that has been edited, and the last file."""
        last = self.saved.overrides
        own = self.download.overrides if self.download else None
        files = [own] if own and own != last and self.is_edited(own) else []
        return [*files, last] if last else files

    def is_edited(self, file: SavedFile) -> bool:
        return file.path.exists() and self._today(file) != file

    def remember(
        self, download: Download, options: LabOptions, given: dict[str, Any], works: list[Work]
    ) -> None:
        """Save how this run grades a download's submissions, and pass on the options `given`."""
        saved = self.saved
        self._pass_on(download, options, given)
        if self.download:
            download = replace(download, of_labs=self.download.of_labs | download.of_labs)
        saved.downloads[self._survey.digest] = download
        for work in works:
            before = saved.downloads.get(work.download)
            # A late student in the class's download must not change every record.
            is_alike = before and before.of_labs.get(work.lab) == download.of_labs[work.lab]
            if not (before and is_alike and before.dropped == download.dropped):
                work.download = self._survey.digest
        if "labs" in given:
            saved.needs_labs = bool(download.labs)
        for lab in download.labs:
            folder = known.get(lab).folder
            if folder and not folder.is_relative_to(PACKAGE):
                saved.lab_folders[lab] = folder

    def _pass_on(self, download: Download, options: LabOptions, given: dict[str, Any]) -> None:
        """Set the options of later downloads. One that this run has dropped stays in force."""
        saved = self.saved
        chosen = {name: value for name, value in vars(options).items() if name in given}
        if self._is_saved_copy(given.get("rubric")):
            del chosen["rubric"]  # That means "as before", and new labs follow the teacher's file.
        saved.of_new_labs = replace(saved.of_new_labs, **chosen)
        if download.of_labs.keys() - saved.of_labs.keys() and "rubric" not in download.dropped:
            saved.rubric_of_last_new_lab = options.rubric
        for lab in download.of_labs:
            before = vars(saved.of_labs.get(lab, options))
            kept = {name: value for name, value in before.items() if name in download.dropped}
            saved.of_labs[lab] = replace(options, **kept)
        if "roster" in given:
            saved.roster = download.roster
        if "overrides" in given:
            saved.overrides = download.overrides

    def _is_saved_copy(self, rubric: Path | None) -> bool:
        return rubric is not None and rubric.resolve().is_relative_to(self._copies.folder.resolve())

    def _today(self, file: SavedFile) -> SavedFile:
        today = self._copies.entry(file.path)
        return file if have_same_content(today, file) else today

    def _lists_all(self, roster: SavedFile, download: Download) -> bool:
        """Tell whether a roster is a class list with all who have handed in a download's labs."""
        try:
            class_list = read_class_list(roster.to_read)
        except Unusable:
            return False
        listed = {line.student.name for line in class_list.lines}
        unlisted = (account for account in self.term if account.student.name not in listed)
        labs_of_unlisted = {work.lab for account in unlisted for work in account.works}
        return not class_list.lms and labs_of_unlisted.isdisjoint(download.of_labs)


def as_choice(name: str, value: object) -> object:
    """Return a saved value as `Request.command` takes it."""
    if isinstance(value, SavedFile):
        return as_typed(value.to_read)
    if value == getattr(LabOptions(), name, None):
        return None
    return list(value) if isinstance(value, tuple) else value
