"""Measure the labs and other programs: python -m tests.benchmarks, or with the labs 1 3

Each module lab0N.py, grader.py and simulate.py has a generator `rows(stack)`, which yields the Rows
to measure. It may start servers before a row and end them after it; servers for the whole lab go
onto the stack. The table and the charts go to bench-results/.
"""

import argparse
import contextlib
import importlib
import itertools
import sys

from labtools.catalog import ROOT
from labtools.common.processes import leftovers
from tests.benchmarks import overview, report, startup
from tests.benchmarks.measure import Missing, Result, measure

RESULTS = ROOT / "bench-results"
ROUNDS = 5
MODULES = {lab: f"lab0{lab}" for lab in "123456"} | {"grader": "grader", "simulate": "simulate"}


def run_part(part: str, rounds: int, only: str, say) -> list[Result]:
    """Measure the rows of a part whose names contain `only`, and print each result at once."""
    module = importlib.import_module(f"tests.benchmarks.{MODULES[part]}")
    results = []
    with contextlib.ExitStack() as stack:
        rows = stack.enter_context(contextlib.closing(module.rows(stack)))
        for row in itertools.chain(rows, startup.rows(int(part)) if part.isdigit() else ()):
            if not any(text in row.what for text in only.split("|")):
                continue
            results.append(measure(row, rounds))
            say("", *report.table(results[-1]))
    return results


def draw(stem: str, results: list[Result], say) -> None:
    """Write the charts of a part."""
    chart = "\n".join(report.text_chart(results))
    (RESULTS / f"{stem}.txt").write_text(chart)
    try:
        report.plot(results, RESULTS / f"{stem}.png")
    except Missing as reason:
        say(f"    {reason}")


def main(argv: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="benchmarks", description=__doc__.splitlines()[0])
    parser.add_argument("parts", nargs="*", metavar="LAB", help="1 to 6, grader or simulate")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help="how often each is measured")
    parser.add_argument(
        "--only", default="", metavar="TEXT", help="rows with it in their name: A|B"
    )
    args = parser.parse_args(argv)
    if wrong := set(args.parts) - set(MODULES):
        parser.error(f"no such lab: {min(wrong)}")
    RESULTS.mkdir(exist_ok=True)
    results = []
    with (RESULTS / "table.txt").open("w") as file:

        def say(*lines: str) -> None:
            for line in lines:
                print(line, flush=True)
                print(line, file=file, flush=True)

        say(*report.heading())
        for part in args.parts or MODULES:
            found = run_part(part, args.rounds, args.only, say)
            if drawable := [result for result in found if result.has_enough_rounds]:
                draw(f"lab{part}" if part.isdigit() else part, drawable, say)
            results += found
            overview.write(results, RESULTS)
        say("", report.summary(results))
    print(f"The table and the charts are in {RESULTS}")
    if left := leftovers():
        print(f"processes are left behind: {left}", file=sys.stderr)
        return 1
    return 1 if any(result.have_we_failed for result in results) else 0


if __name__ == "__main__":
    sys.exit(main())
