"""Enter the submissions of SUBS into the record, and tell which of their works count."""

from collections import defaultdict
from dataclasses import replace
from pathlib import Path

from labtools.catalog import label
from labtools.grading import submissions
from labtools.grading.grade import Options, unjudged
from labtools.grading.reports.marks import labs_in_order
from labtools.grading.submissions import Unusable
from labtools.grading.term import decisions, downloads
from labtools.grading.term.downloads import HandIn
from labtools.grading.term.record import NOTHING, PROGRAMS, Account, Run, Term, Work
from labtools.grading.term.students import Directory


def take_in(
    term: Term, run: Run, subs: Path, scratch: Path, options: Options, map_file: Path | None
) -> list[HandIn]:
    """Add SUBS, the class list and the overrides to the term; raise Unusable for a mistake."""
    seen = {work for account in term for work in account.works}
    lines = run.class_list.lines if run.class_list else []
    ids = {one.student.id for one in term} | {line.student.id for line in lines}
    roster = submissions.collect(subs, scratch, term.out, ids)
    directory = Directory(term, run.class_list)
    hand_ins = downloads.receive(roster, directory, run.labs)
    for line in lines:
        directory.of_line(line)
    if map_file:
        downloads.follow_map(term, hand_ins, map_file, run.labs)
    _enter(hand_ins, options)
    due = {work for hand_in in hand_ins for _, work in hand_in.works}
    decisions.tie(term, run.overrides, options, seen, due)
    run.due = [lab for lab in run.labs if any(lab in hand_in.labs for hand_in in hand_ins)]
    has_commands = any(work.override.commands for one in hand_ins for _, work in one.works)
    if not run.due or not (has_commands or any(one.files or one.fault for one in hand_ins)):
        why = next((f" ({one.fault})" for one in hand_ins if one.fault), "")
        if others := labs_in_order(lab for one in hand_ins for lab in one.others):
            why += f" to grade: --labs or the rubric leaves out lab {', '.join(map(label, others))}"
        raise Unusable(f"no submission in {subs} holds a lab{why}")
    _add_notices(term, run, hand_ins, options)
    run.strays = [name for name in roster.strays if not _is_own_file(name, run, map_file)]
    return hand_ins


def _is_own_file(name: str, run: Run, map_file: Path | None) -> bool:
    paths = run.overrides, map_file, run.class_list and run.class_list.path
    return any(path.name == name for path in paths if path)


def _add_notices(term: Term, run: Run, hand_ins: list[HandIn], options: Options) -> None:
    for lab in (lab for lab in options.labs if lab not in run.labs):
        if any(lab in hand_in.others for hand_in in hand_ins):
            run.notices.append(f"Lab {label(lab)} is not graded: the rubric has no test of it")
    for path in term.damaged:
        run.notices.append(f"{path} was damaged, so that student's history begins anew")
    first, *others = hand_ins
    if not others and not first.submission.lms and any(f.has_rival for f in first.files.values()):
        name = first.submission.name
        run.notices.append(
            f"{name} was graded as one student. If it is the class, give it as SUBS, and delete "
            f"{name} and record/{name}.json in OUT"
        )


def _enter(hand_ins: list[HandIn], options: Options) -> None:
    """Add the works that are new to their students' accounts, and fill in `works`."""
    offers = defaultdict(list)
    for hand_in in hand_ins:
        for account, receipt in hand_in.members:
            for lab in hand_in.labs:
                offers[account.name, lab].append((hand_in, account, receipt))
    for (_, lab), own in offers.items():
        own.sort(key=lambda offer: (offer[0].of(lab).content, offer[2].serial, offer[2].date))
        hand_in, account, receipt = own[-1]
        [pending] = unjudged(replace(options, labs=[lab]), hand_in.fault or "it is not graded yet")
        files = hand_in.of(lab)
        work = Work(receipt, pending, files.content, files.digest, hand_in.upload, files.sources)
        _offer(hand_in, account, work)
        for other, _, its in own[:-1]:
            if its.place == receipt.place and other.of(lab).digest not in ("", files.digest):
                both = f"{other.submission.name} and {hand_in.submission.name}"
                hand_in.doubt(account, lab, f"{both} are both this student's; the second counts")


def _offer(hand_in: HandIn, account: Account, new: Work) -> None:
    old = account.current.get(new.lab)
    if old and _is_same(old, new, hand_in.of(new.lab).seed):
        _refresh(old, new, is_alone=len(hand_in.files) == 1)
        hand_in.works.append((account, old))
    elif not old or (_is_later(new, account) and (new.content != NOTHING or not hand_in.files)):
        for work in account.works_on(new.lab):
            work.sources = {}
        account.works.append(new)
        hand_in.works.append((account, new))
    elif why := _surprise(hand_in, account, new):
        hand_in.doubt(account, new.lab, f"{why}, so the work before it counts")


def _is_same(old: Work, new: Work, seed: int | None) -> bool:
    if old.upload:
        return old.upload == new.upload or old.digest == new.digest != ""
    # An older grader stored no digest. Its seed is a hash of the programs, unless it was given one.
    if old.receipt.serial and new.receipt.serial:
        return old.receipt.serial == new.receipt.serial
    if (old.content == NOTHING) != (new.content == NOTHING):
        return False
    return old.result.seed in (None, seed) or new.receipt.date <= old.receipt.date


def _is_later(new: Work, account: Account) -> bool:
    """Tell whether a work replaces the one that counts. A starter never replaces programs."""
    *before, old = account.works_on(new.lab)
    if new.content != old.content:
        return new.content > old.content
    if new.receipt.serial and old.receipt.serial and new.receipt.serial != old.receipt.serial:
        return new.receipt.serial > old.receipt.serial
    if new.receipt.place == old.receipt.place:
        return True
    is_known = any(work.upload == new.upload for work in before)
    return new.receipt.date > old.receipt.date if is_known else new.receipt.date >= old.receipt.date


def _refresh(old: Work, new: Work, is_alone: bool) -> None:
    """Keep what is now known of a work that was there before."""
    before, now = old.receipt, new.receipt
    # A later week's submission may have this lab too, but its receipt is of another assignment.
    is_same_assignment = is_alone or old.upload in ("", new.upload)
    if is_same_assignment and before.id in ("", now.id) and now.serial >= before.serial:
        is_dated = old.upload and old.content != NOTHING
        old.receipt = replace(now, date=before.date, place=before.place) if is_dated else now
    old.content, old.digest, old.upload = new.content, new.digest, new.upload
    old.sources = new.sources


def _surprise(hand_in: HandIn, account: Account, new: Work) -> str:
    """Return why a work does not count, unless that is to be expected."""
    name = hand_in.submission.name
    if any(work.upload == new.upload for work in account.works_on(new.lab)):
        return ""  # an earlier download is given again
    if hand_in.fault:
        return f"the submission {name} cannot be read ({hand_in.fault})"
    if new.content == PROGRAMS:
        return f"the submission {name} is older (to let it count, give its file a new date)"
    has_other_labs = any(files.content == PROGRAMS for files in hand_in.files.values())
    return "" if has_other_labs else f"the submission {name} has no work on it"
