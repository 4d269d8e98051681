"""The frames of a run so far, and the one that is shown."""

from collections.abc import Callable
from dataclasses import replace
from operator import methodcaller
from typing import Any

from labtools.simulation.judging.run import Plan
from labtools.simulation.scripting.player import Script
from labtools.simulation.search.workers import Workers
from labtools.simulation.stepping.frames import Action, Frame, Impossible, Position
from labtools.simulation.stepping.stepper import Stop

_LONGEST_RUN = 300.0  # s; its frames take memory, and its replay takes time
_STEP_TIMEOUT = 5.0  # s that a step waits for any event
_LONGEST_SKIP = 1.0  # s of idle heartbeats; that is several election timeouts


class History:
    """`time` is that of the frame at `index`, or a later one before the next frame.

    Args:
        until: the end of a seed's run.
    """

    def __init__(self, workers: Workers, plan: Plan, until: float = 0.0) -> None:
        self.plan = plan
        self.end = ""  # why the worker can do no more jobs
        self._workers = workers
        self._longest_run = _LONGEST_RUN * plan.patience
        self.frames: list[Frame]
        self.frames, self.index = workers.do(methodcaller("begin", plan, until))
        self.time = self.frame.time
        self._first_index = self.index  # at which the page has opened
        self._seed_frames = list(self.frames) if until else []
        # The frame that the worker's run has last passed, and the time that it has reached since.
        self._reached: tuple[int, float] | None = None

    @property
    def frame(self) -> Frame:
        return self.frames[self.index]

    # Moving. The frames after the shown one stay until the user acts.

    def show(self, index: int) -> None:
        self.index = min(max(index, 0), len(self.frames) - 1)
        self.time = self._last_known_position().time

    def _last_known_position(self) -> Position:
        """Return where the user has acted after this frame, or else the frame's own end."""
        following = self.frames[self.index + 1 : self.index + 2]
        move = following[0].move if following else None
        return move.position if move else self.frame.position

    def start(self) -> None:
        """Go to where the page has opened. That brings a seed's run back, after any action."""
        if self._seed_frames and any(frame.move for frame in self.frames):
            self.frames = list(self._seed_frames)
            self._reached = None
        self.show(self._first_index)

    def show_finding(self) -> None:
        self.show(self._first_failure())

    def _first_failure(self) -> int:
        """Return the index of the first frame with a finding, or else that of the shown one."""
        return next(
            (index for index, frame in enumerate(self.frames) if frame.findings), self.index
        )

    def back(self, skips_idle: bool) -> None:
        earlier = range(self.index - 1, 0, -1)
        stops = (index for index in earlier if self._counts(index, skips_idle))
        self.show(next(stops, 0))

    def forward(self, skips_idle: bool) -> None:
        later = range(self.index + 1, len(self.frames))
        for index in later:
            if self._counts(index, skips_idle):
                self.show(index)
                return
        if later:
            self.show(later[-1])
        known = len(self.frames)
        began = self.frame.time
        longest = _LONGEST_SKIP if skips_idle else _STEP_TIMEOUT
        longest *= self.plan.habits.timing.stretch
        end = self._extend(longest, "news" if skips_idle else "step")
        seconds = round(end.time - began, 1)
        if len(self.frames) == known:
            self._add_idle_story(f"nothing happens for {seconds:g} s", end)
        elif skips_idle and self.frame.is_idle:
            self._add_idle_story(f"nothing but idle heartbeats for {seconds:g} s", end)

    def _counts(self, index: int, skips_idle: bool) -> bool:
        return not (skips_idle and self.frames[index].is_idle)

    def _add_idle_story(self, sentence: str, end: Position) -> None:
        blank: dict[str, Any] = {"move": None, "is_idle": True, "rows": [], "changes": []}
        frame = replace(self.frame, began=end.time, position=end, story=[sentence], **blank)
        self._add([frame], end.time)

    def play(self, seconds: float) -> bool:
        """Let time pass; return False if it has stopped at a new finding."""
        until = self.time + seconds
        known = len(self.frame.findings)
        while self.index + 1 < len(self.frames) and len(self.frame.findings) == known:
            if self.frames[self.index + 1].began > until:
                self.time = max(self.time, until)
                return True
            self.index += 1
            self.time = self.frame.time
        if len(self.frame.findings) == known:
            self._extend(max(until - self.time, 0), "finding")
        return len(self.frame.findings) == known

    def _extend(self, seconds: float, stop: Stop) -> Position:
        if self.time >= self._longest_run:
            raise Impossible(f"a run ends after {self._longest_run:g} s; you can still go back")
        if self._reached and self._reached[0] == self.index:  # This saves a replay.
            self.time = self._reached[1]
        until = min(self.time + seconds, self._longest_run)
        frames, end = self._do(methodcaller("advance", until, stop))
        self._add(frames, end.time)
        return end

    # Acting

    def act(self, action: Action) -> None:
        """Do something now. That begins a new future, if an earlier frame is shown."""
        result = self._do(methodcaller("act", action))
        if isinstance(result, Impossible):
            raise result
        self._add([result], result.time)

    def script(self) -> Script:
        """Return the run as a script: up to its first finding, or else up to the shown frame."""
        if self.end:
            raise Impossible(self.end)
        frames = self.frames[: self._first_failure() + 1]
        moves = [frame.move for frame in frames if frame.move]
        self._reached = None
        return self._workers.do(methodcaller("script_of", self.plan, moves, frames[-1].position))

    def _add(self, frames: list[Frame], time: float) -> None:
        self.frames[self.index + 1 :] = frames
        self.index = len(self.frames) - 1
        if not self._seed_frames:
            self._first_index = min(self._first_index, self.index - len(frames))
        self.time = time
        self._reached = self.index, time

    def _do(self, job: Callable[[Any], object]) -> Any:
        """Let the worker do a job at the moment that is shown."""
        if why := self.end or self.frame.end:
            raise Impossible(why)
        if self._reached != (self.index, self.time):
            self._replay()
        return self._workers.do(job)

    def _replay(self) -> None:
        self._reached = None
        moves = [frame.move for frame in self.frames[: self.index + 1] if frame.move]
        position = self._last_known_position()
        if position.time > self.time:
            position = self.frame.position
        if not self._workers.do(methodcaller("replay", self.plan, moves, position, self.time)):
            raise Impossible(
                "the replay has gone another way, so the program uses something that is not"
                " simulated"
            )
        self._reached = self.index, self.time
