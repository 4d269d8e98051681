"""Write the task of a lab and the files to start from: labs new 1 lab1"""

from pathlib import Path

from labtools.arguments import Parser
from labtools.catalog import PLAIN, TASKS, LabId, label, parse_lab
from labtools.course import gaps
from labtools.course.files import Files, write_missing

SOURCES = ".py", ".proto", ".conf"


def starter(lab: LabId, milestone: int = 0) -> Files:
    """Return a lab's task and its starter, with the gaps up to a milestone filled in."""
    name = f"lab{label(lab)}"
    files = {"TASK.md": (TASKS / f"{name}.md").read_text("utf-8")}
    for path in sorted((PLAIN / name).iterdir()):
        if path.suffix in SOURCES and "_pb2" not in path.name:
            files[path.name] = gaps.solved(path.read_text("utf-8"), milestone)
    return files


def main(argv: list[str] | None = None) -> int:
    parser = Parser("new", "Write a lab's task and starter. No file is overwritten.", "1 lab1")
    parser.add_argument("lab", type=parse_lab, help="1 to 6, or 6b")
    parser.add_argument("folder", type=Path, help="is made if it is missing")
    args = parser.parse_args(argv)
    files = starter(args.lab)
    with parser.writing(args.folder):
        written = write_missing(files, args.folder)
    for name in files:
        path = args.folder / name
        print(f"wrote {path}" if name in written else f"kept  {path}, which was already there")
    folder = f'"{args.folder}"' if " " in str(args.folder) else args.folder
    print(f"\nRead {args.folder / 'TASK.md'}, fill in the TODOs of milestone 1, and run:")
    print(f"    labs check {label(args.lab)} {folder} --milestone 1")
    return 0
