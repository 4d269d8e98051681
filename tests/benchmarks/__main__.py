"""Measure the labs and other programs: python -m tests.benchmarks, or with the labs 1 3

Each module lab0N.py, grader.py and simulate.py has a generator `rows(stack)`, which yields the Rows
to measure. It also runs for the rows that --only leaves out, so it must start nothing itself: it
wraps its servers in a Lazy or a Peer, and ends them after their last row. Servers for the whole lab
go onto the stack. The table and the charts go to bench-results/.

A failure of ours makes the exit status 1, but the run goes on. A row is marked FAILED if one of our
programs fails in any round, or if its servers do not start. A failure outside a row, such as in an
import or a tear-down, gets a FAILED line of its own, and can skip the remaining rows of that lab.
If no row matches --only, the exit status is 2, and bench-results/ stays as it is.
"""

import argparse
import contextlib
import importlib
import sys
import traceback
from collections.abc import Callable, Generator, Iterator

from labtools.catalog import ROOT
from tests.benchmarks import overview, report, startup
from tests.benchmarks.measure import Missing, Result, Row, describe, measure
from tests.support.processes import leftovers

RESULTS = ROOT / "bench-results"
ROUNDS = 5
MODULES = {lab: f"lab0{lab}" for lab in "123456"} | {"grader": "grader", "simulate": "simulate"}


class Run:
    """One run of the command: its results, its failures outside any row, and its table."""

    def __init__(self, rounds: int, only: str) -> None:
        self.rounds = rounds
        self.wanted = only.split("|")
        self.results: list[Result] = []
        self.failures: list[str] = []  # lines of the summary
        self.heading = report.heading()
        self.table: list[str] = []

    def measure_part(self, part: str) -> None:
        """Measure the wanted rows of a part, and draw its charts."""
        name = f"lab {part}" if part.isdigit() else part
        module = f"tests.benchmarks.{MODULES[part]}"
        first = len(self.results)
        self.measure_rows(name, lambda stack: importlib.import_module(module).rows(stack))
        if part.isdigit():
            self.measure_rows(f"{name}, start of scripts", lambda stack: startup.rows(int(part)))
        with self.reporting(f"{name}: charts"):
            if drawable := [result for result in self.results[first:] if result.has_enough_rounds]:
                draw(f"lab{part}" if part.isdigit() else part, drawable, self.say)
            if self.table:
                overview.write(self.results, RESULTS)

    def measure_rows(
        self, name: str, make_rows: Callable[[contextlib.ExitStack], Generator[Row]]
    ) -> None:
        """Measure the wanted rows of a generator, and print each result at once."""
        stack = contextlib.ExitStack()
        try:
            with self.reporting(f"{name}: any remaining rows are skipped"):
                rows = make_rows(stack)
                stack.callback(rows.close)
                for row in rows:
                    if any(text in row.what for text in self.wanted):
                        result = measure(row, self.rounds)
                        self.results.append(result)
                        self.say("", *report.table(result))
        finally:
            # Reported separately, or an error here would replace a Ctrl-C, and the run would go on.
            with self.reporting(f"{name}: tear-down"):
                stack.close()

    @contextlib.contextmanager
    def reporting(self, what: str) -> Iterator[None]:
        """Report an error in the with statement as a failure, and go on after the statement."""
        try:
            yield
        except KeyboardInterrupt:
            raise
        except BaseException as error:  # also sys.exit, and pytest.skip in the tests' helpers
            traceback.print_exc()
            line = report.failed_part(what, describe(error))
            self.failures.append(line)
            self.say("", line)

    def say(self, *lines: str) -> None:
        """Print and save lines of the table. An earlier run's table stays until the first call."""
        if not self.table:
            RESULTS.mkdir(exist_ok=True)
            lines = (*self.heading, *lines)
        self.table += lines
        print(*lines, sep="\n", flush=True)
        (RESULTS / "table.txt").write_text("\n".join(self.table) + "\n", "utf-8")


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
    run = Run(args.rounds, args.only)
    for part in args.parts or MODULES:
        run.measure_part(part)
    if not run.results and not run.failures:
        parser.error(f"no row of these labs has {args.only!r} in its name: try a shorter --only")
    run.say("", report.summary(run.results), *run.failures)
    print(f"The table and the charts are in {RESULTS}")
    if left := leftovers():
        print(f"processes are left behind: {left}", file=sys.stderr)
        return 1
    return 1 if run.failures or any(result.have_we_failed for result in run.results) else 0


if __name__ == "__main__":
    sys.exit(main())
