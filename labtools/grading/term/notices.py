"""Tell the teacher where the marks of one lab were not all given by the same rules."""

import os
from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

from labtools.catalog import LabId, label
from labtools.grading.common.editions import LATER_RULES
from labtools.grading.reports import words
from labtools.grading.reports.marks import Mark
from labtools.grading.reports.review import some
from labtools.grading.submissions import tasks
from labtools.grading.submissions.overrides import WHOLE_LAB
from labtools.grading.term.basis import KEPT, RUBRIC, has_task_edition
from labtools.grading.term.record import NOTHING, Run, Term, Work
from labtools.grading.term.upgrades import have_same_rubric

_Works = dict[str, Work]  # by student


def of_lab(term: Term, run: Run, lab: LabId) -> Iterator[str]:
    works = {one.name: work for one in term if (work := one.current.get(lab)) and _is_graded(work)}
    by_rubric = {work.basis[RUBRIC]: work.result for work in works.values() if RUBRIC in work.basis}
    if not all(have_same_rubric(*pair) for pair in pairwise(by_rubric.values())):
        yield (
            f"The marks of lab {label(lab)} come from different rubrics: "
            "grade each of its downloads with the same one"
        )
    yield from _waivers(lab, works)
    if lines := [*_different_checks(lab, works), *_kept(lab, works)]:
        yield f"{'. '.join(lines)}. {_how_to_level(run, lab, works)}"


def _is_graded(work: Work) -> bool:
    is_there = work.content != NOTHING or bool(work.override.commands)
    return KEPT in work.basis or (is_there and Mark(work.result, work.override).is_given)


def _waivers(lab: LabId, works: _Works) -> Iterator[str]:
    """Yield a line for each rule that wording has waived, also in an earlier release."""
    for rule in dict.fromkeys(rule for rules in LATER_RULES.values() for rule in rules):
        if names := [
            name
            for name, work in works.items()
            if not has_task_edition(work.basis)
            and any(remark.endswith(f'"{rule}".') for remark in words.remarks(work.result))
        ]:
            yield (
                f'Lab {label(lab)}: the rule "{rule}" was waived for {some(names)}, since the '
                f"grader did not find these words in their task. {tasks.how_to_settle(lab)}"
            )


def _different_checks(lab: LabId, works: _Works) -> Iterator[str]:
    groups = defaultdict(list)
    for name, work in sorted(works.items()):
        if WHOLE_LAB not in work.override.points:
            groups[work.result.release, work.checks].append(name)
    if len(groups) > 1:
        given = "; ".join(f"{key[0]} for {some(groups[key])}" for key in sorted(groups))
        is_one_release = len({release for release, _ in groups}) == 1
        cause = ", as the checks or the task's edition were changed" if is_one_release else ""
        yield f"Lab {label(lab)} has marks of different checks{cause} ({given})"


def _kept(lab: LabId, works: _Works) -> Iterator[str]:
    if count := sum(KEPT in work.basis for work in works.values()):
        marks = words.counted(count, "mark")
        yield f"Kept {marks} of lab {label(lab)} that the new grader would change"


def _how_to_level(run: Run, lab: LabId, works: _Works) -> str:
    """Return a command for each download that may have marks of other checks than today's."""
    here = {work for work, _ in run.handed_in}
    behind = (work for work in works.values() if work.checks != run.checks.get(lab))
    downloads = {"" if work in here else _download_of(work) for work in behind}
    more = "" if lab in run.due else " (with that lab's --rubric and --roster, if they differ)"
    commands = (f"    {run.to_level(lab, download)}" for download in sorted(downloads))
    return "\n".join([f"To give all the marks of today's checks, run{more}:", *commands])


def _download_of(work: Work) -> str:
    if not work.receipt.place:  # An OUT without a record did not store it.
        return "ITS_DOWNLOAD"
    place = Path(work.receipt.place)
    # A download may lie inside an archive, which is then what the teacher has given.
    return str(next(filter(os.path.isfile, place.parents), place))
