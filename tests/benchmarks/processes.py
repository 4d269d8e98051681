"""Start the programs of a benchmark, and find those that are installed."""

import contextlib
import importlib.util
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from labtools.common.processes import Script, running
from labtools.common.waiting import Failure
from tests.benchmarks.measure import Missing
from tests.support import releases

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


def duration(client: Path | str, *arguments, **options) -> float:
    """Run a client to its end; return the seconds that it prints."""
    with running(client, *arguments, **options) as process:
        seconds = float(process.expect(r"in ([\d.]+) s")[1])
        succeed(process)
        return seconds


def succeed(process: Script) -> None:
    """Wait for the end of a process; raise Failure unless its exit status is 0."""
    if process.wait() != 0:
        raise Failure(process.transcript())
