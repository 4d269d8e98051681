"""The teacher's files and folders that OUT knows from earlier runs, which the sandbox hides."""

import os
from collections.abc import Iterator
from pathlib import Path

from labtools.grading.term.record import Term
from labtools.grading.term.saved_settings import SavedSettings


def known_to(term: Term, saved: SavedSettings) -> list[Path]:
    """Return the downloads, tables and labs of earlier runs; some of them may be gone."""
    return sorted({*_in_settings(saved), *_in_record(term)})


def _in_settings(saved: SavedSettings) -> Iterator[Path]:
    files = [saved.class_list, saved.overrides, *saved.rubrics]
    for download in saved.downloads.values():
        if download.path:
            yield download.path
        files += [download.roster, download.overrides]
    files += [file for options in saved.lab_options() for file in (options.rubric, options.map)]
    yield from (file.path for file in files if file)
    yield from saved.lab_folders.values()


def _in_record(term: Term) -> Iterator[Path]:
    """The record also knows what the settings have replaced, or have never had."""
    works = [work for account in term for work in account.works]
    for work in works:
        yield from (term.out.resolve() / name for name in work.rows_by_file if name)
        submission = Path(work.receipt.place, work.receipt.name)
        if work.receipt.place and os.path.islink(submission):  # It may lead out of its download.
            yield submission
    places = {Path(work.receipt.place) for work in works if work.receipt.place}
    for place in places:
        # A download may lie inside an archive.
        yield next(filter(os.path.isfile, place.parents), place)
