"""A prompt that shows the answers to other clients above the line that the user is typing."""

import os
import shutil
import threading
import unicodedata

from cli import editing, shell
from cli.editing import is_editing

# ANSI escape sequences
CLEAR_ROW = "\r\x1b[K"
SAVE_CURSOR = "\x1b7"
RESTORE_CURSOR = "\x1b8"
DOWN = "\x1b[{}B"


class Prompt(shell.Shell):
    """A shell whose show() may be called by any thread at any time."""

    def __init__(self, terminal: bool):
        super().__init__(terminal)
        self.showing = threading.Lock()

    def show(self, text: str) -> None:
        with self.showing:
            if self.at_prompt and is_editing():
                print(above(text, self.prompt + editing.typed()), end="", flush=True)
            else:
                super().show(text)


def above(text: str, line: str) -> str:
    """Return the output that puts a text above the line on which the cursor is."""
    columns = shutil.get_terminal_size().columns
    if not editing.AVAILABLE or os.getenv("TERM") == "dumb" or width(line) >= columns:
        return f"\n{text}\n{line}"  # the line cannot be erased, so it is repeated
    rows = sum(max(width(row) - 1, 0) // columns + 1 for row in text.split("\n"))
    return f"{SAVE_CURSOR}{CLEAR_ROW}{text}\n{line}{RESTORE_CURSOR}{DOWN.format(rows)}"


def width(text: str) -> int:
    """Return how many columns of a terminal a text takes."""
    columns = 0
    for character in text.expandtabs():
        if not unicodedata.combining(character):
            is_wide = unicodedata.east_asian_width(character) in "WF"
            columns += 2 if is_wide else 1
    return columns
