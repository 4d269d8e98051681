"""`labs grade --undo OUT`: take back the last run that changed something, and say what it was."""

from collections.abc import Iterator
from pathlib import Path

from labtools.catalog import LabId, label, labs_in_order
from labtools.common.words import counted, local_time, typed
from labtools.grading import reports
from labtools.grading.commands import lab_folders
from labtools.grading.submissions import Unusable
from labtools.semester.migrations import exports, saved_options
from labtools.semester.recorded_marks.sheets import most_by_lab
from labtools.semester.removal import MissingStudents
from labtools.semester.reports.student_reports import write_reports_of
from labtools.semester.settings import lines
from labtools.semester.storage import saved_settings
from labtools.semester.storage.exported import Exported
from labtools.semester.storage.journal import Journal, Step
from labtools.semester.storage.later_runs import has_run_after
from labtools.semester.storage.record import Account, Semester, locked, read_account


def undo(out: Path, number: int | None) -> int:
    """Take back the last step, which must have this number if one is given; return the status."""
    semester = Semester(out)
    if not semester.folder.is_dir():
        raise Unusable(f"{out} is not a folder that `labs grade` has written")
    # An interrupted --undo has left the record between two states, so it cannot be read.
    is_continued = semester.journal.is_undoing
    with locked(out) if is_continued else semester:
        step = _step_to_undo(semester.journal, out, number)
        if not is_continued:
            _prepare(semester, step)
        _say(f"taking back the run of {_describe(step)}")
        discarded = semester.journal.undo()
        records = [path for path in sorted(discarded) if path == semester.file_of(path.stem)]
        changes = [line for path in records for line in _changes(discarded[path], path)]
        overrides = out / saved_settings.OVERRIDES
        kept = None
        if overrides in discarded and discarded[overrides].exists():  # It may have new rows.
            kept = semester.journal.keep_aside(discarded[overrides], Path(overrides.name))
    with Semester(out) as restored:
        _write_deleted_reports(restored, {path.stem for path in records})
        absences = list(_absences(MissingStudents(restored)))
    for line in changes:
        _say(line)
    others = counted(len(discarded) - len(records), "other file")
    _say(f"restored the records of {counted(len(records), 'student')}, and {others}")
    if out / saved_settings.FILE in discarded:
        if saved := saved_settings.read(out):
            saved = saved_options.completed(saved, restored, lab_folders.default_rubric)
            heading = f"restored the settings (with paths from {out}):"
            _say("\n  ".join([heading, *lines.of_semester(saved, restored)]))
        else:
            _say("removed the settings, so give all your options again")
    _say(f"the replaced files are in {semester.journal.undone}, until a run changes something")
    if kept:
        _say(
            f"The upgrade had rewritten {overrides}, which is now as before. If you have added "
            f"rows since, they are in {kept}."
        )
    else:
        _say("Your own files are unchanged, so the next run applies your overrides again.")
    if changes:
        _say(
            "If you have imported that run's marks, grade the class's download again with a new "
            "export of your LMS as --roster, and import that gradebook."
        )
    for line in absences:
        _say(line)
    return 0


def _say(line: str) -> None:
    print(reports.plain(line), flush=True)


def _describe(step: Step) -> str:
    return f"{local_time(step.date)}: {step.command}"


def _step_to_undo(journal: Journal, out: Path, number: int | None) -> Step:
    """Return the last step. To repeat a command, by a slip or after a kill, takes back no more."""
    step = journal.last_step()
    if not step:
        raise Unusable(f"{out} has no run that can be taken back")
    if journal.is_undoing or number == step.number:
        return step
    command = typed(["grade", "--undo", out, "--step", step.number])
    if number is not None:
        reason = f"The last run is now step {step.number} ({_describe(step)}). To take it back:"
        raise Unusable(f"nothing was changed. {reason}\n    {command}")
    if journal.has_undone:
        raise Unusable(
            "nothing was changed. The last run is already taken back. To take back the one before "
            f"it too ({_describe(step)}), run:\n    {command}"
        )
    return step


def _prepare(semester: Semester, step: Step) -> None:
    """Make sure that taking a step back discards no other run and restores no missing student."""
    if has_run_after(semester, step):
        raise Unusable(
            f"nothing was changed. {semester.out} has had another run since the last one in its "
            f"record/undo ({_describe(step)}), and would lose parts of it. Take that run back "
            "first, where it was made, or correct the mistake by grading again"
        )
    MissingStudents(semester).set_aside(step)
    if semester.has_older_records:  # The LMS may have got the grades that these are about to lose.
        exported = Exported(semester)
        exports.carry_over(semester, exported)
        exported.save()


def _absences(missing: MissingStudents) -> Iterator[str]:
    for folder in missing.folders():
        yield (
            f"The folder and the record of {folder} are missing. --undo has not restored them, and "
            f"the next run may erase this student. {missing.how_to_bring_back(folder)}."
        )


def _changes(discarded: Path, restored: Path) -> Iterator[str]:
    """Yield a line for each lab in which two versions of a student's record differ."""
    before = _marks(discarded)
    now = _marks(restored)
    for lab in labs_in_order([*before, *now]):
        discarded_mark = before.get(lab, "no mark")
        mark = now.get(lab, "no mark")
        if discarded_mark != mark:
            yield f"{restored.stem}: Lab {label(lab)}: from {discarded_mark} back to {mark}"


def _marks(path: Path) -> dict[LabId, str]:
    account = read_account(path) if path.exists() else None
    return {lab: _mark(account, lab) for lab in account.current} if account else {}


def _mark(account: Account, lab: LabId) -> str:
    mark = account.mark(lab)
    text = "held" if mark.is_held else "no mark"
    if mark.is_given:
        text = reports.number(mark.score)
    count = len(account.works_on(lab))
    return f"{text} (submission {count})" if count > 1 else text


def _write_deleted_reports(semester: Semester, names: set[str]) -> None:
    """Write the folders that the teacher had deleted, or the next run would regrade them again."""
    most = most_by_lab(semester.graded())
    for name in semester.to_regrade & names:
        write_reports_of(semester, semester.accounts[name], most)
