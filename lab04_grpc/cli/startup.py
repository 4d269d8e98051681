# Shared, so that each lab runs alone: edit lab05_chord/cli/startup.py, then run `make copies`.
"""The start of a script: what it requires, its standard files and its limits."""

from __future__ import annotations

import atexit
import contextlib
import gc
import io
import os
import sys
import time
from types import TracebackType

from .printing import complain, flush, script
from .stopping import catch_signals

if sys.platform != "win32":
    import resource

OLDEST_PYTHON = (3, 15)
PACKAGES = {"zmq": "pyzmq", "grpc": "grpcio", "grpc_tools": "grpcio-tools", "google": "protobuf"}
MAX_OPEN_FILES = 10_000  # one for each client
_usual_excepthook = sys.excepthook
_idle_at_import = time.monotonic() - time.process_time()


def check_requirements() -> None:
    """End with one line if Python is too old, and later if the import of a package fails."""
    if sys.version_info < OLDEST_PYTHON:
        oldest = ".".join(map(str, OLDEST_PYTHON))
        found = ".".join(map(str, sys.version_info[:2]))
        sys.exit(f"{script()}: needs Python {oldest} or later, not {found} ({sys.executable})")
    sys.excepthook = explain


def explain(
    kind: type[BaseException], error: BaseException, traceback: TracebackType | None
) -> None:
    """Say in one line that a package or a stub is missing or too old; leave the rest to Python."""
    module = error.name if isinstance(error, ModuleNotFoundError) else None
    package = PACKAGES.get((module or "").partition(".")[0])
    if package:
        complain(
            f"the Python package {package} is missing: `make venv` in the project's folder and "
            "`. .venv/bin/activate`, or in a virtual environment "
            "`python3 -m pip install pyzmq grpcio-tools`"  # grpcio and protobuf come with it
        )
    elif isinstance(error, ImportError) and str(error.path).endswith(".proto"):
        complain(str(error))
    else:
        _usual_excepthook(kind, error, traceback)


def start() -> None:
    """Prepare the standard files, and catch the stop signals."""
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:  # closed, as by `>&-`
            setattr(sys, name, open(os.devnull, mode))  # noqa: SIM115
    if isinstance(getattr(sys.stdout, "buffer", None), io.FileIO) and sys.stdout.fileno() == 1:
        # With PYTHONUNBUFFERED, print() would lose the rest of a write that Ctrl-Z interrupts.
        sys.stdout = open(1, "w", encoding=sys.stdout.encoding, closefd=False)  # noqa: SIM115
    configure(sys.stdin, "surrogateescape")
    configure(sys.stdout, "backslashreplace")
    configure(sys.stderr, "backslashreplace")
    atexit.register(flush)
    catch_signals()
    # What has been imported stays to the end. To search it for garbage then, and to free it, would
    # take a quarter of the time of a short gRPC script.
    gc.freeze()


def start_delay() -> float:
    """Return the seconds that this script has waited so far, as for a processor or the disk."""
    return max(0.0, time.monotonic() - time.process_time() - _idle_at_import)


def configure(file: object, errors: str) -> None:
    """Have a standard file flush each line, and use UTF-8 unless the user has chosen otherwise.

    Python's own choice is ASCII in the C locale, and an old code page for a pipe on Windows.
    """
    if isinstance(file, io.TextIOWrapper):
        is_narrow = file.encoding == "ascii" or sys.platform == "win32"
        encoding = "utf-8" if is_narrow and not os.getenv("PYTHONIOENCODING") else file.encoding
        with contextlib.suppress(io.UnsupportedOperation):  # the caller has begun to read it
            file.reconfigure(encoding=encoding, errors=errors, line_buffering=True)


def allow_open_files(count: int = MAX_OPEN_FILES) -> None:
    """Raise the limit of open files, one for each client, to `count` or to a lower hard limit."""
    if sys.platform != "win32":  # which has no such limit for sockets
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        if hard != resource.RLIM_INFINITY:
            count = min(count, hard)
        if soft != resource.RLIM_INFINITY and soft < count:
            resource.setrlimit(resource.RLIMIT_NOFILE, (count, hard))
