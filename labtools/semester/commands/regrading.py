"""Build the command lines that regrade a lab by today's checks and options."""

import os
from pathlib import Path

from labtools.catalog import LabId
from labtools.common.words import typed
from labtools.grading.commands import cli
from labtools.semester.inputs.exports import MOODLE
from labtools.semester.settings.resolver import Settings
from labtools.semester.storage import basis
from labtools.semester.storage.record import Run, Work

UNKNOWN_DOWNLOAD = "THEIR_DOWNLOAD"  # The teacher replaces this word by the path.


def commands(settings: Settings, run: Run, works: list[Work]) -> list[str]:
    """Return a command for each download whose marks come from other checks than today's.

    All `works` belong to one lab.
    """
    lab = works[0].lab
    if lab in run.due:
        checks = basis.checks(lab, settings.options)
        outdated = [work for work in works if work.checks != checks or basis.KEPT in work.basis]
    else:  # This run's options may be those of another week.
        outdated = [work for work in works if basis.is_of_another_grader(work.basis)] or works
    return to_run(settings, run, outdated, "--new-marks")


def to_run(settings: Settings, run: Run, works: list[Work], *options: str) -> list[str]:
    """Return a command for each download of these submissions, which belong to one lab."""
    if not works:
        return []
    lab = works[0].lab
    in_this_run = {work for work, _ in run.handed_in}
    searched = settings.subs.resolve() if lab in run.due else None
    downloads = set()
    for work in works:
        downloads.add(str(settings.subs) if work in in_this_run else _download_of(work, searched))
    return [_command(settings, run, lab, download, *options) for download in sorted(downloads)]


def _download_of(work: Work, searched: Path | None) -> str:
    """Return the path under which a submission came, unless it is gone or `searched`."""
    place = Path(work.receipt.place)
    # A download may lie inside an archive, which is then what the teacher has given.
    place = next(filter(os.path.isfile, place.parents), place)
    is_there = work.receipt.place and os.path.exists(place) and place != searched
    return str(place) if is_there else UNKNOWN_DOWNLOAD


def _command(settings: Settings, run: Run, lab: LabId, download: str, *options: str) -> str:
    roster = settings.class_list
    # With fewer labs, the worksheet would get the grade of only a part of its assignment.
    labs = run.due if roster and roster.lms == MOODLE and lab in run.due else [lab]
    named = ",".join(map(cli.as_argument, labs))
    words = ["grade", download, settings.out, "--labs", named, *options]
    return typed([*words, *_unsaved_options(settings, run, lab)])


def _unsaved_options(settings: Settings, run: Run, lab: LabId) -> list[object]:
    """Return the options of this run that another download would not get from OUT."""
    words: list[object] = []
    roster = settings.class_list
    # A worksheet of Moodle belongs to one assignment.
    if roster and roster.lms and (roster.lms != MOODLE or lab in run.due):
        words += ["--roster", roster.path]
    if settings.scheduler:
        words += ["--scheduler", settings.scheduler]
    return words
