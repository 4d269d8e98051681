"""Tell the statements that a student has written from those that the starter gave."""

from importlib.util import decode_source
from pathlib import Path

from labtools.catalog import plain_folder
from labtools.grading.common.files import work_files
from labtools.grading.loader import gaps
from labtools.grading.loader.known import KnownLab
from labtools.grading.runner.source import Sources, statements
from labtools.slicing.statements import Statement

# A statement is known by its function's name and its text, since its number changes with each edit.
Line = tuple[str, str]
_MIN_SHARE = 1 / 3  # of a starter's statements. Work that has fewer has them by chance.


def line_of(statement: Statement) -> Line:
    """Return a statement in a form that no change of its place or layout affects."""
    text = "".join(statement.text.split())
    return statement.function.name, text


def given_lines(lab: KnownLab, work: Sources) -> set[Line]:
    """Return the lines that the work has from the lab's starter; none if it has another origin."""
    solution = lab.folder / "solution" if lab.folder else plain_folder(lab.id)
    try:
        starter = _lines_of(_starter_of(solution))
        present = _lines_of(work.files) if starter else set()
    except (OSError, SyntaxError, ValueError, RecursionError):
        # A wrong mark in a teacher's solution, or very deep code, must not end the traced run.
        return set()
    shared = starter & present
    if len(shared) < _MIN_SHARE * len(starter):
        return set()
    return shared


def _starter_of(solution: Path) -> dict[str, bytes]:
    """Return the Python files of a starter by name. A kit has no solution, and so it gets none."""
    starter = {}
    has_gaps = False
    for path in work_files(solution):
        if path.suffix == ".py" and "_pb2" not in path.name:
            marked = decode_source(path.read_bytes())
            bare = gaps.solved(marked, 0)
            has_gaps |= bare != gaps.solved(marked)
            starter[path.relative_to(solution).as_posix()] = bare.encode()
    # Without gaps it is the solution, and a report must not tell which lines differ from that.
    return starter if has_gaps else {}


def _lines_of(files: dict[str, bytes]) -> set[Line]:
    lines = set[Line]()
    for name, code in files.items():
        lines.update(map(line_of, statements(code, name).values()))
    return lines
