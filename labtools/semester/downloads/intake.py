"""Enter the submissions of SUBS into the record, and tell which of them count."""

from collections import defaultdict
from dataclasses import replace
from pathlib import Path

from labtools.catalog import REQUIRED, LabId, label, labs_in_order
from labtools.grading.engine.grade import unjudged
from labtools.grading.engine.options import Options
from labtools.grading.submissions import Unusable, tasks
from labtools.grading.submissions.submission import Receipt
from labtools.semester.downloads import anonymous, assignments, earlier_labs, groups
from labtools.semester.downloads.hand_ins import HandIn, follow_maps, have_other_libraries, receive
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.inputs.splitting import collect
from labtools.semester.storage.copies import reading
from labtools.semester.storage.record import NOTHING, PROGRAMS, Account, Run, Semester, Work
from labtools.semester.students import accounts
from labtools.semester.students.accounts import Directory
from labtools.semester.students.classroom import ClassroomDirectory

_Offer = tuple[HandIn, Work]


def look_into(
    semester: Semester, run: Run, subs: Path, scratch: Path, maps: dict[LabId, Path]
) -> list[HandIn]:
    """Find the submissions in SUBS, with their students and labs; raise Unusable for a mistake."""
    lines = run.class_list.lines if run.class_list else []
    names_before = accounts.listed_names(semester)
    ids = {account.student.id for account in semester}
    ids |= {line.student.id for line in lines}
    has_logins = bool(run.class_list and run.class_list.has_logins)
    roster = collect(subs, scratch, semester.out, ids, has_logins)
    directory = (
        ClassroomDirectory(semester, run, roster)
        if has_logins
        else Directory(semester, run.class_list)
    )
    hand_ins = receive(roster, directory, run.labs)
    for line in lines:
        directory.of_line(line)
    anonymous.join_revealed(semester, hand_ins, run.class_list)
    run.notices += accounts.renamings(names_before)
    for hand_in in hand_ins:
        groups.keep_members(semester, run, hand_in)
    if maps:
        with reading("map", "map" in run.remembered):
            follow_maps(semester, run, hand_ins, maps)
    own = [path.name for path in (*run.own_files, *maps.values())]
    if has_logins:
        own.append("scores.csv")  # Classroom 50 puts it beside the repositories.
    run.strays = [name for name in roster.strays if name not in own]
    return hand_ins


def take_in(
    semester: Semester, run: Run, hand_ins: list[HandIn], options: Options, maps: dict[LabId, Path]
) -> None:
    """Add the new submissions to the semester; raise Unusable for a mistake.

    The tasks in `options` get what the record shows of their editions.
    """
    date_tasks(semester, options)
    if not run.are_labs_named:
        assignments.leave_out_strays(semester, run, hand_ins)
        earlier_labs.pass_over(hand_ins)
    _require_fitting_maps(hand_ins, maps)
    _enter(run, hand_ins, options, assignments.labs_of_others(semester, run.class_list))
    covered = {lab for hand_in in hand_ins for lab in hand_in.labs}
    run.due = [lab for lab in run.labs if lab in covered]
    _add_notices(semester, run, hand_ins, options)


def date_tasks(semester: Semester, options: Options) -> None:
    """Give the tasks what the record shows of their editions."""
    # The history keeps a mark's release also after --new-marks has replaced its result.
    entries = [entry for account in semester for entry in account.history]
    for lab, task in options.tasks.items():
        releases = [entry.release for entry in entries if entry.lab == lab]
        options.tasks[lab] = tasks.of_record(task, releases)


def _require_fitting_maps(hand_ins: list[HandIn], maps: dict[LabId, Path]) -> None:
    """Raise Unusable if a remembered map may pass over a student's repair in another folder."""
    for hand_in in hand_ins:
        left_alone = {lab for _, lab in hand_in.passed_over}
        for lab in hand_in.changed_elsewhere:
            if lab not in left_alone:
                raise Unusable(
                    f"{hand_in.submission.name} has changed, but not in the folder that "
                    f"{maps[lab]} names for lab {label(lab)}: give the map as --map if it still "
                    "holds, or else --reset map"
                )


def require_a_lab(semester: Semester, run: Run, hand_ins: list[HandIn], subs: Path) -> None:
    """Raise Unusable if SUBS has nothing to grade, with the reason if one is known."""
    works = (work for hand_in in hand_ins for _, work in hand_in.works)
    has_commands = any(work.override.commands for work in works)
    has_labs = any(
        hand_in.files or hand_in.fault or any(map(hand_in.has_lost, run.due))
        for hand_in in hand_ins
    )
    if run.due and (has_commands or has_labs):
        return
    why = next((f" ({hand_in.fault})" for hand_in in hand_ins if hand_in.fault), "")
    others = labs_in_order(lab for hand_in in hand_ins for lab in hand_in.others)
    if others:
        why += f" to grade: --labs or the rubric leaves out lab {', '.join(map(label, others))}"
    elif run.left_out:
        why += f"; {run.left_out}"
    elif "labs" in run.remembered and set(semester.labs) - set(REQUIRED):
        why += f" among {', '.join(map(label, run.labs))}: name any other with --labs"
    raise Unusable(f"no submission in {subs} holds a lab{why}")


def _add_notices(semester: Semester, run: Run, hand_ins: list[HandIn], options: Options) -> None:
    for lab in options.labs:
        if lab not in run.labs and any(lab in hand_in.others for hand_in in hand_ins):
            run.notices.append(f"Lab {label(lab)} is not graded: the rubric has no check of it")
    for path in semester.damaged:
        run.notices.append(f"{path} was damaged, so that student's history starts again")
    first, *others = hand_ins
    has_rival = any(files.has_rival for files in first.files.values())
    if not others and not first.submission.lms and has_rival:
        name = first.submission.name
        run.notices.append(
            f"{name} was graded as one student. If it is the class, give it as SUBS, and delete "
            f"{name} and record/{name}.json in OUT"
        )


def _enter(run: Run, hand_ins: list[HandIn], options: Options, elsewhere: set[LabId]) -> None:
    """Add the submissions that are new to their students' accounts, and fill in `works`.

    Args:
        elsewhere: the labs for which a teacher's own folder must not get the worksheet's id.
    """
    for (account, lab), own in _offers(run, hand_ins, options, elsewhere).items():
        *others, (hand_in, work) = _in_order(own, account.works_on(lab))
        _offer(run, hand_in, account, work)
        is_counted = (account, account.current[lab]) in hand_in.works
        if is_counted:
            account.current[lab].rival = ""
        for other, other_work in others:
            if other_work.programs in ("", work.programs):
                continue
            if other_work.receipt.place == work.receipt.place and is_counted:
                account.current[lab].rival = other.submission.name
            elif is_later(other_work, account.works_on(lab)):
                _skip(run, other, account, other_work)  # Only a repeated download ranks above it.


def _offers(
    run: Run, hand_ins: list[HandIn], options: Options, elsewhere: set[LabId]
) -> dict[tuple[Account, LabId], list[_Offer]]:
    """Return what SUBS has of each student's labs, without the changes that are passed over."""
    offers = defaultdict(list)
    passed_over = defaultdict(list)
    for hand_in in hand_ins:
        for lab in hand_in.labs:
            for account, receipt in hand_in.members_in(lab):
                if lab in elsewhere and not hand_in.submission.lms:
                    receipt = replace(receipt, id="")
                work = _as_work(hand_in, lab, receipt, options)
                if _is_passed_over(hand_in, account, work):
                    passed_over[lab].append(account.name)
                else:
                    offers[account, lab].append((hand_in, work))
    run.notices += earlier_labs.notices(passed_over)
    return offers


def _as_work(hand_in: HandIn, lab: LabId, receipt: Receipt, options: Options) -> Work:
    [pending] = unjudged(replace(options, labs=[lab]), hand_in.fault or "it is not graded yet")
    files = hand_in.of(lab)
    work = Work(receipt, pending, files.content, files.digest, hand_in.upload, files.sources)
    work.programs = files.programs
    return work


def _is_passed_over(hand_in: HandIn, account: Account, new: Work) -> bool:
    """Tell whether a submission would replace a marked one that is to be left alone."""
    if (account, new.lab) not in hand_in.passed_over:
        return False
    old = account.current[new.lab]
    return new.progress >= old.progress and not is_repeat(old, new)


def _in_order(offers: list[_Offer], works: list[Work]) -> list[_Offer]:
    """Return what SUBS has of a student's lab, the latest last."""
    has_serials = all(new.receipt.serial for _, new in offers)

    def rank(offer: _Offer) -> tuple[float, ...]:
        _, new = offer
        if has_serials:
            return *new.progress, new.receipt.serial, new.receipt.date
        repeats = [is_repeat(work, new) for work in works]
        is_replaced = any(repeats) and not repeats[-1]
        first_date = min(work.receipt.date for _, work in offers if work.programs == new.programs)
        return *new.progress, not is_replaced, first_date, new.receipt.date

    return sorted(offers, key=rank)


def _offer(run: Run, hand_in: HandIn, account: Account, new: Work) -> None:
    works = account.works_on(new.lab)
    if works and is_repeat(works[-1], new):
        _refresh(works[-1], new, is_alone=len(hand_in.files) == 1)
    elif not works or _replaces(hand_in, new, works):
        account.works.append(new)
    else:
        _skip(run, hand_in, account, new)
        return
    counting = account.current[new.lab]
    hand_in.works.append((account, counting))
    if (account, new.lab) not in hand_in.passed_over:  # It belongs to an earlier assignment.
        run.handed_in.add((counting, new.receipt.id))


def _replaces(hand_in: HandIn, new: Work, works: list[Work]) -> bool:
    # Of a student's two folders, the teacher has taken out the one that had counted.
    if new.content == PROGRAMS and works[-1].rival == hand_in.submission.name:
        return True
    return is_later(new, works) and (new.content != NOTHING or not hand_in.files)


def is_repeat(old: Work, new: Work) -> bool:
    """Tell whether two submissions have the same programs."""
    if old.programs and old.programs == new.programs:
        return True
    return old.upload == new.upload and not have_other_libraries(old.digest, new.digest)


def _repeated(works: list[Work], new: Work) -> list[Work]:
    """Return the submissions that a new one repeats.

    Next week's program in the same folder must not bring back those that a resit has replaced.
    """

    def is_brought_back(work: Work) -> bool:
        sources = work.sources.items()
        is_extended = new.content == PROGRAMS and sources <= new.sources.items()
        return is_extended and not sources <= works[-1].sources.items()

    return [work for work in works if is_repeat(work, new) or is_brought_back(work)]


def is_later(new: Work, works: list[Work]) -> bool:
    """Tell whether a submission replaces the last of these. A starter never replaces programs."""
    old = works[-1]
    serial = max(work.receipt.serial for work in works)
    if new.progress != old.progress:
        return new.progress > old.progress
    if 0 < new.receipt.serial < serial:
        return False
    if new.receipt.serial > old.receipt.serial > 0:
        return True
    # A download has a new date each time, also for the files that it had before.
    if _repeated(works, new):
        return False
    return new.receipt.place == old.receipt.place or new.receipt.date >= old.receipt.date


def _refresh(old: Work, new: Work, is_alone: bool) -> None:
    """Update a recorded submission from a new download of the same files."""
    before = old.receipt
    now = new.receipt
    if now.lms == MOODLE:  # This run may lack the worksheet.
        now = replace(now, late=before.late)
    if before.group and not now.group:  # A member's copy must not escape the group's rows.
        now = replace(before, id=now.id or before.id)
    # A later week's submission may have this lab too, but its receipt is of another assignment.
    is_same_assignment = is_alone or old.upload == new.upload
    if is_same_assignment and before.id in ("", now.id) and now.serial >= before.serial:
        is_dated = old.content != NOTHING
        old.receipt = replace(now, date=before.date, place=before.place) if is_dated else now
    old.content = new.content
    old.digest = new.digest
    old.programs = new.programs
    old.upload = new.upload
    old.sources = new.sources


def _skip(run: Run, hand_in: HandIn, account: Account, new: Work) -> None:
    """Tell why a submission does not count, unless that is to be expected."""
    works = account.works_on(new.lab)
    name = hand_in.submission.name
    repeated = _repeated(works, new)
    counting = works[-1].receipt
    is_newer = new.receipt.date >= counting.date or new.receipt.place == counting.place
    if repeated and is_newer and new.content == PROGRAMS:
        run.notices.append(
            f"{account.name}: Lab {label(new.lab)}: {name} is submission "
            f"{works.index(repeated[-1]) + 1} again, so submission {len(works)} still counts; "
            "to let it count instead, add a comment to one of its programs"
        )
    elif not repeated:
        why = _why_not_counted(hand_in, new)
        if why:
            hand_in.doubt(account, new.lab, f"{why}, so the submission before it counts")


def _why_not_counted(hand_in: HandIn, new: Work) -> str:
    """Return why a new submission does not count, unless that is to be expected."""
    name = hand_in.submission.name
    if hand_in.fault:
        return f"the submission {name} cannot be read ({hand_in.fault})"
    if new.content == PROGRAMS:
        return f"the submission {name} is older (to let it count, give its file a new date)"
    has_other_labs = any(files.content == PROGRAMS for files in hand_in.files.values())
    return "" if has_other_labs else f"the submission {name} has nothing for this lab"
