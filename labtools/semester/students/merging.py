"""Join two accounts that have turned out to be one student's."""

from dataclasses import replace

from labtools.catalog import LabId
from labtools.semester.storage.basis import NEW_WORK
from labtools.semester.storage.record import Account, Semester, Work
from labtools.semester.students.accounts import add_aliases


def merge(semester: Semester, account: Account, other: Account, labs: list[LabId]) -> None:
    """Give an account the names of another and these of its labs, and drop the other."""
    if other.works and other.name in semester.to_regrade:
        semester.to_regrade.add(account.name)
    elif not account.works:  # It had no reports that the teacher could have deleted.
        semester.to_regrade.discard(account.name)
    for lab in labs:
        _merge_lab(account, other, lab)
    add_aliases(account, {other.name, *other.aliases})
    semester.drop(other.name)


def _merge_lab(account: Account, other: Account, lab: LabId) -> None:
    """Give an account the submissions and marks that both have in a lab, the later ones last."""
    both = [holder for holder in (account, other) if lab in holder.current]
    both.sort(key=lambda holder: (holder.current[lab].progress, holder.current[lab].receipt.date))
    works: list[Work] = []
    history = [entry for entry in account.history if entry.lab != lab]
    for holder in both:
        entries = [entry for entry in holder.history if entry.lab == lab]
        marks = [replace(entry, work=entry.work + len(works)) for entry in entries]
        last = both[0].last_mark(lab)
        if marks and works and last:
            marks[0] = replace(marks[0], before=last.points, reasons=[NEW_WORK], listed=False)
        history += marks
        works += holder.works_on(lab)
    account.works = [work for work in account.works if work.lab != lab] + works
    account.history = history
