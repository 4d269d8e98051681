"""A fork server: a process that starts the labs' scripts without the time that imports take.

It has imported the packages that the labs use, and no file of the labs. For each script it forks a
child, which runs the script as `python3 script` does: with its own working directory, environment,
session, terminal, standard streams and `__main__`, and with the interpreter's normal end.

Only the start of the interpreter is missing, and the clearing of these packages at its end. A test
that needs them passes `interpreter=processes.PYTHON` to its Script; with LABS_EXEC=1 every script
has them.
"""

import atexit
import contextlib
import ctypes
import fcntl
import gc
import importlib
import json
import os
import signal
import socket
import sys
import termios
import time
import types
from collections.abc import Sequence

MODULES = (
    "grpc.aio",
    "grpc_tools.protoc",
    "google.protobuf.descriptor_pb2",
    "google.protobuf.internal.builder",
    "zmq.asyncio",
    "argparse",
    "concurrent.futures.process",
    "concurrent.futures.thread",
    "hashlib",
    "secrets",
    "sqlite3",
)
RECEIVE_BUFFER = 200_000  # bytes
PR_SET_PDEATHSIG = 1  # prctl(2)


def serve(connection: socket.socket, tests: int) -> tuple[list, list[int]] | None:
    """Fork a child for each request; return the request in the child, and None in the server."""
    while True:
        request, files, _, _ = socket.recv_fds(connection, RECEIVE_BUFFER, 3)
        if not request:
            return None
        if not (child := os.fork()):
            between = os.getpid()
            if script := os.fork():
                connection.send(b"%d" % script)
                os._exit(0)
            end_with(tests, between)
            return json.loads(request), files
        for fd in files:
            os.close(fd)
        os.waitpid(child, 0)
        connection.send(b"started")


def end_with(tests: int, between: int) -> None:
    """Have the system kill this process when the tests' process is killed.

    That becomes its parent as soon as the process in between has ended.
    """
    while os.getppid() == between:
        time.sleep(0.0002)
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != tests:  # killed already
        os._exit(1)


def prepare(
    files: Sequence[int],
    folder: str,
    environment: dict[str, str],
    terminal: bool,
    network: str | None,
) -> None:
    """Give this process what a new process inherits from its parent."""
    if network:
        with open(network) as namespace:
            ctypes.CDLL(None).setns(namespace.fileno(), 0)
    for number, fd in enumerate(files):
        os.dup2(fd, number)
    os.closerange(3, 1000)
    os.setsid()
    if terminal:
        fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        old = getattr(sys, name)
        buffering = 1 if name == "stderr" or os.isatty(number) else -1
        form = {"encoding": old.encoding, "errors": old.errors, "closefd": False}
        stream = open(number, "w" if number else "r", buffering, **form)  # noqa: SIM115
        setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)


def leave_alone(modules: dict[str, types.ModuleType]) -> None:
    """Hide modules from the interpreter's end, which would write to nearly all shared pages."""
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(modules))
    for name in modules.keys() - {"sys", "builtins"}:
        sys.modules.pop(name, None)


def main() -> None:
    os.environ["GRPC_VERBOSITY"] = "NONE"  # as rpc.py does; grpc reads it at its import
    for module in MODULES:
        with contextlib.suppress(ImportError):  # the scripts that need it report it
            importlib.import_module(module)
    atexit.register(leave_alone, dict(sys.modules))  # the first: it is called last
    gc.collect()
    gc.freeze()  # so that a child's collections copy no shared pages
    with socket.socket(fileno=int(sys.argv[1])) as connection:
        work = serve(connection, tests=int(sys.argv[2]))  # not getppid(): they may have ended
        if work is None:
            return
        (sys.argv, *surroundings), files = work
        connection.detach()
        prepare(files, *surroundings)
    path = sys.argv[0]
    sys.path[0] = os.path.dirname(os.path.realpath(path))
    if "PYTHONPATH" in os.environ:
        sys.path[1:1] = os.environ["PYTHONPATH"].split(os.pathsep)
        sys.modules.pop("sitecustomize", None)
        with contextlib.suppress(ImportError):
            importlib.import_module("sitecustomize")
    module = sys.modules["__main__"] = types.ModuleType("__main__")
    module.__file__ = path
    with open(path, "rb") as file:
        code = compile(file.read(), path, "exec", dont_inherit=True)
    exec(code, vars(module))


if __name__ == "__main__":
    main()
