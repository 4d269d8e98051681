"""The sitecustomize of each program under test: it offers the labs' packages, and no others.

So a mark does not depend on what else is installed beside the grader.
"""

import os
import signal
import socket
import sys
import threading
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType


class LabPackages:
    """Finds each offered package as if its folder were the last of sys.path."""

    def __init__(self, offers: str) -> None:
        self.folders = dict(line.split("=", 1) for line in offers.splitlines())

    def find_spec(
        self, name: str, path: object = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if name == "grpc":
            show_errors_of_handlers()
        if name == "multiprocessing.synchronize" and sys.platform == "linux":
            mark_semaphores()
        if name not in self.folders:
            return None
        spec = PathFinder.find_spec(name, [*sys.path, self.folders[name]])
        if spec and spec.submodule_search_locations:
            # `google` is a namespace package, which would follow each change of sys.path.
            spec.submodule_search_locations = list(spec.submodule_search_locations)
        return spec

    def find_distributions(self, context: object) -> object:
        """Let importlib.metadata tell the versions of the packages."""
        from importlib.metadata import DistributionFinder

        folders = sorted(set(self.folders.values()))
        name = getattr(context, "name", None)
        return PathFinder.find_distributions(DistributionFinder.Context(name=name, path=folders))


def show_errors_of_handlers() -> None:
    """Print the traceback of an RPC handler, which gRPC drops unless a program sets up logging."""
    import logging

    handler = logging.StreamHandler()
    handler.addFilter(lambda record: bool(record.exc_info) and not logging.root.handlers)
    handler.setFormatter(logging.Formatter("%(message).0s"))  # the traceback alone
    logging.getLogger("grpc").handlers = [handler]


def mark_semaphores() -> None:
    """Name semaphores after their check, so that helpers.py can remove those that are left."""
    settings = vars(sys.modules["multiprocessing"].current_process())["_config"]
    settings["semprefix"] = os.environ.get("LABS_SEMAPHORES", settings["semprefix"])


def keep_tracebacks_whole() -> None:
    """Keep log records and other tracebacks from interleaving with a thread's traceback.

    Python prints a traceback piece by piece, just when threads that waited for this one fail too.
    """
    print_traceback = threading.excepthook
    printing = threading.Lock()

    def print_alone(exception: threading.ExceptHookArgs) -> None:
        handlers = []
        if logging := sys.modules.get("logging"):
            handlers = [*logging.getLogger("grpc").handlers, *logging.root.handlers]
        with printing:
            for handler in handlers:
                handler.acquire()
            try:
                print_traceback(exception)
            finally:
                for handler in handlers:
                    handler.release()

    threading.excepthook = print_alone


def forget_installed_packages() -> None:
    """Cut sys.path after the standard library."""
    for index, folder in enumerate(sys.path):
        if folder.endswith(("site-packages", "dist-packages")):
            del sys.path[index:]


def skip_syncs() -> None:
    """Let no sync wait for the grader's disk. What a program has written survives a kill anyway."""
    from typing import IO, Any

    def sync(fd: int | IO[bytes]) -> None:
        # A closed file is still an error.
        os.fstat(fd if isinstance(fd, int) else fd.fileno())

    vars(os).update({name: sync for name in ("fsync", "fdatasync") if hasattr(os, name)})
    try:
        import sqlite3
    except ImportError:  # Python can be built without it.
        return

    def keep_syncs_off(action: int, name: str | None, value: str | None, *_: object) -> int:
        is_switch = action == sqlite3.SQLITE_PRAGMA and str(name).lower() == "synchronous" and value
        return sqlite3.SQLITE_IGNORE if is_switch else sqlite3.SQLITE_OK

    def connect(*arguments: Any, **options: Any) -> sqlite3.Connection:
        database: sqlite3.Connection = sqlite3.dbapi2.connect(*arguments, **options)
        autocommit = database.autocommit
        database.autocommit = True  # SQLite refuses the switch inside a transaction.
        try:
            sqlite3.Connection.execute(database, "PRAGMA synchronous = OFF")
        except sqlite3.Error:  # as for a damaged file, which the program's own statements will find
            pass
        finally:
            database.autocommit = autocommit
        database.set_authorizer(keep_syncs_off)
        return database

    vars(sqlite3).update(connect=connect)


def listen_for_ctrl_c() -> None:
    """Take a file as Ctrl-C, since Windows cannot send that to a single program."""
    import _thread
    import time

    def listen(path: str) -> None:
        while not os.path.exists(path):
            time.sleep(0.1)
        signal.raise_signal(signal.SIGINT)

    # Not through `threading`: a program may count or join all the threads that it knows of.
    _thread.start_new_thread(listen, (f"{os.environ['HOME']}/ctrl-c-{os.getpid()}",))


def log_stacks_on_request(log: str, lane: str) -> None:
    """Log the stacks at SIGURG, which programs ignore by default.

    This starts no thread, since that could be counted among the program's own.
    """
    pause = signal.pause
    requests = []

    def log_stacks(number: int, frame: object) -> None:
        requests.append(number)
        try:  # noqa: SIM105  # To import contextlib would slow every start down.
            import_module("_labs_stacks").write(log, lane)
        except Exception:  # It would be raised in the student's code.
            pass

    def keep_pausing() -> None:
        requests.clear()
        pause()
        if requests:
            keep_pausing()

    try:
        signal.signal(signal.SIGURG, log_stacks)
    except ValueError:  # This is a further interpreter, as of InterpreterPoolExecutor.
        return
    signal.pause = keep_pausing  # Python resumes other waits after a signal by itself.


if __name__ == "sitecustomize":
    # A program may bind its machine's name, and the checks reach it on the loopback only.
    socket.gethostname = lambda: "localhost"
    keep_tracebacks_whole()
    if "LABS_NO_SYNC" in os.environ:
        skip_syncs()
    if "LABS_PACKAGES" in os.environ:  # `labs ring` leaves programs the user's own packages.
        forget_installed_packages()
        sys.meta_path.insert(0, LabPackages(os.environ["LABS_PACKAGES"]))
        lane = os.environ.get("LABS_LANE", "")
        if sys.platform == "win32":
            listen_for_ctrl_c()
        elif log := os.environ.get("LABS_STACKS"):
            log_stacks_on_request(log, lane)
        if log := os.environ.get("LABS_TRACER"):
            import_module("_labs_tracer").install(log, os.environ["HOME"], lane)
    else:
        show_errors_of_handlers()
