"""Build the commands that give all marks of a lab one rubric: that of its largest download."""

from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from labtools.catalog import LabId
from labtools.common.words import typed, with_commands
from labtools.grading.commands import cli, regrading
from labtools.grading.commands.request import as_typed
from labtools.grading.commands.settings import Settings
from labtools.grading.reports.review import some
from labtools.grading.submissions import rubrics
from labtools.grading.term import inheritance
from labtools.grading.term.record import SAME_RUBRIC, Run, Work
from labtools.grading.term.rubric_versions import hidden_checks, with_other_points
from labtools.grading.term.saved_settings import Download, SavedFile, SavedSettings


@dataclass(frozen=True)
class Aligner:
    settings: Settings
    saved: SavedSettings
    run: Run

    def advice(self, by_student: dict[str, Work]) -> str:
        """Return a sentence, and then a line for each command. All works belong to one lab."""
        try:
            return self._advice(by_student)
        except Exception as error:  # The run has graded, and must still write the gradebook.
            return f"{SAME_RUBRIC}. The grader could not find the commands for that: {error!r}"

    def _advice(self, by_student: dict[str, Work]) -> str:
        works = list(by_student.values())
        lab = works[0].lab
        leader = self._largest_download(works)
        if not leader:
            places = {work: self._place(work) for work in works}
            commands = [self._command(work, places[work], ["--rubric", "FILE"]) for work in works]
            text = _on_unknown_downloads(by_student, places)
            return with_commands(f"{text}To grade them all by one rubric, run:", commands)
        rubric = inheritance.next_options(self.saved, leader, lab).rubric
        to_hide: set[str] = set()
        if rubric and rubric.copy.exists():
            to_hide.update(rubrics.hidden_in(rubric.copy, lab))
        differing = set(with_other_points(works, rubric))
        differing.update(work for work in works if hidden_checks(work.tests) != to_hide)
        # Without the rubric's rows, as for a lab that is not loaded, any of them may be behind.
        behind = [work for work in works if work in differing] or works
        # Only a rubric on the command line shows a check that a report hides.
        revealing = {work.download for work in behind if hidden_checks(work.tests) - to_hide}
        places = {work: self._place(work) for work in behind}
        one_of_each = {(work.download, places[work]): work for work in behind}
        commands = []
        for work in one_of_each.values():
            is_followed = self._follows(work, rubric) and work.download not in revealing
            rubric_option = [] if is_followed else _naming(rubric, work)
            commands.append(self._command(work, places[work], rubric_option))
        name = as_typed(rubric.path) if rubric else "the built-in rubric"
        if rubric and rubric.path.exists() and _has_changed(rubric, works[0]):
            name = f"the earlier version of {name}"
        effect = ", which shows checks that some reports hide" if revealing else ""
        text = _on_unknown_downloads(by_student, places)
        text += f"To grade them all by {name}, like {as_typed(leader.path)}{effect}, run:"
        return with_commands(text, commands)

    def _downloads(self, lab: LabId) -> dict[str, Download]:
        """Return the downloads whose options for a lab are saved.

        After settings.json was lost, a submission's download may be saved only for other labs.
        """
        downloads = self.saved.downloads.items()
        return {digest: download for digest, download in downloads if lab in download.of_labs}

    def _largest_download(self, works: list[Work]) -> Download | None:
        """Return the download with most of these marks, unless more have a rubric in doubt."""
        downloads = self._downloads(works[0].lab)
        sizes = Counter(work.download for work in works)
        certain = [digest for digest in downloads if "rubric" not in downloads[digest].dropped]
        largest = max(certain, key=sizes.__getitem__, default=None)
        in_doubt = sum(size for digest, size in sizes.items() if digest not in certain)
        return downloads[largest] if largest and sizes[largest] >= in_doubt else None

    def _follows(self, work: Work, rubric: SavedFile | None) -> bool:
        """Tell whether a submission's download gets a rubric without naming it.

        To name it all the same would make it the download's own, so no later correction would pass.
        """
        download = self._downloads(work.lab).get(work.download)
        if not download or download.dropped or (rubric and _has_changed(rubric, work)):
            return False
        return inheritance.next_options(self.saved, download, work.lab).rubric == rubric

    def _command(self, work: Work, place: str, rubric_option: list[object]) -> str:
        lab = work.lab
        download = self.saved.downloads.get(work.download)
        words: list[object] = ["grade", place, self.settings.out]
        # A teacher who has never needed --labs would need it from then on.
        if not download or download.labs or download.dropped or list(download.of_labs) != [lab]:
            folder = self.saved.lab_folders.get(lab)
            words += ["--labs", as_typed(folder) if folder else cli.as_argument(lab)]
        words += rubric_option
        words += regrading.unsaved_options(self.settings, self.run, lab)
        return typed(words)

    def _place(self, work: Work) -> str:
        """Return the path of a submission's download, unless the submission may have left it."""
        download = self.saved.downloads.get(work.download)
        path = as_typed(download.path) if download else Path(regrading.download_of(work, None))
        if path.exists() and self._is_still_in(work, path.resolve()):
            return str(path)
        return regrading.UNKNOWN_DOWNLOAD

    def _is_still_in(self, work: Work, path: Path) -> bool:
        """Tell whether the files that were last graded at a path have a submission.

        That is known for this run's own download. For another, the saved settings must show it.
        """
        if path == self.settings.subs.resolve() and work.lab in self.run.due:
            return any(work is handed_in for handed_in, _ in self.run.handed_in)
        download = self.saved.downloads.get(work.download)
        versions = [version for version in self.saved.downloads.values() if version.path == path]
        if not versions or versions[-1] is download:
            return True
        latest = versions[-1]
        if download and work.download not in latest.includes:
            return False
        # If the last run on this lab had found the submission, it would have that run's options.
        options = download.of_labs.get(work.lab) if download else None
        return latest.of_labs.get(work.lab, options) == options


def _on_unknown_downloads(by_student: dict[str, Work], places: dict[Work, str]) -> str:
    """Return a sentence that names the students whose commands lack a path, if any do."""
    unknown = regrading.UNKNOWN_DOWNLOAD
    names = sorted(name for name, work in by_student.items() if places.get(work) == unknown)
    if not names:
        return ""
    return (
        f"The work of {some(names)} may no longer be where it was graded: replace {unknown} by the "
        "path of a download that has it, or give points for the lab in the overrides. "
    )


def _naming(rubric: SavedFile | None, work: Work) -> list[object]:
    """Return the option that gives a submission this version of a rubric."""
    if not rubric:
        return ["--reset", "rubric"]
    return ["--rubric", as_typed(rubric.copy if _has_changed(rubric, work) else rubric.path)]


def _has_changed(rubric: SavedFile, work: Work) -> bool:
    """Tell whether the teacher's file is gone, or now has other rows for a submission's lab."""
    return not rubrics.have_same_rows(work.lab, rubric.copy, rubric.path)
