"""The command line of a `labs` command."""

import argparse
import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NoReturn


class Parser(argparse.ArgumentParser):
    """A parser with an example in its help, and errors of one line."""

    def __init__(self, command: str, description: str, example: str, **options: Any) -> None:
        """`add_parser` passes further options, if this is the parser of a subcommand."""
        prog = f"labs {command}".rstrip()
        options["prog"] = prog
        super().__init__(description=description, epilog=f"example: {prog} {example}", **options)

    def error(self, message: str) -> NoReturn:
        self.exit(2, f"{self.prog}: {message}\n")

    @contextlib.contextmanager
    def writing(self, path: Path) -> Iterator[None]:
        """A context in which a path that cannot be written is an error of one line."""
        try:
            yield
        except OSError as error:
            self.error(f"cannot write into {path}: {error.strerror}")
