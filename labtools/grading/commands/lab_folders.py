"""Read the lab that `labs check` is given, and tell a user who gave a folder in its place.

A cache has the folder from which this user last loaded each of a teacher's own labs. A report names
such a lab by its name, as a kit does, so that students do not learn where its solution is. With
this cache the report's command also works where the class was graded.
"""

import argparse
import contextlib
import os
import sys
from pathlib import Path

from labtools.catalog import LAB_NAME, PACKAGE, LabId, label, order
from labtools.common.words import typed
from labtools.datatypes.files import Unusable
from labtools.datatypes.results import Test
from labtools.grading import submissions
from labtools.grading.commands.last_failures import cache_folder
from labtools.grading.loader import known
from labtools.grading.submissions import rubrics
from labtools.grading.submissions.folders import is_source, lab_in_name

_FOR_TEACHERS = "For a teacher's own lab, write the path of its folder, which has checks.py"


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
        path = Path(os.path.expanduser(text.strip()))
        if not text.strip() or (path / "checks.py").is_file():
            raise
        folder = _recall(text) if LAB_NAME.fullmatch(text) else None
        if not folder:
            raise argparse.ArgumentTypeError(_advice(text, path, str(error))) from None
    print(f"Using the checks in {folder}", file=sys.stderr)
    return known.parse_lab(str(folder))


def _advice(text: str, path: Path, error: str) -> str:
    """Return what to tell a user whose word is neither a lab nor a folder with checks."""
    has_task = (path / "TASK.md").is_file()
    if has_task and (path / "solution").is_dir():  # It is a teacher's lab that lacks its checks.
        return error
    if not path.is_dir():
        if LAB_NAME.fullmatch(text):
            return f"{error}. {_FOR_TEACHERS}"
        lab = lab_in_name(path.name)
        if lab and lab in known.ids():
            return f"{error}. For lab {label(lab)}, write: {typed(['check', label(lab)])} FOLDER"
        return error
    if lab := _lab_in(path):
        return f"name the lab before its folder: {typed(['check', label(lab), path])}"
    command = typed(["check", "LAB", path])
    return f"name the lab (1 to 6, 6b or 6c) before its folder: {command}\n{_FOR_TEACHERS}"


def _lab_in(folder: Path) -> LabId | None:
    """Return the lab that a student's folder is for, by its programs and its name."""
    top = folder.resolve()
    named = lab_in_name(top.name)
    found = {}
    with contextlib.suppress(OSError, Unusable):
        if any(map(is_source, top.iterdir())):  # It would take long to search a home folder.
            found = submissions.find(top)
    labs = [lab for lab in found if found[lab].folder == top]
    if named in known.ids() and (named in labs or not labs):
        return named
    # The programs of lab 6b also fit lab 6, so the latest lab is meant.
    return max(labs, key=order, default=None)


def default_rubric(lab: LabId) -> list[Test]:
    """Return a lab's built-in rubric, also if this run has not loaded it; none if it is gone."""
    if tests := rubrics.built_in(lab):
        return tests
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
