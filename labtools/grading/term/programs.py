"""Tell whether a student has handed in new programs, or only other files have changed.

A teacher who looks at a submission may leave a report, protoc's stubs or a script in its folder.
Those must not end the teacher's overrides. So a lab's files are of three kinds:

code      the programs, the modules that they import, .proto and build files
extras    other sources, and data files that the code names. They may change the mark.
the rest  It changes nothing.
"""

import re
from collections import defaultdict
from pathlib import Path

from labtools.grading import submissions
from labtools.grading.loader import known, languages
from labtools.grading.submissions import Found
from labtools.grading.submissions.folders import MAX_SOURCE
from labtools.grading.term.basis import hashed


def digest(found: Found, paths: list[Path]) -> str:
    """Return a hash of the code among a lab's own files, a slash, and a hash of its extras."""
    lab = known.get(found.lab)
    protos = {path for path in paths if path.suffix == ".proto"}
    if protos:
        paths = [path for path in paths if "_pb2" not in path.name]
    sources = {path for path in paths if path.suffix in lab.suffixes}
    if lab.recipe:
        code = sources | {found.folder / name for name in lab.recipe.files}.intersection(paths)
    else:
        code = _imported_by({found.folder / name for name in found.scripts.values()}, sources)
    quoted = {name for path in code for name in re.split(r"""["'/\\]""", _text(path))}
    data = {path for path in paths if path.name in quoted and _is_input(path)}
    entries = {path: _entry(path, found.folder) for path in code | protos | sources | data}
    of_code = hashed(sorted(entries[path] for path in code | protos))
    of_extras = hashed(sorted(entries[path] for path in sources | data))
    return f"{of_code}/{of_extras}"


def have_same_code(one: str, other: str) -> bool:
    """Tell whether two digests differ at most in their extras."""
    return one.partition("/")[0] == other.partition("/")[0]


def _imported_by(scripts: set[Path], sources: set[Path]) -> set[Path]:
    """Return some scripts, and each source whose module they mention, directly or in turn."""
    by_module = defaultdict(list)
    for path in sources:
        by_module[path.parent.name if path.stem == "__init__" else path.stem].append(path)
    reached = set()
    unread = list(filter(Path.is_file, scripts))
    while unread:
        path = unread.pop()
        reached.add(path)
        for word in set(re.findall(r"\w+", _text(path))):
            unread += by_module.pop(word, [])
    return reached


def _is_input(path: Path) -> bool:
    """Tell a file that a program may read from a log or a database, which it has written."""
    return path.suffix != ".log" and languages.is_text(path)


def _text(path: Path) -> str:
    return languages.head(path, MAX_SOURCE).decode(errors="replace")


def _entry(path: Path, folder: Path) -> tuple[str, str]:
    """Return a file's name in its lab, and a hash of its content."""
    return path.relative_to(folder).as_posix(), submissions.digest(path)
