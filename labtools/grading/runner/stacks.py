"""The student's frames in the stack trace of a crash, or of all threads after a timeout.

The grader asks for the stacks with SIGURG. So it gets none on Windows, from a paused program, or
from one that handles SIGURG itself.
"""

import contextlib
import os
import re
import signal
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from labtools.datatypes.failures import Excerpt
from labtools.grading.runner.source import Sources
from labtools.harness.program import Program
from labtools.harness.scene import Scene
from labtools.harness.tracebacks import OF_LOAD, Traceback
from labtools.harness.waits import wait
from labtools.records.calls import Call
from labtools.sandbox import python
from labtools.slicing.statements import Statement

_ANSWER_TIME = 1.0  # s for the stacks; a process that is paused, or is no Python, sends none
_HANG = 2.5  # s without an answer; a write of Raft may wait for 2, and many checks give up at 3
_MAX_LOG = 4 << 20  # bytes
_FRAMES = 3  # that are shown of a stack
_OWN_CALLS = 3  # to itself, which the grader does not see, and which are not yet a circle
_STACKS = 8  # that are shown of a program
_WIDTH = 200  # characters that are shown of a line
_NO_SYNTAX = re.compile(
    r'File "(?P<file>.*)", line (?P<line>\d+)\s+(?P<code>.*)[\s^~]+'
    r"(?P<error>(Syntax|Indentation|Tab)Error: .*)"
)
_Stack = tuple[str, tuple[Statement, ...]]  # "thread" or "task", and its frames from the innermost


@dataclass
class Crash:
    """The exceptions of the program that is behind a failure."""

    error: str  # the one that is shown in full
    time: float  # of that
    heading: str = ""  # of its stack trace
    frames: list[str] = field(default_factory=list)
    others: list[Excerpt] = field(default_factory=list)  # where the first and the last were raised

    def rows(self, step: int = 0) -> list[str]:
        """Return the stack trace, if it has the student's frames; it may name its step."""
        when = f", in step {step}" if step else ""
        return [f"{self.heading}{when}:", *self.frames] if self.frames else []


def unanswered(scene: Scene, seconds: float = _HANG) -> list[Call]:
    """Return the calls that running programs got at least so long ago, and have not answered."""
    started = {program.lane: program._started for program in scene.programs if program.running}
    pending: dict[tuple[str, str], Call] = {}
    for call in scene.history.of(Call):
        is_open = not call.done or call.error.startswith(("DEADLINE_EXCEEDED", "CANCELLED"))
        is_due = started.get(call.receiver, call.delivered) < call.delivered
        if call.replies:  # This RPC works again.
            pending.pop((call.receiver, call.method.name), None)
        elif is_open and is_due and call.delivered < time.perf_counter() - seconds:
            pending.setdefault((call.receiver, call.method.name), call)
    return list(pending.values())


class Stacks:
    """Gives `Failure.stacks`: for each program a heading, and its frames indented below that."""

    def __init__(self, scene: Scene, sources: Sources) -> None:
        self._scene = scene
        self._sources = sources
        sandbox = scene.sandbox
        self._log = scene.enter_context(python.add_probe("stacks", sandbox.environment))
        self._reported: set[Traceback] = set()  # with earlier failures

    def of_crash(self, suspect: str, culprit: str) -> Crash | None:
        """Return the exception behind a failure, if there is one.

        Args:
            suspect: the lane to prefer, if several programs have raised one.
            culprit: if not empty, the only lane to look at.
        """
        programs = [program for program in self._scene.programs if not program.stopped]
        if culprit:
            programs = [program for program in programs if program.lane == culprit]
        for program in programs:
            if crash := _syntax_error(program):
                return crash
        unreported = {program: self._new_exceptions(program) for program in programs}
        for exceptions in unreported.values():
            self._reported.update(exceptions)

        def rank(program: Program) -> tuple[bool, bool, bool]:
            """Put timeouts and clients last: a client's exception often only echoes a server's."""
            only_waited = all(OF_LOAD.search(traceback.error) for traceback in unreported[program])
            return only_waited, program.role == "client", program.lane != suspect

        raised = [program for program in programs if unreported[program]]
        if not raised:
            return None
        likeliest = min(raised, key=rank)
        return self._crash(likeliest, unreported[likeliest])

    def _new_exceptions(self, program: Program) -> list[Traceback]:
        """Return the exceptions that no earlier failure has shown, and one that ended the program.

        Other failed RPCs are left out, since most Raft servers print them as a matter of routine.
        """
        program.out_stream.catch_up()
        printed = program.out_stream.tracebacks()
        fatal = [] if program.running else printed[-1:]
        unreported = []
        for traceback in printed:
            is_irrelevant = traceback in self._reported or traceback.is_failed_call
            is_new = traceback in fatal or not is_irrelevant
            if is_new and not traceback.error.startswith("KeyboardInterrupt"):
                unreported.append(traceback)
        return unreported

    def _crash(self, program: Program, exceptions: list[Traceback]) -> Crash:
        """Show the first exception in the student's code: the later ones are often effects.

        One that the program has caught may be harmless, so it gives way to one that has escaped.
        """
        last = exceptions[-1]
        unusual = [exception for exception in exceptions if not exception.may_be_routine]
        faults = [exception for exception in unusual if self._place(exception)]
        fatal = None if program.running else last
        escaped = [fault for fault in faults if fault is fatal or not self._is_caught(fault)]
        shown = (escaped or faults or [last])[0]
        crash = Crash(shown.error[:_WIDTH], shown.time)
        frames = self._frames(shown.places)[: _FRAMES + 1]
        if not frames:  # No stack trace will name the program.
            crash.error = f"in {program.title}: {crash.error}"
            return crash
        innermost, *callers = frames
        first_place = self._place(faults[0]) if faults else None
        if first_place and first_place is not innermost:
            crash.others.append(_other_exception("Earlier", faults[0], first_place))
        which = ""
        last_place = self._place(last)
        if last_place and last_place is not innermost:
            crash.others.append(_other_exception("Later", last, last_place))
            which = ", at its first exception" if len(crash.others) == 1 else ""
        crash.heading = f"Stack trace of {self._scene.trace.name(program.lane)}{which}"
        crash.frames = [f"    {_frame(caller)}" for caller in reversed(callers)]
        crash.frames.append(f"  > {_frame(innermost)}")
        return crash

    def _place(self, traceback: Traceback) -> Statement | None:
        """Return the student's last statement before an exception."""
        return next(iter(self._frames(traceback.places)), None)

    def _is_caught(self, traceback: Traceback) -> bool:
        """Tell whether the student's code has caught it; a traceback begins where it was caught."""
        return bool(self._statement(traceback.places[-1]))

    def of_threads(self, pending: list[Call], suspect: str) -> tuple[list[str], bool]:
        """Ask the programs for their stacks; also tell whether one is in an unanswered RPC.

        A program that others wait for comes before the suspect lane.
        """
        name = self._scene.trace.name
        running = [program for program in self._scene.programs if program.running]
        told_to_end = {program.lane for program in self._scene.programs if program.interrupted}
        has_left = suspect in told_to_end - {program.lane for program in running}
        if has_left and not pending:  # The other programs only wait for their next request.
            return [], False
        first_pending = {call.receiver: call for call in reversed(pending)}
        waiting = {call.sender for call in pending}
        stacks = self._take(running)

        def rank(lane: str) -> tuple[bool, bool, bool]:
            return lane not in first_pending, lane in waiting, lane != suspect

        rows = list[str]()
        is_inside = False
        lanes = dict.fromkeys(program.lane for program in reversed(running))
        for lane in sorted(lanes, key=rank):
            rpc = first_pending[lane].method.name if lane in first_pending else ""
            remark = ""
            if rpc:
                remark = f", which has not answered {rpc} from {name(first_pending[lane].sender)}"
            if stacks[lane] or remark:
                rows.append(f"Stack trace of {name(lane)}{remark}:")
                rows += _in_words(stacks[lane], rpc)
            is_inside |= self._hangs_in(rpc, lane, stacks[lane])
        return rows, is_inside

    def _hangs_in(self, rpc: str, lane: str, stacks: Counter[_Stack]) -> bool:
        """Tell whether a program's stacks show why it does not answer an RPC.

        With more handlers than it has got calls, it passes a request to itself again and again.
        The cause is then in the lines that have chosen the receiver.
        """
        handlers = 0
        for (_kind, frames), count in stacks.items():
            if any(frame.function.name == rpc for frame in frames):
                handlers += count
        calls = (call for call in self._scene.history.of(Call) if call.receiver == lane)
        return 0 < handlers <= sum(call.method.name == rpc for call in calls) + _OWN_CALLS

    def _take(self, programs: list[Program]) -> dict[str, Counter[_Stack]]:
        found = defaultdict[str, Counter[_Stack]](Counter)
        if sys.platform == "win32" or not self._sources.files:
            return found
        self._log.seek(0, os.SEEK_END)
        asked = 0
        for program in programs:
            for process in program.processes():
                with contextlib.suppress(psutil.Error):
                    process.send_signal(signal.SIGURG)
                    asked += 1
        answers = bytearray()

        def has_all() -> bool:
            answers.extend(self._log.read(_MAX_LOG - len(answers)))
            return answers.count(b"\n\n") >= asked

        wait(has_all, timeout=_ANSWER_TIME)
        for row in answers.splitlines():
            with contextlib.suppress(ValueError):
                lane, word, *places = row.decode().split("\t")
                kind = "task" if word == "task" else "thread"
                if frames := self._frames(places):
                    found[lane][kind, frames] += 1
        return found

    def _frames(self, places: Iterable[str]) -> tuple[Statement, ...]:
        """Keep the student's frames, from the innermost on, without the call of `main`."""
        statements = filter(None, map(self._statement, places))
        # A recursion or a comprehension has one line in several frames.
        frames = list(dict.fromkeys(statements))
        callers = [
            frame for frame in frames[1:] if frame.function.name != "<module>" or frame.while_loop
        ]
        return (*frames[:1], *callers)

    def _statement(self, place: str) -> Statement | None:
        path, _, number = place.rpartition(":")
        with contextlib.suppress(ValueError):  # It is in a library.
            _copy, *parts = Path(path).relative_to(self._scene.sandbox.home).parts
            return self._sources.at("/".join(parts), int(number))
        return None


def _syntax_error(program: Program) -> Crash | None:
    """Find a syntax error in the output. It has no traceback, and its file cannot be parsed."""
    hit = _NO_SYNTAX.search(program.err[-2000:]) if program.crashed else None
    if not hit:
        return None
    frame = f"  > {Path(hit['file']).name}:{hit['line']}  {hit['code']}"
    return Crash(hit["error"], program._started, f"{program.title} cannot start", [frame])


def _other_exception(when: str, traceback: Traceback, statement: Statement) -> Excerpt:
    function = statement.function
    why = f"{when}, {function} in {function.file} raised {traceback.error[:_WIDTH]}"
    numbers = list(statement.numbers)
    text = list(function.text)
    return Excerpt(function.file, function.first, text, why, lines=numbers, few=numbers)


def _frame(statement: Statement) -> str:
    function = statement.function
    return f"{function.file}:{statement.numbers[0]} in {function.name}  {statement.text[:_WIDTH]}"


def _in_words(stacks: Counter[_Stack], rpc: str) -> Iterator[str]:
    folded = Counter[_Stack]()
    for (kind, frames), count in stacks.items():
        folded[kind, frames[:_FRAMES]] += count

    def rank(stack: _Stack) -> tuple[int, ...]:
        """Put a lock's holder before its waiters: its stack is deeper, and no other has it."""
        frames = stack[1]
        return -len(frames), frames[-1].function.name != rpc, folded[stack], frames[0].numbers[0]

    for stack in sorted(folded, key=rank)[:_STACKS]:
        kind, frames = stack
        inner, *callers = frames
        count = folded[stack]
        noun = f"{kind}s" if count > 1 else kind
        rows = [(f"{count} {noun}", inner)]
        if inner.while_loop and inner.while_loop.names:
            rows.append(("  in loop", inner.while_loop))
        rows += [("  from", caller) for caller in callers]
        for label, statement in rows:
            yield f"  {label:10} {_frame(statement)}"
