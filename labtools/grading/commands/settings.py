"""Resolve the settings of `labs grade`: what was typed, or else what OUT remembers.

This happens before anything is written. Where "as before" would be a guess, WouldGuess begins the
run again, and the option is then dropped. In a script, a new download loses all remembered options
with it, and so is graded by its command line alone.
"""

import shutil
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from labtools.catalog import REQUIRED, LabId, label
from labtools.common.words import counted
from labtools.grading import reports
from labtools.grading.commands import (
    asking,
    cli,
    due_labs,
    lab_folders,
    private_paths,
    remembered_rubric,
)
from labtools.grading.commands.due_labs import labels
from labtools.grading.commands.earlier_runs import EarlierRuns, as_choice
from labtools.grading.commands.request import REMEMBERED, Request, as_typed
from labtools.grading.commands.survey import Survey
from labtools.grading.common.editions import LATER_RULES
from labtools.grading.common.results import Test
from labtools.grading.common.simulations import SIMULATED_LABS
from labtools.grading.engine.options import Options
from labtools.grading.reports.review import some
from labtools.grading.submissions import DEFAULT_RUBRIC, Unusable
from labtools.grading.submissions.rubrics import Rubric, load_rubric
from labtools.grading.term import columns, saved_settings, unsaved_options
from labtools.grading.term.basis import hashed
from labtools.grading.term.class_lists import ClassList, read_class_list
from labtools.grading.term.copies import Copies
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.guesses import WouldGuess, reading
from labtools.grading.term.record import Term
from labtools.grading.term.removal import MissingStudents
from labtools.grading.term.saved_settings import Download, LabOptions, SavedFile, SavedSettings


@dataclass(frozen=True)
class Settings:
    """All that is in force in one run."""

    subs: Path
    out: Path
    labs: list[LabId]  # to look for
    are_labs_named: bool
    rubric: Rubric
    options: Options  # for the engine
    class_list: ClassList | None
    map: Path | None
    overrides: list[Path]  # in the order in which they are read
    stand_ins: dict[Path, Path]  # the copies of those that are gone
    packages: list[str]  # with those that a teacher's lab asks for
    simulate: bool
    no_sandbox: bool  # programs may run on a machine that has none
    new_marks: bool
    jobs: int | None
    deadline: float | None
    scheduler: str | None


class Resolver:
    """Joins a command line with the saved settings, and saves the result for later runs."""

    def __init__(
        self,
        request: Request,
        term: Term,
        saved: SavedSettings,
        survey: Survey,
        copies: Copies,
        missing: MissingStudents,
        guesses: list[WouldGuess],
    ) -> None:
        self._request = request
        self._given = request.given
        self._term = term
        self._survey = survey
        self._copies = copies
        self._missing = missing
        self._raised = guesses
        self.earlier = EarlierRuns(term, saved, survey, copies)
        self._has_saved_settings = (term.out / saved_settings.FILE).exists()
        self.guesses = list(guesses)  # with those that drop no option
        self.dropped = [guess.option for guess in guesses]
        self.lines: list[str] = []  # that say what is in force
        self.notices: list[str] = []
        self._held: list[LabId] = []  # the labs of this run that the download has
        self._lab_options = LabOptions()
        self._roster: SavedFile | None = None
        self._tables: list[SavedFile] = []  # the roster, map and overrides that this run reads

    def resolve(self) -> Settings:
        """Return the settings; raise Unusable for a mistake, or WouldGuess."""
        request = self._request
        named = self._named_labs()
        wanted = named or list(REQUIRED)
        self._held = self.earlier.labs_held(wanted)
        before = self.earlier.download
        if before and not named and self._is_open("labs") and self._is_open("rubric"):
            # Its own rubric may leave out some labs that it has.
            self._held = [lab for lab in self._held if lab in before.of_labs] or self._held
        self.earlier.recognise(self._held)
        self._drop_more()
        self._keep_split_options()
        with reading("rubric", self._is_open("rubric")):
            rubric_file, rubric = self._rubric()
            labs = _labs_with_checks(wanted, rubric, bool(named))
            if rubric_file and self._is_open("rubric"):
                _labs_with_checks(self._held, rubric, are_named=False)
        self._held = [lab for lab in self._held if lab in labs] or labs
        class_list = self._class_list()
        map_file, map_path = self._table("map", self._map())
        map_path = map_path and self._without_missing(map_path)
        overrides, stand_ins = self._overrides()
        own = LabOptions(
            rubric_file,
            map_file,
            self._shown_value("seed"),
            tuple(self._shown_value("packages")),
            self._shown_value("task_edition"),
            self._shown_value("simulate"),
        )
        self._lab_options = own
        if own.packages and request.scheduler and self._is_open("packages"):
            reason = "Earlier runs had packages from --with, which --scheduler cannot install."
            raise WouldGuess("packages", reason, None)
        roster_path = class_list.path if class_list else None
        private = [request.subs, request.out, map_path, roster_path, *overrides]
        private += private_paths.known_to(self._term, self.earlier.saved)
        options = cli.options_of(wanted, rubric, own.task_edition, private)
        options.seed = own.seed
        options.hurried = bool(request.deadline)
        if not self._has_saved_settings:
            self.lines.append(_why_nothing_is_remembered(request.out))
        return Settings(
            subs=request.subs,
            out=request.out,
            labs=labs,
            are_labs_named=bool(named),
            rubric=rubric,
            options=options,
            class_list=class_list,
            map=map_path,
            overrides=overrides,
            stand_ins=stand_ins,
            packages=cli.with_those_of_labs(own.packages, wanted),
            simulate=own.simulate,
            no_sandbox=self._no_sandbox(),
            new_marks=request.new_marks,
            jobs=request.jobs,
            deadline=request.deadline,
            scheduler=request.scheduler,
        )

    def require_no_guess(
        self, settings: Settings, hand_ins: list[HandIn], due: list[LabId]
    ) -> None:
        """Raise WouldGuess if the submissions or the record show that an option is missing."""

        def rubric_of(lab: LabId) -> list[Test]:
            return settings.options.tests(lab) or lab_folders.default_rubric(lab)

        saved = self.earlier.saved
        if self._is_open("rubric"):
            unsaved_options.require_rubric(self._term, saved, rubric_of, hand_ins, due)
        if self._is_open("map"):
            unsaved_options.require_map(hand_ins, [lab for lab in due if lab not in saved.of_labs])
            if not self.earlier.is_repeat:
                _require_map_for_new_folders(settings.map, hand_ins)
            if any(hand_in.mapped for hand_in in hand_ins):
                self._value("map")  # Since it has an effect, the labs must agree on it.
        if self._is_open("roster") and settings.class_list and not self.earlier.download:
            _require_list_of_these_students(settings.class_list, hand_ins)
        if self._is_open("labs") and not settings.are_labs_named:
            due_labs.require_begun(self._term, hand_ins, due)

    def keep_checks_hidden(self, rubric: Rubric, hand_ins: list[HandIn], due: list[LabId]) -> None:
        """Hide the rows of a rubric that were hidden before, unless this run has named it."""
        if "rubric" in self._given:
            return
        if count := remembered_rubric.keep_hidden(rubric, self.earlier, hand_ins, due):
            checks = counted(count, "check")
            self.lines.append(f"hidden as before, until you give or reset --rubric: {checks}")

    def try_new_packages(self) -> None:
        """Raise Unusable if new packages cannot be installed, so that no typo is remembered."""
        earlier = [options.packages for options in self.earlier.saved.of_labs.values()]
        if self._lab_options.packages not in earlier:
            with cli.installed(list(self._lab_options.packages)):
                pass

    def save(self, settings: Settings, hand_ins: list[HandIn], due: list[LabId]) -> None:
        """Begin this run's changes to OUT with its settings, which now hold for the labs `due`."""
        own = self._lab_options
        self.earlier.remember(self._as_download(settings, due), own, self._given, hand_ins)
        saved = self.earlier.saved
        saved.no_sandbox = settings.no_sandbox
        for table in self._tables:
            saved.renew(table)
        journal = self._term.journal
        digest = self._survey.digest
        key = hashed(digest, saved.downloads[digest], saved.columns, settings.new_marks)
        journal.begin(self._request.command(), key)
        for file in filter(None, [own.rubric, *self._tables]):
            self._copies.save(file, journal)
        journal.store(settings.out / saved_settings.FILE, saved.as_text(settings.out))

    def _as_download(self, settings: Settings, due: list[LabId]) -> Download:
        before = self.earlier.download
        overrides = (before or self.earlier.saved).overrides
        if "overrides" in self._given:
            path = self._given["overrides"]
            overrides = self._copies.entry(path) if path else None
        # A dropped option keeps its value, which holds again once the teacher has ended the doubt.
        dropped = vars(LabOptions()).keys() & set(self.dropped)
        of_labs = {}
        for lab in due:
            values = {name: self.earlier.value(name, lab) for name in dropped}
            of_labs[lab] = replace(self._lab_options, **values)
        guesses = self._open_guesses() | {guess.option: guess.reason for guess in self._raised}
        return Download(
            path=settings.subs.resolve(),
            labs=tuple(settings.labs) if settings.are_labs_named else (),
            of_labs=of_labs,
            roster=self.earlier.roster() if "roster" in self.dropped else self._roster,
            overrides=overrides,
            dropped=tuple(self.dropped),
            guesses=guesses if self.dropped else {},
        )

    def _is_open(self, name: str) -> bool:
        """Tell whether an option is left to earlier runs."""
        return name not in self._given and name not in self.dropped

    def _open_guesses(self) -> dict[str, str]:
        """Return the guesses of the download's last run whose options are still left out."""
        guesses = self.earlier.download.guesses if self.earlier.download else {}
        return {name: reason for name, reason in guesses.items() if name not in self._given}

    def _drop_more(self) -> None:
        """Drop what the download's last run has dropped, or in a script all that it would inherit.

        A person has forgotten only the option in doubt.
        """
        earlier = self.earlier
        drops_all = any(guess.drops_all for guess in self._raised) and not asking.is_at_terminal()
        names = set(self.dropped)
        if earlier.download and self._open_guesses():
            # With other files, the download may be for other labs.
            names |= {
                name for name in earlier.download.dropped if earlier.is_repeat or name != "labs"
            }
        elif not earlier.download and drops_all:
            for name, default in vars(LabOptions()).items():
                if any(earlier.value(name, lab) != default for lab in self._held):
                    names.add(name)
            names |= {name for name in ("roster", "overrides") if getattr(earlier.saved, name)}
        self.dropped = [name for name in REMEMBERED if name in names and name not in self._given]

    def _keep_split_options(self) -> None:
        """Warn where a correction has reached only some of the labs that the download has."""
        for name in filter(self._is_open, vars(LabOptions())):
            labs = self._labs_affected(name)
            if self.earlier.keep_if_split(name, labs):
                reason = (
                    f"The labs {labels(labs)} no longer have the same --{REMEMBERED[name]}, so "
                    "this download keeps its last one. To give each lab its own, grade them apart."
                )
                self.guesses.append(WouldGuess("labs", reason, *([lab] for lab in labs)))

    def _labs_affected(self, name: str) -> list[LabId]:
        return [lab for lab in self._held if _can_affect(name, lab)] or self._held[:1]

    def _named_labs(self) -> list[LabId]:
        named = self._given.get("labs") or []
        if self._is_open("labs"):
            named = due_labs.remembered(self.earlier.saved, self._survey, self._term)
        self._show("labs", labels(named) or "those of 1 to 6 that it has", is_default=not named)
        return named

    def _value(self, name: str) -> Any:
        """Return one of the LabOptions: as it was typed, or else as earlier runs have left it."""
        if not self._is_open(name):
            typed = self._given.get(name)
            return getattr(LabOptions(), name) if typed is None else typed
        labs = self._labs_affected(name)
        values = [self.earlier.value(name, lab) for lab in labs]
        if len(set(values)) > 1:
            reason = (
                f"The labs {labels(labs)} do not all have the same --{REMEMBERED[name]}; with "
                "--labs you can grade them apart."
            )
            raise WouldGuess(name, reason, *(as_choice(name, value) for value in values))
        return values[0]

    def _map(self) -> Any:
        """Return the map. That of only some labs is tried, since it may name nobody in SUBS."""
        if self._is_open("map"):
            maps = {self.earlier.value("map", lab) for lab in self._held} - {None}
            if len(maps) == 1:
                return maps.pop()
        return self._value("map")

    def _shown_value(self, name: str) -> Any:
        value = self._value(name)
        if isinstance(value, list | tuple):
            text = " ".join(value)
        else:
            text = "yes" if value is True else str(value)
        if value != getattr(LabOptions(), name):
            self._show(name, text)
        return value

    def _file(self, name: str, value: Path | SavedFile) -> tuple[SavedFile, Path]:
        """Return the entry of a file that was typed or is remembered, and where to read it."""
        if isinstance(value, Path):
            self._show(name, str(value))
            return self._copies.entry(value), self._copies.to_parse(value)
        path = as_typed(value.path)
        if self.earlier.is_edited(value):
            self._show(name, f"{path}, with your edits")
            return self._copies.entry(value.path), path
        if path.exists():
            self._show(name, str(path))
            return value, path
        if not value.copy.exists():
            raise WouldGuess(name, f"{path} is gone, and so is its copy.", "FILE", None)
        self._show(name, f"the saved copy of {path}, which is gone")
        return value, as_typed(value.copy)

    def _table(
        self, name: str, value: Path | SavedFile | None
    ) -> tuple[SavedFile | None, Path | None]:
        """Do as `_file`, for a file of which OUT needs only the newest version."""
        if value is None:
            return None, None
        with reading(name, self._is_open(name)):
            file, path = self._file(name, value)
        self._tables.append(file)
        return file, path

    def _without_missing(self, table: Path) -> Path:
        """Return where to read a table. The teacher cannot take a removed student out of a copy."""
        text = self._missing.left_out_of(table) if self._copies.has(table) else None
        if text is None:
            return table
        shortened = self._copies.spool(table.name, reports.encoded(text))
        shutil.copystat(table, shortened)  # The date decides which of two files is the later one.
        return shortened

    def _rubric(self) -> tuple[SavedFile | None, Rubric]:
        value = self._value("rubric")
        if value is None:
            self._show("rubric", "built-in", is_default=True)
            file, path = None, DEFAULT_RUBRIC
        elif isinstance(value, SavedFile) and self.earlier.is_edited(value):
            file, path = value, self._version_before_edit(value)
        else:
            file, path = self._file("rubric", value)
        rubric = load_rubric(path)
        tests = [test for test in rubric.tests if test.lab in self._held]
        count = sum(test.visibility != "visible" for test in tests)
        self.lines[-1] += f"; it hides {counted(count, 'check') if count else 'no check'}"
        if self._is_open("rubric"):
            self.notices += remembered_rubric.compare_with_usual(
                rubric, file, self.earlier, self._held, self._request
            )
            self.lines += remembered_rubric.compare_with_last(rubric, self.earlier, self._held)
        return file, rubric

    def _version_before_edit(self, edited: SavedFile) -> Path:
        """Return the copy of a download's own rubric. A new download may mean either version."""
        path = as_typed(edited.path)
        copy = as_typed(edited.copy)
        effect = remembered_rubric.effect_of_edit(edited, self._held)
        reason = f"The rubric {path} has changed since it was used{effect}."
        if not all(map(self.earlier.has_own_options, self._held)):
            raise WouldGuess("rubric", reason, path, copy)
        reason += " This download keeps the earlier version."
        self.guesses.append(WouldGuess("rubric", reason, path, copy))
        self._show("rubric", f"{path}, without your edits")
        return copy

    def _class_list(self) -> ClassList | None:
        is_open = self._is_open("roster")
        if is_open and not self._has_saved_settings:
            unsaved_options.require_roster(self._term)
        value = self.earlier.roster() if is_open else self._given.get("roster")
        self._roster, path = self._table("roster", value)
        path = path and self._without_missing(path)
        with reading("roster", is_open):
            class_list = read_class_list(path) if path else None
        if not class_list:
            self._show("roster", "none", is_default=True)
        elif class_list.lms and is_open:
            reason = (
                f"An earlier run had a roster from {class_list.lms.capitalize()}. It is not used "
                "again, since an old one would overwrite newer grades there."
            )
            own = as_choice("roster", value) if self.earlier.download else "FILE"
            raise WouldGuess("roster", reason, own, None)
        self._choose_columns(class_list)
        return class_list

    def _choose_columns(self, class_list: ClassList | None) -> None:
        saved = self.earlier.saved
        wishes = self._given.get("column", [])
        if wishes is None:
            others = set(self._term.labs) - set(self._held)
            saved.columns = {lab: title for lab, title in saved.columns.items() if lab in others}
        saved.columns = columns.choose(class_list, wishes or [], saved.columns)
        if class_list and class_list.named:
            titles = (f"{label(lab)}={title}" for lab, title in class_list.named.items())
            self._show("column", ", ".join(titles))

    def _overrides(self) -> tuple[list[Path], dict[Path, Path]]:
        """Return the files to read, and the copies of those that are gone."""
        _, typed = self._table("overrides", self._given.get("overrides"))
        if typed:
            return [typed], {}
        in_out = self._request.out / "overrides.csv"
        paths = [in_out] if in_out.exists() else []
        stand_ins = {}
        for file in self.earlier.overrides() if self._is_open("overrides") else []:
            if not file.to_read.exists():
                continue  # The record has its rows.
            self._table("overrides", file)
            path = as_typed(file.path)
            paths.append(path)
            if not path.exists():
                stand_ins[path] = self._without_missing(as_typed(file.copy))
        return paths, stand_ins

    def _no_sandbox(self) -> bool:
        is_allowed = bool(self._given.get("no_sandbox", self.earlier.saved.no_sandbox))
        if is_allowed:
            self._show("no_sandbox", "programs run even where no sandbox works")
        return is_allowed

    def _show(self, name: str, text: str, is_default: bool = False) -> None:
        origin = "" if is_default or name in self._given else " (as before)"
        self.lines.append(f"{REMEMBERED[name]}: {text}{origin}")


def _require_map_for_new_folders(remembered: Path | None, hand_ins: list[HandIn]) -> None:
    """Raise WouldGuess if the map of another download may pass over a student's repair."""
    cases = []
    for hand_in in hand_ins:
        for lab in hand_in.changed_elsewhere:
            cases.append(f"{hand_in.submission.name}, lab {label(lab)}")
    if cases:
        reason = f"A submission has changed, but not in the folder that {remembered} names."
        raise WouldGuess("map", reason, remembered, None, details=f"({some(cases)})")


def _require_list_of_these_students(remembered: ClassList, hand_ins: list[HandIn]) -> None:
    """Raise WouldGuess if the last class list lacks most students, as that of a resit does."""
    listed = {line.account for line in remembered.lines}
    names = {account.name for hand_in in hand_ins for account, _ in hand_in.members}
    unlisted = sorted(names - listed)
    if len(unlisted) > len(names) / 2:
        reason = f"{remembered.path} lacks most students of the download."
        # Only the students differ, so the other remembered options still fit.
        raise WouldGuess(
            "roster", reason, "FILE", None, details=f"({some(unlisted)})", drops_all=False
        )


def _can_affect(name: str, lab: LabId) -> bool:
    if name == "simulate":
        return lab in SIMULATED_LABS
    if name == "task_edition":
        return lab in LATER_RULES or isinstance(lab, str)  # A teacher's lab may vary one of ours.
    return True


def _why_nothing_is_remembered(out: Path) -> str:
    if not any(out.glob("*")):
        return f"{out} is a new folder, so no earlier option applies"
    examples = "such as --task-edition or --with"  # The record does not always show them.
    return f"{out} has saved no options, so give any that is missing above, {examples}"


def _labs_with_checks(wanted: list[LabId], rubric: Rubric, are_named: bool) -> list[LabId]:
    """Return the labs to look for. Without --labs, they are those of the rubric."""
    in_rubric = {test.lab for test in rubric.tests}
    without = [lab for lab in wanted if lab not in in_rubric]
    if without and (are_named or without == wanted):
        raise Unusable(
            f"the rubric {rubric.path} has no check of lab {labels(without)}: "
            "give another --rubric, or --reset rubric for the built-in one"
        )
    return [lab for lab in wanted if lab in in_rubric]
