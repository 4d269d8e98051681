"""Start the programs of a benchmark, watch them, and find those that are installed."""

import contextlib
import importlib.util
import re
import shutil
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest

from labtools.common.processes import Script
from labtools.common.waiting import Failure
from tests.benchmarks.measure import Missing
from tests.support import releases
from tests.support.processes import running

BARE = Path(__file__).parent / "bare.py"
BARE_GRPC = BARE.with_name("bare_grpc.py")
PEERS = Path(__file__).parent / "peers.py"
MEMORY = Path("/dev/shm")  # Linux's tmpfs


def program(name: str) -> Path:
    """Return the path of an installed program; raise Missing if it is not installed."""
    path = shutil.which(name) or shutil.which(name, path="/usr/sbin:/usr/local/sbin")
    if path is None:
        raise Missing(f"{name} is not installed")
    return Path(path)


def library(name: str) -> Path:
    """Return the script that runs a library; raise Missing if the library is not installed."""
    if importlib.util.find_spec(name) is None:
        raise Missing(f"{name} is not installed")
    return PEERS


def earlier_release(commit: str) -> Path:
    """Return a folder with a release; raise Missing if git's history does not have it."""
    try:
        return releases.unpacked(commit)
    except pytest.skip.Exception as reason:
        raise Missing(str(reason)) from None


def serving(stack: contextlib.ExitStack, *command) -> int:
    """Run a server for as long as the stack is open; return the port in its ready line."""
    return stack.enter_context(running(*command)).port()


@contextlib.contextmanager
def folder(parent: Path | None = None) -> Iterator[Path]:
    """Make a folder for the time of a with statement."""
    with tempfile.TemporaryDirectory(prefix="labs-bench-", dir=parent) as name:
        yield Path(name)


@contextlib.contextmanager
def watching(servers: Iterable[Script], trouble: str | None = None) -> Iterator[None]:
    """Raise Failure if a server has ended, or prints a match of `trouble`, during a measurement.

    Clients retry, so they can finish their work without an error although a server has failed.
    """
    lengths = {server: (len(server.out), len(server.err)) for server in servers}
    try:
        yield
    finally:
        # Also after a client's error, since the server's trouble is the better explanation.
        for server, (out_length, err_length) in lengths.items():
            if not server.running:
                raise Failure(ending_of(server))
            if trouble:
                reject(trouble, server.out[out_length:] + server.err[err_length:])


def reject(trouble: str, output: str) -> None:
    """Raise Failure if a line of a program's output has a match of `trouble`."""
    if line := re.search(rf"^.*({trouble}).*", output, re.MULTILINE):
        raise Failure(f"a process printed: {line[0]}")


def ending_of(process: Script) -> str:
    """Return how a process has ended. The reason comes first, since a table cuts off the rest."""
    status = process.wait()
    last_line = process.err.strip().rpartition("\n")[2]
    return f"a process ended with status {status}: {last_line}\n{process.transcript()}"


def duration(client: Path | str, *arguments, trouble: str | None = None, **options) -> float:
    """Run a client to its end; return the seconds that it prints."""
    with running(client, *arguments, **options) as process:
        try:
            return float(process.expect(r"in ([\d.]+) s")[1])
        finally:
            succeed(process, trouble)


def succeed(process: Script, trouble: str | None = None) -> None:
    """Wait for the end of a process; raise Failure if it fails, or prints a match of `trouble`."""
    if process.wait() != 0:
        raise Failure(ending_of(process))
    if trouble:
        reject(trouble, process.out + process.err)
