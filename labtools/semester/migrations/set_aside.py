"""Restore the records that an older grader has set aside as damaged, though they are intact.

Release 1.4.0 did that with those of 1.5.0, and began each student's record again. So what it has
entered since is added to the old record, by the rules that would have applied if it had been able
to read it.
"""

import time
from dataclasses import replace
from itertools import product
from pathlib import Path

from labtools.common.words import some
from labtools.grading.marks import Mark
from labtools.grading.submissions.tables import Row
from labtools.semester.downloads import intake
from labtools.semester.downloads.hand_ins import Files
from labtools.semester.inputs import identity
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.migrations import digests, recovered_rows
from labtools.semester.recorded_marks.upgrades import have_same_rows
from labtools.semester.storage.basis import NEW_WORK, OVERRIDE, RUBRIC
from labtools.semester.storage.history import Entry
from labtools.semester.storage.record import Account, OlderRows, Semester, Work, read_account
from labtools.semester.students.accounts import add_aliases

_ONE_RUN = 1.0  # s within which a run has renamed all its files


def take_back(semester: Semester) -> list[str]:
    """Enter each intact record among the *.damaged files, and return a notice if there is one.

    The next save removes those files.
    """
    paths = sorted(semester.folder.glob("*.damaged"), key=_time_of, reverse=True)
    whole = {path: account for path in paths if (account := read_account(path))}
    oldest = {account.name: account for account in whole.values()}
    uploads = {work.upload for account in oldest.values() for work in account.works}
    for path, old in whole.items():
        beside = [
            whole[other] for other in whole if abs(_time_of(other) - _time_of(path)) < _ONE_RUN
        ]
        for later in _successors(old, list(semester), beside):
            _merge(old, later, uploads)
            semester.drop(later.name)
        semester.restore(old, path)
    if not oldest:
        return []
    return [
        f"An older grader had set the records of {some(sorted(oldest))} aside as damaged. They are "
        "whole, and their marks count again"
    ]


def _time_of(path: Path) -> float:
    """Return when a file NAME.NANOSECONDS.damaged was set aside."""
    stamp = path.stem.rpartition(".")[2]
    return int(stamp) / 1e9 if stamp.isdecimal() else 0


def _successors(old: Account, accounts: list[Account], beside: list[Account]) -> list[Account]:
    """Return the accounts that have been opened for a student since.

    Args:
        beside: those that were set aside in the same run. They stay apart, even with one name.
    """
    verdicts = {account: _is_same_student(old, account) for account in accounts}
    found = [account for account in accounts if verdicts[account]]
    taken = {account.name for account in beside}
    unclear = (
        account for account in accounts if verdicts[account] is None and account.name not in taken
    )
    match [account for account in unclear if _share_a_name(old, account)]:
        case [only] if sum(_share_a_name(account, only) for account in beside) == 1:
            found.append(only)
    return found


def _is_same_student(old: Account, new: Account) -> bool | None:
    """Tell whether two accounts are one student's; return None if only their names could tell."""
    before = old.student
    now = new.student
    has_ids = not any(map(identity.is_placeholder, (before.id, now.id)))
    if has_ids and old.lms == new.lms != MOODLE:
        return before.id == now.id
    if not any(map(identity.is_placeholder, (before.email, now.email))):
        return before.email.casefold() == now.email.casefold()
    if old.name == new.name:
        return True
    return False if _are_classmates(old, new) else None


def _share_a_name(one: Account, other: Account) -> bool:
    is_alias = one.name in other.aliases or other.name in one.aliases
    return is_alias or one.student.name == other.student.name


def _are_classmates(one: Account, other: Account) -> bool:
    """Tell whether two accounts have handed in one lab under different ids."""
    # What was adopted from results.json has one week's id for all its labs.
    works = [work for work in one.works if not work.adopted]
    other_works = [work for work in other.works if not work.adopted]
    for work, other_work in product(works, other_works):
        ids = {work.receipt.id, other_work.receipt.id} - {""}
        if work.lab == other_work.lab and len(ids) == 2:
            return True
    return False


def _merge(account: Account, later: Account, uploads: set[str]) -> None:
    """Add the submissions and marks of a student's later account to the earlier one.

    Args:
        uploads: the digests of all that the class had handed in before.
    """
    add_aliases(account, {*later.aliases, later.name})
    if later.student.email or not account.student.id:
        account.student = later.student
        account.lms = later.lms
    for lab in later.current:
        for number, work in enumerate(later.works_on(lab), 1):
            marks = [entry for entry in later.history if (entry.lab, entry.work) == (lab, number)]
            is_foreign = work.upload in uploads and _is_of_another_group(account, work)
            if not is_foreign and _add_work(account, work, marks):
                _add_marks(account, marks)
        mark = account.mark(lab)
        shown = later.mark(lab)
        if mark.is_given and shown.is_given and mark.score != shown.score:
            entry = Entry(
                lab,
                len(account.works_on(lab)),
                mark.score,
                mark.lab.most,
                time.time(),
                basis={},
                before=shown.score,
                reasons=["restored record"],
                release=mark.lab.release,
            )
            account.history.append(entry)


def _is_of_another_group(account: Account, new: Work) -> bool:
    """Tell whether a student has changed groups, which moves no mark: see groups.py."""
    old = account.current.get(new.lab, new)
    return len({work.receipt.group[0] for work in (old, new) if work.receipt.group}) == 2


def _add_work(account: Account, new: Work, marks: list[Entry]) -> bool:
    """Enter a submission, unless the account has it or a later one; tell whether it counts."""
    works = account.works_on(new.lab)
    files = Files(new.content, new.digest, new.sources, new.result.seed)
    repeats = [digests.is_same(work, new.upload, files, new.receipt) for work in works]
    # A submission that was adopted from results.json has no digest, but the very same results.
    if not new.upload and any(work.result.results == new.result.results for work in works):
        return works[-1].result.results == new.result.results
    if works and repeats[-1]:
        old = works[-1]
        if RUBRIC in new.basis and _is_requested_regrade(old, new, marks):
            old.result = new.result
            old.basis = new.basis
            old.checks = new.checks
            old.sandbox = new.sandbox
        if _rows_of(new):
            old.older_rows = new.older_rows
            old.override = new.override
        return True
    if any(repeats) or (works and not intake.is_later(new, works)):
        return False
    # The older grader could not know which overrides were written for an earlier submission.
    earlier_rows = [cells for work in works for _, cells in _rows_of(work)]
    own = [(file, cells) for file, cells in _rows_of(new) if cells not in earlier_rows]
    if own != _rows_of(new):
        new.older_rows = OlderRows(own)
        new.override = recovered_rows.override_of(new, [cells for _, cells in own])
    account.works.append(new)
    return True


def _rows_of(work: Work) -> list[tuple[str | None, Row]]:
    return work.older_rows.in_force if work.older_rows else []


def _is_requested_regrade(old: Work, new: Work, marks: list[Entry]) -> bool:
    """Tell whether the teacher has asked for a second result of the same files."""
    if not Mark(old.result, old.override).is_given:
        return True
    return Mark(new.result, new.override).judged and (
        not have_same_rows(old.tests, new.tests)
        or old.basis.get(OVERRIDE, "") != new.basis[OVERRIDE]
        or any(mark.listed and {*mark.reasons} - {OVERRIDE} for mark in marks[1:])
    )


def _add_marks(account: Account, marks: list[Entry]) -> None:
    """Enter the marks that a later account has for the submission that counts."""
    for entry in marks:
        last = account.last_mark(entry.lab)
        count = len(account.works_on(entry.lab))
        if last and entry.date <= last.date:  # A run has merged it already, and was then killed.
            continue
        entry = replace(entry, work=count, basis=entry.basis | {NEW_WORK: str(count)})
        if entry.reasons:
            account.history.append(entry)
        else:
            account.enter(replace(entry, listed=False))
