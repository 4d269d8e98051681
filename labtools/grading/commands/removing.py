"""Whether `labs grade` erases the students who are missing from OUT, and what it says of them."""

from pathlib import Path

from labtools.common.words import typed
from labtools.grading.commands import asking
from labtools.grading.commands.batch import say
from labtools.grading.reports.review import some
from labtools.grading.term.record import Run
from labtools.grading.term.removal import MissingStudents


def confirm(missing: MissingStudents, out: Path) -> bool:
    """Tell whether the run is to erase students. A person is asked, and a script is not."""
    names = ", ".join(missing.to_erase())
    if not names or not asking.is_at_terminal():
        return bool(names)
    asking.explain(
        f"The folder and the record of {names} are missing from {out}. If you have deleted them on "
        f"purpose, answer yes: once this run has graded, it erases {names} from all other files "
        "there, and --undo cannot take that back. If you answer no, the run only grades."
    )
    return asking.agrees(f"Erase {names}?")


def carry_out(missing: MissingStudents, is_confirmed: bool, out: Path, run: Run) -> None:
    """Erase the missing students, or say how to bring them back. The run must have graded."""
    undo = typed(["grade", "--undo", out])
    for folder in missing.entered_anew():
        run.warnings.append(
            f"The folder and the record of {folder} were missing, but your files name this "
            "student, who now has a new record without the earlier marks. If that is a mistake, "
            f"first take this run back with `{undo}`. {missing.how_to_bring_back(folder)}"
        )
    if not is_confirmed:
        for folder in sorted(set(missing.folders()).intersection(missing.to_erase())):
            run.warnings.append(
                f"The folder and the record of {folder} are missing, so the reports and the "
                f"gradebook lack this student. {missing.how_to_bring_back(folder)}"
            )
    elif erased := missing.erase():
        say(f"erased from the rest of {out}, since their records are deleted: {some(erased)}")
