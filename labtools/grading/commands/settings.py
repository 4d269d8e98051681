"""Resolve the settings of `labs grade`: what was typed, or else what OUT remembers.

This happens once, before anything is written. Where "as before" would be a guess, the run stops.
"""

import contextlib
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from labtools.catalog import PACKAGE, REQUIRED, LabId, label
from labtools.common.words import counted
from labtools.grading.commands import cli, due_labs, older_out
from labtools.grading.commands.request import REMEMBERED, Request, WouldGuess, as_typed
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.reports.review import some
from labtools.grading.submissions import DEFAULT_RUBRIC, Unusable
from labtools.grading.submissions.rubrics import Rubric, load_rubric
from labtools.grading.term import columns, saved_settings
from labtools.grading.term.basis import hashed
from labtools.grading.term.class_lists import ClassList, read_class_list
from labtools.grading.term.copies import Copies, have_same_content
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import Term
from labtools.grading.term.saved_settings import Download, LabOptions, SavedFile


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
    packages: list[str]  # with those that a teacher's lab asks for
    simulate: bool
    new_marks: bool
    jobs: int | None
    deadline: float | None
    scheduler: str | None


class Resolver:
    """Joins a command line with the saved settings, and saves the result for later runs."""

    def __init__(self, request: Request, term: Term, scratch: Path) -> None:
        self._request = request
        self._term = term
        self._scratch = scratch
        self._copies = Copies(term, scratch)
        self._digest = due_labs.digest_of(request.subs, request.out)
        stored = saved_settings.read(term.out)
        self.has_saved_settings = bool(stored)
        self.saved = stored or older_out.first_settings(term)
        self.lines: list[str] = []  # that say what is in force
        self._lab_options = LabOptions()

    def resolve(self) -> Settings:
        """Return the settings; raise Unusable for a mistake, or where they would be a guess."""
        request = self._request
        named = due_labs.named(request, self.saved, self._digest, self._term, self._scratch)
        wanted = named or list(REQUIRED)
        self._show("labs", _labels(named) or "those of 1 to 6 that it has", is_default=not named)
        rubric_file, rubric = self._rubric(wanted)
        labs = _labs_with_checks(wanted, rubric, bool(named))
        class_list = self._class_list()
        map_file, map_path = self._file("map", self._value("map", labs))
        overrides = self._overrides()
        own = LabOptions(
            rubric_file,
            map_file,
            self._shown_value("seed", labs),
            tuple(self._shown_value("packages", labs)),
            self._shown_value("task_edition", labs),
            self._shown_value("simulate", labs),
        )
        self._lab_options = own
        if own.packages and request.scheduler:
            raise WouldGuess(
                "These labs have packages from --with, which --scheduler cannot install. Leave "
                "--scheduler out, or install the packages on the workers and run:",
                request.command(packages=None),
            )
        roster_path = class_list.path if class_list else None
        private = request.subs, request.out, map_path, roster_path, *overrides
        options = cli.options_of(wanted, rubric, own.task_edition, private)
        options.seed = own.seed
        options.hurried = bool(request.deadline)
        if not self.has_saved_settings:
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
            packages=cli.with_those_of_labs(own.packages, wanted),
            simulate=own.simulate,
            new_marks=request.new_marks,
            jobs=request.jobs,
            deadline=request.deadline,
            scheduler=request.scheduler,
        )

    def require_map_for_new_folders(self, settings: Settings, hand_ins: list[HandIn]) -> None:
        """Raise WouldGuess if the map of another download may pass over a student's repair."""
        if self._digest in self.saved.downloads:
            return
        cases = []
        for hand_in in hand_ins:
            for lab in hand_in.changed_elsewhere:
                cases.append(f"{hand_in.submission.name} (lab {label(lab)})")
        if cases:
            raise WouldGuess(
                f"These submissions have changed, but not in the folder that {settings.map} names: "
                f"{some(cases)}. Keep or correct the map and run the first command, or let the "
                "grader choose the folders:",
                self._request.command(map=settings.map),
                self._request.command(map=None),
            )

    def try_new_packages(self) -> None:
        """Raise Unusable if new packages cannot be installed, so that no typo is remembered."""
        earlier = [options.packages for options in self.saved.of_labs.values()]
        if self._lab_options.packages not in earlier:
            with cli.installed(list(self._lab_options.packages)):
                pass

    def save(self, settings: Settings, due: list[LabId]) -> None:
        """Begin this run's changes to OUT with its settings, which now hold for the labs `due`."""
        self._remember_options(settings.rubric, due)
        self._remember_download(settings)
        text = self.saved.as_text(settings.out)
        journal = self._term.journal
        journal.begin(self._request.command(), hashed(self._digest, text, settings.new_marks))
        self._copies.save()
        journal.store(settings.out / saved_settings.FILE, text)
        journal.remove(settings.out / older_out.COLUMNS)

    def _remember_options(self, rubric: Rubric, due: list[LabId]) -> None:
        saved = self.saved
        own = self._lab_options
        given = {name: value for name, value in vars(own).items() if name in self._request.given}
        if self._is_saved_copy(self._request.given.get("rubric")):
            del given["rubric"]  # That means "as before", and new labs follow the teacher's file.
        saved.of_new_labs = _with_edited_map(replace(saved.of_new_labs, **given), own.map)
        if not saved.of_labs.keys() >= set(due):
            saved.rubric_of_last_new_lab = own.rubric
        saved.of_labs |= dict.fromkeys(due, own)
        for lab, options in saved.of_labs.items():
            options = _with_edited_map(options, own.map)
            if _is_edited_elsewhere(lab, options.rubric, own.rubric, rubric):
                options = replace(options, rubric=own.rubric)
            saved.of_labs[lab] = options

    def _is_saved_copy(self, rubric: Path | None) -> bool:
        files = (options.rubric for options in self.saved.of_labs.values())
        copies = {file.copy for file in files if file}
        return rubric is not None and rubric.resolve() in copies

    def _remember_download(self, settings: Settings) -> None:
        saved = self.saved
        if "labs" in self._request.given:
            saved.needs_labs = settings.are_labs_named
        labs = tuple(settings.labs) if settings.are_labs_named else ()
        roster = saved.roster.path if saved.roster else None
        own = self._lab_options
        download = Download(settings.subs.resolve(), labs, roster, own.map, own.packages)
        saved.downloads[self._digest] = download
        for lab in labs:
            folder = known.get(lab).folder
            if folder and not folder.is_relative_to(PACKAGE):
                saved.lab_folders[lab] = folder

    def _value(self, name: str, labs: list[LabId]) -> Any:
        """Return an option of these labs: as it was typed, or else as they all had it before."""
        given = self._request.given
        if name in given:
            return getattr(LabOptions(), name) if given[name] is None else given[name]
        # A late student's download may have had a map or packages for that student alone.
        download = self.saved.downloads.get(self._digest)
        is_repeat = download and download.labs in ((), tuple(labs))
        if is_repeat and name in ("map", "packages") and getattr(download, name):
            return getattr(download, name)
        labs_by_value: dict[object, list[LabId]] = {}
        for lab in labs:
            options = self.saved.of_labs.get(lab)
            options = options or older_out.options_of(self._term, lab, self.saved.of_new_labs)
            labs_by_value.setdefault(getattr(options, name), []).append(lab)
        if len(labs_by_value) > 1:
            raise WouldGuess(
                f"The labs {_labels(labs)} do not all have the same --{REMEMBERED[name]}. Give "
                "that option, or grade them apart, as far as this download is for them:",
                *(self._request.command(labs=alike) for alike in labs_by_value.values()),
            )
        [value] = labs_by_value
        return value

    def _shown_value(self, name: str, labs: list[LabId]) -> Any:
        value = self._value(name, labs)
        if isinstance(value, list | tuple):
            text = " ".join(value)
        else:
            text = "yes" if value is True else str(value)
        if value != getattr(LabOptions(), name):
            self._show(name, text)
        return value

    def _file(
        self, name: str, value: Path | SavedFile | None
    ) -> tuple[SavedFile | None, Path | None]:
        """Return the entry of a file that was typed or is remembered, and where to read it."""
        if value is None:
            return None, None
        if isinstance(value, Path):
            self._show(name, str(value))
            return self._copies.add(value)
        path = as_typed(value.path)
        if path.exists():
            today, _ = self._copies.add(path)
            is_edited = not have_same_content(today, value)
            self._show(name, f"{path}, with your edits" if is_edited else str(path))
            return today if is_edited else value, path
        if not value.copy.exists():
            raise WouldGuess(
                f"{path} is gone, and so is its copy. Name the file, or go on without it:",
                self._request.command(**{name: "FILE"}),
                self._request.command(**{name: None}),
            )
        self._show(name, f"the saved copy of {path}, which is gone")
        return value, as_typed(value.copy)

    def _rubric(self, labs: list[LabId]) -> tuple[SavedFile | None, Rubric]:
        value = self._value("rubric", labs)
        file, path = self._file("rubric", value)
        if isinstance(value, SavedFile) and file != value:
            raise WouldGuess(
                f"The rubric {path} has changed since it was last used{_effect(value, labs)}. Run "
                "the first command to grade by it as it is now, or the second to grade as before:",
                self._request.command(rubric=path),
                self._request.command(rubric=as_typed(value.copy)),
            )
        rubric = load_rubric(path or DEFAULT_RUBRIC)
        if not path:
            self._show("rubric", "built-in", is_default=True)
        count = sum(test.visibility != "visible" for test in rubric.tests if test.lab in labs)
        self.lines[-1] += f"; it hides {counted(count, 'check') if count else 'no check'}"
        if "rubric" not in self._request.given:
            self._compare_with_other_rubrics(file, rubric, labs)
        return file, rubric

    def _compare_with_other_rubrics(
        self, file: SavedFile | None, rubric: Rubric, labs: list[LabId]
    ) -> None:
        """Do not let a remembered rubric show in silence what another of the semester hides."""

        def version_that_hides_more(other: SavedFile | None, in_labs: list[LabId]) -> Path | None:
            if not other or other == file or not in_labs:
                return None
            for version in other.path, other.copy:  # The file may have been edited since its use.
                if version.exists() and rubric.shows_what_is_hidden_by(version, in_labs):
                    return as_typed(version)
            return None

        new = [lab for lab in labs if lab not in self.saved.of_labs]
        if path := version_that_hides_more(self.saved.rubric_of_last_new_lab, new):
            raise WouldGuess(
                "Your last choice of a rubric was for an earlier lab, and shows checks of lab "
                f"{_labels(new)} that {path} hides. Choose the rubric:",
                self._request.command(rubric=path),
                self._request.command(rubric=rubric.path if file else None),
            )
        # A half-edited rubric of another lab must not stop this one.
        with contextlib.suppress(Unusable):
            if path := version_that_hides_more(self.saved.of_new_labs.rubric, labs):
                advice = "to use it, give it as --rubric"
                self.lines.append(f"{path} would hide further checks: {advice}")

    def _class_list(self) -> ClassList | None:
        saved = self.saved
        given = self._request.given
        self._require_fresh_roster()
        saved.roster, path = self._file("roster", given.get("roster", saved.roster))
        class_list = read_class_list(path) if path else None
        saved.roster_lms = class_list.lms if class_list else ""
        if not class_list:
            self._show("roster", "none", is_default=True)
        wishes = given.get("column", [])
        earlier = {} if wishes is None else saved.columns
        saved.columns = columns.choose(class_list, wishes or [], earlier)
        if class_list and class_list.named:
            titles = (f"{label(lab)}={title}" for lab, title in class_list.named.items())
            self._show("column", ", ".join(titles))
        return class_list

    def _require_fresh_roster(self) -> None:
        """Raise WouldGuess if the roster is left out, and the last one came from an LMS."""
        lms = self.saved.roster_lms
        if "roster" in self._request.given or not lms:
            return
        download = self.saved.downloads.get(self._digest)
        path = download.roster if download else None
        raise WouldGuess(
            f"The last roster came from {lms.capitalize()}, and an old one would overwrite newer "
            "grades there. If grades have changed since, download it again. Then name it, or "
            "grade without a roster:",
            self._request.command(roster=as_typed(path) if path and path.exists() else "FILE"),
            self._request.command(roster=None),
        )

    def _overrides(self) -> list[Path]:
        saved = self.saved
        value = self._request.given.get("overrides", saved.overrides)
        in_out = self._request.out / "overrides.csv"
        paths = [in_out] if in_out.exists() and not isinstance(value, Path) else []
        if isinstance(value, SavedFile) and not value.path.exists():
            self._show("overrides", f"the recorded rows of {as_typed(value.path)}, which is gone")
            return paths
        saved.overrides, path = self._file("overrides", value)
        return [*paths, path] if path else paths

    def _show(self, name: str, text: str, is_default: bool = False) -> None:
        origin = "" if is_default or name in self._request.given else " (as before)"
        self.lines.append(f"{REMEMBERED[name]}: {text}{origin}")


def _effect(edited: SavedFile, labs: list[LabId]) -> str:
    """Return a clause that says whether the edit of a rubric hides or shows checks of some labs."""
    effects = []
    with contextlib.suppress(Unusable):  # The run that uses a broken version reports its mistake.
        if load_rubric(edited.copy).shows_what_is_hidden_by(edited.path, labs):
            effects.append("hides checks that it showed")
        if load_rubric(edited.path).shows_what_is_hidden_by(edited.copy, labs):
            effects.append("shows checks that it hid")
    return f": it now {' and '.join(effects)}" if effects else ""


def _why_nothing_is_remembered(out: Path) -> str:
    if not any(out.glob("*")):
        return f"{out} is a new folder, so no earlier option applies"
    examples = "such as --task-edition or --with"  # An older record does not always show them.
    return f"{out} has saved no options, so give any that is missing above, {examples}"


def _labs_with_checks(wanted: list[LabId], rubric: Rubric, are_named: bool) -> list[LabId]:
    """Return the labs to look for. Without --labs, they are those of the rubric."""
    in_rubric = {test.lab for test in rubric.tests}
    without = [lab for lab in wanted if lab not in in_rubric]
    if without and (are_named or without == wanted):
        raise Unusable(
            f"the rubric {rubric.path} has no check of lab {_labels(without)}: "
            "give another --rubric, or --reset rubric for the built-in one"
        )
    return [lab for lab in wanted if lab in in_rubric]


def _with_edited_map(options: LabOptions, today: SavedFile | None) -> LabOptions:
    """Return a lab's options with the newest copy of its map."""
    if options.map and today and options.map.path == today.path:
        return replace(options, map=today)
    return options


def _is_edited_elsewhere(
    lab: LabId, before: SavedFile | None, today: SavedFile | None, rubric: Rubric
) -> bool:
    """Tell whether this run's rubric is a lab's own, with edits only in the rows of other labs."""
    if not before or not today or before == today or before.path != today.path:
        return False
    return before.copy.exists() and rubric.has_same_rows(lab, before.copy)


def _labels(labs: list[LabId]) -> str:
    return ", ".join(map(label, labs))
