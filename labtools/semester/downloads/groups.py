"""Keep a group's submission with those who have handed it in.

The class list has today's groups, and a download may be of an earlier week. So for each lab, the
members in the record go before those in the list.
"""

from dataclasses import replace

from labtools.catalog import LabId, label
from labtools.semester.downloads.hand_ins import HandIn
from labtools.semester.inputs.class_lists import Line
from labtools.semester.storage.record import PROGRAMS, Account, Run, Semester, Work
from labtools.semester.students.group_names import is_of_group


def keep_members(semester: Semester, run: Run, hand_in: HandIn) -> None:
    """Give a group's submission its members for each lab in which they are not today's."""
    _, receipt = hand_in.members[0]
    if not receipt.group or len(hand_in.submission.students) > 1:  # Gradescope names the members.
        return
    sheet = run.class_list
    today = [account for account, _ in hand_in.members]
    ids = {}
    if sheet and sheet.lms:
        ids = {line.account: line.student.id for line in sheet.lines}
    for lab in run.labs:
        members = _members(semester, hand_in, lab, today, sheet.lines if sheet else [])
        if set(members) == set(today):
            continue
        receipts = (replace(receipt, id=ids.get(account.name, "")) for account in members)
        hand_in.members_by_lab[lab] = list(zip(members, receipts, strict=True))
        if sheet and lab in hand_in.labs:
            run.notices.append(
                f"Lab {label(lab)}: {hand_in.submission.title} counts for {_names(members)}, "
                f"although the group is now {_names(today)}: to let it count for another "
                "student, grade a copy in a folder with that student's name"
            )


def _members(
    semester: Semester, hand_in: HandIn, lab: LabId, today: list[Account], lines: list[Line]
) -> list[Account]:
    """Return the students for whom one lab of a group's submission counts."""
    submission = hand_in.submission

    def is_this_group_s(work: Work) -> bool:
        # A starter, or a lab that is missing, may be handed in later by other members.
        is_handed_in = work.content == PROGRAMS or work.upload == hand_in.upload
        return is_handed_in and is_of_group(work.receipt, submission.title, submission.lms, lines)

    works = {account: own for account in semester if (own := account.works_on(lab))}
    last = {account: own[-1] for account, own in works.items()}
    # A submission of a student's own ends the membership, unless the class list keeps it.
    recorded = []
    for account, own in works.items():
        relevant = own if account in today else own[-1:]
        if any(map(is_this_group_s, relevant)):
            recorded.append(account)
    in_groups = [
        account for account, work in last.items() if work.receipt.group and work.content == PROGRAMS
    ]
    without_mark = [account for account in today if account not in in_groups]
    history = (entry for account in recorded for entry in account.history)
    if recorded and not any(entry.lab == lab and entry.listed for entry in history):
        # No run has given the mark yet. One that was killed may have saved only some members.
        recorded += [account for account in without_mark if account not in recorded]
    renamed = [account for account in in_groups if last[account].digest == hand_in.of(lab).digest]
    # A new group of students who all have a mark from other groups was formed for a retake.
    return recorded or without_mark or renamed or today


def _names(accounts: list[Account]) -> str:
    return ", ".join(sorted(account.student.name for account in accounts))
