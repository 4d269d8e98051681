"""Lab 1: what correct clients and a bad network can send to a server."""

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from labtools.grading.checks.lab01 import protocol, rules
from labtools.grading.checks.lab01.protocol import ABANDON_AFTER, ALL, KEEP_FINISHED, Habits
from labtools.grading.checks.lab01.receiver_model import SWEEP_TIME, File, Look, Pause, Send, State

Steps = Iterator[Send | Look | Pause]
Scenario = Callable[["World"], Iterable[Send | Look | Pause]]
# For the awaited number, those of the messages that a fault of the network can bring instead.
_Fault = Callable[[int], Sequence[int]]
FAULTS: dict[str, _Fault] = {
    "start again": lambda awaited: [0] if awaited == 1 else [],
    "data again": lambda awaited: [awaited - 1] if awaited > 1 else [],
    "late start": lambda awaited: [0] if awaited > 1 else [],
    "late data": lambda awaited: range(1, awaited - 1),
    "early data": lambda awaited: [awaited + 1, awaited + 2],
}
# What a client sends before and after a pause. A duplicate is a sign of life, as a new piece is.
NEW_PIECE, SAME_PIECE, SAME_START = (0, 1), (1, 1), (0, 0)
_IDLE_TIME = 5.3  # s; more than a socket's timeout of 5 s


class World:
    """The clients of one server."""

    def __init__(self, state: State, rng: random.Random, habits: Habits) -> None:
        self.state, self.random, self._habits = state, rng, habits

    def file(self, size: int | None = None, **more: Any) -> File:
        data = protocol.content(self, self.random.randint(1300, 1500) if size is None else size)
        usual: dict[str, Any] = {"name": protocol.new_name(self), "data": data}
        return File(**usual | more, dialect=self._habits.dialect)

    def _transfer(self, file: File, *faults: _Fault, turns: bool) -> Steps:
        """Send a file; before each piece, at most one fault strikes.

        So the first piece never follows a late start message, which would look like a new upload.
        """
        yield Send(file, 0, 0)
        while (session := self.state.sessions.get(file)) and not session.is_finished:
            awaited, last = session.awaited, session.count - 1
            others = [k for k in self.random.choice(faults)(awaited) if k <= last] if faults else []
            if others and not session.is_suspect:
                yield Send(file, n := self.random.choice(others), n, 0.03 if n > awaited else 0.0)
            # A few dozen faults say as much as thousands, if a small buf_size makes many pieces.
            yield Send(file, awaited, min(awaited + last // 20, last) if faults or turns else last)
            if self.state.sessions[file].awaited == awaited:
                return

    def _look(self, *files: File) -> Steps:
        return (Look(f) for f, it in self.state.sessions.items() if f in files and it.is_finished)

    def uploads(self, fault: _Fault | None = None, **traits: Any) -> Steps:
        yield from self._transfer(file := self.file(**traits), *filter(None, [fault]), turns=False)
        yield from self._look(file)

    def stranger_comes(self) -> Steps:
        """Send data without a session before an upload, and again when that awaits its number."""
        yield Send(self.file(client=2), number := self.random.randint(1, 3), number, 0.1)
        yield next(upload := self.uploads())
        if not self.state.ignored & {rules.SEVERAL, rules.GOES_ON}:
            yield Send(self.file(client=2), 1, 1, 0.1)
        yield from upload

    def _at_once(self, files: list[File], *faults: _Fault) -> Steps:
        """Let clients take turns. None waits for another's file if the server is slow to save."""
        going = {file: self._transfer(file, *faults, turns=True) for file in files}
        while going:
            for file in self.random.sample([*going], len(going)) if faults else [*going]:
                if step := next(going[file], None):
                    yield step
                session = self.state.sessions.get(file)
                if not step or (session and session.is_finished):
                    del going[file]
                    yield from () if self._habits.is_slow else self._look(file)
        yield from self._look(*files) if self._habits.is_slow else ()

    def take_turns(self) -> Steps:
        return self._at_once([self.file(1400, client=k) for k in (1, 2)])

    def anything(self) -> Steps:
        """Mix all faults, for up to three clients whose numbers gain a digit."""
        ignored, rng = self.state.ignored, self.random
        count = 1 if ignored & {rules.SEVERAL, rules.GOES_ON} else rng.randint(2, 3)
        firsts = [0] if rules.ANY_SEQNO0 in ignored else [0, 7, rng.randint(92, 98)]
        files = [self.file(2500, seqno0=rng.choice(firsts), client=k + 1) for k in range(count)]
        return self._at_once(files, *FAULTS.values())

    def serves_on(self, idles: bool) -> Steps:
        yield from self.uploads(name=(name := self.file().name))
        yield from self.uploads(name=f"my {name}.bak")
        yield from self.uploads(size=1000, name=name)
        if idles:
            yield Pause(_IDLE_TIME)
            yield from self.uploads()

    def falls_silent(self, is_busy: bool) -> Steps:
        yield Send(file := self.file(), 0, 0)
        if not is_busy:  # The other scenario leaves a session without any data.
            yield Send(file, 1, 2)
        yield Pause(ABANDON_AFTER + SWEEP_TIME, is_busy, wakes=True)
        yield from (Look(file), Send(file, self.state.sessions[file].awaited, ALL, 0.4), Look(file))
        if not is_busy:
            yield from self._returns(file, size=len(file.data), name=file.name)

    def _returns(self, earlier: File, **traits: Any) -> Steps:
        """Send a new file from the address of a session that is known to have ended."""
        if not self.state.acks_anyone:
            yield from self.uploads(follows=earlier, **traits)

    def hesitates(self, manners: Iterable[tuple[int, int]]) -> Steps:
        """Let a client of each manner pause twice, for more than 3 s in all."""
        files = {self.file(client=k): manner for k, manner in enumerate(manners, 1)}
        for file, (before, _) in files.items():
            yield from (Send(file, number, number) for number in range(before + 1))
        yield Pause(1.7)
        yield from (Send(file, after, after) for file, (_, after) in files.items())
        yield Pause(ABANDON_AFTER - 0.4)
        yield from (Send(file, after + 1, after + 1) for file, (_, after) in files.items())
        yield from (Send(file, after + 2, ALL) for file, (_, after) in files.items())
        yield from self._look(*files)

    def repeats_the_end(self, is_late: bool, is_busy: bool = False) -> Steps:
        yield from self._transfer(file := self.file(), turns=False)
        seconds = KEEP_FINISHED + SWEEP_TIME if is_late else KEEP_FINISHED - 0.35
        yield Pause(seconds, is_busy, wakes=is_late)
        last = self.state.sessions[file].count - 1
        yield Send(file, last, last, 0.4 if is_late else 0.0)
        if not is_busy:
            yield from self._returns(file) if is_late else self._look(file)
