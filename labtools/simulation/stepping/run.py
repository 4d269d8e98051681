"""A run that goes step by step.

A step is one event, such as a message that arrives, and what the servers do about it at once.
"""

import itertools
from collections.abc import Callable
from pathlib import Path
from typing import Any

from labtools.records.batch import CLIENT
from labtools.rules import task as lab_task
from labtools.rules.raft_entries import Append
from labtools.simulation.cluster.calls import Call, Method
from labtools.simulation.cluster.clients import REQUEST
from labtools.simulation.explaining.raft_variables import RaftVariables
from labtools.simulation.judging import hangs
from labtools.simulation.judging.findings import Finding
from labtools.simulation.judging.run import SLICE, Plan, Run
from labtools.simulation.stepping import story
from labtools.simulation.stepping.flights import Flights, Message
from labtools.simulation.stepping.frames import LinkFault, Position
from labtools.simulation.stepping.states import States
from labtools.simulation.stepping.verdicts import Verdicts
from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.network import Network, Packet
from labtools.simulation.world.process import Process
from labtools.simulation.world.program import Place, Program
from labtools.simulation.world.scheduler import LATENCY, Task
from labtools.watching.raft_state import Servers

LONGEST_START = 10.0  # s until all servers listen
_AT_ONCE = 1.5 * LATENCY  # s; a thread that goes on sooner than this has not waited for a timer
_LONGEST_STEP = 0.002  # s, for programs that never come to rest
_LONGEST_REACTION = 0.03  # s; some programs leave a request to a thread that polls


class SteppedRun(Run):
    """Until the user acts, it goes the same way as a `Run` of its plan. It goes on after a finding.

    Args:
        keep_alive: is called as long as the program does not hang.
    """

    def __init__(
        self,
        program: Program,
        folder: Path,
        task: lab_task.Task,
        methods: dict[str, Method],
        plan: Plan,
        keep_alive: Callable[[], None],
        known: RaftVariables,
        **options: Any,
    ) -> None:
        super().__init__(program, folder, task, methods, plan, **options)
        self.inferred = Servers(plan.mix.size, lambda: self.scheduler.now)
        self.states = States(self.cluster.lanes, self.inferred, known)
        self.story = story.Story(self.scheduler, [CLIENT, *self.cluster.lanes], task.lab != "6")
        self.flights = Flights(self.world.network, self, is_paced=not self.plan.has_seed)
        self.verdicts = Verdicts(self.story, self.faults, self.scheduler)
        self.user = self.world.add(CLIENT, "user", [])  # the caller of the page's requests
        self.is_touched = False  # The user has acted.
        self._keep_alive = keep_alive
        if self.plan.has_seed:
            self.scheduler.after(SLICE, self._look)

    # State

    @property
    def running(self) -> list[str]:
        """The lanes of the servers that run."""
        servers = self.cluster.servers
        return [
            lane for lane in self.cluster.lanes if lane in servers and not servers[lane].is_dead
        ]

    @property
    def has_started(self) -> bool:
        """Whether all servers listen, or it is no use to wait for that."""
        listening = {listener.process.name for listener in self.world.network.listeners.values()}
        is_late = self.scheduler.now >= LONGEST_START or self.scheduler.is_stopped
        return len(listening) == len(self.cluster.lanes) or is_late or bool(self.calls.of)

    def fault_texts(self) -> list[str]:
        return [*self.flights.disturbances, *(cut.fault.text for cut in self.links.cuts)]

    def link_faults(self) -> dict[tuple[str, str], list[LinkFault]]:
        """Return the faults of each link that has any, by its sender and its receiver."""
        by_link = {}
        for link in itertools.permutations(self.cluster.lanes, 2):
            of_user = self.flights.disturbances_on(*link)
            faults = [LinkFault(fault.text, fault.loss == 1) for fault in of_user]
            of_seed = (cut for cut in self.links.cuts if cut.separates(*link))
            faults += [LinkFault(cut.fault.text, is_cut=True) for cut in of_seed]
            if faults:
                by_link[link] = faults
        return by_link

    def notes(self, blocked: str) -> list[str]:
        """Return what is not judged or looks wrong, beginning with the result of `blocked`."""
        notes = [blocked] if blocked else []
        notes += self.inferred.notes(set(self.cluster.lanes).difference(self.running))
        notes += self.judge.notes(self.scheduler.now)
        return notes + self.remarks()

    def blocked(self) -> str:
        """Say where threads are blocked. Unlike a finding, that may yet end."""
        chain = self._recovery.suspects()
        served = [self.calls.of[task.serves] for task in chain if task.serves in self.calls.of]
        if not chain or any(call.name == "Suspend" for call in served):  # R12 lets calls wait.
            return ""
        process = chain[0].process
        details = (line.strip() for line in hangs.of_deadlock(chain, process.program).details)
        return "\n".join([f"{process.name.capitalize()} is blocked for now.", *details])

    # Time

    @property
    def position(self) -> Position:
        return Position(self.scheduler.now, self.scheduler.steps)

    def advance(self, until: float) -> None:
        """Run the next step, unless it would begin after this time."""
        self.story.begin_step()
        while not self.story.events and not self.scheduler.is_stopped:
            alarm = self.scheduler.upcoming()
            if not alarm or alarm[0] > until:
                self.scheduler.now = max(self.scheduler.now, until)
                return
            self._step()
        end = self.scheduler.now + _LONGEST_STEP
        while not self.scheduler.is_stopped:
            alarm = self.scheduler.upcoming()
            if not alarm:
                break
            when, _, _, owner = alarm
            if not owner or when > min(self.scheduler.now + _AT_ONCE, end):
                break
            self._step()

    def go_to(self, position: Position) -> bool:
        """Replay up to a moment; return False if the run does not pass through it."""
        while self.scheduler.steps < position.steps and not self.scheduler.is_stopped:
            if not self.scheduler.upcoming():
                return False
            self.story.begin_step()
            self._step()
        is_same = self.scheduler.steps == position.steps and self.scheduler.now <= position.time
        self.scheduler.now = max(self.scheduler.now, position.time)
        return is_same

    def _step(self) -> None:
        self._keep_alive()
        self.scheduler.step()
        self.catch_up()

    def fast_forward(self, process: Process, most: float) -> bool:
        """See `Scheduler.fast_forward`."""
        self._keep_alive()
        has_run = not self.scheduler.is_stopped and self.scheduler.fast_forward(process, most)
        self.catch_up()
        return has_run

    def let_react(self, lane: str, request: Call | None = None) -> None:
        """Let one server do what it does at once, while time stands still for all others.

        That includes its writes to the disk, and the answer to a request that it has just got.
        """
        if not (process := self.cluster.servers.get(lane)):
            return
        end = process.now + _LONGEST_REACTION
        while process.now < end:
            is_busy = process.syncs or (request and not request.done)
            if not self.fast_forward(process, end - process.now if is_busy else _AT_ONCE):
                break

    # Messages

    def _route(self, network: Network, packet: Packet) -> None:
        if packet.rpc.sender is not self.user:
            super()._route(network, packet)
        elif call := super().record(packet):
            self.land(Message(0, packet, call))

    def record(self, packet: Packet) -> Call | None:
        call = super().record(packet)
        if call:
            self._infer_from(call)
            self.flights.add(packet, call)
            self.story.passes(packet, call, story.SENT)
        return call

    def carry(self, network: Network, packet: Packet, delay: float) -> None:
        if not self.flights.carry(packet, delay):
            super().carry(network, packet, delay)

    def land(self, message: Message) -> None:
        rpc = message.packet.rpc
        fate = story.ARRIVED
        if message.is_reply and (rpc.outcome or rpc.is_copy or rpc.sender.is_dead):
            fate = story.TOO_LATE
        elif not message.is_reply and rpc.port not in self.world.network.listeners:
            fate = story.FAILED
        elif message.is_reply:
            self.states.inferred_indexes.see_reply(message.call)
        self.story.passes(message.packet, message.call, fate)
        self.world.network.arrive(message.packet)

    def lose(self, packet: Packet, call: Call) -> None:
        super().lose(packet, call)
        self._infer_from(call)
        self.flights.forget(packet)
        self.story.passes(packet, call, story.LOST)

    def _infer_from(self, call: Call) -> None:
        for name, request in self.judge.between_servers([call]):
            self.inferred.read(name, request)

    def _see_claim(self, lane: str, append: Append) -> None:
        super()._see_claim(lane, append)
        self.inferred.claim(lane, append)
        if lane == append.call.sender:
            self.states.inferred_indexes.see_request(append)

    # Processes

    def _prepare(self, process: Process, is_restart: bool) -> None:
        super()._prepare(process, is_restart)
        self.states.add(process)
        self.inferred.restart(process.name)
        self.story.note("start", process.name, "restarts" if is_restart else "starts")

    def listens(self, process: Process) -> None:
        super().listens(process)
        self.states.variables[process.name].find_servicers(self._methods)

    def statement(self, task: Task, statement: Statement) -> None:
        lane = task.process.name
        began = self.scheduler.now
        super().statement(task, statement)
        if task.process.is_dead:
            return
        if self.scheduler.now > began:
            place = f"{statement.file}:{statement.line}"
            self.story.note("fact", lane, f"goes on with its paused thread, at {place}")
        self.states.variables[lane].see(statement)

    def _pause(self, task: Task, seconds: float) -> None:
        self.verdicts.see_pause(task.process.name, seconds)
        super()._pause(task, seconds)

    def printed(self, process: Process, line: str, is_error: bool) -> None:
        if not process.is_dead:
            self.story.printed(process.name, line.replace(str(self.world.folder), "."))

    def exited(self, process: Process, place: Place | None) -> None:
        self.story.note("exit", process.name, "ends")
        if not self.verdicts.has_news:  # Otherwise its exception tells why.
            super().exited(process, place)

    # The seed's faults, and findings

    def _begin_faults(self) -> None:
        if self.plan.has_seed:
            super()._begin_faults()

    def catch_up(self) -> None:
        """Add the latest faults and findings to the story, now that they are complete."""
        for fault in self.faults.take_new():
            if fault.text and fault.kind != REQUEST:
                self.story.note("fault", "", fault.text)
        self.verdicts.catch_up()

    def _look(self) -> None:
        """Whether a cluster recovers is judged only while the user has not interfered."""
        if self.is_touched or self.verdicts.by_rule or self._recovery.is_over:
            return
        if self.ignoring.has_harmed_cluster:
            return
        self._look_at_starts()
        self._look_at_early_faults()
        if finding := self._recovery.look():
            self._report(finding)
        self.scheduler.after(SLICE, self._look)

    def _find(self, finding: Finding) -> None:
        self.verdicts.add_finding(finding)
