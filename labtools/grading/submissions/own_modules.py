"""Modules that a program cannot import, and that are files of its lab rather than packages."""

import re
import sys
from pathlib import Path

from labtools.datatypes.files import work_files
from labtools.datatypes.results import PASSED, LabResult
from labtools.grading.loader import known

NO_MODULE = re.compile(r"No module named '(\w+(?:\.\w+)*)'")
_OF_LABS = "google.", "grpc.", "zmq."  # A module that these packages lack is a typing error.
# Reports may be written weeks later, without the submission, so they read the stored notes.
_NOTE = re.compile(r"The programs cannot find ((\w+)(?:\.py|/)): ")
_NO_PROTO = "The lab's folder lacks "


def not_imported(lab: LabResult) -> list[str]:
    """Return the missing modules, other than Python's own, that have cost a lab points."""
    texts = [lab.fault, *(result.seen for result in lab.results if result.status not in PASSED)]
    modules = set(NO_MODULE.findall("\n".join(texts)))
    foreign = (name for name in modules if name.partition(".")[0] not in sys.stdlib_module_names)
    return sorted(name for name in foreign if not name.startswith(_OF_LABS))


def notes(lab: LabResult, folder: Path, top: Path) -> list[str]:
    """Return a note for each of them that the submission has elsewhere, or a teacher's lab has.

    Args:
        folder: the lab's, in the submission `top`.
    """
    known_lab = known.get(lab.lab)
    lines = []
    for module in not_imported(lab):
        path = _place(module, top)
        if path:
            why = f"the submission has it as {path.relative_to(top).as_posix()}"
        else:
            path = _place_in_lab(module, known_lab.folder) if known_lab.folder else None
            why = "it is a part of this lab"
        if not path:
            continue
        lines.append(f"The programs cannot find {module}{path.suffix or '/'}: {why}")
    if lab.fault:  # A gate may miss the .proto before it starts a program.
        protos = _missing_protos([*work_files(folder), *known_lab.given.values()])
        lines += notes_on_protos(protos)
    return lines


def notes_on_protos(names: list[str]) -> list[str]:
    """Return the notes that make these .proto files count as missing, which holds the mark."""
    return [_NO_PROTO + name for name in names]


def noted(lab: LabResult) -> dict[str, str]:
    """Return by module the file or folder that such a note names."""
    files = {hit[2]: hit[1] for hit in map(_NOTE.match, lab.notes) if hit}
    for note in lab.notes:
        if note.startswith(_NO_PROTO):
            proto = note.removeprefix(_NO_PROTO)
            files[proto.replace(".proto", "_pb2")] = proto
    return files


def _missing_protos(files: list[Path]) -> list[str]:
    if any(path.suffix == ".proto" for path in files):
        return []
    texts = (path.read_bytes() for path in files if path.suffix == ".py")
    stubs = {name for text in texts for name in re.findall(rb"\b(\w+)_pb2_grpc\b", text)}
    return sorted(f"{name.decode()}.proto" for name in stubs)


def _place(module: str, top: Path) -> Path | None:
    """Return a module's file or folder, also if its name is in another case."""
    sources = [path.relative_to(top) for path in work_files(top) if path.suffix == ".py"]
    places = [*sources, *(folder for path in sources for folder in path.parents)]
    names = module.lower(), f"{module.lower()}.py"
    return next((top / place for place in places if place.name.lower() in names), None)


def _place_in_lab(module: str, folder: Path) -> Path | None:
    task = folder / "TASK.md"  # A kit has no solution, but the task names the files to hand in.
    if task.is_file() and re.search(rf"\b{module}\.py\b".encode(), task.read_bytes()):
        return Path(f"{module}.py")
    return _place(module, folder / "solution") or _place(module, folder / "given")
