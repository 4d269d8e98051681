"""Run the simulation of a Raft lab in a sandbox, as a program: simulation/commands/for_grader.py

The student's code runs inside that program, so nothing that it prints is trusted.
"""

import contextlib
import importlib.util
import json
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import IO

import msgspec

from labtools.catalog import PACKAGE, label
from labtools.datatypes.jobs import Job
from labtools.datatypes.simulations import Simulation
from labtools.grading.loader.known import BUNDLED
from labtools.sandbox.plain import Sandbox, family, processor_time_of

_PROGRAM = "labtools.simulation.commands.for_grader"
# The folders of labtools that it imports from. None has a solution.
_FOLDERS = (
    *("checks", "common", "datatypes", "diagrams", "grading", "harness", "records", "rules"),
    *("sandbox", "simulation", "slicing", "watching"),
)
_PACKAGES = "greenlet", "msgspec", "psutil"  # that it needs beside those of the labs
_PROCESSOR_TIME = 240.0  # s; load does not use this up, as it would a timeout
_POLL = 0.5  # s
_KEPT_OUTPUT = 50_000  # bytes at the end of each stream
_SEED_OR_FAULTS = re.compile(r"(\w[\w.,-]*)?", re.ASCII)  # Users paste these into a shell.


def search(box: Sandbox, job: Job) -> Simulation:
    """Return what the job's runs find in the sandbox's copy of the lab."""
    tools = box.home / "tools"
    _install(tools)
    box.seal()
    arguments = [str(box.folder), label(job.lab), job.scripts["server"], str(job.runs)]
    process = box.start(["-m", _PROGRAM, *arguments, *job.ignored], tools)
    assert process.stdout and process.stderr
    with process, ThreadPoolExecutor(2) as readers:
        printed = readers.submit(_tail, process.stdout)
        errors = readers.submit(_tail, process.stderr)
        has_ended = _ends_in_time(process)
        box.kill(process.pid)  # Its worker may be left, and would keep a stream open.
    if box.overrun:
        return Simulation(obstacle=f"it takes {box.overrun}")
    if not has_ended:
        return Simulation(obstacle=f"it takes more than {_PROCESSOR_TIME:g} s of processor time")
    simulation = _parse(printed.result(), job.runs)
    if not simulation:
        last_error = errors.result().strip().rpartition("\n")[2]
        cause = last_error or f"exit status {process.returncode}"
        simulation = Simulation(obstacle=f"the search has crashed: {cause}", is_final=False)
    return replace(simulation, obstacle=_without_folder(simulation.obstacle, box.folder))


def _install(tools: Path) -> None:
    """Copy the simulation into the sandbox, which hides this project and most packages."""
    sources = list(PACKAGE.glob("*.py"))
    for folder in _FOLDERS:
        sources += (PACKAGE / folder).rglob("*.py")
    for source in sources:
        if not source.is_relative_to(PACKAGE / BUNDLED):
            copy = tools / source.relative_to(PACKAGE.parent)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, copy)
    for name in _PACKAGES:
        spec = importlib.util.find_spec(name)
        if not spec or not spec.origin:
            raise ModuleNotFoundError(f"--simulate needs the package {name}")
        package = Path(spec.origin).parent
        libraries = package.with_suffix(".libs")  # Some wheels bring their own.
        for installed in filter(Path.is_dir, (package, libraries)):
            shutil.copytree(installed, tools / installed.name, copy_function=shutil.copyfile)


def _tail(stream: IO[bytes]) -> str:
    """Read a stream of any length, and return its end."""
    kept = b""
    while data := stream.read(_KEPT_OUTPUT):
        kept = (kept + data)[-_KEPT_OUTPUT:]
    return kept.decode(errors="replace")


def _ends_in_time(process: subprocess.Popen[bytes]) -> bool:
    while _processor_time(process.pid) < _PROCESSOR_TIME:
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(_POLL)
            return True
    return False


def _processor_time(pid: int) -> float:
    """Return the seconds that a process and its descendants have computed."""
    return sum(processor_time_of(process.pid) for process in family(pid))


def _parse(printed: str, most_runs: int) -> Simulation | None:
    """Return the result in the program's output, unless a report could not safely show it."""
    try:
        simulation = msgspec.convert(json.loads(printed), Simulation)
    except ValueError:
        return None
    are_options = all(map(_SEED_OR_FAULTS.fullmatch, (simulation.seed, simulation.faults)))
    return simulation if are_options and 0 <= simulation.runs <= most_runs else None


def _without_folder(text: str, copy: Path) -> str:
    """Take out the path of the sandbox's copy, which is another one each time."""
    return text.replace(f"{copy}{os.sep}", "").replace(str(copy), "the lab's folder")
