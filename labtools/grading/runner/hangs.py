"""Where the programs stand when a wait has run out, and which of them owes an answer."""

import contextlib
import itertools
import os
import signal
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path

import psutil

from labtools.grading.harness.calls import Call
from labtools.grading.harness.patience import wait
from labtools.grading.harness.program import Program
from labtools.grading.harness.scene import Scene
from labtools.grading.runner.source import Sources, Statement
from labtools.grading.sandbox import python

_ANSWER_TIME = 1.0  # s for the stacks; a process that is paused, or is no Python, sends none
_HANG = 2.5  # s without an answer; a write of Raft may wait for 2, and many checks give up at 3
_MAX_LOG = 4 << 20  # bytes
_FRAMES, _STACKS, _WIDTH = 3, 8, 200  # that are shown: of a stack, of a program, and of a line
_Stack = tuple[str, tuple[Statement, ...]]  # "thread" or "task", and its frames from the innermost


def unanswered(scene: Scene, seconds: float = _HANG) -> list[Call]:
    """Return the calls that running programs got at least so long ago, and have not answered."""
    started = {it.lane: it._started for it in scene.programs if it.running}
    owed: dict[tuple[str, str], Call] = {}
    for call in scene.history.of(Call):
        is_open = not call.done or call.error.startswith(("DEADLINE_EXCEEDED", "CANCELLED"))
        is_due = started.get(call.receiver, call.delivered) < call.delivered
        if call.replies:  # This RPC works again.
            owed.pop((call.receiver, call.method.name), None)
        elif is_open and is_due and call.delivered < time.perf_counter() - seconds:
            owed.setdefault((call.receiver, call.method.name), call)
    return list(owed.values())


class Stacks:
    """Asks the programs of a scene where they stand; see sandbox/stacks.py."""

    def __init__(self, scene: Scene, sources: Sources) -> None:
        self._scene, self._sources, sandbox = scene, sources, scene.sandbox
        self._log = scene.enter_context(python.add_probe("stacks", sandbox.environment))

    def describe(self, owed: list[Call], suspect: str) -> list[str]:
        """Return `Result.stacks`. A program that others wait for comes before the suspect lane."""
        name, running = self._scene.trace.name, [it for it in self._scene.programs if it.running]
        debts, waiting = {it.receiver: it for it in reversed(owed)}, {it.sender for it in owed}
        stacks, alike = self._take(running), defaultdict(list)
        lanes = dict.fromkeys(it.lane for it in reversed(running))
        for lane in sorted(lanes, key=lambda it: (it not in debts, it in waiting, it != suspect)):
            debt = debts.get(lane)
            owes = f" has not answered {debt.method.name} from {name(debt.sender)}" if debt else ""
            if (lines := tuple(_in_words(stacks[lane], debt.method.name if debt else ""))) or owes:
                alike[owes, lines].append(name(lane))
        return [
            line
            for (owes, lines), names in alike.items()
            for line in (f"{'each of ' * (len(names) > 1)}{', '.join(names)}{owes}", *lines)
        ]

    def _take(self, programs: list[Program]) -> dict[str, Counter[_Stack]]:
        found, answers, asked = defaultdict[str, Counter[_Stack]](Counter), bytearray(), 0
        if sys.platform == "win32" or not self._sources.files:
            return found
        self._log.seek(0, os.SEEK_END)
        for process in (process for program in programs for process in program.processes()):
            with contextlib.suppress(psutil.Error):
                process.send_signal(signal.SIGURG)
                asked += 1

        def has_all() -> bool:
            answers.extend(self._log.read(_MAX_LOG - len(answers)))
            return answers.count(b"\n\n") >= asked

        wait(has_all, timeout=_ANSWER_TIME)
        for row in answers.splitlines():
            with contextlib.suppress(ValueError):
                lane, kind, *places = row.decode().split("\t")
                # A recursion or a comprehension has one line in several frames.
                if frames := tuple(dict.fromkeys(filter(None, map(self._statement, places)))):
                    found[lane]["task" if kind == "task" else "thread", frames] += 1
        return found

    def _statement(self, place: str) -> Statement | None:
        path, _, number = place.rpartition(":")
        with contextlib.suppress(ValueError):  # It is in a library.
            _copy, *parts = Path(path).relative_to(self._scene.sandbox.home).parts
            return self._sources.at("/".join(parts), int(number))
        return None


def _in_words(stacks: Counter[_Stack], rpc: str) -> Iterator[str]:
    folded = Counter[_Stack]()
    for (kind, (inner, *callers)), count in stacks.items():
        # That the script has called `main` is no news.
        telling = (it for it in callers if it.function.name != "<module>" or it.loop)
        folded[kind, (inner, *telling)[:_FRAMES]] += count

    def rank(stack: _Stack) -> tuple[int, ...]:
        """Of the threads at a lock, the one that holds it has come furthest, and has no equal."""
        frames = stack[1]
        return -len(frames), frames[-1].function.name != rpc, folded[stack], frames[0].number

    for kind, (inner, *callers) in sorted(folded, key=rank)[:_STACKS]:
        count = folded[kind, (inner, *callers)]
        rows = [(f"{count} {kind}{'s' * (count > 1)}", inner)]
        rows += [("  in loop", inner.loop)] if inner.loop and inner.loop.names else []
        for label, it in *rows, *zip(itertools.repeat("  from"), callers):
            place = f"{it.function.file}:{it.number} in {it.function.name}"
            yield f"  {label:10} {place}  {it.text[:_WIDTH]}"
