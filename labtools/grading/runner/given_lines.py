"""Tell the statements that a student has written from those that the starter gave."""

import json
from importlib.util import decode_source
from pathlib import Path

from labtools.catalog import PACKAGE, plain_folder
from labtools.datatypes.files import work_files
from labtools.grading.loader import gaps
from labtools.grading.loader.known import KnownLab
from labtools.grading.runner.source import Sources, statements
from labtools.slicing.statements import Statement

# A statement is known by its function's name and its text, since its number changes with each edit.
Line = tuple[str, str]
# In a kit's copy of the package, which has no solutions: the lines of each lab's starter.
IN_KIT = "grading/starter_lines/{lab}.json"
_MIN_SHARE = 1 / 3  # of a starter's statements. Work that has fewer has them by chance.
# A wrong mark in a teacher's solution must not end the traced run.
_UNREADABLE = OSError, SyntaxError, ValueError


def line_of(statement: Statement) -> Line:
    """Return a statement in a form that no change of its place or layout affects."""
    text = "".join(statement.text.split())
    return statement.function.name, text


def given_lines(lab: KnownLab, work: Sources) -> set[Line]:
    """Return the lines that the work has from the lab's starter; none if it has another origin."""
    starter = starter_lines(lab)
    present = _lines_of(work.files) if starter else set()
    shared = starter & present
    if len(shared) < _MIN_SHARE * len(starter):
        return set()
    return shared


def starter_lines(lab: KnownLab) -> set[Line]:
    """Return the lines of a lab's starter: from its solution, or else as the kit lists them."""
    solution = lab.folder / "solution" if lab.folder else plain_folder(lab.id)
    listing = PACKAGE / IN_KIT.format(lab=lab.id)
    if not solution.is_dir() and listing.is_file():
        rows = json.loads(listing.read_text("utf-8"))
        return {(function, text) for function, text in rows}
    try:
        return _lines_of(_starter_of(lab, solution))
    except _UNREADABLE:
        return set()


def _starter_of(lab: KnownLab, solution: Path) -> dict[str, bytes]:
    """Return the Python files that students get from a solution, by name."""
    starter = {}
    has_gaps = False
    for path in work_files(solution):
        name = path.relative_to(solution).as_posix()
        if _is_handed_out(lab, name):
            marked = decode_source(path.read_bytes())
            bare = gaps.solved(marked, 0)
            has_gaps |= bare != gaps.solved(marked)
            starter[name] = bare.encode()
    # Without gaps it is the solution, and a report must not tell which lines differ from that.
    return starter if has_gaps else {}


def _is_handed_out(lab: KnownLab, name: str) -> bool:
    """Tell whether the starter has this Python file of the solution. A kit may list no other."""
    path = Path(name)
    if path.suffix != ".py" or "_pb2" in path.name:
        return False
    if name in lab.given_with_libraries:  # Students get the file of given/ in its place.
        return False
    return not lab.recipe or name in lab.recipe.files


def _lines_of(files: dict[str, bytes]) -> set[Line]:
    lines = set[Line]()
    for name, code in files.items():
        lines.update(map(line_of, statements(code, name).values()))
    return lines
