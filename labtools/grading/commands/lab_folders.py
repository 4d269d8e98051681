"""A cache of the folder from which this user last loaded each of a teacher's own labs.

A report names such a lab by its name, as a kit does, so that students do not learn where its
solution is. With this cache the report's command also works where the class was graded.
"""

import argparse
import contextlib
import os
import sys
from pathlib import Path

from labtools.catalog import LAB_NAME, PACKAGE, LabId
from labtools.grading.commands.last_failures import cache_folder
from labtools.grading.common.files import Unusable
from labtools.grading.common.results import Test
from labtools.grading.loader import known


def remember(lab: known.KnownLab) -> None:
    """Note the folder of a teacher's lab; ours and those of a kit need none."""
    if not lab.folder or lab.folder.is_relative_to(PACKAGE):
        return
    with contextlib.suppress(OSError, RuntimeError):  # such as a user without a home folder
        path = _cache_path(lab.lab.name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(bytes(lab.folder))


def parse_lab(text: str) -> LabId:
    """As `known.parse_lab`, but also take the name of a lab whose folder is remembered."""
    try:
        return known.parse_lab(text)
    except argparse.ArgumentTypeError as error:
        if not LAB_NAME.fullmatch(text) or Path(text, "checks.py").is_file():
            raise
        folder = _recall(text)
        if not folder:
            hint = "For a teacher's own lab, write the path of its folder"
            raise argparse.ArgumentTypeError(f"{error}. {hint}") from None
    print(f"Using the checks in {folder}", file=sys.stderr)
    return known.parse_lab(str(folder))


def default_rubric(lab: LabId) -> list[Test]:
    """Return the rubric of a teacher's lab that this run has not loaded; none if it is gone."""
    folder = _recall(str(lab))
    try:
        return known.read(folder).rubric() if folder else []
    except Unusable:
        return []


def _recall(name: str) -> Path | None:
    with contextlib.suppress(OSError, RuntimeError):
        folder = Path(os.fsdecode(_cache_path(name).read_bytes()))
        if folder.is_absolute() and (folder / "checks.py").is_file():
            return folder
    return None


def _cache_path(name: str) -> Path:
    return cache_folder() / f"lab-{name}"
