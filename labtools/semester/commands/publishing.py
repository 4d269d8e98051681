"""Write what is derived from the record: the teacher's page, the exports, and the feedback."""

import copy
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import product
from urllib.parse import quote

from labtools.catalog import LabId, label, slug
from labtools.common.words import counted, number, some
from labtools.grading.marks import WHOLE_LAB, Override, Sheet
from labtools.semester import gradebook
from labtools.semester.migrations import results_files
from labtools.semester.overrides import applying, holds
from labtools.semester.overrides.advice import Advice
from labtools.semester.recorded_marks.notices import of_lab
from labtools.semester.removal import REMOVED
from labtools.semester.reports.class_reports import write_class
from labtools.semester.reports.feedback import make_feedback
from labtools.semester.reports.review import NEW_COMMENT, Overview, Reason, remaining_cap
from labtools.semester.similarity import comparison
from labtools.semester.storage.basis import GRADER, KEPT, NEW_WORK, OVERRIDE, TASK
from labtools.semester.storage.record import Account, Run, Semester
from labtools.semester.students import accounts

_EXPLAIN = "To settle this, write a new comment on the lab, in a row without adjust."
_KEPT = "To settle this, give the lab points, or grade with --new-marks."
_ONLY_ONCE = "This needs no decision, and the next run does not list it."


def publish(semester: Semester, run: Run, advice: Advice) -> Overview:
    """Write the files of the class; return what its page says."""
    roster = semester.roster()
    graded = semester.graded()
    overrides = semester.overrides()
    roster.strays = run.strays
    sheets = [Sheet.of(roster.submissions[name], graded[name], overrides) for name in graded]
    facts = [*run.facts, *_split_groups(semester, run.due), *_remaining_caps(sheets, run.due)]
    facts += applying.without_effect(advice.matches, run.due)
    overview = Overview(facts, notices=[*run.warnings, *run.notices, *_notices(semester, run)])
    overview.settings = run.settings
    overview.is_complete = not run.doubts
    for account in semester:
        overview.urgent[account.name] += _holds(account, advice, run)
    gradebook.export(semester, run, advice, overview)
    feedback, feedback_facts = make_feedback(sheets, run.due, run.class_list, overview.withheld)
    _write_feedback(semester, feedback, overview)
    overview.facts += feedback_facts
    for account in semester:
        overview.reasons[account.name] = [
            *(Reason(doubt) for name, doubt in run.doubts if name == account.name),
            *_reasons(account, advice),
        ]
        overview.history[account.name] = copy.deepcopy(account.history)
    _compare(semester, run, overview)
    write_class(semester.out, roster, graded, overrides, overview, semester.journal.write)
    for account in semester:
        for entry in account.history:
            entry.listed = True
        semester.save(account)
    return overview


def _holds(account: Account, advice: Advice, run: Run) -> Iterator[Reason]:
    for lab in account.current:
        if hold := holds.of_mark(account, lab, advice, run):
            yield Reason(hold.cause, steps=hold.steps, is_hold=True)


def _split_groups(semester: Semester, due: list[LabId]) -> Iterator[str]:
    """Yield a line for each group whose members' overrides give them different marks.

    A lab that is not due is left out, unless one of these marks is new.
    """
    groups = defaultdict(list)
    for account in semester:
        for lab, work in account.current.items():
            mark = account.last_mark(lab)
            if work.receipt.group and mark and not work.mark().is_held:
                groups[lab, work.receipt.group[0], work.digest].append((account, mark))
    for (lab, group, _), members in groups.items():
        is_news = lab in due or not all(mark.listed for _, mark in members)
        has_rows = any(account.current[lab].override != Override() for account, _ in members)
        if is_news and has_rows and len({mark.points for _, mark in members}) > 1:
            marks = ", ".join(f"{account.name} {number(mark.points)}" for account, mark in members)
            yield (
                f"Lab {label(lab)}: an override that names a member of a group moves only that "
                f"member ({marks}). If it is meant for all, write {group} in its place"
            )


def _remaining_caps(sheets: list[Sheet], labs: list[LabId]) -> Iterator[str]:
    for sheet, lab in product(sheets, labs):
        if lab not in sheet.marks:
            continue
        if cap := remaining_cap(sheet.marks[lab]):
            yield f"{sheet.submission.name}: Lab {label(lab)}: {cap}"


def _write_feedback(semester: Semester, feedback: bytes | None, overview: Overview) -> None:
    """Leave no file of an earlier run that could be uploaded by mistake."""
    path = semester.out / "feedback.zip"
    if feedback is None:
        semester.journal.remove(path)
    else:
        semester.journal.write(path, feedback)
        overview.files.append(path.name)


def _notices(semester: Semester, run: Run) -> list[str]:
    """Return what concerns many students."""
    works = [work for account in semester for work in account.current.values()]
    sandboxes = Counter(work.sandbox for work in works if work.sandbox)
    notices = [f"{counted(count, 'lab')} ran with {lacks}" for lacks, count in sandboxes.items()]
    for lab in semester.labs:
        notices += of_lab(semester, run, lab)
    notices += results_files.notices(works)
    for alike in accounts.doubles(semester, run.class_list):
        notices.append(
            f"{some(list(map(_described, alike)))} may be one student. If so, delete the older "
            "row's folder and its file in record/, and give its downloads again with today's "
            "--roster. If not, give a --roster that has both"
        )
    return notices


def _described(account: Account) -> str:
    """Return a row's name in OUT, with what it does not tell of the student."""
    words = account.student.name, account.student.email
    about = ", ".join(word for word in words if word not in account.name)
    return f"{account.name} ({about})" if about else account.name


def _reasons(account: Account, advice: Advice) -> Iterator[Reason]:
    """Yield a student's late submissions, and the changes of marks that the teacher should see."""
    for lab, work in account.current.items():
        if lateness := holds.of_lateness(account, lab, advice):
            yield Reason(lateness.cause, steps=lateness.steps)
        yield from _changes(account, lab)
        if KEPT in work.basis and WHOLE_LAB not in work.override.points:
            yield Reason(f"Lab {label(lab)}: {work.basis[KEPT]}", _KEPT)


def _changes(account: Account, lab: LabId) -> Iterator[Reason]:
    """Yield each new change that no override has made, and a loss until it is reviewed."""
    history = (entry for entry in account.history if entry.lab == lab)
    entries = [entry for entry in history if entry.reasons != [OVERRIDE]]
    for entry in filter(lambda entry: entry.is_change, entries):
        is_unasked = {NEW_WORK, GRADER, TASK} & {*entry.reasons}
        is_loss = entry is entries[-1] and entry.points < (entry.before or 0) and is_unasked
        if is_loss and not account.mark(lab).is_reviewed_since(entry.comments):
            yield Reason(entry.describe(), NEW_COMMENT)
        elif not entry.listed:
            yield Reason(entry.describe(), _ONLY_ONCE)


def _compare(semester: Semester, run: Run, overview: Overview) -> None:
    if not comparison.is_available():
        overview.facts.append("similarity is not checked: it needs the extra `similarity`")
    for lab in semester.labs:
        matches = comparison.compare(semester, lab, lab in run.due)
        for match in matches:
            account = semester.accounts.get(match.name)
            work = account.current.get(lab) if account else None
            if not account or not work:
                continue  # The account was merged or begun anew since the comparison.
            resembled = [pair.other for pair in matches if pair.name == match.name]
            like = " and ".join(sorted(resembled))
            if work.like != like:
                # The next closest classmate takes a removed one's place without a new review.
                if REMOVED not in work.like:
                    work.comments_before_like = sorted(work.override.findings)
                work.like = like
                semester.save(account)
            if not work.override.findings.difference(work.comments_before_like):
                text = f"Lab {label(lab)}: {match.percent} % like {match.other}"
                link = quote(f"{comparison.FOLDER}/{slug(lab)}.html") + f"#{match.anchor}"
                overview.reasons[match.name].append(Reason(text, _EXPLAIN, link))
