"""The judge: runs one try of one test in a sandbox."""

import importlib
import itertools
import os
import re
import shutil
import sys
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from types import ModuleType

from labtools.grading import checks, sandbox, stray_imports
from labtools.grading.checks.launching import sources
from labtools.grading.delays import Delays
from labtools.grading.jobs import PROBE, Findings, Job, Outcome
from labtools.grading.results import GATE, LOST
from labtools.grading.sandbox.plain import Sandbox
from labtools.grading.scene import GRADER, Scene
from labtools.grading.verdicts import Failed, Unobservable, Unsafe

FIRST_WITH_PROTO = 4  # lab
SANDBOXES: dict[str, type[Sandbox]] = {sandbox.NONE: Sandbox}
if sys.platform == "linux":
    from labtools.grading.sandbox.jail import OtherUser
    from labtools.grading.sandbox.namespaces import Namespaces

    SANDBOXES |= {sandbox.NAMESPACES: Namespaces, sandbox.JAIL: OtherUser, sandbox.USER: OtherUser}


def checks_of(job: Job) -> ModuleType:
    """Import the module that has a job's test."""
    return importlib.import_module(checks.module_name(job.lab))


def judge(job: Job) -> Outcome:
    """Run a job; a fault of the grader or of its machine leaves it unjudged."""
    try:
        box = SANDBOXES[job.isolation](job)
        if job.test == PROBE:
            return probe(box)
        with Scene(box, job) as scene:
            return observe(scene, job)
    except Exception as error:
        seen = f"a fault of the grader or of its machine: {error!r}"
        return Outcome("unjudged", seen=seen, error=traceback.format_exc())


def probe(box: Sandbox) -> Outcome:
    """See whether Python starts in a sandbox."""
    box.seal()
    out, err = box.start(["-c", "import sitecustomize; print('up')"], box.home).communicate()
    return Outcome(
        "passed" if out.strip() == b"up" else "failed", seen=err.decode(errors="replace")
    )


def observe(scene: Scene, job: Job) -> Outcome:
    """Run a test; return its verdict with all that a report needs."""
    test = getattr(checks_of(job), job.test)
    for remark in stray_imports.remove(sources(scene.folder)):
        scene.remark(remark)
    if job.lab >= FIRST_WITH_PROTO:
        compile_protos(scene, job.findings)
    scene.sandbox.seal()
    begun, delays = time.monotonic(), Delays()
    outcome = verdict(scene, test)
    outcome.seconds = round(time.monotonic() - begun, 1)
    outcome.tried = [without_folders(scene, step) for step in scene.tried]
    outcome.remarks = scene.remarks
    if scene.sandbox.overrun and outcome.status != "unsafe":
        outcome.status, outcome.certain = "failed", True
        outcome.expected = "programs that keep within the limits"
        outcome.seen = f"they took {scene.sandbox.overrun} and were ended\n{outcome.seen}"
    if outcome.status in LOST:
        outcome.delayed = delays.matter([p.pid for p in scene.programs if p.running])
        outcome.trace = scene.trace.events()
        seen = with_causes(scene, outcome.seen)
        if "_pb2" in seen and (complaint := job.findings.protos.get("complaint")):
            seen += f"\nprotoc says: {complaint.strip()}"
        outcome.seen = without_folders(scene, seen)
        for event in outcome.trace:
            event.text = without_folders(scene, event.text)
    if job.test == GATE:
        outcome.findings = job.findings
        outcome.findings.learned = scene.learned
    return outcome


def verdict(scene: Scene, test: Callable[[Scene], None]) -> Outcome:
    try:
        test(scene)
    except Unobservable as why:
        return Outcome("unjudged", seen=f"cannot be observed: {why}", certain=True)
    except Failed as failure:
        if sys.platform == "win32" and any(p.interrupted and p.running for p in scene.programs):
            why = "on Windows, Ctrl-C does not interrupt a call that waits without a timeout"
            return Outcome("unjudged", seen=f"cannot be observed: {why}", certain=True)
        for program in scene.programs:
            program.out_stream.catch_up()
        scene.trace.add("failure", failure.lane or GRADER, failure.expected)
        if isinstance(failure, Unsafe):
            return Outcome("unsafe", failure.expected, failure.seen, certain=True)
        return Outcome("failed", failure.expected, failure.seen, certain=failure.certain)
    except OSError:
        if not scene.sandbox.overrun:  # after that, no program can be started
            raise
    return Outcome("passed")


def without_folders(scene: Scene, text: str) -> str:
    """Shorten the paths in the copies of any test, also the gate, to what the student knows."""
    homes, sep = re.escape(str(scene.sandbox.home.parent)), re.escape(os.sep)
    return re.sub(rf"{homes}{sep}\w+{sep}\w+{sep}", "", text)


def with_causes(scene: Scene, seen: str) -> str:
    """Add the programs' tracebacks to what a check has seen, each once."""
    for program in scene.programs:
        lines = program.out_stream.traceback
        if lines and not program.stopped and not all(line[:100] in seen for line in lines[-2:]):
            shown = "".join(f"\n    {line[:200]}" for line in lines[-12:])
            seen += f"\n{program.title} had an exception:{shown}"
    return seen.strip("\n")


def compile_protos(scene: Scene, findings: Findings) -> None:
    """Give the copy fresh stubs, and the scene its services. Only the gate runs the compiler."""
    from labtools.grading.checks import protos  # labs 1 to 3 need no gRPC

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
