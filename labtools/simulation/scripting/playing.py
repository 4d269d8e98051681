"""Do the actions of a test: those of the page, and two that let time pass."""

from typing import Any, NamedTuple

from labtools.rules.task import WRITES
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
_ADVICE = (
    "So its passing does not show that the bug is gone: a new name for a function can have the same"
    " effect as a fix. Search again with `labs simulate`."
)


class Caveats(NamedTuple):
    """Why a run without a finding shows less than it seems to. Each text is for a warning."""

    gaps: list[str]  # Something has happened that no rule has judged.
    doubts: list[str]  # The run may have missed the bug, but a fix would have the same effect.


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

    def caveats(self) -> Caveats:
        return Caveats(self._gaps(), self._doubts())

    def _gaps(self) -> list[str]:
        gaps = self._unwritten_parts()
        if self.ignoring.has_harmed_cluster:  # The user has asked to go on with fewer rules.
            return gaps
        gaps += self.judge.gaps()
        has_writes = any(call.name in WRITES for call in self.calls.of.values())
        if self.judge.unknown_rpc and has_writes:
            gaps.append(self._unjudged_commits())
        return gaps

    def _doubts(self) -> list[str]:
        listed = self.plan.allowed
        if not listed:
            return []
        if isinstance(listed, int):
            # A bit of a mask stands for whatever fault is drawn in its place, so none is missed.
            return [
                f"These `faults` are known only by their order, which an edit changes. {_ADVICE}"
            ]
        happened = {fault.name for fault in self.faults.happened}
        absent = [name for name in listed if name not in happened]
        if not absent:
            return []
        return [f"These faults have not come up in the test: {','.join(absent)}. {_ADVICE}"]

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
