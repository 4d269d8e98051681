"""Do the actions of a test: those of the page, and two that let time pass."""

from typing import Any

from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.judging.findings import Finding
from labtools.simulation.judging.run import Run
from labtools.simulation.scripting.snapshots import Snapshot
from labtools.simulation.stepping import story
from labtools.simulation.stepping.controls import Controls
from labtools.simulation.stepping.describing import messages_of
from labtools.simulation.stepping.frames import Action
from labtools.simulation.stepping.run import LONGEST_START, SteppedRun
from labtools.simulation.world.process import Process

RUN = "run"  # Its argument is a number of seconds.
STEP = "step"  # Run to the next event, but not past the time in its argument.


class ScriptedRun(SteppedRun):
    """It begins with `start`."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.controls = Controls(self)
        self._printed: list[tuple[str, str]] = []

    @property
    def rule(self) -> str:
        """The first that is broken, if any."""
        return next(iter(self.verdicts.by_rule), "")

    def start(self) -> None:
        while not self.has_started:
            self.advance(LONGEST_START)

    def do(self, action: Action) -> None:
        """See `Controls.do`."""
        if action.name == STEP:
            self.advance(*action.arguments)
        elif action.name == RUN:
            self._run_for(*action.arguments)
        else:
            self.controls.do(action)
        if self.own_error:
            raise self.own_error

    def _run_for(self, seconds: float) -> None:
        until = self.scheduler.now + seconds
        while self.scheduler.now < until and not (self.rule or self.scheduler.is_stopped):
            self.advance(until)

    def printed(self, process: Process, line: str, is_error: bool) -> None:
        super().printed(process, line, is_error)
        if not process.is_dead:
            self._printed.append((process.name, line))

    def snapshot(self) -> Snapshot:
        printed = self._printed
        self._printed = []
        return Snapshot(
            time=self.scheduler.now,
            servers={lane: self.states.view(lane) for lane in self.running},
            logs=self.states.whole_logs(),
            printed=printed,
            messages=messages_of(self.flights),
            faults=self.fault_texts(),
            outcomes=[rpc.outcome for rpc in self.controls.requests],
            notes=self.notes(self.blocked()),
            rule=self.rule,
            refusal=self.world.refusal,
        )


class TracedScript(ScriptedRun, TracedRun):
    """It goes the same way as a `ScriptedRun`, but ends at its finding, which a screen can show."""

    def do(self, action: Action) -> None:
        super().do(action)
        if action.name in (RUN, STEP):
            return
        of_seed = {fault.text for fault in self.faults.happened}
        for event in self.story.events:
            is_fault = isinstance(event, story.Fact) and event.kind in ("fault", "start")
            sentence = story.sentence_of(event)
            if action.name == "drop" or (is_fault and sentence not in of_seed):
                self.actions.append((event.time, sentence))

    def _find(self, finding: Finding) -> None:
        Run._find(self, finding)
