"""Tell whether a program has failed for want of a place that it would have with namespaces.

The error alone often lacks the path, and a path alone may be unused. So both must be there: the
error in the program's output, and the place in one of the student's files.
"""

import contextlib
import re
from pathlib import Path
from typing import NamedTuple

from labtools import sandbox
from labtools.datatypes.files import work_files
from labtools.datatypes.jobs import Job, Outcome
from labtools.sandbox.plain import MAX_COPY

_PROSE = ".md", ".log", ".pdf"


class _Gap(NamedTuple):
    kinds: tuple[str, ...]  # of the sandboxes that have it
    places: re.Pattern[bytes]  # as a source names them
    errors: re.Pattern[str]  # that their use gives, in Python, C, Node.js or SQLite
    advice: str


_GAPS = (
    # In the chroot, a file in /tmp belongs to the user of the first check that has made it.
    _Gap(
        (sandbox.LANDLOCK, sandbox.JAIL),
        re.compile(rb"(?<![\w.}/])(?:\w+://)?((?:/var)?/tmp|/dev/shm)\b"),
        re.compile(r"(?i)permission denied|not permitted|(unable to open|readonly) database"),
        "write to the current folder, or to the one that TMPDIR names",
    ),
    # These functions of Java and C ignore TMPDIR.
    _Gap(
        (sandbox.LANDLOCK,),
        re.compile(rb"\b(createTemp(?:File|Directory)|tmpfile)\("),
        re.compile(r"(?i)permission denied|AccessDeniedException"),
        "make temporary files in the current folder",
    ),
    _Gap(
        (sandbox.JAIL,),
        re.compile(rb"(/dev/std(?:in|out|err)|/dev/fd|/proc|/var/tmp)\b"),
        re.compile(r"No such file or directory: '/(dev|proc|var/tmp)/"),
        "use sys.stdout, sys.stderr, and files in the current folder",
    ),
)


def reason_for(failure: Outcome, job: Job) -> str:
    """Return how the job's kind of sandbox may have caused a failure; nothing if it has not."""
    printed = [event.text for event in failure.trace if event.kind == "printed"]
    text = "\n".join([failure.seen, failure.failure.error, *printed])
    for gap in _GAPS:
        if job.isolation not in gap.kinds or not gap.errors.search(text):
            continue
        for path in work_files(Path(job.folder)):
            if place := _named_in(path, gap.places):
                return (
                    f"{path.name} uses {place}, which this machine's sandbox does not offer:"
                    f" {gap.advice}"
                )
    return ""


def _named_in(path: Path, places: re.Pattern[bytes]) -> str:
    """Return the first of these places that a source or a file of settings names."""
    if path.suffix.lower() in _PROSE:
        return ""
    with contextlib.suppress(OSError), path.open("rb") as file:
        if match := places.search(file.read(MAX_COPY)):
            return match[1].decode()
    return ""
