"""Tell a student where a run of `labs check` stands among the milestones of the task."""

import os
from collections.abc import Iterator
from pathlib import Path

from labtools.catalog import HAS_SOLUTIONS, LabId, label
from labtools.common.todos import open_gaps
from labtools.common.used_code import files_in_use
from labtools.common.words import typed
from labtools.datatypes.results import LabResult, Test
from labtools.datatypes.simulations import SIMULATED_LABS
from labtools.grading.reports import words
from labtools.grading.runner.source import Sources, parse
from labtools.grading.submissions import Found

__all__ = ["after_the_lab", "following", "open_gap", "scope", "unfinished"]


def scope(tests: list[Test], milestone: int) -> str:
    """Return the words that follow the points of a run with `--milestone`."""
    numbers = sorted({test.milestone for test in tests} - {0})
    if milestone >= numbers[-1]:
        return ""
    which = f"milestone {milestone}" if milestone == 1 else f"milestones 1 to {milestone}"
    return f" for {which} of {numbers[-1]}"


def following(tests: list[Test], milestone: int) -> int | None:
    """Return the next milestone that has checks, if there is one."""
    return min((test.milestone for test in tests if test.milestone > milestone), default=None)


def after_the_lab(lab: LabId, folder: Path) -> str:
    """Return the next step for work that has all points."""
    if lab in SIMULATED_LABS:
        return f"To search for bugs of timing: {typed(['simulate', folder])}"
    done = f"Lab {label(lab)} is done. Next, hand it in."
    if isinstance(lab, str) or not HAS_SOLUTIONS:  # Only the teacher knows which lab follows.
        return done
    beside_it = os.path.normpath(folder / ".." / f"lab{lab + 1}")
    return f"{done}\nTo begin lab {lab + 1}: {typed(['new', lab + 1, beside_it])}"


def open_gap(lab: LabResult, work: Found) -> str:
    """Return a sentence on an open gap in the milestone of the first failure, if there is one.

    No check can report a gap that does not raise, so this reads the source. Whether the gap has
    caused the failure is not known.
    """
    first = words.first_failure(lab)
    if not first or lab.fault or words.advice(lab):
        return ""
    return _about_a_gap(work, first.test.milestone)


def unfinished(lab: LabResult, milestone: int, work: Found, command: str) -> list[str]:
    """Return what is left to do in a milestone without points, of which the mark says nothing."""
    results = [result for result in lab.results if result.test.milestone == milestone]
    if not results or any(result.test.points for result in results):
        return []
    unmet = [result.test.test for result in results if result.status == "remarked"]
    gap = _about_a_gap(work, milestone)
    if not (unmet or gap):
        return []
    lines = [f"Milestone {milestone} gives no points, and is not done yet.", gap]
    if unmet:
        lines.append(f"To check it alone: {command} --only {unmet[0]} --seed {lab.seed}")
    return list(filter(None, lines))


def _about_a_gap(work: Found, milestone: int) -> str:
    place = next(_open_gaps(work, milestone), "")
    return f'A gap marked "TODO milestone {milestone}" is still open, at {place}.' if place else ""


def _open_gaps(work: Found, milestone: int) -> Iterator[str]:
    """Yield the file and the line of each open gap of a milestone, but none of an unused copy."""
    files = Sources(work.folder).files
    for file in files_in_use(files, work.scripts.values()):
        _, lines = parse(files[file])
        for gap in open_gaps("\n".join(lines)):
            if gap.milestone == milestone:
                yield f"{file}:{gap.comment_line}"
