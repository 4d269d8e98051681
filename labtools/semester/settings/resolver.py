"""Join a command line with what OUT remembers, and save the result for later runs.

Nothing is written before `save`, so a run that cannot apply the rule changes nothing.
"""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from labtools.catalog import PACKAGE, REQUIRED, LabId, label
from labtools.datatypes.results import Test
from labtools.grading.commands import cli
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.marks import possible_points
from labtools.grading.submissions import Unusable, rubrics
from labtools.grading.submissions.folders import LABS
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.gradebook import columns
from labtools.semester.inputs.class_lists import ClassList
from labtools.semester.removal import MissingStudents
from labtools.semester.settings import due_labs, rule
from labtools.semester.settings.lab_rubrics import LabRubrics
from labtools.semester.settings.request import Request
from labtools.semester.settings.survey import Survey
from labtools.semester.settings.table_files import TableFiles
from labtools.semester.storage import saved_settings
from labtools.semester.storage.basis import hashed
from labtools.semester.storage.copies import Copies, reading
from labtools.semester.storage.record import Semester
from labtools.semester.storage.saved_settings import Download, LabOptions, SavedSettings


@dataclass(frozen=True)
class Settings(Request):
    """All that is in force in one run."""

    by_lab: dict[LabId, LabOptions]  # of the labs to look for
    options: Options  # for the engine, with each lab's checks from its own rubric
    class_list: ClassList | None
    maps: dict[LabId, Path]
    no_sandbox: bool  # programs may run on a machine that has none


class Resolver:
    """Call `resolve`, then `complete` once the download's labs are known, `begin` and `save`."""

    def __init__(
        self,
        request: Request,
        semester: Semester,
        saved: SavedSettings,
        copies: Copies,
        missing: MissingStudents,
    ) -> None:
        self.request = request
        self.saved = saved
        self._semester = semester
        self._copies = copies
        self.survey = Survey(request.subs, request.out)
        self._key = self.survey.identify(semester, saved, request.given.get("labs") or [])
        self.download = saved.downloads.get(self._key) or Download()
        self.is_new = not self.download.options
        self.tables = TableFiles(semester, saved, self.download, copies, missing)
        self.rubrics = LabRubrics(copies, "rubric" in request.given)
        self.choices: dict[LabId, rule.Choice] = {}
        self._tried_packages = [options.packages for options in saved.lab_options()]
        self._of_class: list[LabId] = []  # the labs whose class this download was before the run
        self._class_before: dict[LabId, LabOptions] = {}  # of the labs that are due

    def resolve(self) -> Settings:
        """Return the settings; raise Unusable for a mistake."""
        request = self.request
        given = dict(request.given)
        for name in "rubric", "roster", "map":
            if given.get(name):
                given[name] = self._copies.entry(given[name])
        if "labs" in given:
            self.download.labs = given["labs"] or []
        else:
            due_labs.load_own(self.download.labs, self.saved)
        wanted = self.download.labs or list(REQUIRED)
        for lab in wanted:
            choice = rule.choose(self._semester, self.saved, self.download, lab, given)
            self.choices[lab] = self._with_corrected_rubric(lab, choice)
            self.rubrics.add(lab, self.choices[lab], bool(self.download.labs))
        by_lab = {lab: self.choices[lab].options for lab in self.rubrics.by_lab}
        with reading("roster", "roster" not in given):
            class_list = self.tables.roster(given)
        with reading("map", "map" not in given):
            maps = self.tables.maps(by_lab)
        self.saved.no_sandbox = bool(given.get("no_sandbox", self.saved.no_sandbox))
        return Settings(
            **vars(request),
            by_lab=by_lab,
            options=self._engine_options(wanted),
            class_list=class_list,
            maps=maps,
            no_sandbox=self.saved.no_sandbox,
        )

    def complete(self, settings: Settings, hand_ins: list[HandIn], due: list[LabId]) -> None:
        """Settle what depends on the labs that are due; raise Unusable if one lacks an option."""
        for lab in due:
            self._require_options(lab)
            if "rubric" not in settings.given:
                self.rubrics.keep_hidden(
                    lab, self.choices[lab], self._semester, self.saved, hand_ins
                )
        wishes = settings.given.get("column", [])
        earlier = self.saved.columns
        if wishes is None:
            others = set(self._semester.labs) - set(due)
            earlier = {lab: title for lab, title in earlier.items() if lab in others}
        self.saved.columns = columns.choose(settings.class_list, wishes or [], earlier)
        self._enter_options(settings, hand_ins, due)

    def others_to_correct(self, lab: LabId) -> Iterator[tuple[str, Options]]:
        """Yield each download whose marks this run's options may change: its key and options."""
        if self.request.given.keys().isdisjoint({"rubric", "task_edition"}):
            return
        for key, download in self.saved.downloads.items():
            own = download.options.get(lab)
            if not own or not (key == self._key or lab in self._of_class):
                continue
            options = self._saved_options(lab, own)
            if options.tests(lab):
                yield key, options

    def rubric_of_class(self, lab: LabId) -> list[Test]:
        """Return a lab's checks for its class; none if this run cannot read them."""
        of_class = rule.class_of(self._semester, self.saved, lab)
        return self._saved_options(lab, of_class.options[lab]).tests(lab) if of_class else []

    def replaced_rubric(self, lab: LabId) -> list[Test]:
        """Return the checks that a lab's class has had, if this run gives it others."""
        of_class = rule.class_of(self._semester, self.saved, lab)
        before = self._class_before.get(lab)
        is_replaced = of_class and before and before.rubric != of_class.options[lab].rubric
        return self._saved_options(lab, before).tests(lab) if before and is_replaced else []

    def try_new_packages(self) -> None:
        """Raise Unusable if new packages cannot be installed, so that no typo is remembered."""
        packages = self.request.given.get("packages")
        if packages and packages not in self._tried_packages:
            with cli.installed(packages):
                pass

    def begin(self, settings: Settings) -> None:
        """Name this run in the journal, before its first change to OUT."""
        key = hashed(self.survey.digest, self.download, self.saved.columns, settings.new_marks)
        self._semester.journal.begin(settings.command, key)

    def save(self, settings: Settings, due: list[LabId]) -> None:
        """Save this run's settings, which now hold for the labs `due`."""
        saved = self.saved
        download = self.download
        journal = self._semester.journal
        for table in self.tables.opened:
            self._copies.save(table, journal)
        for rubric in filter(None, (download.options[lab].rubric for lab in due)):
            date = self._copies.save(rubric, journal)
            if rubric not in saved.rubrics:
                saved.rubrics.append(replace(rubric, date=date) if date else rubric)
        journal.store(settings.out / saved_settings.FILE, saved.as_text(settings.out))

    def _enter_options(self, settings: Settings, hand_ins: list[HandIn], due: list[LabId]) -> None:
        saved = self.saved
        download = self.download
        for lab in due:
            if of_class := rule.class_of(self._semester, saved, lab):
                self._class_before[lab] = of_class.options[lab]
            else:
                saved.corrected_rubric = None  # The next lab follows this one.
            if of_class is download:
                self._of_class.append(lab)
        saved.downloads[self._key] = download
        download.path = settings.subs.resolve()
        before = download.options.copy()
        for lab in due:
            options = settings.by_lab[lab]
            options.points = possible_points(settings.options.tests(lab))
            download.options[lab] = options
            if lab in self._of_class:
                rule.pass_on(saved, lab, download, before[lab], settings.given)
                if "rubric" in settings.given and options.rubric != before[lab].rubric:
                    saved.corrected_rubric = options.rubric
        for lab in download.labs:
            folder = known.get(lab).folder
            if folder and not folder.is_relative_to(PACKAGE):
                saved.lab_folders[lab] = folder
        self._claim_marks(hand_ins)

    def _with_corrected_rubric(self, lab: LabId, choice: rule.Choice) -> rule.Choice:
        """Give a new lab the rubric that an earlier lab's class has got last, if it has the lab."""
        corrected = self.saved.corrected_rubric
        if not corrected or not choice.is_new_lab or "rubric" in choice.options.typed:
            return choice
        with contextlib.suppress(Unusable):  # It stops the run only if this lab is due.
            if not rubrics.rows_of(self._copies.to_read(self._copies.newest(corrected)), lab):
                return choice
        return rule.with_rubric(choice, corrected)

    def _saved_options(self, lab: LabId, options: LabOptions) -> Options:
        """Return a download's options for the engine; without checks if this run lacks them."""
        if "rubric" not in options.lost and lab in LABS:
            with contextlib.suppress(Unusable):  # A run on that download says what is wrong.
                rubric = self.rubrics.read(options.rubric)
                return cli.options_of([lab], rubric, options.task_edition)
        return Options([lab], [])

    def _engine_options(self, wanted: list[LabId]) -> Options:
        options = Options(wanted, [], hurried=bool(self.request.deadline))
        for lab, rubric in self.rubrics.by_lab.items():
            own = cli.options_of([lab], rubric, self.choices[lab].options.task_edition)
            options.rubric += own.tests(lab)
            options.tasks |= own.tasks
        return options

    def _require_options(self, lab: LabId) -> None:
        options = self.choices[lab].options
        needs = f"lab {label(lab)} would take the"
        if lab in self.rubrics.obstacles:
            raise Unusable(self.rubrics.obstacles[lab])
        if options.lost:
            name = options.lost[0]
            raise Unusable(
                f"{needs} --{name} of an earlier run, which {self._semester.out} has not saved: "
                f"give --{name} FILE, or --reset {name} for the default"
            )
        if options.packages and self.request.scheduler:
            raise Unusable(
                f"{needs} --with of an earlier run, but --scheduler cannot install packages: "
                "give --reset with, or grade on this machine"
            )

    def _claim_marks(self, hand_ins: list[HandIn]) -> None:
        """Note that these marks come from this download, unless another has given the same ones."""
        for work in (work for hand_in in hand_ins for _, work in hand_in.works):
            before = self.saved.downloads.get(work.download, Download())
            options = before.options.get(work.lab) if before.path else None
            if not options or not options.has_values_of(self.download.options[work.lab]):
                is_another = before.path not in (None, self.download.path)
                if is_another and work.download not in work.earlier_downloads:
                    work.earlier_downloads.append(work.download)
                work.download = self._key
