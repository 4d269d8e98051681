"""The `labs` command, also `python -m labtools`: hands its arguments to one of the tools."""

import importlib
import importlib.util
import sys
from collections.abc import Container

from labtools import __version__
from labtools.common import system

LAUNCHER = "labtools.launcher.cli"
# A module is imported only for its command: `labs run 1` needs none of the grader's packages.
_FOR_STUDENTS = {
    "new": ("labtools.course.starter", "write a lab's task and starter: labs new 1 lab1"),
    "check": ("labtools.grading.commands.check_lab", "check your own solution: labs check 1 lab1"),
    "ring": (LAUNCHER, "start a Chord ring, also of your own programs: labs ring lab5"),
    "cluster": (LAUNCHER, "start a Raft cluster, also of your programs: labs cluster lab6"),
    "simulate": (
        "labtools.simulation.commands.cli",
        "find bugs of timing in your Raft, and repeat them: labs simulate lab6",
    ),
    "scenarios": (
        "labtools.scenarios.cli",
        "play the classic scenarios on your Raft: labs scenarios lab6b",
    ),
}
_FOR_SOLUTIONS = {
    "demo": ("labtools.demo.cli", "run every lab and show what it does"),
    "run": ("labtools.launcher.one_script", "run one script of a lab: labs run 4 server 5555"),
    "watch": (LAUNCHER, "start a Chord ring and a Raft cluster, each with a live page"),
}
_FOR_TEACHERS = {
    "kit": ("labtools.course.kit", "write what a teacher gives out: labs kit course"),
    "rubric": ("labtools.course.rubric", "write the rubric to edit: labs rubric rubric.json"),
    "grade": (
        "labtools.semester.commands.grade_class",
        "grade a class: labs grade submissions grades",
    ),
    "author": ("labtools.course.authoring", "write a lab of your own: labs author new counter"),
}
_GROUPS = {
    "for students": _FOR_STUDENTS,
    "to run the full solutions": _FOR_SOLUTIONS,
    "for teachers": _FOR_TEACHERS,
}
COMMANDS = _FOR_STUDENTS | _FOR_SOLUTIONS | _FOR_TEACHERS
# These import the checks for their names and points, but run none. So they need little of what the
# checks import, and treat every import of this package as lazy.
_LISTING_CHECKS = "new", "rubric"


def main(argv: list[str] | None = None) -> int:
    system.use_utf8()
    owns_the_process = argv is None
    if argv is None:
        argv = sys.argv[1:]
    name, *arguments = argv or ["--help"]
    if name in ("-h", "--help", "help"):
        _print_help(_available())
        return 0
    if name == "--version":
        print(f"labs {__version__} (Python {sys.version.split()[0]})")
        return 0
    if not _is_available(name):
        return refuse(f"there is no command {name!r}, only {', '.join(_available())}")
    if owns_the_process and name in _LISTING_CHECKS:
        sys.set_lazy_imports_filter(_may_be_lazy)
        sys.set_lazy_imports("all")
    module, _ = COMMANDS[name]
    return _run(module, name, arguments)


def _available() -> list[str]:
    return list(filter(_is_available, COMMANDS))


def _is_available(name: str) -> bool:
    """Tell whether a command is here. A kit lacks those that need the solutions."""
    if name not in COMMANDS:
        return False
    module, _ = COMMANDS["demo" if name == "watch" else name]  # `watch` runs the full solutions.
    return importlib.util.find_spec(module) is not None


def _print_help(available: Container[str]) -> None:
    print("usage: labs COMMAND ...")
    for heading, group in _GROUPS.items():
        rows = [
            f"  {name:11}{purpose}" for name, (_, purpose) in group.items() if name in available
        ]
        if rows:
            print(f"\n{heading}:", *rows, sep="\n")
    print("\n`labs COMMAND --help` tells more, and `labs --version` names the version.")


def _run(module: str, name: str, arguments: list[str]) -> int:
    if module == LAUNCHER:  # It has several commands, so it needs the name too.
        arguments = [name, *arguments]
    # The tools have lazy imports, so a package can turn out to be missing while they work.
    try:
        tool = importlib.import_module(module)
        return tool.main(arguments)
    except ModuleNotFoundError as error:
        return refuse(f"{error}: run `python3 -m pip install -r requirements.txt`")
    except KeyboardInterrupt:  # The tool has not begun to handle Ctrl-C.
        return 130


def _may_be_lazy(importer: str | None, _imported: str, _names: object) -> bool:
    """Allow only our own imports: other code may import a module for its effects, or in a cycle."""
    package, _, _ = (importer or "").partition(".")
    return package == "labtools"


def refuse(reason: str) -> int:
    print(f"labs: {reason}", file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main())
