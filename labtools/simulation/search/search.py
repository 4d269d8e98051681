"""Hand runs to the workers: many seeds until one fails, or the plans that a caller chooses."""

import contextlib
import itertools
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from operator import methodcaller

from labtools.catalog import is_full_solution
from labtools.common.words import counted
from labtools.rules.coverage import Coverage
from labtools.simulation.cluster.lab import USUAL_SIZE, Habits, Lab
from labtools.simulation.faults.mix import Mix, mix_of
from labtools.simulation.judging.run import Plan
from labtools.simulation.search.runner import Result, Runner
from labtools.simulation.search.workers import WorkerEnded, Workers
from labtools.simulation.world.chance import Seed

_UPDATE = 0.2  # s between two looks at the time
_ONLY_PLAIN = (
    "it is our full solution, which uses more than the simulation supports. Name one of the plain"
    " solutions instead, which are in its folders plain, plain6b and plain6c."
)


class CannotSimulate(Exception):
    """The text says why. `plan` is the run that has shown it, if a command can repeat it."""

    def __init__(self, why: str, plan: Plan | None = None) -> None:
        super().__init__(why)
        self.plan = plan


@dataclass
class Tally:
    """What a search has done so far."""

    runs: int = 0
    seconds: float = 0.0  # virtual ones
    remarks: set[str] = field(default_factory=set)
    coverage: Coverage = field(default_factory=Coverage)
    called: set[str] = field(default_factory=set)  # see `Result.called`
    next_seed: int = 1  # the lowest that it has not played to the end
    harmed_runs: int = 0  # see `Result.is_harmed`

    def all_remarks(self) -> list[str]:
        remarks = sorted(self.remarks)
        if self.harmed_runs:
            remarks.append(
                f"An ignored bug has disturbed {self.harmed_runs} of {counted(self.runs, 'run')}."
                " After that bug, few or none of the other rules could be checked in such a run."
            )
        return remarks


@dataclass
class _Job:
    """A method of the runner that plays a run."""

    method: str
    plan: Plan
    options: tuple = ()

    def __call__(self, runner: Runner) -> Result:
        return getattr(runner, self.method)(self.plan, *self.options)


class Search:
    """`ignored` has the names of the rules that its runs go on past."""

    def __init__(self, workers: Workers, lab: Lab, ignored: Iterable[str] = ()) -> None:
        self._ignored = tuple(ignored)
        self.tally = Tally()
        self.steps = 0  # in all runs of `play_all`, as a measure of work that no machine changes
        self._workers = workers
        self.lab = lab
        try:
            habits = workers.do(methodcaller("rehearse"))
        except WorkerEnded as ended:
            habits = f"{lab.why_ended(ended.stack)}, even without any fault"
        if not isinstance(habits, Habits):
            raise CannotSimulate(_ONLY_PLAIN if is_full_solution(lab.home) else habits)
        self.habits = habits
        self.stretch = habits.timing.stretch if lab.is_fitted else 1

    def seed(self, number: int) -> Seed:
        """A seed says whether it is fitted, so that it means the same run in every command."""
        is_fitted = self.stretch > 1 or self.lab.has_own_rpcs
        return Seed(f"{number}x{self.stretch}" if is_fitted else number)

    def plan(self, seed: Seed, allowed: list[str] | int | None = None) -> Plan:
        mix = mix_of(seed, self.habits.lab, self.habits.sizes)
        return Plan(seed, mix, self.habits, allowed, ignored=self._ignored)

    def plan_without_faults(self, size: int = USUAL_SIZE) -> Plan:
        return Plan(Seed(0), Mix(size=size), self.habits, ignored=self._ignored)

    def check_for_obstacle(self) -> None:
        """Refuse to search servers that would be blamed wrongly. A single run may show them."""
        if self.habits.obstacle:
            raise CannotSimulate(self.habits.obstacle)

    def find(self, first: int, goes_on: Callable[[], bool]) -> Result | None:
        """Play the seeds from this one on, until one has a finding or `goes_on` returns False."""
        self.check_for_obstacle()
        numbers = itertools.count(first)

        def next_plan() -> Plan | None:
            number = next(numbers)
            return self.plan(self.seed(number)) if number == first or goes_on() else None

        played = set()
        self.tally.next_seed = first
        for result in self.play_all(next_plan, on_wait=goes_on):
            self.tally.runs += 1
            self.tally.harmed_runs += result.is_harmed
            self.tally.seconds += result.seconds
            self.tally.remarks.update(result.remarks)
            self.tally.coverage.add(result.coverage)
            self.tally.called |= result.called
            if result.rule:
                return result
            played.add(result.plan.seed.number)
            while self.tally.next_seed in played:
                self.tally.next_seed += 1
        return None

    def play_all(
        self,
        next_plan: Callable[[], Plan | None],
        until: float = float("inf"),
        on_wait: Callable[[], object] = lambda: None,
    ) -> Iterator[Result]:
        """Keep all workers busy, and yield their results, until there is no plan and no run left.

        Runs that an earlier caller has not waited for go on, but their results are dropped.
        """
        self._workers.abandon()
        while True:
            while self._workers.idle and (plan := next_plan()):
                self._workers.give(_Job("play_or_shorten", plan, (until,)))
            if self._workers.idle and not self._workers.has_jobs:
                return
            with self._explaining_ends():
                results = self._workers.take(_UPDATE)
            if not results:
                on_wait()
            self.steps += sum(result.steps for result in results)
            yield from map(_checked, results)

    def play(self, plan: Plan) -> Result:
        return self._do(_Job("play", plan))

    def show(self, plan: Plan, is_repeat: bool = False, is_verbose: bool = False) -> Result:
        return self._do(_Job("show", plan, (is_repeat, is_verbose)))

    def show_finding(self, plan: Plan, is_verbose: bool = False) -> Result:
        """Show a run that has failed before."""
        shown = self.show(plan, is_verbose=is_verbose)
        if not shown.rule:
            raise CannotSimulate(
                "two runs of one seed differ, so it uses something that is not simulated"
            )
        return shown

    def _do(self, job: _Job) -> Result:
        with self._explaining_ends():
            return _checked(self._workers.do(job))

    @contextlib.contextmanager
    def _explaining_ends(self) -> Iterator[None]:
        try:
            yield
        except WorkerEnded as ended:
            assert isinstance(ended.job, _Job)
            plan = ended.job.plan if ended.job.plan.sites is None else None
            raise CannotSimulate(self.lab.why_ended(ended.stack), plan) from None


def _checked(result: Result) -> Result:
    if result.refusal:
        is_limited = result.plan.sites is not None  # No command can name sites.
        plan = replace(result.plan, allowed=result.mask) if is_limited else result.plan
        raise CannotSimulate(result.refusal, plan)
    return result
