"""OUT/record/exported: the grades that have gone out in a gradebook, or were found right.

The journal does not cover this file, since --undo cannot take an import back.
"""

import json
from collections import defaultdict
from collections.abc import Callable
from typing import NamedTuple

import msgspec

from labtools.catalog import LabId, slug
from labtools.grading import reports
from labtools.grading.submissions import Unusable
from labtools.semester.inputs.exports import CANVAS, MOODLE
from labtools.semester.storage.record import FORMAT, Semester


class Sent(NamedTuple):
    """A grade of one cell. One that was found right has the date of the roster that showed it."""

    date: float
    grade: float
    student: str  # the account's name, by which the line is erased


class _File(msgspec.Struct):
    format: int
    cells: dict[str, list[Sent]]


class Exported:
    """Nothing is written before `save`."""

    def __init__(self, semester: Semester) -> None:
        self._path = semester.folder / "exported"
        self._by_cell: dict[str, list[Sent]] = defaultdict(list)
        if not self._path.exists():
            return
        try:
            stored = msgspec.json.decode(self._path.read_bytes(), type=_File)
        except msgspec.DecodeError:
            raise Unusable(
                f"{self._path} is damaged: restore it, or delete it. Without it, the grades that "
                "you have imported look like a tutor's"
            ) from None
        if stored.format > FORMAT:
            raise Unusable(f"{self._path} is from a newer grader: update, or give another folder")
        self._by_cell.update(stored.cells)

    def of(self, cell: str) -> list[Sent]:
        return self._by_cell.get(cell, [])

    def latest_dates(self) -> dict[str, float]:
        """Return when a grade of each student has gone out last."""
        lines = sorted(sent for lines in self._by_cell.values() for sent in lines)
        return {sent.student: sent.date for sent in lines}

    def add(self, cell: str, sent: Sent) -> None:
        if sent not in self._by_cell[cell]:
            self._by_cell[cell].append(sent)

    def forget(self, is_removed: Callable[[str], bool]) -> None:
        """Delete the lines of the students with some names."""
        for lines in self._by_cell.values():
            lines[:] = [sent for sent in lines if not is_removed(sent.student)]

    def save(self) -> None:
        cells = {cell: lines for cell, lines in self._by_cell.items() if lines}
        if cells or self._path.exists():
            reports.write(self._path, json.dumps({"format": FORMAT, "cells": cells}), durable=True)


def moodle_cell(participant: str) -> str:
    """Return the name of a cell in a worksheet. A student has another id in each assignment."""
    return f"{MOODLE} {participant}"


def canvas_cell(lab: LabId, user: str) -> str:
    return f"{CANVAS} {slug(lab)} {user}"


def list_cell(lab: LabId, account: str) -> str:
    """Return the name of a cell in a class list, which may have no ids."""
    return f"{slug(lab)} {account}"
