# Shared, so that each lab runs alone: edit lab05_chord/cli/text.py, then run `make copies`.
"""Text from elsewhere: decode what users write, and escape what peers send."""

from __future__ import annotations

import codecs
import io
import json
import re
import unicodedata
from collections.abc import Iterator
from typing import BinaryIO

SURROGATE = re.compile("[\ud800-\udfff]")  # valid text has none
MAX_REFUSAL = 400  # characters; our own messages are shorter, unless they quote a huge input


def mark_error(error: UnicodeError) -> tuple[str, int]:
    """Decode bad bytes as a surrogate; unlike "surrogateescape", also in UTF-16."""
    assert isinstance(error, UnicodeDecodeError)
    return chr(0xDC00 + error.object[error.start]), error.end


codecs.register_error("mark", mark_error)


def detect_encoding(file: io.TextIOWrapper) -> None:
    """Let an unread file be in UTF-16 or have a byte order mark, and accept any line ends.

    Without a mark, a zero among the first two bytes means UTF-16. Only the bytes of the first read
    count, so that a slow pipe is not kept waiting for more.

    Bad bytes raise no exception, so that they affect only their own line: see undecodable().
    """
    head = file.buffer.peek() if isinstance(file.buffer, io.BufferedReader) else b""
    detected = json.detect_encoding(head)
    # Plain "utf-8" means that it has found no sign: then the locale or PYTHONIOENCODING decides.
    encoding = file.encoding if detected == "utf-8" else detected
    file.reconfigure(encoding=encoding, errors="mark", newline=None)


def read_lines(file: BinaryIO) -> Iterator[str]:
    """Yield the lines of a file without their ends; it is in UTF-8 or UTF-16."""
    with io.TextIOWrapper(io.BufferedReader(io.BytesIO(file.read())), "utf-8") as text:
        detect_encoding(text)
        for line in text:
            yield line.rstrip("\n")


def undecodable(line: str, encoding: str = "utf-8") -> str | None:
    """Return why a line could not be decoded, or None if it could."""
    if SURROGATE.search(line):
        return f"not valid {encoding.upper().removesuffix('-SIG')} (save the text as UTF-8)"
    if "\0" in line[:2]:  # Windows PowerShell's >> appends UTF-16 even to a file in UTF-8.
        return "probably UTF-16 without a byte order mark (save the text as UTF-8)"
    return None


def printable(text: str) -> str:
    """Return text from a peer as one line, with all characters escaped that control a terminal."""
    if text.isprintable():
        return text
    controls = filter(is_control, set(text))
    escapes = {ord(control): control.encode("unicode_escape").decode() for control in controls}
    return text.translate(escapes)


def shortened(text: str, length: int = MAX_REFUSAL) -> str:
    """Cut the middle out of a text that is too long: the reason for a refusal is at either end."""
    if len(text) <= length:
        return text
    half = length // 2
    return f"{text[:half]}...{text[-half:]}"


def is_control(character: str) -> bool:
    """Tell whether a character is no text: it controls a terminal, or the order of what is shown.

    str.isprintable() refuses more than that: the wide blank of Japanese, the joiners in Persian
    words and in emoji, and emoji that are newer than Python's tables.
    """
    category = unicodedata.category(character)
    return category in ("Cc", "Cf", "Cs", "Zl", "Zp") and character not in "\u200c\u200d"
