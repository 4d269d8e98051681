"""Find the labs in a submission: for each lab, choose the folder that fits it best."""

import json
import os
import re
from dataclasses import replace
from pathlib import Path

from labtools import catalog
from labtools.catalog import OPTIONAL, LabId, label
from labtools.common.words import no_folder
from labtools.datatypes.files import Unusable
from labtools.grading.loader import known, languages
from labtools.grading.submissions.folders import (
    LABS,
    Folder,
    Found,
    exact_names,
    has_sign,
    is_source,
    read_folders,
)

NO_PROGRAM = "no program for:"
ALSO_FIT = "would fit as well:"
REACHES_UP = re.compile(r"""["']\.\.[/\\]+\w|sys\.path\..*(\.\.|parent|dirname)""")


def find(top: Path, mapped: dict[LabId, str] | None = None) -> dict[LabId, Found]:
    """Return the labs of a submission.

    Args:
        mapped: folders, relative to `top`, that the teacher has named for some labs.
    """
    folders = read_folders(top)
    chosen = (_choose(number, folders) for number in LABS)
    found = {hit.lab: hit for hit in chosen if hit and _is_begun(hit, folders)}
    for number, where in _with_sequels(mapped or {}, top, folders).items():
        found[number] = _take(number, (top / where).resolve(), "the map")
    for hit in found.values():
        hit.notes += _wrong_encodings(hit)
    return found


def _with_sequels(
    by_teacher: dict[LabId, str], top: Path, folders: dict[Path, Folder]
) -> dict[LabId, str]:
    """Return the teacher's map, and the labs that extend one of its labs in the same folder."""
    mapped = dict(by_teacher)
    named = {folder.named for folder in folders.values()}
    for number in LABS:
        if number in named:
            continue
        # The folder of lab 6 passes on to 6b, and from there to 6c, if it has these labs.
        bases = dict(mapped) if number in OPTIONAL else by_teacher
        for base, where in bases.items():
            if LABS[number].extends == label(base):
                hit = _take(number, (top / where).resolve(), "the map")
                if _is_begun(hit, read_folders(hit.folder)):
                    mapped.setdefault(number, where)
    return mapped


def find_lab(folder: Path, lab: LabId) -> Found:
    """Return the lab in a folder that the user has named; raise Unusable if it is not there."""
    if not folder.is_dir():
        raise Unusable(no_folder(folder))
    top = folder.resolve()
    try:
        folders = read_folders(top)
    except Unusable as error:
        raise Unusable(f"{folder} cannot be read: {error}") from None
    found = folders[top].as_lab(lab)
    if not found or len(found.scripts) < len(LABS[lab].roles):
        found = _choose(lab, folders) or _take(lab, top, "the command line")
    if not found.scripts:
        usual = [f"{names[0]}.py" for names in LABS[lab].roles.values()]
        wanted = ", ".join(exact_names(lab).values() or usual)
        raise Unusable(f"{folder} has no program of lab {label(lab)} ({wanted})")
    found.notes += _wrong_encodings(found)
    return found


def describe(found: Found, top: Path) -> str:
    """Return which folder and programs were taken for a lab, and why."""
    where = Path(os.path.relpath(found.folder.resolve(), top.resolve())).as_posix()
    text = f"{', '.join(found.scripts.values()) or 'nothing'} (by {found.why})"
    if absent := set(LABS[found.lab].roles) - set(found.scripts):
        text += f"; {NO_PROGRAM} {', '.join(sorted(absent))}"
    return text if where == "." else f"{where}: {text}"


def _take(number: LabId, path: Path, why: str) -> Found:
    folder = read_folders(path).get(path)
    return Found(number, path, folder.programs(number) if folder else {}, why)


def _choose(number: LabId, folders: dict[Path, Folder]) -> Found | None:
    """Return the folder that fits a lab best, with a note if the choice is close."""
    fitting = [hit for folder in folders.values() if (hit := folder.as_lab(number))]
    parts = {part.folder for hit in fitting for part in folders[hit.folder].parts(hit.scripts)}
    fitting = sorted((hit for hit in fitting if hit.folder not in parts), key=_preference)
    if not fitting:
        return None
    begun = [hit for hit in fitting if _is_begun(hit, folders)]
    fitting = begun or fitting
    equals = [folders[hit.folder] for hit in fitting if hit.score == fitting[0].score]
    sequels = _sequels(equals, number)
    # A student may have worked in a clone of this project.
    ours = _project_folders(folders)
    cloned = {hit.folder for hit in fitting if any(map(hit.folder.is_relative_to, ours))}
    best, *rest = sorted(fitting, key=lambda hit: (hit.folder in cloned, hit.folder in sequels))
    taken = folders[best.folder]
    if best.folder in cloned:
        best.notes.append(f"The folder {taken.name} looks like this project's own solution")
    may_guess = not exact_names(number)
    if may_guess:
        taken.fill_last_role(best)
    best.others = [
        hit.folder
        for hit in rest
        if hit.score >= best.score - 2
        and folders[hit.folder].text(hit.scripts) != taken.text(best.scripts)
    ]
    if best.others:
        others = ", ".join(folders[other].name for other in best.others)
        best.notes.append(f"The folder {taken.name} was graded; {ALSO_FIT} {others}")
    signs = LABS[number]
    text = taken.text(best.scripts)
    if known.of_teacher(number) and signs.extends and not has_sign(signs.telling, text):
        # A correct solution may lack the teacher's one pattern, so the lab is not called absent.
        best.notes.append(f"The folder {taken.name} may have only lab {signs.extends}")
    if may_guess:
        _widen(best, folders)
    return best


def _sequels(folders: list[Folder], lab: LabId) -> set[Path]:
    """Return those of some folders for a lab that continue another one of them."""
    sequels = set()
    for folder in folders:
        if any(folder.continues(other, lab) for other in folders):
            sequels.add(folder.folder)
    return sequels


def _project_folders(folders: dict[Path, Folder]) -> list[Path]:
    """Return the folders that have this project's own solutions and tests."""
    ours = []
    for path, folder in folders.items():
        if path.name in catalog.LABS and folder.has("cli/startup.py"):
            ours += [path, path.with_name("tests")]
    return ours


def _is_begun(found: Found, folders: dict[Path, Folder]) -> bool:
    """Tell whether a folder for lab 6b or 6c has more than the lab before it, or is named so."""
    if found.lab not in OPTIONAL or found.folder not in folders:
        return True
    wide = replace(found)
    _widen(wide, folders)
    paths = {wide.folder, *((wide.folder / script).parent for script in wide.scripts.values())}
    places = (folders[path] for path in paths)
    return any(place.named == found.lab or place.shows(found.lab) for place in places)


def _widen(found: Found, folders: dict[Path, Folder]) -> None:
    """Take the folder above, if the programs need files from there and it has no other lab."""
    inner = folders[found.folder]
    outer = folders.get(found.folder.parent)
    text = inner.text(found.scripts)
    has_proto = any(name.endswith(".proto") for folder in inner.tree() for name in folder.sources)
    needs_outer = REACHES_UP.search(text) or ("_pb2" in text and not has_proto)
    if not outer or not needs_outer:
        return
    others = set(outer.tree()) - set(inner.tree())
    if not any(folder.as_lab(number) for folder in others for number in LABS):
        prefix = found.folder.name
        found.scripts = {role: f"{prefix}/{script}" for role, script in found.scripts.items()}
        found.folder = outer.folder


def _preference(found: Found) -> tuple[int, int, int]:
    """Return a key that sorts by score, then the least nested and the shortest path first."""
    return -found.score, len(found.folder.parts), len(str(found.folder))


def _wrong_encodings(found: Found) -> list[str]:
    """Return a note for each source that Python or protoc cannot read."""
    places = {(found.folder / script).parent for script in found.scripts.values()}
    paths = (path for place in places for path in place.iterdir())
    notes = []
    for path in sorted(filter(is_source, paths)):
        encoding = json.detect_encoding(languages.head(path))
        if not encoding.startswith("utf-8"):
            name = encoding[:6].upper()
            notes.append(f"{path.name} is saved as {name} and cannot be run: save it as UTF-8")
    return notes
