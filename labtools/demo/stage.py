"""How the demo shows scripts at work: their command lines, what is typed, and what they print."""

import re
from collections.abc import Callable
from pathlib import Path

from labtools.common import watchdog
from labtools.common.processes import Script
from labtools.common.waiting import Failure


class Stage:
    """Starts the scripts of one lab with `spawn`, and prints what they print."""

    def __init__(self, lab: str, spawn: Callable[..., Script], folder: Path):
        self.lab = lab
        self._spawn = spawn
        self.folder = folder  # for the lab's files
        self.scripts: dict[str, Script] = {}
        self._shown: dict[tuple[str, str], int] = {}  # lines, by script and stream

    def start(self, name: str, script: str, *args) -> Script:
        """Start a script, and print its command line and the name for its output."""
        print(f"\n{self.lab}$ python3 {script} {' '.join(map(str, args))}        # {name}")
        self.scripts[name] = self._spawn(f"{self.lab}/{script}", *args)
        watchdog.watch(self.scripts[name].pid)
        return self.scripts[name]

    def type(self, name: str, line: str) -> None:
        """Type a line into a script."""
        self.show()
        print(f"{name:>10} > {line}")
        try:
            self.scripts[name].send(line)
        except OSError:
            raise Failure(f"{name} has ended: {self.scripts[name].transcript()}") from None

    def expect(self, name: str, pattern: str) -> re.Match:
        """Wait until a script prints a match, and show all new output."""
        try:
            return self.scripts[name].expect(pattern)
        finally:
            self.show()

    def ask(self, name: str, line: str, answer: str) -> None:
        """Type a line into a script and wait for the answer."""
        self.type(name, line)
        self.expect(name, re.escape(answer))

    def show(self) -> None:
        """Print the lines that the scripts have printed since the last call."""
        for name, script in self.scripts.items():
            for stream, text in (("out", script.out), ("err", script.err)):
                *lines, _ = text.split("\n")
                for line in lines[self._shown.get((name, stream), 0) :]:
                    print(f"{name:>10} | {line}")
                self._shown[name, stream] = len(lines)

    def finish(self, name: str) -> None:
        """Wait for the end of a script and check its exit status."""
        status = self.scripts[name].wait()
        self.show()
        check(status == 0, f"{name} has ended with exit status 0")

    def interrupt(self, name: str) -> None:
        """Press Ctrl-C in a script and wait for its end."""
        print(f"{name:>10} > ^C")
        self.scripts[name].interrupt()
        self.finish(name)


def check(fact: bool, claim: str) -> None:
    """Print a claim that holds; raise Failure if it does not."""
    if not fact:
        raise Failure(f"does not hold: {claim}")
    print(f"        ok: {claim}")
