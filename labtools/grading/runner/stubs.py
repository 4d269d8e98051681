"""Generate the Python files of a submission's .proto files."""

import itertools
import os
import shutil
from pathlib import Path

from labtools.datatypes.jobs import Findings
from labtools.harness import protos
from labtools.harness.scene import Scene


def compile_protos(scene: Scene, findings: Findings) -> None:
    """Give the copy fresh stubs, and the scene its services. Only the gate runs the compiler."""
    if not findings.protos:
        findings.protos = protos.compile_all(scene.folder)
        for path in filter(os.path.isfile, scene.folder.rglob("*_pb2*.py")):
            name = str(path.relative_to(scene.folder))
            findings.stubs[name] = path.read_bytes().decode("latin-1")
    for name, source in findings.stubs.items():
        (scene.folder / name).write_bytes(source.encode("latin-1"))
    # An IDE finds the stubs in any folder of the project; Python does beside the script.
    for name, script in itertools.product(findings.stubs, scene.scripts.values()):
        beside = (scene.folder / script).with_name(Path(name).name)
        if not beside.exists():
            shutil.copyfile(scene.folder / name, beside)
    scene.services = protos.Services(findings.protos)
