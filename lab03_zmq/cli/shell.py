# Shared, so that each lab runs alone: edit lab05_chord/cli/shell.py, then run `make copies`.
"""The loop of an interactive client: commands from a terminal, a pipe or the command line."""

import argparse
import cmd
import contextlib
import io
import os
import sys
from collections.abc import Iterable, Iterator

from . import editing
from .printing import output
from .stopping import end_on_signal
from .text import detect_encoding, printable, shortened, undecodable

_MAX_WORD = 40  # characters that are shown of an unknown command


class Shell(cmd.Cmd):
    """The loop of an interactive client.

    A subclass has a method `do_<name>` for each command, and `commands`: {form: example}, where the
    first word of the form is the name. A command calls fail() when it could not do its work.
    """

    prompt = "> "
    commands: dict[str, str] = {}

    def __init__(self, terminal: bool):
        super().__init__()
        self.terminal = terminal
        self.encoding = "utf-8"  # of the commands
        self.history_file: str | None = None
        self.at_prompt = False
        self.exiting = False
        self.failed = False

    def run(self, lines: list[str] | None = None) -> int:
        """Carry out these lines, or else what is typed; return the exit status."""
        if self.terminal and not lines:
            self.cmdloop()
        else:
            for line in lines or self.piped_lines():
                if self.obey(line):
                    break
        return 1 if lines and self.failed else 0

    def piped_lines(self) -> Iterable[str]:
        if isinstance(sys.stdin, io.TextIOWrapper) and not sys.stdin.isatty():
            with contextlib.suppress(OSError):  # see read_line()
                detect_encoding(sys.stdin)
            self.encoding = sys.stdin.encoding
        return iter(read_line, "")

    def obey(self, line: str) -> bool:
        """Carry out one line; return whether it ends the loop."""
        self.exiting = False
        if reason := undecodable(line, self.encoding):
            self.fail(f"The line is {reason}: {printable(line.strip())}")
        elif line.strip():
            super().onecmd(line)
        return self.exiting

    def do_exit(self, rest: str) -> None:
        self.exiting = True

    do_quit = do_exit

    def do_help(self, name: str) -> None:
        self.show(self.help(name))

    def names(self) -> list[str]:
        return [*(form.split()[0] for form in self.commands), "help", "exit"]

    def help(self, name: str = "") -> str:
        """Return a line with all commands, or the form of one and an example."""
        for form, example in self.commands.items():
            if form.split()[0] == name:
                return f"{form}\nexample: {example}"
        return f"commands: {', '.join([*self.commands, 'help', 'exit'])}"

    def default(self, line: str) -> None:
        """Handle a line whose first word is no command of this class."""
        word = shortened(line.split()[0], _MAX_WORD)
        self.fail(f"Unknown command: {printable(word)}; {self.help()}")

    def show(self, text: str) -> None:
        write_line(text)

    def fail(self, text: str) -> None:
        """Say why a command could not do its work. The text may quote input of any length."""
        self.failed = True
        self.show(shortened(text))

    # --- At a terminal: the methods of cmd.Cmd ---

    def cmdloop(self, intro: str | None = None) -> None:
        """Run as cmd.Cmd does, which cannot tell Ctrl-D from the typed word EOF."""
        self.preloop()
        if intro := intro or self.intro:
            self.show(intro)
        for line in map(self.precmd, self.typed_lines()):
            if self.postcmd(self.onecmd(line), line):
                break
        self.postloop()

    def typed_lines(self) -> Iterator[str]:
        try:
            while True:
                editing.wait_for_foreground()
                yield self.cmdqueue.pop(0) if self.cmdqueue else input(self.prompt)
        except EOFError:  # Ctrl-D, which leaves the cursor behind the prompt
            self.at_prompt = False
            self.show("")

    def preloop(self) -> None:
        editing.set_up(self.redraw, self.complete, lambda: self.at_prompt)
        self.history_file = editing.open_history()
        self.at_prompt = True

    def onecmd(self, line: str) -> bool:
        self.at_prompt = False
        if self.history_file and line.strip():
            editing.remember(self.history_file)
        is_last = self.obey(line)
        self.at_prompt = not is_last
        return is_last

    def parseline(self, line: str) -> tuple[str, str, str]:
        """Return (command, rest, line). Only white space ends a command: `split,a` is none."""
        line = line.strip()
        name, *rest = line.split(maxsplit=1) or [""]
        return "help" if name == "?" else name, "".join(rest), line

    def completenames(self, text: str, *ignored) -> list[str]:
        """Complete a command. A whole name needs only a blank, even if a longer one begins so."""
        names = [name for name in self.names() if name.startswith(text)]
        return [f"{name} " for name in ([text] if text in names else names)] or [f"{text}\t"]

    complete_help = completenames

    def completedefault(self, text: str, *ignored) -> list[str]:
        """Insert the Tab where there is nothing to complete: it may be part of pasted text."""
        return [f"{text}\t"]

    def redraw(self) -> None:
        if self.at_prompt:
            print(f"\r{self.prompt}{editing.typed()}", end="", flush=True)


@contextlib.contextmanager
def console(goodbye: str = "") -> Iterator[bool]:
    """A context for an interactive client; yields whether stdin and stdout are a terminal.

    The client prints `goodbye` at its end, also if a stop signal ends it.
    """
    if os.name == "posix":
        for descriptor in (0, 1):  # a parent process may have made them non-blocking
            with contextlib.suppress(OSError):
                os.set_blocking(descriptor, True)
    terminal = sys.stdin.isatty() and sys.stdout.isatty()
    # On a terminal an empty line comes first: it ends the line with the prompt.
    last_words = ([""] if terminal else []) + ([goodbye] if goodbye else [])
    end_on_signal(*last_words, tidy=editing.save_mode())
    with output():
        yield terminal
        if goodbye:
            print(goodbye)


def add_commands(parser: argparse.ArgumentParser) -> None:
    """Add the option -c to a client's arguments."""
    parser.add_argument(
        "-c",
        dest="commands",
        metavar="COMMAND",
        action="append",
        # In the C locale Python has decoded the argument as ASCII; it may be UTF-8.
        type=lambda text: text.encode(errors="surrogateescape").decode(errors="surrogateescape"),
        help="run this command and end; may be repeated (default: read commands from stdin); the "
        "exit status is 1 if one failed",
    )


def read_line() -> str:
    """Return the next line of stdin, or "" at its end; nohup gives a file that cannot be read."""
    with contextlib.suppress(OSError):
        return sys.stdin.readline()
    return ""


def write_line(text: str) -> None:
    """Print a line in one piece: print(text) writes its end apart, and a line may come between."""
    print(f"{text}\n", end="", flush=True)
