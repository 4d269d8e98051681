"""Explain why a program in another language has ended. It leaves no Python traceback to read."""

from labtools.datatypes.failures import GAP, Kind
from labtools.datatypes.jobs import Outcome
from labtools.datatypes.results import UNOBSERVED
from labtools.grading.runner.building import NOT_RUNNABLE
from labtools.harness.program import Program
from labtools.harness.waits import wait

__all__ = ["explain"]

_DYING_TIME = 0.5  # s; a peer sees the connection end before the program has said why
_OWN_FAULTS = "SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL", "SIGABRT"  # that no busy machine causes


def explain(failure: Outcome, programs: list[Program]) -> None:
    """Add the open gaps and the crashes of programs to a failure."""
    programs = [program for program in programs if not program.stopped]
    if programs:
        wait(lambda: any(map(_shows_a_cause, programs)), timeout=_DYING_TIME)
    for program in programs:
        tail = program.tail()
        if gap := GAP.search(program.err):
            if gap[0] not in failure.seen:
                failure.seen += f"\n{program.title} has reached an open gap:\n    {gap[0]}"
            continue
        if not program.crashed:
            continue
        failure.failure.kind = Kind.CRASH
        failure.failure.error = program.out_stream._error
        if tail not in failure.seen and program.out_stream.last_lines():
            failure.seen += f"\n{tail}"
        if signal := program.fatal_signal:
            failure.seen = f"{program.title} has crashed: {signal}\n{failure.seen}"
            failure.certain |= any(name in signal for name in _OWN_FAULTS)
            failure.delayed &= not failure.certain
        elif program.process.returncode in NOT_RUNNABLE and failure.status == "failed":
            failure.status = "unjudged"
            failure.certain = True
            failure.seen = f"{UNOBSERVED}: a tool or a library is missing here\n{tail}"
            return


def _shows_a_cause(program: Program) -> bool:
    """Tell whether a program has crashed, or has reached an open gap."""
    return bool(program.crashed or GAP.search(program.err))
