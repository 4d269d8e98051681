# Shared, so that each lab runs alone: edit lab05_chord/cli/pipeline.py, then run `make copies`.
"""The option --pipeline of a client: begin commands without waiting for the answers before them.

The main thread reads the lines and begins their work. A second thread prints the answers in the
order of the lines, also while the next line has not come yet.
"""

import argparse
import threading
from collections import deque
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TypeVar

from . import shell

T = TypeVar("T")

_WINDOW = 64  # commands that are begun and not printed yet


class Shell(shell.Shell):
    """A shell whose commands in `pipelined` may overlap, if `pipeline` is set.

    Such a command begins its work, and calls then(). Any other command, and any other output, waits
    until all earlier answers are printed.
    """

    pipelined: tuple[str, ...] = ()

    def __init__(self, pipeline: bool = False) -> None:
        super().__init__()
        self.pipeline = pipeline
        self._reader = threading.current_thread()
        self._printer = ThreadPoolExecutor(1)
        self._unprinted: deque[Future[object]] = deque()

    def then(self, work: Future[T], tell: Callable[[Future[T]], object]) -> None:
        """Have `tell` wait for work and print its answer, when all earlier ones are printed."""
        self._unprinted.append(self._printer.submit(tell, work))
        self.drain(_WINDOW)

    def drain(self, left: int = 0) -> None:
        """Wait until at most so many answers are not printed; raise what printing has raised."""
        unprinted = self._unprinted
        while unprinted and (len(unprinted) > left or unprinted[0].done()):
            unprinted.popleft().result()

    def run_lines(self, lines: Iterable[str]) -> None:
        try:
            super().run_lines(lines)
        except SystemExit:  # The input is unreadable from here on.
            self.drain()
            raise
        self.drain()

    def preloop(self) -> None:
        self.pipeline = False  # At a terminal, a prompt must follow each answer.
        super().preloop()

    def onecmd(self, line: str) -> bool:
        if self._unprinted and self.parseline(line)[0] not in ("", *self.pipelined):
            self.drain()
        return super().onecmd(line)

    def show(self, text: str) -> None:
        if threading.current_thread() is self._reader:
            self.drain()
        super().show(text)


def add_option(parser: argparse.ArgumentParser, order: str) -> None:
    """Add --pipeline to a client's arguments; `order` says which commands keep theirs."""
    parser.add_argument(
        "--pipeline",
        action="store_true",
        help=f"with piped commands or -c: read ahead, and print the answers in order; {order} "
        "(default: one command after the other)",
    )
