"""Which labs a download is for, if --labs is left out.

Students may hand in all their labs each week, so a download may also have a lab that is not due.
"""

from labtools.catalog import LabId, label
from labtools.common.words import listed, typed, with_commands
from labtools.grading.commands import cli
from labtools.grading.loader import known
from labtools.grading.submissions import Unusable
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.settings.survey import Survey
from labtools.semester.storage.record import PROGRAMS, STARTER, Semester
from labtools.semester.storage.saved_settings import SavedSettings


def load_own(labs: list[LabId], saved: SavedSettings) -> None:
    """Load those of these labs that are the teacher's own, from where they were last."""
    for lab in labs:
        folder = saved.lab_folders.get(lab)
        if folder and not ((folder / "checks.py").is_file() and known.load(folder).id == lab):
            raise Unusable(f"lab {label(lab)} is no longer in {folder}: give its folder in --labs")


def left_out(
    survey: Survey, semester: Semester, hand_ins: list[HandIn], named: list[LabId]
) -> list[str]:
    """Return a notice if the remembered labs leave out one of the download that has no marks."""
    unmarked = {lab for hand_in in hand_ins for lab in hand_in.others} - _with_marks(semester)
    begun = [lab for lab in survey.labs() if lab in unmarked] if unmarked else []
    if not begun:
        return []
    labs = ",".join(map(cli.as_argument, [*named, *begun]))
    return [
        f"The download also has {in_words(begun)}, without marks, since it keeps the --labs of its "
        f"last run. To grade that too, give --labs {labs}"
    ]


def perhaps_not_due(
    semester: Semester, saved: SavedSettings, hand_ins: list[HandIn], due: list[LabId]
) -> list[str]:
    """Return a warning if a new download has several labs, and --labs may have been forgotten."""
    is_usual = any(download.labs for download in saved.downloads.values())
    has_others = any(hand_in.others for hand_in in hand_ins)
    unmarked = set(due) - _with_marks(semester)
    is_early = any(_is_mostly_starters(lab, hand_ins) for lab in unmarked)
    if not (is_usual and has_others) and not (len(due) > 1 and (is_usual or is_early)):
        return []
    text = (
        f"Without --labs, this run has graded {in_words(due)}. If you meant other labs, take it "
        "back, and repeat it with --labs:"
    )
    return [with_commands(text, [typed(["grade", "--undo", semester.out])])]


def in_words(labs: list[LabId]) -> str:
    """Return "lab 1", or "labs 1 and 2"."""
    noun = "lab" if len(labs) == 1 else "labs"
    return f"{noun} {listed(list(map(label, labs)))}"


def _is_mostly_starters(lab: LabId, hand_ins: list[HandIn]) -> bool:
    contents = [hand_in.of(lab).content for hand_in in hand_ins]
    return contents.count(STARTER) >= contents.count(PROGRAMS) > 0


def _with_marks(semester: Semester) -> set[LabId]:
    return {entry.lab for account in semester for entry in account.history}
