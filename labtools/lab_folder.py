"""What the launcher and the simulation need of a student's lab folder: scripts, stubs and ports.

The grader's own code finds the scripts and makes the stubs, so both accept the same folders.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from labtools.common import watchdog
from labtools.datatypes.files import Unusable, work_files
from labtools.datatypes.jobs import Findings, Job
from labtools.grading.loader import known
from labtools.grading.runner import stubs
from labtools.grading.submissions import Found, find_lab
from labtools.harness.scene import Scene
from labtools.sandbox.plain import Sandbox

_AS_IN_A_CHECK = "PYTHONPATH", "PYTHONUNBUFFERED", "PYTHONUTF8"
_STUB = re.compile(r"(.+)_pb2(?:_grpc)?\.py")


class NotRunnable(Exception):
    """The folder's programs cannot be started; the text says why."""


class _OwnPython(Sandbox):
    """Runs programs as a check does, but with the user's packages and variables."""

    def __init__(self, job: Job) -> None:
        super().__init__(job)
        # gRPC would send the calls to 127.0.0.1 through a proxy too.
        of_user = {
            name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")
        }
        self.environment = of_user | {name: self.environment[name] for name in _AS_IN_A_CHECK}

    def command(self, cwd: Path) -> list[str]:
        return [sys.executable]

    def _spawn(self, words: list[str], cwd: Path) -> subprocess.Popen[bytes]:
        process = super()._spawn(words, cwd)
        watchdog.watch(process.pid)
        return process


def find(folder: Path, lab: int, *roles: str) -> Found:
    """Return the lab in a folder, which must have a script for each of these roles."""
    try:
        found = find_lab(folder, lab)
    except Unusable as error:
        raise NotRunnable(str(error)) from None
    for role in roles:
        if role not in found.scripts:
            raise NotRunnable(f"{folder} has no {known.get(lab).scripts[role]}")
    return found


def scene_of(folder: Path, scripts: dict[str, str], spare: Path) -> Scene:
    """Return a scene with a new copy of the folder below `spare`."""
    home = tempfile.mkdtemp(dir=spare)
    site = os.getenv("PYTHONPATH", "")
    job = Job("", "launch", str(folder), scripts, site=site, home=home)
    return Scene(_OwnPython(job), job)


def compile_protos(folder: Path, scripts: dict[str, str] | None = None) -> list[str]:
    """Write the imported stubs that are missing or differ from new ones; return their .protos.

    Args:
        scripts: by role, relative to the folder. Each gets the stubs beside it.
    """
    findings = Findings()
    written = set()
    with tempfile.TemporaryDirectory() as spare:
        scene = scene_of(folder, scripts or {}, Path(spare))
        stubs.compile_protos(scene, findings)
        for stub, stem in _imported_stubs(scene.folder).items():
            target = folder / stub.relative_to(scene.folder)
            # The full solutions add a last line to their stubs.
            if not target.is_file() or not target.read_bytes().startswith(stub.read_bytes()):
                shutil.copyfile(stub, target)
                written.add(f"{stem}.proto")
        for proto in scene.folder.rglob("*.proto"):
            is_refused = f"{proto.name}:" in findings.protos["complaint"]
            if is_refused and f"{proto.stem}_pb2".encode() in code_of(scene.folder):
                complaint = findings.protos["complaint"].replace(f"{scene.folder}{os.sep}", "")
                raise NotRunnable(f"protoc cannot compile {proto.name}:\n{complaint.strip()}")
    return sorted(written)


def code_of(folder: Path) -> bytes:
    """Return all that the student has written in Python."""
    paths = (path for path in work_files(folder) if not _STUB.fullmatch(path.name))
    return b"\n".join(path.read_bytes() for path in paths if path.suffix == ".py")


def configuration(found: Found) -> Path | None:
    """Return the config.conf that is closest to the server, in whatever case it is written."""
    usual = (found.folder / found.scripts["server"]).with_name("config.conf")
    paths = [path for path in work_files(found.folder) if path.name.lower() == usual.name]
    return min(paths, key=lambda path: (path.parent != usual.parent, path != usual), default=None)


def server_ports(config: Path) -> dict[int, int]:
    """Return each server's port by its id, from a config.conf."""
    rows = _rows(config)
    try:
        ports = {int(number): int(port) for number, _, port in rows}
    except ValueError:
        ports = {}
    if not ports or len(ports) < len(rows) or not all(0 < port < 65536 for port in ports.values()):
        raise NotRunnable(f"{config} must have a line such as `0 127.0.0.1 50000` for each server")
    return ports


def server_hosts(config: Path) -> dict[int, str]:
    """Return each server's host by its id, from a config.conf that `server_ports` accepts."""
    return {int(number): host.strip("[]") for number, host, _ in _rows(config)}


def _rows(config: Path) -> list[list[str]]:
    data = config.read_bytes()
    lines = data.decode(json.detect_encoding(data), "replace").splitlines()
    rows = [line.partition("#")[0].split() for line in lines]
    return [words for words in rows if words]


def _imported_stubs(folder: Path) -> dict[Path, str]:
    """Return the stubs that a script or another .proto names, each with its .proto's stem.

    A script that compiles the .proto itself needs none.
    """
    code = code_of(folder) + b"".join(path.read_bytes() for path in folder.rglob("*.proto"))
    stems = {}
    for path in work_files(folder):
        if match := _STUB.fullmatch(path.name):
            stem = match[1]
            if re.search(rb'\b%b(_pb2|\.proto";)' % re.escape(stem.encode()), code):
                stems[path] = stem
    return stems
