"""Numbers, lists, commands and untrusted text, as all tools print them."""

import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path

from labtools.catalog import HAS_SOLUTIONS

# Control characters but tab and newline, marks that reorder text, and what XML forbids.
UNPRINTABLE = re.compile(
    r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
)


def counted(count: float, noun: str) -> str:
    return f"{count:g} {noun}" if count == 1 else f"{count:g} {noun}s"


def listed(parts: list[str]) -> str:
    """Return "a", "a and b" or "a, b and c"."""
    *others, last = parts
    return f"{', '.join(others)} and {last}" if others else last


def some(names: list[str]) -> str:
    """Return the first names of a list, and how many more it has."""
    first = ", ".join(names[:10])
    return f"{first} and {len(names) - 10} more" if len(names) > 10 else first


def cut(text: str, width: int) -> str:
    """Return a text of at most this width. If its end is left out, "..." tells so."""
    return text if len(text) <= width else f"{text[: width - 3]}..."


def capitalized(text: str) -> str:
    """Unlike `str.capitalize`, this keeps the capitals of a name such as RequestVote."""
    return text[:1].upper() + text[1:]


def no_folder(folder: Path) -> str:
    """Return the complaint about a missing folder, with a hint for a user who is inside it."""
    complaint = f"there is no folder {folder}"
    if folder.is_absolute():
        return complaint
    try:
        here = Path.cwd()
    except FileNotFoundError:
        return f"{complaint}: the folder that you are in has been deleted, so go to another"
    if here.parts[-len(folder.parts) :] == folder.parts:
        return f"{complaint} here, because you are already in it: write a dot (.) in its place"
    return f"{complaint} in {here}"


def has_words(text: str, phrase: str) -> bool:
    """Tell whether a text has these whole words in a row, whatever their case and punctuation."""
    wanted = re.findall(r"\w+", phrase.casefold())
    words = re.findall(r"\w+", text.casefold())
    return bool(wanted) and f" {' '.join(wanted)} " in f" {' '.join(words)} "


def plain(text: str) -> str:
    """Return text of an untrusted program with its control characters escaped."""

    def escape(match: re.Match[str]) -> str:
        code = ord(match[0])
        return f"\\x{code:02x}" if code < 0x100 else f"\\u{code:04x}"

    return UNPRINTABLE.sub(escape, text)


def typed(words: Iterable[object]) -> str:
    """Return a line to paste: `labs` with these words."""
    parts = ["labs"] if HAS_SOLUTIONS else ["python", "-m", "labtools"]  # A kit has no `labs`.
    parts += map(str, words)
    return for_shell(parts)


def with_commands(text: str, commands: Iterable[str]) -> str:
    """Return a message with an indented line for each different command below it."""
    return "\n    ".join([text, *dict.fromkeys(commands)])


def for_shell(words: Iterable[str]) -> str:
    """Return these words as one command line, quoted for the shell of this system."""
    return subprocess.list2cmdline(words) if sys.platform == "win32" else shlex.join(words)


def local_time(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(seconds))


def number(value: float) -> str:
    """Return points without needless digits."""
    return f"{value:g}"
