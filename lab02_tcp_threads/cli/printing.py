# Shared, so that each lab runs alone: edit lab05_chord/cli/printing.py, then run `make copies`.
"""stdout and stderr.

A client's output is its result, so show() waits for the reader. A server has to serve even if its
output is not read, as behind `| less` or a dead ssh connection, so say() does not.
"""

from __future__ import annotations

import contextlib
import errno
import os
import queue
import sys
import threading
from collections.abc import Iterator
from concurrent import futures
from typing import TextIO

PATIENCE = 0.1  # s: the timeout of a server's wait for a line to be written
LAST_PATIENCE = 0.3  # s: a further timeout, if the process may end next
MAX_UNWRITTEN = 1000  # lines; further ones are dropped


class Writer:
    """Writes to a file in a thread of its own, so that the caller can stop waiting."""

    def __init__(self, file: TextIO):
        self.file = file
        self.unwritten: queue.SimpleQueue[tuple[str, futures.Future[None]]] = queue.SimpleQueue()
        self.late: futures.Future[None] | None = None  # the last text that was not waited for
        threading.Thread(target=self.run, daemon=True).start()

    def write(self, text: str) -> None:
        """Write a text, or leave it in the queue while the reader is behind."""
        if self.unwritten.qsize() >= MAX_UNWRITTEN:
            return
        is_behind = self.late and not self.late.done()
        written: futures.Future[None] = futures.Future()
        self.unwritten.put((text, written))
        try:
            written.result(0 if is_behind else PATIENCE)
        except futures.TimeoutError:
            self.late = written

    def run(self) -> None:
        # Unbuffered: at its exit Python would wait for the buffer of a file that is not read.
        with open(self.file.fileno(), "wb", buffering=0, closefd=False) as raw:
            while True:
                text, written = self.unwritten.get()
                data = text.replace("\n", os.linesep).encode(self.file.encoding, "backslashreplace")
                try:
                    while data:
                        count = raw.write(data)  # None: the file is non-blocking, and full
                        data = data[count:] if count else b""
                    written.set_result(None)
                except OSError as error:
                    written.set_exception(error)


_writers: dict[TextIO, Writer] = {}
_lock = threading.Lock()


def write(text: str, stream: str) -> None:
    """Write to "stdout" or "stderr" without waiting for a slow reader; may raise OSError."""
    file = getattr(sys, stream)
    if is_redirected(file):
        print(text, end="", file=file, flush=True)
        return
    with _lock:
        if file not in _writers:
            _writers[file] = Writer(file)
    _writers[file].write(text)


def is_redirected(file: TextIO) -> bool:
    """Tell whether the program has replaced a standard file, as contextlib.redirect_stdout does."""
    try:
        return file.fileno() not in (1, 2)
    except ValueError:
        return True


def flush() -> None:
    """Give the lines in the queues a last chance."""
    writers = list(_writers.values())  # a copy, since another thread may add one
    unwritten = [writer.late for writer in writers if writer.late]
    futures.wait(unwritten, LAST_PATIENCE)


def say(line: str, stream: str = "stdout") -> None:
    """Write a server's line; drop it if that fails."""
    with contextlib.suppress(OSError):
        write(f"{line}\n", stream)


def script() -> str:
    """Return the name of the running script."""
    return os.path.basename(sys.argv[0])


def complain(reason: str, status: int = 1) -> int:
    """Write "<script>: <reason>" to stderr; return the exit status."""
    say(f"{script()}: {reason}", "stderr")
    flush()
    return status


def report_ready(line: str) -> None:
    """Write the line that says that the server is ready; end the process if the disk is full."""
    try:
        write(f"{line}\n", "stdout")
    except OSError as error:
        if report_unwritten(error):
            os._exit(1)


def report_unwritten(error: OSError) -> int:
    """Report why output cannot be written; return the exit status, 0 if its reader has gone."""
    if isinstance(error, BrokenPipeError) or (os.name == "nt" and error.errno == errno.EINVAL):
        return 0
    return complain(f"cannot write: {error.strerror}")


@contextlib.contextmanager
def output() -> Iterator[None]:
    """A context for print(): exit with status 1 if stdout has a reader but cannot be written."""
    try:
        yield
        sys.stdout.flush()
    except OSError as error:
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)  # else the flush at the exit fails again
        if report_unwritten(error):
            sys.exit(1)


def show(line: str) -> None:
    """Write a client's line, however long that takes."""
    with output():
        print(line)
