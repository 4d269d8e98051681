"""Write the repository that students get, or Gradescope's autograder: labs kit course

Both have their own copy of the grader, and neither has a solution.
"""

import argparse
import json
import re
import sys
from collections.abc import Sequence
from pathlib import Path

from labtools.catalog import OPTIONAL, PACKAGE, REQUIRED, ROOT, LabId, label, order, slug
from labtools.common.arguments import Parser
from labtools.course import rubric, tutorial
from labtools.course.files import Files, write_missing, write_zip
from labtools.course.starter import starter, with_checks
from labtools.course.templates import render
from labtools.datatypes.results import Test
from labtools.datatypes.simulations import RUNS
from labtools.grading.commands import cli
from labtools.grading.loader import known
from labtools.grading.runner import given_lines
from labtools.grading.submissions import Unusable, tasks
from labtools.grading.submissions.rubrics import (
    DEFAULT_RUBRIC,
    Rubric,
    ignored_fields,
    labs_left_out,
    load_rubric,
    lost_caps,
)

GRADER = (
    "*.py",
    "checks/**/*.py",
    "checks/*/about.txt",
    "common/*.py",
    "course/__init__.py",
    "datatypes/*.py",
    "demo/__init__.py",
    "diagrams/*.py",
    "diagrams/templates/[a-z]*",
    "grading/**/*.py",
    "grading/reports/templates/[a-z]*",
    "harness/*.py",
    "launcher/**/*.py",
    "records/*.py",
    "rules/**/*.py",
    "sandbox/*.py",
    "scenarios/*.py",
    "semester/**/*.py",
    "semester/reports/templates/[a-z]*",
    "simulation/**/*.py",
    "slicing/*.py",
    "watching/*.py",
    "watching/page/[a-z]*",
)
NEED_THE_LABS = {"launcher/one_script.py"}


def grader(tests: list[Test]) -> Files:
    """Return a copy of the grader whose default rubric has only these rows."""
    paths = [path for pattern in GRADER for path in PACKAGE.glob(pattern)]
    names = {path.relative_to(PACKAGE).as_posix() for path in paths}
    copy = {name: (PACKAGE / name).read_text("utf-8") for name in sorted(names - NEED_THE_LABS)}
    copy["grading/rubric/rubric.json"] = rubric.as_text(tests)
    copy["LICENSE"] = (ROOT / "LICENSE").read_text("utf-8")
    for lab in {test.lab for test in tests}:
        bundle = known.get(lab).bundle()
        copy |= {f"{known.BUNDLED}/{lab}/{name}": text for name, text in bundle.items()}
        starter_lines = sorted(given_lines.starter_lines(known.get(lab)))
        copy[given_lines.IN_KIT.format(lab=lab)] = json.dumps(starter_lines)
    files = {f"labtools/{name}": text for name, text in copy.items()}
    lab_packages = {f"{line}\n" for test in tests for line in known.get(test.lab).packages}
    requirements = (PACKAGE / "requirements.txt").read_text("utf-8")
    files["requirements.txt"] = requirements + "".join(sorted(lab_packages))
    return files


def for_students(labs: list[LabId], tests: list[Test], simulated: Sequence[LabId] = ()) -> Files:
    """Return the tasks, the starters, the tutorial, and the grader with a rubric's visible rows."""
    visible = [test for test in tests if test.visibility == "visible"]
    files = grader(visible)
    titles = {}
    checked = []  # the labs that have a visible check
    for lab in labs:
        lab_files = starter(lab)
        lab_tests = [test for test in visible if test.lab == lab]
        task = task_for_kit(lab_files["TASK.md"], lab_tests)
        lab_files["TASK.md"] = task
        files |= {f"{slug(lab)}/{name}": text for name, text in lab_files.items()}
        titles[label(lab)] = _title(task)
        if lab_tests:
            checked.append(label(lab))
    if not checked:
        raise Unusable("the rubric hides every check, so students could check nothing")
    chapters = {}  # their titles, by their paths
    for path, content in tutorial.for_kit(labs, visible).items():
        if path.endswith(".md"):
            content = _with_kit_commands(content)
            chapters[path] = _title(content)
        files[path] = content
    folders = {label(lab): slug(lab) for lab in labs}
    by_teacher = [(label(test.lab), test.name) for test in visible if test.reference]
    searched = [label(lab) for lab in simulated]
    return files | {
        "README.md": render(
            "README.md",
            titles=titles,
            first=checked[0],
            folders=folders,
            chapters=chapters,
            by_teacher=by_teacher,
            searched=searched,
        ),
        ".github/workflows/check.yml": render(
            "check.yml", labs=checked, searched=searched, runs=RUNS
        ),
        ".gitignore": render("gitignore"),
        "pytest.ini": render("pytest.ini"),
    }


def task_for_kit(task: str, tests: list[Test]) -> str:
    """Return a task with the kit's command, and with only these checks in its milestones."""
    return _with_kit_commands(with_checks(task, tests, "none in this kit"))


def _with_kit_commands(page: str) -> str:
    """Return a page that calls the tools as a kit does, where `labs` is not installed."""
    return re.sub(r"labs (?=check|ring|cluster|simulate|scenarios)", "python -m labtools ", page)


def _title(page: str) -> str:
    return page.partition("\n")[0].removeprefix("# ")


def for_gradescope(labs: list[LabId], tests: list[Test], simulated: Sequence[LabId] = ()) -> Files:
    """Return the grader with the whole rubric, and the two scripts that Gradescope calls."""
    chosen = ",".join(map(label, labs))
    files = grader(tests)
    for script in ("setup.sh", "run_autograder"):
        files[script] = render(script, labs=chosen, simulates=bool(simulated))
    return files


def _rows(args: argparse.Namespace, lab: LabId, source: Rubric) -> list[Test]:
    """Return a lab's rows of the rubric, with the edition of its task."""
    rows = [test for test in source.tests if test.lab == lab]
    task = tasks.of_class(lab, source, args.task_edition or "")
    if warning := tasks.guessed_waivers(lab, task):
        # Only a kit with our own task shows which edition the class has.
        if args.gradescope or known.get(lab).folder:
            print(warning, file=sys.stderr)
            return rows
        print(f"Unlike this kit, `labs grade` will go by wording. {warning}", file=sys.stderr)
    return rubric.with_edition(rows, task.edition)


def _default_labs(labs: set[LabId]) -> list[LabId]:
    """Return which labs of a rubric a kit gets without --labs."""
    # `labs rubric` writes all our labs by default, so such a rubric has not chosen 6b and 6c.
    if labs.issuperset((*REQUIRED, *OPTIONAL)):
        labs = labs.difference(OPTIONAL)
    return sorted(labs, key=order)


def write(args: argparse.Namespace) -> str:
    """Write the kit; return what to do with it. Raise Unusable for a mistake of the user."""
    if args.out.exists() and (args.out.is_file() or any(args.out.iterdir())):
        raise Unusable(f"{args.out} is already there: remove it, or choose another name")
    source = load_rubric(args.rubric)
    in_rubric = {test.lab for test in source.tests}
    if args.labs:
        labs = args.labs
    else:
        labs = _default_labs(in_rubric)
        if warning := labs_left_out(source, labs):
            print(warning, file=sys.stderr)
    if absent := set(labs) - in_rubric:
        raise Unusable(f"the rubric has no check of lab {label(min(absent, key=order))}")
    tests = [test for lab in labs for test in _rows(args, lab, source)]
    for warning in filter(None, [ignored_fields(source), lost_caps(args.rubric, tests)]):
        print(warning, file=sys.stderr)
    simulated = cli.labs_to_simulate(args, labs)
    if args.gradescope:
        for lab in labs:
            if known.get(lab).recipe:
                print(
                    f"lab {label(lab)} needs more than Python: add its tools to setup.sh. It is not"
                    " judged in a container without namespaces; see docs/teachers/sandbox.md",
                    file=sys.stderr,
                )
        write_zip(for_gradescope(labs, tests, simulated), args.out)
        return f"upload it as an autograder of {sum(test.points for test in tests):g} points"
    write_missing(for_students(labs, tests, simulated), args.out)
    return "give it to the students, as a repository or a zip file; they begin with its README.md"


def main(argv: list[str] | None = None) -> int:
    parser = Parser("kit", "Write tasks, starters and a self-check.", "course --labs 1,2")
    add = parser.add_argument
    add("out", nargs="?", type=Path, help="a new folder; or the zip (default: autograder.zip)")
    add(
        "--labs",
        type=known.parse_labs,
        help="such as 1,3,6b, or your own lab's folder (default: those of the rubric; 1 to 6 if it "
        "has all of ours)",
    )
    add("--rubric", type=Path, default=DEFAULT_RUBRIC, help="your own; see `labs rubric`")
    add("--gradescope", action="store_true", help="write the zip to upload to Gradescope instead")
    cli.add_simulate(parser, " on Gradescope or in the kit's workflow")
    cli.add_task_edition(parser)
    args = parser.parse_args(argv)
    if args.gradescope and not str(args.out).lower().endswith(".zip"):
        args.out = (args.out or Path()) / "autograder.zip"
    if not args.out:
        parser.error("name the folder to write, as in: labs kit course")
    try:
        with parser.writing(args.out):
            advice = write(args)
            print(f"wrote {args.out}: {advice}")
    except Unusable as error:
        parser.error(str(error))
    return 0
