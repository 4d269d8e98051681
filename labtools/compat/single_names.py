"""Names that only programs written against an earlier release still use."""

import functools
import importlib
import re
import shutil
import socket
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import TypeVar

from labtools.catalog import REPLICATION, LabId, label, parse_lab
from labtools.compat.raft.store import NoSuccessor
from labtools.grading.checks.lab05.programs import NODE, REGISTRY
from labtools.grading.checks.signs import CLIENT_NAMES, SERVER_NAMES
from labtools.grading.common.files import IGNORED, digest
from labtools.grading.common.jobs import Job
from labtools.grading.common.results import VERSION, LabResult, Test
from labtools.grading.engine.grade import Options
from labtools.grading.harness.scene import Scene
from labtools.grading.loader import known
from labtools.grading.loader.languages import OPEN_GAP
from labtools.grading.submissions import Roster, tables
from labtools.grading.submissions.naming import Names
from labtools.grading.submissions.overrides import (
    OPTIONAL,
    REQUIRED,
    Override,
    Overrides,
    apply_row,
    key_of,
)
from labtools.grading.term.basis import basis, hashed
from labtools.grading.term.migration import Earlier
from labtools.launcher.lab_folder import NotRunnable

_T = TypeVar("_T")

TERM = re.compile(r"term[a-z_]*[ :=]*(\d+)", re.I)
ELECTION = re.compile(r"vote|am (a|the) leader", re.I)
FORMULA = re.compile(r"\s*[-+=@]")
NOT_COPIED = shutil.ignore_patterns(*IGNORED)
UNTOUCHED = OPEN_GAP[".py"].format(1)
FIRST_WITH_PROTO = 4  # lab
LONGEST_CALL = 120.0  # s
CLIENT, SERVER = {"client": CLIENT_NAMES}, {"server": SERVER_NAMES}
NEEDED = {5: ("registry", "node")}  # the programs that a lab's folder needs, if not a server
RAFT = {6, REPLICATION}
FORMS = {
    "registry": [form.replace("{0}", "{port}") for form in REGISTRY.forms],
    "node": [form.replace("{0}", "{registry}") for form in NODE.forms],
}


def parse_labs(text: str) -> list[int]:
    """Return the labs of a list such as "1,3,6b", in order."""
    return sorted({parse_lab(word) for word in text.split(",")})


def module_name(lab: int) -> str:
    """Return the name of the package that has a lab's gate and tests."""
    return f"labtools.grading.checks.lab0{label(lab)}"


def checks_of(job: Job) -> ModuleType:
    """Import the package that has a job's test."""
    return importlib.import_module(module_name(int(job.lab)))


def new_port(scene: Scene, kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
    """Return a port that is neither an example's nor one that the test has used."""
    return scene.new_port(kind)


def forms(scene: Scene, role: str) -> list[str]:
    """Return the common command lines of lab 5's registry or node."""
    return list(FORMS[role])


def five_if_needed(test: Callable[[Scene, int], None]) -> Callable[[Scene], None]:
    """Run a test of lab 6b with three servers, or with five if two of three elect no leader."""

    @functools.wraps(test)
    def run(scene: Scene) -> None:
        try:
            test(scene, 3)
        except NoSuccessor:
            for program in scene.programs:
                program.stop()
            test(scene, 5)

    return run


def fingerprint(path: Path, options: Options, packages: list[str]) -> str:
    """Return a hash of all that a submission's results depend on."""
    return hashed(digest(path), [basis(lab, options, packages) for lab in options.labs])


def note_changes(results: list[LabResult], earlier: Earlier) -> None:
    """Tell the teacher where an older grader's mark, which may be released, differs."""
    for new, old in zip(results, earlier.results, strict=True):
        if old.version < VERSION and old.judged and new.score != old.score:
            new.notes.append(f"version {old.version} of the grader gave {old.score:g} points")


def script(folder: Path, name: str) -> Path:
    """Return the folder's script of this name, in whatever case it is written."""
    if not folder.is_dir():
        raise NotRunnable(f"there is no folder {folder}")
    alike = [path for path in folder.iterdir() if path.name.lower() == name.lower()]
    if not alike:
        raise NotRunnable(f"{folder} has no {name}")
    return min(alike, key=lambda path: (path.name != name, path)).absolute()


def has_test(lab: LabId, name: str) -> bool:
    """Tell whether a lab has such a test."""
    return any(each.id == lab and name in each.checks for each in known.every())


def read_overrides(path: Path | None, roster: Roster, rubric: list[Test]) -> Overrides:
    """Return the overrides in a CSV file; raise Unusable for a row that cannot be applied."""
    overrides = Overrides(path)
    names = Names(roster)
    for place, row in tables.read_table(path, REQUIRED, OPTIONAL) if path else ():
        with tables.located(place):
            name, lab = key_of(row, names)
            override = overrides.labs.setdefault((name, lab), Override())
            apply_row(row, override, lab, [test for test in rubric if test.lab == lab])
    return overrides


def with_causes(scene: Scene, seen: str) -> str:
    """Add the programs' tracebacks to what a check has seen, each once."""
    return scene.with_exceptions(seen)
