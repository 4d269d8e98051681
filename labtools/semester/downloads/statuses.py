"""What the status column of Moodle's worksheet tells: which submissions are late, or drafts."""

from dataclasses import replace

from labtools.semester.inputs.class_lists import Line
from labtools.semester.inputs.exports import MOODLE, moodle_owner
from labtools.semester.storage.record import Account, Run, Semester


def enter(semester: Semester, run: Run) -> None:
    """Record lateness, and name the drafts. The submissions must already have their overrides."""
    if run.class_list and run.class_list.lms == MOODLE:
        _enter_lateness(semester, run, run.class_list.lines)
        _name_drafts(semester, run, run.class_list.lines)


def _enter_lateness(semester: Semester, run: Run, lines: list[Line]) -> None:
    """Read from Moodle's worksheet which submissions were late. Canvas has that in file names."""
    late = []
    unclear = []
    for line in lines:
        works = semester.accounts[line.account].current.values()
        own = [work for work in works if work.receipt.id == line.student.id]
        if line.late is None:
            if own and line.may_be_late:
                unclear.append(f"{line.student.name} ({line.may_be_late})")
            continue
        for work in own:
            work.receipt = replace(work.receipt, late=bool(line.late))
        if own and line.late:  # Without a submission, the time is that since the deadline.
            late.append(f"{line.student.name} ({line.late})")
    if late:
        run.facts.append(f"handed in late: {', '.join(late)}")
    if unclear:
        run.notices.append(
            f"These may have handed in late: {', '.join(unclear)}. The reports do not show it, "
            "since the worksheet has no heading that the grader knows for Moodle's status: "
            "rename that column to Status, and repeat this command"
        )


def _name_drafts(semester: Semester, run: Run, lines: list[Line]) -> None:
    """Add a notice of the students whose files are in the download, but were not submitted."""
    drafts = []
    for line in lines:
        if line.draft and _has_unreviewed_upload(semester.accounts[line.account], line, run):
            drafts.append(line)
    if not drafts:
        return
    # With blind marking, only the id tells the students apart.
    names = ", ".join(f"{line.student.name} ({line.student.id})" for line in drafts)
    run.notices.append(
        f'These have only a draft in Moodle, with the status "{drafts[0].draft}": {names}. A draft '
        "is graded like a submission: in the overrides, accept its mark by adjust 0 or give points"
    )


def _has_unreviewed_upload(account: Account, line: Line, run: Run) -> bool:
    """Tell whether a lab that counts came through the row's assignment, and has no review."""
    id_ = line.student.id
    for lab, work in account.current.items():
        # A submission that is handed in again unchanged keeps its first receipt.
        is_of_assignment = work.receipt.id == id_ or (work, id_) in run.handed_in
        if is_of_assignment and moodle_owner(work.receipt) and not account.mark(lab).is_reviewed:
            return True
    return False
