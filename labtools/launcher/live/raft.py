"""A watched Raft cluster: start its servers, and hand their calls to the rules."""

import time
from collections.abc import Iterator
from pathlib import Path

from labtools.author import Cluster, Program, Unsafe, sources
from labtools.checks.lab06.programs.habits import SERVER
from labtools.checks.lab06.programs.invariants import as_unsafe
from labtools.checks.lab06.programs.server import configure
from labtools.launcher.live.programs import Programs
from labtools.launcher.rehearsal import Trial
from labtools.records.batch import Batch
from labtools.rules.raft import Judge
from labtools.rules.task import task_of
from labtools.watching.edits import Edits
from labtools.watching.raft_labs import judged_in, requests_of
from labtools.watching.raft_state import Servers
from labtools.watching.views import LogsView, ServerView

_SHOWN = 6  # the last entries of a log
_LAST_CALLS = 0.2  # s after a restart in which a relay may still record calls of the old process


class Raft:
    """See `Subject` in session.py."""

    kind = "raft"
    template = "live.html"

    def __init__(self, trial: Trial) -> None:
        ports = list(trial.ports.values())
        task = task_of(trial.scene.services.methods, sources(trial.scene.folder))
        self._scene = trial.scene
        self._size = len(ports)
        self._folders: dict[int, Path] = {}
        self._is_relayed = not trial.ignores_config
        self._is_lab_6c = task.lab == "6c"
        self._edits = Edits(trial.found.folder)
        self.has_log = task.lab != "6"
        self.judged = judged_in(task.lab) if self._is_relayed else []
        self.requests = requests_of(task, trial.scene.services.methods)
        self.state = Servers(len(ports), time.perf_counter)
        self._judge = Judge(task, len(ports), on_claim=self.state.claim)
        self.programs = Programs(
            trial.scene, "server", ports, self._start, is_relayed=self._is_relayed
        )

    def _start(self, cluster: Cluster, number: int) -> Program:
        lane = cluster.lanes[number]
        if number in self._folders:
            self._edits.copy_to(self._folders[number])
            self.state.restart(lane)
            self._judge.restart(lane, time.perf_counter(), _LAST_CALLS)
        else:
            self._folders[number] = self._scene.copy_folder()
        folder = self._folders[number]
        ports = cluster.ports_for(number) if self._is_relayed else cluster.ports
        configure(self._scene, folder, ports)
        if self._is_lab_6c:
            arguments = number, "--data-dir", cluster.data(number)
            return self._scene.start("server", *arguments, lane=lane, folder=folder)
        return SERVER.start(self._scene, lane=lane, folder=folder, id=number)

    def lanes(self) -> list[str]:
        return self.programs.lanes

    def notes(self) -> Iterator[str]:
        if not self._is_relayed:
            yield "Your servers ignore config.conf (R1), so their calls cannot be seen or cut."
        elif self._size == 1:
            yield "A single server calls no peer, so next to nothing is judged."
        else:
            down = [lane for lane in self.programs.ports if self.programs.state(lane) != "runs"]
            yield from self.state.notes(down)
            yield from self._judge.notes(time.perf_counter())

    @property
    def servers(self) -> dict[str, ServerView]:
        return {lane: self.state.view(lane) for lane in self.programs.ports}

    @property
    def logs(self) -> LogsView | None:
        return self.state.logs(_SHOWN)

    def buttons(self, lane: str) -> list[str]:
        return []

    def press(self, button: str, lane: str) -> None:
        """A cluster has no buttons of its own."""

    def read(self, batch: Batch, has_faults: bool) -> Iterator[tuple[str, Unsafe]]:
        if not self._is_relayed:
            return
        for name, request in self._judge.between_servers(batch.begun + batch.ended):
            self.state.read(name, request)
        for violation in self._judge.read(batch):
            yield violation.requirement.as_broken, as_unsafe(violation)
