"""The scene, through which a check starts programs and tells the report what it has done."""

import base64
import contextlib
import itertools
import pickle
import random
import re
import socket
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any
lazy from concurrent.futures import Executor, ThreadPoolExecutor

from labtools.common.ports import free_port
from labtools.datatypes.failures import Failure
from labtools.datatypes.jobs import GATE, Job
from labtools.harness import commands, tested
from labtools.harness.steps import OwnStep, Steps
from labtools.harness.verdicts import Failed, Spoiled, Unobservable, require
from labtools.records.history import History, Record
from labtools.records.trace import GRADER, Trace
lazy from labtools.harness import ports
lazy from labtools.harness.grpc_server import GrpcServer
lazy from labtools.harness.network import Network
lazy from labtools.harness.program import HOST, Program
lazy from labtools.harness.protos import Services
lazy from labtools.harness.waits import wait
lazy from labtools.sandbox.plain import Sandbox, copy_work

EPHEMERAL = 32768  # from this port on, a UDP socket is taken for a client's
START_TIME = 10.0  # s for a program to listen, on a busy machine
PROMPT_TIME = 2.0  # s for a client to show a prompt or a greeting; some show none
_HASTY_TIME = 1.0  # s; runner/leads.py takes a shorter wait for no timeout
_RECENT = 30  # the last steps of a report, among which repeats are counted
_MAX_REPEATS = 3  # of those steps may be the same
_READ_TIME = 0.02  # s that a step waits at most until the output of the step before is read
_FLOOD = 50_000  # characters of output, after which no step waits for that program


class Scene(contextlib.ExitStack):
    """What a check works with: its own copy of the submission, its programs and their network.

    A check gets a new scene each time that it runs. The test cases of `each_row` share that scene,
    and so do checks with the same `batch`. A *lane* is a program's column in the report's diagram.

        server = scene.serve_udp("server")
        client = scene.run("client", PORT=server.port)
        client.expect(r"15 is not prime", "the line: 15 is not prime")

    When the check ends, the scene stops its programs, and closes what you have passed to `callback`
    or `enter_context`, such as the socket of a fake peer that you have written yourself.

    Attributes:
        network: injects faults with `lose`, `hold`, `delay`, `disturb`, `cut` and `isolate`, and
            ends them with `heal`. See `help("labtools.harness.network.Network")`.
        history: the messages that fake peers and relays have seen. See `History`.
        random: a seeded `random.Random`, with which a check varies its input.
        folder, programs: the copy of the submission, and the programs that the check has started.
        tried: the steps that the report lists. `tried.clear()` drops the earlier ones.
        steps: the same list, with the lines that were printed in each step. See `Span`.
        trace: the report's diagram. `trace.message(GRADER, lane, show_bytes(data))` adds an arrow.
        milestone: the value of --milestone, or 0. Use it to leave out steps that need later work.
        is_in_doubt: set it to True if load may have caused a pass, for example by stretching a
            short timeout. The check is then tried again, and later failures can overrule the pass.
            If every pass is in doubt, the check keeps its points and is listed for review.
        is_attached: whether `labs check --attach` lets the student stop the server in a debugger.
            Calls and `receive` then have no deadline. See also `wait` and `allow`.
        expects_failure: whether `labs check -x` is repeating a check that failed last time.
        scripts, command_lines: by role, the submission's file and the lab's command line.
        broken: the roles whose programs the start-up check (see `Lab`) could not start.
        rubric: the names of the checks that count.
        services: the RPCs of the submission's .proto files. `services.find("append", "the RPC
            AppendEntries")` returns the one with "append" in its name. The second argument
            describes the RPC in the report. If several RPCs match, the last word of that
            description decides, and otherwise the shortest name wins.
    """

    services: Services
    executor: Executor | None = None  # runs the calls of all relays; by default each has a pool
    is_attached = False

    def __init__(
        self,
        sandbox: Sandbox,
        job: Job,
        command_lines: Mapping[str, str] | None = None,
        launchers: Mapping[str, list[str]] | None = None,
    ) -> None:
        super().__init__()
        self.sandbox = sandbox
        self.folder = sandbox.folder
        self.scripts = job.scripts
        self.rubric = job.rubric
        self._dropped = set(job.dropped)
        self._relied_on: set[str] = set()  # the checks that `_is_dropped` was asked about
        self._missed: set[str] = set()  # dropped checks on which a test case has relied
        self.milestone = job.milestone  # the last that the submission is to have built; 0 for all
        self.expects_failure = job.expects_failure
        self.broken = job.findings.broken
        self.learned = job.findings.learned  # for checks of version 2; `known` has types
        self.steps = Steps(self._begin_step, self._catch_up)
        self.tried: list[str] = self.steps  # To a check they are a plain list.
        self.programs: list[Program] = []
        self.random = random.Random(f"{job.seed} {job.test}")
        self.remarks: list[str] = []
        self.notes: list[str] = []
        self.is_in_doubt = False  # The check has seen so little that a pass is worth another try.
        self._is_excused = False  # A pass is shown as excused, since a part could not be tried.
        self.exceptions_are_final = False  # as the lab says
        # A table calls this before the programs of a failed row go on; see runner/leads.py.
        self._on_row_failure: Callable[[Failed], None] = lambda failure: None
        self.trace = Trace()
        self.history = History()
        self.network = Network(f"{job.seed} {job.test}", self._report_fault)
        self._job = job
        self._starting = threading.Lock()
        self._most_servers = 0
        self.command_lines = command_lines or {}
        self._launchers = launchers or {}  # by role, the words that start it; else Python does
        self._ports: dict[int, int] = {}
        self._last_port = 0
        self._copies = itertools.count(1)
        self._shared: dict[Callable[[Scene], Any], Any] = {}
        # Only the gate's judge has written this, never a program under test.
        stored = base64.b64decode(job.findings.known)
        self._known: dict[type, Any] = pickle.loads(stored) if stored else {}

    def __exit__(self, *exception: Any) -> bool | None:  # type: ignore[override]
        self.stop_programs()  # first, so that no peer of the grader waits for one
        return super().__exit__(*exception)

    def stop_programs(self) -> None:
        """End all programs and all faults of the network."""
        for program in self.programs:
            program.stop()
        self.network.heal()

    def begin_again(self, why: Spoiled) -> None:
        """Forget the programs and steps. The grader calls this when a check raises `Spoiled`."""
        self.stop_programs()
        self.tried.clear()
        self.trace.clear()

    def once[T](self, make: Callable[[Scene], T]) -> T:
        """Call `make(scene)` once for all checks of a batch; each gets its result or failure."""
        if make not in self._shared:
            try:
                self._shared[make] = make(self)
            except (Failed, Unobservable) as error:
                self._shared[make] = error
        if isinstance(self._shared[make], Exception):
            raise self._shared[make]
        return self._shared[make]  # type: ignore[no-any-return]

    # What the report says

    def note_step(self, step: str, each_time: bool = False, *, is_own: bool = False) -> None:
        """Add a step to the report. A repeat of the last step is added only with `each_time`.

        Args:
            is_own: it asks nothing of a program, so the report never marks it as the wrong step.
        """
        if is_own:
            step = OwnStep(step)
        if self.tried[-_RECENT:].count(step) >= _MAX_REPEATS:  # The check polls.
            step = OwnStep("and so on")
            each_time = False
        if each_time or not self.tried or self.tried[-1] != step:
            self.tried.append(step)

    def _begin_step(self, step: str) -> None:
        """Do nothing. With --attach, a subclass announces each step here."""

    def _catch_up(self) -> None:
        """Read the output so far, since a reply can arrive before what its handler has printed."""
        deadline = time.monotonic() + _READ_TIME
        for program in self.programs:
            if program.stopped:
                continue
            output = program.out_stream
            if len(output.text) + len(output.errors) < _FLOOD:
                output.catch_up(deadline - time.monotonic())

    def remark(self, text: str) -> None:
        """Tell the student something that costs no points."""
        if text not in self.remarks:
            self.remarks.append(text)

    def review(self, text: str) -> None:
        """Ask the teacher to have a look, under "needs review". The check goes on."""
        if text not in self.notes:
            self.notes.append(text)

    def _is_dropped(self, check: str) -> bool:
        """Tell whether the rubric gives another check no points. A new answer needs a new run."""
        self._relied_on.add(check)
        return check in self._dropped

    def waives(self, demand: str) -> bool:
        """Return True if the student's task lacked this requirement, and then add a remark.

        This is for our own checks. `demand` quotes words that a release has added to a task, as
        datatypes/editions.py lists them.
        """
        task = self._job.task
        if not task.lacks(demand):
            return False
        if task.is_settled(demand):
            self.remark(f'Your program breaks a rule that your task did not have: "{demand}".')
        else:
            self.remark(f'Your program breaks a rule that was not charged: "{demand}".')
            self.review(
                f'not charged, as no task_edition is set and {task.source} lacks: "{demand}"'
            )
        return True

    def record[Kind: Record](self, record: Kind, text: str) -> Kind:
        """Add your own `Record` to the history, and show this text in the lane of its sender."""
        record.events.append(self.trace.add("fact", record.sender, text))
        return self.history.add(record)

    @contextlib.contextmanager
    def essential(self) -> Iterator[None]:
        """Mark steps whose failure is never excused, not even by the check's `excused_by`."""
        try:
            yield
        except Failed as failed:
            failed.excusable = False
            raise

    def with_exceptions(self, seen: str) -> str:
        """Return `seen` with the tracebacks of the programs added, each once.

        Set a failure's `seen` to it if you catch the failure, start other programs, and raise it
        later.
        """
        for program in self.programs:
            lines = program.out_stream.traceback
            if lines and not program.stopped and not all(line[:100] in seen for line in lines[-2:]):
                shown = "".join(f"\n    {line[:200]}" for line in lines[-12:])
                seen += f"\n{program.title} had an exception:{shown}"
        return seen.strip("\n")

    def _report_fault(self, text: str) -> None:
        self.tried.append(OwnStep(f"network: {text}"))
        self.trace.fault(GRADER, text)

    # What the gate has found out

    @property
    def time_limit(self) -> float:
        """The seconds that a try may take: 240, unless the start-up check sets another value."""
        return self._job.findings.time_limit

    @time_limit.setter
    def time_limit(self, seconds: float) -> None:
        self._job.findings.time_limit = seconds

    def known[T](self, kind: type[T]) -> T:
        """Pass a dataclass. The start-up check fills in an instance, and later checks get that.

        In this way all checks learn about a choice that the task leaves open. For example, a
        start-up check that gets a reply with CRLF sets `scene.known(Choices).line_end` to that.
        """
        if kind not in self._known:
            self._known[kind] = kind()
        return self._known[kind]  # type: ignore[no-any-return]

    def pack_known(self) -> str:
        """Return what `known` holds as text. Only the grader calls this."""
        return base64.b64encode(pickle.dumps(self._known)).decode()

    # Ports and files

    def port(self, number: int, kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
        """Return `number` if the check has its own network, or if the lab lists it in `ports`.

        Otherwise return a free port, and the same one at each call.
        """
        if self.sandbox.isolated or number in self._job.ports:
            return number
        if number not in self._ports:
            self._ports[number] = free_port(kind)
        return self._ports[number]

    def new_port(self, kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
        """Return a free port of five digits that neither a task's example nor the check uses."""
        last = self._last_port or self.random.randrange(13_000, 30_000)
        self._last_port = last + self.random.randint(2, 9)
        while self._last_port in self._job.ports:
            self._last_port += 1
        return self.port(self._last_port, kind)

    def note_ports(self, program: Program) -> None:
        """Note whether the programs use fixed ports. Only our own start-up checks call this."""
        if self._job.test == GATE and not self.sandbox.isolated:
            udp = {port for port in program.ports(socket.SOCK_DGRAM) if port < EPHEMERAL}
            if (program.ports() | udp) - set(self._ports.values()):
                self._job.findings.fixed_port = True

    def copy_folder(self, name: str = "") -> Path:
        """Return another copy of the submission, for a program that needs files of its own."""
        copy = self.sandbox.home / (name or f"copy_{next(self._copies)}")
        copy_work(self.folder, copy, with_modes=True)
        self.sandbox.give(copy)
        return copy

    def work(self) -> Path:
        """Return a folder that programs can read and write. Each call returns the same one."""
        return _open_folder(self.sandbox.home / "work")

    def new_folder(self) -> Path:
        """Return a new, empty folder that programs can read and write."""
        return _open_folder(self.sandbox.home / f"work_{next(self._copies)}")

    # Programs

    def start(
        self, role: str, *args: object, lane: str = "", folder: Path | None = None
    ) -> Program:
        """Start a program like `run`, but with these arguments in place of the lab's."""
        cwd, launcher, words = self._command(role, args, folder or self.folder)
        command = " ".join([*launcher, *words])
        lane = lane or self._lane(role)
        self.trace.add("start", lane, command)
        is_script = launcher[0].endswith(".py") or role not in self._launchers
        with tested.uncounted():
            self.tried.append(f"start: python3 {command}" if is_script else f"start: {command}")
        with self._starting:
            self.sandbox.environment["LABS_LANE"] = lane  # See sandbox/startup.py.
            if is_script:
                process = self.sandbox.start([str(cwd / launcher[0]), *words], cwd)
            else:
                process = self.sandbox.start_command([*launcher, *words], cwd, unbuffered=True)
        name = launcher[-1]
        title = name if Path(name).stem.lower() == role else f"the {role} ({name})"
        self.programs.append(Program(self, role, title, lane, process))
        servers = [program for program in self.programs if program.role != "client"]
        lanes = {server.lane for server in servers if not server.stopped}
        roles = {server.role for server in servers}
        self._most_servers = max(self._most_servers, len(lanes), len(roles))
        return self.programs[-1]

    def _command(
        self, role: str, args: tuple[object, ...], folder: Path
    ) -> tuple[Path, list[str], list[str]]:
        """Return where a program runs, the words that start it, and its arguments."""
        words = list(map(str, args))
        is_overridden = role in self._job.arguments
        if is_overridden:
            words = commands.arguments(self._job.arguments[role], args)
        if role in self._launchers:  # Here an override is the whole command line.
            if is_overridden:
                return folder, words[:1], words[1:]
            return folder, self._launchers[role], words
        if role not in self.scripts:
            name = self.command_lines.get(role, "").partition(" ")[0]
            expected = f"a program for the {role}"
            if name:
                expected += f": {name}"
            failed = Failed(expected, "there is none in the folder", certain=True)
            # The other programs are not the cause, so the report is to show none of their code.
            failed.notes.examined = Failure()
            raise failed
        script = folder / self.scripts[role]
        return script.parent, [script.name], words

    def run(
        self, role: str, *, lane: str = "", folder: Path | None = None, **values: object
    ) -> Program:
        """Start a program by the lab's command line, and return without waiting for it.

        Args:
            lane: its column in the report's sequence diagram (default: its role).
            folder: where it runs, such as a result of `copy_folder` (default: `scene.folder`).
            values: for the placeholders. PORT=5555 turns "server.py PORT" into "server.py 5555".
                HOST is 127.0.0.1 by default.
        """
        if role not in self.command_lines:
            raise ValueError(f"the lab has no program {role!r}: {', '.join(self.command_lines)}")
        line = self.command_lines[role]
        values = {"HOST": HOST, **values}

        def filled(name: re.Match[str]) -> str:
            if name[0] not in values:
                raise ValueError(f"`{line}` needs a value for {name[0]}")
            return str(values[name[0]])

        first = len(self._launchers[role]) if role in self._launchers else 1
        words = [commands.BLANK.sub(filled, word) for word in commands.words_of(line)[first:]]
        return self.start(role, *words, lane=lane, folder=folder)

    def serve_tcp(self, role: str, *, lane: str = "", **values: object) -> Program:
        """Start a program like `run` with a new PORT, its `port`, and wait until it listens."""
        return self._serve(role, lane, values, socket.SOCK_STREAM)

    def serve_udp(self, role: str, *, lane: str = "", **values: object) -> Program:
        """Start a program like `run` with a new PORT, its `port`, and wait until it is bound."""
        return self._serve(role, lane, values, socket.SOCK_DGRAM)

    def serve_grpc(self, role: str, *, lane: str = "", **values: object) -> GrpcServer:
        """Start a program like `serve_tcp`, and return a gRPC connection to it."""
        return GrpcServer(self, self.services, self.serve_tcp(role, lane=lane, **values))

    def _serve(
        self, role: str, lane: str, values: dict[str, Any], kind: socket.SocketKind
    ) -> Program:
        is_fixed = self._job.ports and "PORT" not in self.command_lines.get(role, "")
        default_port = self._job.ports[0] if is_fixed else self.new_port(kind)
        values = {"PORT": default_port, **values}
        program = self.run(role, lane=lane, **values)
        program.port = int(values["PORT"])
        expected = f"{program.title} listens on port {program.port}"
        with self.essential(), tested.uncounted():
            found = self.wait_for_port(program, program.port, expected, kind)
            require(program.port in found, expected, f"on {sorted(found)}")
        return program

    def start_client(self, *args: object, lane: str = "") -> Program:
        """Start the submission's interactive client, and wait until it takes commands."""
        client = self.start("client", *args, lane=lane)
        prompt_due = time.monotonic() + PROMPT_TIME

        def is_ready() -> bool:
            if not client.running or client.awaits_input() or client.out_stream.expect(r"\S", 0):
                return True
            return time.monotonic() > prompt_due and not client.is_occupied()

        with tested.uncounted():
            wait(is_ready, timeout=START_TIME, every=0.02)
        client.out_stream.catch_up()  # It may have printed just before it was found idle.
        return client

    def _lane(self, name: str) -> str:
        """Return a name that no program has in the diagram: "client", then "client 2"."""
        taken = {program.lane for program in self.programs}
        numbered = [f"{name} {number}" for number in range(2, len(taken) + 2)]
        return next(lane for lane in [name, *numbered] if lane not in taken)

    # Waiting

    def allow(self, seconds: float) -> float:
        """Return the given timeout, or with --attach a week, so that a debugger can stop.

        A run that only traces a timeout, and gives no points, may get less.
        """
        return 7 * 24 * 3600 if self.is_attached else self._hurried(seconds)

    def _hurried(self, seconds: float) -> float:
        return min(seconds, _HASTY_TIME) if self._job.is_hasty else seconds

    def _keeps_waiting(self) -> bool:
        """Tell whether a `wait` continues after its timeout, as it may with --attach."""
        return False

    def wait_for_port(
        self,
        program: Program,
        port: int,
        expected: str,
        kind: socket.SocketKind = socket.SOCK_STREAM,
    ) -> set[int]:
        """Wait until a program listens on this port. If it chooses others, return those."""
        polls = itertools.count(1)
        is_tcp = kind == socket.SOCK_STREAM

        def listening() -> set[int]:
            state = ports.TCP_LISTEN if is_tcp else ports.UDP_BOUND
            if ports.count(port, kind, state):
                return {port}
            # Listing its ports costs far more, and a UDP socket on another port may be a client's.
            if is_tcp and next(polls) % 25 == 0:
                return program.ports()
            return set()

        return wait(
            listening, program, timeout=START_TIME, every=0.02, expected=expected or "a port"
        )

    def concurrently[T](self, *clients: Callable[[], T]) -> list[T]:
        """Call each function in a thread of its own; return their results, or raise a failure."""
        with ThreadPoolExecutor(len(clients) or 1) as executor:
            return list(executor.map(lambda client: client(), clients))


def _open_folder(path: Path) -> Path:
    path.mkdir(exist_ok=True)
    path.chmod(0o777)
    return path
