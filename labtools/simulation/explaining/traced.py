"""A run that notes every statement and can tell all that happens, for the screen of a finding."""

from collections.abc import Callable, Collection
from typing import Any

from labtools.common.words import plain
from labtools.rules.raft_entries import Append
from labtools.simulation.cluster.calls import Call, display_name, reply_in_words, request_in_words
from labtools.simulation.cluster.clients import REQUEST
from labtools.simulation.explaining.breaches import Breach
from labtools.simulation.explaining.invariants import Invariants
from labtools.simulation.explaining.locksets import Locksets
from labtools.simulation.explaining.raft_variables import RaftVariables
from labtools.simulation.explaining.steps import Step, Trace
from labtools.simulation.judging.findings import Finding
from labtools.simulation.judging.run import Run
from labtools.simulation.world.hooks import Statement
from labtools.simulation.world.network import Network, Packet, Rpc
from labtools.simulation.world.process import Process
from labtools.simulation.world.scheduler import Activity, Task

_LATE = 0.002  # s after which the arrival of a packet is worth a line of its own


class TracedRun(Run):
    """It goes the same way as a `Run` of its plan, only slower.

    Args:
        trace: is told the steps of these `lanes` (default: of all).
        watched: the variables whose invariants may explain a finding, in all lanes.
        on_line: if given, gets each call, print and fault at once.
    """

    def __init__(
        self,
        *arguments: Any,
        trace: Trace,
        lanes: Collection[str] | None = None,
        watched: RaftVariables | None = None,
        on_line: Callable[[str], None] | None = None,
    ) -> None:
        super().__init__(*arguments)
        self.trace = trace
        self.known = watched or RaftVariables()
        self.invariants = Invariants(self.known, trace, self.cluster.lanes, self.plan.habits.lab)
        self.breach: Breach | None = None  # that explains the finding
        self.locksets = Locksets()
        self.senders: dict[Rpc, Step] = {}  # the step that has made each call
        self.actions: list[tuple[float, str]] = []  # of a test: the time and the text of each
        self._lanes = self.cluster.lanes if lanes is None else lanes
        self._on_line = on_line

    def _prepare(self, process: Process, is_restart: bool) -> None:
        super()._prepare(process, is_restart)
        process.watch_all()
        self.trace.follow(process)
        self.invariants.see_start(process)
        self._tell(f"{process.name} {'restarts' if is_restart else 'starts'}")

    def listens(self, process: Process) -> None:
        super().listens(process)
        self.trace.listening.add(process)
        self.trace.variables[process].find_servicers(self._methods)

    def started(self, activity: Activity) -> None:
        self.trace.see_start(activity)

    def called(self, rpc: Rpc) -> None:
        if step := self.trace.current_step():
            self.senders[rpc] = step

    def statement(self, task: Task, statement: Statement) -> None:
        step = self.trace.reach(task, statement) if task.process.name in self._lanes else None
        super().statement(task, statement)
        if task.process.is_dead:
            return
        task.process.last_statement = statement
        self.invariants.see_statement(task.process, statement)
        if task.process in self.trace.listening:
            self.locksets.see(task, statement.source)
        if step:
            self.trace.resume(step, self.scheduler.now)

    def printed(self, process: Process, line: str, is_error: bool) -> None:
        if not process.is_dead:
            self._tell(f"{process.name} | {line}")

    def record(self, packet: Packet) -> Call | None:
        self.trace.numbers.release_dropped()  # A crash may come before the next statement.
        call = super().record(packet)
        if call:
            self.invariants.see_sent(call, is_reply=packet.outcome is not None)
        if call and self._on_line:
            self._print(reply_in_words(call) if packet.outcome else request_in_words(call))
        return call

    def route(self, network: Network, packet: Packet) -> None:
        super().route(network, packet)
        self._tell_faults()

    def lose(self, packet: Packet, call: Call) -> None:
        super().lose(packet, call)
        self._tell(f"that {'reply' if packet.outcome else 'request'} does not arrive")

    def arrives(self, packet: Packet) -> None:
        super().arrives(packet)
        call = self.calls.of.get(packet.rpc)
        if call:
            self.invariants.see_arrival(call, is_reply=packet.outcome is not None)
        if call and self.scheduler.now - (call.answered or call.began) > _LATE and not call.error:
            ends = call.ends(is_reply=packet.outcome is not None)
            sender, receiver = map(display_name, ends)
            what = f"{'reply to ' if packet.outcome else ''}{call.method.name}"
            sent = call.answered or call.began
            self._tell(f"{receiver} gets the {what} that {sender} sent at {sent:.3f} s")

    def _see_claim(self, lane: str, append: Append) -> None:
        super()._see_claim(lane, append)
        self.invariants.see_claim(lane, append)

    def _look(self) -> None:
        self.invariants.look()
        super()._look()

    def _report(self, finding: Finding) -> None:
        # A snapshot changes a log and a match index in ways that the invariants do not know.
        if not self.scheduler.is_stopped and not self.judge.unknown_rpc:
            self.breach = self.invariants.first_breach(finding, self.scheduler.now)
        super()._report(finding)

    def _tell(self, text: str) -> None:
        if self._on_line and not self.scheduler.is_stopped:
            self._print(text)

    def _tell_faults(self) -> None:
        if not self._on_line:
            return
        for fault in self.faults.take_new():
            if fault.text and fault.kind != REQUEST:
                self._write(fault.time, f"fault: {fault.text}")

    def _print(self, text: str) -> None:
        self._tell_faults()
        self._write(self.scheduler.now, text)

    def _write(self, time: float, text: str) -> None:
        text = text.replace(str(self.world.folder), ".")  # That copy has a new name each time.
        assert self._on_line
        with self.world.unguarded():
            self._on_line(f"{time:7.3f} s  {plain(text)}")
