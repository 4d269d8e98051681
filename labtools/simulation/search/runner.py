"""What a worker does: it plays runs of one program, and tells how each has ended."""

import contextlib
import gc
import shutil
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from functools import partial
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

from labtools.rules.coverage import Coverage
from labtools.simulation.cluster.calls import methods_of
from labtools.simulation.cluster.lab import USUAL_SIZE, Habits, Lab
from labtools.simulation.cluster.timing import Timing
from labtools.simulation.explaining.experiments import Experiment, OneAtATime, Suspicion
from labtools.simulation.explaining.locksets import Locksets, LockSurvey
from labtools.simulation.explaining.raft_variables import RaftVariables, Survey, busy_plan
from labtools.simulation.explaining.screen import Screen
from labtools.simulation.explaining.steps import Trace
from labtools.simulation.explaining.traced import TracedRun
from labtools.simulation.faults.mix import Mix
from labtools.simulation.judging.numbering_probe import NumberingProbe
from labtools.simulation.judging.recovery import RECOVERY_TIMEOUT
from labtools.simulation.judging.rehearsal import Rehearsal
from labtools.simulation.judging.run import Plan, Run
from labtools.simulation.judging.timing_probe import TimingProbe
from labtools.simulation.world import debugger
from labtools.simulation.world.chance import Seed
from labtools.simulation.world.disk import Descriptors
from labtools.simulation.world.program import Program
from labtools.simulation.world.watchdog import Watchdog

_LATER = 1.0  # virtual s by which an experiment may put a finding off; no pause is that long
_FEWEST_TIMEOUTS = 6  # that a cluster must have had to recover in, or else it may only be slow


@dataclass
class Result:
    """How a run has ended."""

    plan: Plan
    seconds: float  # virtual ones
    steps: int
    rule: str = ""  # that is broken, if any
    refusal: str = ""  # why the program cannot be simulated
    faults: dict[str, str] = field(default_factory=dict)  # the site of each, by its name
    mask: int = 0  # the same faults; see `Faults`
    last_pauses: list[str] = field(default_factory=list)  # of the guilty server: their sites
    lane: str = ""  # of the guilty server
    suspects: tuple[str, ...] = ()  # that server, and in a standstill perhaps another
    is_hang: bool = False
    is_standstill: bool = False
    is_harmed: bool = False  # by an ignored bug, after which the run has judged little
    remarks: list[str] = field(default_factory=list)  # on what the run could not judge
    coverage: Coverage = field(default_factory=Coverage)
    called: set[str] = field(default_factory=set)  # the full names of RPCs
    rows: list[str] = field(default_factory=list)  # that explain a finding

    def is_like(self, other: Result) -> bool:
        return (self.rule, self.lane) == (other.rule, other.lane)


class _Explanation(NamedTuple):
    """It has only texts, since its run must be gone before the next one uses the folder."""

    result: Result
    rows_by_race: dict[Suspicion, list[str]]  # that the result is to have if that race is proven
    missing_lane: str = ""  # A server that was not traced has broken an invariant.


class Runner:
    def __init__(self, lab: Lab, folder: Path, watchdog: Watchdog) -> None:
        copy = lab.copies[USUAL_SIZE]
        self._lab = lab
        self._folder = folder.resolve()
        self._watchdog = watchdog
        self._descriptors = Descriptors()  # of the last run
        self._changed: set[Path] = set()  # copies that a run has written into
        self._known: dict[int, RaftVariables] = {}  # by the stretch of their survey
        self._locksets: dict[int, Locksets] = {}  # likewise
        self._program = Program(copy, sorted(copy.rglob("*.py")), lab.script, lab.home)
        self._tasks = {name: lab.task(name) for name in lab.names}
        self._methods = methods_of(lab.methods, self._tasks[lab.names[0]])

    def rehearse(self) -> Habits | str:
        """Return the program's habits, or why it cannot be simulated."""
        habits = self._rehearse(Seed(0))
        if not isinstance(habits, Habits):
            return habits
        timing = self._timing(habits)
        seed = Seed(f"0x{timing.stretch}" if self._lab.is_fitted else 0)
        if seed.stretch > 1:  # The first run may have ended too soon.
            longer = self._rehearse(seed)
            habits = longer if isinstance(longer, Habits) else habits
        habits = replace(habits, timing=timing)
        return replace(habits, wrong_index=self._wrong_index(Plan(seed, Mix(), habits)))

    def _wrong_index(self, plan: Plan) -> str | None:
        if plan.habits.lab == "6":
            return None
        with self._played(NumberingProbe, plan) as probe:
            return probe.judge.numbering.mistake

    def _timing(self, habits: Habits) -> Timing:
        with self._played(TimingProbe, Plan(Seed(0), Mix(), habits)) as probe:
            return probe.timing

    def _rehearse(self, seed: Seed) -> Habits | str:
        problems = []
        for name in self._lab.names:
            for form in self._lab.forms:
                with self._played(Rehearsal, Plan(seed, Mix(), Habits(name, form))) as run:
                    if run.world.refusal:
                        return run.world.refusal
                    if run.problem:
                        problems.append((run.rejects_arguments, run.problem))
                        continue
                    if name == self._lab.names[-1] or run.does_its_lab:
                        return run.habits
                break  # It takes these arguments, but is an earlier lab.
        _, furthest = min(problems, key=itemgetter(0))
        return furthest

    def play(self, plan: Plan, until: float = float("inf")) -> Result:
        with self._played(Run, plan, until) as run:
            return _result_of(run, plan)

    def play_or_shorten(self, plan: Plan, until: float) -> Result:
        """A run that cannot be simulated to its end may only be too long, so try it unstretched."""
        result = self.play(plan, until)
        if not result.refusal or plan.seed.stretch == 1:
            return result
        shorter = self.play(replace(plan, seed=plan.seed.unstretched()), until)
        timeouts = RECOVERY_TIMEOUT / (plan.habits.timing.election_timeout or 1)
        if shorter.is_standstill and timeouts < _FEWEST_TIMEOUTS:
            return result
        shorter.remarks.append(
            "Some runs had shorter faults than your timers need, since otherwise"
            f" {result.refusal.rstrip('.')}."
        )
        return shorter

    def show(self, plan: Plan, is_repeat: bool = False, is_verbose: bool = False) -> Result:
        """Play a run, and explain its finding. In a repeat, breakpoints stop."""
        # The first run tells whose lines are needed, since to trace all is slow. It is also the one
        # that the user follows, since there is no second one if the program hangs.
        with debugger.allowed(self._watchdog) if is_repeat else contextlib.nullcontext():
            first = self._play_aloud(plan) if is_verbose else self.play(plan)
        if not first.rule or first.refusal:
            return first
        if isinstance(plan.allowed, int):
            # An experiment draws the faults in another order, in which a mask would pick others.
            first.plan = replace(plan, allowed=list(first.faults))
        known = self.raft_variables(plan)
        locksets = self._surveyed_locks(plan)

        explanation = self._explain(first, first.suspects, known, locksets)
        if explanation.missing_lane:
            lanes = *first.suspects, explanation.missing_lane
            explanation = self._explain(first, lanes, known, locksets)
        result = explanation.result
        for suspicion, rows in explanation.rows_by_race.items():
            if self._proves(suspicion, result):
                return replace(result, rows=rows)
        return result

    def _play_aloud(self, plan: Plan) -> Result:
        printing = partial(TracedRun, trace=Trace(follows_data=False), on_line=self._print)
        with self._played(printing, plan) as run:
            return _result_of(run, plan)

    def raft_variables(self, plan: Plan) -> RaftVariables:
        """Find them at the first need. No other run may be open then."""
        busy = busy_plan(plan)
        if busy.seed.stretch not in self._known:
            with self._played(Survey, busy) as survey:
                self._known[busy.seed.stretch] = survey.result()
        return self._known[busy.seed.stretch]

    def _surveyed_locks(self, plan: Plan) -> Locksets:
        """Find them at the first need. No other run may be open then."""
        busy = busy_plan(plan)
        if busy.seed.stretch not in self._locksets:
            with self._played(LockSurvey, busy) as survey:
                self._locksets[busy.seed.stretch] = survey.locksets
        return self._locksets[busy.seed.stretch]

    def _explain(
        self, found: Result, lanes: tuple[str, ...], known: RaftVariables, locksets: Locksets
    ) -> _Explanation:
        """Play a failing run again, and trace these servers."""
        traced = partial(TracedRun, trace=Trace(end=found.seconds), lanes=lanes, watched=known)
        with self._played(traced, found.plan) as run:
            result = _result_of(run, found.plan)
            if not run.finding:
                return _Explanation(result, {})
            if run.breach and run.breach.lane not in lanes:
                return _Explanation(result, {}, missing_lane=run.breach.lane)
            self._watchdog.rest()
            run.locksets.add(locksets)
            screen = Screen(run, run.finding)
            result.rows = screen.with_lines()
            return _Explanation(result, screen.with_races())

    def _proves(self, suspicion: Suspicion, found: Result) -> bool:
        """Tell whether a race is the cause of a finding; see explaining/experiments.py."""
        for kind in suspicion.experiments:
            result = self._try(kind, suspicion, found)
            has_ended_early = result.rule and result.seconds <= found.seconds
            if result.refusal or result.is_hang or has_ended_early or result.is_like(found):
                return False
            if result.is_harmed and not found.is_harmed:  # The finding may only be ignored now.
                return False
        if not self._try(OneAtATime, suspicion.afterwards, found).is_like(found):
            return False
        return self._try(OneAtATime, suspicion.everywhere, found).rule != found.rule

    def _try(self, kind: type[Experiment], suspicion: Suspicion, found: Result) -> Result:
        experiment = partial(kind, suspicion=suspicion)
        until = found.seconds + _LATER * found.plan.seed.stretch
        with self._played(experiment, found.plan, until) as run:
            return _result_of(run, found.plan)

    def _print(self, line: str) -> None:
        with self._watchdog.waiting_for_user(), contextlib.suppress(BrokenPipeError):
            print(line, file=sys.__stdout__, flush=True)

    @contextlib.contextmanager
    def _played[RunT: Run](
        self, kind: Callable[..., RunT], plan: Plan, until: float = float("inf")
    ) -> Iterator[RunT]:
        with self._prepared(kind, plan) as run:
            run.play(until, self._watchdog.feed)
            yield run

    @contextlib.contextmanager
    def _prepared[RunT: Run](self, kind: Callable[..., RunT], plan: Plan) -> Iterator[RunT]:
        """A context with a run that has not begun, in a clean copy of the folder."""
        gc.collect()  # This closes the files of the last run.
        self._descriptors.close()
        folder = self._folder / f"servers-{plan.mix.size}"
        if folder in self._changed:
            shutil.rmtree(folder)
        if not folder.exists():
            shutil.copytree(self._lab.copies[plan.mix.size], folder, copy_function=shutil.copyfile)
        self._changed.discard(folder)
        run = kind(self._program, folder, self._tasks[plan.habits.lab], self._methods, plan)
        self._descriptors = run.world.descriptors
        yield run
        if run.world.has_changed_folder:
            self._changed.add(folder)


def _result_of(run: Run, plan: Plan) -> Result:
    result = Result(plan, run.scheduler.now, run.scheduler.steps)
    result.is_harmed = run.ignoring.has_harmed_cluster
    # An ignored bug may be why the run could not go on, as when it lets threads pile up.
    if not result.is_harmed or run.world.refusal == debugger.QUIT:
        result.refusal = run.world.refusal
    result.faults = {fault.name: fault.site for fault in run.faults.happened}
    result.mask = run.faults.mask
    result.remarks = run.remarks()
    result.coverage = run.judge.coverage
    result.called = {call.method.full_name for call in run.calls.of.values()}
    if run.finding:
        result.rule = run.finding.rule
        result.lane = run.finding.lane
        result.suspects = run.finding.lanes
        result.last_pauses = run.pauses.last_sites(run.finding.lane)
        result.is_hang = run.finding.is_hang
        result.is_standstill = run.finding.is_standstill
    return result
