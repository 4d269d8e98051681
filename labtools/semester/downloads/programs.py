"""Tell whether a student has handed in new programs, or only other files have changed.

A teacher who looks at a submission may leave a report, notes or protoc's stubs in its folder. Those
cannot change the mark, and so make no new submission.
"""

import re
from pathlib import Path

from labtools.grading import submissions
from labtools.grading.loader import known, languages
from labtools.grading.submissions import Found
from labtools.grading.submissions.folders import MAX_SOURCE
from labtools.semester.storage.basis import hashed


def digest(found: Found, code: set[Path], build_files: set[Path]) -> str:
    return _hash(code, found.folder) + _hash(build_files, found.folder)


def files_of(found: Found, paths: list[Path]) -> tuple[set[Path], set[Path]]:
    """Return a lab's sources with the data that they name, and its build files."""
    lab = known.get(found.lab)
    build_files = {path for path in paths if path.suffix == ".proto"}
    if build_files:
        paths = [path for path in paths if "_pb2" not in path.name]
    if lab.recipe:
        build_files |= {found.folder / name for name in lab.recipe.files}.intersection(paths)
    sources = {path for path in paths if path.suffix in lab.suffixes}
    sources.update(filter(Path.is_file, (found.folder / name for name in found.scripts.values())))
    quoted = {name for path in sources | build_files for name in _quoted_in(path)}
    data = {path for path in paths if path.name in quoted and _is_input(path)}
    return sources | data, build_files


def _quoted_in(path: Path) -> list[str]:
    text = languages.head(path, MAX_SOURCE).decode(errors="replace")
    return re.split(r"""["'/\\]""", text)


def _is_input(path: Path) -> bool:
    """Tell a file that a program may read from a log or a database, which it has written."""
    return path.suffix != ".log" and languages.is_text(path)


def _hash(paths: set[Path], folder: Path) -> str:
    entries = ((path.relative_to(folder).as_posix(), submissions.digest(path)) for path in paths)
    return hashed(sorted(entries))
