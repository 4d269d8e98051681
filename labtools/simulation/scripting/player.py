"""The jobs of a worker that plays a test, or makes one of what the user has done on the page."""

import contextlib
import math
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from labtools.simulation.explaining.screen import Screen
from labtools.simulation.explaining.steps import Trace
from labtools.simulation.faults.mix import Mix
from labtools.simulation.judging.run import Plan
from labtools.simulation.scripting import transcribing
from labtools.simulation.scripting.playing import RUN, Caveats, ScriptedRun, TracedScript
from labtools.simulation.scripting.snapshots import Snapshot
from labtools.simulation.scripting.transcribing import Event, Follower, RecordedRun, Transcript
from labtools.simulation.search.stopwatch import Stopwatch
from labtools.simulation.stepping.frames import Action, Impossible, Move, Position
from labtools.simulation.stepping.stepper import Stepper
from labtools.simulation.world.chance import Seed

_TRANSCRIBING = 10.0  # real s to find a transcript, and to shorten it
_DIGITS = 3, 4, 6, 9  # to which the seconds of a script are rounded, if its run stays the same
_INSTANT = 1e-7  # s; even an action that is refused moves the clock a little
_MARGIN = 0.5  # s that a script runs on at least after the time of its finding


class Script(NamedTuple):
    """What a test is to do."""

    plan: Plan
    actions: list[Action]
    snapshots: list[Snapshot]  # before the first action, and after each, up to a finding
    is_faithful: bool = True  # It ends as the run that it was made of.

    @property
    def rule(self) -> str:
        return self.snapshots[-1].rule


class _Recording(NamedTuple):
    """A run of the page."""

    actions: list[Action]  # the user's, with the exact seconds between them
    events: list[Event]  # that lead to its finding; none if no actions can bring that about
    end: Snapshot


class Player(Stepper):
    # A test

    def start(self, plan: Plan) -> Snapshot:
        self._test = self._started(plan, ScriptedRun)
        self._actions: list[Action] = []
        return self._test.snapshot()

    def do(self, action: Action) -> Snapshot | Impossible:
        try:
            self._test.do(action)
        except Impossible as why:
            return why
        self._actions.append(action)
        return self._test.snapshot()

    def caveats(self) -> Caveats:
        return self._test.caveats()

    def explain(self) -> list[str]:
        """End the test's run, and return the rows of the screen of its finding."""
        plan = self._test.plan
        end = self._test.scheduler.now
        is_of_seed = plan.has_seed and not self._test.is_touched
        del self._test
        self._close()
        if is_of_seed and (rows := self.show(plan).rows):  # Only that screen can prove a race.
            return rows
        known = self.raft_variables(plan)
        run = self._open(plan, partial(TracedScript, trace=Trace(end=end), watched=known))
        run.start()
        for action in self._actions:
            if not run.finding:
                run.do(action)
        if not run.finding:
            return ["A replay has gone another way, so the program uses what is not simulated."]
        self._close()
        self._watchdog.rest()
        return Screen(run, run.finding).with_lines()

    def _started[RunT: ScriptedRun](self, plan: Plan, kind: type[RunT]) -> RunT:
        run = self._open(plan, kind)
        run.start()
        return run

    # A run of the page as a script

    def script_of(self, plan: Plan, moves: list[Move], end: Position) -> Script:
        """Return a script that ends as a run does, if that can be done without its seed."""
        recording = self._record(plan, moves, end)
        if plan.has_seed and (transcribed := self._transcribed(plan, recording)):
            return transcribed
        for digits in _DIGITS:
            script = self._played_script(plan, _rounded(recording, digits))
            if _outcome_of(script.snapshots[-1]) == _outcome_of(recording.end):
                return script
        if not plan.has_seed and (transcribed := self._transcribed(plan, recording)):
            return transcribed
        return script._replace(is_faithful=False)

    def _record(self, plan: Plan, moves: list[Move], end: Position) -> _Recording:
        run = self._open(plan, RecordedRun)
        actions = []
        start = self._time_of_start(run, moves[0].position if moves else end)
        for position, action in [*moves, (end, None)]:
            run.go_to(position)
            if run.scheduler.now > start + _INSTANT:
                actions.append(Action(RUN, (run.scheduler.now - start,)))
            if action:
                actions += _as_in_a_test(action, run)
                run.do(action)
            start = run.scheduler.now
        events = run.events if run.rule and not run.is_stuck else []
        return _Recording(actions, events, run.snapshot())

    def _time_of_start(self, run: ScriptedRun, first_move: Position) -> float:
        """Run until a test would begin, unless the user has acted before that."""
        while not run.has_started and run.scheduler.steps < first_move.steps:
            run.advance(first_move.time)
        return run.scheduler.now

    def _transcribed(self, plan: Plan, recording: _Recording) -> Script | None:
        """Return a script without the seed and without time, if one breaks the same rule."""
        # A test without a seed knows the RPCs only by their names.
        if not recording.events or self._lab.has_own_rpcs:
            return None
        unseeded = replace(plan, seed=Seed(0), mix=Mix(size=plan.mix.size), allowed=None)

        stopwatch = Stopwatch()

        def has_time() -> bool:
            return stopwatch.read() < _TRANSCRIBING

        def follow(events: list[Event]) -> Transcript:
            return Follower(self._started(unseeded, ScriptedRun)).follow(events, has_time)

        whole = follow(transcribing.without_idle_heartbeats(recording.events))
        if whole.rule != recording.end.rule:
            whole = follow(recording.events)
        if whole.rule != recording.end.rule:
            return None
        short = transcribing.shortest(whole, follow, has_time)
        return self._played_script(unseeded, short.actions)

    def _played_script(self, plan: Plan, actions: list[Action]) -> Script:
        run = self._started(plan, ScriptedRun)
        snapshots = [run.snapshot()]
        for action in actions:
            if run.rule:
                break
            with contextlib.suppress(Impossible):  # The test skips such an action too.
                run.do(action)
            snapshots.append(run.snapshot())
        return Script(plan, actions, snapshots)


def _as_in_a_test(action: Action, run: ScriptedRun) -> list[Action]:
    """Return the nearest that a test can do to an action that the page is about to do."""
    if action.name == "restart":  # A test restarts the code that it has begun with.
        return [Action("restart", action.arguments[:1])]
    if action.name == "heal" and (text := action.arguments[0]):
        faults = run.flights.disturbances
        if text not in faults or not faults[text].ends:  # A test heals by the ids that it gave.
            others = (fault for fault in faults.values() if fault.text != text)
            return [Action("heal", ("",)), *(Action("disturb", (fault,)) for fault in others)]
    return [action]


def _rounded(recording: _Recording, digits: int) -> list[Action]:
    """Return the actions with their seconds rounded up."""
    actions = []
    for action in recording.actions:
        if action.name != RUN:
            actions.append(action)
            continue
        [seconds] = action.arguments
        if recording.end.rule and action is recording.actions[-1]:
            seconds = math.ceil(seconds + _MARGIN)  # An edit may put the finding off.
        else:
            seconds = math.ceil(round(seconds * 10**digits, 3)) / 10**digits
        actions.append(Action(RUN, (seconds,)))
    return actions


def _outcome_of(snapshot: Snapshot) -> object:
    """Return what two runs must have in common to count as the same."""
    if snapshot.rule:
        return snapshot.rule
    servers = [(lane, server.role, server.term) for lane, server in snapshot.servers.items()]
    messages = [(message.sender, message.receiver, message.text) for message in snapshot.messages]
    return servers, snapshot.logs, sorted(messages)
