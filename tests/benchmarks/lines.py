"""How often `labs check` shows the faulty line: python -m tests.benchmarks.lines

It runs the check that must fail for each bug, as in a terminal of 100 by 40. A row tells whether
the last screen, and the whole output, has a line that the bug has changed, or one next to a line
that it has deleted. Whether a reader recognises the bug there is not measured.

Tune with the zoo's bugs (`--zoo`). Those of held_out_bugs.json, which a model has written in the
same format, tell how the tool fares on new ones only as long as nobody studies their screens. They
are in labs 1 to 5. The zoo's bugs are harder, since they include bugs of Raft and of timing.
"""

import argparse
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import NamedTuple

from labtools.catalog import OPTIONAL, ROOT, label
from tests.benchmarks.findings import changed_lines, shows_any
from tests.benchmarks.processes import folder
from tests.checks.zoo import specimens

HELD_OUT = Path(__file__).with_name("held_out_bugs.json")
ROWS = 40
STRIDE = 6  # Every sixth bug is taken, and every twelfth of the slow labs of Raft.
AT_ONCE = 4  # checks; they mostly wait
COLUMNS = "{:>6} {:>6}  {}"


class Shown(NamedTuple):
    on_screen: bool
    at_all: bool


def sample(offset: int) -> list[dict]:
    rows = []
    for lab in *range(1, 7), *OPTIONAL:
        stride = STRIDE if lab < 6 else 2 * STRIDE
        rows += specimens.read("bugs", [lab])[offset::stride]
    return [row for row in rows if "edits" in row and "test" in row]


def shown_by(tree: Path, row: dict) -> Shown:
    with folder() as spare:
        wrong = specimens.plant(row, spare / "wrong")
        right = specimens.plant(row | {"edits": []}, spare / "right")
        lines = list(changed_lines(right, wrong))
        command = [sys.executable, "-m", "labtools", "check", label(row["lab"]), str(wrong)]
        command += ["--only", row["test"], "--seed", "1"]
        variables = {"COLUMNS": "100", "LINES": str(ROWS), "XDG_CACHE_HOME": str(spare)}
        done = subprocess.run(
            command, cwd=tree, env=os.environ | variables, capture_output=True, text=True
        )
    rows = done.stdout.splitlines()
    return Shown(shows_any(rows[-ROWS:], iter(lines)), shows_any(rows, iter(lines)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--zoo", type=int, metavar="OFFSET", help="take a sample of the zoo")
    parser.add_argument("--tree", type=Path, default=ROOT, help="another checkout of the tools")
    args = parser.parse_args()
    rows = json.loads(HELD_OUT.read_bytes()) if args.zoo is None else sample(args.zoo)
    results = []
    print(COLUMNS.format("screen", "output", "lab and bug"))
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for row, shown in zip(rows, pool.map(partial(shown_by, args.tree), rows), strict=True):
            words = ("yes" if is_shown else "no" for is_shown in shown)
            print(COLUMNS.format(*words, f"{label(row['lab'])} {row['bug']}"), flush=True)
            results.append(shown)
    on_screen = sum(shown.on_screen for shown in results)
    at_all = sum(shown.at_all for shown in results)
    print(f"Of {len(rows)} bugs, {on_screen} are on the last screen, and {at_all} in the output.")


if __name__ == "__main__":
    main()
