"""Tell whether a student has handed in new programs, or only other files have changed.

A teacher who looks at a submission may leave a report, protoc's stubs or notes in its folder.
Those must not make it a new submission, for which the teacher's overrides would no longer count.
"""

import re
from pathlib import Path

from labtools.grading import submissions
from labtools.grading.loader import known, languages
from labtools.grading.submissions import Found
from labtools.grading.submissions.folders import MAX_SOURCE
from labtools.grading.term.basis import hashed
from labtools.grading.term.comparable import own_files


def digest(found: Found, other_labs: set[Path]) -> str:
    """Return a hash of a lab's sources, its build files, and the data files that they name."""
    lab = known.get(found.lab)
    paths = own_files(found.folder, other_labs)
    if any(path.suffix == ".proto" for path in paths):
        paths = [path for path in paths if "_pb2" not in path.name]
    of_the_lab = {*found.scripts.values(), *(lab.recipe.files if lab.recipe else ())}
    programs = {found.folder / name for name in of_the_lab}.intersection(paths)
    programs.update(path for path in paths if path.suffix in (*lab.suffixes, ".proto"))
    quoted = _quoted_names(programs)
    programs.update(path for path in paths if path.name in quoted and _is_input(path))
    names = sorted(path.relative_to(found.folder).as_posix() for path in programs)
    return hashed([(name, submissions.digest(found.folder / name)) for name in names])


def _quoted_names(sources: set[Path]) -> set[str]:
    """Return all pieces of some sources that could be the name of a file in a string."""
    names = set()
    for path in sources:
        text = languages.head(path, MAX_SOURCE).decode(errors="replace")
        names.update(re.split(r"""["'/\\]""", text))
    return names


def _is_input(path: Path) -> bool:
    """Tell a file that a program may read from a log or a database, which it has written."""
    return path.suffix != ".log" and languages.is_text(path)
