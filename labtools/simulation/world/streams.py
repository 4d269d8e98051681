"""The standard streams of a process: Python's own text streams, on top of a simulated terminal."""

import io
from collections.abc import Callable
from typing import Any

from labtools.simulation.world.scheduler import running

NAMES = "stdin", "stdout", "stderr"  # by descriptor


class Terminal(io.BufferedIOBase):
    """The `buffer` of a standard stream. It passes on each line at once, and no key is pressed."""

    def __init__(self, descriptor: int, on_line: Callable[[str], object]) -> None:
        self.name = f"<{NAMES[descriptor]}>"
        self.mode = "wb" if descriptor else "rb"
        self.raw = self  # It has no buffer of its own.
        self._descriptor = descriptor
        self._on_line = on_line
        self._begun = b""

    def as_text(self) -> io.TextIOWrapper:
        binary: Any = self
        return io.TextIOWrapper(binary, "utf-8", "backslashreplace", "\n", write_through=True)

    def fileno(self) -> int:
        return self._descriptor

    def readable(self) -> bool:
        return self._descriptor == 0

    def writable(self) -> bool:
        return self._descriptor != 0

    def read(self, size: int | None = -1) -> Any:
        running().wait(None)

    read1 = read

    def write(self, data: Any) -> int:
        *lines, self._begun = (self._begun + data).split(b"\n")
        for line in lines:
            self._on_line(line.decode("utf-8", "replace").removesuffix("\r"))
        return len(data)

    def close(self) -> None:
        """Stay open. Several streams may share it, and Python closes each when it is freed."""
