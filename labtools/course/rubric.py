"""Write the default rubric as one file, for a teacher to edit: labs rubric rubric.json"""

import json
from collections.abc import Iterable
from dataclasses import asdict, replace
from pathlib import Path

from labtools import __version__
from labtools.catalog import REQUIRED, label
from labtools.common.arguments import Parser
from labtools.course.files import write_missing
from labtools.datatypes.results import Test
from labtools.grading.commands import cli
from labtools.grading.loader.known import parse_labs
from labtools.grading.submissions.rubrics import DEFAULT_RUBRIC, read_rubric


def as_text(tests: Iterable[Test]) -> str:
    """Return the rows of a rubric as `--rubric` reads them."""
    rows = [_row(test) for test in tests]
    return json.dumps(rows, indent=2, ensure_ascii=False) + "\n"


def _row(test: Test) -> dict[str, object]:
    """Return the fields of a row that are not empty; 0 points and a cap of 0 are kept."""
    row = {
        key: value
        for key, value in asdict(test).items()
        if value or (value == 0 and key in ("points", "cap"))
    }
    row["lab"] = test.lab if test.lab in REQUIRED else label(test.lab)
    return row


def with_edition(tests: Iterable[Test], stated: str) -> list[Test]:
    """Return rows that name their task's edition. Only for our labs is today's the default."""
    rows = []
    for test in tests:
        default = __version__ if isinstance(test.lab, int) else ""
        rows.append(replace(test, task_edition=stated or default))
    return rows


def main(argv: list[str] | None = None) -> int:
    parser = Parser("rubric", "Write the default rubric, to edit for --rubric.", "rubric.json")
    parser.add_argument("file", type=Path, help="a new JSON file")
    parser.add_argument(
        "--labs", type=parse_labs, help="such as 1,3,6b, or your own lab's folder (default: all)"
    )
    cli.add_task_edition(parser)
    args = parser.parse_args(argv)
    if args.file.suffix.lower() != ".json":
        parser.error(f"expected a name that ends in .json, not {args.file}")
    tests = [test for test in read_rubric(DEFAULT_RUBRIC) if not args.labs or test.lab in args.labs]
    tests = with_edition(tests, args.task_edition or "")
    with parser.writing(args.file):
        if not write_missing({args.file.name: as_text(tests)}, args.file.parent):
            parser.error(f"{args.file} is already there: choose another name")
    print(f"wrote {args.file} with {len(tests)} checks")
    return 0
