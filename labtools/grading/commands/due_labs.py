"""Which labs a download is for, if --labs is left out.

Students may hand in all their labs each week. A wrong guess then lets a repair after the deadline
replace a mark, or gives marks for a lab that is not due.
"""

import contextlib
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading import submissions
from labtools.grading.commands.request import Request, WouldGuess
from labtools.grading.common.files import entries
from labtools.grading.loader import known
from labtools.grading.submissions import Unusable
from labtools.grading.term import downloads
from labtools.grading.term.basis import hashed
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import PROGRAMS, STARTER, Term
from labtools.grading.term.saved_settings import SavedSettings


def digest_of(subs: Path, out: Path) -> str:
    """Return what identifies a download. Its path does not, since the next may overwrite it."""
    if not subs.is_dir():
        return hashed(submissions.digest(subs))
    # OUT and the teacher's tables may lie beside the submissions.
    paths = [path for path in entries(subs) if path.resolve() != out.resolve()]
    paths = [path for path in paths if path.suffix != ".csv"]
    return hashed([(path.name, submissions.digest(path)) for path in paths])


def named(
    request: Request, saved: SavedSettings, digest: str, term: Term, scratch: Path
) -> list[LabId]:
    """Return the labs that this or an earlier run has named for a download; none for 1 to 6."""
    if "labs" in request.given:
        return request.given["labs"] or []
    if download := saved.downloads.get(digest):
        return [_loaded(lab, saved, request) for lab in download.labs]
    if not saved.needs_labs:
        return []
    for folder in saved.lab_folders.values():
        with contextlib.suppress(Unusable):  # Then that lab is not proposed.
            known.load(folder)
    found = downloads.labs_found(submissions.collect(request.subs, scratch, request.out))
    # A lab with marks is no safe example: the download may be for a lab that no run has named yet.
    commands = [request.command(labs=[lab]) for lab in found if lab not in term.labs]
    raise WouldGuess(
        f"Earlier runs had --labs, but none is saved for the files in {request.subs}. Name the "
        "labs that they are for, and a lab of your own by its folder. For example:",
        *commands or [request.command(labs="LAB")],
    )


def require_begun(request: Request, term: Term, hand_ins: list[HandIn], due: list[LabId]) -> None:
    """Raise WouldGuess if a lab would get its first marks only because some students work ahead."""
    marked = {entry.lab for account in term for entry in account.history}
    early = []
    for lab in due:
        contents = [hand_in.of(lab).content for hand_in in hand_ins]
        if lab not in marked and contents.count(STARTER) >= contents.count(PROGRAMS) > 0:
            early.append(lab)
    if early and early != due:
        raise WouldGuess(
            f"Lab {', '.join(map(label, early))} may not be due: at least half of those who have "
            "it have only the starter. Name the labs to grade:",
            request.command(labs=[lab for lab in due if lab not in early]),
            request.command(labs=due),
        )


def _loaded(lab: LabId, saved: SavedSettings, request: Request) -> LabId:
    """Load a lab of the teacher's own from where it was last; return its id."""
    folder = saved.lab_folders.get(lab)
    if folder and not ((folder / "checks.py").is_file() and known.load(folder).id == lab):
        reason = f"Lab {label(lab)} is no longer in {folder}. Name its folder:"
        raise WouldGuess(reason, request.command(labs="FOLDER"))
    return lab
