"""One run of a cluster: a time of faults, and then one without, in which it must recover."""

import math
from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from labtools.rules import task as lab_task
from labtools.rules.pre_votes import is_pre_vote
from labtools.rules.raft import Judge
from labtools.rules.raft_entries import Append
from labtools.rules.task import APPEND, VOTE
from labtools.rules.violations import Violation
from labtools.simulation.cluster.calls import Call, Calls, Method
from labtools.simulation.cluster.clients import Clients
from labtools.simulation.cluster.lab import Habits
from labtools.simulation.cluster.servers import Cluster
from labtools.simulation.faults.attacks import Attacks
from labtools.simulation.faults.crashes import Crashes
from labtools.simulation.faults.late_copies import LateCopies
from labtools.simulation.faults.links import Links
from labtools.simulation.faults.mix import Mix
from labtools.simulation.faults.pauses import Pauses
from labtools.simulation.faults.saves import Saves
from labtools.simulation.faults.workload import Workload
from labtools.simulation.judging import evidence, findings, hangs, old_state
from labtools.simulation.judging.findings import Finding
from labtools.simulation.judging.ignoring import Ignoring
from labtools.simulation.judging.recovery import HANG, Recovery
from labtools.simulation.world.chance import Faults, Seed
from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.network import Network, Packet, Router
from labtools.simulation.world.process import Observer, Process
from labtools.simulation.world.program import Place, Program
from labtools.simulation.world.scheduler import Activity, Task
from labtools.simulation.world.world import World

# What a handler raises if it comes before the variables that it needs.
_NOT_READY = AttributeError, KeyError, NameError, TypeError
SLICE = 0.1  # s between two looks at the whole cluster
_EARLY_FAULTS = 2.0  # s after the first fault; then no more come until the first election
_MOST_STEPS = 2_000_000  # of the scheduler; a usual run takes a few thousand
_MOST_CALLS = 30_000  # of a stretched run, in which retries without a pause would fill the memory


@dataclass(frozen=True)
class Plan:
    """All that decides a run, besides the program."""

    seed: Seed
    mix: Mix
    habits: Habits
    allowed: Collection[str] | int | None = None  # the faults that may happen; see `Faults`
    sites: Collection[str] | None = None  # at which they may; None for all
    most_faults: float = math.inf  # With more, the run ends without a verdict.
    is_hasty: bool = False  # A hang is judged too soon to be sure, which makes shrinking faster.
    ignored: tuple[str, ...] = ()  # the names of rules; see `Ignoring`

    @property
    def has_seed(self) -> bool:
        """Whether its seed brings faults and clients. Otherwise only a user disturbs its run."""
        return bool(self.mix.seconds)

    @property
    def patience(self) -> int:
        """The factor for the times that a cluster gets before it is said to hang.

        Cost may have capped the stretch, but a cluster must still have dozens of election timeouts.
        """
        if self.seed.stretch == 1:
            return 1
        return max(self.seed.stretch, self.habits.timing.slowness // 3)


class Run(Observer, Router):
    """After `play`, it has a `finding`, or its world has a `refusal`, or neither."""

    def __init__(
        self,
        program: Program,
        folder: Path,
        task: lab_task.Task,
        methods: dict[str, Method],
        plan: Plan,
    ) -> None:
        self.plan = plan
        self.finding: Finding | None = None
        self.ignoring = Ignoring(plan.ignored, task.lab)
        self.world = World(program, folder, self, self)
        self.scheduler = self.world.scheduler
        self.faults = Faults(plan.seed, self.scheduler, plan.allowed, plan.sites)
        self.pauses = Pauses(program, self.faults, plan.mix.pausing)
        self.judge = Judge(task, plan.mix.size, is_exact=True, on_claim=self._see_claim)
        if plan.habits.asks_itself:
            self.judge.allow_self_calls()
        if plan.habits.has_old_entries:
            self.judge.skip_logs(old_state.remark(plan.habits))
        self.judge.numbering.expect(plan.habits.wrong_index)
        self.calls = Calls(self.world, methods, self.judge, self._violate)
        self.leaders: list[tuple[float, str, int]] = []  # each with its first heartbeat and term
        self.cluster = Cluster(self.world, self.faults, plan.mix.size, plan.habits, self._prepare)
        self._program = program
        self._methods = methods
        lanes = self.cluster.lanes
        self.links = Links(self.world, self.faults, plan.mix, lanes)
        self._late_copies = LateCopies(self.world, self.faults, plan.mix, lanes)
        self._clients = Clients(
            self.world,
            self.cluster,
            methods,
            plan.habits,
            plan.seed.stretch,
            self.calls.open_writes,
            self._see_write,
        )
        self._workload = Workload(self.faults, plan.mix, task.lab, lanes, self._clients)
        self._crashes = Crashes(self.scheduler, program, self.faults, plan.mix, self.cluster)
        self._saves = Saves(self.faults, plan.mix, self._crashes)
        self._attacks = Attacks(
            self.faults,
            plan.mix,
            task.lab,
            lanes,
            self.links,
            self._clients,
            self._workload,
            self._crashes,
        )
        self._recovery = Recovery(
            self.world,
            self.cluster,
            self.calls,
            self._clients,
            plan.habits,
            self.faults.stretched(plan.mix.steady),
            plan.patience,
            plan.is_hasty,
        )
        self._ready: set[Process] = set()  # that have answered a peer, or have led
        self._restarted: set[Process] = set()  # that do not listen yet
        self._early_exceptions: dict[Process, Finding] = {}  # the first of each, before that
        self.unwritten: dict[str, None] = {}  # a sentence for each NotImplementedError in a handler
        self.warnings: dict[str, str] = {}  # the first sentence about each of Python's texts
        self.own_error: Exception | None = None
        self._has_begun = False

    def play(
        self, until: float = float("inf"), on_slice: Callable[[], None] = lambda: None
    ) -> None:
        """Run to the verdict, but no longer than to this time."""
        with self.world.entered():
            while not self.scheduler.is_stopped and self.scheduler.now < until:
                on_slice()
                self.scheduler.run(self.scheduler.now + SLICE)
                if not self.scheduler.is_stopped:
                    self._look()
        if self.own_error:
            raise self.own_error

    def remarks(self) -> list[str]:
        """Say what this run could not judge."""
        remarks = self._unwritten_parts()
        remarks += self.warnings.values()
        remarks += self.ignoring.remarks()
        if self.plan.habits.deletes is False:
            remarks.append("CompareAndSet deletes no key (R6 of lab 6c), so no run has tried that.")
        if self.plan.habits.wrong_index:
            remarks.append(
                "Logs, commits and reads cannot be judged reliably, since an index is wrong even"
                f" without any fault (R3 of lab 6b): {self.plan.habits.wrong_index}."
            )
        if self.judge.unknown_rpc:
            remarks.append(self._unjudged_commits())
        if self.judge.numeric_rpc:
            remarks.append(
                f"The servers call {self.judge.numeric_rpc}, which the task lacks. It may tell of"
                " commits, so a follower that applies an entry too soon may go unnoticed."
            )
        return remarks

    def _unwritten_parts(self) -> list[str]:
        return [
            f"{gap} So that part was not tested. {findings.CHECK_FIRST}" for gap in self.unwritten
        ]

    def _unjudged_commits(self) -> str:
        return (
            f"The servers call {self.judge.unknown_rpc}, which the task lacks. It may carry"
            " entries, so a wrong commit or read is found only when it has done harm. To have"
            " each commit judged, leave that call out, or give its messages only numbers."
        )

    # The phases

    def _begin_faults(self) -> None:
        """Count from the first election, since some programs wait for seconds before it."""
        self._has_begun = True
        self.faults.are_suspended = False
        seconds = self.faults.stretched(self.plan.mix.seconds)
        self._recovery.faults_end = self.scheduler.now + seconds
        self._attacks.begin()
        self._crashes.begin()
        self._workload.begin()
        self._late_copies.begin()
        self.scheduler.after(seconds, self._end_faults)

    def _end_faults(self) -> None:
        self._attacks.end()
        self._recovery.begin(self.links.silent)

    def _look(self) -> None:
        self._look_at_starts()
        self._look_at_early_faults()
        has_had_faults = self.scheduler.now > self._recovery.faults_end
        if self.ignoring.has_harmed_cluster and has_had_faults:
            self.scheduler.stop()
        elif finding := self._recovery.look():
            self._report(finding)
        elif self._recovery.is_over or len(self.faults.happened) > self.plan.most_faults:
            self.scheduler.stop()
        elif self.scheduler.steps > _MOST_STEPS:
            self._give_up()
        elif self.plan.seed.stretch > 1 and len(self.calls.of) > _MOST_CALLS:
            self._refuse(f"the servers make more than {_MOST_CALLS:,} calls in one run")

    def _look_at_starts(self) -> None:
        """An exception in a server that is starting counts if the server never gets ready."""
        for process, early in self._early_exceptions.items():
            is_late = self.scheduler.now > early.time + HANG * self.plan.patience
            if is_late and not process.is_dead and process not in self._ready:
                self._report(early)

    def _look_at_early_faults(self) -> None:
        """Faults can keep the first election from beginning, as when they hit each pre-vote."""
        faults = self.faults
        if self._has_begun or faults.are_suspended or not faults.happened:
            return
        if self.scheduler.now > faults.happened[0].time + faults.stretched(_EARLY_FAULTS):
            faults.are_suspended = True
            self._recovery.faults_end = self.scheduler.now

    def _give_up(self) -> None:
        tasks = [task for server in self.cluster.servers.values() for task in server.tasks]
        stacks = (task.stack() for task in tasks)
        places = [stack[-1] for stack in stacks if stack]
        where = places[-1] if places else self._program.script
        self._refuse(f"{where} keeps so many threads busy that a run takes too long")

    def _refuse(self, why: str) -> None:
        if not self.scheduler.is_stopped:
            self.world.refusal = why
            self.scheduler.stop()

    # Findings

    def _report(self, finding: Finding) -> None:
        if not self.ignoring.passes_over(finding):
            self._find(finding)

    def _find(self, finding: Finding) -> None:
        if not self.scheduler.is_stopped:
            finding.time = finding.time or self.scheduler.now
            self.finding = finding
        self.scheduler.stop()

    def _violate(self, violation: Violation) -> None:
        finding = findings.of_violation(violation)
        evidence.complete(finding, list(self.calls.of.values()))
        self._report(finding)

    def raised(self, task: Activity, error: BaseException, is_fatal: bool, ago: float = 0) -> None:
        if task.process.is_dead:
            return
        if task.process.name not in self.cluster.lanes:
            raise RuntimeError("a simulated client has failed") from error
        for single in findings.ungrouped(error):
            self._judge_exception(task, single, is_fatal, self.scheduler.now - ago)

    def _judge_exception(
        self, task: Activity, error: BaseException, is_fatal: bool, time: float
    ) -> None:
        program = task.process.program
        if cause := findings.unsupported_cause(error, program):
            self._refuse(cause)
        elif task.serves and isinstance(error, NotImplementedError):
            self.unwritten[findings.gap_in_words(task.serves.method, error, program)] = None
        elif not findings.is_harmless(task, error, is_fatal, program):
            self._blame(task, error, time)
        elif is_fatal or (task.is_done and task.noun == "task"):
            trace = program.trace(error.__traceback__)
            if trace:
                ending = hangs.Ending(findings.name_of(error), task.noun, trace[-1])
                self._recovery.endings.append(ending)

    def _blame(self, task: Activity, error: BaseException, time: float) -> None:
        rpcs = task.serves, task.last_call
        calls = [self.calls.of[rpc] for rpc in rpcs if rpc in self.calls.of]
        finding = findings.of_exception(task, error, time, calls)
        if task.serves and task.process not in self._ready and isinstance(error, _NOT_READY):
            # Some servers listen before they are ready, and until then their calls fail.
            self._early_exceptions.setdefault(task.process, finding)
        else:
            self._report(finding)

    def exited(self, process: Process, place: Place | None) -> None:
        self._report(findings.of_exit(process.name, place, process.program))

    # What the processes do

    def _prepare(self, process: Process, is_restart: bool) -> None:
        if process.program is self._program:  # The faults name its statements, not an edit's.
            for statement in self._crashes.points:
                process.watch(statement)
        if is_restart:
            self._restarted.add(process)
            self.judge.restart(process.name, self.scheduler.now)

    def warned(self, process: Process, place: Place, text: str) -> None:
        self.warnings.setdefault(text, f"Python warns at {place}: {text}.")

    def listens(self, process: Process) -> None:
        if process.program is self._program:
            self.pauses.begin(process)  # An earlier pause would only be a later start.
        if process in self._restarted and self._has_begun:
            self._restarted.remove(process)
            self._late_copies.see_restart(process.name)
            self.scheduler.after(0, partial(self._crashes.see_restart, process.name))

    def statement(self, task: Task, statement: Statement) -> None:
        is_spared = self.plan.mix.pausing.needs_a_cut and not self.links.isolates(task.process.name)
        if not is_spared and (seconds := self.pauses.draw(task, statement)):
            self._pause(task, seconds)
        self._crashes.see_statement(task, statement)

    def saves(self, task: Task) -> None:
        self._saves.crash_perhaps(task)
        if not task.process.is_dead and (seconds := self._saves.draw_delay(task)):
            self._hold(task, seconds)

    def _pause(self, task: Task, seconds: float) -> None:
        self._hold(task, seconds)

    def _hold(self, task: Task, seconds: float) -> None:
        self.judge.excuse_delay(task.process.name, self.scheduler.now + seconds)
        task.hold(seconds)
        self.judge.excuse_delay(task.process.name, self.scheduler.now)

    def route(self, network: Network, packet: Packet) -> None:
        try:
            self._route(network, packet)
        except RecursionError:  # The program has used the stack up, and gRPC would raise this too.
            raise
        except Exception as error:  # It is ours, so the program must not get it, or the blame.
            self.own_error = error
            self.scheduler.stop()

    def _route(self, network: Network, packet: Packet) -> None:
        call = self.record(packet)
        if not call or self.scheduler.is_stopped:
            super().route(network, packet)
            return
        if packet.outcome is None and call.name in (VOTE, APPEND) and not call.is_copy:
            self._late_copies.see_request(packet, call)
            self._see_request(call)
        if not self.links.carry(packet, call):
            self.lose(packet, call)
        if packet.outcome and call.answered:
            self._see_reply(call)

    def record(self, packet: Packet) -> Call | None:
        return None if self.scheduler.is_stopped else self.calls.sent(packet)

    def lose(self, packet: Packet, call: Call) -> None:
        if packet.outcome is None:
            self.calls.lost(packet)

    def arrives(self, packet: Packet) -> None:
        self.calls.arrives(packet)

    def _see_request(self, call: Call) -> None:
        if not self._has_begun:
            self._begin_faults()
        if call.name == APPEND:
            self._ready.add(self.cluster.servers[call.sender])
            term = call.term
            self._attacks.see_heartbeat(call.sender, term)
            if not self.leaders or term > self.leaders[-1][2]:
                self.leaders.append((call.began, call.sender, term))
        elif not is_pre_vote(call):
            self._attacks.see_candidate(call.sender, call.term)

    def _see_reply(self, call: Call) -> None:
        if call.name in (VOTE, APPEND):
            self._ready.add(self.cluster.servers[call.receiver])
        self._recovery.see_reply(call)
        self._late_copies.see_reply(call)
        self._attacks.see_reply(call)
        self._crashes.see_reply(call)

    def _see_claim(self, lane: str, append: Append) -> None:
        self._attacks.see_append(lane, append)
        self._crashes.see_claim(lane, append)
        self._workload.see_claim(lane, append)

    def _see_write(self, key: str, lane: str) -> None:
        self._workload.see_write(key, lane)
