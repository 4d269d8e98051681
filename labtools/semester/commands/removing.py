"""Whether `labs grade` erases the students who are missing from OUT, and what it says of them."""

import contextlib
import os
import sys
from pathlib import Path

from labtools.common.words import plain, some, typed
from labtools.grading.reports.console import wrap
from labtools.semester.commands.batch import say
from labtools.semester.removal import MissingStudents
from labtools.semester.storage.record import Run


def confirm(missing: MissingStudents, out: Path) -> bool:
    """Tell whether the run is to erase students. A person is asked, and a script is not."""
    names = ", ".join(missing.to_erase())
    if not names or not is_at_terminal():
        return bool(names)
    _explain(
        f"The folder and the record of {names} are missing from {out}. If you have deleted them on "
        f"purpose, answer yes: once this run has graded, it erases {names} from all other files "
        "there, and --undo cannot take that back. If you answer no, the run only grades."
    )
    return _agrees(f"Erase {names}?")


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


def is_at_terminal() -> bool:
    if not all(stream and stream.isatty() for stream in (sys.stdin, sys.stderr)):
        return False
    if sys.platform != "win32":
        with contextlib.suppress(OSError):  # It is not the controlling terminal, so any may read.
            # The system would stop a job that reads in the background.
            return os.tcgetpgrp(sys.stdin.fileno()) == os.getpgrp()
    return True


def _explain(text: str) -> None:
    """Print a paragraph that leads up to a question."""
    print(f"\n{wrap(plain(text))}", file=sys.stderr)


def _agrees(question: str) -> bool:
    """Ask a question; tell whether the answer is yes."""
    print(wrap(plain(f"{question} [y/N]")), end=" ", file=sys.stderr, flush=True)
    return sys.stdin.readline().strip().lower() in ("y", "yes")
