"""Which labs a download is for, if --labs is left out.

Students may hand in all their labs each week. A wrong guess then lets a repair after the deadline
replace a mark, or gives marks for a lab that is not due.
"""

from labtools.catalog import REQUIRED, LabId, label
from labtools.common.words import listed
from labtools.grading.commands.request import Request
from labtools.grading.commands.survey import Survey
from labtools.grading.loader import known
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.guesses import WouldGuess
from labtools.grading.term.record import PROGRAMS, STARTER, Term
from labtools.grading.term.saved_settings import SavedSettings


def remembered(saved: SavedSettings, survey: Survey, term: Term) -> list[LabId]:
    """Return the labs that an earlier run has named for a download; none for 1 to 6."""
    if download := saved.downloads.get(survey.digest):
        return [_loaded(lab, saved) for lab in download.labs]
    if not saved.needs_labs:
        return []
    found = survey.labs_among(known.ids())
    if len(found) == 1 and found[0] in REQUIRED:
        return []
    # A lab with marks is no safe example: the download may be for a lab that no run has named yet.
    choices: list[object] = [[lab] for lab in found if lab not in term.labs]
    content = in_words(found) if found else "none of ours; name your own by its folder"
    reason = f"Earlier runs had --labs, and this download has {content}."
    raise WouldGuess("labs", reason, *choices or ["LAB"])


def require_begun(term: Term, hand_ins: list[HandIn], due: list[LabId]) -> None:
    """Raise WouldGuess if a lab would get its first marks only because some students work ahead."""
    marked = with_marks(term)
    early = []
    for lab in due:
        contents = [hand_in.of(lab).content for hand_in in hand_ins]
        if lab not in marked and contents.count(STARTER) >= contents.count(PROGRAMS) > 0:
            early.append(lab)
    if early and early != due:
        reason = (
            f"Lab {labels(early)} may not be due: at least half of those who have it have only "
            "the starter."
        )
        raise WouldGuess("labs", reason, [lab for lab in due if lab not in early], due)


def left_out(
    request: Request, survey: Survey, term: Term, hand_ins: list[HandIn], named: list[LabId]
) -> list[str]:
    """Return a notice if the remembered labs leave out one of the download that has no marks."""
    unmarked = {lab for hand_in in hand_ins for lab in hand_in.others} - with_marks(term)
    if not unmarked:
        return []
    begun = [lab for lab in survey.labs_among(known.ids()) if lab in unmarked]
    if not begun:
        return []
    return [
        f"{request.subs} also has lab {labels(begun)}, without marks, since it keeps the --labs of "
        f"its last run. To grade that too, run:\n    {request.command(labs=[*named, *begun])}"
    ]


def labels(labs: list[LabId]) -> str:
    return ", ".join(map(label, labs))


def in_words(labs: list[LabId]) -> str:
    """Return "lab 1", or "labs 1 and 2"."""
    noun = "lab" if len(labs) == 1 else "labs"
    return f"{noun} {listed(list(map(label, labs)))}"


def with_marks(term: Term) -> set[LabId]:
    return {entry.lab for account in term for entry in account.history}


def _loaded(lab: LabId, saved: SavedSettings) -> LabId:
    """Load a lab of the teacher's own from where it was last; return its id."""
    folder = saved.lab_folders.get(lab)
    if folder and not ((folder / "checks.py").is_file() and known.load(folder).id == lab):
        raise WouldGuess("labs", f"Lab {label(lab)} is no longer in {folder}.", "FOLDER")
    return lab
