"""A student's lab, made ready to be simulated. Their own folder is only read."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

from labtools.author import sources
from labtools.grading.checks.lab06.programs.habits import SERVER
from labtools.grading.checks.lab06.programs.server import APPEND, VOTE, configure
from labtools.grading.common.jobs import Findings
from labtools.grading.harness.protos import Services
from labtools.grading.runner import stray_imports
from labtools.grading.runner.judge import compile_protos
from labtools.launcher import lab_folder
from labtools.rules.raft import Task, task_of
from labtools.simulation.workers import HANG

SIZES = 3, 5
FIRST_PORT = 21600  # of server 0; no program is likely to have it built in


@dataclass(frozen=True)
class Lab:
    """All that a worker needs to know of a lab."""

    name: str  # "6", "6b" or "6c"
    home: Path  # the student's folder
    script: str
    copies: dict[int, Path]  # by the size of the cluster, with its config.conf and the stubs
    protos: dict  # for `Services`
    rpcs: dict[str, str]  # the task's name for each RPC, by its full name
    forms: list[str]  # the arguments that the server may take, the task's first

    def task(self, services: Services) -> Task:
        named = [method for method in services.methods if method.full_name in self.rpcs]
        return Task(self.name, {method: self.rpcs[method.full_name] for method in named})

    def why_ended(self, stack: str) -> str:
        """Return a line about a worker that has ended, from the stack trace that it has left."""
        if not stack:
            return "Python has crashed while it ran the program"
        frames = re.findall(r'File "(.*)", line (\d+)', stack)
        own_places = (
            f"{Path(file).relative_to(self.home).as_posix()}:{line}"
            for file, line in frames
            if file.startswith(f"{self.home}{os.sep}")
        )
        return f"{next(own_places, self.script)} has not returned for {HANG:g} s of real time"


@dataclass(frozen=True)
class Habits:
    """What a run without faults has shown of a program."""

    form: str
    sizes: tuple[int, ...] = SIZES[:1]  # Addresses that are built in are those of three servers.
    asks_itself: bool = False  # A candidate gets its own vote by a call.


def prepare(folder: Path, spare: Path) -> Lab:
    """Copy a lab below `spare`; raise NotRunnable if it has no Raft server."""
    found = lab_folder.find(folder, 6, "server")
    scene = lab_folder.scene_of(found.folder, found.scripts, spare)
    stray_imports.remove(sources(scene.folder))
    compiled = Findings()
    compile_protos(scene, compiled)
    task = task_of(scene)
    lacking = [rpc for rpc in (VOTE, APPEND) if rpc not in task.names.values()]
    if lacking:
        said = scene.services.complaint.replace(str(scene.folder), str(found.folder)).strip()
        if said:
            raise lab_folder.NotRunnable(f"protoc cannot compile the .proto file:\n{said}")
        raise lab_folder.NotRunnable(f"{folder} has no .proto file with the RPC {lacking[0]}")
    copies = {size: scene.copy_folder() for size in SIZES}
    for size, copy in copies.items():
        configure(scene, copy, range(FIRST_PORT, FIRST_PORT + size))
    return Lab(
        name=task.lab,
        home=found.folder.resolve(),
        script=Path(found.scripts["server"]).as_posix(),
        copies=copies,
        protos=compiled.protos,
        rpcs={method.full_name: name for method, name in task.names.items()},
        forms=[SERVER.forms[0], *SERVER.named_options(scene), *SERVER.forms[1:]],
    )
