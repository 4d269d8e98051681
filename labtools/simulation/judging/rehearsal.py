"""A first run, without faults, that shows whether a program starts at all, and how it behaves."""

from typing import Any

from labtools.rules.task import VOTE
from labtools.rules.violations import Requirement, Violation
from labtools.simulation.cluster.lab import FIRST_PORT, Habits
from labtools.simulation.judging import findings
from labtools.simulation.judging.run import Run
from labtools.simulation.world.process import Process
from labtools.simulation.world.program import Place
from labtools.simulation.world.scheduler import Activity


class Rehearsal(Run):
    """What it finds after the start is left for the search to find again."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._last_line = ""
        self._failure = ""  # the first exception that nothing has caught
        self._listening: dict[str, int] = {}  # each server's port
        self._exit: Place | None = None
        self._where = ""  # the main thread of a server that does not listen

    @property
    def problem(self) -> str:
        """Why the program cannot be simulated, if it cannot."""
        if not self.judge.is_readable:
            return "the first two fields of RequestVote and AppendEntries are not a term and an id"
        if self._listening:
            return ""
        if self._failure:
            return f"the server does not start: {self._failure}"
        if self.warnings:
            return f"the server never starts to listen. {next(iter(self.warnings.values()))}"
        if self._where:
            return f"the server never starts to listen: it stays at {self._where}"
        printed = f" Its last line is: {self._last_line}" if self._last_line else ""
        where = f", at {self._exit}" if self._exit else ""
        return f"the server ends at once{where}.{printed}"

    @property
    def habits(self) -> Habits:
        given = range(FIRST_PORT, FIRST_PORT + len(self.cluster.lanes))
        reads_config = all(port in given for port in self._listening.values())
        votes = (call for call in self.calls.of.values() if call.name == VOTE)
        asks_itself = any(call.sender == call.receiver for call in votes)
        tried = self.plan.habits
        deletes = self._clients.deletes is not False
        return Habits(tried.lab, tried.form, reads_config, asks_itself, self.scheduler.now, deletes)

    @property
    def does_its_lab(self) -> bool:
        """Whether the program does what sets the lab of this run apart from the one before it."""
        if self.plan.habits.lab == "6c":
            disks = [server.disk for server in self.cluster.servers.values()]
            return any(disk and disk.folder.exists() for disk in disks)
        writes = [call for call in self.calls.of.values() if call.name == "SetVal"]
        return not writes or any(call.error != "UNIMPLEMENTED" for call in writes)

    def _violate(self, violation: Violation) -> None:
        if violation.requirement is not Requirement.LINEARIZABLE:  # It may only lack deletes.
            super()._violate(violation)

    def printed(self, process: Process, line: str, is_error: bool) -> None:
        if line.strip() and not self.scheduler.is_stopped:
            self._last_line = line.strip()

    def raised(self, task: Activity, error: BaseException, is_fatal: bool, ago: float = 0) -> None:
        if not self._failure and task.process.name in self.cluster.lanes:
            trace = self.world.program.trace(error.__traceback__)
            self._failure = findings.in_words(error) + (f" at {trace[-1]}" if trace else "")
        super().raised(task, error, is_fatal, ago)

    def exited(self, process: Process, place: Place | None) -> None:
        self._exit = place
        self._where = ""
        super().exited(process, place)

    def _look(self) -> None:
        for server in self.cluster.servers.values():
            if not server.main:
                continue
            main = server.async_tasks[0] if server.async_tasks else server.main
            if stack := main.stack() or server.main.stack():
                self._where = f"{stack[-1]} `{self.world.program.text(stack[-1])}`"
        super()._look()

    def listens(self, process: Process) -> None:
        super().listens(process)
        for port, listener in self.world.network.listeners.items():
            self._listening[listener.process.name] = port
