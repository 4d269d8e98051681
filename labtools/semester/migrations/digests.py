"""Recognise the submissions whose records lack today's digest of their programs.

Formats 13 and 14 have another digest, and formats 3 to 12 have one of all files. What was adopted
from a results.json has none. Only a download can supply it.
"""

from dataclasses import replace

from labtools.grading.submissions.submission import Receipt
from labtools.semester.downloads.hand_ins import Files, HandIn, have_other_libraries
from labtools.semester.storage.record import NOTHING, Work


def fill_in(hand_ins: list[HandIn]) -> None:
    """Give each such submission the digests of the same files in a download."""
    for hand_in in sorted(hand_ins, key=_latest_first):
        for lab in hand_in.labs:
            files = hand_in.of(lab)
            for account, receipt in hand_in.members_in(lab):
                works = account.works_on(lab)
                for work in works:
                    _recognise(work, work is works[-1], hand_in.upload, files, receipt)


def _latest_first(hand_in: HandIn) -> tuple[float, float]:
    receipt = hand_in.submission.receipt
    return -receipt.serial, -receipt.date


def _recognise(work: Work, counts: bool, upload: str, files: Files, receipt: Receipt) -> None:
    # accounts.py has cut these down to the part with which today's digest begins.
    work.passed_over = [
        files.programs if files.programs.startswith(digest) else digest
        for digest in work.passed_over
    ]
    if work.programs:
        return
    if is_same(work, upload, files, receipt) or (counts and _may_be_same(work, files, receipt)):
        if not work.upload:  # It has only the date of its results.json.
            work.receipt = replace(work.receipt, date=receipt.date, place=receipt.place)
        work.upload = upload if counts else work.upload or upload
        work.programs = files.programs
        work.sources = work.sources or files.sources  # Release 1.2.0 erased replaced ones.


def is_same(work: Work, upload: str, files: Files, receipt: Receipt) -> bool:
    """Tell whether the record shows that a submission has these files."""
    if have_other_libraries(work.digest, files.digest):
        return False
    if work.upload and work.upload == upload:
        return True
    recorded = work.digest.partition("+")[0]
    if recorded and recorded in (files.digest.partition("+")[0], files.bare_digest):
        return True
    if recorded and files.bare_digest:  # The change may be in a .proto, which `sources` lacks.
        return False
    if work.sources:
        return work.sources == files.sources
    if not work.upload and work.receipt.serial and receipt.serial:
        return work.receipt.serial == receipt.serial
    # The seed is a hash of the programs, unless the teacher has given one.
    return files.seed is not None and work.result.seed == files.seed


def _may_be_same(work: Work, files: Files, receipt: Receipt) -> bool:
    """Tell whether nothing shows that these files are newer than an adopted submission."""
    if work.upload or (work.receipt.serial and receipt.serial):
        return False
    if (work.content == NOTHING) != (files.content == NOTHING):
        return False
    return work.result.seed is None or receipt.date <= work.receipt.date
