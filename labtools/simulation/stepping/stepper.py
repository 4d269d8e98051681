"""The jobs of a page's worker, which keeps one run open between them."""

import contextlib
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Literal, NamedTuple

from labtools.simulation.cluster.lab import Lab
from labtools.simulation.judging.run import Plan
from labtools.simulation.search.runner import Runner
from labtools.simulation.stepping.controls import Controls
from labtools.simulation.stepping.describing import Framer
from labtools.simulation.stepping.frames import Action, Frame, Impossible, Move, Position
from labtools.simulation.stepping.run import LONGEST_START, SteppedRun
from labtools.simulation.world.watchdog import Watchdog

# After which step time stops: any, one that is no idle heartbeat, or only one with a new finding.
Stop = Literal["step", "news", "finding"]


class Progress(NamedTuple):
    frames: list[Frame]
    position: Position  # that the run has reached; nothing has happened since the last frame


class Stepper(Runner):
    def __init__(self, lab: Lab, folder: Path, watchdog: Watchdog) -> None:
        super().__init__(lab, folder, watchdog)
        self._open_run = contextlib.ExitStack()

    def begin(self, plan: Plan, until: float) -> tuple[list[Frame], int]:
        """Return the first frames of a run, and the index of the one to show.

        Args:
            until: the end of a seed's run. Without a seed, the frames end when all servers listen.
        """
        self._open_page(plan)
        verdicts = self._run.verdicts
        frames = [self._framer.frame()]
        while not self._run.has_started:
            frames += self.advance(LONGEST_START, "step").frames
        started = len(frames) - 1
        if plan.has_seed and not verdicts.by_rule:
            frames += self.advance(until, "finding").frames
        if not verdicts.by_rule:
            return frames, started
        earlier = sum(frame.time < verdicts.first_cause for frame in frames)
        return frames, max(earlier - 1, 0)

    def replay(self, plan: Plan, moves: list[Move], position: Position, time: float) -> bool:
        """Bring a new run to a frame of the old one, and on to a time before the next.

        Return False if it has gone another way.
        """
        self._open_page(plan)
        for move in moves:
            if not self._run.go_to(move.position):
                return False
            try:
                self._controls.do(move.action)
            except Impossible:
                return False
        has_arrived = self._run.go_to(position)
        self._framer.frame()  # The next frame tells what has changed since this one.
        if time > position.time:
            self._run.advance(time)
        return has_arrived

    def advance(self, until: float, stop: Stop) -> Progress:
        """Let time pass."""
        run = self._run
        frames: list[Frame] = []
        known = len(run.verdicts.by_rule)
        while not run.scheduler.is_stopped:
            run.advance(until)
            frame = self._framer.frame()
            if run.story.events or frame.changes or frame.end or not frame.is_idle:
                frames.append(frame)
            is_awaited = stop == "step" or (stop == "news" and not frame.is_idle)
            if is_awaited or not run.story.events or len(frame.findings) > known:
                break
        return Progress(frames, run.position)

    def act(self, action: Action) -> Frame | Impossible:
        move = Move(self._run.position, action)
        try:
            self._controls.do(action)
        except Impossible as why:
            return why
        return self._framer.frame(move)

    def _open_page(self, plan: Plan) -> None:
        self._run = self._open(plan, SteppedRun)
        self._controls = Controls(self._run)
        self._framer = Framer(self._run, self._controls)
        self._open_run.callback(self._forget_page)

    def _forget_page(self) -> None:
        """The files of a run stay open as long as anything refers to it."""
        del self._run, self._controls, self._framer

    def _open[Run: SteppedRun](self, plan: Plan, kind: Callable[..., Run]) -> Run:
        """End the open run, and return a new one that has not begun."""
        self._close()
        known = self.raft_variables(plan)
        make = partial(kind, keep_alive=self._watchdog.feed, known=known)
        run = self._open_run.enter_context(self._prepared(make, plan))
        self._open_run.enter_context(run.world.entered())
        return run

    def _close(self) -> None:
        self._open_run.close()
