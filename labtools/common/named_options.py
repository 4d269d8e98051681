"""Guess the command line of a script that takes named options, such as `--port 5555`."""

import re
from pathlib import Path


def options_in(script: Path) -> list[str]:
    """Return the long options that a script declares for argparse."""
    return re.findall(r"""add_argument\([^)]*?["'](--[\w-]+)""", script.read_text("latin-1"))


def named_form(options: list[str], values: dict[str, list[str]]) -> str:
    """Return a command line: each option takes the next value whose pattern is in its name."""
    unused = {pattern: list(left) for pattern, left in values.items()}
    words = []
    for option in options:
        fitting = [left for pattern, left in unused.items() if left and re.search(pattern, option)]
        if fitting:
            words += [option, fitting[0].pop(0)]
    return " ".join(words)
