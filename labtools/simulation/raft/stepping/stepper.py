"""What the worker of a page does: it keeps one run open between its jobs, and makes frames."""

import contextlib
from functools import partial
from pathlib import Path
from typing import NamedTuple

from labtools.launcher.live.views import ServerView
from labtools.simulation.raft.lab import Lab
from labtools.simulation.raft.run import Plan
from labtools.simulation.raft.runner import Runner
from labtools.simulation.raft.stepping.controls import Controls
from labtools.simulation.raft.stepping.flights import Message
from labtools.simulation.raft.stepping.frames import (
    Action,
    ChangeView,
    Frame,
    Impossible,
    MessageView,
    Move,
    Position,
)
from labtools.simulation.raft.stepping.run import SteppedRun
from labtools.simulation.raft.stepping.story import message_text
from labtools.simulation.workers import Watchdog

_LONGEST_START = 10.0  # s until all servers listen


class Progress(NamedTuple):
    frames: list[Frame]
    position: Position  # that the run has reached; nothing has happened since the last frame


class Stepper(Runner):
    _run: SteppedRun
    _controls: Controls

    def __init__(self, lab: Lab, folder: Path, watchdog: Watchdog) -> None:
        super().__init__(lab, folder, watchdog)
        self._open_run = contextlib.ExitStack()
        self._last: Frame | None = None
        self._is_stuck = False  # in that frame

    # Jobs

    def begin(self, plan: Plan, until: float) -> tuple[list[Frame], int]:
        """Return the first frames of a run, and the index of the one to show.

        Args:
            until: the end of a seed's run. Without a seed, the frames end when all servers listen.
        """
        self._open(plan)
        run = self._run
        frames = [self._frame(["nothing has started yet"])]
        while not self._has_started():
            frames += self.advance(_LONGEST_START, stops_at_idle=True).frames
        started = len(frames) - 1
        if run.has_seed and not run.verdicts.by_rule:
            frames += self.advance(until).frames
        if not run.verdicts.by_rule:
            return frames, started
        earlier = sum(frame.time < run.verdicts.first_cause for frame in frames)
        return frames, max(earlier - 1, 0)

    def replay(self, plan: Plan, moves: list[Move], position: Position, time: float) -> bool:
        """Bring a new run to a frame of the old one, and on to a time before the next.

        Return False if it has gone another way.
        """
        self._open(plan)
        for move in moves:
            if not self._run.go_to(move.position):
                return False
            try:
                self._controls.do(move.action)
            except Impossible:
                return False
        has_arrived = self._run.go_to(position)
        self._frame([])  # The next frame tells what has changed since this one.
        if time > position.time:
            self._run.advance(time)
        return has_arrived

    def advance(
        self, until: float, stops_at_news: bool = False, stops_at_idle: bool = False
    ) -> Progress:
        """Let time pass. It also stops at a new finding.

        Args:
            stops_at_news: stop after the first step that is no idle heartbeat.
            stops_at_idle: stop after the first step of any kind.
        """
        run = self._run
        frames: list[Frame] = []
        known = len(run.verdicts.by_rule)
        while not run.scheduler.is_stopped:
            run.advance(until)
            frame = self._frame([] if run.story.events else ["time passes"])
            if run.story.events or frame.changes or frame.end:
                frames.append(frame)
            has_news = not frame.is_idle and stops_at_news
            if not run.story.events or has_news or stops_at_idle or len(frame.findings) > known:
                break
        return Progress(frames, run.position)

    def act(self, action: Action) -> Frame | Impossible:
        move = Move(self._run.position, action)
        try:
            self._controls.do(action)
        except Impossible as why:
            return why
        return self._frame([], move)

    # The run

    def _open(self, plan: Plan) -> None:
        self._open_run.close()
        vars(self).pop("_run", None)  # Only then can the last run's files be closed.
        vars(self).pop("_controls", None)
        kind = partial(SteppedRun, keep_alive=self._watchdog.feed)
        self._run = self._open_run.enter_context(self._prepared(kind, plan))
        self._open_run.enter_context(self._run.world.entered())
        self._controls = Controls(self._run)
        self._last = None

    def _has_started(self) -> bool:
        run = self._run
        listening = {listener.process.name for listener in run.world.network.listeners.values()}
        is_late = run.scheduler.now >= _LONGEST_START or run.scheduler.is_stopped
        return len(listening) == len(run.cluster.lanes) or is_late or bool(run.calls.of)

    # Frames

    def _frame(self, story: list[str], move: Move | None = None) -> Frame:
        run = self._run
        if run.own_error:
            raise run.own_error
        processes = run.cluster.servers
        lanes = run.cluster.lanes
        down = [lane for lane in lanes if lane not in processes or processes[lane].is_dead]
        changes = self._changes()
        servers = {lane: run.states.view(lane) for lane in lanes}
        logs = run.states.logs()
        new_states = self._new_states(servers, down)
        stuck = run.stuck()
        is_newly_stuck = bool(stuck) and not self._is_stuck
        self._is_stuck = bool(stuck)
        is_same = self._last is not None and not new_states and logs == self._last.logs
        has_news = not run.story.is_idle or not is_same or is_newly_stuck
        notes = [*run.inferred.notes(down), *run.judge.notes(run.scheduler.now), *run.remarks()]
        story = story + self._timeouts(servers, move) + run.story.sentences() + new_states
        self._last = Frame(
            began=run.story.events[0].time if run.story.events else run.scheduler.now,
            position=run.position,
            move=move,
            is_idle=not (has_news or move or run.world.refusal),
            story=story or [f"{lane} prints" for lane in run.story.printers()],
            rows=run.story.rows(),
            changes=changes,
            down=down,
            servers=servers,
            is_read=run.states.is_read,
            logs=self._last.logs if self._last and is_same else logs,
            variables={
                lane: {} if lane in down else run.states.variables[lane].texts for lane in lanes
            },
            messages=[self._message_view(message) for message in run.flights.messages.values()],
            faults=run.fault_texts(),
            reply=self._controls.reply,
            notes=[stuck, *notes] if stuck else notes,
            findings=run.verdicts.by_rule,
            end=run.world.refusal and f"The simulation cannot go on: {run.world.refusal}.",
        )
        return self._last

    def _new_states(self, servers: dict[str, ServerView], down: list[str]) -> list[str]:
        sentences = []
        for lane, before in self._last.servers.items() if self._last else ():
            server = servers[lane]
            is_new = (server.role, server.term) != (before.role, before.term)
            if is_new and server.role and lane not in down:
                article = "the" if server.role == "leader" else "a"
                verb = "is now" if self._run.states.is_read else "now acts as"
                sentences.append(f"{lane} {verb} {article} {server.role} in term {server.term}")
        return sentences

    def _timeouts(self, servers: dict[str, ServerView], move: Move | None) -> list[str]:
        """Name the timers that have run out by themselves, which no event of a step shows."""
        if not self._last or move:
            return []
        return [
            f"the timer of {lane} runs out"
            for lane, before in self._last.servers.items()
            if _has_timed_out(before, servers[lane], self._run.scheduler.now)
        ]

    def _changes(self) -> list[ChangeView]:
        views = []
        for lane, variables in self._run.states.variables.items():
            process = self._run.cluster.servers[lane]
            if process.is_dead:
                continue
            is_starting = not variables.texts
            for name, old, new, statement in variables.update():
                place = f"{statement.file}:{statement.line}" if statement else ""
                code = process.program.text(statement) if statement else ""
                if not is_starting:
                    views.append(ChangeView(lane, name, old, new, place, code))
        return views

    def _message_view(self, message: Message) -> MessageView:
        return MessageView(
            message.number,
            message.sender,
            message.receiver,
            message_text(message.call, message.is_reply),
            due=None if message.is_held else message.due,
            is_held=message.is_held,
            is_cut=self._run.flights.is_cut(message),
        )


def _has_timed_out(before: ServerView, after: ServerView, now: float) -> bool:
    if before.times_out is None or before.times_out > now:
        return False
    if after.term > before.term:
        return after.role == "candidate"
    return (before.role, after.role) == ("candidate", "follower")
