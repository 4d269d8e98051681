"""Find the group that a download or a folder stands for, among those of a roster."""

import functools
import re
from collections.abc import Callable

from labtools.common.words import listed
from labtools.grading.submissions import Unusable
from labtools.grading.submissions.submission import Receipt
from labtools.semester.inputs.class_lists import Line
from labtools.semester.inputs.exports import MOODLE, in_moodle_download, moodle_owner
from labtools.semester.inputs.identity import letters


def lines_of_group(lines: list[Line], title: str, lms: str) -> list[Line]:
    """Return the rows of today's members of a group; raise Unusable if several groups fit."""
    names = _groups_called(lines, title, lms)
    advice = "rename a group in Moodle, and download anew" if lms else "name it after one"
    if not any(line.identifier for line in lines):  # A person has typed them, and not Moodle.
        names = [name for name in _groups_in(lines) if name in names or _are_alike(name, title)]
        advice = "in the class list, spell them alike if they are one group, or else rename one"
    if len(names) > 1:
        raise Unusable(f"the folder of {title} fits the groups {listed(names)}: {advice}")
    return [line for line in lines if names and names[0] in line.groups]


def is_of_group(receipt: Receipt, title: str, lms: str, lines: list[Line]) -> bool:
    """Tell whether a submission came from the group that a download or a folder calls so."""
    if not any(_are_alike(name, title) for name in receipt.group[:2]):
        return False
    # The roster may have two groups whose names are alike.
    recorded = _groups_called(lines, receipt.group[1], MOODLE if moodle_owner(receipt) else "")
    today = _groups_called(lines, title, lms)
    return not (recorded and today) or recorded == today


def _groups_in(lines: list[Line]) -> list[str]:
    return sorted({name for line in lines for name in line.groups if name})


def _groups_called(lines: list[Line], title: str, lms: str) -> list[str]:
    """Return the groups that have exactly this name, or else a name like it."""
    names = _groups_in(lines)
    spelling: Callable[[str], str] = in_moodle_download if lms == MOODLE else str
    exact = [name for name in names if spelling(name) == title]
    return exact or [name for name in names if _are_alike(name, title)]


def _are_alike(one: str, other: str) -> bool:
    return not _outlines(one).isdisjoint(_outlines(other))


@functools.cache  # Each folder is compared with each group.
def _outlines(name: str) -> frozenset[tuple[str, ...]]:
    """Return a name's letters and its numbers, as it is and as Moodle's download has it.

    The numbers are kept apart, since the groups 1.11 and 11.1 have the same letters.
    """
    outlines = set()
    for spelling in name, in_moodle_download(name):
        numbers = [number.lstrip("0") for number in re.findall(r"\d+", spelling)]
        if letters(spelling):
            outlines.add((letters(spelling), *numbers))
    return frozenset(outlines)
