"""Which options earlier runs have left for a download, and what this run leaves for later ones.

A download that was graded before keeps the options that were typed for it, and follows the download
from which it has each of the others. A new one gets those of its labs, and a new lab those that
were given last.
"""

from dataclasses import replace
from typing import Any

from labtools.catalog import PACKAGE, LabId
from labtools.grading.commands.request import as_typed
from labtools.grading.commands.survey import Survey
from labtools.grading.loader import known
from labtools.grading.submissions import Unusable, rubrics
from labtools.grading.term import inheritance, unsaved_options
from labtools.grading.term.class_lists import read_class_list
from labtools.grading.term.copies import Copies
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import Term
from labtools.grading.term.saved_settings import Download, LabOptions, SavedFile, SavedSettings


class EarlierRuns:
    """The saved settings, as one download sees them."""

    def __init__(self, term: Term, saved: SavedSettings, survey: Survey, copies: Copies) -> None:
        self.term = term
        self.saved = saved
        self._survey = survey
        self._copies = copies
        self._known_as = survey.digest  # or else the digest of the download that it has grown from
        self.is_repeat = bool(self.download)  # with the very same files
        self._not_followed: set[str] = set()

    @property
    def download(self) -> Download | None:
        """The download, if it was graded before."""
        return self.saved.downloads.get(self._known_as)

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
            candidates = [digest for digest in origins if digest in fitting]
            if not candidates:
                return
            # With whole repositories, a later week has taken over the labs that are unchanged.
            path = self._survey.subs.resolve()
            here = [digest for digest in fitting if downloads[digest].path == path]
            known_here = [digest for digest in candidates if digest in here]
            self._known_as = (known_here or here[-1:] or candidates)[0]

    def has_own_options(self, lab: LabId) -> bool:
        return self.download is not None and lab in self.download.of_labs

    def value(self, name: str, lab: LabId) -> Any:
        """Return one of the LabOptions that the download gets for a lab."""
        saved = self.saved
        download = self.download
        if not download or lab not in download.of_labs:
            options = saved.of_labs.get(lab)
            options = options or unsaved_options.options_of(self.term, lab, saved.of_new_labs)
        elif name in self._not_followed:
            options = download.of_labs[lab]
        else:
            options = inheritance.next_options(saved, download, lab)
        return self._value_in(options, name, lab)

    def keep_if_split(self, name: str, labs: list[LabId]) -> bool:
        """Keep an option of the last run if following would give these labs different values.

        Return whether that is so. One run has only one value of each option.
        """
        if not self.download or not all(map(self.has_own_options, labs)):
            return False
        last = {self._value_in(self.download.of_labs[lab], name, lab) for lab in labs}
        if len(last) == 1 and len({self.value(name, lab) for lab in labs}) > 1:
            self._not_followed.add(name)
        return name in self._not_followed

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
        self, download: Download, options: LabOptions, given: dict[str, Any], hand_ins: list[HandIn]
    ) -> None:
        """Save how this run grades a download's submissions, and pass on the options `given`."""
        saved = self.saved
        due = list(download.of_labs)
        download = self._enter(download, given, hand_ins)
        self._pass_on(download, due, options, given)
        if options.rubric and (date := self._copies.dates.get(options.rubric.checksum)):
            saved.rubric_dates.setdefault(options.rubric.checksum, date)
        for work in (work for hand_in in hand_ins for _, work in hand_in.works):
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

    def _enter(self, download: Download, given: dict[str, Any], hand_ins: list[HandIn]) -> Download:
        """Save a download with the labs of its earlier runs, and with what it follows."""
        saved = self.saved
        digest = self._survey.digest
        due = list(download.of_labs)
        includes = inheritance.earlier_versions(saved, self.term, hand_ins)
        if self.download:
            download = replace(download, of_labs=self.download.of_labs | download.of_labs)
            includes.update(self.download.includes if self.is_repeat else ())
        download.includes = tuple(sorted(includes - {digest}))
        for lab in download.of_labs:
            sources = self._sources(lab)
            if lab in due:
                sources = {name: source for name, source in sources.items() if name not in given}
            if sources:
                download.follows[lab] = sources
        saved.downloads[digest] = download
        for lab in due:
            inheritance.take_followers(saved, digest, lab)
        return download

    def _sources(self, lab: LabId) -> dict[str, str]:
        """Return the download from which this one has each option of a lab."""
        saved = self.saved
        if self.download and self.has_own_options(lab):
            if self.is_repeat:
                return self.download.follows.get(lab, {})
            return dict.fromkeys(vars(LabOptions()), self._known_as)
        if lab not in saved.of_labs:
            return {}
        return inheritance.sources(saved, self.term, lab, saved.of_labs[lab], list(saved.downloads))

    def _pass_on(
        self, download: Download, due: list[LabId], options: LabOptions, given: dict[str, Any]
    ) -> None:
        """Set the options of later downloads. One that this run has dropped stays in force."""
        saved = self.saved
        chosen = {name: value for name, value in vars(options).items() if name in given}
        if given.get("rubric") and self._copies.has(given["rubric"]):
            del chosen["rubric"]  # That means "as before", and new labs follow the teacher's file.
        saved.of_new_labs = replace(saved.of_new_labs, **chosen)
        if set(due) - saved.of_labs.keys() and "rubric" not in download.dropped:
            saved.rubric_of_last_new_lab = options.rubric
        for lab in due:
            before = vars(saved.of_labs.get(lab, options))
            kept = {name: value for name, value in before.items() if name in download.dropped}
            saved.of_labs[lab] = replace(inheritance.next_options(saved, download, lab), **kept)
        if "roster" in given:
            saved.roster = download.roster
        if "overrides" in given:
            saved.overrides = download.overrides

    def _value_in(self, options: LabOptions, name: str, lab: LabId) -> Any:
        rubric = options.rubric
        if name == "rubric" and rubric and rubrics.have_same_rows(lab, rubric.copy, rubric.path):
            return self._today(rubric)  # An edit for another lab makes no other rubric.
        return getattr(options, name)

    def _today(self, file: SavedFile) -> SavedFile:
        today = self._copies.entry(file.path)
        return file if today.checksum == file.checksum else today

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
