"""Give students the marks that they got anonymously, once the LMS has revealed their names.

Moodle keeps a participant's number when it reveals the name, and Canvas the id of each file.
"""

from collections.abc import Iterator

from labtools.grading.submissions.submission import Receipt
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.inputs.class_lists import ClassList
from labtools.semester.inputs.exports import ANONYMOUS_IN_CANVAS, CANVAS, MOODLE
from labtools.semester.inputs.identity import letters
from labtools.semester.storage.record import Account, Semester
from labtools.semester.students import merging

_PSEUDONYMS = "Participant", ANONYMOUS_IN_CANVAS  # in a download


def join_revealed(semester: Semester, hand_ins: list[HandIn], roster: ClassList | None) -> None:
    """Merge each anonymous account into the one that this run has found for its student."""
    in_this_run = {account for hand_in in hand_ins for account, _ in hand_in.members}
    if roster:
        in_this_run.update(semester.accounts[line.account] for line in roster.lines)
    unmet = [account for account in semester if account not in in_this_run]
    pairs = dict(_by_download(unmet, hand_ins))
    if roster and roster.lms == MOODLE:
        pairs.update(_by_worksheet(semester, unmet, roster))
    for nameless, account in pairs.items():
        # An earlier run may have entered the same files under the name.
        uploads = {(work.lab, work.upload) for work in account.works}
        labs = [lab for lab, work in nameless.current.items() if (lab, work.upload) not in uploads]
        account.pseudonym = nameless.student.name
        merging.merge(semester, account, nameless, labs)


def _by_worksheet(
    semester: Semester, unmet: list[Account], worksheet: ClassList
) -> Iterator[tuple[Account, Account]]:
    """Yield each account that is called like a row's identifier, with that row's account."""
    by_identifier = {}
    for account in unmet:
        if account.lms == MOODLE:
            by_identifier[letters(account.student.name + account.student.id)] = account
    for line in worksheet.lines:
        if nameless := by_identifier.get(letters(line.identifier)):
            yield nameless, semester.accounts[line.account]


def _by_download(unmet: list[Account], hand_ins: list[HandIn]) -> Iterator[tuple[Account, Account]]:
    """Yield each account whose submission has come again under a name, with the named account."""
    by_number = {}
    for account in unmet:
        if account.student.email:
            continue
        for work in account.works:
            if number := _number(work.receipt):
                by_number[number] = account, work
    for hand_in in hand_ins:
        account, receipt = hand_in.members[0]
        number = _number(receipt)
        if receipt.group or number not in by_number:
            continue
        nameless, work = by_number[number]
        # A group can have a participant's number, so that alone is not enough.
        is_anonymous = nameless.student.name in _PSEUDONYMS and work.lab in hand_in.labs
        if is_anonymous or (receipt.lms == MOODLE and work.upload == hand_in.upload):
            yield nameless, account


def _number(receipt: Receipt) -> str:
    """Return what stays the same when an LMS reveals the name of a submission, if anything."""
    number = {MOODLE: receipt.id, CANVAS: receipt.serial}.get(receipt.lms)
    return f"{receipt.lms} {number}" if number else ""
