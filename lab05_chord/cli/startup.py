# Shared, so that each lab runs alone: edit lab05_chord/cli/startup.py, then run `make copies`.
"""The start and the end of a script: what it requires, and the signals that stop it."""

from __future__ import annotations

import contextlib
import gc
import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from types import TracebackType
from typing import NoReturn

from .output import complain

_PACKAGES = {"zmq": "pyzmq", "grpc": "grpcio", "grpc_tools": "grpcio-tools", "google": "protobuf"}
_STOP_TIMEOUT = 0.9  # s for the clean-up after Ctrl-C
_ECHO_TIME = 0.5  # s after the first signal in which further ones are the same request
_first_signal_time: float | None = None


def check_requirements() -> None:
    """End with one line if Python is too old, and later if the import of a package fails."""
    if sys.version_info < (3, 15):  # noqa: UP036
        found = ".".join(map(str, sys.version_info[:2]))
        sys.exit(complain(f"needs Python 3.15 or later, not {found} ({sys.executable})"))
    sys.excepthook = _explain


def _explain(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
    module = error.name if isinstance(error, ModuleNotFoundError) else None
    package = _PACKAGES.get(str(module).partition(".")[0])
    if package:
        complain(
            f"the Python package {package} is missing: `make venv` in the project's folder and "
            "`. .venv/bin/activate`, or in a virtual environment "
            "`python3 -m pip install pyzmq grpcio-tools`"  # grpcio and protobuf come with it
        )
    elif isinstance(error, ImportError) and str(error.path).endswith(".proto"):
        complain(str(error))
    else:
        sys.__excepthook__(kind, error, trace)


def run(main: Callable[[], int], interrupted: str = "") -> NoReturn:
    """Call main(), and exit with the status that it returns.

    A stop signal raises KeyboardInterrupt in it. That is the normal end of a server, with status 0.
    A script that has work to finish gives the line `interrupted`, and ends with status 130.
    """

    def interrupt() -> None:
        on_stop(lambda: None)  # A second Ctrl-C must not interrupt the clean-up.
        end_soon(130 if interrupted else 0)
        raise KeyboardInterrupt

    if sys.stdout:  # Without a buffer, as with `python -u`, Ctrl-Z could cut a long line short.
        encoding = sys.stdout.encoding
        sys.stdout = open(1, "w", 1, encoding, "backslashreplace", closefd=False)  # noqa: SIM115
    gc.freeze()  # The modules stay to the end, so the garbage collector need not visit them.
    try:
        on_stop(interrupt)
        os._exit(main())  # sys.exit() would wait for threads that compute, or wait for a peer.
    except KeyboardInterrupt:
        os._exit(complain(interrupted, 130) if interrupted else 0)


def on_stop(act: Callable[[], object]) -> None:
    """From now on, call `act` at Ctrl-C, `kill`, a closed terminal, and Ctrl-Break on Windows.

    One request may come as several signals: `timeout` signals its child and then its whole group,
    and a closed terminal sends SIGHUP twice. Those call `act` once.
    """

    def handle(number: int, frame: object) -> None:
        global _first_signal_time
        is_hangup = signal.Signals(number).name == "SIGHUP"
        if _first_signal_time is None:
            _first_signal_time = time.monotonic()
            act()
        elif not is_hangup and time.monotonic() > _first_signal_time + _ECHO_TIME:
            act()

    signal.signal(signal.SIGINT, handle)
    signal.signal(signal.SIGTERM, handle)
    if sys.platform == "win32":
        signal.signal(signal.SIGBREAK, handle)
    elif signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # as it is under nohup
        signal.signal(signal.SIGHUP, handle)


def end_soon(status: int) -> None:
    """End the process within a second, even if it waits for a disk, or for its output's reader."""
    with contextlib.suppress(RuntimeError):  # The system allows no further thread.
        threading.Timer(_STOP_TIMEOUT, os._exit, [status]).start()


def allow_open_files(count: int = 10_000) -> None:
    """Raise the limit of open files to `count`, if the system allows that; macOS gives only 256."""
    if sys.platform != "win32":  # which has no such limit for sockets
        import resource

        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(count, hard)), hard))
