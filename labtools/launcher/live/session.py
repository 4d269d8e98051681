"""The page's server: it reads the run at a steady pace, draws it, and does what the buttons ask.

One thread does all of that, so nothing here needs a lock. The page asks for what has changed, so a
slow or hidden page costs nothing. It gets HTML from the templates of the reports.
"""

import contextlib
import copy
import filecmp
import functools
import shutil
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Protocol

from google.protobuf.descriptor import MethodDescriptor

from labtools.author import Unsafe
from labtools.catalog import HAS_SOLUTIONS, full_folder, plain_folder
from labtools.common import system
from labtools.common.words import plain
from labtools.datatypes.jobs import Findings
from labtools.diagrams.sequence import Row
from labtools.grading.runner.stubs import compile_protos
from labtools.harness.protos import Services
from labtools.launcher.children import show
from labtools.launcher.live.faults import Faults
from labtools.launcher.live.programs import Programs
from labtools.launcher.live.recording import Recording
from labtools.launcher.live.timeline import Timeline
from labtools.launcher.rehearsal import Trial
from labtools.records.batch import Batch
from labtools.watching import web_server
from labtools.watching.drawing import PARTS, Page, served
from labtools.watching.request_form import RequestForm
from labtools.watching.views import ProgramView, ViolationView

_INTERVAL = 0.125  # s between two readings of the run
_SWITCH_INTERVAL = 0.001  # s that a relay waits at most while the page is drawn; Python's is 0.005


class Subject(Protocol):
    """A ring or a cluster."""

    kind: str  # panels.html draws its `state` and its `programs` by this
    template: str  # of its page
    programs: Programs
    judged: list[str]  # what the page can find wrong
    requests: list[MethodDescriptor]  # that a client makes

    def lanes(self) -> list[str]:
        """Return the lanes of `programs`, in the order in which the page shows them."""

    def notes(self) -> Iterator[str]:
        """Yield what is not judged now, and what looks wrong but is not proven to be."""

    def buttons(self, lane: str) -> list[str]:
        """Return its own buttons for a program."""

    def press(self, button: str, lane: str) -> None: ...

    def read(self, batch: Batch, has_faults: bool) -> Iterator[tuple[str, Unsafe]]:
        """Take what has happened; yield each violation with its requirement."""


class _Session(Page):
    """A run that is being watched."""

    def __init__(self, trial: Trial, start: Callable[[Trial], Subject]) -> None:
        super().__init__(trial.found.folder.resolve().name)
        self._recording = Recording(trial.scene)
        self.subject = start(trial)
        self.template = self.subject.template
        self.programs = self.subject.programs
        self.faults = Faults(trial.scene, self.programs)
        self.form = RequestForm(self.subject.requests)
        self.timeline = Timeline(self.programs.lanes, self.programs.public, _task_rpcs(trial))
        self.findings: dict[str, ViolationView] = {}  # the first violation of each requirement
        self.error = ""  # the exception that has ended the judging
        self._renewed = 0.0

    def read(self) -> None:
        batch = self._recording.take()
        with self._guard():
            self.timeline.add(batch.events)
        with self._guard():  # The subject reads on after an error, since it also starts nodes.
            for requirement, failure in self.subject.read(batch, bool(self.faults.active)):
                if not self.error:  # A judge that has missed calls could accuse a right program.
                    self._report(requirement, failure)
        self.timeline.reorder(self.subject.lanes())
        self.programs.forget(batch.ended)
        self.faults.forget()
        if time.monotonic() > self._renewed + 1:
            self.programs.end_orphans()
            self.programs.renew_output()
            self._renewed = time.monotonic()

    def _report(self, requirement: str, failure: Unsafe) -> None:
        if requirement not in self.findings:
            rows = self.timeline.mark(failure, f"{failure.expected} ({requirement})")
            self.findings[requirement] = ViolationView.of(requirement, failure, rows)
        self.findings[requirement] = self.findings[requirement].again(failure.seen)

    @contextlib.contextmanager
    def _guard(self) -> Iterator[None]:
        """Let an exception end the judging, but neither the user's programs nor the page."""
        try:
            yield
        except Exception as error:
            if not self.error:
                self.error = f"{type(error).__name__}: {error}"
                show("all", f"judging has stopped:\n{traceback.format_exc()}")

    def notes(self) -> Iterator[str]:
        with self._guard():
            if not self.error:
                yield from self.subject.notes()

    def part(self, name: str, *arguments: object) -> str:
        """Return the HTML of a macro of panels.html, which may ask the judges what they know."""
        with self._guard():
            return super().part(name, *arguments)
        return ""

    @property
    def lanes(self) -> list[str]:
        return list(map(self.programs.name, self.timeline.order))

    def in_order(self, rows: list[Row]) -> list[Row]:
        return self.timeline.in_order(rows)

    def buttons(self, lane: str) -> list[str]:
        return self.programs.buttons(lane) + self.subject.buttons(lane)

    @property
    def is_relayed(self) -> bool:
        return self.programs.is_relayed

    @property
    def program_views(self) -> list[ProgramView]:
        programs = self.programs
        return [
            ProgramView(lane, programs.name(lane), programs.state(lane), self.buttons(lane), port)
            for lane in self.timeline.order
            if (port := programs.ports.get(lane))  # The client is none of the programs.
        ]

    @property
    def fault_texts(self) -> list[str]:
        return list(self.faults.active)

    # What the page asks for

    def view(self, request: dict[str, Any]) -> dict[str, Any]:
        """Return the page's parts; with a `version`, also the rows that have changed since then."""
        view: dict[str, Any] = {"parts": self.parts(PARTS), "findings": len(self.findings)}
        version = request.get("version")
        if isinstance(version, int):
            oldest = self.timeline.first_on_page
            first, rows = self.timeline.since(version, oldest)
            view["first"] = first
            view["rows"] = plain(self.part("rows", rows))
            view["version"] = self.timeline.version
            view["dropped"] = oldest
        return view

    def press(self, request: dict[str, Any]) -> dict[str, Any]:
        button = str(request.get("button"))
        lane = self._lane(request.get("lane"))
        if button not in self.buttons(lane):
            raise ValueError(f"{self.programs.name(lane)} has no button {button!r} now")
        owner = self.programs if button in self.programs.buttons(lane) else self.subject
        owner.press(button, lane)
        return {}

    def disturb(self, kind: str, request: dict[str, Any]) -> dict[str, Any]:
        ends = [self._lane(lane) for lane in (request.get("one"), request.get("other")) if lane]
        self.faults.add(kind, ends, request.get("amount"))
        return {}

    def heal(self, request: dict[str, Any]) -> dict[str, Any]:
        self.faults.heal(str(request.get("fault", "")))
        return {}

    def send(self, request: dict[str, Any]) -> dict[str, Any]:
        lane = self._lane(request.get("lane"))
        if self.programs.state(lane) == "ended":
            return {"reply": f"not sent: {self.programs.name(lane)} is not running"}
        port = self.programs.ports[lane]
        return {"reply": self.form.send(port, str(request.get("method")), request.get("fields"))}

    def save(self, request: dict[str, Any]) -> dict[str, Any]:
        saved = copy.copy(self)
        saved.is_live = False
        return {"html": saved.html()}

    def _lane(self, lane: object) -> str:
        if str(lane) not in self.programs.ports:
            raise ValueError(f"there is no program {lane!r}")
        return str(lane)


def serve(trial: Trial, start: Callable[[Trial], Subject], port: int) -> int:
    """Run the programs, and serve their page until a stop signal: on this port, if it is free."""
    sys.setswitchinterval(_SWITCH_INTERVAL)
    compile_protos(trial.scene, Findings())
    _refuse_batches(trial.scene.services.methods)
    stops: list[int] = []
    system.on_stop(lambda signum, frame: stops.append(signum))
    with trial.scene, ThreadPoolExecutor(1) as worker:
        run = _Session(trial, start)
        actions: dict[str, web_server.Action] = {
            "view": run.view,
            "press": run.press,
            "heal": run.heal,
            "save": run.save,
        }
        for kind in ("cut", "lose", "delay"):
            actions[kind] = functools.partial(run.disturb, kind)
        in_turn = {
            name: functools.partial(_in_turn, worker, action) for name, action in actions.items()
        }
        # A request may wait for seconds, so it does not take the turn of the others.
        with served(run, {**in_turn, "send": run.send}, port) as address:
            show("all", f"ports for your client: {_ports(run.subject.kind, trial)}")
            print(f"Open {address}", flush=True)
            while not stops:
                time.sleep(_INTERVAL)
                worker.submit(run.read).result()
    return 0


def _ports(kind: str, trial: Trial) -> str:
    ports = list(map(str, trial.ports.values()))
    if kind == "chord":
        return f"registry {ports[0]}, nodes {', '.join(ports[1:])}"
    return ", ".join(ports)


def _task_rpcs(trial: Trial) -> list[MethodDescriptor]:
    """Return the task's RPCs if the .proto is a full solution's. In any other, all fields count."""
    lab, name = ("5", "chord.proto") if trial.found.lab == 5 else ("6c", "raft.proto")
    if not HAS_SOLUTIONS:
        return []
    equal_files, _, _ = filecmp.cmpfiles(trial.found.folder, full_folder(lab), [name])
    if not equal_files:
        return []
    proto = shutil.copyfile(plain_folder(lab) / name, trial.scene.new_folder() / name)
    return Services(proto.parent).methods


def _refuse_batches(methods: list[MethodDescriptor]) -> None:
    """Leave out each stream that carries calls of other methods, in fields with their names.

    The relays then do not have it, and its users make each call by itself, which the page can read.
    """
    names = {method.name for method in methods}
    streams = [method for method in methods if method.client_streaming and method.server_streaming]
    for method in streams:
        inner = [field.message_type for field in method.input_type.fields if field.message_type]
        if any(field.name in names for kind in inner for field in kind.fields):
            methods.remove(method)


def _in_turn(worker: ThreadPoolExecutor, action: web_server.Action, request: dict) -> dict:
    try:
        future = worker.submit(action, request)
    except RuntimeError:
        raise ValueError("the run has ended") from None
    return future.result()
