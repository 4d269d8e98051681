"""Write the task of a lab and the files to start from: labs new 1 lab1"""

import functools
import itertools
import re
import sys
from pathlib import Path

from labtools.catalog import EARLIER_WORK, TASKS, LabId, label, plain_folder
from labtools.common.arguments import Parser
from labtools.course.files import Files, abridged, write_missing
from labtools.datatypes.files import LIBRARIES, Unusable, is_library, verbatim, work_files
from labtools.datatypes.results import Test
from labtools.grading.loader import gaps, known
from labtools.grading.submissions.tables import located, read_text

SOURCES = ".py", ".proto", ".conf"
_MILESTONES = re.compile(r"(?im)^\| *milestone *\|.*\n(?:\|.*\n?)+")  # a table


def starter(lab: LabId, milestone: int = 0) -> Files:
    """Return a lab's task and its starter, with the gaps up to a milestone filled in.

    Raise Unusable for a mistake in a teacher's lab that could give its solution away.
    """
    known_lab = known.get(lab)
    if known_lab.folder:  # a teacher's lab
        task = known_lab.folder / "TASK.md"
        solution = known_lab.folder / "solution"
        copies = {}
    else:
        task = TASKS / f"lab{label(lab)}.md"
        solution = plain_folder(lab)
        copies = EARLIER_WORK.get(label(lab), {})
    files = {"TASK.md": with_checks(read_text(task), known_lab.rubric())}
    secrets: dict[str, set[str]] = {}  # the lines that only the gaps have, by file
    for path in _sources(known_lab, solution):
        source = read_text(path)
        file = path.relative_to(solution).as_posix()
        if file in copies:
            earlier_lab, earlier_file = copies[file]
            todo = f"copy your {earlier_file} of lab {earlier_lab} over this file."
            source = re.sub(r"# Milestone \d: .*", f"# Milestone 1: {todo}", source)
        with located(str(path)):
            files.setdefault(file, gaps.solved(source, milestone, file))
            whole = gaps.solved(source, name=file)
            bare = gaps.solved(source, 0, file)
        if whole != bare:
            secrets[file] = _code_lines(whole) - _code_lines(bare)
    if known_lab.recipe:
        unmarked = {name: files[name] for name in known_lab.recipe.files if name not in secrets}
        _refuse_copies(unmarked, secrets)
    files |= {name: verbatim(path) for name, path in known_lab.given_with_libraries.items()}
    if (solution / LIBRARIES).is_dir() and not any(map(is_library, files)):
        _warn_of_libraries(solution)
    absent = [script for script in known_lab.scripts.values() if script not in files]
    if absent:
        raise Unusable(f"the lab's program {absent[0]} is neither in {solution} nor in given/")
    if not secrets:
        raise Unusable(f"{solution} has no `# Milestone 1: ...` gap: students would get all of it")
    return files


def _sources(lab: known.KnownLab, solution: Path) -> list[Path]:
    """Return the files of a solution from which the starter is made."""
    if lab.recipe:
        return [solution / file for file in lab.recipe.files]
    paths = work_files(solution)
    return [path for path in paths if path.suffix in SOURCES and "_pb2" not in path.name]


@functools.cache  # `labs author check` makes a starter for each milestone.
def _warn_of_libraries(solution: Path) -> None:
    advice = "if the programs need it, move it to given/"
    print(f"students and checks do not get {solution / LIBRARIES}: {advice}", file=sys.stderr)


def _code_lines(text: str) -> set[str]:
    """Return the lines of a text that are too long to be the same by chance, without blanks."""
    lines = ("".join(line.split()) for line in text.splitlines())
    return {line for line in lines if len(line) > 9}


def _refuse_copies(unmarked: Files, secrets: dict[str, set[str]]) -> None:
    """Raise Unusable if a file without gaps has most of what the gaps of another one hide."""
    for (name, text), (source, secret) in itertools.product(unmarked.items(), secrets.items()):
        if len(secret & _code_lines(text)) > len(secret) / 2:
            raise Unusable(
                f"solution/{name} has no gap, and shows what the gaps of {source} hide:"
                " remove it, or move it to given/ if students are to get it"
            )


def with_checks(task: str, tests: list[Test], none: str = "none") -> str:
    """Return a task whose table of milestones has a last column with the names of these checks."""

    def filled(table: re.Match[str]) -> str:
        rows = [line.strip().removesuffix("|") for line in table[0].splitlines()]
        if "check" in rows[0].rpartition("|")[2].lower():
            rows = [row.rpartition("|")[0] for row in rows]
        cells = [" Checks that turn green ", "---"]
        for row in rows[2:]:
            due = [test for test in tests if str(test.milestone) == row.split("|")[1].strip()]
            names = ", ".join(f"`{test.test}`" for test in due)
            cells.append(f" {names or none} ")
        return "".join(f"{row}|{cell}|\n" for row, cell in zip(rows, cells, strict=True))

    return _MILESTONES.sub(filled, task)


def _quoted(word: str) -> str:
    """Return a word of a command line, in quotes if it has a blank."""
    return f'"{word}"' if " " in word else word


def main(argv: list[str] | None = None) -> int:
    parser = Parser("new", "Write a lab's task and starter. No file is overwritten.", "1 lab1")
    parser.add_argument("lab", type=known.parse_lab, help=known.HELP)
    parser.add_argument("folder", type=Path, help="is made if it is missing")
    args = parser.parse_args(argv)
    try:
        files = starter(args.lab)
    except Unusable as error:
        parser.error(str(error))
    with parser.writing(args.folder):
        written = abridged(write_missing(files, args.folder))
    for name in abridged(files):
        path = args.folder / name
        print(f"wrote {path}" if name in written else f"kept  {path}, which was already there")
    lab = _quoted(str(known.get(args.lab).folder or label(args.lab)))
    folder = _quoted(str(args.folder))
    if copies := EARLIER_WORK.get(label(args.lab)):
        print("\nThis lab builds on your own work. Replace the starter's files with copies of it:")
        for name, (earlier, source) in copies.items():
            print(f"- your lab {earlier}'s {source} becomes {args.folder / name}")
    print(f"\nRead {args.folder / 'TASK.md'}, fill in the TODOs of milestone 1, and run:")
    print(f"    labs check {lab} {folder} --milestone 1")
    return 0
