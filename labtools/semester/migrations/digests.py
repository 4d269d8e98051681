"""Recognise the submissions whose records lack today's digest of their programs.

Formats 13 and 14 have another digest, and formats 3 to 12 have one of all files. What was adopted
from a results.json has none. Only a download can supply it.
"""

from collections.abc import Iterator
from dataclasses import replace
from itertools import combinations, islice

from labtools.grading.submissions.submission import Receipt
from labtools.semester.downloads.hand_ins import Files, HandIn, digest_of, have_other_libraries
from labtools.semester.storage.record import NOTHING, Work

_MAX_TRIES = 10_000  # enough for 13 files that are no programs, or for any 3 of 30


def fill_in(hand_ins: list[HandIn]) -> None:
    """Give each such submission the digests of the same files in a download."""
    for hand_in in sorted(hand_ins, key=_latest_first):
        for lab in hand_in.labs:
            for account, receipt in hand_in.members_in(lab):
                works = account.works_on(lab)
                for work in works:
                    _recognise(work, work is works[-1], hand_in, receipt)


def _latest_first(hand_in: HandIn) -> tuple[float, float]:
    receipt = hand_in.submission.receipt
    return -receipt.serial, -receipt.date


def _recognise(work: Work, counts: bool, hand_in: HandIn, receipt: Receipt) -> None:
    upload = hand_in.upload
    files = hand_in.of(work.lab)
    # accounts.py has cut these down to the part with which today's digest begins.
    work.passed_over = [
        files.programs if files.programs.startswith(digest) else digest
        for digest in work.passed_over
    ]
    if work.programs:
        return
    is_known = is_same(work, upload, files, receipt) and not _has_other_inputs(work, hand_in)
    if is_known or (counts and _may_be_same(work, files, receipt)):
        if not work.upload:  # It has only the date of its results.json.
            work.receipt = replace(work.receipt, date=receipt.date, place=receipt.place)
        work.upload = upload if counts else work.upload or upload
        work.programs = files.programs
        work.sources = work.sources or files.sources  # Release 1.2.0 erased replaced ones.


def is_same(work: Work, upload: str, files: Files, receipt: Receipt) -> bool:
    """Tell whether the record shows that a submission has these sources."""
    if have_other_libraries(work.digest, files.digest):
        return False
    if work.upload and work.upload == upload:
        return True
    if work.sources:
        return work.sources == files.sources
    if work.digest and _of_files(work.digest) == _of_files(files.digest):
        return True
    if not work.upload and work.receipt.serial and receipt.serial:
        return work.receipt.serial == receipt.serial
    # The seed is a hash of the programs, unless the teacher has given one.
    return files.seed is not None and work.result.seed == files.seed


def _of_files(digest: str) -> str:
    """Return the part of a lab's digest that does not depend on its packages."""
    return digest.partition("+")[0]


def _has_other_inputs(work: Work, hand_in: HandIn) -> bool:
    """Tell whether a .proto, a build file or data may have changed, which `sources` lacks.

    The record has only one digest of all files. If the folder gives that digest without some files
    that are no programs, then only these are new.
    """
    recorded = _of_files(work.digest)
    files = hand_in.of(work.lab)
    if not files.digest or work.upload == hand_in.upload:
        return False
    if recorded in ("", _of_files(files.digest)):
        return False
    if files.of_programs <= files.sources.keys():
        return False
    others = [name for name in files.by_name if name not in files.of_programs]
    for added in islice(_subsets(others), _MAX_TRIES):
        before = {name: digest for name, digest in files.by_name.items() if name not in added}
        if digest_of(before) == recorded:
            return False
    return True


def _subsets(names: list[str]) -> Iterator[set[str]]:
    """Yield all ways to choose among some names: first all or none, then all but one or one."""
    for count in range(len(names) // 2 + 1):
        for chosen in map(set, combinations(names, count)):
            yield chosen
            yield set(names) - chosen


def _may_be_same(work: Work, files: Files, receipt: Receipt) -> bool:
    """Tell whether nothing shows that these files are newer than an adopted submission."""
    if work.upload or (work.receipt.serial and receipt.serial):
        return False
    if (work.content == NOTHING) != (files.content == NOTHING):
        return False
    return work.result.seed is None or receipt.date <= work.receipt.date
