"""What a run needs to know of a student's lab. See preparing.py."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

from google.protobuf.descriptor import MethodDescriptor

from labtools.records.methods import load_methods
from labtools.rules.task import Task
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
    protos: list[str]  # the compiled .proto files, for `load_methods`
    rpcs: dict[str, str]  # the task's name for each RPC, by its full name
    forms: list[str]  # the arguments that the server may take, the task's first

    @property
    def methods(self) -> list[MethodDescriptor]:
        return load_methods(self.protos)

    @property
    def task(self) -> Task:
        named = [method for method in self.methods if method.full_name in self.rpcs]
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
