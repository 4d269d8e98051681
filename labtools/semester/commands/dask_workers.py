"""Grade submissions on the workers of a Dask cluster, one task for each.

A task carries the submission as an archive, so the workers need no common disk. When a worker dies,
another repeats its task; after RETRIES repetitions the submission is reported as unjudged.
"""

import atexit
import contextlib
import functools
import logging
import math
import queue
import socket
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path

from distributed import Client, Future, Security

from labtools.datatypes.results import LabResult
from labtools.grading.commands.cli import LATE, installed
from labtools.grading.engine.grade import Grader, Method, unjudged
from labtools.grading.engine.options import Options
from labtools.grading.loader import known
from labtools.grading.runner.machine import Machine
from labtools.grading.submissions import Unusable, pack
from labtools.semester.commands.safety import require_sandbox
from labtools.semester.storage.basis import edition

RETRIES = 3
_Bundle = tuple[tuple[str, str], ...]  # the names and texts of the files of a teacher's lab
_starting = threading.Lock()


def over_a_cluster(
    work: dict[str, tuple[Path, Options]],
    scheduler: str,
    seconds: float | None,
    method: Method = Grader.grade,
    no_sandbox: bool = False,
) -> Iterator[tuple[str, list[LabResult]]]:
    """Grade submissions on the cluster's workers; yield the results as they come."""
    deadline = time.monotonic() + (seconds or math.inf)
    warn = functools.cache(functools.partial(print, file=sys.stderr))  # each line once
    with connect(scheduler) as client:
        tasks = {}
        for name, (path, options) in work.items():
            try:
                # As one opaque call, and with a key that no other run has.
                arguments = pack(path), options, edition(), _own_labs(options), method, no_sandbox
                call = functools.partial(task, *arguments)
                tasks[client.submit(call, retries=RETRIES, key=f"grade-{uuid.uuid4()}")] = name
            except OSError as error:
                yield name, unjudged(options, f"the submission cannot be read: {error}")
        for done in finishing(client, list(tasks), deadline):
            name = tasks.pop(done)
            try:
                results, warning = done.result()
            except Exception as error:  # whatever the worker has raised
                warning = f"no worker could grade it: {error}"
                results = unjudged(work[name][1], warning)
            if warning:
                warn(warning)
            yield name, results
        for name in tasks.values():
            yield name, unjudged(work[name][1], LATE)


def connect(scheduler: str) -> Client:
    logging.getLogger("distributed").setLevel(logging.CRITICAL)  # each task reports its own failure
    logging.getLogger("distributed.client").setLevel(logging.CRITICAL)
    try:
        # Without this check, Dask fails with a traceback after 40 s.
        if scheduler.startswith("tls://") and not Security().tls_ca_file:
            raise ValueError(
                "this shell has no key: set the DASK_ variables of docs/teachers/dask.md"
            )
        return Client(scheduler, timeout=20, set_as_default=False)
    except (OSError, ValueError, TypeError, RuntimeError) as error:
        raise Unusable(f"cannot use the scheduler {scheduler}: {error}") from error


def finishing(client: Client, tasks: list[Future], deadline: float) -> Iterator[Future]:
    """Yield the tasks as they end, until the deadline; say so whenever there is no worker."""
    ended: queue.SimpleQueue[Future] = queue.SimpleQueue()
    for future in tasks:
        future.add_done_callback(ended.put)
    left, had_workers = len(tasks), True
    while left and time.monotonic() < deadline:
        has_workers = True  # without a scheduler, the tasks fail by themselves
        with contextlib.suppress(OSError):
            has_workers = client.status != "running" or bool(client.nthreads())
        if had_workers and not has_workers:
            how = "docs/teachers/dask.md shows how to start one"
            print(f"waiting: the scheduler has no worker; {how}", file=sys.stderr)
        had_workers = has_workers
        with contextlib.suppress(queue.Empty):
            yield ended.get(timeout=1)
            left -= 1


def _own_labs(options: Options) -> list[_Bundle]:
    return [tuple(files.items()) for lab in options.labs if (files := known.get(lab).bundle())]


@functools.cache
def _unpacked(bundle: _Bundle) -> Path:
    """Return a folder of the worker that has a teacher's lab."""
    folder = Path(_machine().enter_context(tempfile.TemporaryDirectory(prefix="lab-")))
    for name, text in bundle:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text.encode("utf-8", "surrogateescape"))
    return folder


@functools.cache
def _site(*packages: str) -> str:
    """Return a folder of the worker that has these packages, if there are any."""
    return _machine().enter_context(installed(list(packages))) if packages else ""


@functools.cache
def _machine() -> Machine:
    """Return the worker's machine: all its tasks share one budget."""
    machine = Machine()
    atexit.register(machine.close)
    return machine


def task(
    packed: tuple[str, bytes],
    options: Options,
    wanted: str,
    own_labs: Sequence[_Bundle] = (),
    method: Method = Grader.grade,
    no_sandbox: bool = False,
) -> tuple[list[LabResult], str]:
    """Grade a submission on a worker; return its results, and what the worker's sandbox lacks."""
    worker = f"the worker on {socket.gethostname()}"
    if edition() != wanted:
        raise Unusable(f"{worker} has version {edition()} of the grader, not {wanted}")
    with _starting:
        machine = _machine()
        if not no_sandbox:
            require_sandbox(machine, worker)
        labs = [known.load(_unpacked(bundle)) for bundle in own_labs]
        options.site = _site(*(package for lab in labs for package in lab.packages))
    with tempfile.TemporaryDirectory(prefix="task-") as folder:
        archive = Path(folder, packed[0])
        archive.write_bytes(packed[1])
        results = method(Grader(machine, options), archive)
    if warning := machine.warning and f"{worker}: {machine.warning}":
        results[0].notes.append(warning)
    return results, warning
