"""A first run, without faults, that shows whether a program starts at all, and how it behaves.

Without `--lab`, this run also decides among the labs that the program's files allow. A program is
of lab 6c if it creates the data directory that it is given, and of lab 6b if it implements the RPC
for writes. The option `--data-dir` in its code settles lab 6c earlier; see commands/preparing.py.
"""

import re
from typing import Any

from labtools.rules.messages import agrees, stated_result
from labtools.rules.start_advice import Start, with_details
from labtools.rules.startup import CONFIG
from labtools.rules.task import APPEND, SIGNATURES, VOTE
from labtools.rules.violations import Requirement, Violation
from labtools.simulation.cluster.calls import Call, is_followed
from labtools.simulation.cluster.lab import FIRST_PORT, Habits
from labtools.simulation.judging import findings, old_state
from labtools.simulation.judging.run import Run
from labtools.simulation.judging.wiring import Member, Wiring
from labtools.simulation.world.network import Rpc
from labtools.simulation.world.process import Process
from labtools.simulation.world.program import Place
from labtools.simulation.world.scheduler import Activity

_WITH_ANY_START = ImportError, NameError, NotImplementedError, SyntaxError  # errors that would stay
_OF_ARGUMENTS = re.compile(r"\b(argv|parse_args|usage)\b", re.IGNORECASE)


class Rehearsal(Run):
    """What it finds after the start is left for the search to find again."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.rejects_arguments = False  # So it has not got as far as any other problem.
        self._failure = ""  # the first exception that nothing has caught
        self._listening: dict[str, int] = {}  # each server's port
        self._ending = "ends at once."
        self._where = ""  # the main thread of a server that does not listen
        self._members: dict[Process, Member] = {}
        self._error_type: type[BaseException] = BaseException  # of `_failure`

    @property
    def problem(self) -> str:
        """Why the program cannot be simulated, if it cannot."""
        if not self.judge.is_readable:
            return with_details(
                "the first two fields of RequestVote and AppendEntries are not a term and an id",
                f"Give them these fields, with numbers as ids: `{SIGNATURES[VOTE]}`,"
                f" and `{SIGNATURES[APPEND]}`. Further fields may follow.",
            )
        if self._listening:
            return ""
        why = self._why_none_listens()
        return self._with_advice(why) if self._may_need_another_start() else why

    def _may_need_another_start(self) -> bool:
        if issubclass(self._error_type, _WITH_ANY_START) or self.warnings:
            return False
        has_found_its_port = any(
            FIRST_PORT + self.cluster.lanes.index(process.name) in process.addresses
            for process in self._members
        )
        # Such a server may still look for its peers in sys.argv or os.environ.
        return not has_found_its_port or issubclass(self._error_type, LookupError)

    def _why_none_listens(self) -> str:
        if self._failure:
            return f"the server does not start: {self._failure}"
        if self.warnings:
            return f"the server never starts to listen. {next(iter(self.warnings.values()))}"
        if self._where:
            return f"the server never starts to listen: it stays at {self._where}"
        return f"the server {self._ending}"

    def _wrong_start(self, reads_config: bool) -> str:
        lanes = self.cluster.lanes
        members = {lanes.index(member.name): member for member in self._members.values()}
        is_standstill = bool(self.finding and self.finding.is_standstill)
        wiring = Wiring(dict(sorted(members.items())), len(lanes), reads_config, is_standstill)
        mistake = wiring.mistake()
        return self._with_advice(*mistake) if mistake else ""

    def _unreadable_reply(self) -> str:
        """A cluster may only seem to stand still, if its replies say "ok" in some other way."""
        if not (self.finding and self.finding.is_standstill):
            return ""
        for name in APPEND, "SetVal":
            calls = [call for call in self.calls.of.values() if call.name == name and call.reply]
            if calls and not any(map(_has_readable_reply, calls)):
                return with_details(
                    f"the reply of {calls[0].method.name} has no bool that tells of its success",
                    f"Give it these fields: `{SIGNATURES[name]}`. Further fields may follow.",
                )
        return ""

    def _with_advice(self, headline: str, *facts: str) -> str:
        script = self.world.program.home / self.world.program.script
        command = f"{script.name} {self.plan.habits.form.format(id='ID')}"
        if self.plan.habits.lab == "6c":
            command += " --data-dir DIR"
        start = Start(command, script.parent, self._given_ports)
        return start.explain(headline, *facts)

    @property
    def _given_ports(self) -> range:
        return range(FIRST_PORT, FIRST_PORT + len(self.cluster.lanes))

    @property
    def habits(self) -> Habits:
        reads_config = all(port in self._given_ports for port in self._listening.values())
        votes = [call for call in self.calls.of.values() if call.name == VOTE]
        asks_itself = any(call.sender == call.receiver for call in votes)
        tried = self.plan.habits
        deletes = self._clients.deletes is not False
        loaded_files = old_state.loaded_files(self.world)
        has_entries = old_state.begins_with_entries(self.calls.of.values())
        return Habits(
            tried.lab,
            tried.form,
            reads_config,
            asks_itself,
            self.scheduler.now,
            deletes,
            first_term=votes[0].term if votes else 0,
            loaded_files=loaded_files,
            has_old_entries=bool(loaded_files) and has_entries and tried.lab != "6",
            obstacle=self._wrong_start(reads_config) or self._unreadable_reply(),
        )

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

    def _prepare(self, process: Process, is_restart: bool) -> None:
        self._members[process] = Member(process)
        super()._prepare(process, is_restart)

    def called(self, rpc: Rpc) -> None:
        member = self._members[rpc.sender]
        method = self._methods.get(rpc.path)
        if method and method.name in (VOTE, APPEND):
            member.called.append(rpc.port)

    def printed(self, process: Process, line: str, is_error: bool) -> None:
        if line.strip() and process in self._members and not self.scheduler.is_stopped:
            self._members[process].see_line(line.strip())

    def raised(self, task: Activity, error: BaseException, is_fatal: bool, ago: float = 0) -> None:
        if member := self._members.get(task.process):
            trace = self.world.program.trace(error.__traceback__)
            failure = findings.in_words(error) + (f" at {trace[-1]}" if trace else "")
            if not self._failure:
                self._failure = failure
                self._error_type = type(error)
                self._note_last_words(trace[-1] if trace else None, failure)
            if task is task.process.main:
                member.ending = f"does not start: {failure}"
        super().raised(task, error, is_fatal, ago)

    def exited(self, process: Process, place: Place | None) -> None:
        if member := self._members.get(process):
            printed = f" Its last line is: {member.last_line}" if member.last_line else ""
            where = f", at {place}" if place else ""
            self._ending = f"ends at once{where}.{printed}"
            member.ending = member.ending or self._ending
            self._note_last_words(place, member.last_line)
        self._where = ""
        super().exited(process, place)

    def _note_last_words(self, place: Place | None, said: str) -> None:
        source = self.world.program.text(place) if place else ""
        self.rejects_arguments |= bool(_OF_ARGUMENTS.search(f"{source} {said}"))
        # It has taken the name of the file for its id.
        self.rejects_arguments |= CONFIG in self.plan.habits.form and repr(CONFIG) in said

    def _look(self) -> None:
        for server in self.cluster.servers.values():
            if not server.main:
                continue
            main = server.async_tasks[0] if server.async_tasks else server.main
            if stack := main.stack() or server.main.stack():
                self._where = f"{stack[-1]} `{self.world.program.text(stack[-1])}`"
                self._members[server].where = self._where
        super()._look()

    def listens(self, process: Process) -> None:
        super().listens(process)
        for port, listener in self.world.network.listeners.items():
            self._listening[listener.process.name] = port
            self._members[listener.process].ports.add(port)


def _has_readable_reply(call: Call) -> bool:
    has_succeeded = is_followed(call) if call.name == APPEND else agrees(call.reply)
    return has_succeeded or stated_result(call.reply) is not None
