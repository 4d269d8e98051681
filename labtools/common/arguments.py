"""The command line of a `labs` command."""

import argparse
import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn


class Parser(argparse.ArgumentParser):
    """A parser with an example in its help, and errors of one line."""

    def __init__(self, command: str, description: str, example: str) -> None:
        prog = f"labs {command}".rstrip()
        super().__init__(prog, description=description, epilog=f"example: {prog} {example}")

    def error(self, message: str) -> NoReturn:
        self.exit(2, f"{self.prog}: {message}\n")

    @contextlib.contextmanager
    def writing(self, path: Path) -> Iterator[None]:
        """A context in which a path that cannot be written is an error of one line."""
        try:
            yield
        except OSError as error:
            self.error(f"cannot write into {path}: {error.strerror}")
