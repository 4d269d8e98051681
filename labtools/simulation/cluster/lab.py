"""What a run needs to know of a student's lab. See commands/preparing.py."""

import os
import re
from dataclasses import dataclass, field
from pathlib import Path

from google.protobuf.descriptor import MethodDescriptor

from labtools.records.methods import load_methods, plain_name
from labtools.rules.task import Task
from labtools.simulation.cluster.timing import Timing
from labtools.simulation.world.watchdog import HANG

USUAL_SIZE = 3  # servers
SIZES = 2, 3, 4, 5
FIRST_PORT = 21600  # of server 0; no program is likely to have it built in


@dataclass(frozen=True)
class Lab:
    """All that a worker needs to know of a lab."""

    names: list[str]  # those of "6c", "6b" and "6" that it may be; a run tells which it is
    is_named: bool  # The user has said which lab it is.
    home: Path  # the student's folder
    script: str
    copies: dict[int, Path]  # by the size of the cluster, with its config.conf and the stubs
    protos: list[str]  # the compiled .proto files, for `load_methods`
    rpcs: dict[str, str]  # the task's name for each RPC, by its full name
    forms: list[str]  # the arguments that the server may take, the task's first
    lack: str  # of a .proto that is nearly one of lab 6c
    is_fitted: bool  # Its runs follow the program's own timers and RPCs; see `prepare`.
    has_rpcs_by_fields: bool  # So `rpcs` has more than it would by the names alone.

    @property
    def methods(self) -> list[MethodDescriptor]:
        return load_methods(self.protos)

    def task(self, name: str) -> Task:
        named = [method for method in self.methods if method.full_name in self.rpcs]
        names = {method: self.rpcs[method.full_name] for method in named}
        return Task(name, names, self.has_own_read)

    @property
    def has_own_read(self) -> bool:
        read = plain_name(self.own_name("GetVal"))
        return self.is_fitted and bool(read) and "getval" not in read

    @property
    def has_own_rpcs(self) -> bool:
        """Whether fitting has changed which RPCs are called, or how they are judged."""
        return self.has_rpcs_by_fields or self.has_own_read

    def own_name(self, name: str) -> str:
        """Return the program's name for an RPC of the task, or nothing if it lacks that RPC."""
        own = (method.name for method in self.methods if self.rpcs.get(method.full_name) == name)
        return next(own, "")

    def why_only(self, name: str) -> str:
        """Return why a program that looks like a later lab was simulated as this one, if it was."""
        if name == "6" and "6b" in self.names:
            write = self.own_name("SetVal")
            return f"The server has no method {write}, so no log was tested. --lab 6b asks for one."
        if name == "6b" and "6c" in self.names:
            return (
                "The .proto file is that of lab 6c, but the server does not use its --data-dir, so"
                " no server has crashed. To simulate lab 6c all the same, add --lab 6c."
            )
        return f"This is not lab 6c, so no server has crashed: {self.lack}." if self.lack else ""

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

    lab: str  # one of the lab's `names`
    form: str  # one of its `forms`
    reads_config: bool = False
    asks_itself: bool = False  # A candidate gets its own vote by a call.
    seconds: float = 0.0  # that the run has taken
    deletes: bool | None = None  # CompareAndSet may delete a key; None before that run.
    first_term: int = 0  # in which a server has asked for votes
    loaded_files: tuple[str, ...] = ()  # of its folder; see judging/old_state.py
    has_old_entries: bool = False  # It has loaded files, and its log does not begin empty.
    timing: Timing = field(default_factory=Timing)  # from a run of its own
    wrong_index: str | None = None  # likewise; see `Numbering.mistake`
    obstacle: str = ""  # why a search would give a false verdict, and what to change

    @property
    def sizes(self) -> tuple[int, ...]:
        """Of its clusters. Addresses that are built in are those of three servers."""
        return SIZES if self.reads_config else (USUAL_SIZE,)

    def arguments(self, number: int, data: Path | None) -> list[str]:
        """Return those of the server with this id, and in lab 6c with this data directory."""
        words = self.form.format(id=number).split()
        return [*words, "--data-dir", str(data)] if data else words
