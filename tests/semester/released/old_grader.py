"""Run `labs grade` of the release in PYTHONPATH: old_grader.py FORMAT DATE VERDICTS ARGUMENT...

The clock stands at DATE, and no check runs. If VERDICTS is "read", a check fails if a comment in
the work's server names it. If it is "pass", all pass. Releases differ in the names of their
modules, so each function imports its own.
"""

import contextlib
import importlib.util
import sys
import time
from pathlib import Path


def seen_by(check: str, folder: str, verdicts: str) -> str | None:
    """Return what a check sees in a work if it fails."""
    if verdicts == "pass":
        return None
    _, named, rest = Path(folder, "server.py").read_text().partition(f"# {check}:")
    return rest.split("\n")[0] if named else None


def has_package(name: str) -> bool:
    return importlib.util.find_spec(name) is not None


def finding():
    """Return what --simulate finds in every work."""
    folder = "semester" if has_package("labtools.semester") else "grading.term"
    return importlib.import_module(f"tests.{folder}.test_simulations").FINDING


def grade_format_1(verdicts: str, arguments: list[str]) -> int:
    from tests.grading import __main__ as grading
    from tests.grading import grade, sandbox

    def run(found, check, options, pace):
        seen = seen_by(check, found.folder, verdicts)
        status = "passed" if seen is None else "failed"
        return {"status": status, "expected": "", "seen": seen or "", "tried": [], "seconds": 0}

    grade.run = run
    sandbox.isolated = lambda: True
    return grading.main(arguments)


def grade_later_format(verdicts: str, arguments: list[str]) -> int:
    from tests.grading.scripted import Outcome, ScriptedMachine

    if has_package("labtools.semester"):
        from labtools.grading.commands import cli
        from labtools.semester.commands import grade_class
    elif has_package("labtools.grading.commands"):
        from labtools.grading.commands import cli, grade_class
    else:
        from labtools.grading import __main__ as grade_class
        from labtools.grading import command as cli

    class Machine(ScriptedMachine):
        def run(self, job, rank, alone, owner, **hooks):
            if job.test == "the simulation":
                return Outcome("passed", simulation=finding())
            outcome = super().run(job, rank, alone, owner)
            seen = seen_by(job.test, job.folder, verdicts)
            return outcome if seen is None else Outcome("failed", seen=seen, certain=True)

    cli.this_machine = lambda args: contextlib.nullcontext(Machine())
    return grade_class.main(arguments)


def main() -> int:
    out_format, date, verdicts, *arguments = sys.argv[1:]
    time.time = lambda: float(date)
    time.time_ns = lambda: int(date) * 10**9
    sys.modules["copydetect"] = None  # as without the extra `similarity`
    if out_format == "1":
        return grade_format_1(verdicts, arguments)
    return grade_later_format(verdicts, arguments)


if __name__ == "__main__":
    sys.exit(main())
